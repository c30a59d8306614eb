import RPC
import Synchronization

/// Notices that a volume server has fallen silent.
///
/// A machine that vanishes does not close its connections, and keepalive finds out only after more than a
/// minute, in which files are assigned to it.
final class LifeSigns: Sendable {
    /// Looks in a row that find nothing new: after a pause of this process the first look comes before
    /// what has arrived meanwhile is read.
    private static let looks = 3

    /// Grows when a message comes and when it is dealt with: odd in between.
    private let signs = Atomic(0)

    /// A message has come.
    func begin() { signs.add(1, ordering: .relaxed) }

    /// The message is dealt with; until then silence is not the server's.
    func end() { signs.add(1, ordering: .relaxed) }

    /// Throws when nothing has come for `limit`, or up to a third more.
    func waitForSilence(of limit: Duration) async throws {
        var seen = signs.load(ordering: .relaxed)
        var silent = 0
        while silent < LifeSigns.looks {
            try await Task.sleep(for: limit / LifeSigns.looks)
            let found = signs.load(ordering: .relaxed)
            silent = found == seen && found.isMultiple(of: 2) ? silent + 1 : 0
            seen = found
        }
        throw RPCError(
            code: .unknown,
            message: "no heartbeat for \(limit): the volume server is considered down until it "
                + "reconnects")
    }
}
