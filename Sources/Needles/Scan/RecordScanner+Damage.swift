import Bytes
import Model
import Platform

/// A record that fails verification, but whose key and length could be reconstructed.
struct DamagedRecord {
    let offset: UInt64
    /// The reconstructed header.
    let header: RecordHeader
    let length: UInt64
    /// How the key and length were established.
    let evidence: Evidence
    /// Whether the record deletes its key.
    var isDelete: Bool
    /// Whether the metadata CRC matches the reconstructed
    /// header.
    var isKeyConfirmed: Bool
    /// Whether the metadata CRC is wrong even with the corrected size, so this may be any file's
    /// record.
    var isKeyInDoubt = false
    /// The header and fields, if they match the metadata CRC as they are stored, and only the data
    /// is wrong.
    var verifiedFrame: RecordFrame?

    enum Evidence {
        /// The metadata CRC confirms the header.
        case metaCRC
        /// The data's checksum or the footer confirms the length.
        case length
        /// The only evidence is that record size and data size are consistent.
        case header
    }

    var end: UInt64 { offset + length }

    /// The form in which an index takes the record, so that reading its file is an error.
    var indexed: ScannedRecord {
        ScannedRecord(
            offset: offset, header: header, length: length, appendedAt: 0, isDelete: isDelete)
    }

    func file(in volume: VolumeID) -> FileID {
        FileID(volume: volume, key: header.id, cookie: header.cookie)
    }
}

extension RecordScanner {
    /// Identifies the damaged record at `position`; `nil` if it is unrecognizable or truncated.
    mutating func identify() throws(NeedleError) -> DamagedRecord? {
        guard let stored = try header(at: position), stored.id != 0 || stored.cookie != 0 else {
            return nil
        }
        guard data.version >= 2 else {
            // Version 1 has no second length to compare, so only a full metadata CRC is evidence.
            let hasRoom = Record.padding(size: stored.size, version: data.version) >= 4
            return hasRoom && fits(stored) ? try verifiedWithData() : nil
        }
        if let record = try verifiedWithoutData(stored) { return record }
        var header = stored
        if let size = try sizeByChecksum(at: position) { header.size = size }
        if header.size > 0, fits(header), let (_, length) = try dataRange(position, header),
            let footer = try footer(position, header, length)
        {
            if header.size != stored.size {
                var record = damaged(header, .length)
                record.isKeyConfirmed = footer.metaCRC == .own
                record.isKeyInDoubt = footer.fault != nil
                return record
            }
            if footer.metaCRC == .own { return try verifiedWithData() ?? damaged(header, .metaCRC) }
            if let fault = footer.fault, fault.changedByte != nil {
                return damaged(fault.corrected(header), .metaCRC)
            }
            if let size = try CoveredRecords.shortenedSize(of: header, in: &self) {
                header.size = size
                return damaged(header, .length)
            }
            return damaged(header, isPossible(footer.time) ? .length : .header)
        }
        if header.size > 0, fits(header), try hasChangedDataSize(header) {
            return damaged(header, .length)
        }
        return try unverifiedWithoutData(stored)
    }

    /// Whether the file ends inside the record at the position.
    mutating func isCutShort() throws(NeedleError) -> Bool {
        guard end - position >= data.length(size: 0), let header = try header(at: position) else {
            return true
        }
        guard header.isPlausible, !fits(header) else { return false }
        return try dataRange(position, header) != nil
    }

    /// Returns whether a record with this header at the position would end within the file.
    func fits(_ header: RecordHeader) -> Bool {
        header.isPlausible && data.length(size: header.size) <= end - position
    }

    private func damaged(_ header: RecordHeader, _ evidence: DamagedRecord.Evidence)
        -> DamagedRecord
    {
        DamagedRecord(
            offset: position, header: header, length: data.length(size: header.size),
            evidence: evidence, isDelete: header.size == 0, isKeyConfirmed: evidence == .metaCRC)
    }

    /// Recognizes a record of which only the data is corrupt.
    private func verifiedWithData() throws(NeedleError) -> DamagedRecord? {
        guard let frame = try data.frame(at: position), frame.hasMetaCRC else { return nil }
        var record = damaged(frame.header, .metaCRC)
        record.verifiedFrame = frame
        return record
    }

    func isPossible(_ time: UInt64) -> Bool {
        time >= RecordScanner.earliestTime && time <= latestTime
    }

