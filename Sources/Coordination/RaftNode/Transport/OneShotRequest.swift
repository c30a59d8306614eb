import Bytes
import Raft
import Sockets

/// The failure of a ``OneShotRequest``.
enum OneShotFailure: Error, Sendable, CustomStringConvertible {
    /// The connection could not be established.
    case unreachable(String)
    /// The peer closed the connection or is not a master.
    case closed(String)
    /// A master does not admit this machine.
    case rejected(String, by: NodeID)
    case timedOut

    var description: String {
        switch self {
        case .unreachable(let reason), .closed(let reason), .rejected(let reason, _): reason
        case .timedOut: "timed out"
        }
    }
}

/// The result of a successful ``OneShotRequest``.
struct OneShotResult: Sendable {
    /// The peer's handshake.
    var hello: Hello
    /// The response, if a request was sent.
    var response: Frame?
}

/// A short-lived connection to a master, which exchanges handshakes and at most one request.
final class OneShotRequest: ConnectionEvents {
    private let socket: Connection
    private let awaitsResponse: Bool
    private var then: ((Result<OneShotResult, OneShotFailure>) -> Void)?
    private var reader = FrameReader(awaitsPreface: false)
    private var hello: Hello?
    private var limit: LoopTimer?

    private init(
        _ socket: Connection, awaitsResponse: Bool,
        then: @escaping (Result<OneShotResult, OneShotFailure>) -> Void
    ) {
        self.socket = socket
        self.awaitsResponse = awaitsResponse
        self.then = then
        reader.limit = Frame.limit
    }

    /// Connects to `address`, and sends the handshake and the optional request.
    ///
    /// Call it on `loop`, where `then` is called once. `timeout` starts when the connection is
    /// established.
    static func ask(
        _ address: String, as hello: Hello, _ request: Frame? = nil, on loop: Loop,
        timeout: Duration, then: @escaping (Result<OneShotResult, OneShotFailure>) -> Void
    ) {
        var greeting = hello
        greeting.dialedAs = address
        var bytes = ByteBuffer(bytes: RaftPreface.magic)
        Frame(kind: .probe, payload: greeting.encoded).write(to: &bytes)
        request?.write(to: &bytes)
        let first = bytes
        Dialing.connect(address, on: loop) { result in
            switch result {
            case .success(let socket):
                let inquiry = OneShotRequest(socket, awaitsResponse: request != nil, then: then)
                socket.events = inquiry
                socket.write(first)
                inquiry.limit = loop.after(timeout) { [weak inquiry] in
                    inquiry?.end(.failure(.timedOut))
                }
            case .failure(let failure): then(.failure(.unreachable("\(failure)")))
            }
        }
    }

    func received(_ bytes: ByteBuffer) {
        if hello == nil, bytes.getString(at: bytes.readerIndex, length: 5) == "HTTP/" {
            return end(.failure(.closed("it responds with HTTP and is not a compatible master")))
        }
        reader.append(bytes)
        do {
            while then != nil, let frame = try reader.next() { try take(frame) }
        } catch {
            end(.failure(.closed("sent an invalid message: \(error)")))
        }
    }

    private func take(_ frame: Frame) throws {
        switch frame.kind {
        case .hello, .probe:
            let found = try Hello(decoding: frame.payload)
            hello = found
            if !awaitsResponse { end(.success(OneShotResult(hello: found))) }
        case .goodbye:
            let said = Goodbye(decoding: frame.payload)
            guard let sender = said.sender else { return end(.failure(.closed(said.reason))) }
            end(.failure(.rejected(said.reason, by: sender.node)))
        case .joinResponse, .readdressResponse, .adminResponse:
            guard let hello else { throw ProtocolFault.notGreeted }
            end(.success(OneShotResult(hello: hello, response: frame)))
        case .message, .snapshotPart, .joinRequest, .readdressRequest, .adminRequest: break
        }
    }

    func inputClosed() { end(.failure(.closed("closed by peer"))) }

    func closed(_ error: SocketError?) {
        end(.failure(.closed(error.map { "\(Dialing.reason($0))" } ?? "closed by peer")))
    }

    private func end(_ result: Result<OneShotResult, OneShotFailure>) {
        guard let then else { return }
        self.then = nil
        limit?.cancel()
        socket.close()
        then(result)
    }
}
