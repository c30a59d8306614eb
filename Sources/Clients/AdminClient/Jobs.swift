package import AdminDocuments
package import ClusterClient
package import Model
import ReplicaControl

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
    ///
    /// The leader decides how many of their jobs run. The command polls for each, which limits this number.
    package static let parallelJobs = 64

    package func requireJobs() async throws(ClientFailure) {
        guard try await !hasJobs() else { return }
        throw ClientFailure(
            "\(leader.http) does not offer this: it runs SeaweedFS")
    }

    /// Asks the leader to plan an erasure coding job without running it.
    package func plan(_ request: OperatorRequest, _ id: VolumeID) async throws(JobFailure)
        -> JobPlan
    {
        try await submit(request.query(for: id) + [("dryRun", "true")]) {
            $0.decoded(JobPlan.One.self)?.plan
        }
    }

    /// Submits a job and waits for it to end, resubmitting it if the leader changes.
    ///
    /// After a leader change, `isDone` checks whether the job already took effect.
    ///
    /// - Returns: The finished job, or `nil` if it finished under a previous leader.
    @discardableResult
    package func perform(
        _ request: OperatorRequest, _ id: VolumeID,
        isDone: (CatalogVolume?) -> Bool = { _ in false }
    ) async throws(JobFailure) -> ListedJob? {
        while true {
            let job = try await submit(request.query(for: id)) {
                $0.decoded(ListedJob.One.self)?.job
            }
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

    /// Like ``perform(_:_:isDone:)``, but the error begins with `failure`, such as `not moved`.
    @discardableResult
    package func perform(
        _ request: OperatorRequest, _ id: VolumeID, orElse failure: String,
        isDone: (CatalogVolume?) -> Bool = { _ in false }
    ) async throws(ClientFailure) -> ListedJob? {
        do throws(JobFailure) {
            return try await perform(request, id, isDone: isDone)
        } catch {
            throw ClientFailure("\(failure): \(error.text)")
        }
    }

    private struct Refusal: Decodable { var cause: Reported<CauseName> }

    /// Sends a query to `/vol/job`, and throws the leader's error if `read` finds no reply.
    private func submit<Reply>(
        _ query: [(String, String)], read: (ClusterClient.Response) -> Reply?
    ) async throws(JobFailure) -> Reply {
        let response: ClusterClient.Response
        do throws(ClientFailure) {
            response = try await client.send("POST", "/vol/job", query, retriesUnreachable: true)
                .response
        } catch {
            throw JobFailure(error.description)
        }
        guard let reply = read(response) else {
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
            if job.state == .running || job.queued == true { movedAt = .now }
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
