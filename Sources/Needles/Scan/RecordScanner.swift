import Bytes
import Model
import Platform

/// A record found by scanning.
struct ScannedRecord {
    let offset: UInt64
    let header: RecordHeader
    /// The length of the whole record in bytes.
    let length: UInt64
    /// The stored checksum of the data.
    var checksum: UInt32 = 0
    /// The checksum that the data has; SeaweedFS may have stored it in a legacy form.
    var dataChecksum: UInt32 = 0
    /// The append time in Unix nanoseconds; 0 in formats before version 3, which do not store it.
    var appendedAt: UInt64
    /// Whether the record deletes its key; any other record of size 0 is an empty file.
    var isDelete = false
    /// Whether the record shows signs of a torn write; they are conclusive only if weed wrote it.
    var isTorn = false
    var metaCRC = MetaCRC.foreign
    /// How a broken metadata CRC differs from the expected value; known only if all four of its
    /// bytes are stored.
    var fault: MetaCRCFault?
    /// Whether the padding has only zeros, as SeaweedFS's Rust server writes it.
    var hasZeroPadding = false
    /// What a broken metadata CRC calls into question; ``RecordCursor`` sets it.
    var doubt: Doubt?
    /// Whether weed is known to have written a metadata CRC that no longer matches.
    var isChanged = false
    var lifetime: Lifetime?
    /// The length of the data; 0 unless the scanner has verified it.
    var dataLength: UInt64 = 0
    /// The check for the file's index entry.
    var check = MetadataCheck.unknown

    /// The meaning of a broken metadata CRC among records whose padding is known.
    enum Doubt {
        /// The header or a field may have changed, or only the padding.
        case metadata
        /// A full metadata CRC shows that several bytes have changed, so this may be any file's
        /// record.
        case key
    }

    var end: UInt64 { offset + length }
}

/// The state of the metadata CRC, which weed stores in a record's padding.
///
/// See ``Record/metaCRC(crc:isDelete:room:)``.
enum MetaCRC: Equatable {
    /// A valid metadata CRC: weed wrote the record, and its header and fields are intact.
    case own
    /// The padding that SeaweedFS writes.
    case foreign
    /// Neither a valid metadata CRC nor SeaweedFS's padding.
    case broken
}

/// Verifies the records of a data file, and collects evidence about those that fail.
///
/// Only ``RecordCursor`` draws conclusions from that evidence, and continues after damage.
struct RecordScanner {
    enum Step {
        case record(ScannedRecord)
        /// The bytes at `position` are not a valid record.
        case damage(reason: String)
        case end
    }

    /// The block checksums of the last data that was longer than the window.
    private(set) var longChecksums = BlockChecksums()

    /// The earliest plausible append time (2011), in Unix nanoseconds.
    static let earliestTime: UInt64 = 1_300_000_000_000_000_000
    /// The latest plausible append time: one day from now.
    ///
    /// If the newest record seen is ahead of the clock, the day counts from that record's time.
    var latestTime: UInt64 {
        max(WallClock.nanoseconds, min(newestTime, Counts.latestTime)) + 86_400_000_000_000
    }
    private var newestTime: UInt64 = 0

    /// The maximum number of torn records to track, which bounds memory use.
    static let rememberedTornRecords = 65_536

    let data: DataFile
    private let version: UInt8
    /// Where the file ends for this scan.
    let end: UInt64
    /// Whether to reject records whose metadata CRC shows a torn write.
    ///
    /// This is safe only if weed or SeaweedFS wrote every record, because another program's padding
    /// would look like a broken metadata CRC.
    var rejectsWrongMetaCRCs: Bool
    /// The offsets of the records rejected as torn.
    private var torn: [UInt64] = []
    /// Where the next record is expected.
    private(set) var position: UInt64
    var window = PositionedBuffer()
    var buffer: ByteBuffer { window.buffer }

    init(
        _ data: DataFile, from position: UInt64, to end: UInt64, rejectsWrongMetaCRCs: Bool = false
    ) {
        self.data = data
        version = data.version
        self.rejectsWrongMetaCRCs = rejectsWrongMetaCRCs
        self.position = position
        self.end = end
    }

    /// Verifies the record at `position` and advances past it.
    ///
    /// On damage, the position does not change.
    mutating func next() throws(NeedleError) -> Step {
        guard position < end else { return .end }
        let step = try examine(position)
        if case .record(let record) = step {
            if try rejects(record) {
                return .damage(reason: "a partially written record")
            }
            if record.fault?.changedByte != nil { return .damage(reason: MetaCRCFault.text) }
            position = record.end
            if record.metaCRC == .own { noteAppend(at: record.appendedAt) }
        }
        return step
    }

