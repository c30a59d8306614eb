import Bytes
import LMDB
import Model
import Platform
import Locks

/// The index of one volume: an LMDB file with an entry for every key up to the last checkpoint.
///
/// The ``Checkpoint`` says how much of the data file the index covers, and the volume keeps newer
/// entries in memory. The data file is the source of truth, so the index can be discarded and
/// rebuilt at any time.
final class NeedleIndex: Sendable {
    /// The number of entries per transaction while an index is built.
    static let buildBatch = 65_536
    /// The minimum size of a writable index's memory map.
    ///
    /// If the file is larger, LMDB maps the whole file.
    static let minimumMapSize = 256 << 10
    /// The minimum map size of an index that another process may be writing.
    static let minimumSharedMapSize = 16 << 20

    /// The key of the ``FileAges`` in the table `meta`, where the ``Checkpoint`` has key 0.
    private static let agesKey: UInt64 = 5
    /// The key of the `DeleteLog` in that table.
    private static let deleteLogKey: UInt64 = 6
    /// The key of what only the replica itself needs of that log.
    private static let deletePlacesKey: UInt64 = 7

    let volume: VolumeID
    let path: String
    let environment: Environment
    private let file: OpenIndexFile
    private let isReader: Bool
    let entries: Table
    let meta: Table
    /// The file's ctime when it was last known to be valid; see ``markTrusted()``.
    let markedAt = Mutex<FileTime?>(nil)
    /// Entries whose ``RecordSummary`` is kept in memory, because the index could not be written.
    let unsavedSummaries = Mutex<[NeedleKey: IndexEntry]>([:])
    /// The keys that an ``IndexMirror`` has to copy again; `nil` without a mirror.
    let changedKeys = Mutex<Set<NeedleKey>?>(nil)
    /// A key range that is known to have no entries, cached for ``lookup(new:)``.
    ///
    /// Every commit clears `keys` and increments `commits`, so that a lookup does not cache a range
    /// that a concurrent commit has made stale.
    private let gap = Mutex<(keys: ClosedRange<NeedleKey>?, commits: Int)>((nil, 0))

    /// Opens the index file at `path`, creating it if necessary unless `readOnly` is set.
    ///
    /// `verifiesPages` checks the structure of every page first, so that a corrupt file cannot
    /// crash LMDB.
    init(volume: VolumeID, path: String, readOnly: Bool = false, verifiesPages: Bool = false)
        throws(NeedleError)
    {
        self.volume = volume
        self.path = path
        isReader = readOnly
        do {
            var options = Environment.Options(tables: ["needles", "meta"])
            options.mapSize =
                readOnly ? NeedleIndex.minimumSharedMapSize : NeedleIndex.minimumMapSize
            options.verifiesPages = verifiesPages
            options.readOnly = readOnly
            options.createIfMissing = !readOnly
            options.randomAccess = true
            // Other processes may read the index, but the directory lock excludes other writers.
            options.restsBetweenWrites = !readOnly
            options.role = readOnly ? .guest : .owner
            file = try OpenIndexFile(path, options)
            environment = file.environment
            entries = try environment.table("needles")
            meta = try environment.table("meta")
        } catch {
            throw NeedleIndex.failure(error, volume)
        }
    }

    static func failure(_ error: LMDBError, _ volume: VolumeID) -> NeedleError {
        let text =
            error.description + (error.errorNumber.map { " " + ErrorNumberField.text($0) } ?? "")
        if case .diskFull = error { return .diskFull(text) }
        // Report a lack of resources as `.io`, because `.index` would make the caller rebuild an
        // intact index.
        if error.isLackOfResources { return .io("volume \(volume): index: \(text)") }
        return .index(volume, text)
    }

    func attempt<R>(_ body: () throws(LMDBError) -> R) throws(NeedleError) -> R {
        do {
            return try body()
        } catch {
            throw NeedleIndex.failure(error, volume)
        }
    }

    /// Returns the entry of a key, or `nil` if there is none.
    ///
    /// - Throws: If the entry is corrupt, or if it is not in memory and `mayBlock` is false.
    func lookup(_ key: NeedleKey, mayBlock: Bool = true) throws(NeedleError) -> IndexEntry? {
        // The outer optional is `nil` if the lookup would have to wait for the disk. The inner one
        // is `nil` if the key has no entry.
        let found = try attempt { () throws(LMDBError) -> (UInt64, UInt64)?? in
            guard mayBlock else { return try environment.residentValue16(for: key, in: entries) }
            return .some(try environment.value16(for: key, in: entries))
        }
        guard let words = found else { throw .index(volume, "not in memory") }
        guard let words else { return nil }
        guard let entry = IndexEntry(words, for: key) else {
            throw .index(volume, "the entry of needle \(hex(key)) in \(path) has a wrong checksum")
        }
        return entry
    }

