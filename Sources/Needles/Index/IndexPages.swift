import Model

/// Reads all entries of an index in key order, each page in a transaction of its own.
///
/// LMDB has no checksums, and a damaged key misleads its search. The iteration therefore resumes
/// only at a verified entry, and throws instead of repeating or skipping any.
struct IndexPages {
    /// The number of entries that are read at a time.
    static let pageSize = 4096

    private let index: NeedleIndex
    /// The number of entries at the start; entries are never removed.
    private let expected: Int
    private var seen = 0
    /// The last key whose entry has a valid checksum.
    private var last: NeedleKey?
    private var isFinished = false

    init(_ index: NeedleIndex) throws(NeedleError) {
        self.index = index
        expected = try index.statistics().entries
    }

    /// Returns the next entries, with `nil` for each corrupt one, or returns `nil` at the end.
    mutating func next() throws(NeedleError) -> ArraySlice<(key: NeedleKey, entry: IndexEntry?)>? {
        guard !isFinished else {
            if seen >= expected { return nil }
            throw .index(index.volume, "expected \(expected) entries, found \(seen)")
        }
        var page = try index.page(from: last ?? 0, limit: Self.pageSize)[...]
        isFinished = page.count < Self.pageSize
        if let last {
            guard let first = page.popFirst(), first.key == last, first.entry != nil else {
                throw disorder
            }
        }
        for (key, entry) in page where entry != nil {
            if let last, key <= last { throw disorder }
            last = key
        }
        if !isFinished {
            guard let end = page.lastIndex(where: { $0.entry != nil }) else { throw disorder }
            page = page[...end]
        }
        seen += page.count
        return page
    }

    private var disorder: NeedleError {
        .index(index.volume, "the keys after needle \(hex(last ?? 0)) in \(index.path) are damaged")
    }
}
