/// Compares the checksums of records, for the engine and for clients that have only its listings.
package enum RecordChecksum {
    /// The stored data of an empty file: an empty gzip stream.
    ///
    /// A record without data looks like a delete to a scan that has no index. SeaweedFS makes that
    /// scan if it opens the volume after this server was killed.
    package static let emptyFile: [UInt8] = [
        0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ]
    /// The checksum of an empty file's record.
    package static let ofEmptyFile = unsafe CRC32C.checksum(emptyFile.span.bytes)
    /// The size field of an empty file's record, which covers the data's length, the data and the
    /// flags.
    package static let emptyFileSize = UInt32(4 + emptyFile.count + 1)

    /// Returns the checksum in the form that SeaweedFS stored before release 3.09.
    package static func legacy(_ crc: UInt32) -> UInt32 { (crc >> 15 | crc << 17) &+ 0xa282_ead8 }

    /// Undoes ``legacy(_:)``.
    package static func original(ofLegacy stored: UInt32) -> UInt32 {
        let rotated = stored &- legacy(0)
        return rotated << 15 | rotated >> 17
    }

    /// Returns whether two checksums are equal, allowing either to be in the legacy form.
    package static func isSame(_ one: UInt32, _ other: UInt32) -> Bool {
        one == other || one == legacy(other) || other == legacy(one)
    }

    /// Returns whether a record with this size field and checksum stores an empty file.
    package static func isEmptyFile(size: UInt32, checksum: UInt32) -> Bool {
        size == 0 || (size == emptyFileSize && isSame(checksum, ofEmptyFile))
    }
}