    /// Sets the position without verifying the skipped bytes.
    mutating func skip(to offset: UInt64) { position = offset }

    /// Moves past a file without verifying its data, if its size agrees with its other lengths.
    mutating func skipFile() throws(NeedleError) -> Bool {
        guard let header = try header(at: position), header.isPlausible, header.size > 0,
            let (start, length) = try dataRange(position, header),
            data.length(size: header.size) <= end - position
        else { return false }
        let fields = start + length
        let count = Int(position + UInt64(RecordHeader.length) + UInt64(header.size) - fields)
        guard let index = try load(fields, count),
            let bytes = buffer.getSlice(at: index, length: count),
            FieldLayout(bytes.readableBytesSpan)?.length == count
        else { return false }
        position += data.length(size: header.size)
        return true
    }

    /// Clears the list of torn records, and returns those whose headers end at or before `offset`.
    mutating func takeTorn(before offset: UInt64) -> [UInt64] {
        defer { torn = [] }
        return torn.filter { $0 + UInt64(RecordHeader.length) <= offset }
    }

    /// Notes the append time of a record, beyond which ``latestTime`` then lies.
    mutating func noteAppend(at time: UInt64) { newestTime = max(newestTime, time) }

    @inline(__always)
    mutating func header(at offset: UInt64) throws(NeedleError) -> RecordHeader? {
        guard let index = try load(offset, RecordHeader.length) else { return nil }
        return RecordHeader(window.buffer, at: index)
    }

    mutating func examine(_ offset: UInt64) throws(NeedleError) -> Step {
        guard let header = try header(at: offset) else {
            return .damage(reason: "\(end - offset) bytes, less than a header")
        }
        guard header.isPlausible else {
            return .damage(
                reason: header.isZero
                    ? "zeros" : "a negative size, \(Int32(bitPattern: header.size))")
        }
        let length = Record.length(size: header.size, version: version)
        let needed = RecordHeader.length + Int(header.size) + Record.footerLength(version)
        guard UInt64(needed) <= end - offset else {
            return .damage(
                reason: "a record of \(length) bytes, truncated to \(end - offset)")
        }
        // Check this before any distant read, to keep scanning through garbage fast.
        guard let (start, dataLength) = try dataRange(offset, header) else {
            return .damage(reason: "a data size that does not fit size \(header.size)")
        }
        // Otherwise the window would move to the footer, and then back to the data.
        if length <= UInt64(PositionedBuffer.window) { _ = try load(offset, Int(length)) }
        // Long data is read before its footer, so that disks and shards are read in order.
        let early =
            dataLength > UInt64(PositionedBuffer.window)
            ? Result { () throws(NeedleError) in try longChecksum(at: start, length: dataLength) }
            : nil
        guard let footer = try footer(offset, header, dataLength) else {
            return .damage(reason: "no footer")
        }
        guard version < 3 || footer.time != 0 else {
            return .damage(reason: "append time 0")
        }
        let crc: UInt32 =
            if let early { try early.get() } else if header.size > 0 {
                try checksum(at: start, length: dataLength)
            } else { 0 }
        guard header.size == 0 || Record.isRight(stored: footer.checksum, for: crc) else {
            return .damage(reason: "checksum \(hex(footer.checksum)) over data of \(hex(crc))")
        }
        // Deletes have size 0, so a write whose size field was zeroed looks like a delete. Its data
        // then lies where the append time and metadata CRC should be, which makes them invalid.
        if header.size == 0, version == 3, footer.metaCRC != .own,
            footer.metaCRC == .broken || !isPossible(footer.time),
            try sizeByChecksum(at: offset) != nil
        {
            return .damage(reason: "size 0 in a record with data")
        }
        // A later record can have the same checksum: a duplicate, or SeaweedFS's tombstone of this one.
        if footer.hasUnexplainedBytes, let size = try sizeByChecksum(at: offset),
            size != header.size
        {
            return .damage(reason: "size \(header.size) in a record of size \(size)")
        }
        return .record(
            ScannedRecord(
                offset: offset, header: header, length: length, checksum: footer.checksum,
                dataChecksum: crc, appendedAt: footer.time,
                isDelete: header.size == 0 && (footer.metaCRC != .own || footer.isDelete),
                isTorn: footer.isTorn(header, at: offset, endsWithinFile: offset + length <= end),
                metaCRC: footer.metaCRC, fault: footer.fault, hasZeroPadding: footer.hasZeroPadding,
                lifetime: footer.lifetime, dataLength: dataLength,
                check: version == 3 && header.size > 0 ? footer.check : .unknown))
    }

