/// A protobuf decoder that is safe for untrusted input.
///
/// A field with an unexpected wire type is kept as an unknown field.
public struct WireReader {
    /// The maximum nesting depth of messages.
    static let depthLimit = 100
    /// The bytes of decoded memory allowed per input byte, in addition to ``allowance``.
    static let growth = 32
    /// The decoded memory allowed regardless of the input length.
    static let allowance = 1 << 20

    private let bytes: [UInt8]
    private var place = 0
    /// The end offset of the innermost message, at most `bytes.count`.
    private var end: Int
    /// The start offset, number and wire type of the current field.
    private var fieldStart = 0
    private var field = 0
    private var kind = WireKind.varint
    private var depth = 0
    private var memoryUsed = 0
    private let memoryLimit: Int
    /// Whether the current field was marked as unknown and has not been consumed yet.
    private(set) var isUnread = false

    init(_ bytes: [UInt8], memoryLimit: Int = .max) {
        self.bytes = bytes
        end = bytes.count
        self.memoryLimit = memoryLimit
    }

    // MARK: Fields

    /// Reads a tag, but not its value; returns the field number, or `nil` at the end of the
    /// message.
    mutating func nextField() throws(WireError) -> Int? {
        guard place < end else { return nil }
        fieldStart = place
        let tag = try number()
        guard tag >> 3 != 0, tag <= UInt64(UInt32.max),
            let kind = WireKind(rawValue: UInt8(tag & 7))
        else { throw .malformed(fieldStart) }
        self.kind = kind
        field = Int(tag >> 3)
        return field
    }

    /// Marks the current field as unknown, so that its raw bytes are kept.
    mutating func keep() { isUnread = true }

    /// Consumes the current field and appends its raw bytes to `unknown`.
    mutating func moveField(to unknown: inout [UInt8]) throws(WireError) {
        isUnread = false
        let start = fieldStart
        try skip(kind)
        // The first unknown field allocates the array, so its header counts against the limit too.
        try charge(place - start + (unknown.isEmpty ? 32 : 0))
        unknown.append(contentsOf: bytes[start..<place])
    }

    private mutating func skip(_ kind: WireKind) throws(WireError) {
        switch kind {
        case .varint: _ = try number()
        case .fixed64: try advance(8)
        case .fixed32: try advance(4)
        case .bytes: try advance(try length())
        case .groupStart: try skipGroup()
        case .groupEnd: throw .malformed(fieldStart)
        }
    }

    /// Skips a group, the proto2 encoding of a nested message.
    private mutating func skipGroup() throws(WireError) {
        let group = field
        let start = fieldStart
        guard depth < WireReader.depthLimit else { throw .tooDeep(limit: WireReader.depthLimit) }
        depth += 1
        while let field = try nextField() {
            if kind == .groupEnd {
                guard field == group else { throw .malformed(fieldStart) }
                depth -= 1
                return
            }
            try skip(kind)
        }
        throw .truncated(start)
    }

    // MARK: Values

    /// Reads a varint.
    @inline(__always)
    mutating func number() throws(WireError) -> UInt64 {
        guard place < end else { throw .truncated(fieldStart) }
        let byte = bytes[place]
        place &+= 1
        return byte < 0x80 ? UInt64(byte) : try number(after: byte)
    }

