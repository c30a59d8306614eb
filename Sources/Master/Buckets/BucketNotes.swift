import Allocation
package import BucketMessages
package import Model

/// What a leader has learned about buckets in its term, for its reports.
package struct BucketNotes: Sendable {
    /// The number by which gateways notice a new leader, who needs all findings again.
    private let term = UInt64.random(in: 1 ... .max)
    /// The findings by names volume, so that none passes to a later bucket of the same name.
    package private(set) var findings: [VolumeID: SweepFinding] = [:]
    /// Whether each volume that ``MarkerSurvey`` has asked for has its marker, and until when that holds.
    package internal(set) var markers: [VolumeID: (isThere: Bool, until: ContinuousClock.Instant)] =
        [:]
    var survey: Task<Void, Never>?

    /// Returns the term and the buckets that have a finding, and forgets those of deleted buckets.
    mutating func flagged(in catalog: Catalog) -> LeaderReply {
        var reply = LeaderReply()
        reply.key = term
        for id in findings.keys {
            if let row = catalog[id], row.stage != .deleted,
                let bucket = CollectionKind(row.collection).bucketOfNames
            {
                reply.buckets.append(bucket.description)
            } else {
                findings[id] = nil
            }
        }
        return reply
    }

    mutating func note(_ finding: SweepFinding?, names: VolumeID) { findings[names] = finding }
}

extension LeaderView {
    /// Returns a bucket's names volume with its servers, as a gateway would get them.
    package func find(_ bucket: BucketName) throws(BucketError) -> LeaderReply {
        try BucketDirectory(topology: topology, isWarmingUp: secondsLeft != nil).find(bucket)
    }
}
