import BucketMessages
import Bytes
import Digests
import LMDB
import Platform

/// An LMDB table whose keys, here called names, may have any length but 0, and whose rows have checksums.
///
/// LMDB's keys have at most 511 bytes, so a long name is cut into segments. Each but the last has a
/// *branch* row, and the rows below a branch share the hash of the name up to there as a prefix.
///
/// With segments of four bytes, these names would have these keys:
///
///     abc       0 abc
///     abcd      0 abcd
///     abcdef    0 abcd 0    (branch)    and    1 hash(abcd) ef
///
/// The final 0 sorts a branch just after the name that equals its segment, and makes its key longer
/// than any other. A scan that meets a branch visits the rows below it before it goes on.
struct NameTable: Sendable {
    struct Row {
        let name: [UInt8]
        /// The value, which is empty in a row that is to be removed.
        var value: [UInt8] = []
    }

    private static let segment = 480

    private let environment: Environment
    /// The file as it was found when the table was opened.
    private let opened: FileStamp?

    /// Opens or creates a table; the pages of a file that `isKnown` need no check.
    init(path: String, isKnown: Bool = false) throws(LMDBError) {
        var options = Environment.Options()
        options.mapSize = 1 << 26
        options.verifiesPages = !isKnown
        options.createIfMissing = !isKnown
        environment = try Environment(path: path, options: options)
        opened = FileStamp(of: environment.path)
    }

    /// Opens a table that this process has closed, or returns `nil` if its file has changed since.
    static func reopen(path: String, stamp: FileStamp?) throws(LMDBError) -> NameTable? {
        guard let stamp, FileStamp(of: path) == stamp else { return nil }
        let table = try NameTable(path: path, isKnown: true)
        if table.opened == stamp { return table }
        table.close()
        return nil
    }

    /// The present state of the file, or `nil` if it has been deleted or replaced; blocks.
    var stamp: FileStamp? {
        FileStamp(of: environment.path).flatMap { $0.isSameFile(as: opened) ? $0 : nil }
    }

    func close() { environment.close() }

    static func remove(at path: String) {
        for file in [path, path + "-lock"] { try? PosixDisk().remove(file) }
    }

    /// Returns the prefix of the keys of all rows below a branch, or at the top for an empty `parent`.
    private static func head(below parent: ArraySlice<UInt8>) -> [UInt8] {
        parent.isEmpty ? [0] : [1] + HashFunction.sha256.digest(Array(parent)).prefix(16)
    }

    /// Returns the key of the row for the segment at `start`; that of a branch has one more byte.
    private static func key(of name: [UInt8], at start: Int) -> [UInt8] {
        head(below: name[..<start]) + name[start...].prefix(segment)
            + (name.count > start + segment ? [0] : [])
    }

    // MARK: Writing

    /// Stores or removes rows, which must have different names, in one transaction.
    func apply(_ rows: [Row]) throws(LMDBError) {
        guard !rows.isEmpty else { return }
        let sorted = rows.sorted { $0.name.lexicographicallyPrecedes($1.name) }
        try environment.write { transaction throws(LMDBError) in
            for row in sorted {
                if row.value.isEmpty {
                    try remove(row.name, transaction)
                } else {
                    try put(row, transaction)
                }
            }
        }
    }

    private func put(_ row: Row, _ transaction: borrowing WriteTransaction) throws(LMDBError) {
        for start in stride(from: 0, to: row.name.count, by: Self.segment) {
            let key = Self.key(of: row.name, at: start)
            var value = ByteBuffer(bytes: row.name.count > start + Self.segment ? [] : row.value)
            let checksum = unsafe CRC32C.checksum(
                value.readableBytesSpan, continuing: CRC32C.checksum(key.span.bytes))
            value.writeInteger(checksum)
            try unsafe transaction.put(
                value.readableBytesSpan, for: key.span.bytes, in: environment.main)
        }
    }

    private func remove(_ name: [UInt8], _ transaction: borrowing WriteTransaction)
        throws(LMDBError)
    {
        for start in stride(from: 0, to: name.count, by: Self.segment).reversed() {
            let key = Self.key(of: name, at: start)
            _ = try unsafe transaction.delete(key.span.bytes, in: environment.main)
            // A branch goes with its last row.
            guard start > 0 else { return }
            // A scan that stops at the first row reaches the end only if there is none.
            let isEmpty = try scan(below: Array(name[..<start]), from: [], transaction.reading) {
                _ in false
            }
            guard isEmpty else { return }
        }
    }

    // MARK: Reading

    /// Visits the rows from a name on, in order, until `visit` returns `false`.
    func scan(from first: [UInt8], _ visit: (Row) throws -> Bool) throws {
        var failure: (any Error)?
        _ = try environment.read { transaction throws(LMDBError) in
            try scan(below: [], from: first[...], transaction) { row in
                do {
                    return try visit(row)
                } catch {
                    failure = error
                    return false
                }
            }
        }
        if let failure { throw failure }
    }

    /// Returns whether the scan has reached the end of the rows below `parent`.
    private func scan(
        below parent: [UInt8], from first: ArraySlice<UInt8>,
        _ transaction: borrowing ReadTransaction,
        _ visit: (Row) -> Bool
    ) throws(LMDBError) -> Bool {
        let head = Self.head(below: parent[...])
        let start = head + first.prefix(Self.segment)
        return try transaction.withCursor(in: environment.main) { cursor throws(LMDBError) in
            var next = try unsafe row(cursor.seek(atOrAfter: start.span.bytes), after: head)
            while let row = next {
                // Here the row's name is only its segment, or that of a branch with the final 0.
                if row.name.count > Self.segment {
                    // Only the branch on the way to `first` begins in its middle.
                    let segment = row.name.dropLast()
                    let rest = first.starts(with: segment) ? first.dropFirst(Self.segment) : []
                    guard try scan(below: parent + segment, from: rest, transaction, visit) else {
                        return false
                    }
                } else if first.count <= Self.segment || !row.name.lexicographicallyPrecedes(first)
                {
                    // The seek has used one segment of `first`. If that is longer, the condition
                    // skips the name that equals this segment, and so precedes it.
                    guard
                        visit(parent.isEmpty ? row : Row(name: parent + row.name, value: row.value))
                    else { return false }
                }
                next = try self.row(cursor.next(), after: head)
            }
            return true
        }
    }

    /// Returns a verified row without the `head` of its key, or `nil` if it has another.
    private func row(_ record: consuming LMDB.Record?, after head: [UInt8]) throws(LMDBError)
        -> Row?
    {
        guard let record else { return nil }
        let key = unsafe record.keyBytes
        let value = unsafe UnsafeRawBufferPointer(rebasing: record.valueBytes.dropLast(4))
        let stored = unsafe record.valueBytes.suffix(4).reduce(0) { $0 << 8 | UInt32($1) }
        guard unsafe stored == CRC32C.checksum(value, continuing: CRC32C.checksum(key)) else {
            throw .poisoned(path: environment.path, reason: "a row fails its checksum")
        }
        guard unsafe key.starts(with: head) else { return nil }
        return unsafe Row(
            name: Array(UnsafeRawBufferPointer(rebasing: key[head.count...])), value: Array(value))
    }
}
