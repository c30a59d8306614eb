import Bytes
import Model
import Platform

/// Reads SeaweedFS's `.idx` file, an append-only list of index entries.
///
/// Each entry (`Row`) holds a key, an offset and a size. Its width is 16 bytes with 4-byte offsets,
/// and 17 bytes with 5-byte offsets. See "index rows" in `docs/internals/format.md`.
struct LegacyIndex {
    typealias Row = IndexRow

    /// The read size in bytes.
    static let piece = 1 << 20

    let file: any DiskFile
    let width: Int
    /// The number of complete entries.
    let rows: UInt64
    /// The length of a partial entry at the end of the file.
    let tornBytes: Int

    /// Opens `path`, and detects the entry width by matching entries against the data file.
    ///
    /// `declared` is the offset size that the volume's `.vif` file states, 4 or 5. It is used if
    /// both widths match equally well. Returns `nil` if the file does not exist or the width cannot
    /// be determined.
    init?(
        opening path: String, on disk: any Disk, data: DataFile, declared: Int?
    ) throws(NeedleError) {
        // SeaweedFS cannot open a thin replica, so an `.idx` beside one belongs to another file.
        guard data.thin == nil, disk.exists(path) else { return nil }
        do {
            file = try disk.open(path, .read)
            let length = try file.length()
            let width = try LegacyIndex.width(
                file, length: length, data: data, declared: declared.map { $0 + 12 })
            guard let width else { return nil }
            self.width = width
            rows = length / UInt64(width)
            tornBytes = Int(length % UInt64(width))
        } catch let error as DiskError {
            throw NeedleError(error)
        } catch let error as NeedleError {
            throw error
        } catch {
            throw .io("\(error)")
        }
    }

    /// Opens an index that was received together with a data file of `length` bytes.
    ///
    /// Matching entries against records is only a fallback here, because those records
    /// may be damaged. If exactly one entry width yields only offsets below `length`, that width is
    /// used. Returns `nil` if the width cannot be determined, or the index is unexpectedly empty.
    init?(received file: any DiskFile, data: DataFile, length: UInt64, mayBeEmpty: Bool = false)
        throws(NeedleError)
    {
        let bytes = try disk { () throws(DiskError) in try file.length() }
        guard bytes > 0 || mayBeEmpty else { return nil }
        var fitting: [Int] = []
        for width in [16, 17] where bytes % UInt64(width) == 0 {
            var fits = true
            try LegacyIndex(file, bytes: bytes, width: width).forEachRow {
                (row) throws(NeedleError) in
                if row.offset >= length { fits = false }
            }
            if fits { fitting.append(width) }
        }
        let width =
            try fitting.count == 1
            ? fitting[0]
            : LegacyIndex.width(file, length: bytes, data: data, declared: fitting.first)
        guard let width else { return nil }
        self.init(file, bytes: bytes, width: width)
    }

    private init(_ file: any DiskFile, bytes: UInt64, width: Int) {
        self.file = file
        self.width = width
        rows = bytes / UInt64(width)
        tornBytes = Int(bytes % UInt64(width))
    }

    private static func width(
        _ file: any DiskFile, length: UInt64, data: DataFile, declared: Int?
    ) throws(NeedleError) -> Int? {
        if length == 0 { return declared ?? 17 }
        var candidates: [Int] = [17, 16]
        if let declared, candidates.contains(declared) {
            candidates = [declared] + candidates.filter { $0 != declared }
        }
        // Choose the width with which the most entries point to their record.
        var scores = candidates.map { (width: $0, matches: 0, lowOffsets: 0) }
        // A sample begins with an entry of either width. The first records may be damaged, so ever
        // more distant samples are read until one decides.
        let sampleBytes: UInt64 = 16 * 17
        var start: UInt64 = 0
        while start < length, scores[0].matches == scores[1].matches {
            let sample = try readBuffer(
                file, at: start, count: Int(min(length - start, sampleBytes)))
            for (index, width) in candidates.enumerated() {
                for row in 0..<min(16, sample.readableBytes / width) {
                    guard let row = Row(sample.readableBytesSpan, at: row * width, width: width)
                    else { continue }
                    if row.offset <= data.superBlock.firstRecord { scores[index].lowOffsets += 1 }
                    if try matches(row, data) { scores[index].matches += 1 }
                }
            }
            start = max(2 * start, sampleBytes)
        }
        if let best = scores.filter({ $0.matches > 0 }).max(by: { $0.matches < $1.matches }) {
            return best.width
        }
        // All records are lost. An index then still names the first record, which random bytes do
        // not. The wrong width gives more low offsets, because it reads them from the keys' zeros.
        let plausible = scores.filter { $0.lowOffsets > 0 && length % UInt64($0.width) == 0 }
        return declared ?? plausible.min { $0.lowOffsets < $1.lowOffsets }?.width
    }

    /// Returns whether an entry points to a record with its key and size.
    private static func matches(_ row: Row, _ data: DataFile) throws(NeedleError) -> Bool {
        guard row.offset >= data.superBlock.firstRecord, row.key != 0,
            let header = try data.header(at: row.offset)
        else { return false }
        return header.id == row.key && (row.size == -1 || header.size == row.size)
    }

    /// Calls `body` for every entry in file order.
    func forEachRow(_ body: (Row) throws(NeedleError) -> Void) throws(NeedleError) {
        let perPiece = LegacyIndex.piece / width
        var next: UInt64 = 0
        while next < rows {
            let count = Int(min(UInt64(perPiece), rows - next))
            let buffer = try readBuffer(file, at: next * UInt64(width), count: count * width)
            for index in 0..<count {
                guard let row = Row(buffer.readableBytesSpan, at: index * width, width: width)
                else {
                    return
                }
                try body(row)
            }
            next += UInt64(count)
        }
    }

    /// Appends an entry of `width` bytes, 16 or 17, to a buffer.
    static func append(_ row: Row, width: Int, to buffer: inout ByteBuffer) {
        buffer.writeInteger(row.key)
        buffer.writeInteger(UInt32(truncatingIfNeeded: row.offset >> 3))
        if width == 17 { buffer.writeInteger(UInt8(truncatingIfNeeded: row.offset >> 35)) }
        buffer.writeInteger(row.size)
    }
}
