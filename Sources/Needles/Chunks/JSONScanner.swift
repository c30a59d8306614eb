import Bytes
import FoundationEssentials

/// Reads JSON value by value, in constant memory.
///
/// `JSONDecoder` indexes a whole document before its caller can apply any limit, and needs many
/// times the document's size in memory. This scanner uses `JSONDecoder` only for escaped strings
/// and unusual number formats.
struct JSONScanner {
    /// The bytes are not JSON, or a value has another type than the caller expects.
    struct Invalid: Error {}

    /// The maximum nesting depth of arrays and objects.
    static let depthLimit = 512
    /// The maximum length of a decoded number in bytes.
    private static let numberLimit = 100

    private let bytes: ByteBuffer
    private var position: Int

    init(_ bytes: ByteBuffer) {
        self.bytes = bytes
        position = bytes.readerIndex
        // These three bytes are the UTF-8 byte order mark.
        if bytes.readableBytesView.starts(with: [0xEF, 0xBB, 0xBF]) { position += 3 }
    }

    /// Reads an object or `null`, calling `member` with each name to consume that name's value.
    mutating func object(_ member: (String, inout JSONScanner) throws -> Void) throws {
        if take(word: "null") { return }
        try expect("{")
        if take("}") { return }
        repeat {
            let name = try decode(stringRange())
            try expect(":")
            try member(name, &self)
        } while take(",")
        try expect("}")
    }

    /// Reads an array or `null`, calling `element` to consume each element.
    mutating func array(_ element: (inout JSONScanner) throws -> Void) throws {
        if take(word: "null") { return }
        try expect("[")
        if take("]") { return }
        repeat { try element(&self) } while take(",")
        try expect("]")
    }

    /// Reads a string, or `null` as an empty string.
    mutating func string() throws -> String { take(word: "null") ? "" : try decode(stringRange()) }

    /// Reads an integer, or `null` as 0.
    mutating func integer() throws -> Int64 {
        if take(word: "null") { return 0 }
        let range = try numberRange()
        guard range.count <= JSONScanner.numberLimit else { throw Invalid() }
        return try Int64(String(decoding: slice(range), as: UTF8.self)) ?? decodeSlowly(range)
    }

    /// Skips a value of any type.
    mutating func skip() throws {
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
                    guard closers.count <= JSONScanner.depthLimit else { throw Invalid() }
                    continue
                }
            } else if next() == UInt8(ascii: "\"") {
                _ = try stringRange()
            } else if !take(word: "null"), !take(word: "true"), !take(word: "false") {
                _ = try numberRange()
            }
            // This loop closes every container that ends after the value. A comma starts the next
            // value.
            while let closer = closers.last, !take(",") {
                try expect(closer)
                closers.removeLast()
            }
        } while !closers.isEmpty
    }

    /// Checks that only white space follows.
    mutating func end() throws { guard next() == nil else { throw Invalid() } }

    private func byte(at index: Int) -> UInt8? { bytes.getInteger(at: index, as: UInt8.self) }

    private func slice(_ range: Range<Int>) -> [UInt8] {
        bytes.getSlice(at: range.lowerBound, length: range.count).map {
            Array($0.readableBytesView)
        } ?? []
    }

    /// Skips white space and returns the next byte without consuming it.
    private mutating func next() -> UInt8? {
        while let byte = byte(at: position) {
            guard byte == 0x20 || byte == 0x0a || byte == 0x0d || byte == 0x09 else { return byte }
            position += 1
        }
        return nil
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
        guard take(sign) else { throw Invalid() }
    }

    /// Consumes a string and returns its range, including the quotes.
    private mutating func stringRange() throws -> Range<Int> {
        try expect("\"")
        let start = position - 1
        while let byte = byte(at: position), byte >= 0x20 {
            position += byte == UInt8(ascii: "\\") ? 2 : 1
            if byte == UInt8(ascii: "\"") { return start..<position }
        }
        throw Invalid()
    }

    private mutating func numberRange() throws -> Range<Int> {
        guard let first = next(), first == UInt8(ascii: "-") || (0x30...0x39).contains(first) else {
            throw Invalid()
        }
        let start = position
        while let byte = byte(at: position),
            (0x30...0x39).contains(byte) || "+-.eE".utf8.contains(byte)
        {
            position += 1
        }
        return start..<position
    }

    private func decode(_ quoted: Range<Int>) throws -> String {
        let inner = slice(quoted.dropFirst().dropLast())
        guard !inner.contains(UInt8(ascii: "\\")) else { return try decodeSlowly(quoted) }
        return String(decoding: inner, as: UTF8.self)
    }

    private func decodeSlowly<Value: Decodable>(_ range: Range<Int>) throws -> Value {
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(slice(range))) else {
            throw Invalid()
        }
        return value
    }
}
