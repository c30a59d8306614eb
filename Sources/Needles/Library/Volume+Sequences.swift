public import Model

extension Volume {
    /// Returns the live keys in a range in ascending order, reading only the index.
    ///
    /// The key of an expired value is included until ``vacuum()``.
    public func keys(in range: some RangeExpression<NeedleKey> = NeedleKey.min...) -> Keys {
        Keys(volume: self, range: ClosedRange(covering: range))
    }

    /// Returns the values of a key range with their metadata, in key order.
    ///
    /// Values are loaded one at a time, and cookies are not checked. With `decompressing`, a value
    /// that is stored as gzip is decompressed.
    public func entries(
        in range: some RangeExpression<NeedleKey> = NeedleKey.min..., decompressing: Bool = false
    ) -> Entries {
        Entries(keys: keys(in: range), decompressing: decompressing)
    }

    /// The keys of a volume in ascending order.
    ///
    /// This is not a snapshot: a key that is written or removed during iteration may or may not
    /// appear. Every other key appears exactly once, even across a compaction.
    public struct Keys: AsyncSequence, Sendable {
        /// The number of index entries per page.
        static let pageSize = 4096

        let volume: Volume
        let range: ClosedRange<NeedleKey>?

        /// Starts at the lowest key.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(volume: volume, rest: range)
        }

        /// Reads the index page by page, and holds nothing open in between.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let volume: Volume
            var rest: ClosedRange<NeedleKey>?
            var page: ArraySlice<NeedleKey> = []

            /// The next key; `nil` at the end, and after an error.
            public mutating func next() async throws(NeedleError) -> NeedleKey? {
                while page.isEmpty, let range = rest {
                    rest = nil
                    let entries = try await volume.offloaded { [volume] () throws(NeedleError) in
                        try volume.repairingIndex { () throws(NeedleError) in
                            try volume.summarizedPage(range, limit: Keys.pageSize).entries
                        }
                    }
                    // This follows the read, which may have rebuilt the index and met a gap.
                    if volume.hasDoubtfulKeys { throw .mayBeOutdated(in: volume.id) }
                    page = entries.filter { !$0.entry.isDeleted }.map(\.key)[...]
                    if entries.count == Keys.pageSize, let last = entries.last?.key,
                        last < range.upperBound
                    {
                        rest = last + 1...range.upperBound
                    }
                }
                return page.popFirst()
            }
        }
    }

    /// Values in ascending order of their keys; see ``Keys``.
    public struct Entries: AsyncSequence, Sendable {
        let keys: Keys
        let decompressing: Bool

        /// Starts at the lowest key.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(keys: keys.makeAsyncIterator(), decompressing: decompressing)
        }

        /// Reads each value when it is asked for.
        public struct AsyncIterator: AsyncIteratorProtocol {
            var keys: Keys.AsyncIterator
            let decompressing: Bool

            /// The next entry; `nil` at the end.
            ///
            /// Throws for a damaged value; the next call continues with the following key.
            public mutating func next() async throws(NeedleError) -> Entry? {
                let volume = keys.volume
                let decompressing = decompressing
                while let key = try await keys.next() {
                    let entry = try await volume.offloaded { () throws(NeedleError) -> Entry? in
                        guard let cookie = try volume.cookie(of: key)?.cookie,
                            let needle = try volume.read(key, cookie: cookie)
                        else { return nil }
                        return try Entry(needle, decompressing: decompressing)
                    }
                    if let entry { return entry }
                }
                return nil
            }
        }
    }
}

extension ClosedRange<NeedleKey> {
    /// Converts any kind of key range, or returns `nil` if it is empty.
    ///
    /// `relative(to:)` cannot express a range that includes the largest key.
    fileprivate init?(covering range: some RangeExpression<NeedleKey>) {
        switch range {
        case let range as ClosedRange<NeedleKey>: self = range
        case let range as PartialRangeFrom<NeedleKey>: self = range.lowerBound...NeedleKey.max
        case let range as PartialRangeThrough<NeedleKey>: self = 0...range.upperBound
        default:
            let keys = range.relative(to: 0..<NeedleKey.max)
            guard !keys.isEmpty else { return nil }
            self = keys.lowerBound...keys.upperBound - 1
        }
    }
}
