public import Bytes
import Glibc

/// An incremental `multipart/form-data` parser that does not copy the data of parts.
///
/// Feed pieces of any size and pull events until there are none:
///
/// ```swift
/// var parser = MultipartParser(boundary: "xyz")
/// parser.feed(piece)
/// while let event = try parser.next() { … }
/// try parser.finish()
/// ```
///
/// Lines may end in LF alone if the first boundary line does; text before the first boundary and
/// after the last is skipped. The body may also end directly after any boundary that follows a part.
public struct MultipartParser: Sendable {
    /// A parsed element of the body.
    public enum Event: Sendable, Equatable {
        /// A part begins.
        case part(MultipartHeaders)
        /// Bytes of the part.
        case data(ByteBuffer)
        /// The part is complete.
        case partEnd
        /// The closing boundary was seen; what follows is ignored, unless it is another boundary.
        case end
    }

    /// The maximum number of bytes before the first boundary.
    public static let preambleLimit = 64 << 10
    /// The maximum size of one part's headers, in bytes.
    public static let headersLimit = 16 << 10
    /// The maximum length of a boundary, and of the rest of its line, in bytes.
    public static let boundaryLimit = 256

    private enum State {
        case preamble, headers, bodyStart, body, delimiter, boundaryLine, closing, epilogue
    }

    /// The boundary with its two leading dashes.
    private let dashBoundary: ByteBufferView
    /// A line ending followed by `dashBoundary`.
    private var delimiter: ByteBufferView
    private var input = ByteBuffer()
    private var state = State.preamble
    private var preambleBytes = 0
    /// The number of bytes of `input` already searched, so that a search can resume there.
    private var scanned = 0
    private var parts = 0
    /// Whether a part with a file name gets its field name too, which costs a second search.
    package var readsAllFieldNames = false

    /// Creates a parser for the `boundary` parameter of the content type, without the leading
    /// dashes.
    public init(boundary: String) {
        var text = ByteBuffer(capacity: boundary.utf8.count + 4)
        text.writeStaticString("\r\n--")
        text.writeString(boundary)
        delimiter = text.readableBytesView
        dashBoundary = delimiter[2..<text.writerIndex]
    }

    /// Returns the boundary that a content type names, or `nil` if it is missing or unusable.
    package static func boundary(in type: Span<UInt8>) -> String? {
        MediaParameters.value(of: "boundary", in: type).flatMap {
            (1...MultipartParser.boundaryLimit).contains($0.utf8.count) ? $0 : nil
        }
    }

    /// Returns whether a content type is `multipart/form-data`, ignoring case.
    package static func isForm(_ type: Span<UInt8>) -> Bool {
        let name: StaticString = "multipart/form-data"
        let all = trimmed(type, type.indices)
        let length = name.utf8CodeUnitCount
        let end = all.lowerBound + length
        guard all.count >= length, matches(type, all.lowerBound..<end, name) else { return false }
        // A form with a wrong separator must not be stored whole, as if it were the file.
        return end == all.upperBound || type[end] == 0x3b || type[end] == 0x2c || type[end] <= 0x20
    }

    /// Adds the next piece of the body.
    public mutating func feed(_ piece: ByteBuffer) {
        if input.readableBytes == 0 {
            input = piece
        } else {
            var piece = piece
            input.writeBuffer(&piece)
        }
    }

    /// Returns the next event, or `nil` if more input is needed.
    public mutating func next() throws(MultipartError) -> Event? {
        while true {
            switch state {
            case .preamble:
                guard try skipPreambleLine() else { return nil }
            case .headers:
                guard let headers = try takeHeaders() else { return nil }
                parts += 1
                state = .bodyStart
                return .part(headers)
            case .bodyStart:
                guard let isEmpty = startsWithBoundary() else { return nil }
                state = isEmpty ? .delimiter : .body
            case .body:
                guard let data = takeData() else { return nil }
                if data.readableBytes > 0 { return .data(data) }
            case .delimiter:
                state = .boundaryLine
                return .partEnd
            case .boundaryLine:
                guard try takeBoundaryLine() else { return nil }
            case .closing:
                state = .epilogue
                return .end
            case .epilogue:
                guard find(delimiter, from: 0) == nil else { throw .afterFile }
                input.moveReaderIndex(forwardBy: max(0, input.readableBytes - delimiter.count))
                return nil
            }
        }
    }

    /// Consumes the closing boundary after a part if little else remains, and returns whether it did.
    ///
    /// This is a shortcut for the usual end of a form, which omits ``Event/end``.
    package mutating func skipClosingLine() -> Bool {
        let length = dashBoundary.count
        guard input.readableBytes <= length + 4,
            input.getInteger(at: input.readerIndex + length, as: UInt16.self) == 0x2d2d
        else { return false }
        input.moveReaderIndex(forwardBy: length + 2)
        state = .epilogue
        return true
    }

