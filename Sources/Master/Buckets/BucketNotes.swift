import Allocation
package import BucketMessages
package import Model

/// What a leader has learned about gateways and buckets in its term, for its reports.
package struct BucketNotes: Sendable {
    private static let gatewayLimit = 256
    private static let addressLimit = 255
    /// How long a gateway is listed after its last report.
    private static let memory = Duration.seconds(20)

    /// The number by which gateways notice a new leader, who needs all findings again.
    private let term = UInt64.random(in: 1 ... .max)
    private var seen: [String: (time: ContinuousClock.Instant, hasFailedReload: Bool)] = [:]
    /// The findings by names volume, so that none passes to a later bucket of the same name.
    package private(set) var findings: [VolumeID: SweepFinding] = [:]
    /// Whether each volume that ``MarkerSurvey`` has asked for has its marker, and until when that holds.
    package internal(set) var markers: [VolumeID: (isThere: Bool, until: ContinuousClock.Instant)] =
        [:]
    var survey: Task<Void, Never>?

    /// The addresses of the gateways that have reported recently.
    package var gateways: [String] { recent.keys.sorted() }
    /// Those of ``gateways`` that have refused a change of their keys or certificates.
    package var gatewaysWithFailedReload: [String] {
        recent.filter(\.value.hasFailedReload).keys.sorted()
    }

    private var recent: [String: (time: ContinuousClock.Instant, hasFailedReload: Bool)] {
        seen.filter { $0.value.time > .now - Self.memory }
    }

    /// Notes a gateway, and returns the term and the buckets that have a finding.
    mutating func note(gateway report: LeaderRequest, _ catalog: Catalog) -> LeaderReply {
        let address = report.gateway
        seen = recent
        if (1...Self.addressLimit).contains(address.utf8.count),
            seen[address] != nil || seen.count < Self.gatewayLimit
        {
            seen[address] = (.now, report.hasFailedReload)
        }
        var reply = LeaderReply()
        reply.key = term
        for id in findings.keys {
            if let row = catalog[id], row.stage != .deleted,
                let bucket = BucketName(namesCollection: row.collection)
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
