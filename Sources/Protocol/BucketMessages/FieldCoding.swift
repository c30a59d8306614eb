package import Bytes

/// A value with a binary form, in which integers are big-endian and lists begin with their length.
package protocol FieldCodable {
    func encode(to buffer: inout ByteBuffer)
    init(from buffer: inout ByteBuffer) throws(BucketError)
}

extension FieldCodable {
    package var encoded: ByteBuffer {
        var buffer = ByteBuffer(capacity: 256)
        encode(to: &buffer)
        return buffer
    }

    /// Decodes a value that fills the whole buffer.
    package init(decoding buffer: ByteBuffer) throws(BucketError) {
        var rest = buffer
        try self.init(from: &rest)
        guard rest.readableBytes == 0 else { throw .malformed }
    }
}

extension BucketError {
    static let malformed = BucketError(
        .failed, "a bucket's record or message is malformed, or comes from a later release")
}

extension UInt64: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) { buffer.writeInteger(self) }
    package init(from buffer: inout ByteBuffer) throws(BucketError) { self = try buffer.integer() }
}

extension ClosedRange<UInt64>: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(lowerBound)
        buffer.put(upperBound)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        let first: UInt64 = try buffer.take()
        self = try first...Swift.max(first, buffer.take())
    }
}

extension String: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) { buffer.put(bytes: utf8) }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        guard let text = buffer.readString(length: Int(try buffer.integer() as UInt16)) else {
            throw .malformed
        }
        self = text
    }
}

extension Optional: FieldCodable where Wrapped: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(flag: self != nil)
        self?.encode(to: &buffer)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        self = try buffer.flag() ? .some(Wrapped(from: &buffer)) : .none
    }
}

extension Array: FieldCodable where Element: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) {
        buffer.writeInteger(UInt32(count))
        for element in self { element.encode(to: &buffer) }
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        self = []
        for _ in 0..<(try buffer.integer() as UInt32) { append(try Element(from: &buffer)) }
    }
}

extension ByteBuffer {
    mutating func put(_ value: some FieldCodable) { value.encode(to: &self) }
    mutating func put(flag: Bool) { writeInteger(UInt8(flag ? 1 : 0)) }

    package mutating func put(bytes: some Collection<UInt8>) {
        writeInteger(UInt16(bytes.count))
        writeBytes(bytes)
    }

    mutating func take<Value: FieldCodable>() throws(BucketError) -> Value {
        try Value(from: &self)
    }
    mutating func flag() throws(BucketError) -> Bool { try integer() as UInt8 != 0 }

    mutating func integer<Value: FixedWidthInteger>() throws(BucketError) -> Value {
        guard let value = readInteger(as: Value.self) else { throw .malformed }
        return value
    }

    package mutating func bytes() throws(BucketError) -> [UInt8] {
        guard let bytes = readBytes(length: Int(try integer() as UInt16)) else { throw .malformed }
        return bytes
    }
}
