import Glibc
import HTTPServer
import Sockets
import Testing

/// A descriptor that is closed when nobody needs it any more.
private final class OpenFile: Sendable {
    let descriptor: CInt
    init(_ descriptor: CInt) { self.descriptor = descriptor }
    deinit { close(descriptor) }

    func slice(_ offset: Int, _ length: Int) -> FileSlice {
        FileSlice(descriptor: descriptor, offset: UInt64(offset), length: length, owner: self)
    }
}

/// Names the parts of a file one after the other, every other one late.
private final class Slices: FileSource {
    private let file: OpenFile
    private var parts: [(offset: Int, length: Int)]
    private let loop: Loop
    private let onFinish: () -> Void

    init(
        _ file: OpenFile, _ parts: [(offset: Int, length: Int)], _ loop: Loop,
        onFinish: @escaping () -> Void
    ) {
        self.file = file
        self.parts = parts
        self.loop = loop
        self.onFinish = onFinish
    }

    func next(_ then: @escaping (Result<FileSlice?, any Error>) -> Void) {
        guard !parts.isEmpty else { return then(.success(nil)) }
        let (offset, length) = parts.removeFirst()
        let slice = file.slice(offset, length)
        if parts.count % 2 == 0 { return then(.success(slice)) }
        loop.after(.microseconds(10)) { then(.success(slice)) }
    }

    func finished() { onFinish() }
}

/// Answers that the system sends from files.
@Suite(OwnThread()) struct FileTests {
    private let get = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

    @Test(arguments: [(0, 0), (0, 10), (3, 1_048_576), (100, 4_000_000), (4_999_999, 1)])
    func partsOfFiles(_ offset: Int, _ length: Int) async throws {
        let (descriptor, bytes) = try temporaryFile(bytes: 5_000_000)
        let file = OpenFile(descriptor)
        try await withServer { _, exchange in
            exchange.respond(200, body: .file(file.slice(offset, length)))
        } _: { server in
            let client = try Client(port: server.port)
            let expected = Array(bytes[offset..<offset + length])
            try client.send(get + get + get)
            for _ in 0..<3 { #expect(try client.readResponse()?.body == expected) }
            let head = try client.ask("HEAD / HTTP/1.1\r\nHost: h\r\n\r\n", toHead: true)
            #expect(head.headers["content-length"] == "\(length)")
            #expect(try client.ask("GET / HTTP/1.0\r\n\r\n").body == expected)
            #expect(try client.isClosedByServer())
        }
    }

    @Test func slicesFollowEachOther() async throws {
        let (descriptor, bytes) = try temporaryFile(bytes: 3_000_000)
        let file = OpenFile(descriptor)
        let finished = Recorder<Bool>()
        let parts = [(2_000_000, 1_000_000), (0, 1), (5, 2_500_000), (17, 3)]
        try await withServer { request, exchange in
            let source = Slices(file, parts, exchange.loop) { finished.add(true) }
            let wrong = request.path == "/short" ? 1 : request.path == "/long" ? -1 : 0
            let length = UInt64(3_500_004 + wrong)
            exchange.respond(200, body: .slices(length: length, source: source))
        } _: { server in
            let expected = parts.flatMap { bytes[$0.0..<$0.0 + $0.1] }
            let client = try Client(port: server.port)
            for _ in 0..<2 { #expect(try client.ask(get).body == expected) }
            for path in ["/short", "/long"] {
                let broken = try Client(port: server.port)
                #expect(throws: ClientError.self) {
                    try broken.ask("GET \(path) HTTP/1.1\r\nHost: h\r\n\r\n")
                }
            }
            let leaving = try Client(port: server.port, receiveBuffer: 4096)
            try leaving.send(get)
            _ = try leaving.receive()
            leaving.reset()
            _ = try await finished.wait(for: 5)
            #expect(finished.all.count == 5)
        }
    }

    /// The file became shorter after its length was told.
    @Test func filesThatEndEarlyBreakTheConnection() async throws {
        let (descriptor, _) = try temporaryFile(bytes: 1000)
        let file = OpenFile(descriptor)
        try await withServer { _, exchange in
            exchange.respond(200, body: .file(file.slice(0, 2000)))
        } _: { server in
            let client = try Client(port: server.port)
            #expect(throws: ClientError.self) { try client.ask(get) }
        }
    }
}
