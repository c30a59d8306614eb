/// One method per phase, or part, of a request head; each returns false if parsing cannot go on.
extension HTTPHeadParser {
    /// Parses as far as `bytes` allows, and returns whether the head is complete.
    mutating func advance(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        // Each step sets the next phase, so a complete head passes through these tests in order.
        if phase == .start, try !skipEmptyLines(bytes) { return false }
        if phase == .method, try !takeMethod(bytes) { return false }
        if phase == .target, try !takeTarget(bytes) { return false }
        if phase == .version, try !takeVersion(bytes) { return false }
        while phase != .end, phase != .done {
            if phase == .line, try !beginLine(bytes) { return false }
            if phase == .name, try !takeName(bytes) { return false }
            if phase == .value, try !takeValue(bytes) { return false }
            if phase == .lineFeed, try !endLine(bytes) { return false }
        }
        if phase == .end { return try endHead(bytes) }
        return true
    }

    /// Empty lines before a request line are ignored, as RFC 9112 section 2.2 asks.
    private mutating func skipEmptyLines(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        while index < bytes.count, bytes[index] == carriageReturn {
            guard index + 1 < bytes.count else { return false }
            guard bytes[index + 1] == lineFeed else { throw .malformed(.lineEnd) }
            index += 2
        }
        guard index < bytes.count else { return false }
        lineStart = index
        phase = .method
        return true
    }

    /// Parses the method, up to the blank after it.
    private mutating func takeMethod(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        var position = index
        if holds(bytes, lineStart, HTTPHeadParser.get) { position = lineStart + 3 }
        while position < bytes.count, bytes[position].isTokenByte { position += 1 }
        index = position
        guard position - lineStart <= 32 else { throw .malformed(.requestLine) }
        guard position < bytes.count else { return false }
        guard bytes[position] == blank, position > lineStart else {
            throw .malformed(.requestLine)
        }
        method = lineStart..<position
        index = position + 1
        phase = .target
        return true
    }

    /// Parses the target, and notes where its first question mark (0x3f) begins the query.
    private mutating func takeTarget(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        var position = index
        var question = self.question
        while true {
            position = EightBytes.skip(bytes, from: position) {
                $0.below(blank + 1) | $0.equal(to: 0x7f) | $0.equal(to: 0x3f)
            }
            guard position < bytes.count else { break }
            let byte = bytes[position]
            guard byte > blank, byte != 0x7f else { break }
            if byte == 0x3f, question == nil { question = position }
            position += 1
        }
        self.question = question
        index = position
        guard position < bytes.count else { return false }
        let start = method.upperBound + 1
        guard bytes[position] == blank, position > start else { throw .malformed(.target) }
        target = start..<position
        index = position + 1
        lineStart = index
        phase = .version
        return true
    }

    /// Parses the version and the following CRLF, which are exactly ten bytes.
    private mutating func takeVersion(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        if holds(bytes, lineStart, HTTPHeadParser.http11),
            holds(bytes, lineStart + 8, HTTPHeadParser.lineEnd)
        {
            index = lineStart + 10
            headersStart = index
            phase = .line
            return true
        }
        // Any other version must have the form `HTTP/1.x`; 0x30 is the digit 0, and 0x2e the dot.
        let expected: StaticString = "HTTP/"
        let available = min(bytes.count - lineStart, 5)
        for offset in 0..<available {
            // In bounds: `available` is at most the literal's five bytes.
            guard unsafe bytes[lineStart + offset] == expected.utf8Start[offset] else {
                throw .malformed(.requestLine)
            }
        }
        guard bytes.count >= lineStart + 10 else { return false }
        guard case 0x30...0x39 = bytes[lineStart + 5], bytes[lineStart + 6] == 0x2e,
            case 0x30...0x39 = bytes[lineStart + 7]
        else { throw .malformed(.requestLine) }
        guard bytes[lineStart + 5] == 0x31 else { throw .unsupportedVersion }
        guard bytes[lineStart + 8] == carriageReturn, bytes[lineStart + 9] == lineFeed else {
            throw .malformed(.lineEnd)
        }
        fields.isHTTP10 = bytes[lineStart + 7] == 0x30
        index = lineStart + 10
        headersStart = index
        phase = .line
        return true
    }

    /// Decides by a line's first byte whether it is a header, or the empty line that ends the head.
    private mutating func beginLine(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        guard index < bytes.count else { return false }
        lineStart = index
        switch bytes[index] {
        case carriageReturn:
            headersEnd = index
            index += 1
            phase = .end
        case blank, tab:
            throw .malformed(.folding)
        default:
            lines += 1
            guard lines <= Limits.headerLines else { throw .tooLarge }
            phase = .name
        }
        return true
    }

    /// Parses a header's name, up to its colon (0x3a).
    private mutating func takeName(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        var position = EightBytes.skip(bytes, from: index) { $0.otherThanLettersAndHyphens }
        while position < bytes.count, bytes[position].isTokenByte { position += 1 }
        index = position
        guard position < bytes.count else { return false }
        guard bytes[position] == 0x3a, position > lineStart else { throw .malformed(.headerName) }
        name = lineStart..<position
        index = position + 1
        valueStart = index
        phase = .value
        return true
    }

    /// Parses a header's value, up to its carriage return.
    private mutating func takeValue(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        var position = EightBytes.skip(bytes, from: index) { $0.below(blank) | $0.equal(to: 0x7f) }
        let count = bytes.count
        while position < count, bytes[position].isFieldByte { position += 1 }
        index = position
        guard position < count else { return false }
        guard bytes[position] == carriageReturn else {
            throw .malformed(bytes[position] == lineFeed ? .lineEnd : .headerValue)
        }
        index = position + 1
        phase = .lineFeed
        return true
    }

    // "GET ", "HTTP/1.1" and CRLF as integers, so that each is matched with one comparison.
    private static let get = UInt32(littleEndian: 0x2054_4547)
    private static let http11 = UInt64(littleEndian: 0x312e_312f_5054_5448)
    private static let lineEnd = UInt16(littleEndian: 0x0a0d)

    /// Returns whether the bytes at `index` equal the in-memory representation of `wanted`.
    @inline(__always)
    private func holds<T: FixedWidthInteger & BitwiseCopyable>(
        _ bytes: borrowing Span<UInt8>, _ index: Int, _ wanted: T
    ) -> Bool {
        guard bytes.count - index >= MemoryLayout<T>.size else { return false }
        // In bounds: checked above.
        return unsafe bytes.bytes.unsafeLoadUnaligned(fromByteOffset: index, as: T.self) == wanted
    }

    /// Expects the line feed after a header, and records the header.
    private mutating func endLine(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        guard index < bytes.count else { return false }
        guard bytes[index] == lineFeed else { throw .malformed(.lineEnd) }
        try fields.take(bytes, name: name, value: valueStart..<index - 1)
        index += 1
        phase = .line
        return true
    }

    /// Expects the line feed of the empty line.
    private mutating func endHead(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        guard index < bytes.count else { return false }
        guard bytes[index] == lineFeed else { throw .malformed(.lineEnd) }
        index += 1
        phase = .done
        return true
    }
}
