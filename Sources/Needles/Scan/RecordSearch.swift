import Bytes
import Model
import Platform

/// Searches for the first valid record after damage of unknown length.
///
/// Random bytes can look like a record without data, so a candidate also needs a plausible append
/// time: not before ``since``, and not in the future.
struct RecordSearch {
    private let since: UInt64
    private let until: UInt64
    private var checksums: RangeChecksums

    /// Looks at the aligned offsets up to `distance` bytes past the scanner's position.
    static func offset(after scanner: inout RecordScanner, since: UInt64, distance: UInt64)
        throws(NeedleError) -> UInt64?
    {
        let position = scanner.position
        let limit = distance > scanner.end - position ? scanner.end : position + distance
        scanner.noteAppend(at: since)
        var search = RecordSearch(
            since: since, until: scanner.latestTime,
            checksums: RangeChecksums(scanner.data.file, from: position))
        for next in try likelyEnds(&scanner) where next < limit {
            if try search.isRecord(at: next, &scanner),
                try !CoveredRecords.oneEnds(at: next, in: &scanner)
            {
                return next
            }
        }
        var candidate = position + 8
        while candidate + UInt64(RecordHeader.length) <= limit {
            if try search.isRecord(at: candidate, &scanner) { return candidate }
            candidate += 8
        }
        return nil
    }

    /// Returns the possible ends of the damaged record, from its two length fields.
    ///
    /// Trying these offsets first avoids mistaking the content of a stored file for records.
    private static func likelyEnds(_ scanner: inout RecordScanner) throws(NeedleError) -> [UInt64] {
        guard let header = try scanner.header(at: scanner.position) else { return [] }
        var sizes: [UInt32] = []
        if header.isPlausible {
            sizes.append(try CoveredRecords.shortenedSize(of: header, in: &scanner) ?? header.size)
        }
        if let size = try scanner.sizeByChecksum(at: scanner.position) { sizes.insert(size, at: 0) }
        return sizes.map { scanner.position + scanner.data.length(size: $0) }
    }

    private mutating func isRecord(at offset: UInt64, _ scanner: inout RecordScanner)
        throws(NeedleError) -> Bool
    {
        // The size field alone rules out nearly every offset.
        guard let header = try scanner.header(at: offset), header.isPlausible,
            scanner.data.length(size: header.size) <= scanner.end - offset,
            try hasRightChecksum(offset, header, &scanner),
            case .record(let record) = try scanner.examine(offset)
        else { return false }
        guard Self.isCredible(record, version: scanner.data.version, until: until) else {
            return false
        }
        guard scanner.data.version == 3 else { return true }
        return try !scanner.rejects(record, since: since) && record.fault?.changedByte == nil
            && record.appendedAt >= since
    }

    /// Returns whether a scan that has accepted a record would also find it after a gap.
    ///
    /// A search asks for more evidence, so a writer that leaves a gap must check what follows it.
    static func finds(_ record: ScannedRecord, in data: DataFile) -> Bool {
        let until = RecordScanner(data, from: record.offset, to: record.end).latestTime
        return isCredible(record, version: data.version, until: until)
    }

    /// Returns whether a record that verifies is unlikely to be random bytes.
    private static func isCredible(_ record: ScannedRecord, version: UInt8, until: UInt64) -> Bool {
        guard version == 3 else { return record.header.size > 0 }
        // Accept a future time if checksum and metadata CRC are valid: the clock may have been wrong.
        let isProven = record.metaCRC == .own && record.header.size > 0
        return record.appendedAt >= RecordScanner.earliestTime
            && (isProven || record.appendedAt <= until)
    }

    /// Checks the data checksum of a candidate record cheaply, using cached range checksums.
    private mutating func hasRightChecksum(
        _ offset: UInt64, _ header: RecordHeader, _ scanner: inout RecordScanner
    ) throws(NeedleError) -> Bool {
        guard header.size > 0 else { return true }
        guard let (start, length) = try scanner.dataRange(offset, header) else { return false }
        let footer = offset + UInt64(RecordHeader.length) + UInt64(header.size)
        let found = try readBuffer(scanner.data.file, at: footer, count: 4)
        guard let stored = found.getInteger(at: 0, as: UInt32.self),
            let crc = try checksums.checksum(at: start, length: length)
        else { return false }
        return Record.isRight(stored: stored, for: crc)
    }
}
