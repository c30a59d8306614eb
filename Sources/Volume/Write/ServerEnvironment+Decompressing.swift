import Bytes
import Needles
import Platform

extension ServerEnvironment {
    /// The maximum decompressed size of a compared file, which equals the maximum size of a needle.
    private static let decompressedLimit = UInt64(Int32.max)

    /// Returns whether two files have the same length and CRC-32C after decompression.
    func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool {
        let first = try? Self.measure(isCompressed: own.isCompressed, own.body.read)
        let second = try? Self.measure(isCompressed: other.isCompressed) {
            switch other.body {
            case .bytes(let bytes): try StoredNeedle.Body.bytes(bytes).read(at: $0, count: $1)
            case .spool(let spool): try spool.read(at: $0, upTo: $1)
            }
        }
        guard let first, let second else { return false }
        return first == second
    }

    /// Returns the length and checksum of stored data after decompression.
    static func measure(
        isCompressed: Bool, _ read: (_ offset: UInt64, _ count: Int) throws -> ByteBuffer
    ) throws -> (length: UInt64, checksum: UInt32) {
        let inflater = isCompressed ? try Inflater(nil) : nil
        var offset = UInt64(0)
        var length = UInt64(0)
        var checksum = UInt32(0)
        while case let stored = try read(offset, Inflater.inputBytes), stored.readableBytes > 0 {
            offset += UInt64(stored.readableBytes)
            inflater?.feed(stored)
            var piece = try inflater?.next(limit: Inflater.inputBytes) ?? stored
            while piece.readableBytes > 0 {
                length += UInt64(piece.readableBytes)
                checksum = CRC32C.checksum(piece.readableBytesSpan, continuing: checksum)
                guard length <= decompressedLimit else {
                    throw InflateError.tooLarge(limit: decompressedLimit)
                }
                piece = try inflater?.next(limit: Inflater.inputBytes) ?? ByteBuffer()
            }
            if inflater?.isStuck == true { throw InflateError.truncated(at: offset) }
        }
        guard inflater?.isComplete != false else { throw InflateError.truncated(at: offset) }
        return (length, checksum)
    }
}
