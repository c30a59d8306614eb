import Bytes
import Model
import Locks

/// Generates a volume's index in SeaweedFS's `.idx` format, piece by piece.
///
/// An `.idx` is an array of fixed-size entries (``LegacyIndex/Row``): one for each needle written,
/// and one for each needle replaced or deleted. Its length therefore shows whether the volume has
/// changed. The LMDB index keeps no old versions, so *filler* entries, which have no effect, take
/// their place.
///
/// Entries are in key order, except that the last entry points to the last record of the data file,
/// because SeaweedFS checks that record for completeness. No transaction stays open between pieces.
package struct LegacyIndexRows: Sendable {
    /// The total length of the `.idx` in bytes.
    package let length: UInt64

    /// The number of LMDB entries read for one piece.
    private let entriesPerPiece: Int
    private let volume: Volume
    private let generation: Volume.Generation
    /// The end of the data file when the export began.
    private let end: UInt64
    private let width: Int
    /// Needles that are not in the index yet, ascending by key.
    private let recent: [(key: NeedleKey, entry: IndexEntry)]
    private var nextRecent = 0
    /// The key at which to resume, or `nil` after the last index entry.
    private var nextKey: NeedleKey? = 0
    /// The `.idx` entries for the key of the data file's last record, which are written last.
    private var last: [LegacyIndex.Row] = []
    /// The number and total size of the old needle versions that still need filler entries.
    private var forgotten: (needles: UInt64, bytes: UInt64)
    /// The minimum number of entries that the iteration must find.
    private let entries: Int
    private var seen = 0

    init(_ volume: Volume, width wanted: OffsetWidth? = nil, entriesPerPiece: Int = 16_384)
        throws(NeedleError)
    {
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
        width = (wanted ?? volume.offsetWidth ?? .four).rowBytes
        forgotten = (counts.deletes, counts.deletedBytes)
        var rows = counts.files + counts.deletes
        // A bad sector at the end must not keep the only replica from being copied.
        let header = try generation.data.skippingBadSectors { data throws(NeedleError) in
            place > 0 ? try data.header(at: place) : nil
        }
        if let header {
            var entry = newer[header.id]
            if entry == nil { entry = try generation.index.lookup(header.id) }
            if let (write, delete) = entry.map({ LegacyIndexRows.rows(header.id, $0) }) {
                last = [write, delete].compactMap(\.self)
            }
            if entry?.offset != place, entry?.isDeleted ?? true {
                // The last record is a tombstone, so the last `.idx` entry must point to it.
                if last.count == 2 { last.removeLast() }
                last.append(.init(key: header.id, offset: place, size: -1))
                // A SeaweedFS compaction can leave deletes of needles that are not in the index.
                if entry == nil { rows += 1 }
            }
        }
        length = rows * UInt64(width)
        if last.count == 2 { forget(last[0]) }
    }

    private static func rows(_ key: NeedleKey, _ entry: IndexEntry)
        -> (write: LegacyIndex.Row, delete: LegacyIndex.Row?)
    {
        (
            .init(key: key, offset: entry.offset, size: Int32(entry.size)),
            entry.isDeleted ? .init(key: key, offset: entry.offset, size: -1) : nil
        )
    }

    /// Whether the volume has changed since the export began.
    package var isOutdated: Bool {
        volume.state.withLock { $0.end != end || $0.generation !== generation }
    }

    /// Returns the next piece, which may be empty, or `nil` at the end.
    ///
    /// Blocks. If the index is corrupt, rebuilds it and throws.
    package mutating func next() throws(NeedleError) -> [UInt8]? {
        do {
            return try piece()
        } catch .index(_, let reason) {
            try volume.repairIndex(reason)
            throw .index(volume.id, "\(reason); the index was rebuilt, try again")
        }
    }

    /// Like ``next()``, but does not rebuild a corrupt index.
    mutating func piece() throws(NeedleError) -> [UInt8]? {
        var buffer = ByteBuffer()
        if let key = nextKey {
            try appendEntries(from: key, to: &buffer)
        } else if forgotten.needles > 0 {
            appendFillerRows(to: &buffer)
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
            // LMDB pages have no checksums, so a corrupt branch page could silently hide entries.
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
        let (write, delete) = LegacyIndexRows.rows(key, entry)
        LegacyIndex.append(write, width: width, to: &buffer)
        guard let delete else { return }
        LegacyIndex.append(delete, width: width, to: &buffer)
        forget(write)
    }

    /// Subtracts a deleted needle from `forgotten`, because it has real entries and needs no
    /// filler.
    private mutating func forget(_ row: LegacyIndex.Row) {
        let length = generation.data.length(size: UInt32(row.size))
        forgotten.needles -= min(1, forgotten.needles)
        forgotten.bytes -= min(length, forgotten.bytes)
    }

    /// Appends a pair of filler entries, a write and a delete, for each old version in this piece.
    ///
    /// The fillers use the last record's key, so the real entries that follow override them. Their
    /// sizes add up to the replaced bytes, so that SeaweedFS can estimate the gain of a compaction.
    private mutating func appendFillerRows(to buffer: inout ByteBuffer) {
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
    /// Starts to export the volume's current index in SeaweedFS's `.idx` format.
    ///
    /// Blocks. Pass the reader's `width` if it is known.
    package func legacyIndex(width: OffsetWidth? = nil) throws(NeedleError) -> LegacyIndexRows {
        do {
            return try LegacyIndexRows(self, width: width)
        } catch .index(_, let reason) {
            try repairIndex(reason)
            return try LegacyIndexRows(self, width: width)
        }
    }
}
