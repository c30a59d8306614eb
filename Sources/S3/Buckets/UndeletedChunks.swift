import BucketMessages
import Locks
import Model

/// Counts the chunks that a gateway has failed to delete, until their bucket's ``SweepRecord`` has them.
///
/// A sweep then expects that many unused files, and does not take them for a loss of names. The
/// chunks themselves are not remembered, because a restore can give them a name again.
final class UndeletedChunks: Sendable {
    private struct Counts: Equatable {
        /// The chunks whose delete is under way.
        var pending = 0
        var failed = 0
    }

    private let buckets = Mutex<[BucketHandle.Identity: Counts]>([:])

    func begin(_ count: Int, in bucket: BucketHandle) {
        update(bucket.identity) { $0.pending += count }
    }

    func end(_ count: Int, in bucket: BucketHandle, hasFailed: Bool) {
        update(bucket.identity) { counts in
            // A stopping gateway has stored the pending ones already.
            let ended = min(count, counts.pending)
            counts.pending -= ended
            if hasFailed { counts.failed += ended }
        }
    }

    /// Adds the counts to the buckets' records; if the gateway `isStopping`, pending deletes count as failed.
    func store(
        _ environment: any BucketEnvironment, _ cache: BucketCache, isStopping: Bool = false
    ) async {
        for bucket in buckets.withLock({ Array($0.keys) }).sorted(by: { $0.id < $1.id }) {
            var count = 0
            update(bucket) { counts in
                count = exchange(&counts.failed, with: 0)
                if isStopping { count += exchange(&counts.pending, with: 0) }
            }
            guard count > 0 else { continue }
            do {
                let handle = BucketHandle(bucket.name, id: bucket.id, environment, cache)
                try await SweepRecord.add(undeleted: count, to: handle)
            } catch {
                if !error.endsBookkeeping { update(bucket) { $0.failed += count } }
            }
        }
    }

    private func update(_ bucket: BucketHandle.Identity, _ change: (inout Counts) -> Void) {
        buckets.withLock { buckets in
            var counts = buckets[bucket] ?? Counts()
            change(&counts)
            buckets[bucket] = counts == Counts() ? nil : counts
        }
    }
}
