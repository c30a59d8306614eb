import Bytes
import Model
import Platform

/// Consecutive puts of small values without metadata, which share one buffer.
///
/// Allocating a buffer and an operation for each would cost more than storing it.
struct SmallPuts: Sendable {
    /// The length from which a value gets a buffer of its own.
    static let valueLimit = 4 << 10

    struct Put: Sendable {
        let key: NeedleKey
        let cookie: UInt32
        let checksum: UInt32
        fileprivate let range: Range<Int>
    }

    private(set) var puts: [Put] = []
    private(set) var values = ByteBuffer()

    /// About the number of bytes that the records will have.
    var storedBytes: Int { values.readableBytes + 48 * puts.count }

    /// Adds a put, whose value `copy` appends to a buffer.
    mutating func append(_ key: NeedleKey, cookie: UInt32, _ copy: (inout ByteBuffer) -> Void) {
        let start = values.writerIndex
        copy(&values)
        let range = start..<values.writerIndex
        let checksum = CRC32C.checksum(values.readableBytesSpan.extracting(range))
        puts.append(Put(key: key, cookie: cookie, checksum: checksum, range: range))
    }

    func value(of put: Put) -> ByteBuffer {
        values.getSlice(at: put.range.lowerBound, length: put.range.count) ?? ByteBuffer()
    }
}
