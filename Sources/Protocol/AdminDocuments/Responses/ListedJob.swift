package import Model
package import ReplicaControl

/// A job of the leader, as `/vol/jobs` lists it.
package struct ListedJob: Sendable, Codable {
    /// The response of `/vol/job` and `/vol/job/stop`.
    package struct One: Sendable, Codable {
        package var job: ListedJob

        package init(job: ListedJob) { self.job = job }
    }

    /// The response of `/vol/jobs`.
    package struct All: Sendable, Codable {
        package var jobs: [ListedJob]

        package init(jobs: [ListedJob]) { self.jobs = jobs }
    }

    package var id: Int
    package var kind: Reported<JobKind>
    package var volume: VolumeID
    package var collection: String?
    package var state: Reported<JobState>
    /// Whether a client asked for the job, as opposed to the leader starting it by itself.
    package var requested: Bool?
    package var step: String?
    package var stepNumber: Int?
    /// `true` if a copy has arrived, and is being checked.
    package var checking: Bool?
    /// How far the current step is, and its estimated time to the end.
    package var stepPercent, stepSecondsLeft: UInt64?
    package var source, target: String?
    /// The disk types of a move if they differ, or else its directories within one server.
    package var sourceDisk, targetDisk: String?
    package var bytes, copied: UInt64
    /// When the job was requested, in Unix seconds.
    package var asked: UInt64
    /// When the job began to run and when it ended, in Unix seconds.
    package var begun, ended: UInt64?
    package var error, remark: String?
    /// The category of `error`.
    package var cause: Reported<CauseName>?
    /// Whether the job is only queued behind others, and not blocked; `nil` unless it is waiting.
    package var queued: Bool?
    /// The ratio and the replication setting after an encode or decode.
    package var ratio, replication: String?
    /// The number of files that a forced job has given up.
    package var lostFiles: UInt64?
    /// The shards that the job writes, and those that failed a verification.
    package var shards, damagedShards: [PlacedShard]?

    package init(
        id: Int, kind: JobKind, volume: VolumeID, state: JobState, bytes: UInt64, copied: UInt64,
        asked: UInt64
    ) {
        self.id = id
        self.kind = Reported(kind)
        self.volume = volume
        self.state = Reported(state)
        self.bytes = bytes
        self.copied = copied
        self.asked = asked
    }

    /// The current step, with its progress and the time left if the step reports them.
    package var progress: String? {
        guard let step else { return nil }
        guard let stepPercent else {
            return step == "copy" ? "\(Quantity.size(copied)) of \(Quantity.size(bytes))" : step
        }
        // Steps of the same name follow each other, one for each replica.
        let text =
            "step \(stepNumber ?? 1): \(checking == true ? "check the copy" : step), \(stepPercent) %"
        guard let seconds = stepSecondsLeft else { return text }
        return "\(text), \(Quantity.time(Int64(clamping: seconds))) left in this step"
    }

    package var isRefused: Bool { cause.map { $0 == .refused } ?? false }

    /// Returns whether `other` is the same job.
    ///
    /// Comparing ids is not enough, because a new leader reuses job ids. Its first job often
    /// cleans up after the interrupted one, on the same volume and within the same second.
    package func isSame(as other: ListedJob) -> Bool {
        (id, volume, asked, requested) == (other.id, other.volume, other.asked, other.requested)
    }
}

/// A shard and its server, as jobs and plans name them.
package struct PlacedShard: Sendable, Codable, Hashable {
    package var number: Int
    package var node: String

    package init(number: Int, node: String) {
        self.number = number
        self.node = node
    }
}
