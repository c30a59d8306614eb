import Bytes
import Raft
import Sockets
import Synchronization

/// What comes from the other end of a connection.
enum Received: Sendable {
    /// The connection is there; the first that is heard of it.
    case opened
    /// Who is there; `isProbe` when it only asks and takes no raft messages.
    case greeting(Hello, isProbe: Bool)
    case message(Message)
    case snapshotPart(SnapshotPart)
    /// A request or an answer.
    case frame(Frame)
    /// This node, in this process, wants nothing of it.
    case refused(by: NodeID, boot: UInt64)
    /// The connection is gone.
    case closed(reason: String)
}

/// One connection to or from another master, for as long as it lives.
final class PeerConnection: ConnectionEvents, @unchecked Sendable {
    // `@unchecked`: constants and atomics apart, used on the socket's loop only; both hosts are constants.

    /// Time for the other end to say who it is.
    static let greetingTimeout = Duration.seconds(5)

    /// Time for a web server to answer a line.
    private static let lineTimeout = Duration.milliseconds(500)

    /// A lost packet is to be sent again well before the other end misses a heartbeat.
    private static let retransmitPause = Duration.milliseconds(50)

    /// Counts connections, so that one can be named.
    let number: UInt64
    /// The address dialed; `nil` for a connection accepted.
    let dialed: String?
    /// Address of the other end, without a port.
    let remoteHost: String
    /// Address of this end, without a port.
    let localHost: String
    private let loop: Loop
    private let socket: Connection
    private let deliver: @Sendable (PeerConnection, Received) -> Void
    /// Bytes handed over for sending that have not left.
    private let queued = Atomic(0)
    private var reader: FrameReader
    private var isOpen = false
    private var hasGreeting = false
    private var goodbye: String?
    private var failure: String?

    /// Takes a connection over, on its loop.
    ///
    /// It ends when the other end acknowledges nothing for `stallLimit`: a master that is cut off.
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
        reader = FrameReader(awaitsPreface: dialed == nil)
        socket.setAcknowledgeLimit(.milliseconds(max(stallLimit, 50)))
        socket.setRetransmitPause(PeerConnection.retransmitPause)
    }

    /// The other end for messages: its address as dialed, or where it called from.
    var name: String { dialed ?? remoteHost }

    var ends: ConnectionEnds { ConnectionEnds(remoteHost: remoteHost, localHost: localHost) }

    /// Bytes on their way.
    var queuedBytes: Int { queued.load(ordering: .relaxed) }

    // MARK: From any thread

    /// Sends bytes.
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

    /// Closes at once.
    func close() { onLoop { $0.socket.close() } }

    /// Says why, and who says so, then closes.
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

    /// Begins to listen; `firstBytes` were read already.
    func begin(firstBytes: ByteBuffer = ByteBuffer()) {
        socket.events = self
        isOpen = true
        deliver(self, .opened)
        loop.after(PeerConnection.greetingTimeout) { [weak self] in self?.endSilence() }
        if firstBytes.readableBytes > 0 { received(firstBytes) }
    }

    /// Gives up on an end that has not said who it is.
    ///
    /// One that was dialed is told that a line ends here: a web server waits for that before it answers.
    private func endSilence() {
        guard !hasGreeting, isOpen else { return }
        if dialed != nil { write(ByteBuffer(bytes: Array("\r\n\r\n".utf8))) }
        loop.after(dialed == nil ? .zero : PeerConnection.lineTimeout) { [weak self] in
            guard let self, !hasGreeting else { return }
            fail("handshake timed out after \(PeerConnection.greetingTimeout.components.seconds) s")
        }
    }

    func received(_ bytes: ByteBuffer) {
        guard failure == nil else { return }
        reader.append(bytes)
        do {
            while let frame = try reader.next() { try take(frame) }
        } catch FrameError.webServer {
            fail("\(FrameError.webServer)")
        } catch {
            fail("sent an invalid message: \(error)")
        }
    }

    /// Half a connection is of no use.
    func inputClosed() { socket.close() }

    /// The transport dials again at once.
    func outdated() { fail("the TLS settings changed") }

    func closed(_ error: SocketError?) {
        guard isOpen else { return }
        isOpen = false
        if let error, failure == nil {
            failure = error.isTimeout ? "disconnected: peer stopped acknowledging data" : "\(error)"
        }
        let said = goodbye.map { Bootstrap.saying + $0 }
        deliver(self, .closed(reason: failure ?? said ?? "closed by peer"))
    }

    private func take(_ frame: Frame) throws {
        switch frame.kind {
        case .hello, .probe:
            let hello = try Hello(decoding: frame.payload)
            hasGreeting = true
            reader.limit = frame.kind == .hello ? Frame.limit : Frame.greetingLimit
            deliver(self, .greeting(hello, isProbe: frame.kind == .probe))
        case .goodbye:
            let said = Goodbye(decoding: frame.payload)
            goodbye = said.reason
            if let sender = said.sender {
                deliver(self, .refused(by: sender.node, boot: sender.boot))
            }
            socket.close()
        case .message:
            guard hasGreeting else { throw ProtocolFault.notGreeted }
            deliver(self, .message(try Message(decoding: frame.payload)))
        case .snapshotPart:
            guard hasGreeting else { throw ProtocolFault.notGreeted }
            deliver(self, .snapshotPart(try SnapshotPart(decoding: frame.payload)))
        default:
            guard hasGreeting else { throw ProtocolFault.notGreeted }
            let length = frame.payload.count
            guard length <= Frame.greetingLimit else {
                throw FrameError.tooLong(length: length, limit: Frame.greetingLimit)
            }
            deliver(self, .frame(frame))
        }
    }

    private func fail(_ reason: String) {
        failure = failure ?? reason
        socket.close()
    }
}

/// What a well-formed frame has no business being.
enum ProtocolFault: Error, CustomStringConvertible {
    case notGreeted

    var description: String { "a message before the handshake" }
}
