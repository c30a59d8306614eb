package import Bytes

/// Reads JSON in UTF-8 value by value, in constant memory.
///
/// `JSONDecoder` indexes a whole document before its caller can apply any limit, and needs many
/// times the document's size in memory. ``JSON`` builds a tree with this scanner.
package struct JSONScanner {
    /// The bytes are not JSON, or a value has another type than the caller expects.
    package struct Invalid: Error {
        let position: Int
    }

    /// The maximum nesting depth of the arrays and objects in a value that is skipped.
    private static let depthLimit = 512
    /// The maximum length of a decoded number in bytes.
    private static let numberLimit = 100

    private let bytes: ByteBuffer
    private let isLenient: Bool
    private(set) var position: Int

    /// Creates a scanner, which skips byte order marks.
    ///
    /// A lenient scanner allows two slips of files that people write: a comma before a closing
    /// bracket, and control characters in a string that it skips.
    package init(_ bytes: ByteBuffer, isLenient: Bool = false) {
        self.bytes = bytes
        self.isLenient = isLenient
        position = bytes.readerIndex
        while slice(position..<position + 3) == [0xEF, 0xBB, 0xBF] { position += 3 }
    }

    /// Reads an object or `null`, calling `member` with each name to consume that name's value.
    package mutating func object(_ member: (String, inout JSONScanner) throws -> Void) throws {
        if take(word: "null") { return }
        try list(between: "{", "}") { try member($0.name(), &$0) }
    }

    /// Reads an array or `null`, calling `element` to consume each element.
    package mutating func array(_ element: (inout JSONScanner) throws -> Void) throws {
        if take(word: "null") { return }
        try list(between: "[", "]", element)
    }

    /// Reads a string, or `null` as an empty string.
    package mutating func string() throws -> String {
        take(word: "null") ? "" : try decode(stringRange())
    }

    /// Reads a number without a fraction, such as `100` or `1e2`, or `null` as 0.
    package mutating func integer() throws -> Int64 {
        if take(word: "null") { return 0 }
        let text = try numberText()
        guard let value = Int64(text) ?? Self.number(text)?.integer else { throw invalid }
        return value
    }

    /// Skips a value of any type.
    package mutating func skip() throws {
        // `closers` holds the closing bracket of each open container. It replaces recursion,
        // because untrusted input controls the depth. Each pass of the loop starts one value.
        var closers: [Unicode.Scalar] = []
        repeat {
            // Inside an object, a name and a colon precede the value.
            if closers.last == "}" {
                _ = try stringRange()
                try expect(":")
            }
            // `take` consumes an opening bracket if there is one. Unless the container is empty,
            // the next pass reads its first value.
            if let closer: Unicode.Scalar = take("{") ? "}" : take("[") ? "]" : nil {
                if !take(closer) {
                    closers.append(closer)
                    guard closers.count <= Self.depthLimit else { throw invalid }
                    continue
                }
            } else if next() == UInt8(ascii: "\"") {
                _ = try stringRange()
            } else if !take(word: "null"), !take(word: "true"), !take(word: "false") {
                _ = try numberRange()
            }
            // This loop closes every container that ends after the value.
            while let closer = closers.last, try !continues(before: closer) { closers.removeLast() }
        } while !closers.isEmpty
    }

    /// Checks that only white space follows.
    package mutating func end() throws { guard next() == nil else { throw invalid } }

    // MARK: Parts of values

    var invalid: Invalid { Invalid(position: position) }

    /// Reads the elements of an array, or the members of an object.
    mutating func list(
        between opener: Unicode.Scalar, _ closer: Unicode.Scalar,
        _ element: (inout JSONScanner) throws -> Void
    ) throws {
        try expect(opener)
        if take(closer) { return }
        repeat { try element(&self) } while try continues(before: closer)
    }

    /// Reads the name of a member with its colon.
    mutating func name() throws -> String {
        let name = try decode(stringRange())
        try expect(":")
        return name
    }

    /// Reads a value that is no array or object.
    mutating func scalar() throws -> JSON.Value {
        if take(word: "null") { return .null }
        if take(word: "true") { return .flag(true) }
        if take(word: "false") { return .flag(false) }
        if next() == UInt8(ascii: "\"") { return .text(try string()) }
        guard let number = Self.number(try numberText()) else { throw invalid }
        return number
    }

    /// Skips white space and returns the next byte without consuming it.
    mutating func next() -> UInt8? {
        while let byte = byte(at: position) {
            guard byte == 0x20 || byte == 0x0a || byte == 0x0d || byte == 0x09 else { return byte }
            position += 1
        }
        return nil
    }

    /// Consumes the comma or the bracket after an element, and returns whether another follows.
    private mutating func continues(before closer: Unicode.Scalar) throws -> Bool {
        if take(",") { return !(isLenient && take(closer)) }
        try expect(closer)
        return false
    }

    private func byte(at index: Int) -> UInt8? { bytes.getInteger(at: index, as: UInt8.self) }

    private func slice(_ range: Range<Int>) -> [UInt8] {
        bytes.getBytes(at: range.lowerBound, length: range.count) ?? []
    }

    private mutating func take(_ sign: Unicode.Scalar) -> Bool {
        guard next() == UInt8(ascii: sign) else { return false }
        position += 1
        return true
    }

    private mutating func take(word: String) -> Bool {
        guard next() == word.utf8.first,
            slice(position..<position + word.utf8.count).elementsEqual(word.utf8)
        else { return false }
        position += word.utf8.count
        return true
    }

    private mutating func expect(_ sign: Unicode.Scalar) throws {
        guard take(sign) else { throw invalid }
    }

    /// Consumes a string and returns its range, without the quotes.
    private mutating func stringRange() throws -> Range<Int> {
        try expect("\"")
        let start = position
        while let byte = byte(at: position), byte >= 0x20 || isLenient {
            position += byte == UInt8(ascii: "\\") ? 2 : 1
            if byte == UInt8(ascii: "\"") { return start..<position - 1 }
        }
        throw Invalid(position: start)
    }

    private func decode(_ range: Range<Int>) throws -> String {
        guard let text = JSON.unescaped(slice(range)) else {
            throw Invalid(position: range.lowerBound)
        }
        return text
    }

    private mutating func numberRange() throws -> Range<Int> {
        guard let first = next(), first == UInt8(ascii: "-") || Self.isDigit(first) else {
            throw invalid
        }
        let start = position
        while let byte = byte(at: position), Self.isDigit(byte) || "+-.eE".utf8.contains(byte) {
            position += 1
        }
        return start..<position
    }

    private mutating func numberText() throws -> String {
        let range = try numberRange()
        guard range.count <= Self.numberLimit else { throw invalid }
        return String(decoding: slice(range), as: UTF8.self)
    }

    private static func number(_ text: String) -> JSON.Value? {
        // `Double` would also accept `-.5`, `5.` and `05`.
        let digits = text.utf8.dropFirst(text.hasPrefix("-") ? 1 : 0)
        let whole = digits.prefix(while: isDigit)
        guard let first = whole.first, first != UInt8(ascii: "0") || whole.count == 1,
            digits.last.map(isDigit) == true, let value = Double(text), value.isFinite
        else { return nil }
        // An integer just below the range of `Int64` would be rounded into it.
        let integer = Int64(text) ?? (abs(value) < 0x1p63 ? Int64(exactly: value) : nil)
        return integer.map(JSON.Value.integer) ?? .number(value)
    }

    private static func isDigit(_ byte: UInt8) -> Bool { (0x30...0x39).contains(byte) }
}
