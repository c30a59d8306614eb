import Sockets
import Locks
import TestSupport

/// An answer as it came over the wire.
struct TestResponse: Sendable {
    var status = 0
    var headers: [(name: String, value: String)] = []
    var body: [UInt8] = []

    /// The body as text.
    var text: String { String(decoding: body, as: UTF8.self) }

    /// The first value of a header, by its lower-case name.
    subscript(_ name: String) -> String? {
        headers.first { $0.name.lowercased() == name }?.value
    }

    /// Takes what a server sent until it closed the connection apart.
    init(_ bytes: [UInt8]) throws {
        let end = Array("\r\n\r\n".utf8)
        guard let split = bytes.indices.first(where: { bytes[$0...].starts(with: end) }) else {
            throw TestClientError.noResponse(String(decoding: bytes.prefix(200), as: UTF8.self))
        }
        let lines = String(decoding: bytes[..<split], as: UTF8.self).split(separator: "\r\n")
        let words = lines.first?.split(separator: " ") ?? []
        status = words.count > 1 ? Int(words[1]) ?? 0 : 0
        for line in lines.dropFirst() {
            let parts = line.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            headers.append((String(parts[0]), parts.count > 1 ? parts[1].trimmed : ""))
        }
        body = Array(bytes[(split + end.count)...])
        // An interim answer comes before the real one.
        if status == 100 { self = try TestResponse(body) }
    }
}

enum TestClientError: Error {
    case noResponse(String)
}

extension Substring {
    fileprivate var trimmed: String {
        String(drop { $0 == " " })
    }
}

/// One connection that sends bytes as told and hears until the server closes.
final class TestConnection: Sendable {
    private let connection = Mutex<HTTPConnection?>(nil)

    init(port: Int) async throws {
        try await onThread { [self] in
            try connection.withLock { $0 = try HTTPConnection(port: port, timeoutSeconds: 120) }
        }
    }

    func send(_ bytes: [UInt8]) async throws {
        try await onThread { [self] in try connection.withLock { try $0?.send(bytes) } }
    }

    func close() { connection.withLock { $0?.close() } }

    /// What came until the server closed the connection.
    func response() async throws -> TestResponse { try TestResponse(try await received()) }

    /// The same as it came.
    func received() async throws -> [UInt8] {
        try await onThread { [self] in try connection.withLock { try $0?.readUntilClosed() } ?? [] }
    }
}

/// Begins something on a loop, and waits for what it says when it is done.
func onLoop<Value: Sendable>(
    _ loop: Loop, _ begin: @escaping @Sendable (_ done: @escaping (Value) -> Void) -> Void
) async -> Value {
    await withCheckedContinuation { continuation in
        loop.execute { begin { continuation.resume(returning: $0) } }
    }
}
