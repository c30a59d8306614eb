package import Bytes
package import Model

/// One record that a batch delete removes.
package struct Removal: Sendable, FieldCodable {
    /// The raw values are sent between processes, so they must not change.
    package enum Outcome: UInt8, Sendable {
        case acknowledged = 1
        /// The removal was never applied.
        case refused = 2
        /// The removal may have taken effect, or may still do so.
        case unknown = 3
    }

    /// The most removals in one request.
    package static let batchLimit = 1000

    package let key: NeedleKey
    /// The tag of the record; with `nil`, all members confirm that there is none.
    package let expected: UInt64?

    package init(_ key: NeedleKey, expected: UInt64?) {
        self.key = key
        self.expected = expected
    }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(key)
        buffer.put(expected)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        key = try buffer.take()
        expected = try buffer.take()
    }
}