    /// Copies the few bytes that are not parsed yet, so that they do not keep a large piece alive.
    package mutating func releaseInput() {
        guard input.storageCapacity > 2 * input.readableBytes else { return }
        var rest = ByteBuffer()
        if input.readableBytes > 0 { rest.writeImmutableBuffer(input) }
        input = rest
    }

    /// Throws if the body is truncated or has no parts.
    ///
    /// Call it after the last piece, once `next` has returned `nil`.
    public func finish() throws(MultipartError) {
        switch state {
        case .preamble:
            let rest = input.readableBytesView
            let isClosing =
                rest.hasPrefix(dashBoundary)
                && rest.dropFirst(dashBoundary.count).startsWithDashes
            throw isClosing ? .noParts : .nextPart
        case .headers: guard parts > 0, input.readableBytes == 0 else { throw .nextPart }
        case .boundaryLine:
            guard MultipartParser.isBlank(input.readableBytesView.dropFirst(dashBoundary.count))
            else { throw .nextPart }
        case .bodyStart, .body, .delimiter:
            let boundary = state == .body ? delimiter : dashBoundary
            guard input.readableBytesView.elementsEqual(boundary) else { throw .unexpectedEnd }
        case .closing, .epilogue: if parts == 0 { throw .noParts }
        }
    }
}

extension MultipartParser {
    /// Consumes a preamble line or the first boundary line; returns `false` if more input is
    /// needed.
    private mutating func skipPreambleLine() throws(MultipartError) -> Bool {
        guard let line = takeLine() else {
            guard input.readableBytes <= MultipartParser.preambleLimit else { throw .nextPart }
            return false
        }
        preambleBytes += line.readableBytes
        guard preambleBytes <= MultipartParser.preambleLimit else { throw .nextPart }
        let view = line.readableBytesView
        guard view.hasPrefix(dashBoundary) else { return true }
        let rest = view.dropFirst(dashBoundary.count)
        if rest.startsWithDashes {
            state = .closing
        } else if MultipartParser.isBlank(rest) {
            if view[view.endIndex - 2] != 0x0d { delimiter.removeFirst() }
            state = .headers
        }
        return true
    }

    /// Consumes the header lines and the empty line after them.
    private mutating func takeHeaders() throws(MultipartError) -> MultipartHeaders? {
        let received = input
        let bytes = received.readableBytesUInt8Span
        while case let end = bytes.position(of: 0x0a, in: scanned..<bytes.count), end < bytes.count
        {
            guard end < MultipartParser.headersLimit else { throw .headersTooLong }
            let isEmpty = end == scanned || (end == scanned + 1 && bytes[scanned] == 0x0d)
            scanned = isEmpty ? 0 : end + 1
            if isEmpty {
                return input.readSlice(length: end + 1).map { [readsAllFieldNames] in
                    MultipartHeaders(block: $0, readsFieldName: readsAllFieldNames)
                }
            }
        }
        guard bytes.count <= MultipartParser.headersLimit else { throw .headersTooLong }
        return nil
    }

    /// Returns whether a boundary is next, making the part empty, or `nil` if more input is needed.
    private func startsWithBoundary() -> Bool? {
        let nextByte = input.getInteger(at: input.readerIndex, as: UInt8.self)
        guard nextByte == nil || nextByte == UInt8(ascii: "-") else {
            return false
        }
        let view = input.readableBytesView
        let shared = min(view.count, dashBoundary.count)
        guard view.prefix(shared).elementsEqual(dashBoundary.prefix(shared)) else { return false }
        guard shared == dashBoundary.count else { return nil }
        return MultipartParser.isBoundaryEnd(view.dropFirst(shared))
    }

    /// Consumes the data that is certain to precede the next delimiter.
    ///
    /// Returns an empty buffer if the delimiter is next, and `nil` if more input is needed.
    private mutating func takeData() -> ByteBuffer? {
        var from = 0
        while let found = find(delimiter, from: from) {
            let rest = input.readableBytesView.dropFirst(found + delimiter.count)
            guard let isEnd = MultipartParser.isBoundaryEnd(rest) else {
                return found > 0 ? input.readSlice(length: found) : nil
            }
            if isEnd {
                state = .delimiter
                let data = input.readSlice(length: found)
                input.moveReaderIndex(forwardBy: delimiter.count - dashBoundary.count)
                return data
            }
            from = found + 1
        }
        let certain = input.readableBytes - partialDelimiterLength()
        return certain > 0 ? input.readSlice(length: certain) : nil
    }

    /// Consumes the boundary line after a part; returns `false` if more input is needed.
    private mutating func takeBoundaryLine() throws(MultipartError) -> Bool {
        let rest = input.readableBytesView.dropFirst(dashBoundary.count)
        if rest.startsWithDashes {
            state = .closing
            return true
        }
        let limit = dashBoundary.count + MultipartParser.boundaryLimit
        guard let line = takeLine() else {
            guard input.readableBytes <= limit else { throw .boundaryLine }
            return false
        }
        guard line.readableBytes <= limit + 1,
            MultipartParser.isBlank(line.readableBytesView.dropFirst(dashBoundary.count))
        else {
            throw .boundaryLine
        }
        state = .headers
        return true
    }

