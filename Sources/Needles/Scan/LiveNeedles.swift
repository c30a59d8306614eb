import Bytes
import Model
import Locks

/// Iterates over the current version of every file in a volume, in data file order.
package struct LiveNeedles: Sendable {
    /// The limits of one batch, whose last record may exceed the byte limit.
    static let needlesAtOnce = 1024
    static let bytesAtOnce: UInt64 = 1 << 20
    /// The number of damaged ranges from which on files are assumed to be missing.
    private static let rememberedDamage = 4096

    private let volume: Volume
    private let generation: Volume.Generation
    private let acceptsOutdated: Bool
    private let omitsContent: Bool
    /// The files in the object store, if they are listed without their content, and so before the others.
    private var objects: TierListing?
    private var cursor: RecordCursor
    private var lookup = ScanLookup()
    /// The first damaged ranges, in file order.
    private var damage: [(range: Range<UInt64>, error: NeedleError)] = []

    /// Starts an iteration that stops at the current end of the volume.
    ///
    /// With `acceptsOutdated`, the files that a gap may have superseded are returned too.
    /// With `omitsContent`, the data of large files is neither read nor verified, unless it is gzip.
    package init(_ volume: Volume, acceptsOutdated: Bool = false, omitsContent: Bool = false) {
        self.omitsContent = omitsContent
        self.volume = volume
        self.acceptsOutdated = acceptsOutdated
        let end: UInt64
        (generation, end) = volume.state.withLock { ($0.generation, $0.end) }
        let data = generation.data
        objects = omitsContent ? TierListing(volume, data) : nil
        let start = objects == nil ? data.superBlock.firstRecord : data.firstLocalRecord
        cursor = RecordCursor(data, from: start, to: end, of: volume)
        if omitsContent { cursor.limitReadAhead() }
    }

    /// Returns the next batch of files with their data in memory, or an empty array at the end.
    ///
    /// Blocks. Damaged ranges are skipped. After the last batch, this throws an error for one that
    /// may hold a current file, so that the caller learns that files are missing. Files that may be
    /// outdated are left out, and reported in the same way.
    package mutating func next() throws(NeedleError) -> [StoredNeedle] {
        while let page = try objects?.next() {
            let needles = page.filter { acceptsOutdated || !volume.mayBeOutdated($0.id) }
            if !needles.isEmpty { return needles }
        }
        var needles: [StoredNeedle] = []
        var start = cursor.position
        while needles.count < LiveNeedles.needlesAtOnce {
            if needles.isEmpty { start = cursor.position }
            guard cursor.position - start < LiveNeedles.bytesAtOnce else { break }
            if omitsContent, let needle = try largeFileAtCursor() {
                if try liveEntry(of: needle.id, at: cursor.position) != nil {
                    needles.append(needle)
                }
                cursor.skip(needle)
                continue
            }
            guard let step = try cursor.next() else { break }
            if let needle = try needle(step) { needles.append(needle) }
        }
        guard needles.isEmpty else { return needles }
        try requireNoMissingFile()
        // A compaction removes the damaged range, but not the doubt.
        if volume.hasDoubtfulKeys { throw .mayBeOutdated(in: volume.id) }
        return []
    }

    /// Throws unless all damage is in records that have since been repaired, replaced or deleted.
    private func requireNoMissingFile() throws(NeedleError) {
        if let error = objects?.damage { throw error }
        guard let first = damage.first else { return }
        guard damage.count < LiveNeedles.rememberedDamage, volume.lostBytes == 0,
            !volume.isIncomplete
        else { throw first.error }
        let ranges = damage.map(\.range)
        func read(_ keys: ClosedRange<NeedleKey>, _ limit: Int) throws(NeedleError) -> [KeyedEntry]
        {
            let (current, entries) = try volume.page(keys, limit: limit, withSummaries: false)
            guard current.data === generation.data else { throw first.error }
            return entries
        }
        var pages = KeyPages()
        while let entries = try pages.next(read) {
            for (_, entry) in entries where !entry.isDeleted && ranges.containsOffset(entry.offset)
            {
                throw (damage.first { $0.range.contains(entry.offset) } ?? first).error
            }
        }
    }

    /// Returns the metadata of the next record, if that is large and can be trusted without its data.
    private mutating func largeFileAtCursor() throws(NeedleError) -> StoredNeedle? {
        guard let header = try cursor.peek(), header.isPlausible else { return nil }
        let entry = IndexEntry(offset: cursor.position, size: header.size)
        let needle = try volume.readMetadata(header.id, entry, in: generation.data)
        return needle?.isCompressed == false ? needle : nil
    }

    static func compacted(_ id: VolumeID) -> NeedleError {
        .invalid("volume \(id) was compacted while its files were read: try again")
    }

    /// Returns a key's entry if the record at `offset` is its current version.
    private mutating func liveEntry(of key: NeedleKey, at offset: UInt64) throws(NeedleError)
        -> IndexEntry?
    {
        guard let (current, entry) = try lookup.locate(key, in: volume) else { return nil }
        guard current.data === generation.data else {
            throw Self.compacted(volume.id)
        }
        guard entry.offset == offset, !entry.isDeleted,
            acceptsOutdated || !volume.mayBeOutdated(key)
        else { return nil }
        return entry
    }

    private mutating func needle(_ step: RecordCursor.Step) throws(NeedleError) -> StoredNeedle? {
        switch step {
        case .record(let record):
            guard let entry = try liveEntry(of: record.header.id, at: record.offset) else {
                return nil
            }
            return try generation.data.read(
                record.header.id, entry, loaded: cursor.bytes(of: record), inMemory: true)
        case .damage(let found):
            if damage.count < LiveNeedles.rememberedDamage {
                damage.append((found.range, found.error(in: volume.id)))
            }
            return nil
        }
    }
}