    @inline(never)
    private mutating func number(after first: UInt8) throws(WireError) -> UInt64 {
        var value = UInt64(first & 0x7f)
        var shift: UInt64 = 7
        while shift < 70 {
            guard place < end else { throw .truncated(fieldStart) }
            let byte = bytes[place]
            place &+= 1
            value |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return value }
            shift &+= 7
        }
        throw .malformed(fieldStart)
    }

    /// Reads a little-endian integer of `count` bytes.
    mutating func fixed(_ count: Int) throws(WireError) -> UInt64 {
        let start = place
        try advance(count)
        var value: UInt64 = 0
        for index in (start..<place).reversed() { value = value << 8 | UInt64(bytes[index]) }
        return value
    }

    mutating func text() throws(WireError) -> String {
        let range = try lengthAndBytes()
        if range.isEmpty { return "" }
        do throws(UTF8.ValidationError) {
            return String(copying: try UTF8Span(validating: bytes.span.extracting(range)))
        } catch {
            throw .invalidText(range.lowerBound)
        }
    }

    mutating func byteArray() throws(WireError) -> [UInt8] { Array(bytes[try lengthAndBytes()]) }

    private mutating func lengthAndBytes() throws(WireError) -> Range<Int> {
        let count = try length()
        let start = place
        try advance(count)
        return start..<place
    }

    /// Reads a length prefix and checks that the value fits in the enclosing message.
    private mutating func length() throws(WireError) -> Int {
        let length = try number()
        guard length <= UInt64(end - place) else { throw .truncated(fieldStart) }
        return Int(length)
    }

    private mutating func advance(_ count: Int) throws(WireError) {
        guard count <= end - place else { throw .truncated(fieldStart) }
        place += count
    }

    /// Accounts for `count` bytes about to be allocated, and throws if a memory limit is exceeded.
    private mutating func charge(_ count: Int) throws(WireError) {
        memoryUsed += count
        guard memoryUsed <= bytes.count * WireReader.growth + WireReader.allowance else {
            throw .tooLarge(length: bytes.count)
        }
        guard memoryUsed <= memoryLimit else { throw .exceedsMemory(limit: memoryLimit) }
    }

    /// Runs `body` with the reader restricted to the current length-delimited value.
    @inline(__always)
    private mutating func within(
        _ body: (inout WireReader) throws(WireError) -> Void
    ) throws(WireError) {
        guard depth < WireReader.depthLimit else { throw .tooDeep(limit: WireReader.depthLimit) }
        let length = try length()
        let outer = end
        end = place + length
        depth += 1
        try body(&self)
        depth -= 1
        end = outer
    }

    // MARK: Interface for generated code

    /// Reads a scalar field.
    @inline(__always)
    mutating func read<Value: WireValue>(_ value: inout Value) throws(WireError) {
        guard kind == Value.kind else { return keep() }
        value = try Value(from: &self)
    }

    /// Reads an optional scalar field.
    mutating func read<Value: WireValue>(_ value: inout Value?) throws(WireError) {
        guard kind == Value.kind else { return keep() }
        value = try Value(from: &self)
    }

    /// Reads one element of a repeated scalar field, or a packed run of elements.
    @inline(never)
    mutating func read<Value: WireValue>(_ values: inout [Value]) throws(WireError) {
        if kind == Value.kind {
            try charge(MemoryLayout<Value>.stride)
            values.append(try Value(from: &self))
        } else if kind == .bytes {
            try within { reader throws(WireError) in
                while reader.place < reader.end {
                    try reader.charge(MemoryLayout<Value>.stride)
                    values.append(try Value(from: &reader))
                }
            }
        } else {
            keep()
        }
    }

    /// Reads a nested message, merging it into any earlier occurrence of the field.
    @inline(never)
    mutating func read<Message: WireMessage>(_ message: inout Message?) throws(WireError) {
        guard kind == .bytes else { return keep() }
        var merged = message ?? Message()
        message = nil
        try within { reader throws(WireError) in try merged.merge(from: &reader) }
        message = merged
    }

    /// Reads one element of a repeated message field.
    @inline(never)
    mutating func read<Message: WireMessage>(_ messages: inout [Message]) throws(WireError) {
        guard kind == .bytes else { return keep() }
        try charge(MemoryLayout<Message>.stride)
        var message = Message()
        try within { reader throws(WireError) in try message.merge(from: &reader) }
        messages.append(message)
    }

    /// Reads one entry of a map with scalar values.
    @inline(never)
    mutating func read<Key: WireKey, Value: WireValue>(
        _ map: inout [Key: Value]
    ) throws(WireError) {
        var value = Value()
        let key: Key? = try entry(of: MemoryLayout<Value>.stride) { reader throws(WireError) in
            try reader.read(&value)
        }
        if let key {
            map[key] = value
        }
    }

    /// Reads one entry of a map of messages.
    @inline(never)
    mutating func read<Key: WireKey, Value: WireMessage>(
        _ map: inout [Key: Value]
    ) throws(WireError) {
        var value: Value?
        let key: Key? = try entry(of: MemoryLayout<Value>.stride) { reader throws(WireError) in
            try reader.read(&value)
        }
        if let key {
            map[key] = value ?? Value()
        }
    }

    /// Reads a map entry, a message with the key as field 1 and the value as field 2; returns the
    /// key.
    private mutating func entry<Key: WireKey>(
        of size: Int, _ readValue: (inout WireReader) throws(WireError) -> Void
    ) throws(WireError) -> Key? {
        guard kind == .bytes else {
            keep()
            return nil
        }
        try charge(MemoryLayout<Key>.stride + size)
        var key = Key()
        try within { reader throws(WireError) in
            while let field = try reader.nextField() {
                switch field {
                case 1: try reader.read(&key)
                case 2: try readValue(&reader)
                default: reader.keep()
                }
                if reader.isUnread { try reader.skipField() }
            }
        }
        return key
    }

    /// Returns a message's bytes without the occurrences of a nested field for which `drops` is true.
    package static func removing(
        field wanted: Int, from bytes: [UInt8], where drops: (ArraySlice<UInt8>) -> Bool
    ) throws(WireError) -> [UInt8] {
        var reader = WireReader(bytes)
        var kept = [UInt8]()
        // This pass precedes the decoding and its limits, so it needs one of its own.
        let limit = 1 << 18
        var count = 0
        while let field = try reader.nextField() {
            count += 1
            guard count <= limit else { throw .tooManyFields(limit: limit) }
            let start = reader.fieldStart
            let isNested = reader.kind == .bytes
            try reader.skipField()
            let whole = bytes[start..<reader.place]
            if !(field == wanted && isNested && drops(whole)) { kept += whole }
        }
        return kept
    }

    private mutating func skipField() throws(WireError) {
        isUnread = false
        try skip(kind)
    }
}