    /// Whether the entry of a key can be looked up without waiting for the disk.
    func isResident(_ key: NeedleKey) -> Bool { environment.isResident(key, in: entries) }

    /// Like ``lookup(_:mayBlock:)``, but optimized for a key that is about to be written and
    /// probably new.
    ///
    /// Clients with preassigned file ids, and replicas that are catching up, write many consecutive
    /// new keys below the largest key. After a miss, the surrounding range of unused keys is
    /// cached, so that the following keys need no search.
    func lookup(new key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        let known = gap.withLock { $0 }
        if known.keys?.contains(key) == true { return nil }
        if let entry = try lookup(key) { return entry }
        let keys = try gap(around: key)
        gap.withLock { if $0.commits == known.commits { $0.keys = keys } }
        return nil
    }

    /// Returns the range without entries around `key`.
    ///
    /// Returns `nil` if `key` exists or a neighbour is corrupt, as a wrong bound could hide
    /// entries.
    private func gap(around key: NeedleKey) throws(NeedleError) -> ClosedRange<NeedleKey>? {
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try transaction.withCursor(in: entries) { cursor throws(LMDBError) in
                    var first = NeedleKey.min
                    var last = NeedleKey.max
                    if let next = try cursor.seek(atOrAfter: key) {
                        guard let found = try NeedleIndex.verified(next)?.key, found > key
                        else { return nil }
                        last = found - 1
                    }
                    if let below = try last == .max ? cursor.last() : cursor.previous() {
                        guard let found = try NeedleIndex.verified(below)?.key, found < key
                        else { return nil }
                        first = found + 1
                    }
                    return first...last
                }
            }
        }
    }

    /// Returns the entry at a cursor, or `nil` if it is damaged.
    static func verified(_ record: borrowing LMDB.Record) throws(LMDBError) -> KeyedEntry? {
        let key = try record.key
        guard let words = words(unsafe record.valueBytes.bytes),
            let entry = IndexEntry(words, for: key)
        else { return nil }
        return (key, entry)
    }

    /// Stores `changes`, which must be sorted by key, and any `checkpoint` in one durable
    /// transaction.
    ///
    /// After a checkpoint, the file is reopened read-only until the next write, to save file
    /// descriptors.
    /// - Parameters:
    ///   - volumeDigest: the sum of the live files' fingerprints after the changes, if it is known.
    ///   - damaged: the damage list; `nil` keeps the stored list.
    func commit(
        _ changes: [KeyedEntry], _ checkpoint: Checkpoint?, volumeDigest: Digest? = nil,
        damaged: DamageList.Saved? = nil, blockRows: [BlockRow] = []
    ) throws(NeedleError) {
        defer {
            noteChanged(changes)
            if checkpoint != nil { environment.rest() }
            markTrusted()
        }
        // This block runs before the one above, so the cached range is cleared as soon as the
        // transaction ends. Both blocks also run after a failure.
        defer { gap.withLock { $0 = (nil, $0.commits + 1) } }
        try attempt { () throws(LMDBError) in
            try environment.write { transaction throws(LMDBError) in
                var writer = try EntryWriter(self, transaction.reading)
                try writer.put(changes, transaction)
                if let checkpoint {
                    let bytes = checkpoint.bytes
                    let ages = checkpoint.counts.ages.bytes(for: bytes)
                    // Key 0 of `meta` holds the checkpoint.
                    try transaction.put(bytes.readableBytesSpan, for: 0, in: meta)
                    try transaction.put(ages.readableBytesSpan, for: Self.agesKey, in: meta)
                    if checkpoint.deleteLog != DeleteLog() {
                        let (row, places) = checkpoint.deleteLog.rows(for: bytes)
                        try transaction.put(row.readableBytesSpan, for: Self.deleteLogKey, in: meta)
                        try transaction.put(
                            places.readableBytesSpan, for: Self.deletePlacesKey, in: meta)
                    }
                }
                try writer.finish(transaction)
                try putVolumeDigest(volumeDigest, transaction)
                if let damaged { try putDamagedRecords(damaged, transaction) }
                for row in blockRows { try row.put(in: meta, transaction) }
            }
        }
    }

    /// Gives the stored entries the checks of `entries`, if they still are for the same records.
    ///
    /// The keys must ascend, and no checkpoint may run meanwhile.
    func storeChecks(of entries: [KeyedEntry]) throws(NeedleError) {
        var changes: [KeyedEntry] = []
        for (key, entry) in entries where entry.check != .unknown {
            guard var stored = try lookup(key), stored.isSameRecord(as: entry),
                stored.check != entry.check
            else { continue }
            stored.check = entry.check
            changes.append((key, stored))
        }
        guard !changes.isEmpty else { return }
        try commit(changes, try checkpoint(), volumeDigest: try volumeDigest())
    }

    /// Tells a mirror about entries; call it after they have changed.
    func noteChanged(_ entries: [KeyedEntry]) {
        changedKeys.withLock { $0?.formUnion(entries.map(\.key)) }
    }

    /// The checkpoint stored last; `nil` when there is none or it cannot be read.
    func checkpoint() throws(NeedleError) -> Checkpoint? {
        let (stored, ages, deletes, places) = try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                (
                    try transaction.value(for: 0, in: meta),
                    try transaction.value(for: Self.agesKey, in: meta),
                    try transaction.value(for: Self.deleteLogKey, in: meta),
                    try transaction.value(for: Self.deletePlacesKey, in: meta)
                )
            }
        }
        let bytes = ByteBuffer(bytes: stored ?? [])
        guard var checkpoint = Checkpoint(bytes) else { return nil }
        if checkpoint.counts.files > 0 {
            checkpoint.counts.ages = FileAges(ByteBuffer(bytes: ages ?? []), for: bytes) ?? .unknown
        }
        if let deletes,
            let log = DeleteLog(
                row: ByteBuffer(bytes: deletes), places: ByteBuffer(bytes: places ?? []), for: bytes
            )
        {
            checkpoint.deleteLog = log
        }
        return checkpoint
    }

    /// Returns up to `limit` entries from `key` on, in key order, with `nil` for a corrupt entry.
    ///
    /// Each call reads its own snapshot, so that a long iteration never keeps old pages alive.
    func page(
        from key: NeedleKey, limit: Int
    ) throws(NeedleError) -> [(key: NeedleKey, entry: IndexEntry?)] {
        var found: [(key: NeedleKey, entry: IndexEntry?)] = []
        found.reserveCapacity(limit)
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try transaction.forEach(in: entries, from: key) {
                    (key, value) throws(LMDBError) in
                    let words = NeedleIndex.words(value)
                    found.append((key, words.flatMap { IndexEntry($0, for: key) }))
                    return found.count < limit ? .next : .stop
                }
            }
        }
        return found
    }

    /// The largest key below a limit; 0 when there is none.
    func largestKey(below limit: NeedleKey) throws(NeedleError) -> NeedleKey {
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try transaction.withCursor(in: entries) { cursor throws(LMDBError) in
                    guard try cursor.seek(atOrAfter: limit) != nil else {
                        return try cursor.last()?.key ?? 0
                    }
                    return try cursor.previous()?.key ?? 0
                }
            }
        }
    }

    /// Calls `body` for every entry, ascending by key.
    func forEach(
        _ body: (NeedleKey, IndexEntry?) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var pages = try IndexPages(self)
        while let page = try pages.next() {
            for (key, entry) in page { try body(key, entry) }
        }
    }

    static func words(_ value: RawSpan) -> (UInt64, UInt64)? {
        guard value.byteCount == 16 else { return nil }
        let high = unsafe value.unsafeLoadUnaligned(fromByteOffset: 0, as: UInt64.self)
        let low = unsafe value.unsafeLoadUnaligned(fromByteOffset: 8, as: UInt64.self)
        return (UInt64(bigEndian: high), UInt64(bigEndian: low))
    }

    func statistics() throws(NeedleError) -> (entries: Int, depth: Int, usedBytes: Int) {
        try attempt { () throws(LMDBError) in
            let table = try environment.statistics(of: entries)
            return (table.entries, table.depth, try environment.statistics().usedBytes)
        }
    }

    /// Closes the file; look-ups fail from here on.
    func close() {
        // Read-only indexes share one open file, which is closed when the last of them is released.
        guard !isReader else { return }
        environment.close()
        renewTrustMark()
    }
}
