import Bytes
import Sockets
import WireMessages

/// Connects an HTTP/2 session to a socket, and detects dead peers with keepalive pings.
///
/// Confined to the socket's event loop.
class HTTP2Connection: HTTP2Session, ConnectionEvents {
    /// The response to a client that does not speak HTTP/2, such as a browser.
    private static let otherProtocol =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nthis port "
        + "serves only gRPC: by default the HTTP port is 10000 lower\n"

    let connection: Connection
    private let silence: KeepaliveSettings
    private var ticking: LoopTimer?
    private var silentTicks = 0
    /// The number of consecutive ticks of the keepalive timer without an open stream.
    private var idleTicks = 0
    /// Whether nghttp2 is processing input, during which flushes are deferred.
    private var isReceiving = false
    private var secondBegan: ContinuousClock.Instant
    /// The number of socket reads, by which a caller can tell whether anything has arrived.
    private(set) var reads: UInt64 = 0
    /// The callers of ``probe(within:_:)`` that wait for the current ping.
    private var probes: [(Bool) -> Void] = []
    private var probeTimer: LoopTimer?

    init(_ connection: Connection, isServer: Bool, silence: KeepaliveSettings) {
        self.connection = connection
        self.silence = silence
        secondBegan = connection.loop.now
        super.init(isServer: isServer)
        // A weak reference would slow every retain of this object, and closing cancels the timer.
        ticking = connection.loop.every(silence.interval) { self.tick() }
    }

    var loop: Loop { connection.loop }

    /// Called after each socket read has been processed, before the output is flushed.
    func receivedAll() {}
    /// Called last, after the connection has closed and all streams have ended.
    func lost(_ error: SocketError?) {}

    // MARK: Socket events

    func received(_ bytes: ByteBuffer) {
        silentTicks = 0
        reads &+= 1
        let seconds = (loop.now - secondBegan).components.seconds
        if seconds > 0 {
            allowIdleFrames(after: seconds)
            secondBegan = loop.now
        }
        isReceiving = true
        let isValid = receive(bytes)
        isReceiving = false
        guard isHTTP2 else {
            connection.write(ByteBuffer(string: HTTP2Connection.otherProtocol))
            return connection.closeWhenWritten()
        }
        receivedAll()
        flush()
        if !isValid { connection.closeWhenWritten() }
    }

    func inputClosed() { connection.close() }

    func becameWritable() { flush() }

    func outdated() {}

    func closed(_ error: SocketError?) {
        ticking?.cancel()
        ticking = nil
        end()
        endProbes(isAlive: false)
        lost(error)
    }

    /// Pings the peer, and tells `then` whether it has sent anything within `limit`.
    ///
    /// Concurrent probes share one ping and its time limit.
    func probe(within limit: Duration, _ then: @escaping (_ isAlive: Bool) -> Void) {
        guard ticking != nil else { return then(false) }
        probes.append(then)
        guard probeTimer == nil else { return }
        probeTimer = loop.after(limit) { [self, reads] in endProbes(isAlive: self.reads != reads) }
        ping()
        flush()
    }

    override func pingAcknowledged() {
        // The callers may close the connection, which must not happen while nghttp2 is reading.
        if probeTimer != nil { loop.later { self.endProbes(isAlive: true) } }
    }

    private func endProbes(isAlive: Bool) {
        probeTimer.take()?.cancel()
        for then in exchange(&probes, with: []) { then(isAlive) }
    }

    /// Writes pending frames while the socket is writable.
    override func flush() {
        guard !isReceiving else { return }
        while connection.isWritable, let bytes = takeOutput() { connection.write(bytes) }
        if isOver { connection.closeWhenWritten() }
    }

    override func append(_ payload: ArraySlice<UInt8>, to output: inout ByteBuffer) {
        guard payload.count >= WireParts.sharedBytes else {
            return super.append(payload, to: &output)
        }
        connection.write(exchange(&output, with: ByteBuffer()))
        connection.write(shared: payload)
    }

    private func tick() {
        idleTicks = streams.isEmpty ? idleTicks + 1 : 0
        silentTicks += 1
        if silentTicks == silence.pingAfter {
            ping()
            flush()
        } else if silentTicks >= silence.closeAfter {
            connection.close()
        }
        ticked()
    }

    /// Called on every tick of the keepalive timer.
    func ticked() {}

    /// Returns whether the connection has had no open stream for at least `time`, as sampled by the
    /// keepalive timer.
    func isIdle(for time: Duration) -> Bool { silence.interval * idleTicks >= time }
}

/// The keepalive settings of a connection.
package struct KeepaliveSettings: Sendable {
    package static let standard = KeepaliveSettings()

    /// The interval between ticks.
    var interval = RPCSettings.keepaliveTimeout
    /// The number of ticks without input after which the peer is pinged.
    var pingAfter = 3
    /// The number of ticks without input after which the connection is closed.
    var closeAfter = 4
}
