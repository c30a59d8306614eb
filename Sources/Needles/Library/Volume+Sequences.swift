import Bytes
import Locks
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
    /// Small values are read in pages, and cookies are not checked. With `decompressing`, a value
    /// that is stored as gzip is decompressed.
    public func entries(
        in range: some RangeExpression<NeedleKey> = NeedleKey.min..., decompressing: Bool = false
    ) -> Entries {
        Entries(keys: keys(in: range), decompressing: decompressing)
    }

    /// Calls `body` with each key of a range and its verified value, in key order.
    ///
    /// This is faster than ``entries(in:decompressing:)``, because the bytes are only lent for the
    /// call and no metadata is decoded. It visits the same values, and ends at the first error,
    /// which may be one that `body` throws.
    public func forEachValue(
        in range: some RangeExpression<NeedleKey> = NeedleKey.min..., decompressing: Bool = false,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (_ key: NeedleKey, _ value: RawSpan) throws -> Void
    ) async throws {
        var scan = entries(in: range, decompressing: decompressing).makeAsyncIterator()
        try await scan.lendAll(isolation: isolation, to: body)
    }

    /// The keys of a volume in ascending order.
    ///
    /// This is not a snapshot: a key that is written or removed during iteration may or may not
    /// appear. Every other key appears exactly once, even across a compaction.
    ///
    /// The sequence throws ``NeedleError/cancelled`` if its task is cancelled.
    public struct Keys: AsyncSequence, Sendable {
        /// The largest number of index entries per page.
        static let pageSize = 4096

        let volume: Volume
        let range: ClosedRange<NeedleKey>?

        /// Starts at the lowest key.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(cursor: IndexCursor(volume, range))
        }

        /// Reads the index page by page, and holds nothing open in between.
        public struct AsyncIterator: AsyncIteratorProtocol {
            var cursor: IndexCursor

            /// The next key; `nil` at the end, and after an error.
            public mutating func next() async throws(NeedleError) -> NeedleKey? {
                try await next(isolation: nil)
            }

            /// Like ``next()``, but stays on the caller's actor within a page.
            public mutating func next(
                isolation actor: isolated (any Actor)?
            ) async throws(NeedleError) -> NeedleKey? {
                try cursor.checkCancellation()
                if cursor.page.isEmpty { try await cursor.fill(isolation: actor) }
                return cursor.page.popFirst()?.key
            }
        }
    }

    /// Values in ascending order of their keys; see ``Keys``.
    public struct Entries: AsyncSequence, Sendable {
        let keys: Keys
        let decompressing: Bool

        /// Starts at the lowest key.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(
                cursor: IndexCursor(keys.volume, keys.range),
                loader: ValueLoader(volume: keys.volume, decompressing: decompressing))
        }

        /// Reads neighbouring records with one system call, and decodes each when it is asked for.
        public struct AsyncIterator: AsyncIteratorProtocol {
            var cursor: IndexCursor
            let loader: ValueLoader
            var records = RecordPage()

            /// The next entry; `nil` at the end.
            ///
            /// Throws for a damaged value; the next call continues with the following key.
            public mutating func next() async throws(NeedleError) -> Entry? {
                try await next(isolation: nil)
            }

            /// Like ``next()``, but stays on the caller's actor within a page.
            public mutating func next(
                isolation actor: isolated (any Actor)?
            ) async throws(NeedleError) -> Entry? {
                while true {
                    try cursor.checkCancellation()
                    if records.isExhausted { try await readRecords(isolation: actor) }
                    guard let file = cursor.page.popFirst() else { return nil }
                    let value: LoadedValue?
                    switch records.decode(file, with: loader) {
                    case .found(let found): value = found
                    case .absent: value = nil
                    case .undecided: value = try await loader.load(file.key, cookie: nil)
                    }
                    if let value { return Entry(value, decompressed: loader.decompressing) }
                }
            }

            fileprivate mutating func lendAll(
                isolation actor: isolated (any Actor)?, to body: (NeedleKey, RawSpan) throws -> Void
            ) async throws {
                let reader = BareReader(volume: loader.volume, decompressing: loader.decompressing)
                records.takesLoneRecords = true
                while true {
                    try cursor.checkCancellation()
                    if records.isExhausted { try await readRecords(isolation: actor) }
                    if cursor.page.isEmpty { return }
                    try records.lend(&cursor.page, verifiedBy: reader, to: body)
                    guard !records.isExhausted, let file = cursor.page.popFirst() else { continue }
                    let value: [UInt8]?
                    switch records.decode(file, with: loader) {
                    case .found(let found): value = found.bytes
                    case .absent: value = nil
                    case .undecided: value = try await loader.bytes(file.key, cookie: nil)
                    }
                    if let value { try unsafe body(file.key, value.span.bytes) }
                }
            }

            private mutating func readRecords(
                isolation actor: isolated (any Actor)?
            ) async throws(NeedleError) {
                while true {
                    try await cursor.fill(isolation: actor)
                    if cursor.page.isEmpty { return }
                    let volume = cursor.volume
                    let current = volume.state.withLock { $0.isClosed ? nil : $0.generation }
                    if let current, current.number == cursor.generation {
                        return await records.read(
                            cursor.page, in: current.data, of: volume, isolation: actor)
                    }
                    cursor.discardPage()
                }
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
