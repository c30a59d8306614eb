package import Model

/// Says which records of a volume have rows in an ``OrderedIndex``, and what those are; blocks.
package protocol RowSource {
    /// The key and the fingerprint of a live record that has a row.
    typealias Listed = (key: NeedleKey, fingerprint: UInt64)

    var volume: Volume { get }
    func isListed(_ key: NeedleKey) -> Bool
    /// Returns the listed records among `limit` keys from `first` on, and where to continue.
    func listed(from first: NeedleKey, limit: Int) throws -> (found: [Listed], next: NeedleKey?)
    /// Returns the row of a key's last record, or `nil` if it has none.
    func row(of key: NeedleKey, includeDeleted: Bool) throws -> OrderedIndex.Row?
    /// Returns whether a row's record is still the live one of its name.
    func isLive(_ row: OrderedIndex.Row) throws -> Bool
}

/// Brings an ordered index up to date with its volume; all its methods block.
package struct IndexUpdate {
    /// The number of rows in memory, and of entries in one read of the volume's index.
    private static let batch = 1 << 16

    private let index: OrderedIndex
    private let source: any RowSource
    private let scratchPath: String
    /// Throws once the work should stop.
    private let proceed: () throws -> Void

    package init(
        _ index: OrderedIndex, from source: any RowSource, scratchPath: String,
        proceed: @escaping () throws -> Void = {}
    ) {
        self.index = index
        self.source = source
        self.scratchPath = scratchPath
        self.proceed = proceed
    }

    /// Applies all changes up to now; only one update of an index may run at a time.
    package func run() throws {
        let head = source.volume.position
        while let position = index.position {
            if position.covers(head) { return }
            try proceed()
            if index.recentCount >= Self.batch { try index.store() }
            guard try follow(position) else { break }
        }
        // The volume may change during the comparison. The next update follows it from `head`, and
        // applying a change twice does no harm.
        try index.store()
        try index.rewrite(compare)
        index.apply([], through: head)
        try index.store()
    }

    /// Applies the next changes, or returns `false` if the data file no longer tells them.
    private func follow(_ position: OrderedIndex.Position) throws -> Bool {
        guard
            let (entries, end) = try source.volume.changedEntries(
                inFile: position.file, after: position.offset, limit: Self.batch),
            end > position.offset
        else { return false }
        var rows: [OrderedIndex.Row] = []
        for (key, entry) in entries where source.isListed(key) {
            // Only the deleted record says which name a tombstone removes. Nothing repairs such a
            // record, so a failed read leads to a comparison, which needs only the live ones.
            guard let row = try? source.row(of: key, includeDeleted: true) else { return false }
            rows.append(entry.isDeleted ? OrderedIndex.Row(name: row.name) : row)
        }
        index.apply(rows, through: .init(file: position.file, offset: end))
        return true
    }

    /// Corrects the rows of every *slice*, a group of usually eight keys, whose fingerprints differ.
    ///
    /// The index thus needs no table by key, in which every change would write a random page.
    private func compare(_ table: NameTable) throws {
        let files = source.volume.info.valueCount
        // The sums take at most 16 MiB. Their number is odd, since the keys of uploads end in zero bits.
        var sums = [UInt64](repeating: 0, count: min(files / 8, 1 << 21) | 1)
        func slice(_ key: NeedleKey) -> Int { Int(key % UInt64(sums.count)) }
        // A slice's sum is zero if its rows and its records have the same fingerprints.
        try table.removeRows(proceed: proceed) { row in
            sums[slice(row.key)] &+= row.fingerprint
            return false
        }
        try forEachRecord { sums[slice($0.key)] &-= $0.fingerprint }
        let differing = sums.count { $0 != 0 }
        guard differing > 0 else { return }
        // The slices that differ lose the rows of deleted records, and get those of all others anew.
        try table.removeRows(proceed: proceed) {
            try sums[slice($0.key)] != 0 && !source.isLive($0)
        }
        let sorter = RowSorter(
            into: table, scratchPath: scratchPath, expectedRows: files * differing / sums.count)
        try forEachRecord { record in
            guard sums[slice(record.key)] != 0,
                let row = try source.row(of: record.key, includeDeleted: false)
            else { return }
            try sorter.add(row)
        }
        try sorter.finish(proceed: proceed)
    }

    private func forEachRecord(_ visit: (RowSource.Listed) throws -> Void) throws {
        var next: NeedleKey? = 0
        while let first = next {
            try proceed()
            let page = try source.listed(from: first, limit: Self.batch)
            try page.found.forEach(visit)
            next = page.next
        }
    }
}

extension NameTable {
    /// Visits every row, in short transactions, and removes those for which `isRemoved` returns `true`.
    func removeRows(proceed: () throws -> Void = {}, where isRemoved: (Row) throws -> Bool) throws {
        var next: [UInt8]? = []
        while let first = next.take() {
            try proceed()
            var rows: [Row] = []
            try scan(from: first) { row in
                rows.append(row)
                if rows.count == 1 << 14 { next = row.name + [0] }
                return next == nil
            }
            try apply(rows.filter(isRemoved).map { Row(name: $0.name) })
        }
    }
}
