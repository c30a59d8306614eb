import Model

/// The position of a scan in a volume's live index entries, which it reads page by page.
struct IndexCursor: Sendable {
    let volume: Volume
    /// The keys behind ``page``.
    private var rest: ClosedRange<NeedleKey>?
    private let lastKey: NeedleKey
    /// The entries that the scan has yet to visit.
    var page: ArraySlice<KeyedEntry> = []
    /// The number of the generation to which the offsets in ``page`` refer.
    private(set) var generation: UInt64 = 0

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
            let found = try await volume.offloaded { [volume] () throws(NeedleError) in
                let found = try volume.repairingIndex { () throws(NeedleError) in
                    try volume.page(range, limit: Volume.Keys.pageSize, withSummaries: false)
                }
                // This follows the read, which may have rebuilt the index and met a gap.
                if volume.hasDoubtfulKeys { throw NeedleError.mayBeOutdated(in: volume.id) }
                return found
            }
            generation = found.generation.number
            page = found.entries.filter { !$0.entry.isDeleted }[...]
            if found.entries.count == Volume.Keys.pageSize, let last = found.entries.last?.key,
                last < lastKey
            {
                rest = last + 1...lastKey
            }
        }
    }
}
