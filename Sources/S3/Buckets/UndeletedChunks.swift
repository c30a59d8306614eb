import BucketMessages
import Locks
import Model

/// Counts the chunks that a gateway has failed to delete, until their bucket's ``SweepRecord`` has them.
///
/// A sweep then expects that many unused files, and does not take them for a loss of names. The
/// chunks themselves are not remembered, because a restore can give them a name again.
package final class UndeletedChunks: Sendable {
    private struct Bucket: Hashable {
        let name: BucketName
        let id: VolumeID
    }

    private struct Counts: Equatable {
        /// The chunks whose delete is under way.
        var pending = 0
        var failed = 0
        /// The chunks whose records a batch delete is removing.
        var atStake = 0
        /// The number that the record has got in advance, for the case that this gateway dies.
        var announced = 0
    }

    private let buckets = Mutex<[Bucket: Counts]>([:])

    func begin(_ count: Int, in bucket: BucketHandle) {
        update(Bucket(name: bucket.name, id: bucket.id)) { $0.pending += count }
    }

    func end(_ count: Int, in bucket: BucketHandle, hasFailed: Bool) {
        update(Bucket(name: bucket.name, id: bucket.id)) { counts in
            // A stopping gateway has stored the pending ones already.
            let ended = min(count, counts.pending)
            counts.pending -= ended
            if hasFailed { counts.failed += ended }
        }
    }

    /// Counts chunks that stay because their delete had an unknown outcome.
    func add(_ count: Int, in bucket: BucketHandle) {
        update(Bucket(name: bucket.name, id: bucket.id)) { $0.failed += count }
    }

    /// Has the bucket's record expect the chunks of a batch delete, if a crash would leave suspiciously many.
    ///
    /// ``store(_:_:isStopping:)`` withdraws that number once the gateway has nothing left to delete. A
    /// failure, as on a full disk, must not stop the delete.
    func beginBatch(of count: Int, in handle: BucketHandle) async {
        let bucket = Bucket(name: handle.name, id: handle.id)
        var unannounced = 0
        update(bucket) { counts in
            counts.atStake += count
            unannounced = counts.atStake + counts.pending - counts.announced
        }
        guard unannounced > Sweep.harmlessCount,
            (try? await SweepRecord.add(undeleted: unannounced, to: handle)) != nil
        else { return }
        update(bucket) { $0.announced += unannounced }
    }

    /// Ends a batch whose unused chunks are being deleted, except the `uncertain` ones that may still have a name.
    func endBatch(of count: Int, uncertain: Int, in bucket: BucketHandle) {
        update(Bucket(name: bucket.name, id: bucket.id)) { counts in
            counts.atStake -= count
            counts.failed += uncertain
        }
    }

    /// Adds the counts to the buckets' records; if the gateway `isStopping`, pending deletes count as failed.
    package func store(
        _ environment: any BucketEnvironment, _ cache: BucketCache, isStopping: Bool = false
    ) async {
        for bucket in buckets.withLock({ Array($0.keys) }).sorted(by: { $0.id < $1.id }) {
            var count = 0
            var withdrawn = 0
            update(bucket) { counts in
                count = exchange(&counts.failed, with: 0)
                if isStopping { count += exchange(&counts.pending, with: 0) }
                if counts.atStake + counts.pending == 0 {
                    withdrawn = exchange(&counts.announced, with: 0)
                }
            }
            guard count + withdrawn > 0 else { continue }
            do {
                let handle = BucketHandle(bucket.name, id: bucket.id, environment, cache)
                try await SweepRecord.add(undeleted: count, withdrawing: withdrawn, to: handle)
            } catch {
                guard ![.noBucket, .standby, .notCurrent].contains((error as? BucketError)?.kind)
                else {
                    continue
                }
                update(bucket) { counts in
                    counts.failed += count
                    // A second withdrawal could cancel chunks that have really stayed.
                    if !BucketError.mayHaveChangedName(error) { counts.announced += withdrawn }
                }
            }
        }
    }

    private func update(_ bucket: Bucket, _ change: (inout Counts) -> Void) {
        buckets.withLock { buckets in
            var counts = buckets[bucket] ?? Counts()
            change(&counts)
            buckets[bucket] = counts == Counts() ? nil : counts
        }
    }
}
