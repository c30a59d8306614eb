import Bytes
import HTTPClient
import HTTPServer
import Log
import Sockets
import Testing

@Suite("Requests whose bodies cannot be sent twice")
struct PushedBodyTests {
    private struct Echo: RequestHandler {
        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            exchange.readBody(limit: 100) { result in
                guard case .success(let bytes) = result else { return }
                exchange.respond(200, body: .bytes(bytes))
            }
        }
    }

    /// Sends a body when it is asked for, as a server does that passes a request on.
    private final class Sender: ResponseReceiver {
        private let then: (Result<String, ClientError>) -> Void
        private var call: ClientCall?
        private var hasSent = false
        private var text = ""

        init(_ then: @escaping (Result<String, ClientError>) -> Void) { self.then = then }

        func open(_ client: HTTPClient, _ address: String, on loop: Loop) {
            let head = ClientRequest.head(
                "POST", "/", to: address, headers: [(name: "Content-Length", value: "3")])
            let request = ClientRequest(
                address: address, head: head, body: .pushed(isChunked: false))
            call = client.open(request, on: loop, receiver: self)
        }

        func canTakeMore() {
            guard !hasSent else { return }
            hasSent = true
            call?.receive(ByteBuffer(string: "abc"))
            call?.end()
        }

        func begin(_ head: ResponseHead) {}

        func receive(_ piece: ByteBuffer) { text += String(buffer: piece) }

        func failed(_ error: ClientError) { then(.failure(error)) }

        func end() { then(.success(text)) }
    }

    private func send(
        _ client: HTTPClient, _ address: String, on loop: Loop
    ) async throws -> String {
        try await withCheckedContinuation { continuation in
            loop.execute {
                Sender { continuation.resume(returning: $0) }.open(client, address, on: loop)
            }
        }.get()
    }

    @Test("More of them than connections are allowed, one after the other and after a pause")
    func connectionsAreUsedAgain() async throws {
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent, handler: Echo())
        var limits = HTTPClient.Limits()
        limits.connections = 2
        let client = HTTPClient(loops: .shared, limits: limits)
        let loop = Loops.shared.next()
        let address = "127.0.0.1:\(server.port)"
        for _ in 0..<20 { #expect(try await send(client, address, on: loop) == "abc") }
        async let one = send(client, address, on: loop)
        async let two = send(client, address, on: loop)
        async let three = send(client, address, on: loop)
        #expect(try await [one, two, three] == ["abc", "abc", "abc"])
        // what is idle for longer gives way to new connections
        try await Task.sleep(for: .milliseconds(1200))
        for _ in 0..<5 { #expect(try await send(client, address, on: loop) == "abc") }
        client.shutdown()
        await server.shutdown(grace: .zero)
    }
}
