internal import Model

/// The evidence from a damaged record that identifies which version of the file it held.
package struct RecordRemains: Sendable, Equatable {
    /// The candidates for the checksum of the undamaged data.
    package var checksums: [UInt32]
    /// The length of the record, or 0 if the checksums are reliable.
    package var length: UInt64

    package init(checksums: [UInt32], length: UInt64) {
        self.checksums = checksums
        self.length = length
    }

    /// Returns whether an intact record of the file with `checksum` is the same version.
    package func prove(checksum: UInt32) -> Bool {
        checksums.contains { VolumeContents.isSame($0, checksum) }
    }

    /// Returns whether an intact record on an in-sync replica is the same version.
    ///
    /// Do not use this for a stale replica, where an older version may have the same length.
    func fit(length: UInt64, checksum: UInt32) -> Bool {
        length == self.length || prove(checksum: checksum)
    }
}

extension DataFile {
    /// Returns the checksums of a damaged record, and also its length if they are unreliable.
    func remains(of entry: IndexEntry) throws(NeedleError) -> RecordRemains {
        let length = length(size: entry.size)
        guard let frame = try frame(at: entry.offset, size: entry.size) else {
            return RecordRemains(checksums: [], length: length)
        }
        let dataLength = UInt64(frame.data.count)
        if frame.isEnvelope { return RecordRemains(checksums: [], length: dataLength) }
        let crc = try checksum(at: frame.data.lowerBound, length: dataLength)
        let isCertain = frame.isSealed || Record.isRight(stored: frame.checksum, for: crc)
        return RecordRemains(checksums: [crc, frame.checksum], length: isCertain ? 0 : length)
    }
}
