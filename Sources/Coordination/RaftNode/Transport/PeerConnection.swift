import Bytes
import Model
import Raft
import Sockets
import Synchronization

/// An event on a ``PeerConnection``.
enum Received: Sendable {
    /// The connection is established; always the first event.
    case opened
    /// The peer's handshake; `isProbe` marks a short-lived connection without Raft messages.
    case greeting(Hello, isProbe: Bool)
    case message(Message)
    case snapshotPart(SnapshotPart)
    /// A membership request or response.
    case frame(Frame)
    /// The peer rejected the connection; `boot` is the random id of its process.
    case refused(by: NodeID, boot: UInt64)
    /// The connection has closed.
    case closed(reason: ContactFailure)
}

/// An inbound or outbound connection to another master, which decodes frames into events.
final class PeerConnection: ConnectionEvents, @unchecked Sendable {
    // `@unchecked`: mutable state other than atomics is confined to the socket's loop.

    /// The time that the peer has to send its handshake.
    static let handshakeTimeout = Duration.seconds(5)

    /// How long to wait for a response to the blank line that `handshakeTimedOut` sends.
    private static let lineTimeout = Duration.milliseconds(500)

    /// The TCP retransmission timeout, short enough that a lost packet does not cause an election.
    private static let retransmitPause = Duration.milliseconds(50)

    /// The connection's number, unique within this node.
    let number: UInt64
    /// The dialed address, or `nil` for an inbound connection.
    let dialed: String?
    /// Address of the other end, without a port.
    let remoteHost: String
    /// Address of this end, without a port.
    let localHost: String
    private let loop: Loop
    private let socket: Connection
    private let deliver: @Sendable (PeerConnection, Received) -> Void
    /// The number of bytes passed to `write` and not yet written to the socket.
    private let queued = Atomic(0)
    /// The state of the dialed name; `nil` for an inbound connection.
    private let peer: DialedPeer?
    private var reader: FrameReader
    private var isOpen = false
    private var hasHandshake = false
    private var goodbye: String?
    private var failure: String?

    /// Takes over a socket; call it on the socket's loop.
    ///
    /// The connection closes if sent data stays unacknowledged for `stallLimit`, as in a network
    /// partition.
    init(
        _ socket: Connection, number: UInt64, dialed: String?, stallLimit: Milliseconds,
        deliver: @escaping @Sendable (PeerConnection, Received) -> Void
    ) {
        self.socket = socket
        loop = socket.loop
        self.number = number
        self.dialed = dialed
        self.deliver = deliver
        remoteHost = socket.remoteAddress
        localHost = socket.localAddress
        peer = dialed.flatMap { name in
            HostPort(name).map { DialedPeer(socket, host: $0.host, name: name) }
        }
        reader = FrameReader(awaitsPreface: dialed == nil)
        socket.setUserTimeout(.milliseconds(max(stallLimit, 50)))
        socket.setMinRetransmitTimeout(PeerConnection.retransmitPause)
    }

    /// The peer's address, for log messages.
    var name: String { dialed ?? remoteHost }

    var ends: ConnectionEnds { ConnectionEnds(remoteHost: remoteHost, localHost: localHost) }

    var queuedBytes: Int { queued.load(ordering: .relaxed) }

    // MARK: From any thread

    func write(_ bytes: ByteBuffer) {
        let count = bytes.readableBytes
        guard count > 0 else { return }
        queued.wrappingAdd(count, ordering: .relaxed)
        onLoop { connection in
            connection.socket.write(bytes)
            connection.socket.flush()
            connection.socket.whenWritten { _ in
                connection.queued.wrappingSubtract(count, ordering: .relaxed)
            }
        }
    }

    /// Closes the connection without waiting for queued writes.
    func close() { onLoop { $0.socket.close() } }

    /// Sends a `Goodbye` frame with the reason, then closes the connection.
    func close(saying reason: String, as sender: Goodbye.Sender? = nil) {
        var bytes = ByteBuffer()
        Frame(kind: .goodbye, payload: Goodbye(reason: reason, sender: sender).encoded)
            .write(to: &bytes)
        onLoop { [bytes] connection in
            connection.socket.write(bytes)
            connection.socket.closeWhenWritten()
        }
    }

