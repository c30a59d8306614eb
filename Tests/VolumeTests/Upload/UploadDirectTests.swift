import HTTPServer
import Model
import Testing

@testable import Volume

@Suite("The fast path for uploads")
struct UploadDirectTests {
    /// Runs `body` with a server and the address of one that takes only the fast path to its volumes.
    private func run(
        _ body: (ServiceFixture, _ port: Int) async throws -> Void
    ) async throws {
        try await ServiceFixture.run { server in
            let service = server.service
            let direct: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
                let target = request.withPath { Target(path: $0) }
                guard case .file(let id, _, _) = target,
                    service.writeHandler.uploadDirectly(request, exchange, id)
                else { return exchange.respond(599, body: .empty) }
            }
            try await FakeReplica.run(direct) { address, _ in
                try await body(server, Int(address.split(separator: ":").last ?? "") ?? 0)
            }
        }
    }

    private func send(
        _ method: String, _ path: String, _ headers: [(String, String)], _ body: [UInt8],
        to port: Int
    ) async throws -> TestResponse {
        var head = "\(method) \(path) HTTP/1.1\r\nHost: test\r\nConnection: close\r\n"
        for (name, value) in headers { head += "\(name): \(value)\r\n" }
        let connection = try await TestConnection(port: port)
        try await connection.send(
            Array("\(head)Content-Length: \(body.count)\r\n\r\n".utf8) + body)
        return try await connection.response()
    }

    @Test("files and responses are those of the general path", arguments: [1, 1000, 60_000])
    func equal(size: Int) async throws {
        var generator = ReadNoise(seed: 41)
        let data = generator.bytes(size)
        try await run { server, port in
            for (method, type, path) in [
                ("POST", "image/png", "/3,01637037d6"), ("PUT", "x/y; a=b", "/3,02637037d6.jpg"),
                ("PUT", "application/octet-stream", "/3,0000000003637037d6"),
            ] {
                let headers = [("Content-Type", type)]
                let direct = try await send(method, path, headers, data, to: port)
                #expect(direct.status == 201, "\(type)")
                func stored() async throws -> TestResponse { try await server.send("GET", path) }
                let first = try await stored()
                // Any parameter selects the general path, and the TTL forces a new record.
                let long = try await send(
                    method, path + "?ttl=1d", headers, data, to: server.service.port)
                let second = try await stored()
                func lines(_ response: TestResponse) -> [String] {
                    response.headers.filter {
                        !["Date", "Last-Modified", "X-Amz-Request-Id"].contains($0.name)
                    }
                    .map { "\($0.name): \($0.value)" }
                }
                #expect(direct.text == long.text)
                #expect(lines(direct) == lines(long))
                #expect(first.body == data && second.body == data)
                #expect(lines(first) == lines(second))
            }
            #expect(server.service.budget.used == 0)
        }
    }

    @Test("further options select the general path")
    func more() async throws {
        try await run { server, port in
            let png = ("Content-Type", "image/png")
            for (path, headers) in [
                ("/3,01637037d6?ts=1", [png]), ("/3,01637037d6", []),
                ("/3,01637037d6", [("Content-Type", "text/plain")]),
                ("/3,01637037d6", [("Content-Type", "multipart/form-data")]),
                ("/3%2C01637037d6", [png]), ("/3,01637037d6", [png, ("Seaweed-A", "b")]),
                ("/3,01637037d6", [png, ("Content-MD5", "AAAA")]),
                ("/3,01637037d6", [png, ("Content-Encoding", "gzip")]),
                ("/3,01637037d6", [png, ("Content-Disposition", "inline; filename=a")]),
                ("/3,01637037d6", [png, ("If-Match", "*")]), ("/9,01637037d6", [png]),
                ("/3,0000000000", [png]),
            ] {
                let response = try await send("POST", path, headers, [1], to: port)
                #expect(response.status == 599, "\(path) \(headers)")
            }
            #expect(try await send("POST", "/3,01637037d6", [png], [], to: port).status == 599)
        }
    }

    @Test("a browser's form takes the fast path")
    func form() async throws {
        try await run { _, port in
            let headers = [("Content-Type", "multipart/form-data; boundary=x"), ("Origin", "null")]
            let body = "--x\r\nContent-Disposition: form-data; filename=a.png\r\n\r\n1\r\n--x--"
            let response = try await send(
                "POST", "/3,01637037d6", headers, Array(body.utf8), to: port)
            #expect(
                response.text == #"{"name":"a.png","size":1,"eTag":"90f599e3","mime":"image/png"}"#)
            #expect(response["access-control-allow-origin"] == "*")
        }
    }

    @Test("a wrong cookie is refused as ever")
    func refused() async throws {
        try await run { server, port in
            let png = [("Content-Type", "image/png")]
            #expect(try await send("PUT", "/3,01637037d6", png, [1], to: port).status == 201)
            let other = try await send("PUT", "/3,01deadbeef", png, [2], to: port)
            #expect(other.status == 500)
            #expect(
                other.text
                    == #"{"error":"failed to write to local disk: mismatching cookie deadbeef"}"#)
            #expect(server.service.budget.used == 0)
        }
    }
}
