import Bytes
import Model
import Platform

/// Searches for the first valid record after damage of unknown length.
///
/// Random bytes can look like a record without data, so a candidate also needs a plausible append
/// time: not before ``since``, and not in the future.
struct RecordSearch {
    /// The earliest append time that a candidate may have.
    private let since: UInt64
    /// The latest append time that a candidate may have, unless its checksums prove it real.
    private let until: UInt64
    private var checksums: RangeChecksums

    /// Returns the offset of the first valid record after the damage at the scanner's position.
    ///
    /// Returns `nil` if none begins within `distance` bytes. The search first tries the offsets at
    /// which the damaged record probably ends, and then every aligned offset.
    static func offset(after scanner: inout RecordScanner, since: UInt64, distance: UInt64)
        throws(NeedleError) -> UInt64?
    {
        let position = scanner.position
        let limit = position + min(distance, scanner.end - position)
        scanner.noteAppend(at: since)
        var search = RecordSearch(
            since: since, until: scanner.latestTime,
            checksums: RangeChecksums(scanner.data.file, from: position))
        for next in try likelyEnds(&scanner) where next < limit {
            // A damaged size can lead to the end of a later record, and would hide those before it.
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
        // A size that the data's checksum confirms is more reliable than the header's, so it goes first.
        if let size = try scanner.sizeByChecksum(at: scanner.position) { sizes.insert(size, at: 0) }
        return sizes.map { scanner.position + scanner.data.length(size: $0) }
    }

    /// Returns whether an intact record with a plausible append time begins at `offset`.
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
        // The remaining checks need an append time, which only format version 3 stores.
        guard scanner.data.version == 3 else { return true }
        if try scanner.rejects(record, since: since) { return false }
        return record.fault?.changedByte == nil && record.appendedAt >= since
    }

    /// Returns whether a search would find `record` if damage came before it.
    ///
    /// A search needs more evidence than a scan that arrives from the previous record. Code that
    /// copies damage into a data file therefore asks this about the record that follows the damage.
    static func finds(_ record: ScannedRecord, in data: DataFile) -> Bool {
        let until = RecordScanner(data, from: record.offset, to: record.end).latestTime
        return isCredible(record, version: data.version, until: until)
    }

    /// Returns whether a record that verifies is unlikely to be random bytes.
    private static func isCredible(_ record: ScannedRecord, version: UInt8, until: UInt64) -> Bool {
        // Without an append time, the only evidence is the checksum of the record's data.
        guard version == 3 else { return record.header.size > 0 }
        // A record with valid data and a valid metadata CRC is real even if its time lies in the
        // future, because the clock may have been wrong when it was written.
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
