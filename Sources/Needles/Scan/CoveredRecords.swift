import Model

/// Decides whether the size of the damaged record at a scanner's position covers later records.
///
/// Skipping such a record by its size would hide them, so that a deleted file could return. The records
/// inside a stored data file must not count, and they never end where the size leads, because the
/// file's own footer follows them.
enum CoveredRecords {
    /// Returns the size without the covered records, if the wrong one still fits the data size.
    ///
    /// Such a size is too large by at most the longest fields, which bounds the search. Padding
    /// leaves the result uncertain by up to seven bytes.
    static func shortenedSize(of stored: RecordHeader, in scanner: inout RecordScanner)
        throws(NeedleError) -> UInt32?
    {
        let data = scanner.data
        guard data.version >= 2, stored.size > 0, scanner.fits(stored),
            try scanner.dataRange(scanner.position, stored) != nil
        else { return nil }
        let storedEnd = scanner.position + data.length(size: stored.size)
        let largestExcess = min(UInt32(Record.longestFields), stored.size - 1) / 8 * 8
        for excess in stride(from: largestExcess, to: 0, by: -8) {
            var next = storedEnd - UInt64(excess)
            while next < storedEnd,
                let end = try recordEnd(at: next, within: next...storedEnd, &scanner)
            {
                next = end
            }
            if next == storedEnd { return stored.size - excess }
        }
        return nil
    }

    /// Returns whether a later record ends at `offset`, if the size does not fit the data size.
    ///
    /// Nothing then bounds the error, so this reads all that lies between.
    static func oneEnds(at offset: UInt64, in scanner: inout RecordScanner) throws(NeedleError)
        -> Bool
    {
        let position = scanner.position
        guard let damaged = try scanner.header(at: position),
            try scanner.dataRange(position, damaged) == nil
        else { return false }
        for start in stride(from: position + 8, to: offset, by: 8)
        where try recordEnd(at: start, within: offset...offset, &scanner) != nil {
            return true
        }
        return false
    }

    /// Returns the end of the intact record at `start`, if there is one that ends in a range.
    private static func recordEnd(
        at start: UInt64, within ends: ClosedRange<UInt64>, _ scanner: inout RecordScanner
    ) throws(NeedleError) -> UInt64? {
        guard let header = try scanner.header(at: start), header.isPlausible,
            ends.contains(start + scanner.data.length(size: header.size)),
            case .record(let record) = try scanner.examine(start)
        else { return nil }
        if record.header.size > 0 { return record.end }
        // Zeros at the end of a file's data, with the file's footer, look like a delete. SeaweedFS
        // may store the deleted file's checksum in a tombstone, so only its padding tells them apart.
        let isDelete =
            scanner.isPossible(record.appendedAt)
            && (record.checksum == 0 || record.metaCRC == .foreign)
        return isDelete ? record.end : nil
    }
}
