import Synchronization

/// The servers that have not answered a read lately, so that one which hangs does not delay every read.
final class SilentPeers: Sendable {
    /// How long a server gets to begin its answer.
    static let timeout = Duration.seconds(2)
    private static let memory = Duration.seconds(10)

    private let times = Mutex<[String: ContinuousClock.Instant]>([:])

    func note(_ peer: String) { times.withLock { $0[peer] = .now } }

    /// Those of some servers that are worth asking.
    func others(of peers: [String]) -> [String] {
        times.withLock { times in
            times = times.filter { .now - $0.value < SilentPeers.memory }
            return peers.filter { times[$0] == nil }
        }
    }
}