    /// Returns whether a record must be skipped as a torn write, and remembers its offset if so.
    ///
    /// A torn write can zero the low bytes of the append time and the metadata CRC that follows. A
    /// zeroed metadata CRC looks like SeaweedFS's padding, so the tear is detected from the time
    /// instead: the zeroed bytes make it earlier than `since`, the earliest time that the record
    /// can have.
    mutating func rejects(
        _ record: ScannedRecord, since: UInt64 = 0
    ) throws(NeedleError) -> Bool {
        // Before version 3, a metadata CRC cannot be distinguished from SeaweedFS's padding.
        guard rejectsWrongMetaCRCs, version == 3 else { return false }
        let time = record.appendedAt
        // Zeros followed by the end of another record can look like a SeaweedFS delete.
        let isImpossible =
            record.header.size == 0 && record.metaCRC == .foreign
            && (time < RecordScanner.earliestTime || time > latestTime)
        let lost = UInt64(8 * (time.trailingZeroBitCount / 8))
        let isCut = time < since && record.metaCRC == .foreign && time | ((1 << lost) &- 1) >= since
        if !(record.isTorn || isCut || isImpossible), try !hasTornMetadata(record) { return false }
        if torn.count < RecordScanner.rememberedTornRecords { torn.append(record.offset) }
        return true
    }

    /// Returns whether what the metadata CRC covers was changed by a torn write, not by later
    /// corruption.
    private mutating func hasTornMetadata(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        // A short metadata CRC matches up to one in 256 torn records by chance.
        if record.metaCRC == .own, Record.padding(size: record.header.size, version: version) < 4 {
            return try hasLostFields(record)
        }
        guard record.metaCRC == .broken else { return false }
        if try hasLostSector(at: record.offset, size: record.header.size) { return true }
        guard record.fault?.isOneByte != true else { return false }
        return try hasZeroEdge(at: record.offset, length: record.length)
    }

    struct Footer {
        var checksum: UInt32
        var time: UInt64
        var metaCRC: MetaCRC
        var isDelete: Bool
        var fault: MetaCRCFault?
        var hasZeroPadding: Bool
        /// Whether the size covers more than the data and its fields, and no metadata CRC confirms it.
        var hasUnexplainedBytes: Bool
        var lifetime: Lifetime?
        var check: MetadataCheck

        /// Returns whether the record shows signs of a torn write; they are conclusive only if weed
        /// wrote it.
        ///
        /// Zeroed padding alone is not a sign, because SeaweedFS's deletes and small needles have
        /// zeros there too. The cookie or the end of the append time must also be zeroed.
        ///
        /// A write that lost the rest of its header after the cookie's sector looks like a delete.
        func isTorn(_ header: RecordHeader, at offset: UInt64, endsWithinFile: Bool) -> Bool {
            guard header.size == 0 else {
                return metaCRC == .foreign && header.cookie == 0
                    && Record.hasSectorBoundaryAfterCookie(offset)
            }
            if metaCRC == .broken, fault?.isOneByte != true,
                UInt32(truncatingIfNeeded: header.id) == 0,
                Record.hasSectorBoundaryAfterCookie(offset)
            {
                return true
            }
            return !endsWithinFile || (metaCRC == .foreign && UInt32(truncatingIfNeeded: time) == 0)
        }
    }

