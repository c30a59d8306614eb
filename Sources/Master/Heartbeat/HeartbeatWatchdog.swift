import RPC
import Synchronization

/// Detects that a stream has stopped delivering heartbeats.
///
/// A machine that fails does not close its connections. Keepalive takes over a minute to notice,
/// and files would be assigned to the machine meanwhile.
final class HeartbeatWatchdog: Sendable {
    /// The number of consecutive checks that must find no new heartbeat before the stream times
    /// out.
    ///
    /// One is not enough: after a pause of this process, the first check runs before pending
    /// messages are read.
    private static let looks = 3

    /// Incremented before and after each heartbeat is processed, so it is odd during processing.
    private let signs = Atomic(0)

    /// Records the arrival of a heartbeat.
    func begin() { signs.add(1, ordering: .relaxed) }

    /// Records that the heartbeat was processed; processing time does not count as silence.
    func end() { signs.add(1, ordering: .relaxed) }

    /// Throws once no heartbeat has arrived for `limit`; detection may be late by up to a third of
    /// `limit`.
    func waitForSilence(of limit: Duration) async throws {
        var seen = signs.load(ordering: .relaxed)
        var silent = 0
        while silent < HeartbeatWatchdog.looks {
            try await Task.sleep(for: limit / HeartbeatWatchdog.looks)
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
