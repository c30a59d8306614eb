import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// Shows how far the leader's jobs for some volumes are, while a command waits for them.
struct JobProgress: Sendable {
    private static let interval = Duration.seconds(1)

    private let bar: ProgressBar

    /// Runs `body` with a progress bar, and counts the volumes that `body` reports as finished.
    ///
    /// Without `countsVolumes`, the line shows only the first running job.
    static func showing<R>(
        _ label: String, of ids: [VolumeID], countsVolumes: Bool = true, _ client: ClusterClient,
        _ body: (JobProgress) async throws(CommandFailure) -> R
    ) async throws(CommandFailure) -> R {
        // A bar for one volume would stay empty until the end.
        let bar =
            countsVolumes && ids.count > 1
            ? ProgressBar(label, total: UInt64(ids.count), unit: .items("volumes"))
            : ProgressBar(label, unit: .share)
        let progress = JobProgress(bar: bar)
        let watcher = Task {
            if Terminal.showsStatus, !ids.isEmpty { await progress.watch(Set(ids), client) }
        }
        defer {
            watcher.cancel()
            bar.finish()
        }
        return try await body(progress)
    }

    /// Counts a volume as finished, whatever the result of its job.
    func advance() { bar.advance() }

    private func watch(_ ids: Set<VolumeID>, _ client: ClusterClient) async {
        while (try? await Task.sleep(for: Self.interval)) != nil {
            let reply = try? await client.ask(
                ListedJob.All.self, "GET", "/vol/jobs", [("active", "true")])
            let jobs = (reply?.jobs ?? []).filter {
                ids.contains($0.volume) && ($0.state == .running || $0.state == .waiting)
            }
            // The leader lists the running jobs first.
            bar.note(
                jobs.first.map { "volume \($0.volume): \($0.progress ?? $0.error ?? "waiting")" }
                    ?? "")
        }
    }
}

extension Outcomes {
    /// Like ``record(each:on:_:)``, with the progress of the volumes' jobs under `label`.
    func record(
        jobs label: String, of ids: [VolumeID], _ cluster: AdminSession,
        _ body: @escaping @Sendable (VolumeID) async throws -> String
    ) async {
        try? await JobProgress.showing(label, of: ids, cluster.client) { progress in
            await record(each: ids) { id in
                defer { progress.advance() }
                return try await body(id)
            }
        }
    }
}
