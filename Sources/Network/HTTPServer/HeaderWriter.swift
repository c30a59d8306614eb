import Bytes

/// Writes header lines straight into the outgoing buffer.
///
/// Control characters are removed from values to prevent header injection.
public struct HeaderWriter {
    var buffer: ByteBuffer
    /// The Unix time in the response's `Date` header, which `Last-Modified` must not exceed.
    public internal(set) var second = UInt64.max

    init(buffer: ByteBuffer) { self.buffer = buffer }

    /// Adds a header.
    public mutating func add(_ name: StaticString, _ value: String) {
        // Use a span, because the UTF-8 view costs a function call per byte.
        add(name, bytes: value.utf8.span)
    }

    /// Adds a header with an integer value.
    @inlinable
    public mutating func add(_ name: StaticString, _ value: some BinaryInteger) {
        add(name, magnitude: UInt64(clamping: value.magnitude), isNegative: value < 0)
    }

    /// Adds a header with an integer value, given as magnitude and sign.
    public mutating func add(_ name: StaticString, magnitude: UInt64, isNegative: Bool) {
        let digits = Decimal.digits(magnitude)
        unsafe writeLine(name, valueCount: digits + (isNegative ? 1 : 0)) { memory in
            if isNegative { unsafe memory.storeBytes(of: 0x2d, as: UInt8.self) }
            unsafe Decimal.write(magnitude, digits, to: memory + (isNegative ? 1 : 0))
        }
    }

    /// Adds a header whose name is known only at run time, dropping invalid bytes from the name.
    public mutating func add(name: String, _ value: String) {
        let bytes = name.utf8.span
        if bytes.indices.allSatisfy({ bytes[$0].isTokenByte }) {
            buffer.writeString(name)
        } else {
            buffer.writeBytes(name.utf8.filter(\.isTokenByte))
        }
        buffer.writeStaticString(": ")
        if Self.mayBreakLine(value.utf8.span) {
            buffer.writeBytes(value.utf8.filter { !Self.breaksLine($0) })
        } else {
            buffer.writeString(value)
        }
        buffer.writeStaticString("\r\n")
    }

    /// Adds a header with a raw byte value.
    public mutating func add(_ name: StaticString, bytes: Span<UInt8>) {
        guard !Self.mayBreakLine(bytes) else { return addFiltered(name, bytes) }
        add(name, formatted: bytes)
    }

    /// Adds a header whose value the server has formatted, so that it has no control characters.
    package mutating func add(_ name: StaticString, formatted bytes: Span<UInt8>) {
        unsafe bytes.withUnsafeBytes { bytes in
            unsafe writeLine(name, valueCount: bytes.count) { memory in
                if let first = bytes.baseAddress {
                    unsafe memory.copyMemory(from: first, byteCount: bytes.count)
                }
            }
        }
    }

    /// Adds a header with an HTTP date.
    public mutating func add(_ name: StaticString, dateUnixSeconds: Int64) {
        let text = HTTPDate.bytes(unixSeconds: dateUnixSeconds)
        add(name, formatted: text.span)
    }

    /// Adds the `X-Amz-Request-Id` header.
    mutating func add(_ name: RequestIDGenerator) {
        unsafe writeLine("X-Amz-Request-Id", valueCount: 24) { memory in
            unsafe memory.storeBytes(of: name.digits.0, as: UInt64.self)
            unsafe memory.storeBytes(of: name.digits.1, toByteOffset: 8, as: UInt64.self)
            unsafe memory.storeBytes(of: name.digits.2, toByteOffset: 16, as: UInt64.self)
        }
    }

    /// Adds preformatted header lines, each terminated by CRLF, with a single copy.
    public mutating func add(lines: [UInt8]) { buffer.writeBytes(lines) }

    /// Writes one header line with a single capacity check.
    @inline(__always)
    private mutating func writeLine(
        _ name: StaticString, valueCount: Int, _ writeValue: (UnsafeMutableRawPointer) -> Void
    ) {
        let nameCount = name.utf8CodeUnitCount
        let count = nameCount + valueCount + 4
        unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { memory in
            // In bounds: `count` bytes were reserved, and the literal has `nameCount` bytes.
            guard let start = memory.baseAddress else { return 0 }
            unsafe start.copyMemory(from: name.utf8Start, byteCount: nameCount)
            unsafe start.storeBytes(of: colonAndBlank, toByteOffset: nameCount, as: UInt16.self)
            unsafe writeValue(start + nameCount + 2)
            unsafe start.storeBytes(of: lineEnd, toByteOffset: count - 2, as: UInt16.self)
            return count
        }
    }

    private mutating func addFiltered(_ name: StaticString, _ bytes: borrowing Span<UInt8>) {
        buffer.writeStaticString(name)
        buffer.writeStaticString(": ")
        for index in bytes.indices where !Self.breaksLine(bytes[index]) {
            buffer.writeInteger(bytes[index])
        }
        buffer.writeStaticString("\r\n")
    }

    private static func breaksLine(_ byte: UInt8) -> Bool {
        byte < blank && byte != tab
    }

    /// Returns whether any byte is below 0x20, in which case the value needs filtering.
    private static func mayBreakLine(_ bytes: borrowing Span<UInt8>) -> Bool {
        let rest = EightBytes.skip(bytes, from: 0) { $0.below(blank) }
        for index in rest..<bytes.count where bytes[index] < blank { return true }
        return false
    }
}

private let colonAndBlank = UInt16(littleEndian: 0x203a)
private let lineEnd = UInt16(littleEndian: 0x0a0d)
