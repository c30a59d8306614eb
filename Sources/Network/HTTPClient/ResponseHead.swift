import Bytes
import HTTPServer

/// The status and headers of a response.
///
/// Copies share the received bytes, and headers are parsed on demand.
public struct ResponseHead: Sendable {
    /// The status code.
    public let status: Int
    /// The `Content-Length`; `nil` if it is absent or the body is chunked.
    public let contentLength: UInt64?
    /// Header lines, each ended by CR LF.
    private let lines: ByteBuffer
    let framing: ReceivedFraming
    /// Whether another request may follow on the connection.
    let keepsOpen: Bool

    /// Calls `body` with the first value of a header; `name` must be lowercase.
    public func withHeader<R>(_ name: StaticString, _ body: (Span<UInt8>?) -> R) -> R {
        let bytes = lines.readableBytesUInt8Span
        guard let value = findHeader(name, bytes, bytes.indices) else { return body(nil) }
        return body(bytes.extracting(value))
    }

    /// Returns the first value of a header; `name` must be lowercase.
    public func header(_ name: StaticString) -> String? {
        withHeader(name) { bytes in
            guard let bytes else { return nil }
            return text(bytes, 0..<bytes.count)
        }
    }

    /// Every header in order of arrival, names as sent.
    public var headers: [(name: String, value: String)] {
        let bytes = lines.readableBytesUInt8Span
        var all: [(name: String, value: String)] = []
        var start = 0
        while let line = HeaderLine(bytes, from: start) {
            all.append((text(bytes, line.name), text(bytes, line.value)))
            start = line.next
        }
        return all
    }

    /// Parses and consumes the next head in `buffer`; returns `nil` if it is incomplete.
    ///
    /// Interim (1xx) responses are returned too. `hasBody` must be false for a response to HEAD.
    static func take(
        from buffer: inout ByteBuffer, hasBody: Bool
    ) throws(MalformedResponse) -> ResponseHead? {
        guard let end = endOfHead(buffer.readableBytesUInt8Span),
            let head = buffer.readSlice(length: end)
        else { return nil }
        return try ResponseHead(head, hasBody: hasBody)
    }

    private init(_ head: ByteBuffer, hasBody: Bool) throws(MalformedResponse) {
        let bytes = head.readableBytesUInt8Span
        guard bytes.count >= 16, matches(bytes, 0..<7, "http/1."),
            let code = HeaderLine.number(bytes, 9..<12), (100...599).contains(code)
        else { throw MalformedResponse("no status line") }
        status = Int(code)
        var start = 12
        while start + 1 < bytes.count, bytes[start] != 0x0a { start += 1 }
        start += 1
        // Exclude the empty line that ends the head.
        let section = start..<max(start, bytes.count - 2)
        lines =
            head.getSlice(
                at: head.readerIndex + section.lowerBound, length: section.count) ?? ByteBuffer()
        var length: UInt64?
        var isChunked = false
        var keepsOpen = bytes[7] == 0x31
        while let line = HeaderLine(bytes.extracting(0..<section.upperBound), from: start) {
            start = line.next
            if line.isNamed("content-length", bytes) {
                guard let value = HeaderLine.number(bytes, line.value),
                    length == nil || length == value
                else { throw MalformedResponse("content length") }
                length = value
            } else if line.isNamed("transfer-encoding", bytes) {
                guard matches(bytes, line.value, "chunked") else {
                    throw MalformedResponse("transfer coding")
                }
                isChunked = true
            } else if line.isNamed("connection", bytes) {
                keepsOpen = !matches(bytes, line.value, "close")
            }
        }
        contentLength = isChunked ? nil : length
        if !hasBody || status < 200 || status == 204 || status == 304 {
            framing = .none
        } else if isChunked {
            framing = .chunked
        } else if let length {
            framing = length == 0 ? .none : .length(length)
        } else {
            framing = .untilClose
            keepsOpen = false
        }
        self.keepsOpen = keepsOpen
    }
}

/// How the end of a response body is determined.
enum ReceivedFraming: Sendable, Equatable {
    case none
    case length(UInt64)
    case chunked
    case untilClose
}

struct MalformedResponse: Error {
    let reason: String

    init(_ reason: String) { self.reason = reason }
}

/// The byte ranges of a header's name and value.
struct HeaderLine {
    let name: Range<Int>
    let value: Range<Int>
    /// Where the next line begins.
    let next: Int

    /// Parses the line at `start`; a line without a colon has an empty name.
    init?(_ bytes: borrowing Span<UInt8>, from start: Int) {
        guard start < bytes.count else { return nil }
        var end = bytes.position(of: 0x0a, in: start..<bytes.count)
        next = end + 1
        if end > start, bytes[end - 1] == 0x0d { end -= 1 }
        let colon = bytes.position(of: 0x3a, in: start..<end)
        name = colon < end ? start..<colon : start..<start
        value = trimmed(bytes, min(colon + 1, end)..<end)
    }

    /// Returns whether the header's name matches the lowercase `text`.
    func isNamed(_ text: StaticString, _ bytes: borrowing Span<UInt8>) -> Bool {
        name.count == text.utf8CodeUnitCount && matches(bytes, name, text)
    }

    /// Parses a decimal number of at most 18 digits.
    static func number(_ bytes: borrowing Span<UInt8>, _ range: Range<Int>) -> UInt64? {
        guard (1...18).contains(range.count), range.upperBound <= bytes.count else { return nil }
        var value: UInt64 = 0
        for i in range {
            guard (0x30...0x39).contains(bytes[i]) else { return nil }
            value = value * 10 + UInt64(bytes[i] - 0x30)
        }
        return value
    }
}
