import Bytes
import HTTPClient
import HTTPServer
import Log
import Sockets
import Locks
import Testing

@Suite("Requests to other servers")
struct HTTPClientTests {
    /// Runs `body` with a client and a server that answers as told.
    private static func run(
        _ limits: HTTPClient.Limits = HTTPClient.Limits(),
        _ respond: @escaping @Sendable (HTTPRequest, Exchange) -> Void,
        _ body: (HTTPClient, String) async throws -> Void
    ) async throws {
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent,
            handler: Responding(respond: respond))
        let client = HTTPClient(loops: .shared, limits: limits)
        do {
            try await body(client, "127.0.0.1:\(server.port)")
        } catch {
            client.shutdown()
            await server.shutdown(grace: .zero)
            throw error
        }
        client.shutdown()
        await server.shutdown(grace: .zero)
    }

    @Test("Requests for clients cannot take the connections of other requests")
    func clientsHaveTheirOwnConnections() async throws {
        var limits = HTTPClient.Limits()
        limits.connections = 1
        limits.clientConnections = 1
        limits.clientsWaiting = 0
        try await Self.run(limits) { request, exchange in
            guard request.path == "/slow" else { return exchange.respond(200, body: .empty) }
            exchange.readBody(limit: 1) { _ in exchange.respond(200, body: .empty) }
        } _: { client, address in
            let loop = Loops.shared.next()
            let (outcomes, report) = AsyncStream.makeStream(of: Result<Int, ClientError>.self)
            loop.execute {
                for (path, length) in [("/slow", "1"), ("/slow", "1"), ("/", "0")] {
                    let head = ClientRequest.head(
                        "PUT", path, to: address, headers: [("Content-Length", length)])
                    var request = ClientRequest(address: address, head: head)
                    request.isForClient = path == "/slow"
                    client.send(request, on: loop) { report.yield($0.map(\.status)) }
                }
            }
            var next = outcomes.makeAsyncIterator()
            #expect(await next.next() == .failure(.overloaded(address, limit: 0)))
            #expect(await next.next() == .success(200))
        }
    }

    /// Sends a request that has a timeout of a minute, unless its server is silent.
    private static func watched(_ path: String, _ client: HTTPClient, _ address: String) async
        -> ClientError?
    {
        do {
            _ = try await client.send {
                var request = ClientRequest(
                    address: address, head: ClientRequest.head("GET", path, to: address))
                request.timeout = .seconds(60)
                request.silenceTimeout = .zero
                return request
            }
            return nil
        } catch {
            return error
        }
    }

    @Test("A server that answers no ping is given up, until it answers one")
    func silentServer() async throws {
        let isFrozen = Box(true)
        try await Self.run { _, exchange in
            let delay = Duration.seconds(isFrozen.value.withLock { $0 } ? 60 : 0)
            exchange.loop.after(delay) { exchange.respond(200, body: .empty) }
        } _: { client, address in
            guard case .timedOut(_, let seconds) = await Self.watched("/", client, address) else {
                throw ClientError.cancelled(address)
            }
            #expect(seconds < 60)
            #expect(await Self.watched("/", client, address)?.isBeforeSending == true)
            isFrozen.value.withLock { $0 = false }
            for _ in 0..<300 where await Self.watched("/", client, address) != nil {
                try await Task.sleep(for: .milliseconds(100))
            }
            #expect(await Self.watched("/", client, address) == nil)
        }
    }

    @Test("A slow request is not given up while its server answers pings")
    func slowServer() async throws {
        let pings = Box(0)
        try await Self.run { request, exchange in
            guard request.path == "/slow" else {
                pings.value.withLock { $0 += 1 }
                return exchange.respond(200, body: .empty)
            }
            exchange.loop.after(.seconds(3)) { exchange.respond(200, body: .empty) }
        } _: { client, address in
            #expect(await Self.watched("/slow", client, address) == nil)
            #expect((1...6).contains(pings.value.withLock { $0 }))
        }
    }

    private final class Box<Value: Sendable>: Sendable {
        let value: Mutex<Value>

        init(_ value: Value) { self.value = Mutex(value) }
    }

    private struct Responding: RequestHandler {
        let respond: @Sendable (HTTPRequest, Exchange) -> Void

        func handle(_ request: HTTPRequest, _ exchange: Exchange) { respond(request, exchange) }
    }

    /// A request without a body.
    private static func get(_ path: String, _ address: String) -> ClientRequest {
        ClientRequest(
            address: address,
            head: ClientRequest.head("GET", path, to: address, headers: [("X-A", "b\r\nc")]))
    }

    @Test("bodies of known and unknown length arrive whole, headers with them")
    func responses() async throws {
        try await Self.run { request, exchange in
            switch request.path {
            case "/empty": exchange.respond(204, body: .none)
            case "/chunks":
                exchange.respond(200, body: .stream(length: nil, source: Pieces(count: 30)))
            default:
                let text = request.header("x-a") ?? ""
                exchange.respond(201, body: .bytes(ByteBuffer(string: text))) {
                    $0.add("ETag", "\"x\"")
                }
            }
        } _: { client, address in
            let plain = try await client.send { Self.get("/", address) }
            #expect(plain.status == 201)
            #expect(String(buffer: plain.body) == "bc")
            #expect(plain.head.header("etag") == "\"x\"")
            #expect(plain.head.header("none") == nil)
            #expect(plain.head.headers.contains { $0.name == "Content-Length" && $0.value == "2" })
            #expect(try await client.send { Self.get("/empty", address) }.status == 204)
            let chunks = try await client.send { Self.get("/chunks", address) }
            #expect(chunks.body.readableBytes == 30_000)
            #expect(chunks.head.contentLength == nil)
        }
    }

    @Test("requests beyond the connections allowed wait for one")
    func connections() async throws {
        let open = Mutex<(now: Int, most: Int)>((0, 0))
        var limits = HTTPClient.Limits()
        limits.connections = 2
        try await Self.run(limits) { _, exchange in
            open.withLock {
                $0.now += 1
                $0.most = max($0.most, $0.now)
            }
            exchange.loop.after(.milliseconds(5)) {
                open.withLock { $0.now -= 1 }
                exchange.respond(200, body: .empty)
            }
        } _: { client, address in
            let loop = Loops.shared.next()
            let statuses = try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<40 {
                    group.addTask { try await client.sendOn(loop) { Self.get("/", address) } }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(statuses == [Int](repeating: 200, count: 40))
            #expect(open.withLock { $0.most } == 2)
        }
    }

    @Test("more than may wait fails at once, and so does an address that is none")
    func overload() async throws {
        var limits = HTTPClient.Limits()
        limits.connections = 1
        limits.waiting = 1
        try await Self.run(limits) { _, exchange in
            exchange.loop.after(.seconds(1)) {
                exchange.respond(200, body: .empty)
            }
        } _: { client, address in
            let loop = Loops.shared.next()
            let failures = await withTaskGroup(of: ClientError?.self) { group in
                for _ in 0..<3 {
                    group.addTask {
                        do throws(ClientError) {
                            _ = try await client.sendOn(loop) { Self.get("/", address) }
                            return nil
                        } catch {
                            return error
                        }
                    }
                }
                return await group.reduce(into: [ClientError]()) { errors, error in
                    if let error { errors.append(error) }
                }
            }
            #expect(failures == [.overloaded(address, limit: 1)])
            for bad in ["nowhere", "127.0.0.1:0", ":80"] {
                await #expect(throws: ClientError.address(bad)) {
                    _ = try await client.send { Self.get("/", bad) }
                }
            }
        }
    }

    @Test("what is too large, too slow or not HTTP is an error that says so")
    func faults() async throws {
        var limits = HTTPClient.Limits()
        limits.collected = 1000
        try await Self.run(limits) { request, exchange in
            if request.path == "/large" {
                exchange.respond(200, body: .bytes(ByteBuffer(repeating: 1, count: 5000)))
            } else {
                exchange.loop.after(.seconds(5)) {
                    exchange.respond(200, body: .empty)
                }
            }
        } _: { client, address in
            await #expect(throws: ClientError.tooLarge(address, limit: 1000)) {
                _ = try await client.send { Self.get("/large", address) }
            }
            await #expect(throws: ClientError.timedOut(address, seconds: 1)) {
                _ = try await client.send {
                    var request = Self.get("/slow", address)
                    request.timeout = .seconds(1)
                    return request
                }
            }
        }
        for (bytes, isMalformed) in [
            ("nonsense that is long enough\r\n\r\n", true),
            ("HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", true),
            ("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", true),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", true),
            ("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc", false),
            ("HTTP/1.1 2", false), ("", false),
        ] {
            try await Self.withRawServer([bytes]) { address in
                let client = HTTPClient(loops: .shared)
                do throws(ClientError) {
                    _ = try await client.send { Self.get("/", address) }
                    Issue.record("\(bytes) gave an answer")
                } catch {
                    switch error {
                    case .malformed: #expect(isMalformed, "\(bytes)")
                    case .closed: #expect(!isMalformed, "\(bytes)")
                    default: Issue.record("\(bytes): \(error)")
                    }
                }
                client.shutdown()
            }
        }
    }

    @Test("interim answers are skipped, and an answer may end with its connection")
    func oldServers() async throws {
        let response = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 200 OK\r\nX: y\r\n\r\nto the end"
        try await Self.withRawServer([response]) { address in
            let client = HTTPClient(loops: .shared)
            let response = try await client.send { Self.get("/", address) }
            #expect(response.status == 200)
            #expect(String(buffer: response.body) == "to the end")
            client.shutdown()
        }
    }

    @Test("a connection that the server just closed costs no request")
    func staleConnection() async throws {
        let ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
        // The second request over a connection is met by its end.
        try await Self.withRawServer([ok, ""]) { address in
            let client = HTTPClient(loops: .shared)
            let loop = Loops.shared.next()
            for _ in 0..<6 {
                let status = try await client.sendOn(loop) { Self.get("/", address) }
                #expect(status == 200)
            }
            client.shutdown()
        }
    }

    /// A server that answers the n-th piece it gets over a connection with the n-th text, and closes
    /// after the last.
    private static func withRawServer(
        _ responses: [String], _ body: (String) async throws -> Void
    ) async throws {
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) {
            $0.events = RawResponses(responses, $0)
        }
        do {
            try await body("127.0.0.1:\(listener.port)")
        } catch {
            await listener.close()
            throw error
        }
        await listener.close()
    }
}

private final class RawResponses: ConnectionEvents {
    private var responses: [String]
    private let connection: Connection

    init(_ responses: [String], _ connection: Connection) {
        self.responses = responses
        self.connection = connection
    }

    func received(_ bytes: ByteBuffer) {
        guard !responses.isEmpty else { return }
        connection.write(ByteBuffer(string: responses.removeFirst()))
        if responses.isEmpty { connection.closeWhenWritten() }
    }

    func inputClosed() { connection.close() }
    func closed(_ error: SocketError?) {}
}

/// Some pieces of a thousand bytes.
private final class Pieces: BodySource {
    private var left: Int

    init(count: Int) { left = count }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        guard left > 0 else { return then(.success(nil)) }
        left -= 1
        then(.success(ByteBuffer(repeating: 7, count: 1000)))
    }

    func finished() {}
}

extension HTTPClient {
    /// Sends a request from one event loop; the status.
    fileprivate func sendOn(
        _ loop: Loop, _ make: @escaping @Sendable () -> ClientRequest
    ) async throws(ClientError) -> Int {
        let result = await withCheckedContinuation { continuation in
            loop.execute {
                self.send(make(), on: loop) { continuation.resume(returning: $0) }
            }
        }
        return try result.get().status
    }
}
