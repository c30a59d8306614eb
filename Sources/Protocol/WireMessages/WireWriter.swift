/// A protobuf encoder.
public struct WireWriter {
    /// The output after ``earlier``.
    private(set) var bytes: [UInt8]
    /// The output up to the end of the last shared field.
    private var earlier: [[UInt8]] = []
    /// Whether large byte fields become parts of their own.
    private var isSharing: Bool

    init(room: Int = 0, isSharing: Bool = false) {
        self.isSharing = isSharing
        // Most messages fit into this capacity, and so need only one allocation.
        bytes = []
        bytes.reserveCapacity(room + 128)
        bytes.append(contentsOf: repeatElement(0, count: room))
    }

    /// The whole output.
    var parts: WireParts {
        guard let first = earlier.first else { return WireParts(bytes) }
        var parts = WireParts(first)
        parts.rest = earlier.dropFirst() + [bytes]
        return parts
    }

    // MARK: Values

    /// Writes a varint.
    @inline(__always)
    mutating func number(_ value: UInt64) {
        if value < 0x80 { bytes.append(UInt8(truncatingIfNeeded: value)) } else { long(value) }
    }

    @inline(never)
    private mutating func long(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    /// Writes a fixed-width little-endian integer.
    mutating func fixed<Number: FixedWidthInteger>(_ value: Number) {
        for shift in stride(from: 0, to: Number.bitWidth, by: 8) {
            bytes.append(UInt8(truncatingIfNeeded: value >> shift))
        }
    }

    mutating func text(_ value: String) {
        number(UInt64(value.utf8.count))
        bytes.append(contentsOf: value.utf8)
    }

    mutating func byteArray(_ value: [UInt8]) {
        number(UInt64(value.count))
        guard isSharing, value.count >= WireParts.sharedBytes else {
            return bytes.append(contentsOf: value)
        }
        earlier += [bytes, value]
        bytes = []
    }

    @inline(__always)
    private mutating func tag(_ field: Int, _ kind: WireKind) {
        number(UInt64(field << 3 | Int(kind.rawValue)))
    }

    /// Writes the output of `body` as a length-delimited field.
    ///
    /// One byte is reserved for the length. Content of 128 bytes or more is shifted to make room
    /// for a longer varint, so it has to be in one part.
    @inline(__always)
    private mutating func within(_ field: Int, _ body: (inout WireWriter) -> Void) {
        tag(field, .bytes)
        bytes.append(0)
        let start = bytes.count
        let wasSharing = exchange(&isSharing, with: false)
        body(&self)
        isSharing = wasSharing
        let length = bytes.count - start
        if length < 0x80 {
            bytes[start - 1] = UInt8(length)
        } else {
            var prefix = WireWriter()
            prefix.number(UInt64(length))
            bytes.replaceSubrange(start - 1..<start, with: prefix.bytes)
        }
    }

    /// Writes the known fields of `message`, followed by its unknown fields.
    @inline(__always)
    mutating func write(fieldsOf message: some WireMessage) {
        message.write(to: &self)
        if !message.unknownFields.isEmpty { bytes.append(contentsOf: message.unknownFields) }
    }

    // MARK: Interface for generated code

    /// Writes a scalar field unless it has the default value.
    @inline(__always)
    mutating func write(_ field: Int, _ value: some WireValue) {
        if !value.isDefault { always(field, value) }
    }

    @inline(never)
    private mutating func always<Value: WireValue>(_ field: Int, _ value: Value) {
        tag(field, Value.kind)
        value.write(to: &self)
    }

    /// Writes an optional scalar field if it is set, even to the default value.
    mutating func write<Value: WireValue>(_ field: Int, _ value: Value?) {
        if let value { always(field, value) }
    }

    /// Writes a repeated scalar field, using the packed encoding for numbers.
    @inline(never)
    mutating func write<Value: WireValue>(_ field: Int, _ values: [Value]) {
        if Value.kind == .bytes {
            for value in values { always(field, value) }
        } else if !values.isEmpty {
            within(field) { writer in
                for value in values { value.write(to: &writer) }
            }
        }
    }

    /// Writes a message if there is one.
    @inline(never)
    mutating func write<Message: WireMessage>(_ field: Int, _ message: Message?) {
        if let message { within(field) { $0.write(fieldsOf: message) } }
    }

    /// Writes a list of messages.
    @inline(never)
    mutating func write<Message: WireMessage>(_ field: Int, _ messages: [Message]) {
        for message in messages { within(field) { $0.write(fieldsOf: message) } }
    }

    /// Writes a map in the order of its keys; key and value are written also when they are defaults.
    @inline(never)
    mutating func write<Key: WireKey, Value: WireValue>(_ field: Int, _ map: [Key: Value]) {
        for (key, value) in map.sorted(by: { $0.key.isBefore($1.key) }) {
            within(field) { writer in
                writer.always(1, key)
                writer.always(2, value)
            }
        }
    }

    /// Writes a map of messages in the order of its keys.
    @inline(never)
    mutating func write<Key: WireKey, Value: WireMessage>(
        _ field: Int, _ map: [Key: Value]
    ) {
        for (key, value) in map.sorted(by: { $0.key.isBefore($1.key) }) {
            within(field) { writer in
                writer.always(1, key)
                writer.write(2, Optional(value))
            }
        }
    }
}
