import Bytes
import Foundation
import Glibc
import Sockets
import Testing

@testable import HTTPServer

@Suite(OwnThread()) struct AccessLogTests {
    private struct Line: Decodable {
        let ts, client, method, path: String
        let status, bytes, received: Int
        let seconds: Double
        let aborted: Bool?
    }

    private let path = NSTemporaryDirectory() + "weed-access-\(UInt64.random(in: 0 ... .max))"

    /// Runs a server that responds with as many bytes as the parameter `n` says, or not at all.
    private func withServer(_ log: AccessLog, _ body: (Int) async throws -> Void) async throws {
        let held = Recorder<Exchange>()
        let handler = Closure { request, exchange in
            guard let count = request.query["n"].flatMap({ Int($0) }) else {
                return exchange.readBody(limit: 100) { _ in held.add(exchange) }
            }
            exchange.readBody(limit: 100) { _ in
                exchange.respond(200, body: .bytes(ByteBuffer(repeating: 65, count: count)))
            }
        }
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: silent, accessLog: log,
            handler: handler)
        await #expect(throws: Never.self) { try await body(server.port) }
        await server.shutdown(grace: .zero)
        log.flush()
    }

    private func lines(_ path: String) throws -> [Line] {
        try Data(contentsOf: URL(filePath: path)).split(separator: 10).map {
            try JSONDecoder().decode(Line.self, from: $0)
        }
    }

    @Test func everyRequestGetsOneLineWithoutItsTokens() async throws {
        defer { unsafe unlink(path) }
        try await withServer(AccessLog(path: path, logger: silent)) { port in
            let client = try Client(port: port)
            let head =
                "HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer secret\r\nCookie: AT=secret\r\n"
            _ = try client.ask("PUT /3,01?n=5&jwt=secret \(head)Content-Length: 3\r\n\r\nabc")
            _ = try client.ask("GET /a\"b\\é?n=9000000 \(head)\r\n")
            _ = try client.ask("HEAD /?n=7 \(head)\r\n", toHead: true)
            _ = try client.ask("nonsense secret\r\n\r\n")
            #expect(try await eventually { (try? lines(path).count) == 4 })
            let leaving = try Client(port: port)
            try leaving.send("PUT /left \(head)Content-Length: 3\r\nExpect: 100-continue\r\n\r\n")
            _ = try leaving.readResponse()
            leaving.reset()
            #expect(try await eventually { (try? lines(path).count) == 5 })
        }
        let all = try lines(path)
        #expect(
            all.map { "\($0.method) \($0.path) \($0.status) \($0.bytes) \($0.received)" } == [
                "PUT /3,01 200 5 3", "GET /a%22b%5C%C3%A9 200 9000000 0", "HEAD / 200 0 0",
                "  400 \(all[3].bytes) 0", "PUT /left 499 0 0",
            ])
        #expect(all.map(\.aborted) == [nil, nil, nil, nil, true])
        #expect(all.allSatisfy { $0.client == "127.0.0.1" && (0..<60).contains($0.seconds) })
        let time = try Date.ISO8601FormatStyle(includingFractionalSeconds: true).parse(all[0].ts)
        #expect(abs(time.timeIntervalSinceNow) < 120)
        #expect(try !String(contentsOfFile: path, encoding: .utf8).contains("secret"))
    }

    @Test func aRotatedFileIsReopened() async throws {
        defer { for name in [path, path + ".1"] { unsafe unlink(name) } }
        let log = try AccessLog(path: path, logger: silent)
        try await withServer(log) { port in
            let client = try Client(port: port)
            _ = try client.ask("GET /first?n=1 HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(try await eventually { (try? lines(path).count) == 1 })
            #expect(unsafe rename(path, path + ".1") == 0)
            log.reopen()
            _ = try client.ask("GET /second?n=1 HTTP/1.1\r\nHost: a\r\n\r\n")
        }
        #expect(try await eventually { (try? lines(path).map(\.path)) == ["/second"] })
        #expect(try lines(path + ".1").map(\.path) == ["/first"])
    }

    @Test func aBlockedFileLosesLinesAndDelaysNoRequest() async throws {
        try #require(unsafe mkfifo(path, 0o600) == 0)
        defer { unsafe unlink(path) }
        #expect(throws: AccessLogError.self) { try AccessLog(path: path, logger: silent) }
        let reader = unsafe open(path, O_RDONLY | O_NONBLOCK)
        signal(SIGPIPE, SIG_IGN)
        defer { close(reader) }
        let log = try AccessLog(path: path, logger: silent)
        try await withServer(log) { port in
            let client = try Client(port: port)
            let request =
                "GET /\(String(repeating: "a", count: 2000))?n=1 HTTP/1.1\r\nHost: a\r\n\r\n"
            for _ in 0..<5000 { _ = try client.ask(request) }
        }
        #expect((1..<5000).contains(log.droppedLines))
    }

    /// Writes 4,000 lines into a pipe, and calls `meanwhile` while the full pipe blocks the log.
    private func withBlockedPipe(_ meanwhile: (AccessLog, _ reader: CInt) async throws -> Void)
        async throws
    {
        try #require(unsafe mkfifo(path, 0o600) == 0)
        defer { unsafe unlink(path) }
        let reader = unsafe open(path, O_RDONLY | O_NONBLOCK)
        signal(SIGPIPE, SIG_IGN)
        let log = try AccessLog(path: path, logger: silent)
        let line = String(repeating: "a", count: 99) + "\n"
        log.write(Array(String(repeating: line, count: 4000).utf8), count: 4000)
        let writer = unsafe open(path, O_WRONLY | O_NONBLOCK)
        defer { close(writer) }
        let isFull = try await eventually {
            var stream = pollfd(fd: writer, events: Int16(POLLOUT), revents: 0)
            return unsafe poll(&stream, 1, 0) == 0
        }
        #expect(isFull)
        try await meanwhile(log, reader)
    }

    @Test func aSharedPipeGetsWholeLines() async throws {
        try await withBlockedPipe { _, reader in
            defer { close(reader) }
            var bytes = [UInt8](repeating: 0, count: 1 << 20)
            let count = unsafe read(reader, &bytes, bytes.count)
            #expect(count > 0 && count % 100 == 0)
        }
    }

    @Test func writtenLinesAreNotCountedAsDropped() async throws {
        try await withBlockedPipe { log, reader in
            close(reader)
            let hasFailed = try await eventually { log.droppedLines > 0 }
            #expect(hasFailed && log.droppedLines < 4000)
        }
    }

    @Test func aFullDiskLosesEveryLine() async throws {
        let log = try AccessLog(path: "/dev/full", logger: silent)
        try await withServer(log) { port in
            let client = try Client(port: port)
            for _ in 0..<3 { _ = try client.ask("GET /?n=1 HTTP/1.1\r\nHost: a\r\n\r\n") }
        }
        #expect(try await eventually { log.droppedLines == 3 })
    }
}
