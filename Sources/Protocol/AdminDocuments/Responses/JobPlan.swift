package import Model
package import ReplicaControl

/// The job that the leader would run for a request.
package struct JobPlan: Sendable, Codable {
    /// The response of `/vol/plan`, and of `/vol/job` with `dryRun`.
    package struct One: Sendable, Codable {
        /// The plan, or `nil` for a request that needs no job.
        package var plan: JobPlan?

        package init(plan: JobPlan?) { self.plan = plan }
    }

    package var volume: VolumeID?
    package var kind: Reported<JobKind>?
    package var collection: String?
    package var bytes: UInt64
    /// The names of the steps; empty if there is nothing to do.
    package var steps: [String]
    package var remark, source, target: String?
    /// The space that the volume takes now and after an encode.
    package var diskBytesBefore, diskBytesAfter: UInt64?
    /// The ratio and the replication setting after an encode or decode.
    package var ratio, replication: String?
    /// The shards that would be written.
    package var shards: [PlacedShard]?

    package init(bytes: UInt64, steps: [String]) {
        self.bytes = bytes
        self.steps = steps
    }
}

/// The response of `/vol/placement`.
package struct PlacementPlan: Sendable, Codable {
    /// The servers on which a new volume would be created.
    package var nodes: [String]

    package init(nodes: [String]) { self.nodes = nodes }
}
