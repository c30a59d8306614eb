import Model
import Locks

/// Remembers the servers that missed a deadline, so that only an occasional read waits for them.
final class SilentServers: Sendable {
    private static let probeInterval = Duration.seconds(5)
    private static let limit = 4096

    /// The time at which each server is tried again.
    private let probes = Mutex<[PeerAddress: Duration]>([:])

    func contains(_ server: PeerAddress) -> Bool { probes.withLock { $0[server] != nil } }

    /// Returns whether to ask a server; for a silent one, only one caller per interval is told so.
    func admits(_ server: PeerAddress, at now: Duration) -> Bool {
        probes.withLock { probes in
            guard let due = probes[server] else { return true }
            if now >= due { probes[server] = now + Self.probeInterval }
            return now >= due
        }
    }

    func insert(_ server: PeerAddress, at now: Duration) {
        probes.withLock { probes in
            if probes.count == Self.limit { probes.removeAll() }
            probes[server] = now + Self.probeInterval
        }
    }

    func remove(_ server: PeerAddress) {
        probes.withLock { if !$0.isEmpty { $0[server] = nil } }
    }
}
