import Bytes
import HTTPClient
import HTTPServer
import Log
import Sockets
import Synchronization
import Testing

@Suite("Redirects")
struct RedirectTests {
    /// Answers with what it was asked, or sends elsewhere as the path says.
    private struct Guide: RequestHandler {
        /// The address of another server.
        var elsewhere = ""

        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            let targets = [
                "/same": "/end?a=b", "/relative/x": "end", "/loop": "/loop", "/tls": "https://h/",
                "/other": "http://\(elsewhere)/end#part", "/short": "//\(elsewhere)",
                "/nowhere": "http:///x", "/0": "/1", "/1": "/2", "/2": "/3", "/3": "/4",
                "/4": "/5", "/5": "/end",
            ]
            if let target = targets[request.path] {
                let text = ByteBuffer(repeating: 0x61, count: 100_000)
                return exchange.respond(302, body: .bytes(text)) { $0.add("Location", target) }
            }
            let secret = request.header("authorization") ?? "no secret"
            let host = request.header("host") ?? ""
            let text = "\(request.path)?\(request.rawQuery) \(secret) \(host)"
            exchange.respond(200, body: .bytes(ByteBuffer(string: text)))
        }
    }

    private func ask(
        _ client: HTTPClient, _ path: String, _ address: String, redirects: Int = 5
    ) async throws(ClientError) -> ClientResponse {
        try await client.send {
            let head = ClientRequest.head(
                "GET", path, to: address, headers: [("Authorization", "BEARER x"), ("X-A", "b")])
            var request = ClientRequest(address: address, head: head)
            request.redirects = redirects
            return request
        }
    }

    private func withServers(
        _ body: (HTTPClient, _ address: String, _ other: String) async throws -> Void
    ) async throws {
        let other = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent, handler: Guide())
        let elsewhere = "127.0.0.1:\(other.port)"
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent,
            handler: Guide(elsewhere: elsewhere))
        var limits = HTTPClient.Limits()
        limits.connections = 1
        let client = HTTPClient(loops: .shared, limits: limits)
        let result = await Result { try await body(client, "127.0.0.1:\(server.port)", elsewhere) }
        client.shutdown()
        await server.shutdown(grace: .zero)
        await other.shutdown(grace: .zero)
        try result.get()
    }

    @Test("they are followed when asked to, and the token stays with its server")
    func followed() async throws {
        try await withServers { client, address, other in
            for (path, text) in [
                ("/same", "/end?a=b BEARER x \(address)"),
                ("/relative/x", "/relative/end? BEARER x \(address)"),
                ("/other", "/end? no secret \(other)"), ("/short", "/? no secret \(other)"),
                ("/1", "/end? BEARER x \(address)"),
            ] {
                let response = try await ask(client, path, address)
                #expect(response.status == 200)
                #expect(String(buffer: response.body) == text)
            }
            let unfollowed = try await ask(client, "/same", address, redirects: 0)
            #expect(unfollowed.status == 302)
        }
    }

    @Test("they end")
    func limited() async throws {
        try await withServers { client, address, _ in
            for (path, reason) in [
                ("/loop", "the limit of 5 redirects is reached"),
                ("/0", "the limit of 5 redirects is reached"),
                ("/tls", "\"https://h/\" is not a plain HTTP URL; see https.client.enabled"),
                ("/nowhere", "\"http:///x\" is not a plain HTTP URL"),
            ] {
                await #expect(throws: ClientError.redirected(address, reason: reason)) {
                    try await ask(client, path, address)
                }
            }
            let response = try await ask(client, "/end", address)
            #expect(response.status == 200)
        }
    }
}

extension Result where Failure == any Error {
    fileprivate init(_ body: () async throws -> Success) async {
        do {
            self = .success(try await body())
        } catch {
            self = .failure(error)
        }
    }
}
