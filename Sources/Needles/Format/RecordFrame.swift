import Bytes
import Model
import Platform

/// The header, fields and footer of a record, read without its possibly corrupt data.
struct RecordFrame {
    let header: RecordHeader
    /// The byte range of the data in the file.
    let data: Range<UInt64>
    /// The optional fields, or `nil` if they overrun the record.
    let fields: RecordFields?
    /// The stored checksum of the data.
    let checksum: UInt32
    /// Append time, unix nanoseconds; 0 before version 3.
    let appendedAt: UInt64
    /// Whether the frame matches its metadata CRC in the record's padding.
    let hasMetaCRC: Bool
    /// The check that the frame has as it is stored now.
    let check: MetadataCheck
    /// Whether the record is an ``Envelope``, the stand-in for a damaged or lost file.
    let isEnvelope: Bool

    /// The flags byte that identifies an envelope; other records set this bit only with a TTL flag.
    static let envelopeFlags: UInt8 = 0x40
}

/// Encodes an envelope: a record with a metadata CRC and a deliberately wrong data checksum.
///
/// An envelope stands in for a damaged or lost file, so that reading the file remains an error.
struct Envelope {
    let header: RecordHeader
    /// The bytes before the data.
    let head: ByteBuffer
    private let version: UInt8

    init(key: NeedleKey, cookie: UInt32, dataLength: UInt32, version: UInt8) {
        var header = RecordHeader(buffer: key, size: dataLength + (version >= 2 ? 5 : 0))
        header.cookie = cookie
        var head = ByteBuffer()
        head.writeMultipleIntegers(cookie, key, header.size)
        if version >= 2 { head.writeInteger(dataLength) }
        self.header = header
        self.head = head
        self.version = version
    }

    /// Returns the bytes after the data.
    func trailer(dataChecksum right: UInt32, time: UInt64) -> ByteBuffer {
        var wrong = ~right
        while Record.isRight(stored: wrong, for: right) { wrong &+= 1 }
        var trailer = ByteBuffer()
        if version >= 2 { trailer.writeInteger(RecordFrame.envelopeFlags) }
        trailer.writeInteger(wrong)
        if version == 3 { trailer.writeInteger(time) }
        let crc = CRC32C.checksum(
            trailer.readableBytesSpan, continuing: CRC32C.checksum(head.readableBytesSpan))
        trailer.writeBytes(
            DataFile.padding(crc: crc, room: Record.padding(size: header.size, version: version)))
        return trailer
    }
}

extension DataFile {
    /// Reads the frame at `offset`, or returns `nil` if it has no data or inconsistent sizes.
    ///
    /// Pass the `size` from the index to override the size in the header.
    func frame(at offset: UInt64, size: UInt32? = nil) throws(NeedleError) -> RecordFrame? {
        let headLength = RecordHeader.length + (version >= 2 ? 4 : 0)
        var head = try readBuffer(file, at: offset, count: headLength)
        if let size { head.setInteger(size, at: head.readerIndex + RecordHeader.length - 4) }
        guard let header = RecordHeader(head, at: 0), header.isPlausible, header.size > 0,
            let dataLength = head.getInteger(at: headLength - 4, as: UInt32.self), dataLength > 0
        else { return nil }
        let fields = RecordHeader.length + Int(header.size) - headLength - Int(dataLength)
        guard (0...Record.longestFields).contains(fields) else { return nil }
        let start = offset + UInt64(headLength)
        let covered = fields + Record.footerLength(version)
        let room = Record.padding(size: header.size, version: version)
        let rest = try readBuffer(file, at: start + UInt64(dataLength), count: covered + room)
        guard let part = rest.getSlice(at: 0, length: covered),
            let checksum = rest.getInteger(at: fields, as: UInt32.self)
        else { return nil }
        let crc = CRC32C.checksum(
            part.readableBytesSpan, continuing: CRC32C.checksum(head.readableBytesSpan))
        let hasMetaCRC = rest.readableBytesView.dropFirst(covered)
            .elementsEqual(DataFile.padding(crc: crc, room: room))
        return RecordFrame(
            header: header, data: start..<start + UInt64(dataLength),
            fields: rest.getSlice(at: 0, length: fields).flatMap { RecordFields($0) },
            checksum: checksum,
            appendedAt: version == 3 ? rest.getInteger(at: fields + 4, as: UInt64.self) ?? 0 : 0,
            hasMetaCRC: hasMetaCRC, check: MetadataCheck(crc: crc),
            isEnvelope: hasMetaCRC && fields == 1
                && rest.getInteger(at: 0, as: UInt8.self) == RecordFrame.envelopeFlags)
    }

