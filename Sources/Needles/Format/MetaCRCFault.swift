import Bytes
import Platform

/// A mismatch between a record's four-byte metadata CRC and the checksum of the bytes that it
/// covers.
///
/// The metadata CRC is stored in the padding. A mismatch alone does not prove
/// corruption, because another program may have written the padding or changed the append time. It
/// counts as corruption only if a change of one byte, or of the cookie, explains it exactly.
struct MetaCRCFault {
    /// The maximum length of checksummed metadata for which one changed byte may explain a
    /// mismatch.
    ///
    /// For longer metadata only one changed bit is accepted, to keep false matches rare.
    private static let bytewiseLength = 1024
    private static let polynomial: UInt32 = 0x82f6_3b78

    /// The single changed byte that explains the mismatch; `index` counts only the covered bytes.
    private(set) var changedByte: (index: Int, bits: UInt8)?
    /// The cookie bits that must have flipped, assuming that only the cookie was changed.
    let cookieChange: UInt32
    /// Whether one byte of the metadata CRC itself was changed.
    let isInMetaCRC: Bool
    /// Whether one changed byte, covered or in the metadata CRC, explains the mismatch.
    var isOneByte: Bool { changedByte != nil || isInMetaCRC }

    /// Analyzes the difference between `metaCRC` and `expected`, the checksum of `length` bytes.
    ///
    /// Returns `nil` if they are equal. Also returns `nil` if `metaCRC` is 0 or the record's
    /// `size`, because SeaweedFS leaves those values in the padding.
    init?(metaCRC: UInt32, expected: UInt32, length: Int, size: UInt32) {
        guard metaCRC != expected, metaCRC != size, metaCRC != 0 else { return nil }
        // CRC-32C is linear, so running it backwards over the difference recovers the change.
        var change = metaCRC ^ expected
        isInMetaCRC = change >> UInt32(change.trailingZeroBitCount & ~7) < 256
        for index in (0..<length).reversed() {
            for _ in 0..<8 {
                change =
                    change >> 31 == 1 ? (change ^ MetaCRCFault.polynomial) << 1 | 1 : change << 1
            }
            if change < 256, length <= MetaCRCFault.bytewiseLength || change.nonzeroBitCount == 1 {
                changedByte = (index, UInt8(change))
            }
        }
        cookieChange = change.byteSwapped
    }

    /// The result of checking a record's header and fields against its metadata CRC.
    enum Check {
        /// The metadata CRC has at least two bytes and matches.
        case confirmed
        /// The padding was written by SeaweedFS, or is too short to be conclusive.
        case unknown
        case broken(MetaCRCFault)
        /// The record does not match the check of its index entry.
        case changed

        /// Whether the record is damaged, even if another program wrote its padding.
        var provesDamage: Bool {
            if case .changed = self { true } else { fault?.changedByte != nil }
        }

        var fault: MetaCRCFault? { if case .broken(let fault) = self { fault } else { nil } }
    }

    /// Checks the metadata CRC of a record, given everything except its data.
    ///
    /// `head` has the bytes before the data. `rest` has the bytes after it, including the padding.
    @inline(__always)
    static func check(
        head: RawSpan, rest: RawSpan, size: UInt32, indexed: MetadataCheck, version: UInt8
    ) -> Check {
        let padding = Record.padding(size: size, version: version)
        let length = rest.byteCount - padding
        guard version == 3, length >= Record.footerLength(version) else { return .unknown }
        let crc = CRC32C.checksum(
            rest.extracting(0..<length), continuing: CRC32C.checksum(head))
        if indexed.contradicts(MetadataCheck(crc: crc)) { return .changed }
        guard padding >= 2 else { return .unknown }
        guard padding >= 4 else {
            // The padding has room for only two or three metadata CRC bytes. Read the record's last
            // four bytes, and mask out those that precede the padding.
            let stored = rest.bigEndianWord(at: rest.byteCount - 4)
            let spare = UInt32(32 - 8 * padding)
            let metaCRC = Record.metaCRC(crc: crc, isDelete: false, room: padding)
            return stored & (.max >> spare) == metaCRC >> spare ? .confirmed : .unknown
        }
        let metaCRC = rest.bigEndianWord(at: length)
        guard metaCRC != crc else { return .confirmed }
        return MetaCRCFault(
            metaCRC: metaCRC, expected: crc, length: head.byteCount + length, size: size
        )
        .map(Check.broken) ?? .unknown
    }

    /// Checks the metadata CRC of the complete record at the start of the buffer `record`.
    static func check(
        record: ByteBuffer, size: UInt32, indexed: MetadataCheck, dataLength: Int, version: UInt8
    ) -> Check {
        let headLength = RecordHeader.length + (size > 0 ? 4 : 0)
        let start = headLength + dataLength
        guard version == 3,
            let rest = record.getSlice(
                at: record.readerIndex + start,
                length: Int(Record.length(size: size, version: version)) - start)
        else { return .unknown }
        return check(
            head: record.readableBytesSpan.extracting(0..<headLength), rest: rest.readableBytesSpan,
            size: size, indexed: indexed, version: version)
    }

    /// Returns whether the `stored` cookie is the `verified` (original) one with some bytes zeroed.
    static func isZeroed(_ stored: UInt32, of verified: UInt32) -> Bool {
        stored != verified
            && stride(from: 0, to: 32, by: 8).allSatisfy {
                stored >> $0 & 255 == 0 || (stored ^ verified) >> $0 & 255 == 0
            }
    }

    /// The description of a metadata CRC mismatch in error messages.
    static let text = "a header or field that does not match the metadata CRC"

    /// Returns the header with the changed byte restored, if that byte is in the cookie or key.
    func corrected(_ header: RecordHeader) -> RecordHeader {
        guard let (index, bits) = changedByte else { return header }
        var header = header
        if index < 4 {
            header.cookie ^= UInt32(bits) << UInt32(8 * (3 - index))
        } else if index < 12 {
            header.id ^= UInt64(bits) << UInt64(8 * (11 - index))
        }
        return header
    }
}
