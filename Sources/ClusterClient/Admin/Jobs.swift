package import Cluster
package import Model
package import ReplicaControl

/// A job of the leader, as `/vol/jobs` lists it.
package struct ListedJob: Sendable, Decodable {
    package struct One: Sendable, Decodable { package var job: ListedJob }
    package struct All: Sendable, Decodable { package var jobs: [ListedJob] }

    package var id: Int
    package var kind: Reported<Job.Kind>
    package var volume: VolumeID
    package var state: Reported<JobState>
    package var bytes, copied, asked: UInt64
    package var step, source, target, error, remark: String?
    /// The category of `error`.
    var cause: Reported<CauseName>?
    /// The leader's value for ``isQueued``; a leader of release 0.2 does not send it.
    var queued: Bool?

    package var isRefused: Bool { cause.map { $0 == .refused } ?? false }

    /// Returns whether `other` is the same job.
    ///
    /// Comparing ids is not enough, because a new leader reuses job ids.
    package func isSame(as other: ListedJob) -> Bool {
        (id, volume, asked) == (other.id, other.volume, other.asked)
    }

    /// Whether a waiting job is only queued behind other jobs, and not blocked by a problem.
    var isQueued: Bool {
        queued ?? error.map(LegacyError.isQueuedJob) ?? true
    }
}

/// The error of a job that was refused, failed or was stopped.
package struct JobFailure: Error {
    package let text: String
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

    /// Submits a job and waits for it to end, resubmitting it if the leader changes.
    ///
    /// - Parameter isDone: After a leader change, checks whether the job already took effect.
    /// - Returns: The finished job, or `nil` if it finished under a previous leader.
    @discardableResult
    package func perform(
        _ kind: String, _ id: VolumeID, _ parameters: [(String, String)] = [],
        isDone: (CatalogVolume?) -> Bool = { _ in false }
    ) async throws(JobFailure) -> ListedJob? {
        while true {
            let job = try await submit([("kind", kind), ("volumeId", "\(id)")] + parameters)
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

    private func submit(_ parameters: [(String, String)]) async throws(JobFailure) -> ListedJob {
        struct Refusal: Decodable { var cause: Reported<CauseName> }
        let response: ClusterClient.Response
        do throws(ClientFailure) {
            response = try await client.send(
                "POST", "/vol/job", parameters, retriesUnreachable: true
            )
            .response
        } catch {
            throw JobFailure(error.description)
        }
        guard let job = response.decoded(ListedJob.One.self)?.job else {
            throw JobFailure(
                [401, 403].contains(response.status) ? response.failure : response.errorMessage,
                isRefusal: response.decoded(Refusal.self).map { $0.cause == .refused } ?? false)
        }
        return job
    }

    /// Polls a job until it ends, or returns `nil` if the leader no longer knows it.
    private func follow(_ submitted: ListedJob) async throws(ClientFailure) -> ListedJob? {
        var (pause, movedAt) = (Duration.milliseconds(20), ContinuousClock.now)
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
