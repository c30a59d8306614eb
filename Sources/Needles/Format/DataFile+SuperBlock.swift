import Bytes
import Model
import Platform

/// Validates the superblock, which has no checksum, against the records and the index.
extension DataFile {
    /// Throws if the superblock's `version` or `extraLength` field is provably corrupt.
    ///
    /// These fields determine where records begin. With wrong values, an index rebuild would miss
    /// records, and replace a valid index with an incomplete one.
    /// - Parameters:
    ///   - length: the length of the file.
    ///   - index: the checkpoint of an index that did not match this file, if there is one.
    func checkSuperBlock(length: UInt64, index: Checkpoint? = nil) throws(NeedleError) {
        // The header of a thin replica has a checksum.
        guard thin == nil else { return }
        if let index, index.lastRecord > 0, index.watermark <= length + 8 {
            var other = superBlock
            other.version = version == 3 ? 2 : 3
            let fingerprint = try Volume.fingerprint(reading(as: other), record: index.lastRecord)
            // A damaged size can leave just the other version's footer before the end of the file.
            var scanner = RecordScanner(reading(as: other), from: index.lastRecord, to: length)
            if fingerprint == index.fingerprint,
                try fingerprint != Volume.fingerprint(self, record: index.lastRecord),
                case .record = try scanner.next()
            {
                throw wrongVersion(expected: other.version)
            }
        }
        var usual = superBlock
        usual.version = SuperBlock.currentVersion
        usual.extraLength = 0
        guard usual != superBlock, try reading(as: usual).beginsWithRecords(length: length) else {
            return
        }
        guard version == usual.version else { throw wrongVersion(expected: usual.version) }
        throw .damaged(
            volume, offset: 6, expected: "extra length 0, as records follow the superblock",
            found: "\(superBlock.extraLength)")
    }

    /// Returns whether the superblock has a TTL that is beyond doubt, because one of the first records has it.
    func confirmsTTL(end: UInt64) -> Bool {
        guard !superBlock.ttl.isNone else { return false }
        guard thin == nil, end > superBlock.firstRecord else { return true }
        var cursor = RecordCursor(self, to: end)
        let seconds = superBlock.ttl.seconds
        let found = try? cursor.batch(count: 1, bytes: 1 << 20) { step in
            step.indexed?.lifetime?.seconds == seconds ? step : nil
        }
        return found?.isEmpty == false
    }

    /// Returns a file as its index knows it, if its superblock has changed and the index belongs to it.
    ///
    /// The revision stays, because another program's compaction may have raised it.
    static func restored(_ file: any DiskFile, of volume: VolumeID, by checkpoint: Checkpoint)
        throws(NeedleError) -> DataFile?
    {
        let start = try readBuffer(file, at: 0, count: ThinHeader.signatureLength)
        let stored = Array(start.readableBytesView)
        guard var known = checkpoint.superBlock, stored.count >= SuperBlock.length,
            !ThinHeader.begins(stored)
        else { return nil }
        known.revision = UInt16(stored[4]) << 8 | UInt16(stored[5])
        guard !stored.starts(with: known.bytes) else { return nil }
        let data = DataFile(volume: volume, file: file, superBlock: known)
        let length = try disk { () throws(DiskError) in try file.length() }
        if checkpoint.lastRecord > 0 {
            // A lost first block has taken records with it, so the replica must not seem whole.
            let isLost = stored.allSatisfy { $0 == 0 }
            guard !isLost, try checkpoint.hasLastRecord(of: data) else { return nil }
            return data
        }
        // The index of a volume that was still empty knows no record, so the records must agree with it.
        return data.confirmsTTL(end: length) ? data : nil
    }

    private func wrongVersion(expected: UInt8) -> NeedleError {
        .damaged(
            volume, offset: 0, expected: "format version \(expected), which its records have",
            found: "\(version)")
    }

    private func reading(as superBlock: SuperBlock) -> DataFile {
        DataFile(volume: volume, file: file, superBlock: superBlock)
    }

    /// Returns whether the file begins with two intact records, or consists of a single intact
    /// record.
    ///
    /// Two are checked because the offset of the second depends on the format version.
    private func beginsWithRecords(length: UInt64) throws(NeedleError) -> Bool {
        var scanner = RecordScanner(self, from: superBlock.firstRecord, to: length)
        for _ in 0..<2 {
            guard case .record(let record) = try scanner.next(),
                record.header.size > 0 || record.metaCRC == .own,
                scanner.isPossible(record.appendedAt)
            else { return false }
            if record.end == length { break }
        }
        return true
    }
}