    /// Recognizes a tombstone or empty file by its metadata CRC, even though its size field or one
    /// other byte is corrupt.
    private mutating func verifiedWithoutData(
        _ stored: RecordHeader
    ) throws(NeedleError) -> DamagedRecord? {
        let covered = RecordHeader.length + Record.footerLength(3)
        guard data.version == 3, let index = try load(position, covered + 4),
            var bytes = buffer.getSlice(at: index, length: covered),
            let metaCRC = buffer.getInteger(at: index + covered, as: UInt32.self)
        else { return nil }
        bytes.setInteger(UInt32(0), at: bytes.readerIndex + RecordHeader.length - 4)
        let crc = CRC32C.checksum(bytes.readableBytesSpan)
        for isDelete in [true, false] {
            var header = stored
            header.size = 0
            let expected = Record.metaCRC(crc: crc, isDelete: isDelete, room: 4)
            if metaCRC != expected {
                guard stored.size == 0,
                    let fault = MetaCRCFault(
                        metaCRC: metaCRC, expected: expected, length: covered, size: 0),
                    fault.changedByte != nil
                else { continue }
                header = fault.corrected(header)
            }
            var record = damaged(header, .metaCRC)
            record.isDelete = isDelete
            return record
        }
        return nil
    }

    /// Recognizes a SeaweedFS tombstone whose size field is corrupt.
    ///
    /// SeaweedFS writes no metadata CRC, so the evidence is a plausible append time followed by
    /// zero padding.
    private mutating func unverifiedWithoutData(
        _ stored: RecordHeader
    ) throws(NeedleError) -> DamagedRecord? {
        guard data.version == 3, stored.size > 0, let index = try load(position + 20, 12),
            let time = buffer.getInteger(at: index, as: UInt64.self),
            isPossible(time), buffer.getInteger(at: index + 8, as: UInt32.self) == 0
        else { return nil }
        var header = stored
        header.size = 0
        let record = damaged(header, .length)
        guard record.end < end else { return record }
        guard case .record = try examine(record.end) else { return nil }
        return record
    }

    /// Recomputes the size in the header of the record at `offset`, from the lengths of its data
    /// and metadata.
    ///
    /// Returns `nil` unless the data checksum confirms the result.
    mutating func sizeByChecksum(at offset: UInt64) throws(NeedleError) -> UInt32? {
        let start = offset + UInt64(RecordHeader.length) + 4
        guard data.version >= 2, let index = try load(start - 4, 4),
            let length = buffer.getInteger(at: index, as: UInt32.self), length > 0,
            start + UInt64(length) < end
        else { return nil }
        let place = start + UInt64(length)
        let count = Int(min(UInt64(Record.longestFields + 12), end - place))
        guard let found = try load(place, count),
            let fields = RecordFields(buffer.getSlice(at: found, length: count) ?? ByteBuffer()),
            let stored = buffer.getInteger(at: found + fields.length, as: UInt32.self)
        else { return nil }
        let size = UInt64(length) + 4 + UInt64(fields.length)
        let time = buffer.getInteger(at: found + fields.length + 4, as: UInt64.self) ?? 0
        // A garbage length can be gigabytes, so run the cheap checks before reading the data.
        guard size <= Record.largestSize,
            data.version < 3 || (RecordScanner.earliestTime..<1 << 62).contains(time),
            Record.isRight(
                stored: stored, for: try data.checksum(at: start, length: UInt64(length)))
        else { return nil }
        return UInt32(size)
    }

    /// Returns whether correcting one byte of the data size makes the data match its checksum.
    private mutating func hasChangedDataSize(_ header: RecordHeader) throws(NeedleError) -> Bool {
        let start = position + UInt64(RecordHeader.length) + 4
        guard let index = try load(start - 4, 4),
            let length = buffer.getInteger(at: index, as: UInt32.self),
            let footer = try load(start - 4 + UInt64(header.size), 4),
            let stored = buffer.getInteger(at: footer, as: UInt32.self)
        else { return false }
        var checksums = RangeChecksums(data.file, from: start)
        for shift in stride(from: UInt32(0), to: 32, by: 8) {
            for bits in UInt32(1)...255 {
                let candidate = UInt64(length ^ bits << shift)
                let fields = Int(header.size) - 4 - Int(candidate)
                guard candidate > 0, (1...Record.longestFields).contains(fields),
                    let crc = try checksums.checksum(at: start, length: candidate)
                else { continue }
                if Record.isRight(stored: stored, for: crc) { return true }
            }
        }
        return false
    }

