import Model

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
