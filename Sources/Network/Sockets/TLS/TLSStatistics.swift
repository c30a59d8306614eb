/// Counts the plaintext and refused connections of a listener.
public struct TLSStatistics: Sendable {
    private struct Peer {
        var open = 0
        var lastClosed: ContinuousClock.Instant?
    }

    /// Plaintext connections accepted while TLS was offered.
    public private(set) var plaintextAccepted: UInt64 = 0
    /// Connections refused: failed or stalled handshakes, and plaintext where TLS is required.
    public private(set) var refusals: UInt64 = 0
    /// The address and reason of the latest refusal.
    public private(set) var lastRefusal: (peer: String, reason: String)?
    private var peers: [String: Peer] = [:]

    /// How long a peer stays in ``plaintextPeers`` after it disconnects, so that operators see
    /// brief connections.
    private static let memory = Duration.seconds(60)
    /// The number of listed peers above which a peer is forgotten as soon as it disconnects.
    private static let peerLimit = 1024

    /// The number of open plaintext connections, by peer address.
    ///
    /// A peer whose last connection closed within the past minute is still included, with a count
    /// of 0.
    public var plaintextPeers: [String: Int] { peers.mapValues(\.open) }

    mutating func opened(_ peer: String, isTLSOffered: Bool) {
        peers[peer, default: Peer()].open += 1
        if isTLSOffered { plaintextAccepted += 1 }
    }

    mutating func closed(_ peer: String, isTLSOffered: Bool) {
        guard var entry = peers[peer] else { return }
        entry.open -= 1
        entry.lastClosed = isTLSOffered && peers.count <= TLSStatistics.peerLimit ? .now : nil
        peers[peer] = entry.open > 0 || entry.lastClosed != nil ? entry : nil
    }

    mutating func refused(_ peer: String, _ reason: String) {
        refusals += 1
        lastRefusal = (peer, reason)
    }

    mutating func forgetPastPeers() {
        let oldest = ContinuousClock.now - TLSStatistics.memory
        peers = peers.filter { _, peer in
            let hasClosedRecently = peer.lastClosed.map { $0 > oldest } ?? false
            return peer.open > 0 || hasClosedRecently
        }
    }
}