    /// Returns whether a record has a zeroed part that a power failure could have left unwritten.
    ///
    /// A power failure loses whole sectors. The record's header, data and trailing metadata may
    /// have been written separately, so where they share a sector, each is checked on its own.
    mutating func hasLostSector(at offset: UInt64, size: UInt32) throws(NeedleError) -> Bool {
        let recordEnd = offset + data.length(size: size)
        var cuts: [UInt64] = []
        if size > 0, let index = try load(offset + UInt64(RecordHeader.length), 4),
            let length = buffer.getInteger(at: index, as: UInt32.self)
        {
            let start = offset + UInt64(RecordHeader.length) + 4
            cuts = [start, start + UInt64(length)]
        }
        var start = offset
        var hasZerosInData = false
        while start < recordEnd {
            let sectorEnd = (start / Record.sector + 1) * Record.sector
            let stop = min(sectorEnd, recordEnd, cuts.first { $0 > start } ?? .max)
            if try isZero(start..<stop) {
                guard cuts.count == 2, start >= cuts[0], stop <= cuts[1] else { return true }
                hasZerosInData = true
            }
            start = stop
        }
        guard hasZerosInData else { return false }
        let footer = offset + UInt64(RecordHeader.length) + UInt64(size)
        return try !zerosWereWritten(in: cuts[0]..<cuts[1], checksumAt: footer)
    }

    /// Returns whether the fields after a record's data are zeros up to the end of a sector.
    ///
    /// Intact fields never are: the flags are zero only if no field follows, and the only field
    /// that can fill a sector is JSON.
    mutating func hasLostFields(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        guard let (dataStart, length) = try dataRange(record.offset, record.header) else {
            return false
        }
        let footer = record.offset + UInt64(RecordHeader.length) + UInt64(record.header.size)
        var start = dataStart + length
        guard footer - start > 1 else { return false }
        while start < footer {
            let stop = (start / Record.sector + 1) * Record.sector
            if stop < record.end, try isZero(start..<stop) { return true }
            start = stop
        }
        return false
    }

    /// The maximum data length that is searched for a flipped bit.
    ///
    /// The limit keeps errors rare: torn data of n bits is mistaken for a single flipped bit with a
    /// probability of n / 2^32.
    private static let longestSearchedData = 4 << 20

    /// Returns whether the all-zero sectors in a record's data are file content rather than lost
    /// writes.
    ///
    /// The zeros count as content if the data matches its checksum, or would match after correcting
    /// one byte outside those sectors.
    private mutating func zerosWereWritten(
        in range: Range<UInt64>, checksumAt footer: UInt64
    ) throws(NeedleError) -> Bool {
        guard range.upperBound <= footer, let index = try load(footer, 4),
            let stored = buffer.getInteger(at: index, as: UInt32.self)
        else { return false }
        let crc = try data.checksum(at: range.lowerBound, length: UInt64(range.count))
        if Record.isRight(stored: stored, for: crc) { return true }
        guard range.count <= RecordScanner.longestSearchedData,
            let fault = MetaCRCFault(metaCRC: stored, expected: crc, length: range.count, size: 0),
            let changed = fault.changedByte
        else { return false }
        // The changed byte may have been the only nonzero byte of a lost sector.
        let sector = (range.lowerBound + UInt64(changed.index)) / Record.sector * Record.sector
        return try !isZero((sector..<sector + Record.sector).clamped(to: range))
    }

    /// Returns whether an identified damaged record may be torn, that is, partly written before a
    /// crash.
    mutating func mayBeTorn(_ record: DamagedRecord) throws(NeedleError) -> Bool {
        if try hasLostSector(at: record.offset, size: record.header.size) { return true }
        guard record.evidence != .metaCRC, try hasZeroEdge(at: record.offset, length: record.length)
        else { return false }
        return try data.isZero(from: record.end, to: end)
    }

    /// Returns whether the bytes at `position` may be a torn record that is beyond recognition.
    ///
    /// A torn write leaves zeros or a truncated file, but never wrong nonzero bytes.
    mutating func mayBeTornFragment() throws(NeedleError) -> Bool {
        if try isCutShort() { return true }
        if case .record = try examine(position) { return true }
        for word in stride(from: position, to: position + data.length(size: 0), by: 8) {
            guard try !isZero(word..<word + 8) else { return true }
        }
        return false
    }

    /// Returns whether a record begins or ends with eight zeros, a sign of an interrupted write.
    mutating func hasZeroEdge(at offset: UInt64, length: UInt64) throws(NeedleError) -> Bool {
        if try isZero(offset..<offset + 8) { return true }
        return try isZero(offset + length - 8..<offset + length)
    }

    /// Whether there are only zeros in a range, or the file ends inside it.
    private mutating func isZero(_ range: Range<UInt64>) throws(NeedleError) -> Bool {
        guard let index = try load(range.lowerBound, range.count),
            let bytes = buffer.getSlice(at: index, length: range.count)
        else { return true }
        return bytes.readableBytesView.isAllZero
    }
}
