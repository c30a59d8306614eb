internal import Bytes
internal import Model
internal import Synchronization

/// The index of a volume as the original writes it, made piece by piece from ours.
///
/// It has a row for every needle that was ever written, and one for each that was replaced or
/// deleted, as the volume's counts have it; where the index has forgotten them, rows without effect
/// stand for them. So its length tells whether the volume was changed. Rows are in the order of keys,
/// as after a compaction of the original. The last one names the last record: by it the original
/// sees that nothing is missing.
///
/// Between two pieces nothing is held open.
public struct LegacyIndexRows: Sendable {
    /// Bytes of all rows.
    public let length: UInt64

    /// Entries of the index that are read at once.
    private let entriesPerPiece: Int
    private let volume: Volume
    private let generation: Volume.Generation
    /// Where the data file ended when this began.
    private let end: UInt64
    private let width: Int
    /// Needles that are not in the index yet, ascending by key.
    private let recent: [(key: NeedleKey, entry: IndexEntry)]
    private var nextRecent = 0
    /// Where to go on in the index; `nil` behind its last entry.
    private var nextKey: NeedleKey? = 0
    /// The rows of the needle that the last record belongs to.
    private var last: [LegacyIndex.Row] = []
    /// Replaced and deleted needles without rows so far, and the bytes of their records.
    private var forgotten: (needles: UInt64, bytes: UInt64)
    /// Entries that the index has at least, and how many were read.
    private let entries: Int
    private var seen = 0

    init(_ volume: Volume, entriesPerPiece: Int = 16_384) throws(NeedleError) {
        self.volume = volume
        self.entriesPerPiece = entriesPerPiece
        let (generation, newer, end, place, counts) = volume.state.withLock { state in
            let newer = state.unindexed
            return (state.generation, newer, state.end, state.lastRecord, state.counts)
        }
        self.generation = generation
        self.end = end
        entries = try generation.index.statistics().entries
        recent = newer.ascending
        width = (volume.offsetWidth ?? .four).rowBytes
        forgotten = (counts.deletes, counts.deletedBytes)
        var rows = counts.files + counts.deletes
        if place > 0, let header = try generation.data.header(at: place) {
            var entry = newer[header.id]
            if entry == nil { entry = try generation.index.lookup(header.id) }
            if let entry { last = LegacyIndexRows.rows(header.id, entry) }
            if entry?.offset != place, entry?.isDeleted ?? true {
                // a delete: its row names its own record, not the deleted one
                if last.count == 2 { last.removeLast() }
                last.append(.init(key: header.id, offset: place, size: -1))
                // the original's compaction leaves deletes of needles that are in no index
                if entry == nil { rows += 1 }
            }
        }
        length = rows * UInt64(width)
        if last.count == 2 { forget(last[0]) }
    }

    private static func rows(_ key: NeedleKey, _ entry: IndexEntry) -> [LegacyIndex.Row] {
        let row = LegacyIndex.Row(key: key, offset: entry.offset, size: Int32(entry.size))
        return entry.isDeleted ? [row, .init(key: key, offset: entry.offset, size: -1)] : [row]
    }

    /// Whether the volume has changed since this began.
    public var isOutdated: Bool {
        volume.state.withLock { $0.end != end || $0.generation !== generation }
    }

    /// The next rows, which may be none; `nil` behind the last.
    ///
    /// Blocks. An index that turns out to be damaged is built anew, and the error says so.
    public mutating func next() throws(NeedleError) -> [UInt8]? {
        do {
            return try piece()
        } catch .index(_, let reason) {
            try volume.repairIndex(reason)
            throw .index(volume.id, "\(reason); the index was rebuilt, try again")
        }
    }

    /// The next rows, which may be none; `nil` behind the last.
    ///
    /// Blocks. A damaged index is an error and stays as it is.
    mutating func piece() throws(NeedleError) -> [UInt8]? {
        var buffer = ByteBuffer()
        if let key = nextKey {
            try appendEntries(from: key, to: &buffer)
        } else if forgotten.needles > 0 {
            appendForgotten(to: &buffer)
        } else if !last.isEmpty {
            for row in last { LegacyIndex.append(row, width: width, to: &buffer) }
            last = []
        } else {
            return nil
        }
        return Array(buffer.readableBytesView)
    }

    private mutating func appendEntries(
        from key: NeedleKey, to buffer: inout ByteBuffer
    ) throws(NeedleError) {
        let page = try generation.index.page(from: key, limit: entriesPerPiece)
        for (key, entry) in page {
            appendRecent(below: key, to: &buffer)
            if nextRecent < recent.count, recent[nextRecent].key == key { continue }
            guard let entry else {
                throw .index(volume.id, "the entry of needle \(hex(key)) has a wrong checksum")
            }
            append(key, entry, to: &buffer)
        }
        seen += page.count
        if page.count == entriesPerPiece, let last = page.last?.key, last < .max {
            nextKey = last + 1
        } else {
            // LMDB's pages carry no checksums: a damaged branch could hide needles from the walk
            guard seen >= entries else {
                throw .index(volume.id, "expected \(entries) entries, found \(seen)")
            }
            nextKey = nil
            appendRecent(below: nil, to: &buffer)
        }
    }

    private mutating func appendRecent(below key: NeedleKey?, to buffer: inout ByteBuffer) {
        while nextRecent < recent.count, key.map({ recent[nextRecent].key < $0 }) ?? true {
            append(recent[nextRecent].key, recent[nextRecent].entry, to: &buffer)
            nextRecent += 1
        }
    }

    private mutating func append(
        _ key: NeedleKey, _ entry: IndexEntry, to buffer: inout ByteBuffer
    ) {
        guard key != last.first?.key else { return }
        let rows = LegacyIndexRows.rows(key, entry)
        for row in rows { LegacyIndex.append(row, width: width, to: &buffer) }
        if rows.count == 2 { forget(rows[0]) }
    }

    /// Notes that a deleted needle has its rows.
    private mutating func forget(_ row: LegacyIndex.Row) {
        let length = generation.data.length(size: UInt32(row.size))
        forgotten.needles -= min(1, forgotten.needles)
        forgotten.bytes -= min(length, forgotten.bytes)
    }

    /// Rows that write and delete the needle of the last record, whose own rows follow.
    ///
    /// Their sizes add up to what was replaced, so that the original knows what a compaction gains.
    private mutating func appendForgotten(to buffer: inout ByteBuffer) {
        let first = generation.data.superBlock.firstRecord
        let count = min(forgotten.needles, UInt64(entriesPerPiece))
        let share = forgotten.bytes / forgotten.needles
        let size = Int32(clamping: max(share, 41) - 40)
        for _ in 0..<count {
            let key = last.first?.key ?? 0
            LegacyIndex.append(
                .init(key: key, offset: first, size: size), width: width, to: &buffer)
            LegacyIndex.append(.init(key: key, offset: first, size: -1), width: width, to: &buffer)
        }
        forgotten.needles -= count
        forgotten.bytes -= count * share
    }
}

extension Volume {
    /// The index as the original has it, of the volume as it is now.
    ///
    /// Blocks.
    public func legacyIndex() throws(NeedleError) -> LegacyIndexRows {
        do {
            return try LegacyIndexRows(self)
        } catch .index(_, let reason) {
            try repairIndex(reason)
            return try LegacyIndexRows(self)
        }
    }
}
