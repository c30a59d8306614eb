import Model

/// The position of a pass that reads all index entries in key order, a page at a time.
struct KeyPages {
    private let size: Int
    /// The first key of the next page, or `nil` after the last page.
    private var first: NeedleKey? = 0

    init(size: Int = IndexPages.pageSize) { self.size = size }

    /// Returns the next page, or `nil` at the end; `read` returns the first entries of a range.
    mutating func next(
        _ read: (ClosedRange<NeedleKey>, _ limit: Int) throws(NeedleError) -> [KeyedEntry]
    ) throws(NeedleError) -> [KeyedEntry]? {
        guard let start = first else { return nil }
        let page = try read(start...NeedleKey.max, size)
        let last = page.count < size ? .max : page[size - 1].key
        first = last == .max ? nil : last + 1
        return page.isEmpty ? nil : page
    }
}
