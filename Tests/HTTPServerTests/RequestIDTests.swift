import Bytes
import HTTPServer
import Sockets
import Testing

@Suite("The name of an answer", OwnThread()) struct RequestIDTests {
    private static let name = "x-amz-request-id"

    private func responses(
        isNamed: Bool, _ requests: [String]
    ) async throws -> [Response] {
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: silent, addsRequestIDs: isNamed,
            handler: Closure { request, exchange in
                exchange.respond(request.path == "/" ? 200 : 404, body: .empty)
            })
        var responses: [Response] = []
        do {
            let client = try Client(port: server.port)
            for request in requests {
                responses.append(try client.ask(request))
            }
        } catch {
            await server.shutdown(grace: .zero)
            throw error
        }
        await server.shutdown(grace: .zero)
        return responses
    }

    @Test func eachHasItsOwn() async throws {
        let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
        let other = "GET /other HTTP/1.1\r\nHost: a\r\n\r\n"
        let names = try await responses(isNamed: true, Array(repeating: get, count: 20) + [other])
            .map { try #require($0.headers[Self.name]) }
        #expect(Set(names).count == 21)
        for name in names {
            #expect(
                name.count == 24 && name.allSatisfy { "0123456789ABCDEF".contains($0) }, "\(name)")
        }
        // the digits that are counted
        #expect(names.map { Int($0.suffix(8), radix: 16) ?? 0 } == Array(1...21))
    }

    @Test func aRequestMayBringIt() async throws {
        let named = "GET / HTTP/1.1\r\nHost: a\r\nX-Amz-Request-Id: mine-1\r\n\r\n"
        let next = "GET / HTTP/1.1\r\nHost: a\r\nX-Amz-Request-Id: \r\n\r\n"
        let names = try await responses(isNamed: true, [named, next]).map { $0.headers[Self.name] }
        #expect(names[0] == "mine-1")
        #expect(names[1]?.count == 24)
    }

    @Test func otherServersHaveNone() async throws {
        let get = "GET / HTTP/1.1\r\nHost: a\r\nX-Amz-Request-Id: mine\r\n\r\n"
        #expect(try await responses(isNamed: false, [get])[0].headers[Self.name] == nil)
    }
}
