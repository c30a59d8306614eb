internal import Model

/// What is left of a damaged record to tell which version of its file it was.
package struct RecordRemains: Sendable, Equatable {
    /// Its data had one of these checksums.
    package var checksums: [UInt32]
    /// Bytes of the whole record; 0 if the checksums are certain.
    package var length: UInt64

    package init(checksums: [UInt32], length: UInt64) {
        self.checksums = checksums
        self.length = length
    }

    /// Whether an intact record of the same file is that version.
    package func prove(checksum: UInt32) -> Bool {
        checksums.contains { VolumeContents.isSame($0, checksum) }
    }

    /// Whether an intact record on a current replica is that version.
    ///
    /// On a stale replica, an older version may well have the same length.
    func fit(length: UInt64, checksum: UInt32) -> Bool {
        length == self.length || prove(checksum: checksum)
    }
}

extension DataFile {
    /// What is left of a damaged record: its checksum if that is certain, else also its length.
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
