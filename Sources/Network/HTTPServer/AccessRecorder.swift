import Bytes
import Log
import Model
import Platform

/// Formats the access log lines of one event loop, and hands them over in batches.
///
/// A line has neither the query nor any header, because tokens travel in both.
final class AccessRecorder {
    /// A request that is being served.
    struct Entry {
        /// The request, or `nil` if its head was invalid.
        var request: HTTPRequest?
        var user: String?
        /// The S3 object as `/bucket/name`, if the path does not name it.
        var object: [UInt8]?
        let start = Stopwatch()
    }

    /// The status of a request whose client left before the response, as nginx logs it.
    static let unanswered = 499
    private static let batchBytes = 32 << 10
    /// The number of bytes at which a path is cut off.
    private static let pathLimit = 1024
    /// An upper bound for the field names and numbers of a line, in bytes.
    private static let fixedBytes = 256

    private let log: AccessLog
    private var lines = ByteBuffer()
    private var count = 0
    /// The start of a line up to the milliseconds, for ``second``.
    private var opening = ByteBuffer()
    private var second = UInt64.max

    init(_ log: AccessLog) { self.log = log }

    /// Adds the line of a request; `isComplete` says whether the whole response was sent or queued.
    func add(_ entry: Entry, of connection: ConnectionHandler, isComplete: Bool) {
        add(entry, from: connection.loggedClient) { line in
            let (seconds, rest) = (entry.start.nanoseconds / 1000).quotientAndRemainder(
                dividingBy: 1_000_000)
            line.write(#"","status":"#, UInt64(clamping: connection.status))
            line.write(#","bytes":"#, connection.responseBytes)
            line.write(#","received":"#, connection.bodyReceived)
            line.write(#","seconds":"#, seconds)
            line.write(byte: UInt8(ascii: "."))
            line.write(rest, digits: 6)
            if !isComplete { line.write(#","aborted":true"#) }
        }
    }

    /// Adds a line for one of the objects that a request has named in its body.
    func add(part entry: Entry, from client: ByteBuffer, status: Int) {
        add(entry, from: client) { line in
            line.write(#"","status":"#, UInt64(clamping: status))
            line.write(#","batch":true"#)
        }
    }

    @inline(__always)
    private func add(_ entry: Entry, from client: ByteBuffer, outcome: (inout LineWriter) -> Void) {
        let (now, fraction) = (WallClock.nanoseconds / 1_000_000).quotientAndRemainder(
            dividingBy: 1000)
        if now != second { open(now) }
        let opening = opening
        let size =
            Self.fixedBytes + opening.readableBytes + client.readableBytes
            + (entry.request?.layout.methodRange.count ?? 0) + 3
            * (Self.pathLimit + (entry.user?.utf8.count ?? 0) + (entry.object?.count ?? 0))
        unsafe lines.writeWithUnsafeMutableBytes(minimumWritableBytes: size) { memory in
            var line = unsafe LineWriter(memory)
            line.write(opening.readableBytesUInt8Span)
            line.write(fraction, digits: 3)
            line.write(client.readableBytesUInt8Span)
            if let request = entry.request {
                // The parser admits only token characters in a method, which need no escape.
                let head = request.head.readableBytesUInt8Span
                line.write(head.extracting(request.layout.methodRange))
                line.write(#"","path":""#)
                line.write(
                    path: head.extracting(request.pathRange).extracting(first: Self.pathLimit))
            } else {
                line.write(#"","path":""#)
            }
            if let object = entry.object {
                line.write(#"","object":""#)
                line.write(path: object.span)
            }
            if let user = entry.user {
                line.write(#"","user":""#)
                line.write(path: user.utf8.span)
            }
            outcome(&line)
            line.write("}\n")
            return line.count
        }
        count += 1
        if lines.readableBytes >= AccessRecorder.batchBytes { flush() }
    }

    /// Hands the collected lines to the log.
    func flush() {
        guard count > 0 else { return }
        log.write(unsafe lines.withUnsafeReadableBytes { unsafe Array($0) }, count: count)
        lines.clear()
        count = 0
    }

    /// Returns the part of a connection's lines between the time and the method.
    static func client(_ address: String) -> ByteBuffer {
        ByteBuffer(string: #"Z","client":"\#(address)","method":""#)
    }

    private func open(_ now: UInt64) {
        second = now
        let time = Timestamp(seconds: now).utcText("YYYY-MM-DDThh:mm:ss")
        opening = ByteBuffer(string: #"{"ts":"\#(time)."#)
    }
}

/// Writes the parts of a line into memory that was reserved once, and traps at its end.
@safe private struct LineWriter {
    private let memory: UnsafeMutableRawBufferPointer
    private(set) var count = 0

    /// Creates a writer that must not outlive `memory`.
    init(_ memory: UnsafeMutableRawBufferPointer) { unsafe self.memory = memory }

    @inline(__always)
    mutating func write(byte: UInt8) { unsafe take(1).storeBytes(of: byte, as: UInt8.self) }

    @inline(__always)
    mutating func write(_ text: StaticString) {
        let size = text.utf8CodeUnitCount
        unsafe take(size).copyMemory(from: text.utf8Start, byteCount: size)
    }

    @inline(__always)
    mutating func write(_ bytes: Span<UInt8>) {
        let target = unsafe take(bytes.count)
        unsafe bytes.withUnsafeBytes {
            if let start = $0.baseAddress {
                unsafe target.copyMemory(from: start, byteCount: $0.count)
            }
        }
    }

    @inline(__always)
    mutating func write(_ number: UInt64, digits: Int) {
        unsafe Decimal.write(number, digits, to: take(digits))
    }

    @inline(__always)
    mutating func write(_ label: StaticString, _ number: UInt64) {
        write(label)
        write(number, digits: Decimal.digits(number))
    }

    /// Writes a path, with a percent escape for each byte that JSON or a terminal would not keep.
    @inline(__always)
    mutating func write(path: Span<UInt8>) {
        for index in path.indices {
            let byte = path[index]
            if ((0x23..<0x7f).contains(byte) && byte != 0x5c) || byte == 0x21 {
                write(byte: byte)
            } else {
                PercentEncoding.escape(byte) { write(byte: $0) }
            }
        }
    }

    @inline(__always)
    private mutating func take(_ size: Int) -> UnsafeMutableRawPointer {
        guard let start = unsafe memory.baseAddress, unsafe size <= memory.count &- count else {
            preconditionFailure("a line is longer than its reserved memory")
        }
        defer { count &+= size }
        return unsafe start + count
    }
}
