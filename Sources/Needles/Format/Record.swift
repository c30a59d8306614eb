import Bytes
import Model
import Platform

/// The fixed part that starts every record (`docs/internals/format.md`, records).
struct RecordHeader: Equatable {
    static let length = 16

    var cookie: UInt32
    var id: NeedleKey
    /// The number of bytes between header and checksum, called S in the format reference.
    var size: UInt32

    /// Decodes 16 bytes at `index`; `nil` when there are fewer.
    init?(_ buffer: borrowing ByteBuffer, at index: Int) {
        guard let cookie = buffer.getInteger(at: index, as: UInt32.self),
            let id = buffer.getInteger(at: index + 4, as: UInt64.self),
            let size = buffer.getInteger(at: index + 12, as: UInt32.self)
        else { return nil }
        self.cookie = cookie
        self.id = id
        self.size = size
    }

    /// The cookie, unless a SeaweedFS compaction has replaced it with a constant.
    var knownCookie: UInt32? {
        cookie == Record.replayedCookie && (size == 0 || size == Record.emptyFileSize)
            ? nil : cookie
    }

    var isZero: Bool { cookie == 0 && id == 0 && size == 0 }
    /// Whether the header is nonzero and its size, which is signed on disk, is not negative.
    var isPlausible: Bool { size <= UInt32(Int32.max) && !isZero }
}

/// Constants and layout calculations of the record format.
enum Record {
    /// The cookie that a SeaweedFS compaction gives to deletes and empty files written while it
    /// ran.
    static let replayedCookie: UInt32 = 0x1234_5678
    static let largestSize = UInt64(Int32.max)
    static let longestText = 255
    static let longestPairs = 65_535
    /// The maximum combined length of flags, name, MIME type, last-modified time, TTL and pairs.
    static let longestFields = 1 + 256 + 256 + 5 + 2 + 2 + longestPairs

    /// How far an append time may be ahead of the clock, in nanoseconds, and still serve as the
    /// start of a TTL.
    ///
    /// Beyond this limit, see ``Flags/expiresFromLastModified``.
    static let toleratedLead: UInt64 = 5_000_000_000
    /// The number of seconds allowed between setting an upload's last-modified time and storing the
    /// upload.
    ///
    /// A TTL that counts from the last-modified time is extended by this delay, so that no file
    /// expires early.
    static let storingDelay: UInt64 = 5

    struct Flags: OptionSet {
        let rawValue: UInt8
        static let compressed = Flags(rawValue: 0x01)
        static let name = Flags(rawValue: 0x02)
        static let mime = Flags(rawValue: 0x04)
        static let lastModified = Flags(rawValue: 0x08)
        static let ttl = Flags(rawValue: 0x10)
        static let pairs = Flags(rawValue: 0x20)
        /// A weed extension: the TTL counts from the last-modified time instead of the append time.
        ///
        /// The flag is set when the append time is ahead of the clock, and would make the file
        /// expire late.
        static let expiresFromLastModified = Flags(rawValue: 0x40)
        static let chunkManifest = Flags(rawValue: 0x80)
    }

    static let emptyFile = RecordChecksum.emptyFile
    static let emptyFileChecksum = RecordChecksum.ofEmptyFile
    static let emptyFileSize = RecordChecksum.emptyFileSize

    /// Returns the length of the footer: the checksum and, in version 3, the append time.
    static func footerLength(_ version: UInt8) -> Int { version == 3 ? 12 : 4 }

    /// Returns the padding length, 1 to 8 bytes, that aligns a record to a multiple of 8.
    static func padding(size: UInt32, version: UInt8) -> Int {
        8 - (RecordHeader.length + Int(size) + footerLength(version)) % 8
    }

    /// Returns the length of a whole record in bytes.
    static func length(size: UInt32, version: UInt8) -> UInt64 {
        UInt64(RecordHeader.length + Int(size) + footerLength(version))
            + UInt64(padding(size: size, version: version))
    }

    /// Returns the metadata CRC: a checksum of a record's metadata that weed stores in the padding.
    ///
    /// The format's own checksum covers only the data, so it misses a torn write that corrupts the
    /// cookie, key, flags or name. `crc` is the CRC-32C of everything but data and padding. If
    /// `room`, the padding length, is at least four bytes, the metadata CRC is `crc`, inverted for
    /// a delete to distinguish it from an empty file. Other readers ignore the padding.
    ///
    /// Shorter padding holds a truncated metadata CRC, which a torn record may match by chance. The
    /// writer can avoid a match by adjusting the append time, but only if the CRC is hashed before
    /// it is truncated. A plain CRC is linear, so a match would depend on the lost bytes alone.
    static func metaCRC(crc: UInt32, isDelete: Bool, room: Int) -> UInt32 {
        if room >= 4 { return isDelete ? ~crc : crc }
        // Multiplication spreads low bits upwards, and the shifted XOR spreads high bits downwards.
        var word = crc
        word = (word ^ word >> 16) &* 0x9e37_79b1
        word = (word ^ word >> 15) &* 0x85eb_ca77
        return word ^ word >> 16
    }

    /// Adds a metadata CRC to an empty file written by SeaweedFS, to distinguish it from a delete.
    static func markEmpty(in buffer: inout ByteBuffer, at index: Int, version: UInt8) {
        let start = buffer.readerIndex + index
        let length = RecordHeader.length + footerLength(version)
        guard let covered = buffer.getSlice(at: start, length: length) else { return }
        let crc = CRC32C.checksum(covered.readableBytesSpan)
        buffer.setInteger(metaCRC(crc: crc, isDelete: false, room: 4), at: start + length)
    }

    /// The smallest unit that a disk writes atomically.
    static let sector: UInt64 = 512

    /// Returns whether a sector boundary lies eight bytes into a record at `offset`.
    ///
    /// Losing the first sector then zeroes only the cookie and the upper half of the key.
    static func hasSectorBoundaryAfterCookie(_ offset: UInt64) -> Bool {
        offset % sector == sector - 8
    }

    /// Returns whether `stored` equals `crc` in the current or the legacy form.
    static func isRight(stored: UInt32, for crc: UInt32) -> Bool {
        stored == crc || stored == RecordChecksum.legacy(crc)
    }
}
