import Bytes
import Glibc
import LMDB
import Platform

/// An LMDB table whose keys, here called names, may have any length but 0, and whose rows have checksums.
///
/// LMDB's keys have at most 511 bytes, so a long name is cut into segments. Each but the last has a
/// *branch* row, whose value is a number. The keys of the rows below the branch begin with that number.
///
/// With segments of four bytes, these names would have these keys:
///
///     abc       0 abc
///     abcd      0 abcd
///     abcdef    0 abcd 0    (branch n)    and    2 n ef
///
/// The final 0 sorts a branch just after the name that equals its segment, and makes its key longer
/// than any other. A scan that meets a branch visits the rows below it before it goes on.
struct NameTable: Sendable {
    typealias Row = OrderedIndex.Row

    private static let segment = 480
    /// The prefix of the keys at the top, and the first byte of the keys below a branch.
    private static let top: [UInt8] = [0]
    private static let nested: UInt8 = 2

    private let environment: Environment
    /// The file as it was found when the table was opened.
    let opened: FileStamp?

    /// Opens a table, and creates it unless it `isKnown`.
    init(path: String, isKnown: Bool = false, verifiesPages: Bool = true) throws(LMDBError) {
        var options = Environment.Options()
        options.mapSize = 1 << 26
        options.verifiesPages = verifiesPages
        options.createIfMissing = !isKnown
        environment = try Environment(path: path, options: options)
        opened = FileStamp(of: environment.path)
    }

    /// The present state of the file, or `nil` if it has been deleted or replaced; blocks.
    var stamp: FileStamp? {
        FileStamp(of: environment.path).flatMap { $0.isSameFile(as: opened) ? $0 : nil }
    }

    func close() { environment.close() }

