import Locks

/// The peers that recently timed out on a read, tracked so that a hung peer does not delay every
/// read.
///
/// Such a peer need not be silent: one with a hung disk answers the pings of the HTTP client.
final class SlowPeers: Sendable {
    /// The timeout for a peer to start its response.
    static let timeout = Duration.seconds(2)
    private static let memory = Duration.seconds(10)

    private let times = Mutex<[String: ContinuousClock.Instant]>([:])

    func note(_ peer: String) { times.withLock { $0[peer] = .now } }

    /// Returns the peers that have not timed out recently.
    func others(of peers: [String]) -> [String] {
        times.withLock { times in
            times = times.filter { .now - $0.value < SlowPeers.memory }
            return peers.filter { times[$0] == nil }
        }
    }
}
