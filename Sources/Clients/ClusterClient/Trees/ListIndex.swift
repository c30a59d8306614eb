import Model

/// Finds the latest line of each path in a list.
///
/// Paths are kept only as hashes, so each takes 64 bytes however long it is.
struct ListIndex: Sendable {
    /// A 128-bit hash of a path, which is long enough to rule out collisions.
    private typealias Key = (Int, Int)

    /// One line of the list; the parts of the file id are stored separately, because that takes
    /// less room.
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

    /// The rows, divided by the lowest byte of their hash and sorted.
    ///
    /// A single array would need three times its size while it grows, and more to be sorted.
    private var buckets = [[Row]](repeating: [], count: 256)

    /// Indexes the entries that `next` returns with their line numbers.
    init(_ next: () throws(ClusterError) -> (entry: ListEntry, line: Int)?) throws(ClusterError) {
        while let (entry, line) = try next() {
            let row = Row(entry, line: line)
            buckets[row.key.0 & 0xff].append(row)
        }
        for index in buckets.indices {
            // Among the rows of one path, the highest version and then the last line comes first,
            // and is kept.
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

    /// Returns whether a line still counts.
    ///
    /// It does not if a later line has the same path, or has turned one of its parent directories
    /// into a file.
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
