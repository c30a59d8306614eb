import CNGHTTP2
import Sockets
import Synchronization

@testable import RPC

/// What came back of a call.
struct RawResponse: Sendable, Equatable {
    var head: [String] = []
    var body: [[UInt8]] = []
    /// What followed the body; empty when the head was all there is.
    var trailers: [String] = []
    var wasReset = false

    /// The lines of head and trailers that begin with `name`.
    func values(_ name: String) -> [String] {
        (head + trailers).filter { $0.hasPrefix("\(name): ") }
            .map { String($0.dropFirst(name.utf8.count + 2)) }
    }

    /// The gRPC status; `nil` when none came.
    var status: Int? { values("grpc-status").first.flatMap { Int($0) } }
    var message: String { values("grpc-message").first ?? "" }
}

/// A gRPC client that sends what no library would: parts of messages, nonsense, a stream's end at
/// any time.
struct RawCaller: Sendable {
    private let connection: OnLoop<RawConnection>
    private let isLost: Flag

    static let assign = "/master_pb.Seaweed/Assign"

    /// Connects; hears nothing of the server before ``listen()`` if told so.
    init(port: Int, listens: Bool = true) async throws {
        let isLost = Flag()
        let loop = Loops.shared.next()
        connection = try await withCheckedThrowingContinuation { continuation in
            loop.execute {
                loop.connect(host: "127.0.0.1", port: port, within: .seconds(5)) { result in
                    continuation.resume(
                        with: result.map { socket in
                            let connection = RawConnection(socket, isLost)
                            socket.events = connection
                            socket.isReading = listens
                            connection.flush()
                            return OnLoop(connection, on: loop)
                        })
                }
            }
        }
        self.isLost = isLost
    }

    /// Reads what the server sent, its settings first.
    func listen() { connection.run { $0.connection.isReading = true } }

    /// Begins a call.
    func call(
        _ path: String = RawCaller.assign, headers: [(String, String)] = []
    ) async throws -> RawCall {
        let (responses, response) = AsyncThrowingStream.makeStream(of: RawResponse.self)
        return try await withCheckedThrowingContinuation { continuation in
            connection.run { connection in
                var head: HeaderList = [
                    ":method": "POST", ":scheme": "http", ":path": path, ":authority": "test",
                    "content-type": "application/grpc", "te": "trailers",
                ]
                for (name, value) in headers { head.add(name, value) }
                guard let id = connection.request(head) else {
                    let refusal = RPCError(code: .unavailable, message: "no more calls")
                    return continuation.resume(throwing: refusal)
                }
                let stream = RawStream(id: id, session: connection, response)
                connection.begin(stream)
                connection.flush()
                continuation.resume(
                    returning: RawCall(
                        stream: OnLoop(stream, on: connection.loop), responses: responses))
            }
        }
    }

    /// The answer to a call whose body comes in these parts.
    func response(
        _ path: String = RawCaller.assign, headers: [(String, String)] = [], parts: [[UInt8]]
    ) async throws -> RawResponse {
        let call = try await call(path, headers: headers)
        for (index, part) in parts.enumerated() {
            await call.send(part, isLast: index == parts.count - 1)
        }
        return try await call.response()
    }

    /// Whether the connection is still there.
    var isOpen: Bool { !isLost.isSet }

    func close() { connection.run { $0.connection.close() } }

    /// A message as it is framed.
    static func framed(_ message: [UInt8], flag: UInt8 = 0, length: Int? = nil) -> [UInt8] {
        let length = UInt32(length ?? message.count)
        return [flag] + (0..<4).map { UInt8(truncatingIfNeeded: length >> (24 - 8 * $0)) } + message
    }
}

/// A call under way.
struct RawCall: Sendable {
    fileprivate let stream: OnLoop<RawStream>
    fileprivate let responses: AsyncThrowingStream<RawResponse, any Error>

    /// Sends bytes; returns when the socket has them, or the call is over.
    func send(_ bytes: [UInt8], isLast: Bool = false) async {
        await withCheckedContinuation { continuation in
            stream.run { stream in
                if let connection = stream.session as? RawConnection {
                    stream.outgoing.add(bytes)
                    if isLast { stream.finish() }
                    connection.resume(stream.id)
                    connection.flush()
                    connection.connection.flush()
                }
                continuation.resume()
            }
        }
    }

    func response() async throws -> RawResponse {
        for try await response in responses { return response }
        throw CancellationError()
    }

    /// Gives the call up.
    func reset() {
        stream.run {
            $0.session?.reset($0.id)
            $0.session?.flush()
        }
    }
}

/// Something that happens once.
final class Flag: Sendable {
    private let value = Atomic(false)
    var isSet: Bool { value.load(ordering: .relaxed) }
    func set() { value.store(true, ordering: .relaxed) }
}

private final class RawConnection: HTTP2Connection {
    private let isLost: Flag

    init(_ connection: Connection, _ isLost: Flag) {
        self.isLost = isLost
        super.init(connection, isServer: false, silence: KeepaliveSettings())
    }

    override func lost(_ error: SocketError?) { isLost.set() }
}

/// Puts an answer together.
final class RawStream: HTTP2Stream {
    private let done: AsyncThrowingStream<RawResponse, any Error>.Continuation?
    /// What has come.
    private(set) var response = RawResponse()
    private var lines: [String] = []

    init(
        id: Int32, session: HTTP2Session,
        _ done: AsyncThrowingStream<RawResponse, any Error>.Continuation? = nil
    ) {
        self.done = done
        super.init(id: id, session: session, isResponse: false)
    }

    override func field(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {
        let name = unsafe String(decoding: name, as: UTF8.self)
        lines.append(unsafe "\(name): " + String(decoding: value, as: UTF8.self))
    }

    override func headEnded(isLast: Bool) {
        if response.head.isEmpty { response.head = lines } else { response.trailers = lines }
        lines = []
    }

    override func received(_ message: [UInt8]) { response.body.append(message) }

    override func inputEnded() { done?.yield(response) }

    override func closed(_ code: nghttp2_error_code) {
        response.wasReset = code != NGHTTP2_NO_ERROR
        if code == NGHTTP2_CONNECT_ERROR {
            done?.finish(throwing: RPCError(code: .unavailable, message: "the connection is gone"))
        } else {
            done?.yield(response)
            done?.finish()
        }
    }
}
