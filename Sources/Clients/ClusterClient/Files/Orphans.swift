import Locks
import Model

/// Deletes data that an upload may have stored, but that no result names.
///
/// Such orphans are the chunks of a file that was not finished, and doubtful uploads, whose request
/// got no answer.
final class Orphans: Sendable {
    /// The most unanswered uploads that are remembered.
    private static let limit = 100_000
    /// How long the deletes wait for a server.
    private static let waitSeconds = 5

    private let cluster: ClusterClient
    private let doubtful = Mutex<[String]>([])

    init(_ cluster: ClusterClient) {
        var cluster = cluster
        // The deletes get a patience of their own, because they also run after an interruption, or
        // after the command's patience has run out.
        cluster.patience = Patience(seconds: Self.waitSeconds, waitsAtStart: true)
        self.cluster = cluster
    }

    /// Remembers an upload that got no answer, for ``deleteDoubtful()``.
    func noteDoubtful(_ fid: String) {
        doubtful.withLock { if $0.count < Self.limit { $0.append(fid) } }
    }

    /// Deletes the doubtful uploads.
    ///
    /// It is called at the end of a run, when their servers have had time to return.
    func deleteDoubtful() async {
        let left = await delete(doubtful.withLock { exchange(&$0, with: []) })
        guard !left.isEmpty else { return }
        cluster.console?.notice(
            "failed attempts may have left copies; delete them later: "
                + left.map(\.fid).joined(separator: " "))
    }

    /// Deletes the chunks of an unfinished file, and reports those that remain.
    func delete(chunks: [String]) async {
        for (fid, error) in await delete(chunks) {
            cluster.console?.notice("cannot delete the orphaned chunk \(fid): \(error)")
        }
    }

    /// Deletes files, and returns those that may still exist.
    func delete(_ fids: [String]) async -> [(fid: String, error: ClusterError)] {
        var left: [(fid: String, error: ClusterError)] = []
        await Window.inOrder(fids, width: 8) { fid -> (String, ClusterError)? in
            do throws(ClusterError) {
                try await self.delete(one: fid)
                return nil
            } catch {
                return error.status == 404 ? nil : (fid, error)
            }
        } deliver: {
            if let failure = $0 { left.append(failure) }
        }
        return left
    }

    private func delete(one fid: String) async throws(ClusterError) {
        var wait = Patience.Wait(for: "the removal of unfinished uploads", cluster)
        while true {
            do throws(ClusterError) {
                _ = try await cluster.delete(fid)
                return
            } catch {
                guard error.isRetryable else { throw error }
                try await wait.pause(after: error)
            }
        }
    }
}
