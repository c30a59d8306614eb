package import LMDB
import Locks
package import Model
import Platform

/// An index by name that follows a volume: a table on the disk, and the recent rows in memory.
///
/// A change is visible at once, and reaches the table with the next ``store(after:)``. The volume can
/// always supply it again (``IndexUpdate``), so nobody who writes or reads has to wait for that.
package final class OrderedIndex: Sendable {
    /// A name, and a value that begins with the key and the fingerprint of the name's record.
    package struct Row: Sendable {
        package let name: [UInt8]
        /// The value, which is empty in a row that is to be removed.
        package let value: [UInt8]

        package init(name: [UInt8], value: [UInt8] = []) {
            self.name = name
            self.value = value
        }

        package var key: NeedleKey { unsafe value.span.bytes.bigEndianNumber(in: 0..<8) }
        package var fingerprint: UInt64 { unsafe value.span.bytes.bigEndianNumber(in: 8..<16) }
    }

    /// The end of a volume's changes at some time.
    package struct Position: Sendable, Equatable {
        /// The number of the data file, which a compaction raises.
        package let file: UInt64
        package let offset: UInt64
        /// The latest append time before the offset, or 0 if that is unknown.
        var lastAppend: UInt64 = 0

        /// Returns whether every change before `other` also lies before this.
        package func covers(_ other: Position) -> Bool {
            (file, offset) >= (other.file, other.offset)
        }
    }

    /// What a table's file has, which lets it be opened again without a comparison.
    package struct Stored: Sendable {
        package let position: Position
        let stamp: FileStamp
    }

    private struct State {
        var recent = RecentRows()
        /// The rows since a running ``store(after:)`` began, which remain after it.
        var newer: RecentRows?
        var position: Position?
        var stored: Stored?
    }

    /// The rows in one transaction, whose pages LMDB holds in memory: up to 16 MB for random names.
    private static let transactionRows = 4096

    let table: NameTable
    private let state = Mutex(State())
    private let writing = Mutex(())

    /// Opens or creates an index of unknown content.
    package init(path: String) throws(LMDBError) { table = try NameTable(path: path) }

    /// Opens an index that was closed, or returns `nil` if its file has changed since.
    ///
    /// Only `verifiesPages` finds the damage that a disk has done meanwhile.
    package init?(path: String, _ stored: Stored, verifiesPages: Bool = false) throws(LMDBError) {
        guard FileStamp(of: path) == stored.stamp else { return nil }
        table = try NameTable(path: path, isKnown: true, verifiesPages: verifiesPages)
        guard table.opened == stored.stamp else {
            table.close()
            return nil
        }
        state.withLock { $0 = State(position: stored.position, stored: stored) }
    }

    package func close() { table.close() }

    package static func remove(at path: String) {
        for file in [path, path + "-lock"] { try? PosixDisk().remove(file) }
    }

    /// The end of the changes that the index has; `nil` until it has been compared with its volume.
    package var position: Position? { state.withLock { $0.position } }
    /// What the file has, or `nil` if that is uncertain.
    package var stored: Stored? { state.withLock { $0.stored } }
    package var recentCount: Int { state.withLock { $0.recent.count } }

    // MARK: Changing

    /// Makes rows visible together; they are the changes from ``position`` to `end`, in their order.
    func apply(_ rows: [Row], through end: Position) {
        state.withLock { state in
            for row in rows {
                state.recent.set(row)
                state.newer?.set(row)
            }
            state.position = end
        }
    }

    /// Writes the recent rows to the table; blocks, but delays neither changes nor reads.
    ///
    /// `prepare` runs once the rows are chosen, and can make their records durable.
    package func store(after prepare: () throws -> Void = {}) throws {
        try writing.withLock { _ in
            let (rows, position) = state.withLock { state in
                state.newer = RecentRows()
                return (state.recent, state.position)
            }
            defer { state.withLock { $0.newer = nil } }
            try prepare()
            if rows.count > 0 { state.withLock { $0.stored = nil } }
            for batch in rows.all.batches(of: Self.transactionRows) { try table.apply(batch) }
            let stamp = table.stamp
            state.withLock { state in
                state.recent = state.newer ?? state.recent
                if let position, let stamp {
                    state.stored = Stored(position: position, stamp: stamp)
                }
            }
        }
    }

    /// Lets `body` change the table itself, in a way that the recent rows do not contradict.
    func rewrite(_ body: (NameTable) throws -> Void) throws {
        try writing.withLock { _ in
            state.withLock { $0.stored = nil }
            try body(table)
        }
    }

    // MARK: Reading

    func value(of name: [UInt8]) throws(LMDBError) -> [UInt8]? {
        // Memory comes first, so that no row is missed while it moves to the table.
        guard let row = state.withLock({ $0.recent[name] }) else {
            return try table.value(of: name)
        }
        return row.value.isEmpty ? nil : row.value
    }

    /// Visits the rows from `bound` on, or in reverse those before it, until `visit` returns `false`.
    package func scan(from bound: [UInt8]?, isReversed: Bool = false, _ visit: (Row) throws -> Bool)
        throws
    {
        let newer = state.withLock { $0.recent }.rows(from: bound, isReversed: isReversed)
        var next = newer.next()
        var goesOn = true
        var failure: (any Error)?
        func offer(_ row: Row) {
            guard goesOn, !row.value.isEmpty else { return }
            goesOn = false
            do { goesOn = try visit(row) } catch { failure = error }
        }
        try table.scan(from: bound, isReversed: isReversed) { old in
            while goesOn, let row = next {
                let isSame = row.name == old.name
                guard isSame || row.name.precedes(old.name) != isReversed else { break }
                offer(row)
                next = newer.next()
                if isSame { return goesOn }
            }
            offer(old)
            return goesOn
        }
        while goesOn, let row = next {
            offer(row)
            next = newer.next()
        }
        if let failure { throw failure }
    }
}

extension Volume {
    /// The end of the changes that readers see.
    package var position: OrderedIndex.Position {
        state.withLock {
            .init(file: $0.generation.number, offset: $0.end, lastAppend: $0.counts.lastAppend)
        }
    }
}
