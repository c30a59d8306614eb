internal import Bytes
internal import Sockets

/// An HTTP/2 session on a socket: sends what it makes, and finds out when the other side is gone.
class HTTP2Connection: HTTP2Session, ConnectionEvents {
    /// What a browser or `curl` hears.
    private static let otherProtocol =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nthis port "
        + "serves only gRPC: by default the HTTP port is 10000 lower\n"

    let connection: Connection
    private let silence: Silence
    private var ticking: LoopTimer?
    private var silentTicks = 0
    /// Looks in a row that found no call.
    private var idleTicks = 0
    /// Whether bytes are being taken: what is made meanwhile is sent behind them.
    private var isReceiving = false
    private var secondBegan: ContinuousClock.Instant

    init(_ connection: Connection, isServer: Bool, silence: Silence) {
        self.connection = connection
        self.silence = silence
        secondBegan = connection.loop.now
        super.init(isServer: isServer)
        ticking = connection.loop.every(silence.interval) { [weak self] in self?.tick() }
    }

    var loop: Loop { connection.loop }

    /// Bytes were taken, and what they led to was sent.
    func receivedAll() {}
    /// The connection is gone, and every call with it: the last call.
    func lost(_ error: SocketError?) {}

    // MARK: Events of the socket

    func received(_ bytes: ByteBuffer) {
        silentTicks = 0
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
        lost(error)
    }

    /// Sends what there is to send.
    override func flush() {
        guard !isReceiving else { return }
        while connection.isWritable, let bytes = takeOutput() { connection.write(bytes) }
        if isOver { connection.closeWhenWritten() }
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

    /// Called from time to time.
    func ticked() {}

    /// Whether there was no call for so long.
    func isIdle(for time: Duration) -> Bool { silence.interval * idleTicks >= time }
}

/// When a silent peer is asked for a sign of life, and when it is given up.
struct Silence: Sendable {
    /// Time between two looks.
    var interval = RPCSettings.keepaliveTimeout
    /// Looks in a row that found silence, before it is pinged.
    var pingAfter = 3
    /// The same, before its connection is closed.
    var closeAfter = 4
}
