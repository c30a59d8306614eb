internal import Bytes
internal import Model
internal import Platform

/// The fixed part that starts every record (`docs/reference/format.md`, records).
struct RecordHeader: Equatable {
    static let length = 16

    var cookie: UInt32
    var id: NeedleKey
    /// S: bytes between header and checksum.
    var size: UInt32

    /// Decodes 16 bytes at `index`; `nil` when there are fewer.
    init?(_ buffer: ByteBuffer, at index: Int) {
        guard let cookie = buffer.getInteger(at: index, as: UInt32.self),
            let id = buffer.getInteger(at: index + 4, as: UInt64.self),
            let size = buffer.getInteger(at: index + 12, as: UInt32.self)
        else { return nil }
        self.cookie = cookie
        self.id = id
        self.size = size
    }

    /// Whether nothing but zeros was there.
    var isZero: Bool { cookie == 0 && id == 0 && size == 0 }
    /// Whether S can be a size: it is signed on disk.
    var isPlausible: Bool { size <= UInt32(Int32.max) && !isZero }
}

/// Lengths and field values of records.
enum Record {
    /// Cookie of the records that the original's compaction makes of empty files and deletes that
    /// came meanwhile.
    static let replayedCookie: UInt32 = 0x1234_5678
    static let largestSize = UInt64(Int32.max)
    static let longestText = 255
    static let longestPairs = 65_535
    /// Flags, name, mime, last modified, ttl and pairs at their longest.
    static let longestFields = 1 + 256 + 256 + 5 + 2 + 2 + longestPairs

    /// Nanoseconds by which append times, which never fall, may be ahead of the clock and still count for
    /// the time of storing.
    static let toleratedLead: UInt64 = 5_000_000_000
    /// Seconds by which the last-modified time of an upload may precede its storing.
    static let storingDelay: UInt64 = 5

    struct Flags: OptionSet {
        let rawValue: UInt8
        static let compressed = Flags(rawValue: 0x01)
        static let name = Flags(rawValue: 0x02)
        static let mime = Flags(rawValue: 0x04)
        static let lastModified = Flags(rawValue: 0x08)
        static let ttl = Flags(rawValue: 0x10)
        static let pairs = Flags(rawValue: 0x20)
        /// Ours: the append time is ahead of the clock, and the time to live counts from last modified.
        static let expiresFromLastModified = Flags(rawValue: 0x40)
        static let chunkManifest = Flags(rawValue: 0x80)
    }

    /// What an empty file is stored as: nothing, compressed by gzip.
    ///
    /// A record without data is a delete to whoever has no index, as the original after a kill of this server.
    static let emptyFile: [UInt8] = [
        0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ]
    /// Its checksum, and the size field of its record, which has no fields but the flags.
    static let emptyFileChecksum = unsafe CRC32C.checksum(emptyFile.span.bytes)
    static let emptyFileSize = UInt32(4 + emptyFile.count + 1)

    /// Bytes behind the fields: checksum, and the append time in version 3.
    static func footerLength(_ version: UInt8) -> Int { version == 3 ? 12 : 4 }

    /// 1 to 8 bytes that bring a record to a multiple of 8; never none.
    static func padding(size: UInt32, version: UInt8) -> Int {
        8 - (RecordHeader.length + Int(size) + footerLength(version)) % 8
    }

    /// Bytes of a whole record.
    static func length(size: UInt32, version: UInt8) -> UInt64 {
        UInt64(RecordHeader.length + Int(size) + footerLength(version))
            + UInt64(padding(size: size, version: version))
    }

    /// What our records have at the begin of their padding, as far as it has room; readers ignore
    /// padding.
    ///
    /// CRC-32C over all of a record but its data and padding; inverted for a delete. The format's
    /// own checksum covers the data alone: of a record of which a power cut left only some sectors,
    /// cookie, key, kind or name can be wrong while the data is right. And an empty file is else
    /// the same record as a delete.
    ///
    /// With room for less than four bytes the checksum is mixed. How the checksums of a record and
    /// of what is left of it differ, depends on the lost bytes only; how their mixtures differ, on
    /// the append time too, which the writer chooses.
    /// - Parameter room: bytes of the padding.
    static func seal(crc: UInt32, isDelete: Bool, room: Int) -> UInt32 {
        if room >= 4 { return isDelete ? ~crc : crc }
        // multiplications carry, exclusive ors bring the upper bits down
        var word = crc
        word = (word ^ word >> 16) &* 0x9e37_79b1
        word = (word ^ word >> 15) &* 0x85eb_ca77
        return word ^ word >> 16
    }

    /// Bytes that a disk writes as a whole; larger units are multiples of it.
    static let sector: UInt64 = 512

    /// Whether a sector ends within the header of a record at `offset`, behind cookie and upper half
    /// of the key: if that sector is lost, no more than them is.
    static func beginsWithItsCookieAlone(_ offset: UInt64) -> Bool {
        offset % sector == sector - 8
    }

    /// The form of the checksum before release 3.09 of the original.
    static func legacyChecksum(_ crc: UInt32) -> UInt32 {
        (crc >> 15 | crc << 17) &+ 0xa282_ead8
    }

    /// Whether a stored checksum is right for data whose CRC-32C is `crc`, in either form.
    static func isRight(stored: UInt32, for crc: UInt32) -> Bool {
        stored == crc || stored == legacyChecksum(crc)
    }
}
