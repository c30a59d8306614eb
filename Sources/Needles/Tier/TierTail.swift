import Platform
import Bytes
import Model

/// Gets the metadata of a tiered file with one small download.
///
/// The table has the record's header, and the fields follow the data. Their length is not stored with
/// them, so each length is tried until the table's fingerprint confirms one.
struct TierTail: Sendable {
    /// The largest record that is downloaded whole, because a request costs as much as so many bytes.
    static let wholeBytes: UInt64 = 4 << 10
    /// The bytes that hold the fields of most files.
    private static let usualBytes = 256

    private let data: DataFile
    private let row: BaseRow

    /// Returns `nil` unless the record is in the object store, has an intact row, and is not tiny.
    init?(_ key: NeedleKey, _ entry: IndexEntry, in data: DataFile) {
        guard data.isInObjects(entry), data.length(size: entry.size) > Self.wholeBytes,
            let row = data.baseRow(key, entry), !row.isDamaged
        else { return nil }
        self.data = data
        self.row = row
    }

    private var dataStart: UInt64 { row.offset + UInt64(LargeRecord.headLength) }

    /// The data, the fields, the checksum and the append time.
    private var rest: Range<UInt64> {
        let length = RecordHeader.length + Int(row.header.size) + Record.footerLength(data.version)
        return dataStart..<row.offset + UInt64(length)
    }

    /// The range that ``read(loaded:withFront:)`` tries first.
    var range: Range<UInt64> { rest.suffix(Self.usualBytes) }

    /// Returns the needle without its content, or `nil` if the store's bytes do not match the table.
    ///
    /// `loaded` has the bytes of ``range``. `withFront` adds a request for the first bytes of the data.
    func read(loaded: ByteBuffer? = nil, withFront: Bool = false) throws(NeedleError)
        -> StoredNeedle?
    {
        let front = withFront ? try download(rest.prefix(FileBody.frontBytes)) : ByteBuffer()
        let bytes = if let loaded { loaded } else { try download(range) }
        if let needle = needle(endingIn: bytes, front: front) {
            return needle
        }
        let head = try download(dataStart - 4..<dataStart)
        guard let length = head.getInteger(at: 0, as: UInt32.self),
            case let end = rest.dropFirst(max(0, Int(length) - FileBody.backBytes)),
            (1...Record.longestFields + Self.usualBytes).contains(end.count)
        else { return nil }
        return needle(endingIn: try download(end), front: front)
    }

    private func download(_ range: Range<UInt64>) throws(NeedleError) -> ByteBuffer {
        try readBuffer(data.file, at: range.lowerBound, count: range.count)
    }

    private func needle(endingIn bytes: ByteBuffer, front: ByteBuffer) -> StoredNeedle? {
        let footer = bytes.readableBytes - Record.footerLength(data.version)
        guard footer > FileBody.backBytes,
            let stored = bytes.getInteger(at: footer, as: UInt32.self)
        else { return nil }
        for start in FileBody.backBytes..<footer {
            guard
                let fields = bytes.getSlice(at: start, length: footer - start).flatMap({
                    RecordFields($0)
                })
            else { continue }
            let range = rest.dropLast(bytes.readableBytes - start)
            var body = FileBody(
                unread: range, front: front.getSlice(at: 0, length: range.count) ?? front)
            body.back = bytes.getSlice(at: start - FileBody.backBytes, length: FileBody.backBytes)
            for checksum in [stored, RecordChecksum.original(ofLegacy: stored)] {
                let needle = StoredNeedle(
                    header: row.header, body: .file(body), fields: fields, checksum: checksum,
                    appendedAt: row.summary.appendTime)
                if data.summary(of: needle) == row.summary { return needle }
            }
        }
        return nil
    }
}
