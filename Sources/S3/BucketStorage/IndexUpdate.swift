import BucketMessages
import LMDB
import Model
import Needles
import ReplicaControl

/// Brings an ordered index up to date with its names volume; all its methods block.
struct IndexUpdate {
    /// The number of records in one transaction, and of entries in one read of the volume's index.
    private static let batch = 1 << 16

    let volume: Volume
    let table: NameTable
    let scratchPath: String
    /// Throws once the work should stop.
    let proceed: () throws -> Void

    /// Applies all changes up to now, and returns the position in the data file that is then covered.
    func run(from known: DataPosition?) throws -> DataPosition {
        if volume.digest == nil { try volume.prepareFingerprints() }
        let head = volume.position
        var position = known
        while let from = position {
            if from.covers(head) { return from }
            try proceed()
            position = try follow(from)
        }
        // The volume may change during the comparison. The next update follows it from `head`, and
        // applying a change twice does no harm.
        try compare()
        return head
    }

    /// Applies the next changes, or returns `nil` if the data file no longer tells them.
    private func follow(_ position: DataPosition) throws -> DataPosition? {
        guard
            let (states, end) = try volume.changes(
                inFile: position.file, after: position.offset, limit: Self.batch),
            end > position.offset
        else { return nil }
        var rows: [NameTable.Row] = []
        for state in states where RecordKey.isListed(state.key) {
            // Only the deleted record says which name a tombstone removes. Nothing repairs such a
            // record, so a failed read leads to a comparison, which needs only the live ones.
            guard
                let needle = try? volume.read(
                    state.key, cookie: RecordKey.cookie, includeDeleted: true),
                let row = try? NameTable.Row(needle, in: volume)
            else { return nil }
            rows.append(state.isDeleted ? NameTable.Row(name: row.name) : row)
        }
        try table.apply(rows)
        return DataPosition(file: position.file, offset: end)
    }

    /// Corrects the rows of every *slice*, a group of usually eight keys, whose fingerprints differ.
    ///
    /// The index thus needs no table by key, in which every change would write a random page.
    private func compare() throws {
        let files = Int(volume.digest?.files ?? 0)
        // The sums take at most 16 MiB. Their number is odd, since the keys of uploads end in zero bits.
        var sums = [UInt64](repeating: 0, count: min(files / 8, 1 << 21) | 1)
        func slice(_ key: NeedleKey) -> Int { Int(key % UInt64(sums.count)) }
        // A slice's sum is zero if its rows and its records have the same fingerprints.
        try forEachRow { row in
            sums[slice(row.key)] &+= row.fingerprint
            return true
        }
        try forEachRecord { sums[slice($0.key)] &-= $0.fingerprint }
        let differing = sums.count { $0 != 0 }
        guard differing > 0 else { return }
        // The slices that differ lose the rows of deleted records, and get those of all others anew.
        try forEachRow { try sums[slice($0.key)] == 0 || volume.isLive($0.key) }
        let sorter = RowSorter(
            into: table, scratchPath: scratchPath,
            expectedRows: files * differing / sums.count)
        try forEachRecord { state in
            guard sums[slice(state.key)] != 0, let needle = try volume.record(state.key) else {
                return
            }
            try sorter.add(NameTable.Row(needle, in: volume))
        }
        try sorter.finish(proceed: proceed)
    }

    /// Visits every row, and removes those for which `isKept` returns `false`.
    private func forEachRow(_ isKept: (NameTable.Row) throws -> Bool) throws {
        var next: [UInt8]? = []
        while let first = next.take() {
            try proceed()
            var count = 0
            var removed: [NameTable.Row] = []
            try table.scan(from: first) { row in
                if try !isKept(row) { removed.append(NameTable.Row(name: row.name)) }
                count += 1
                if count == Self.batch { next = row.name + [0] }
                return next == nil
            }
            try table.apply(removed)
        }
    }

    private func forEachRecord(_ visit: (KeyState) throws -> Void) throws {
        var next: NeedleKey? = RecordKey.uploads.lowerBound
        while let first = next.take() {
            try proceed()
            let states = try volume.keyStates(from: first, through: .max, limit: Self.batch)
            for state in states where !state.isDeleted && RecordKey.isListed(state.key) {
                try visit(state)
            }
            if states.count == Self.batch, let last = states.last?.key, last < .max {
                next = last + 1
            }
        }
    }
}

extension Volume {
    var position: DataPosition {
        let head = head
        return DataPosition(file: head.file, offset: head.end)
    }
}

extension DataPosition {
    /// Returns whether every change before `other` also lies before this; files' numbers only rise.
    func covers(_ other: DataPosition) -> Bool { (file, offset) >= (other.file, other.offset) }
}
