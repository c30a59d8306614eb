package import ClusterClient
package import Model
package import ReplicaControl

/// A job of the leader, as `/vol/jobs` lists it.
package struct ListedJob: Sendable, Decodable {
    package struct One: Sendable, Decodable { package var job: ListedJob }
    package struct All: Sendable, Decodable { package var jobs: [ListedJob] }

    package var id: Int
    package var kind: Reported<JobKind>
    package var volume: VolumeID
    package var state: Reported<JobState>
    package var bytes, copied, asked: UInt64
    package var step, source, target, error, remark: String?
    /// The disk types of a move if they differ, or else its directories within one server.
    package var sourceDisk, targetDisk: String?
    /// The category of `error`.
    var cause: Reported<CauseName>?
    /// The leader's value for ``isQueued``; a leader of release 0.2 does not send it.
    var queued: Bool?
    /// Whether a client asked for the job, as opposed to the leader starting it by itself.
    var requested: Bool?
    /// When the job began to run, in Unix seconds.
    package var begun: UInt64?
    /// The shards that failed a verification.
    package var damagedShards: [PlacedShard]?
    /// The number of files that a forced job has given up.
    package var lostFiles: UInt64?
    /// How far the current step is, and its estimated time to the end.
    package var stepPercent, stepSecondsLeft: UInt64?
    var stepNumber: Int?
    /// Whether a copy has arrived, and is being checked.
    var checking: Bool?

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

    /// Whether a waiting job is only queued behind other jobs, and not blocked by a problem.
    var isQueued: Bool {
        queued ?? error.map(LegacyError.isQueuedJob) ?? true
    }
}

/// The job that the leader would run for a request.
package struct JobPlan: Sendable, Decodable {
    package var bytes: UInt64
    /// The names of the steps; empty if there is nothing to do.
    package var steps: [String]
    package var remark, ratio, replication, source, target: String?
    /// The shards that would be written.
    package var shards: [PlacedShard]?
    /// The space that the volume takes now and after an encode.
    package var diskBytesBefore, diskBytesAfter: UInt64?
}

/// The error of a job that was refused, failed or was stopped.
package struct JobFailure: Error, CustomStringConvertible {
    package let text: String
    package var description: String { text }
    /// Whether the master refused the job, as opposed to failing while running it.
    package var isRefusal = false

    package init(_ text: String, isRefusal: Bool = false) {
        self.text = text
        self.isRefusal = isRefusal
    }
}

extension AdminSession {
    /// The maximum number of volumes that a command processes concurrently.
    package static let parallelJobs = 16

    package func requireJobs() async throws(ClientFailure) {
        guard try await !hasJobs() else { return }
        throw ClientFailure(
            "\(leader.http) does not offer this: it runs SeaweedFS or an earlier release")
    }

    /// Throws unless the leader has the jobs for erasure coding.
    package func requireErasureCoding() async throws(ClientFailure) {
        try await require("erasure coding", knownBy: .shardsMissing)
    }

    package func requireTiering() async throws(ClientFailure) {
        try await require("tiering", knownBy: .objectsLost)
    }

    private func require(_ feature: String, knownBy issue: VolumeIssue.Kind)
        async throws(ClientFailure)
    {
        try await requireJobs()
        // A leader rejects the name of an issue that it does not know.
        let probe = [("issue", issue.rawValue), ("volumeId", "1")]
        guard try await client.send("GET", "/vol/replicas", probe).response.status == 400 else {
            return
        }
        throw ClientFailure("\(leader.http) runs a release without \(feature): upgrade it")
    }

    /// Asks the leader to plan an erasure coding job without running it.
    package func plan(_ kind: String, _ id: VolumeID, _ parameters: [(String, String)] = [])
        async throws(JobFailure) -> JobPlan
    {
        struct Reply: Decodable { var plan: JobPlan }
        return try await submit(kind, id, parameters + [("dryRun", "true")], as: Reply.self).plan
    }

    /// Submits a job and waits for it to end, resubmitting it if the leader changes.
    ///
    /// After a leader change, `isDone` checks whether the job already took effect.
    ///
    /// - Returns: The finished job, or `nil` if it finished under a previous leader.
    @discardableResult
    package func perform(
        _ kind: String, _ id: VolumeID, _ parameters: [(String, String)] = [],
        isDone: (CatalogVolume?) -> Bool = { _ in false }
    ) async throws(JobFailure) -> ListedJob? {
        while true {
            let job = try await submit(kind, id, parameters, as: ListedJob.One.self).job
            let ended: ListedJob?
            do throws(ClientFailure) {
                ended = try await follow(job)
                if ended == nil, isDone(try await client.catalogVolume(id)) { return nil }
            } catch {
                throw JobFailure(error.description)
            }
            guard let ended else { continue }
            guard ended.state == .done else {
                throw JobFailure(ended.error ?? "the job was stopped", isRefusal: ended.isRefused)
            }
            return ended
        }
    }

    private struct Refusal: Decodable { var cause: Reported<CauseName> }

    private func submit<Reply: Decodable>(
        _ kind: String, _ id: VolumeID, _ parameters: [(String, String)], as type: Reply.Type
    ) async throws(JobFailure) -> Reply {
        let response: ClusterClient.Response
        do throws(ClientFailure) {
            response = try await client.send(
                "POST", "/vol/job", [("kind", kind), ("volumeId", "\(id)")] + parameters,
                retriesUnreachable: true
            )
            .response
        } catch {
            throw JobFailure(error.description)
        }
        guard let reply = response.decoded(type) else {
            throw JobFailure(
                [401, 403].contains(response.status) ? response.failure : response.errorMessage,
                isRefusal: response.decoded(Refusal.self).map { $0.cause == .refused } ?? false)
        }
        return reply
    }

    /// Polls a job until it ends, or returns `nil` if the leader no longer knows it.
    private func follow(_ submitted: ListedJob)
        async throws(ClientFailure) -> ListedJob?
    {
        var pause = Duration.milliseconds(20)
        var movedAt = ContinuousClock.now
        while true {
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, MoveReports.pause)
            let found = try await jobs([("id", "\(submitted.id)")])
            guard let job = found.first(where: submitted.isSame) else { return nil }
            guard job.state == .waiting || job.state == .running else { return job }
            if job.state == .running || job.isQueued { movedAt = .now }
            guard ContinuousClock.now - movedAt > AdminSession.timeout else { continue }
            // Cancel the blocked job, so that it cannot start after the command has failed.
            _ = try await client.ask(
                ListedJob.One.self, "POST", "/vol/job/stop", [("id", "\(job.id)")])
            throw ClientFailure("\(job.error ?? "it did not start"): try again later")
        }
    }

    package func jobs(_ parameters: [(String, String)]) async throws(ClientFailure) -> [ListedJob] {
        try await client.ask(
            ListedJob.All.self, "GET", "/vol/jobs", parameters, retriesUnreachable: true
        )
        .jobs
    }
}
