package import Model
package import ReplicaControl

/// A ``MirrorStatus`` as JSON, for the health report and the output of `weed mirror`.
package struct MirrorSummary: Sendable, Codable {
    package struct Problem: Sendable, Codable {
        package let kind: Reported<MirrorFindings.Problem.Kind>
        package let text: String
    }

    /// The lag in seconds, which is written as `null`, and not omitted, while it is unknown.
    package struct Lag: Sendable, Codable {
        package let seconds: Double?

        init(seconds: Double?) { self.seconds = seconds }

        package init(from decoder: any Decoder) throws { seconds = try Double?(from: decoder) }

        package func encode(to encoder: any Encoder) throws { try seconds.encode(to: encoder) }
    }

    package let role: Reported<SiteState.Role>
    package let generation: UInt64?
    package let lagSeconds: Lag?
    package let maxLagSeconds: UInt64?
    package let isBehind: Bool?
    /// The masters of the other site.
    package let peer: String?
    package let pendingVolumeCount, pendingBytes, secondsLeft: UInt64?
    package let pendingVolumes, deletedVolumes, disputedVolumes, damagedVolumes: [VolumeID]?
    package let disputedFiles, damagedFiles: UInt64?
    package var problems: [Problem]?

    package init(_ status: MirrorStatus) {
        let findings = status.findings
        role = Reported(status.state.role)
        generation = status.state.generation
        lagSeconds = Lag(seconds: status.lagSeconds)
        maxLagSeconds = status.maxLagSeconds
        isBehind = status.state.role != .none && status.isBehind
        peer = status.partner?.masterList
        pendingVolumeCount = findings.pendingCount
        pendingBytes = findings.pendingBytes
        secondsLeft = findings.secondsLeft
        pendingVolumes = findings.pendingVolumes
        deletedVolumes = findings.deletedVolumes
        disputedVolumes = findings.disputedVolumes
        damagedVolumes = findings.damagedVolumes
        disputedFiles = findings.disputedFiles
        damagedFiles = findings.damagedFiles
        problems = findings.problems.map { Problem(kind: Reported($0.kind), text: $0.text) }
    }

    /// Writes the summary's fields into an open object.
    package func write(to json: inout JSONWriter) { json.fields(of: self) }
}
