import Model
import Platform

/// The evidence from a damaged record that identifies which version of the file it held.
package struct RecordRemains: Sendable, Equatable {
    /// Candidates for the original data checksum: one computed from the data, and the stored one.
    package var checksums: [UInt32]
    /// The record's length, as weaker evidence for when neither checksum is reliable.
    ///
    /// The value is 0 if a checksum is reliable.
    package var length: UInt64

    package init(checksums: [UInt32], length: UInt64) {
        self.checksums = checksums
        self.length = length
    }

    /// Returns whether the damaged record held the version of the file whose data has `checksum`.
    package func prove(checksum: UInt32) -> Bool {
        checksums.contains { RecordChecksum.isSame($0, checksum) }
    }

    /// Like ``prove(checksum:)``, but also accepts a record of equal length as the same version.
    ///
    /// Do not use this for a stale replica, where an older version may have the same length.
    func fit(length: UInt64, checksum: UInt32) -> Bool {
        length == self.length || prove(checksum: checksum)
    }
}

extension DataFile {
    /// Collects the evidence of which file version the damaged record at `entry` held.
    func remains(of entry: IndexEntry) throws(NeedleError) -> RecordRemains {
        let length = length(size: entry.size)
        guard let frame = try frame(at: entry.offset, size: entry.size) else {
            return RecordRemains(checksums: [], length: length)
        }
        let dataLength = UInt64(frame.data.count)
        if frame.isEnvelope { return RecordRemains(checksums: [], length: dataLength) }
        let crc = try checksum(at: frame.data.lowerBound, length: dataLength)
        let isCertain = frame.hasMetaCRC || Record.isRight(stored: frame.checksum, for: crc)
        return RecordRemains(checksums: [crc, frame.checksum], length: isCertain ? 0 : length)
    }
}
