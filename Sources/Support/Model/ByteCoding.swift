/// Encodes the binary data that masters store and exchange.
///
/// Integers are big-endian, and strings have a 16-bit length prefix.
public struct ByteWriter: Sendable {
    /// The encoded bytes.
    public private(set) var bytes: [UInt8] = []

    /// Creates an empty writer.
    public init() {}

    /// Writes a big-endian integer.
    public mutating func put(_ value: some FixedWidthInteger & UnsignedInteger) {
        var shift = value.bitWidth
        while shift > 0 {
            shift -= 8
            bytes.append(UInt8(truncatingIfNeeded: value >> shift))
        }
    }

    /// Writes a length-prefixed string, truncated to 65,535 bytes.
    public mutating func put(_ text: String) {
        let utf8 = text.utf8.prefix(Int(UInt16.max))
        put(UInt16(utf8.count))
        bytes.append(contentsOf: utf8)
    }

    /// Writes bytes without a length prefix.
    public mutating func put(raw value: [UInt8]) { bytes.append(contentsOf: value) }
}

/// Creates the errors of a ``ByteReader``, so that each format can have its own error type.
public protocol ByteFaults: Sendable {
    /// The error type.
    associatedtype Failure: Error
    /// Returns the error for reading `wanted` bytes at `position`, beyond the input's `length`.
    func truncated(at position: Int, wanted: Int, length: Int) -> Failure
    /// Returns the error for leftover bytes: decoding ended at `position`, before the input's
    /// `length`.
    func trailing(at position: Int, length: Int) -> Failure
    /// Returns the error for a string at `position` that is not valid UTF-8.
    func notText(at position: Int) -> Failure
}

/// Decodes the output of ``ByteWriter``.
///
/// Malformed input throws an error and never traps.
public struct ByteReader<Faults: ByteFaults>: Sendable {
    /// The factory for decoding errors.
    public let faults: Faults
    private let bytes: [UInt8]
    private var position = 0

    /// Creates a reader positioned at the first byte.
    public init(_ bytes: [UInt8], faults: Faults) {
        self.bytes = bytes
        self.faults = faults
    }

    /// Reads a big-endian integer.
    public mutating func integer<I: FixedWidthInteger & UnsignedInteger>(
        _ type: I.Type = I.self
    ) throws(Faults.Failure) -> I {
        var value: I = 0
        for byte in try take(I.bitWidth / 8) { value = value << 8 | I(byte) }
        return value
    }

    /// Reads a length-prefixed string.
    public mutating func text() throws(Faults.Failure) -> String {
        let count = Int(try integer(UInt16.self))
        let start = position
        guard let text = String(validating: try take(count), as: UTF8.self) else {
            throw faults.notText(at: start)
        }
        return text
    }

    /// Reads `count` raw bytes.
    public mutating func take(_ count: Int) throws(Faults.Failure) -> ArraySlice<UInt8> {
        guard bytes.count - position >= count else {
            throw faults.truncated(at: position, wanted: count, length: bytes.count)
        }
        defer { position += count }
        return bytes[position..<position + count]
    }

    /// Whether all input has been read.
    public var isAtEnd: Bool { position == bytes.count }

    /// Throws if any input is left unread.
    public func end() throws(Faults.Failure) {
        guard position == bytes.count else {
            throw faults.trailing(at: position, length: bytes.count)
        }
    }
}
