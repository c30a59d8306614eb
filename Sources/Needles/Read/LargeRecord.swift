import Bytes
import Model
import Platform

/// Everything of a large record but its data: the bytes before it, and those after it.
struct LargeRecord: Sendable {
    /// The length of the header and of the data's length.
    static let headLength = RecordHeader.length + 4

    let offset: UInt64
    let header: RecordHeader
    /// Where the data lies in the file.
    let range: Range<UInt64>
    /// The stored checksum of the data, which SeaweedFS may have written in a legacy form.
    let storedChecksum: UInt32
    let appendedAt: UInt64
    /// Whether the padding shows that weed has written the record, and so the true checksum.
    let isOwn: Bool
    private let fields: RecordFields
    private let metaCRC: MetaCRCFault.Check

    /// Reads and checks the two parts; returns `nil` if `read` does.
    init?(
        _ id: NeedleKey, _ entry: IndexEntry, in data: DataFile,
        read: (_ offset: UInt64, _ count: Int) throws(NeedleError) -> ByteBuffer?
    ) throws(NeedleError) {
        func damage(expected: String, found: String) -> NeedleError {
            .damaged(data.volume, offset: entry.offset, expected: expected, found: found)
        }
        guard let head = try read(entry.offset, Self.headLength) else { return nil }
        guard let header = RecordHeader(head, at: 0), header.id == id, header.size == entry.size,
            let dataLength = head.getInteger(at: RecordHeader.length, as: UInt32.self),
            dataLength > 0, UInt64(dataLength) + 4 <= UInt64(entry.size),
            Int(entry.size) - 4 - Int(dataLength) <= Record.longestFields
        else {
            throw damage(
                expected: "needle \(hex(id)) of size \(entry.size)", found: "another header")
        }
        let start = entry.offset + UInt64(Self.headLength)
        let fieldsLength = Int(entry.size) - 4 - Int(dataLength)
        let restLength = Int(data.length(size: entry.size)) - Self.headLength - Int(dataLength)
        guard let rest = try read(start + UInt64(dataLength), restLength) else { return nil }
        guard let fields = RecordFields(rest.getSlice(at: 0, length: fieldsLength) ?? ByteBuffer()),
            let stored = rest.getInteger(at: fieldsLength, as: UInt32.self)
        else {
            throw damage(
                expected: "fields that fit size \(entry.size)", found: "fields that run past it")
        }
        // The last record may lack its padding.
        let isWhole = rest.readableBytes == restLength
        metaCRC =
            isWhole
            ? MetaCRCFault.check(
                head: head.readableBytesSpan, rest: rest.readableBytesSpan, size: entry.size,
                indexed: entry.check, version: data.version)
            : .unknown
        guard !metaCRC.provesDamage else {
            throw damage(expected: "needle \(hex(id))", found: MetaCRCFault.text)
        }
        if case .confirmed = metaCRC {
            isOwn = true
        } else {
            isOwn = isWhole && data.version == 3 && Self.hasOneByteCRC(head, rest, size: entry.size)
        }
        offset = entry.offset
        self.header = header
        self.fields = fields
        range = start..<start + UInt64(dataLength)
        storedChecksum = stored
        appendedAt =
            data.version == 3 ? rest.getInteger(at: fieldsLength + 4, as: UInt64.self) ?? 0 : 0
    }

    /// Returns whether the only byte of padding is the metadata CRC's, and cannot be SeaweedFS's.
    private static func hasOneByteCRC(_ head: ByteBuffer, _ rest: ByteBuffer, size: UInt32) -> Bool
    {
        let covered = rest.readableBytes - 1
        guard Record.padding(size: size, version: 3) == 1,
            let stored = rest.getInteger(at: covered, as: UInt8.self), stored != size >> 24
        else { return false }
        let crc = CRC32C.checksum(
            rest.readableBytesSpan.extracting(0..<covered),
            continuing: CRC32C.checksum(head.readableBytesSpan))
        return stored == Record.metaCRC(crc: crc, isDelete: false, room: 1) >> 24
    }

    /// Returns whether the row was computed from this record's data.
    func matches(_ row: BlockRow) -> Bool {
        row.size == header.size && row.appendedAt == appendedAt
            && row.checksums.length == range.count
            && Record.isRight(stored: storedChecksum, for: row.checksums.checksum)
    }

    func needle(with body: FileBody, checksum: UInt32) -> StoredNeedle {
        StoredNeedle(
            header: header, body: .file(body), fields: fields, checksum: checksum,
            appendedAt: appendedAt,
            metaCRC: metaCRC)
    }
}
