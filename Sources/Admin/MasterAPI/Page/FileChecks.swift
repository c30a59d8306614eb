import Allocation
import Cluster
import ClusterClient
import Master
import Model
import Synchronization

/// Has every replica of a volume read one file, for the lookup of a file id.
final class FileChecks: Sendable {
    /// The maximum number of concurrent lookups; a server reads the whole file for each.
    private static let limit = 4
    private static let timeout = Duration.seconds(10)

    /// What one replica has under a file id.
    struct Finding: Sendable {
        let url: String
        let role: CatalogReplica.Role?
        let status: FileStatus
    }

    private let running = Atomic(0)

    /// Returns one finding per replica, sorted by address.
    func check(_ id: FileID, in set: ReplicaSet, _ view: LeaderView) async throws(PageFailure)
        -> [Finding]
    {
        defer { running.subtract(1, ordering: .relaxed) }
        guard running.add(1, ordering: .relaxed).newValue <= Self.limit else {
            throw PageFailure(
                503, "\(Self.limit) lookups are already running", "Try again in a few seconds.")
        }
        let name = VolumeName(collection: set.row.collection, id: set.id)
        let tasks = set.replicas.map { replica -> Task<Finding, Never> in
            let url = view.url(of: replica)
            let peer = replica.observed.flatMap { view.topology.servers[$0.server.key]?.peer }
            return Task {
                var status =
                    await peer?.stat(id.key, in: name)
                    ?? FileStatus(.unreachable(replica.absenceText ?? ""))
                if Task.isCancelled { status = FileStatus(.unreachable("the call timed out")) }
                // A wrong cookie looks like a missing file, as it does to a reader. SeaweedFS
                // reports no cookie for an empty file.
                if case .there(let cookie, _, let size) = status.file, cookie != id.cookie,
                    size > 0 || cookie != 0
                {
                    status = FileStatus(.missing)
                }
                return Finding(url: url, role: replica.role, status: status)
            }
        }
        let timer = Task {
            guard (try? await Task.sleep(for: Self.timeout)) != nil else { return }
            for task in tasks { task.cancel() }
        }
        defer { timer.cancel() }
        var findings: [Finding] = []
        for task in tasks {
            let finding = await task.value
            findings.append(finding)
        }
        return findings.sorted { $0.url < $1.url }
    }
}
