import Access
import Testing

@testable import Volume

@Suite struct CrossOriginTests {
    private static let path = "/3,01637037d6"
    private static let origin = ("Origin", "https://app.example")

    @Test("scripts read the headers of writes, reads and errors, also through another server")
    func exposed() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0], replication: 0)
            var open = AccessPolicy()
            open.isInsecure = true
            for server in [cluster[0], cluster[1]] {
                server.service.configuration.access.replace(with: open)
                let path = Self.path
                let origin = Self.origin
                let responses = [
                    try await server.send(
                        "PUT", path, [origin, ("Content-Type", "a/b")], body: [1, 2]),
                    try await server.send("GET", path),
                    try await server.send("GET", path, [origin, ("Range", "bytes=0-0")]),
                    try await server.send("GET", path, [origin, ("Range", "bytes=9-")]),
                    try await server.send("PUT", path, [origin, ("If-Match", "\"x\"")], body: [1]),
                    try await server.send("DELETE", path, [origin]),
                    try await server.send("GET", path, [origin]),
                ]
                #expect(responses.map(\.status) == [201, 200, 206, 416, 412, 202, 404])
                for response in responses {
                    let exposed = response.headers.filter {
                        $0.name.lowercased() == "access-control-expose-headers"
                    }
                    #expect(exposed.map(\.value) == ["*"], "\(response.status)")
                }
            }
        }
    }

    @Test func aFileWithItsOwnOriginNamesTheHeaders() async throws {
        try await ServiceFixture.run { server async throws in
            let own = [("Seaweed-Access-Control-Allow-Origin", Self.origin.1)]
            #expect(try await server.send("PUT", Self.path, own, body: [1]).status == 201)
            let response = try await server.send("GET", Self.path, [Self.origin])
            #expect(response["access-control-allow-origin"] == Self.origin.1)
            #expect(response["access-control-expose-headers"]?.contains("Etag") == true)
        }
    }

    @Test func aPreflightAllowsTheToken() async throws {
        try await ServiceFixture.run { server async throws in
            let asked = ("Access-Control-Request-Headers", "authorization,if-match")
            let response = try await server.send("OPTIONS", Self.path, [Self.origin, asked])
            #expect(response["access-control-allow-headers"] == "Authorization, *")
        }
    }
}