    fileprivate static func padding(crc: UInt32, room: Int) -> [UInt8] {
        let metaCRC = Record.metaCRC(crc: crc, isDelete: false, room: room)
        return (0..<room).map { $0 < 4 ? UInt8(truncatingIfNeeded: metaCRC >> (24 - 8 * $0)) : 0 }
    }

    /// Returns whether a record's short metadata CRC would match if one bit of its key were flipped.
    func mayHaveChangedKey(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        var head = try readBuffer(file, at: record.offset, count: LargeRecord.headLength)
        let start = record.offset + UInt64(LargeRecord.headLength) + record.dataLength
        var padding = try readBuffer(file, at: start, count: Int(record.end - start))
        let room = Record.padding(size: record.header.size, version: version)
        guard let rest = padding.readSlice(length: max(0, padding.readableBytes - room)) else {
            return true
        }
        return (0..<64).contains { (bit: NeedleKey) in
            head.setInteger(record.header.id ^ 1 << bit, at: 4)
            let crc = CRC32C.checksum(
                rest.readableBytesSpan, continuing: CRC32C.checksum(head.readableBytesSpan))
            return padding.readableBytesView.elementsEqual(Self.padding(crc: crc, room: room))
        }
    }

    /// Returns whether corruption could have flipped exactly `bits` in the record's stored cookie.
    func isCookieDamaged(_ entry: IndexEntry, by bits: UInt32) -> Bool {
        if let fault = try? metaCRCFault(entry) { return fault.cookieChange == bits }
        // An envelope copies its cookie from a damaged header, so any bit may be wrong. So may any
        // bit of a record whose short metadata CRC cannot locate the damage.
        guard let frame = try? frame(at: entry.offset) else { return false }
        return frame.isEnvelope || frame.check.contradicts(entry.check)
    }

    /// Returns the frame of a damaged record if its metadata CRC confirms the key and size.
    func verifiedFrame(of key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> RecordFrame? {
        guard let frame = try frame(at: entry.offset), frame.hasMetaCRC, frame.header.id == key,
            frame.header.size == entry.size, !frame.check.contradicts(entry.check)
        else { return nil }
        // A short metadata CRC may match by chance, so the index has the last word.
        if Record.padding(size: entry.size, version: version) < 4, !frame.isEnvelope,
            let indexed = entry.summary, indexed.fingerprint != KeyState.unknownFingerprint,
            try summary(of: frame) != indexed
        {
            return nil
        }
        return frame
    }

    /// Writes an envelope at `offset` for a damaged file whose own header or metadata CRC cannot be
    /// trusted.
    ///
    /// The envelope's data is the damaged record, so no byte is discarded. Reads fail on its wrong
    /// checksum, but an index rebuild still finds the key.
    func appendEnvelope(
        for key: NeedleKey, _ entry: IndexEntry, in source: DataFile, at offset: UInt64,
        time: UInt64
    ) throws(NeedleError) -> ScannedRecord {
        let available = try disk { () throws(DiskError) in try source.file.length() }
        let wanted = min(source.length(size: entry.size), (Record.largestSize - 8) & ~7)
        let there = min(wanted, available - min(entry.offset, available)) & ~7
        // A record without data would be read as a delete.
        let filler = [UInt8](repeating: 0, count: there == 0 ? 8 : 0)
        let dataLength = there + UInt64(filler.count)
        let envelope = Envelope(
            key: key, cookie: try source.header(at: entry.offset)?.cookie ?? 0,
            dataLength: UInt32(dataLength), version: version)
        let header = envelope.header
        let head = envelope.head
        let start = offset + UInt64(head.readableBytes)
        try disk { () throws(DiskError) in
            try file.write(head.readableBytesSpan, at: offset)
            if there > 0 {
                try file.copy(from: source, at: entry.offset, to: start, length: there)
            } else {
                try unsafe file.write(filler.span.bytes, at: start)
            }
        }
        let trailer = envelope.trailer(
            dataChecksum: try checksum(at: start, length: dataLength), time: time)
        try disk { () throws(DiskError) in
            try file.write(trailer.readableBytesSpan, at: start + dataLength)
        }
        return ScannedRecord(
            offset: offset, header: header, length: length(size: header.size), appendedAt: time)
    }

    /// Writes a delete record at `offset`, and returns it.
    func appendDelete(
        of key: NeedleKey, cookie: UInt32, at offset: UInt64, time: UInt64
    ) throws(NeedleError) -> ScannedRecord {
        var buffer = ByteBuffer()
        Record.encodeDelete(key: key, cookie: cookie, version: version, now: time, into: &buffer)
        try disk { () throws(DiskError) in try file.write(buffer.readableBytesSpan, at: offset) }
        return ScannedRecord(
            offset: offset, header: RecordHeader(buffer: key, size: 0), length: length(size: 0),
            appendedAt: time, isDelete: true)
    }
}
