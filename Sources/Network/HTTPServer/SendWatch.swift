/// Decides when a client that does not take its response has given up.
///
/// A server cannot see a client read. TCP shows only that the client's receive buffer has room
/// again, which may take a slow reader minutes. So a client gets the time to read the bytes that it
/// last accepted, in addition to the time for which it may pause.
struct SendWatch {
    /// The bytes that the slowest client reads in one ``Limits/stallTimeout``.
    static let slowestBytes: UInt64 = 32 << 10
    /// The most bytes for which a client gets time to read.
    static let creditedBytes: UInt64 = 512 << 10
    /// How long a server may pause that relays the response, and watches its own client.
    static let relayTimeout = Duration.seconds(86_400)
    /// The bytes of a long response that the kernel queues for a client that has no room for them.
    ///
    /// The default of up to 4 MiB would let paused downloads use up the memory of all sockets.
    static let kernelQueueBytes = 256 << 10

    /// Whether the current response goes to a server that relays it.
    var isRelayed = false
    private var unsent = 0
    private var acknowledged: UInt64 = 0
    /// The time at which the slowest client would have read all that it has accepted.
    private var readBy = Duration.zero
    /// The time at which bytes were last seen to move.
    private var moved = Duration.zero

    /// Takes note of a connection's counters, and returns whether its client has given up.
    ///
    /// `lastProgress` is the time at which the server itself last advanced the response.
    mutating func hasExpired(
        unsent: Int, acknowledged: UInt64, lastProgress: Duration, now: Duration, _ limits: Limits
    ) -> Bool {
        if unsent != self.unsent || acknowledged != self.acknowledged { moved = now }
        if acknowledged > self.acknowledged {
            let time = { limits.stallTimeout * ($0 as UInt64) / SendWatch.slowestBytes }
            let new = min(acknowledged - self.acknowledged, SendWatch.creditedBytes)
            readBy = min(max(readBy, now) + time(new), now + time(SendWatch.creditedBytes))
        }
        self.unsent = unsent
        self.acknowledged = acknowledged
        let pause =
            isRelayed ? SendWatch.relayTimeout : max(limits.idleTimeout, limits.stallTimeout)
        return now - max(lastProgress, moved, readBy) >= pause
    }
}
