/// A protobuf wire type, stored in the low three bits of a field's tag.
enum WireKind: UInt8 {
    case varint = 0
    case fixed64 = 1
    case bytes = 2
    case groupStart = 3
    case groupEnd = 4
    case fixed32 = 5
}

/// A protobuf scalar (number, Boolean, string or bytes), whose Swift type determines its encoding.
protocol WireValue: Sendable {
    static var kind: WireKind { get }
    /// Whether this is the default value, which is omitted from the encoding.
    var isDefault: Bool { get }
    /// Creates the default value.
    init()
    /// Decodes the value that follows a tag.
    init(from reader: inout WireReader) throws(WireError)
    /// Encodes the value without a tag.
    func write(to writer: inout WireWriter)
}

/// A value that can be the key of a map.
protocol WireKey: WireValue, Hashable {
    /// Orders map keys, so that the encoding is deterministic.
    func isBefore(_ other: Self) -> Bool
}

extension UInt64: WireValue {
    static var kind: WireKind { .varint }
    var isDefault: Bool { self == 0 }
    init(from reader: inout WireReader) throws(WireError) { self = try reader.number() }
    func write(to writer: inout WireWriter) { writer.number(self) }
}

extension Int64: WireValue {
    static var kind: WireKind { .varint }
    var isDefault: Bool { self == 0 }
    init(from reader: inout WireReader) throws(WireError) {
        self.init(bitPattern: try reader.number())
    }
    func write(to writer: inout WireWriter) { writer.number(UInt64(bitPattern: self)) }
}

extension UInt32: WireKey {
    static var kind: WireKind { .varint }
    var isDefault: Bool { self == 0 }
    init(from reader: inout WireReader) throws(WireError) {
        self.init(truncatingIfNeeded: try reader.number())
    }
    func write(to writer: inout WireWriter) { writer.number(UInt64(self)) }
    func isBefore(_ other: UInt32) -> Bool { self < other }
}

extension Int32: WireValue {
    static var kind: WireKind { .varint }
    var isDefault: Bool { self == 0 }
    init(from reader: inout WireReader) throws(WireError) {
        self.init(truncatingIfNeeded: try reader.number())
    }
    /// Sign-extends to 64 bits, so a negative value takes ten bytes.
    func write(to writer: inout WireWriter) {
        writer.number(UInt64(bitPattern: Int64(self)))
    }
}

extension Bool: WireValue {
    static var kind: WireKind { .varint }
    var isDefault: Bool { !self }
    init(from reader: inout WireReader) throws(WireError) { self = try reader.number() != 0 }
    func write(to writer: inout WireWriter) { writer.number(self ? 1 : 0) }
}

extension Double: WireValue {
    static var kind: WireKind { .fixed64 }
    var isDefault: Bool { bitPattern == 0 }
    init(from reader: inout WireReader) throws(WireError) {
        self.init(bitPattern: try reader.fixed(8))
    }
    func write(to writer: inout WireWriter) { writer.fixed(bitPattern) }
}

extension Float: WireValue {
    static var kind: WireKind { .fixed32 }
    var isDefault: Bool { bitPattern == 0 }
    init(from reader: inout WireReader) throws(WireError) {
        self.init(bitPattern: UInt32(try reader.fixed(4)))
    }
    func write(to writer: inout WireWriter) { writer.fixed(bitPattern) }
}

extension String: WireKey {
    static var kind: WireKind { .bytes }
    var isDefault: Bool { isEmpty }
    init(from reader: inout WireReader) throws(WireError) { self = try reader.text() }
    func write(to writer: inout WireWriter) { writer.text(self) }
    func isBefore(_ other: String) -> Bool { utf8.lexicographicallyPrecedes(other.utf8) }
}

extension [UInt8]: WireValue {
    static var kind: WireKind { .bytes }
    var isDefault: Bool { isEmpty }
    init(from reader: inout WireReader) throws(WireError) { self = try reader.byteArray() }
    func write(to writer: inout WireWriter) { writer.byteArray(self) }
}
