import Model
import Locks

/// Reads index entries a page at a time for a pass whose keys mostly ascend.
///
/// The page grows while lookups hit it and shrinks otherwise, so keys in random order cost little
/// more than they would without it.
struct EntryWindow {
    private static let sizes = 16...4096
    /// The number of misses in a row after which the window moves back to a lower key.
    private static let patience = 32

    private var entries: [KeyedEntry] = []
    /// The place after the last hit, where the next key usually is.
    private var next = 0
    private var hits = 0
    private var misses = 0

    /// Returns a key's entry with its summary, or `nil` if the caller has to look the key up.
    mutating func entry(_ key: NeedleKey, in index: NeedleIndex) -> IndexEntry? {
        if let entry = find(key) { return entry }
        misses += 1
        let isAhead = entries.last.map { key > $0.key } ?? (misses == 1)
        guard isAhead || misses >= Self.patience else { return nil }
        let limit = min(max(2 * hits, Self.sizes.lowerBound), Self.sizes.upperBound)
        // The caller's own lookup deals with a damaged index.
        entries = (try? index.summarizedPage(key...NeedleKey.max, limit: limit)) ?? []
        next = 0
        hits = 0
        misses = 1
        return find(key)
    }

    private mutating func find(_ key: NeedleKey) -> IndexEntry? {
        let isNext = next < entries.count && entries[next].key == key
        guard let place = isNext ? next : entries.place(of: key) else { return nil }
        next = place + 1
        hits += 1
        misses = 0
        return entries[place].entry
    }
}

/// Locates the keys of a scan as ``Volume/locateRepairing(_:forWriting:)`` does, but faster.
struct ScanLookup {
    private var window = EntryWindow()
    /// The state of the index from which `window` was filled.
    private var source: (generation: Volume.Generation, watermark: UInt64)?

    mutating func locate(_ key: NeedleKey, in volume: Volume) throws(NeedleError)
        -> (Volume.Generation, IndexEntry)?
    {
        let (generation, watermark, isIndexed) = volume.state.withLock {
            ($0.generation, $0.watermark, $0.recent[key] == nil && $0.flushing?[key] == nil)
        }
        if source?.generation !== generation || source?.watermark != watermark {
            window = EntryWindow()
            source = (generation, watermark)
        }
        if isIndexed, let entry = window.entry(key, in: generation.index) {
            return (generation, entry)
        }
        return try volume.locateRepairing(key)
    }
}
