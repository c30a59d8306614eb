import Bytes
import HTTPClient
import HTTPServer
import Log
import Sockets
import Testing

@Suite("Proxied requests", .timeLimit(.minutes(1)))
struct ProxyRequestTests {
    /// Echoes the body of `/echo`, never responds to `/hang`, and refuses other paths without reading the body.
    private struct Upstream: RequestHandler {
        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            switch request.path {
            case "/echo":
                exchange.readBody(limit: 1 << 20) { result in
                    guard case .success(let body) = result else { return }
                    exchange.respond(200, body: .bytes(body))
                }
            case "/hang": exchange.loop.after(.seconds(60)) { withExtendedLifetime(exchange) {} }
            default: exchange.respond(503, body: .empty)
            }
        }
    }

    /// Tries the upstream server's `paths` in order.
    private struct Proxy: RequestHandler {
        let client: HTTPClient
        let upstream: String
        let paths: [String]
        let streams: Bool

        func handle(_ request: HTTPRequest, _ exchange: Exchange) { send(request, exchange, 0) }

        private func send(_ request: HTTPRequest, _ exchange: Exchange, _ attempt: Int) {
            let head = ClientRequest.head(
                "POST", paths[attempt], to: upstream,
                headers: [
                    ("Content-Length", "\(request.contentLength ?? 0)"), ("Expect", "100-continue"),
                ])
            let message = ClientRequest(
                address: upstream, head: head, body: .pushed(isChunked: false))
            let proxy = ProxyRequest(
                exchange, bodyLimit: streams ? 1 << 20 : 100_000, expectsContinue: true)
            proxy.send(message, over: client) { head in
                if head.status == 503 {
                    proxy.discard(head)
                    #expect(!proxy.hasReadBody)
                    send(request, exchange, attempt + 1)
                } else if streams {
                    exchange.respond(200, body: proxy.stream(head))
                } else {
                    proxy.collect(head) { exchange.respond(200, body: .bytes($0.body)) }
                }
                #expect(!proxy.cancelIfPending())
            } onFailure: { failure in
                switch failure {
                case .upstream(.tooLarge): exchange.respond(502, body: .empty)
                case .clientBody(.tooLarge): exchange.respond(413, body: .empty)
                default: exchange.respond(500, body: .empty)
                }
            }
            guard paths[attempt] == "/hang" else { return }
            exchange.loop.after(.milliseconds(20)) {
                if proxy.cancelIfPending() { send(request, exchange, attempt + 1) }
            }
        }
    }

    /// Posts `count` bytes through a proxy and returns the status; a 200 must echo the bytes.
    private func post(_ count: Int, to paths: [String], streams: Bool = false) async throws -> Int {
        let client = HTTPClient(loops: .shared)
        let upstream = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent, handler: Upstream())
        let proxy = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent,
            handler: Proxy(
                client: client, upstream: "127.0.0.1:\(upstream.port)", paths: paths,
                streams: streams))
        let address = "127.0.0.1:\(proxy.port)"
        let bytes = (0..<count).map { UInt8($0 % 251) }
        let head = ClientRequest.head(
            "POST", "/", to: address, headers: [("Content-Length", "\(count)")])
        let result = try? await client.send {
            ClientRequest(
                address: address, head: head,
                body: .bytes(ByteBuffer(bytes: bytes), tail: ByteBuffer()))
        }
        client.shutdown()
        await proxy.shutdown(grace: .zero)
        await upstream.shutdown(grace: .zero)
        let response = try #require(result)
        let isEcho = Array(response.body.readableBytesView) == bytes
        #expect(isEcho == (response.status == 200))
        return response.status
    }

    @Test func streamsLargeBodiesInBothDirections() async throws {
        #expect(try await post(900_000, to: ["/echo"], streams: true) == 200)
    }

    @Test(arguments: ["/refuse", "/hang"])
    func keepsTheBodyForARetry(after path: String) async throws {
        #expect(try await post(1000, to: [path, "/echo"]) == 200)
    }

    @Test func limitsACollectedResponse() async throws {
        let limit = Int(ProxyRequest.collectLimit)
        #expect(try await post(limit, to: ["/echo"]) == 200)
        #expect(try await post(limit + 1, to: ["/echo"]) == 502)
    }

    @Test func limitsTheRequestBody() async throws {
        #expect(try await post(100_001, to: ["/echo"]) == 413)
    }
}
