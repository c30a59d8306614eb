import Locks
import Model

/// The position of a scan in a volume's live index entries, which it reads page by page.
struct IndexCursor: Sendable {
    /// The number of entries in the first page, which is small because many scans end early.
    static let firstPageSize = 32

    /// The live ones among some consecutive entries.
    private struct Page: Sendable {
        var entries: [KeyedEntry] = []
        var generation: UInt64 = 0
        var rest: ClosedRange<NeedleKey>?
        var visitedCount = 0
    }

    let volume: Volume
    /// The keys behind ``page``.
    private var rest: ClosedRange<NeedleKey>?
    private let lastKey: NeedleKey
    private var pageSize = firstPageSize
    /// The entries that the scan has yet to visit.
    var page: ArraySlice<KeyedEntry> = []
    /// The number of the generation to which the offsets in ``page`` refer.
    private(set) var generation: UInt64 = 0
    /// The number of entries that the scan has read, including those of removed keys.
    private(set) var visitedCount = 0

    init(_ volume: Volume, _ range: ClosedRange<NeedleKey>?) {
        self.volume = volume
        rest = range
        lastKey = range?.upperBound ?? 0
    }

    /// Ends the scan and throws if the task is cancelled, since a silent end would look complete.
    mutating func checkCancellation() throws(NeedleError) {
        guard Task.isCancelled, rest != nil || !page.isEmpty else { return }
        rest = nil
        page = []
        throw .cancelled
    }

    /// Makes the next ``fill(isolation:)`` look up the entries of ``page`` again.
    mutating func discardPage() {
        if let first = page.first { rest = first.key...lastKey }
        page = []
    }

    /// Reads pages until one has a live entry; ``page`` stays empty at the end, and after an error.
    mutating func fill(isolation: isolated (any Actor)?) async throws(NeedleError) {
        while page.isEmpty, let range = rest {
            try checkCancellation()
            rest = nil
            let found = try await read(range, isolation: isolation)
            generation = found.generation
            page = found.entries[...]
            rest = found.rest
            visitedCount += found.visitedCount
            pageSize = min(8 * pageSize, Volume.Keys.pageSize)
        }
    }

    private func read(
        _ range: ClosedRange<NeedleKey>, isolation: isolated (any Actor)?
    ) async throws(NeedleError) -> Page {
        // The first page touches no more of the index than a few lookups, which also run here.
        if pageSize == Self.firstPageSize, volume.environment.monitor == nil,
            let found = try? Self.read(range, limit: pageSize, of: volume)
        {
            return found
        }
        return try await volume.offloaded { [volume, pageSize] () throws(NeedleError) in
            try volume.repairingIndex { () throws(NeedleError) in
                try Self.read(range, limit: pageSize, of: volume)
            }
        }
    }

    private static func read(
        _ range: ClosedRange<NeedleKey>, limit: Int, of volume: Volume
    ) throws(NeedleError) -> Page {
        while true {
            let (generation, watermark, isClosed, unknown) = volume.state.withLock {
                (
                    $0.generation, $0.watermark, $0.isClosed,
                    $0.removedRuns.map { $0.skipping(range) }
                )
            }
            if isClosed { throw .closed(volume.id) }
            var page = Page()
            if let keys = unknown ?? range {
                let indexed = try generation.index.page(keys, limit: limit, withSummaries: false)
                let entries: [KeyedEntry]? = volume.state.withLock { state in
                    // A checkpoint may have moved entries into the index since it was read.
                    guard state.generation === generation, state.watermark == watermark else {
                        return nil
                    }
                    return complete(indexed, of: keys, limit: limit, in: &state)
                }
                guard let entries else { continue }
                page.entries = entries
                page.entries.removeAll { $0.entry.isDeleted }
                page.generation = generation.number
                page.visitedCount = entries.count
                if entries.count == limit, entries[limit - 1].key < keys.upperBound {
                    page.rest = entries[limit - 1].key + 1...keys.upperBound
                }
            }
            // This follows the read, before which a rebuild of the index may have met a gap.
            if volume.hasDoubtfulKeys { throw .mayBeOutdated(in: volume.id) }
            return page
        }
    }

    /// Adds the entries in memory to a page of the index, and notes the removed keys at its start.
    ///
    /// Both happen under one lock, so that no put comes between them.
    private static func complete(
        _ indexed: [KeyedEntry], of keys: ClosedRange<NeedleKey>, limit: Int,
        in state: inout Volume.State
    ) -> [KeyedEntry] {
        let last = indexed.count == limit ? indexed[limit - 1].key : keys.upperBound
        let covered = keys.lowerBound...last
        let flushing = state.flushing?.first(limit, in: covered) ?? []
        let entries = indexed.overlaid(with: flushing, limit: limit)
            .overlaid(with: state.recent.first(limit, in: covered), limit: limit)
        let removed = entries.firstIndex { !$0.entry.isDeleted } ?? entries.count
        if removed > 0 {
            var runs = state.removedRuns.take() ?? RemovedRuns()
            runs.note(keys.lowerBound...entries[removed - 1].key, count: removed)
            state.removedRuns = runs
        }
        return entries
    }
}