    /// Consumes the next line, including its line feed.
    private mutating func takeLine() -> ByteBuffer? {
        let view = input.readableBytesView
        guard let end = view.dropFirst(scanned).firstIndex(of: 0x0a) else {
            scanned = view.count
            return nil
        }
        scanned = 0
        return input.readSlice(length: end - view.startIndex + 1)
    }

    /// Returns the offset of `pattern` from the input's reader index.
    private func find(_ pattern: ByteBufferView, from: Int) -> Int? {
        unsafe input.withUnsafeReadableBytes { bytes -> Int? in
            guard let base = bytes.baseAddress else { return nil }
            return unsafe pattern.withUnsafeBytes { pattern -> Int? in
                guard let wanted = pattern.baseAddress else { return nil }
                let first = unsafe CInt(pattern[0])
                var at = from
                // The pattern starts with CR or LF, which is rare enough to search for with
                // `memchr`.
                while at + pattern.count <= bytes.count {
                    let room = bytes.count - pattern.count + 1 - at
                    guard let hit = unsafe memchr(base + at, first, room) else { return nil }
                    at = unsafe UnsafeRawPointer(hit) - base
                    if unsafe memcmp(base + at, wanted, pattern.count) == 0 { return at }
                    at += 1
                }
                return nil
            }
        }
    }

    /// Returns the number of trailing input bytes that may begin a delimiter.
    private func partialDelimiterLength() -> Int {
        let view = input.readableBytesView
        var length = min(delimiter.count - 1, view.count)
        while length > 0 {
            if view.suffix(length).elementsEqual(delimiter.prefix(length)) { return length }
            length -= 1
        }
        return 0
    }

    /// Returns whether `rest`, the bytes after a match of the boundary text, shows the match to be
    /// a boundary rather than data.
    ///
    /// Returns `nil` if more input is needed.
    private static func isBoundaryEnd(_ rest: ByteBufferView.SubSequence) -> Bool? {
        guard let first = rest.first else { return nil }
        switch first {
        case 0x20, 0x09, 0x0d, 0x0a: return true
        case 0x2d:
            guard let second = rest.dropFirst().first else { return nil }
            return second == 0x2d
        default: return false
        }
    }

    /// Returns whether a line contains only whitespace.
    private static func isBlank(_ line: ByteBufferView.SubSequence) -> Bool {
        line.allSatisfy { $0 == 0x20 || $0 == 0x09 || $0 == 0x0d || $0 == 0x0a }
    }
}

extension ByteBufferView {
    /// Whether the bytes begin with `--`, which follows the closing boundary.
    fileprivate var startsWithDashes: Bool {
        count >= 2 && self[startIndex] == 0x2d && self[startIndex + 1] == 0x2d
    }
}

/// An error in the headers, query or multipart body of an upload.
///
/// Clients depend on the message texts.
public enum MultipartError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The body ended where a part should begin.
    case nextPart
    /// There is no part at all.
    case noParts
    /// The body ended inside a part.
    case unexpectedEnd
    /// The header lines of a part are longer than ``MultipartParser/headersLimit``.
    case headersTooLong
    /// Text other than whitespace follows a boundary.
    case boundaryLine
    /// What follows the file is not the rest of a form.
    case afterFile
    /// The file has a `Content-Transfer-Encoding` that changes its bytes.
    case transferEncoding
    /// The file name is in a character set that the server cannot decode.
    case nameCharset
    /// The content type is not `multipart/form-data`.
    case notMultipart
    /// The content type names no boundary, or an unusable one.
    case noBoundary
    /// The `Content-Range` does not cover the whole file.
    case partOfFile(String)
    /// The `ttl` query parameter is invalid.
    case timeToLive(String)

    /// The error message for the client.
    public var description: String {
        switch self {
        case .nextPart: "multipart: NextPart: EOF"
        case .noParts: "EOF"
        case .unexpectedEnd: "unexpected EOF"
        case .headersTooLong:
            "multipart: headers of a part are longer than \(MultipartParser.headersLimit) bytes"
        case .boundaryLine: "multipart: expecting a new Part after the boundary"
        case .afterFile:
            "multipart: the form is malformed after the file, which may contain the form's boundary: "
                + "use a random boundary, or send the file as the body of a PUT"
        case .transferEncoding:
            "multipart: the file's Content-Transfer-Encoding is not binary, 8bit or 7bit: "
                + "send the file without encoding it"
        case .nameCharset:
            "the character set of the file name is not UTF-8, ISO-8859-1 or Windows-1252: "
                + "send the name in UTF-8"
        case .partOfFile(let range):
            "Content-Range \"\(range.prefix(64))\": a file can only be stored whole, not in parts"
        case .timeToLive(let text):
            "invalid ttl \"\(text.prefix(16))\": expected a number from 1 to 255 followed by m, h, d, w, M or y"
        case .notMultipart: "request Content-Type isn't multipart/form-data"
        case .noBoundary: "no multipart boundary param in Content-Type"
        }
    }
}
