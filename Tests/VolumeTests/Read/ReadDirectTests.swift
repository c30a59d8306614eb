import HTTPServer
import Model
import Testing

@testable import Volume

@Suite("The short way of usual reads")
struct ReadDirectTests {
    private static let path = "/3,01637037d6"
    private static let noise: [UInt8] = {
        var generator = ReadNoise(seed: 40)
        return generator.bytes(200_000)
    }()

    /// A file, and whether a plain read of it may take the short way.
    private struct Kind: Sendable, CustomStringConvertible {
        var description: String
        var data: [UInt8]
        var name: String?
        var type: String?
        var headers: [(String, String)] = []
        var query = ""
        var isUsual = true
    }

    private static let text = Array(String(repeating: "the same line again\n", count: 99).utf8)

    private static let kinds = [
        Kind(description: "name and type", data: noise, name: "a.png", type: "image/png"),
        Kind(description: "name alone", data: noise, name: "a.pdf"),
        Kind(description: "name that says nothing", data: Array("<html>".utf8), name: "a"),
        Kind(description: "neither", data: Array("hello".utf8)),
        Kind(description: "an unknown type", data: noise, type: "application/octet-stream"),
        Kind(description: "blanks and quotes", data: noise, name: "a \\\"b\\\" c.png"),
        Kind(description: "not ASCII", data: noise, name: "é ☃.png", type: "x/y; a=\"b\""),
        Kind(description: "a time", data: [1], name: "t.bin", query: "?ts=1400000000"),
        Kind(description: "empty", data: [], name: "e.txt", isUsual: false),
        Kind(description: "packed", data: text, name: "a.txt", isUsual: false),
        Kind(
            description: "headers of its own", data: noise, name: "a.png",
            headers: [("Seaweed-Owner", "alice")], isUsual: false),
        Kind(description: "a time to live", data: noise, query: "?ttl=3d", isUsual: false),
        Kind(
            description: "a manifest", data: Array(#"{"chunks":[]}"#.utf8), query: "?cm=true",
            isUsual: false),
    ]

    /// What a server answers, without the line that tells the time.
    private static func respond(_ address: String, _ request: String) async throws -> [UInt8] {
        let port = Int(address.split(separator: ":").last ?? "") ?? 0
        let connection = try await TestConnection(port: port)
        try await connection.send(Array(request.utf8))
        let bytes = try await connection.received()
        let date = try #require(bytes.firstRange(of: Array("Date: ".utf8))).lowerBound
        let end = try #require(bytes[date...].firstIndex(of: 0x0a))
        return Array(bytes[..<date] + bytes[(end + 1)...])
    }

    private static func status(_ response: [UInt8]) -> String {
        String(decoding: response.dropFirst(9).prefix(3), as: UTF8.self)
    }

    @Test("answers are those of the long way to the byte", arguments: [700, 5000, 60_000])
    func equal(size: Int) async throws {
        try await ServiceFixture.run { server in
            let context = server.service.reads
            let id = try FileID("3,01637037d6")
            let long: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
                ReadPath.serve(request, exchange, fileID: id, urlName: nil, context: context)
            }
            let short: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
                if !ReadPath.serveDirectly(request, exchange, fileID: id, context: context) {
                    exchange.respond(599, body: .empty)
                }
            }
            try await FakeReplica.run(long) { long, _ in
                try await FakeReplica.run(short) { short, _ in
                    for kind in Self.kinds {
                        let stored = try await server.post(
                            Self.path + kind.query, Array(kind.data.prefix(size)),
                            filename: kind.name, type: kind.type, headers: kind.headers)
                        #expect(stored.status == 201, "\(kind): \(stored.text)")
                        try await Self.compare(kind, long, short)
                    }
                }
            }
        }
    }

    private static func compare(_ kind: Kind, _ long: String, _ short: String) async throws {
        for start in ["GET / HTTP/1.1\r\nHost: x", "HEAD / HTTP/1.1\r\nHost: x", "GET / HTTP/1.0"] {
            let request = "\(start)\r\nConnection: close\r\n\r\n"
            let direct = try await respond(short, request)
            guard kind.isUsual else {
                #expect(status(direct) == "599", "\(kind)")
                continue
            }
            #expect(try await respond(long, request) == direct, "\(kind), \(start)")
            #expect(status(direct) == "200")
        }
    }

    @Test("whatever asks for more goes the long way")
    func more() async throws {
        try await ServiceFixture.run { server in
            _ = try await server.post(Self.path, Array("hello world".utf8), filename: "a.txt")
            let context = server.service.reads
            let id = try FileID("3,01637037d6")
            let short: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
                if !ReadPath.serveDirectly(request, exchange, fileID: id, context: context) {
                    exchange.respond(599, body: .empty)
                }
            }
            try await FakeReplica.run(short) { address, _ in
                for line in [
                    "Range: bytes=0-1", "If-None-Match: \"x\"", "Origin: http://a",
                    "If-Match: \"x\"", "If-Unmodified-Since: Tue, 13 May 2014 16:53:20 GMT",
                    "If-Modified-Since: Tue, 13 May 2014 16:53:20 GMT",
                ] {
                    let request =
                        "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\(line)\r\n\r\n"
                    let response = try await Self.respond(address, request)
                    #expect(Self.status(response) == "599")
                }
                let query = "GET /?dl=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                let response = try await Self.respond(address, query)
                #expect(Self.status(response) == "599")
            }
        }
    }
}