    /// Returns the key of the row for the first segment of `rest`; that of a branch has one more byte.
    private static func key(_ head: [UInt8], _ rest: ArraySlice<UInt8>) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(head.count + min(rest.count, segment) + 1)
        key += head
        key += rest.prefix(segment)
        if rest.count > segment { key.append(0) }
        return key
    }

    /// Returns the prefix of the keys below a branch, or `nil` if the branch has no number and so no rows.
    private static func head(below number: [UInt8]?) -> [UInt8]? {
        number.flatMap { $0.count == 8 ? [nested] + $0 : nil }
    }

    // MARK: Writing

    /// Stores or removes rows in one transaction, which is fastest if their names ascend.
    func apply(_ rows: some Collection<Row>) throws(LMDBError) {
        guard !rows.isEmpty else { return }
        try environment.write { transaction throws(LMDBError) in
            var lastBranch = try lastBranch(transaction.reading)
            var buffer = ByteBuffer()
            for row in rows {
                if row.value.isEmpty {
                    try remove(row.name[...], below: Self.top, transaction)
                    continue
                }
                var head = Self.top
                var rest = row.name[...]
                while rest.count > Self.segment {
                    let key = Self.key(head, rest)
                    rest.removeFirst(Self.segment)
                    if let known = try Self.head(below: value(for: key, transaction.reading)) {
                        head = known
                        continue
                    }
                    lastBranch += 1
                    let number = Array(ByteBuffer(integer: lastBranch).readableBytesView)
                    try put(number, for: key, through: &buffer, transaction)
                    head = [Self.nested] + number
                }
                try put(row.value, for: Self.key(head, rest), through: &buffer, transaction)
            }
        }
    }

    /// Returns the largest number of a branch, which the last key has, since no branch is empty.
    private func lastBranch(_ transaction: borrowing ReadTransaction) throws(LMDBError) -> UInt64 {
        let last = try transaction.withCursor(in: environment.main) { cursor throws(LMDBError) in
            try row(cursor.last(), after: [Self.nested])
        }
        return last?.name.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } ?? 0
    }

    private func put(
        _ value: [UInt8], for key: [UInt8], through buffer: inout ByteBuffer,
        _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        buffer.clear()
        buffer.writeBytes(value)
        buffer.writeInteger(
            unsafe CRC32C.checksum(value.span.bytes, continuing: CRC32C.checksum(key.span.bytes)))
        try unsafe transaction.put(
            buffer.readableBytesSpan, for: key.span.bytes, in: environment.main)
    }

    private func remove(
        _ rest: ArraySlice<UInt8>, below head: [UInt8], _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        let key = Self.key(head, rest)
        if rest.count > Self.segment,
            let inner = try Self.head(below: value(for: key, transaction.reading))
        {
            try remove(rest.dropFirst(Self.segment), below: inner, transaction)
            // A branch goes with its last row, and a scan that stops at any row ends only without one.
            let isEmpty = try scan(inner, [], from: nil, isReversed: false, transaction.reading) {
                _ in false
            }
            guard isEmpty else { return }
        }
        _ = try unsafe transaction.delete(key.span.bytes, in: environment.main)
    }

    // MARK: Reading

    func value(of name: [UInt8]) throws(LMDBError) -> [UInt8]? {
        try environment.read { transaction throws(LMDBError) in
            var head = Self.top
            var rest = name[...]
            while true {
                let found = try value(for: Self.key(head, rest), transaction)
                guard rest.count > Self.segment else { return found }
                guard let inner = Self.head(below: found) else { return nil }
                head = inner
                rest.removeFirst(Self.segment)
            }
        }
    }

    private func value(for key: [UInt8], _ transaction: borrowing ReadTransaction) throws(LMDBError)
        -> [UInt8]?
    {
        guard var value = try unsafe transaction.value(for: key.span.bytes, in: environment.main)
        else {
            try transaction.withCursor(in: environment.main) { cursor throws(LMDBError) in
                try checkNeighbors(of: key, cursor)
            }
            return nil
        }
        try unsafe verify(key.span.bytes, value.span.bytes)
        value.removeLast(4)
        return value
    }

    /// Throws unless the rows on both sides of a key are intact and in order.
    ///
    /// A search that a damaged key has misled ends beside that key, or between the wrong rows.
    private func checkNeighbors(of key: [UInt8], _ cursor: borrowing Cursor) throws(LMDBError) {
        let after = try unsafe row(cursor.seek(atOrAfter: key.span.bytes), after: [])
        let before =
            if after == nil { try row(cursor.last(), after: []) } else {
                try row(cursor.previous(), after: [])
            }
        guard after?.name.precedes(key) != true, before?.name.precedes(key) != false else {
            throw .poisoned(path: environment.path, reason: "its rows are out of order")
        }
    }

    /// Visits the rows from `bound` on, or in reverse those before it, until `visit` returns `false`.
    func scan(from bound: [UInt8]?, isReversed: Bool = false, _ visit: (Row) -> Bool)
        throws(LMDBError)
    {
        _ = try environment.read { transaction throws(LMDBError) in
            try scan(Self.top, [], from: bound?[...], isReversed: isReversed, transaction, visit)
        }
    }

    /// Returns whether the scan has reached the end of the rows whose names begin with `parent`.
    private func scan(
        _ head: [UInt8], _ parent: [UInt8], from bound: ArraySlice<UInt8>?, isReversed: Bool,
        _ transaction: borrowing ReadTransaction, _ visit: (Row) -> Bool
    ) throws(LMDBError) -> Bool {
        let outermost = isReversed ? repeatElement(UInt8.max, count: Self.segment + 1) : nil
        var start = bound.map { Self.key(head, $0) } ?? head + (outermost.map(Array.init) ?? [])
        // The branch on the way to a long bound has rows on both sides of it.
        let isWithinBranch = (bound?.count ?? 0) > Self.segment
        if isWithinBranch, isReversed { start.append(0) }
        return try transaction.withCursor(in: environment.main) { cursor throws(LMDBError) in
            try checkNeighbors(of: start, cursor)
            var next = try unsafe row(cursor.seek(atOrAfter: start.span.bytes), after: head)
            if isReversed {
                let isAtEnd =
                    try unsafe row(cursor.seek(atOrAfter: start.span.bytes), after: []) == nil
                next =
                    if isAtEnd { try row(cursor.last(), after: head) } else {
                        try row(cursor.previous(), after: head)
                    }
            }
            while let found = next {
                // Here the row's name is only its segment, or that of a branch with the final 0.
                if found.name.count <= Self.segment {
                    let whole =
                        parent.isEmpty ? found : Row(name: parent + found.name, value: found.value)
                    guard visit(whole) else { return false }
                } else if let inner = Self.head(below: found.value) {
                    let segment = found.name.dropLast()
                    let isOnTheWay = isWithinBranch && bound?.starts(with: segment) == true
                    let rest = isOnTheWay ? bound?.dropFirst(Self.segment) : nil
                    guard
                        try scan(
                            inner, parent + segment, from: rest, isReversed: isReversed,
                            transaction,
                            visit)
                    else { return false }
                }
                next =
                    if isReversed { try row(cursor.previous(), after: head) } else {
                        try row(cursor.next(), after: head)
                    }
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
        let value = unsafe record.valueBytes
        try unsafe verify(key.bytes, value.bytes)
        guard unsafe key.starts(with: head) else { return nil }
        return unsafe Row(
            name: Array(UnsafeRawBufferPointer(rebasing: key[head.count...])),
            value: Array(UnsafeRawBufferPointer(rebasing: value.dropLast(4))))
    }

    private func verify(_ key: RawSpan, _ stored: RawSpan) throws(LMDBError) {
        let length = stored.byteCount - 4
        guard length >= 0,
            stored.bigEndianWord(at: length)
                == CRC32C.checksum(stored.extracting(0..<length), continuing: CRC32C.checksum(key))
        else { throw .poisoned(path: environment.path, reason: "a row fails its checksum") }
    }
}

extension [UInt8] {
    /// Returns whether these bytes sort before others, much faster than a comparison of sequences.
    func precedes(_ other: [UInt8]) -> Bool {
        let order = unsafe memcmp(self, other, Swift.min(count, other.count))
        return order < 0 || (order == 0 && count < other.count)
    }
}
