/// A protobuf message: a struct with a `read` and a `write` that `tools/generate-messages` wrote.
///
/// Two messages are equal when their bytes are.
public protocol WireMessage: Sendable, Equatable {
    /// Fields that this program does not know, as they came; written back behind those it knows.
    var unknownFields: [UInt8] { get set }

    /// The message without any field.
    init()

    /// Reads the value of one field, or leaves it to the reader to keep.
    mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError)

    /// Writes the fields in the order of their numbers, without those that have their default.
    func write(to writer: inout WireWriter)
}

extension WireMessage {
    /// Of a message without fields.
    public mutating func read(_ field: Int, from reader: inout WireReader) { reader.keep() }

    /// Of a message without fields.
    public func write(to writer: inout WireWriter) {}

    /// Makes a message and lets `body` fill it.
    public static func with(_ body: (inout Self) throws -> Void) rethrows -> Self {
        var message = Self()
        try body(&message)
        return message
    }

    /// Reads a whole message; one with more than `fieldLimit` fields is refused.
    ///
    /// Every entry of a list counts as a field, what is inside of entries does not.
    /// `memoryLimit` bounds the bytes that lists take at any depth.
    public init(
        serializedBytes bytes: [UInt8], fieldLimit: Int = .max, memoryLimit: Int = .max
    ) throws(WireError) {
        self.init()
        var reader = WireReader(bytes, memoryLimit: memoryLimit)
        var left = fieldLimit
        while let field = try reader.nextField() {
            left -= 1
            guard left >= 0 else { throw .tooManyFields(limit: fieldLimit) }
            try take(field, from: &reader)
        }
    }

    /// The message's bytes: always the same for the same fields.
    ///
    /// `room` zeros come first, for what the caller puts before a message.
    public func serializedBytes(behind room: Int = 0) -> [UInt8] {
        var writer = WireWriter(room: room)
        writer.write(fieldsOf: self)
        return writer.bytes
    }

    /// Whether both have the same bytes.
    public static func == (left: Self, right: Self) -> Bool {
        left.serializedBytes() == right.serializedBytes()
    }

    /// Takes in the fields up to the reader's end: later numbers and texts win, lists grow.
    @inline(never)
    mutating func merge(from reader: inout WireReader) throws(WireError) {
        while let field = try reader.nextField() { try take(field, from: &reader) }
    }

    @inline(__always)
    private mutating func take(_ field: Int, from reader: inout WireReader) throws(WireError) {
        try read(field, from: &reader)
        if reader.isUnread { try reader.moveField(to: &unknownFields) }
    }
}

/// Why bytes are no message.
public enum WireError: Error, Hashable, CustomStringConvertible {
    /// The bytes end within a field that begins at this place.
    case truncated(Int)
    /// No field can begin, or no number stand, at this place.
    case malformed(Int)
    /// The text that begins at this place is not UTF-8.
    case invalidText(Int)
    /// Messages within messages, more than the limit.
    case tooDeep(limit: Int)
    /// Unpacked, the message would take more memory than its length allows.
    case tooLarge(length: Int)
    /// Decoded, the message would take more memory than the caller allows.
    case exceedsMemory(limit: Int)
    /// The message has more fields than the caller takes.
    case tooManyFields(limit: Int)

    /// What is wrong, and where.
    public var description: String {
        switch self {
        case .truncated(let place): "the message is truncated in the field at byte \(place)"
        case .malformed(let place): "invalid field at byte \(place) of the message"
        case .invalidText(let place): "the string at byte \(place) of the message is not UTF-8"
        case .tooDeep(let limit): "messages are nested more than \(limit) deep"
        case .tooLarge(let length):
            "a message of \(length) bytes would take more than \(WireReader.growth) times as much "
                + "memory"
        case .exceedsMemory(let limit): "the decoded message would take more than \(limit) bytes"
        case .tooManyFields(let limit): "the message has more than \(limit) fields"
        }
    }
}