    private func onLoop(_ work: @escaping @Sendable (PeerConnection) -> Void) {
        if loop.isCurrent { work(self) } else { loop.execute { work(self) } }
    }

    // MARK: On the socket's loop

    /// Starts reading frames, beginning with the already received `firstBytes`.
    func begin(firstBytes: ByteBuffer = ByteBuffer()) {
        socket.events = self
        isOpen = true
        deliver(self, .opened)
        loop.after(PeerConnection.handshakeTimeout) { [weak self] in self?.handshakeTimedOut() }
        // Requests are forwarded to the name that reached the leader, so a connection to another
        // master than the name's owner must not outlast the name's address.
        peer?.watchName(on: loop) { [weak self] in
            self?.peer?.isConfirmed == false
        } moved: { [weak self] in
            if self?.peer?.isConfirmed == false { self?.fail("its name has another address now") }
        }
        if firstBytes.readableBytes > 0 { received(firstBytes) }
    }

    /// Closes the connection if the peer has not sent a handshake.
    ///
    /// An outbound connection first sends a blank line and waits briefly. If the peer is a plain
    /// HTTP server, it responds to the line, and the error message can name that cause instead of a
    /// timeout.
    private func handshakeTimedOut() {
        guard !hasHandshake, isOpen else { return }
        if dialed != nil { write(ByteBuffer(bytes: Array("\r\n\r\n".utf8))) }
        loop.after(dialed == nil ? .zero : PeerConnection.lineTimeout) { [weak self] in
            guard let self, !hasHandshake else { return }
            fail(
                "handshake timed out after \(PeerConnection.handshakeTimeout.components.seconds) s")
        }
    }

    func received(_ bytes: ByteBuffer) {
        guard failure == nil else { return }
        peer?.noteInput()
        reader.append(bytes)
        do {
            while let frame = try reader.next() { try take(frame) }
        } catch FrameError.webServer {
            fail("\(FrameError.webServer)")
        } catch {
            fail("sent an invalid message: \(error)")
        }
    }

    /// Closes the connection, because the protocol does not use half-close.
    func inputClosed() { socket.close() }

    /// Closes a connection with outdated TLS settings, so that the transport reconnects.
    func outdated() { fail("the TLS settings changed") }

    func closed(_ error: SocketError?) {
        guard isOpen else { return }
        isOpen = false
        peer?.stopWatching()
        if let error, failure == nil {
            failure = error.isTimeout ? "disconnected: peer stopped acknowledging data" : "\(error)"
        }
        let reason = failure.map(ContactFailure.other) ?? goodbye.map(ContactFailure.rejected)
        deliver(self, .closed(reason: reason ?? .other("closed by peer")))
    }

    private func take(_ frame: Frame) throws {
        switch frame.kind {
        case .hello, .probe:
            let hello = try Hello(decoding: frame.payload)
            hasHandshake = true
            peer?.noteAccepted(expecting: nil, statement: hello.advertise)
            reader.limit = frame.kind == .hello ? Frame.limit : Frame.handshakeLimit
            deliver(self, .greeting(hello, isProbe: frame.kind == .probe))
        case .goodbye:
            let said = Goodbye(decoding: frame.payload)
            goodbye = said.reason
            if let sender = said.sender {
                deliver(self, .refused(by: sender.node, boot: sender.boot))
            }
            socket.close()
        case .message:
            guard hasHandshake else { throw ProtocolFault.notGreeted }
            deliver(self, .message(try Message(decoding: frame.payload)))
        case .snapshotPart:
            guard hasHandshake else { throw ProtocolFault.notGreeted }
            deliver(self, .snapshotPart(try SnapshotPart(decoding: frame.payload)))
        default:
            guard hasHandshake else { throw ProtocolFault.notGreeted }
            let length = frame.payload.count
            guard length <= Frame.handshakeLimit else {
                throw FrameError.tooLong(length: length, limit: Frame.handshakeLimit)
            }
            deliver(self, .frame(frame))
        }
    }

    private func fail(_ reason: String) {
        failure = failure ?? reason
        socket.close()
    }
}

/// A well-formed frame that violates the protocol.
enum ProtocolFault: Error, CustomStringConvertible {
    case notGreeted

    var description: String { "a message before the handshake" }
}
