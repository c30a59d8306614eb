internal import Bytes
internal import Log
internal import Platform

/// Formats the access log lines of one event loop, and hands them over in batches.
///
/// A line has neither the query nor any header, because tokens travel in both.
final class AccessRecorder {
    /// A request that is being served.
    struct Entry {
        /// The request, or `nil` if its head was invalid.
        var request: HTTPRequest?
        let start = Stopwatch()
    }

    /// The status of a request whose client left before the response, as nginx logs it.
    static let unanswered = 499
    private static let batchBytes = 32 << 10
    /// The number of bytes at which a path is cut off.
    private static let pathLimit = 1024

    private let log: AccessLog
    private var lines = ByteBuffer()
    private var count = 0
    /// The start of a line up to the milliseconds, for ``second``.
    private var opening = ByteBuffer()
    private var second = UInt64.max

    init(_ log: AccessLog) { self.log = log }

    /// Adds the line of a request; `isComplete` says whether the whole response was sent or queued.
    func add(_ entry: Entry, of connection: ConnectionHandler, isComplete: Bool) {
        var line = ByteBuffer()
        swap(&line, &lines)
        let (now, fraction) = (WallClock.nanoseconds / 1_000_000).quotientAndRemainder(
            dividingBy: 1000)
        if now != second { open(now) }
        line.writeImmutableBuffer(opening)
        AccessRecorder.write(fraction, digits: 3, to: &line)
        line.writeImmutableBuffer(connection.loggedClient)
        if let request = entry.request {
            // The parser admits only token characters in a method, and none of them needs an escape.
            let head = request.head.readableBytesUInt8Span
            line.writeBytes(unsafe head.extracting(request.layout.methodRange).bytes)
            line.writeStaticString(#"","path":""#)
            AccessRecorder.write(path: head.extracting(request.pathRange), to: &line)
        } else {
            line.writeStaticString(#"","path":""#)
        }
        line.writeStaticString(#"","status":"#)
        line.writeDecimal(UInt64(clamping: connection.status))
        line.writeStaticString(#","bytes":"#)
        line.writeDecimal(connection.responseBytes)
        line.writeStaticString(#","received":"#)
        line.writeDecimal(connection.bodyReceived)
        line.writeStaticString(#","seconds":"#)
        let (seconds, rest) = (entry.start.nanoseconds / 1000).quotientAndRemainder(
            dividingBy: 1_000_000)
        line.writeDecimal(seconds)
        line.writeStaticString(".")
        AccessRecorder.write(rest, digits: 6, to: &line)
        line.writeStaticString(isComplete ? "}\n" : ",\"aborted\":true}\n")
        swap(&line, &lines)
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
        opening = ByteBuffer(string: #"{"ts":"\#(Logger.universalSecond(Int(clamping: now)))."#)
    }

    private static func write(_ number: UInt64, digits: Int, to line: inout ByteBuffer) {
        unsafe line.writeWithUnsafeMutableBytes(minimumWritableBytes: digits) { bytes in
            // In bounds: at least `digits` bytes were reserved.
            if let start = bytes.baseAddress { unsafe Decimal.write(number, digits, to: start) }
            return digits
        }
    }

    /// Writes a path, with a percent escape for each byte that JSON or a terminal would not keep.
    private static func write(path: Span<UInt8>, to line: inout ByteBuffer) {
        let path = path.extracting(first: pathLimit)
        var start = 0
        for index in path.indices {
            let byte = path[index]
            guard !(0x23..<0x7f).contains(byte) && byte != 0x21 || byte == 0x5c else { continue }
            line.writeBytes(unsafe path.extracting(start..<index).bytes)
            line.writeString((byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true))
            start = index + 1
        }
        line.writeBytes(unsafe path.extracting(droppingFirst: start).bytes)
    }
}
