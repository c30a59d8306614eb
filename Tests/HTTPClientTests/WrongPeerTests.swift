import Bytes
import HTTPClient
import HTTPServer
import Log
import Sockets
import Synchronization
import Testing

@Suite("Requests that are meant for one server") struct WrongPeerTests {
    private final class Counting: RequestHandler {
        let requests = Atomic(0)

        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            requests.add(1, ordering: .relaxed)
            // A volume server also uses this status, for a change of another epoch.
            exchange.respond(421, body: .empty)
        }
    }

    @Test("another server acts on nothing, also on a connection that it has served before")
    func refusal() async throws {
        let handler = Counting()
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent,
            identity: LocalIdentity(address: { "b.test:80" }, ids: { ["disk-b"] }),
            handler: handler)
        let client = HTTPClient(loops: .shared)
        let address = "127.0.0.1:\(server.port)"
        func delete(for identity: String?) async throws(ClientError) -> Int {
            try await client.send {
                var request = ClientRequest(
                    address: address, head: ClientRequest.head("DELETE", "/3,01", to: address))
                request.identity = identity
                return request
            }.status
        }
        for identity in [nil, "b.test:80", "disk-b", "disk-b"] {
            #expect(try await delete(for: identity) == 421)
        }
        let wrong = ClientError.connect(
            address, reason: "its address leads to another server, b.test:80")
        for identity in ["a.test:80", "disk-a", "disk-a"] {
            await #expect(throws: wrong) { try await delete(for: identity) }
        }
        #expect(handler.requests.load(ordering: .relaxed) == 4)
        #expect(try await delete(for: "disk-b") == 421)
        client.shutdown()
        await server.shutdown(grace: .zero)
    }
}