    /// Reads the checksum and append time of a record, and checks its metadata CRC.
    mutating func footer(
        _ offset: UInt64, _ header: RecordHeader, _ dataLength: UInt64
    ) throws(NeedleError) -> Footer? {
        let headLength = RecordHeader.length + (version >= 2 && header.size > 0 ? 4 : 0)
        guard let headIndex = try load(offset, headLength) else { return nil }
        var crc = window.checksum(at: headIndex, count: headLength)
        // Checksum the size in `header`, not the size on disk: the caller may have corrected a
        // damaged size field.
        let sizeIndex = RecordHeader.length - 4
        if window.number(at: headIndex + sizeIndex, count: 4) != header.size,
            var head = buffer.getSlice(at: headIndex, length: headLength)
        {
            head.setInteger(header.size, at: sizeIndex)
            crc = CRC32C.checksum(head.readableBytesSpan)
        }
        let fields = RecordHeader.length + Int(header.size) - headLength - Int(dataLength)
        let covered = fields + Record.footerLength(version)
        let place = offset + UInt64(headLength) + dataLength
        let room = end - place - UInt64(covered)
        let width = Record.padding(size: header.size, version: version)
        var padding = Int(min(UInt64(width), room))
        var found = try load(place, covered + padding)
        if found == nil {
            // The file ends before `end`: the last record may lack its padding.
            padding = 0
            found = try load(place, covered)
        }
        guard let index = found else { return nil }
        let checksum = UInt32(window.number(at: index + fields, count: 4))
        crc = window.checksum(at: index, count: covered, continuing: crc)
        let time = version == 3 ? window.number(at: index + fields + 4, count: 8) : 0
        let rest = index + covered
        let stored = Padding(bytes: window.number(at: rest, count: padding), count: padding)
        let isDelete =
            header.size == 0
            && stored.begins(with: Record.metaCRC(crc: crc, isDelete: true, room: width))
        // weed never writes a short metadata CRC that equals SeaweedFS's padding. Such a match is
        // therefore chance, and must not vouch for a record whose cookie and padding a tear has
        // zeroed.
        let mayMatchByChance =
            header.cookie == 0 && version == 3 && width < 4 && padding == width
            && stored.begins(with: header.size)
        let isOwn =
            isDelete
            || (!mayMatchByChance
                && stored.begins(with: Record.metaCRC(crc: crc, isDelete: false, room: width)))
        let isForeign = !isOwn && stored.begins(with: header.size)
        var fault: MetaCRCFault?
        if !isOwn, !isForeign, version == 3, padding >= 4 {
            let metaCRC = UInt32(window.number(at: rest, count: 4))
            let faults = (header.size == 0 ? [~crc, crc] : [crc]).compactMap {
                MetaCRCFault(
                    metaCRC: metaCRC, expected: $0, length: headLength + covered, size: header.size)
            }
            fault = faults.first { $0.isOneByte } ?? faults.first
        }
        let fieldBytes = window.buffer.readableBytesSpan.extracting(index..<index + fields)
        return Footer(
            checksum: checksum, time: time, metaCRC: isOwn ? .own : isForeign ? .foreign : .broken,
            isDelete: isDelete, fault: fault, hasZeroPadding: stored.begins(with: 0),
            hasUnexplainedBytes: !isOwn && FieldLayout(fieldBytes)?.length ?? fields < fields,
            lifetime: Lifetime(fields: fieldBytes, appendedAt: time), check: MetadataCheck(crc: crc)
        )
    }

    /// The up to eight bytes that end a record.
    private struct Padding {
        let bytes: UInt64
        let count: Int

        /// Returns whether the bytes are as much as fits of `word`, followed by zeros.
        func begins(with word: UInt32) -> Bool { bytes == (UInt64(word) << 32) >> (64 - 8 * count) }
    }

    /// Returns the location of a record's data, or `nil` if its two length fields disagree.
    @inline(__always)
    mutating func dataRange(
        _ offset: UInt64, _ header: RecordHeader
    ) throws(NeedleError) -> (start: UInt64, length: UInt64)? {
        let start = offset + UInt64(RecordHeader.length)
        guard version >= 2, header.size > 0 else { return (start, UInt64(header.size)) }
        guard let index = try load(start, 4),
            case let length = window.number(at: index, count: 4), length > 0,
            length + 4 < UInt64(header.size),
            UInt64(header.size) - 4 - length <= UInt64(Record.longestFields)
        else { return nil }
        return (start + 4, length)
    }

    /// Returns the checksum of data that reaches past the window, without moving the window.
    private mutating func longChecksum(at start: UInt64, length: UInt64) throws(NeedleError)
        -> UInt32
    {
        let index = window.index(of: start, count: 0) ?? buffer.readableBytes
        let known = min(UInt64(buffer.readableBytes - index), length)
        let loaded = buffer
        var checksums = BlockChecksums()
        checksums.append(loaded.readableBytesSpan.extracting(index..<index + Int(known)))
        try checksums.append(start + known..<start + length, of: data.file)
        longChecksums = checksums
        return checksums.checksum
    }

    private mutating func checksum(at start: UInt64, length: UInt64) throws(NeedleError) -> UInt32 {
        guard let index = try load(start, Int(length))
        else { return try data.checksum(at: start, length: length) }
        return window.checksum(at: index, count: Int(length))
    }

    @inline(__always)
    mutating func load(_ offset: UInt64, _ count: Int) throws(NeedleError) -> Int? {
        // Passing the file costs more than the rest, and the window never reaches past `end`.
        if let index = window.index(of: offset, count: count) { return index }
        return try window.load(data.file, offset, count, end: end)
    }
}
