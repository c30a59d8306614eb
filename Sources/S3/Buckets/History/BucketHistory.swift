package import BucketMessages
import Model

/// Decides at which times a bucket's names are known, and which members know them.
///
/// Times are Unix nanoseconds, by the clocks of the servers; see `docs/internals/buckets.md`.
package struct BucketHistory: Sendable {
    /// How much of a history is in memory at a time.
    package struct Limits: Sendable {
        /// The most names; a larger bucket is read once for each such share of its keys.
        package var names = 1_500_000
        package var pageBytes = UInt64.max

        package init() {}
    }

    /// The number of records that are fetched and judged together.
    static let batch = 4096

    let bucket: BucketHandle
    let limits: Limits
    private(set) var members: [MemberHistory]
    private(set) var isApproximate = false
    /// The monotonic time after which a rewind leaves changes alone.
    let began: Duration
    /// Why the other replicas were not read.
    ///
    /// Each may know a name that came and went while all ``members`` were away, which leaves no mark.
    package let failures: [BucketError]

    /// Reads the data file of every member that answers; `began` is when the caller's command did.
    package init(of bucket: BucketHandle, limits: Limits = Limits(), began: Duration? = nil)
        async throws
    {
        self.bucket = bucket
        self.limits = limits
        let began = began ?? bucket.environment.now
        self.began = began
        // The first response ties the handle to the names volume.
        _ = try await BucketLife(bucket).creationTime()
        var retries = Retries(bucket.environment)
        var members: [MemberHistory] = []
        var failures: [BucketError] = []
        while members.isEmpty {
            failures = []
            let request = LeaderRequest(.find, bucket.name, volume: bucket.id)
            let place = try await bucket.environment.askPatiently(request)
            for server in place.servers {
                do throws(BucketError) {
                    members.append(
                        try await MemberHistory(
                            of: bucket, on: server, pageBytes: limits.pageBytes, began: began))
                } catch {
                    failures.append(error)
                }
            }
            guard members.isEmpty else {
                failures += (place.formerMembers ?? []).map {
                    BucketError(.unavailable, "\($0): its replica is not current")
                }
                break
            }
            let failure =
                failures.first { $0.kind != .failed } ?? failures.first
                ?? BucketError(.unavailable, "no server has volume \(bucket.id): see `weed status`")
            guard failure.kind != .failed else {
                throw BucketError(.failed, "no server can send the history: \(failure)")
            }
            try await retries.pause(after: failure)
        }
        self.members = members
        self.failures = failures
    }

    /// Takes the members' records for the whole history, so that a rewind finds what they had at a time.
    ///
    /// Within a gap, or before damage, that can be older than what clients had stored.
    package mutating func approximate() {
        isApproximate = true
        for index in members.indices { members[index].forgetGaps() }
    }

    /// When the reading began, by the earliest clock, so that no later change is dated before it.
    package var now: UInt64 { members.map(\.now).min() ?? 0 }

    /// Whether every member has damage, which may hide a change.
    package var hasDamage: Bool { members.allSatisfy(\.hasDamage) }

    /// When the bucket was created.
    package var created: UInt64 { members.compactMap(\.created).min() ?? 0 }

    /// The time before which a vacuum may have dropped changes.
    ///
    /// A member that has missed the vacuum was away, and may lack a name that came and went meanwhile.
    package var beginning: UInt64 { members.map(\.beginning).max() ?? 0 }

    /// The periods after the ``beginning`` in which every member has a gap.
    private var gaps: [Range<UInt64>] {
        members.reduce([beginning..<UInt64.max]) { common, member in
            common.flatMap { period in member.gaps.map { $0.clamped(to: period) } }
                .filter { !$0.isEmpty }
        }
    }

    /// The time from which the names are known without a gap.
    var knownSince: UInt64 { gaps.map(\.upperBound).max() ?? beginning }

    /// Returns the whole period around a time in which the names are unknown, or `nil` if they are known then.
    package func unknownPeriod(around time: UInt64) -> Range<UInt64>? {
        let unknown = [0..<beginning] + gaps
        guard var period = unknown.first(where: { $0.contains(time) }) else { return nil }
        while let later = unknown.first(where: { $0.contains(period.upperBound) }) {
            period = min(period.lowerBound, later.lowerBound)..<later.upperBound
        }
        return period
    }

    /// Returns the members that know the names at a time: all without damage, or else one with it.
    func witnesses(at time: UInt64) throws(BucketError) -> [MemberHistory] {
        let covering = members.filter { $0.covers(time) }
        guard time >= beginning, let first = covering.first else {
            throw BucketError(.failed, "no replica knows bucket \(bucket.name) as it was then")
        }
        let intact = covering.filter { !$0.hasDamage }
        return intact.isEmpty ? [first] : intact
    }
}
