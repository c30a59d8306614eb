import Model

/// The latest line of each path in a list, in 64 bytes each, however long the paths are.
struct ListIndex: Sendable {
    /// Two randomly keyed hashes of a path.
    private typealias Key = (Int, Int)

    struct Row: Sendable {
        fileprivate let key: (Int, Int)
        private let needle: NeedleKey
        private let volume: VolumeID, cookie: UInt32
        let version: UInt32
        let line: UInt32
        /// The attributes, without a mode if the line has none.
        let attributes: FileAttributes
        private let isFile: Bool

        fileprivate init(_ entry: ListEntry, line: Int) {
            key = ListIndex.key(entry.path)
            version = entry.version
            self.line = UInt32(clamping: line)
            volume = entry.id?.volume ?? 0
            needle = entry.id?.key ?? 0
            cookie = entry.id?.cookie ?? 0
            attributes = entry.attributes ?? FileAttributes(size: 0, seconds: 0)
            isFile = entry.id != nil
        }

        var id: FileID? { isFile ? FileID(volume: volume, key: needle, cookie: cookie) : nil }
    }

    /// One array would need three times its size while it grows, and more to be sorted.
    private var buckets = [[Row]](repeating: [], count: 256)

    /// Indexes the entries that `next` returns with their line numbers.
    init(_ next: () throws(ClusterError) -> (entry: ListEntry, line: Int)?) throws(ClusterError) {
        while let (entry, line) = try next() {
            let row = Row(entry, line: line)
            buckets[row.key.0 & 0xff].append(row)
        }
        for index in buckets.indices {
            buckets[index].sort {
                ($0.key.0, $0.key.1, $1.version, $1.line) < (
                    $1.key.0, $1.key.1, $0.version, $0.line
                )
            }
            var previous: Key?
            buckets[index].removeAll { row in
                exchange(&previous, with: row.key).map { $0 == row.key } ?? false
            }
        }
    }

    /// The size of all files, as far as the list has sizes.
    var bytes: UInt64 { buckets.joined().reduce(0) { $0 &+ $1.attributes.size } }

    subscript(path: some Sequence<UInt8>) -> Row? {
        let key = Self.key(Array(path))
        var rows = buckets[key.0 & 0xff][...]
        while !rows.isEmpty {
            let middle = rows.startIndex + rows.count / 2
            if rows[middle].key == key { return rows[middle] }
            rows = rows[middle].key < key ? rows[(middle + 1)...] : rows[..<middle]
        }
        return nil
    }

    /// Returns whether a line still counts: a later one may replace its path, or a parent by a file.
    func isCurrent(_ entry: ListEntry, line: Int) -> Bool {
        self[entry.path]?.line == UInt32(clamping: line)
            && !entry.components.dropLast().contains { name in
                self[entry.path[..<name.endIndex]].map { $0.id != nil && $0.version > 1 } ?? false
            }
    }

    private static func key(_ path: [UInt8]) -> Key {
        var first = Hasher()
        unsafe path.withUnsafeBytes { unsafe first.combine(bytes: $0) }
        var second = first
        second.combine(0)
        return (first.finalize(), second.finalize())
    }
}
