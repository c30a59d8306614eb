/// Reads the fields of messages from bytes that may be anything.
///
/// A field whose type on the wire is not that of the message is kept as an unknown one.
public struct WireReader {
    /// How many messages may lie within each other.
    static let depthLimit = 100
    /// How many bytes of memory one byte of a message may take, beside ``allowance``.
    static let growth = 32
    /// Memory that a message may take whatever its length.
    static let allowance = 1 << 20

    private let bytes: [UInt8]
    private var place = 0
    /// The end of the innermost message; never beyond the bytes.
    private var end: Int
    /// Where the present field begins, its number, and how its value is written.
    private var fieldStart = 0
    private var field = 0
    private var kind = WireKind.varint
    private var depth = 0
    private var memoryUsed = 0
    private let memoryLimit: Int
    /// Whether nobody has read the present field.
    private(set) var isUnread = false

    init(_ bytes: [UInt8], memoryLimit: Int = .max) {
        self.bytes = bytes
        end = bytes.count
        self.memoryLimit = memoryLimit
    }

    // MARK: Fields

    /// The number of the next field, whose value has to be read then; nil at the message's end.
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

    /// Leaves the present field among the unknown ones.
    mutating func keep() { isUnread = true }

    /// Appends the present field, which nobody has read, to those that are kept.
    mutating func moveField(to unknown: inout [UInt8]) throws(WireError) {
        isUnread = false
        let start = fieldStart
        try skip(kind)
        // an array of its own has a head, and may have twice the room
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

    /// Groups are a form of messages from before proto3.
    private mutating func skipGroup() throws(WireError) {
        let (group, start) = (field, fieldStart)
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

    /// A number of 7 bits a byte, the lowest first.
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

    /// A number of `count` bytes, the lowest first.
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

    /// A length that ends before the message does.
    private mutating func length() throws(WireError) -> Int {
        let length = try number()
        guard length <= UInt64(end - place) else { throw .truncated(fieldStart) }
        return Int(length)
    }

    private mutating func advance(_ count: Int) throws(WireError) {
        guard count <= end - place else { throw .truncated(fieldStart) }
        place += count
    }

    /// Takes memory that is about to be used off what the message may take.
    private mutating func charge(_ count: Int) throws(WireError) {
        memoryUsed += count
        guard memoryUsed <= bytes.count * WireReader.growth + WireReader.allowance else {
            throw .tooLarge(length: bytes.count)
        }
        guard memoryUsed <= memoryLimit else { throw .exceedsMemory(limit: memoryLimit) }
    }

    /// Reads what has a length as fields or values of their own.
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

    // MARK: What messages call

    /// Reads a number, text or bytes.
    @inline(__always)
    mutating func read<Value: WireValue>(_ value: inout Value) throws(WireError) {
        guard kind == Value.kind else { return keep() }
        value = try Value(from: &self)
    }

    /// Reads a number, text or bytes that can be absent.
    mutating func read<Value: WireValue>(_ value: inout Value?) throws(WireError) {
        guard kind == Value.kind else { return keep() }
        value = try Value(from: &self)
    }

    /// Reads one entry of a list, or all of one whose numbers are packed.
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

    /// Reads a message; one that comes in two parts is put together.
    @inline(never)
    mutating func read<Message: WireMessage>(_ message: inout Message?) throws(WireError) {
        guard kind == .bytes else { return keep() }
        var merged = message ?? Message()
        message = nil
        try within { reader throws(WireError) in try merged.merge(from: &reader) }
        message = merged
    }

    /// Reads one entry of a list of messages.
    @inline(never)
    mutating func read<Message: WireMessage>(_ messages: inout [Message]) throws(WireError) {
        guard kind == .bytes else { return keep() }
        try charge(MemoryLayout<Message>.stride)
        var message = Message()
        try within { reader throws(WireError) in try message.merge(from: &reader) }
        messages.append(message)
    }

    /// Reads one entry of a map of numbers or texts.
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

    /// An entry is a message with the key as field 1 and the value as field 2.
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

    private mutating func skipField() throws(WireError) {
        isUnread = false
        try skip(kind)
    }
}
