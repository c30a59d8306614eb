import LMDB
import Model

/// Stores entries in one transaction, together with everything that the index derives from them.
struct EntryWriter {
    private let index: NeedleIndex
    private var sections: SectionRows?
    /// The sum of the hashes of all entries, if it is known.
    private var entrySum: UInt64?

    /// Creates a writer, which must happen before anything changes in the transaction.
    ///
    /// The caller ends with ``finish(_:)``.
    init(_ index: NeedleIndex, _ transaction: borrowing ReadTransaction) throws(LMDBError) {
        self.index = index
        sections = try SectionRows(index, transaction)
        entrySum = try index.digest(transaction)
    }

    /// Stores the derived values, which name the checkpoint that the index now has.
    mutating func finish(_ transaction: borrowing WriteTransaction) throws(LMDBError) {
        try sections?.finish(transaction)
        if let entrySum { try index.store(digest: entrySum, transaction) }
    }

    /// Stores entries with their summaries; the keys must ascend.
    mutating func put(_ changes: [KeyedEntry], _ transaction: borrowing WriteTransaction)
        throws(LMDBError)
    {
        try transaction.reading.withCursor(in: index.entries) { entries throws(LMDBError) in
            try transaction.reading.withCursor(in: index.meta) { meta throws(LMDBError) in
                let firstUnused = try Self.firstUnusedKey(entries)
                for (key, entry) in changes {
                    let words = entry.words(for: key)
                    let isLast = firstUnused.map { key >= $0 } ?? false
                    var old: IndexEntry?
                    if isLast {
                        try Self.append(words, for: key, transaction, entries)
                    } else {
                        // A damaged key could mislead a cursor, so this searches from the root.
                        old = try remove(key, transaction.reading, meta)
                        try transaction.put16(words.0, words.1, for: key, in: index.entries)
                    }
                    entrySum? &+= NeedleIndex.hash(key, words)
                    // The stored summary stays valid if the record is the same.
                    if entry.summary == nil, old?.isSameRecord(as: entry) == true { continue }
                    try SummaryRows.row(key, entry)?.put(transaction, near: meta)
                    try sections?.replace(key, old, with: entry, isLast: isLast, transaction)
                }
            }
        }
    }

    /// Stores the summaries of those entries that the index still has; the keys must ascend.
    mutating func putSummaries(
        _ summarized: [KeyedEntry], _ transaction: borrowing WriteTransaction
    )
        throws(LMDBError)
    {
        try transaction.reading.withCursor(in: index.entries) { entries throws(LMDBError) in
            try transaction.reading.withCursor(in: index.meta) { meta throws(LMDBError) in
                let lastRow = MetaRow.decode(try meta.last(), SummaryRows.letter)?.key
                var isPositioned = false
                for (key, entry) in summarized {
                    let found = try Self.entry(of: key, entries, mayBeNext: isPositioned)
                    isPositioned = found != nil
                    guard let row = SummaryRows.row(key, entry), var old = found,
                        old.isSameRecord(as: entry)
                    else { continue }
                    if key <= (lastRow ?? .max) {
                        var rows = SummaryRows()
                        old.summary = try rows.summary(key, old, meta)
                    }
                    try row.put(transaction, near: meta)
                    try sections?.replace(key, old, with: entry, isLast: false, transaction)
                }
            }
        }
    }

    /// Takes a key's present entry out of the entry sum, and returns it with its stored summary.
    private mutating func remove(
        _ key: NeedleKey, _ transaction: borrowing ReadTransaction, _ meta: borrowing Cursor
    ) throws(LMDBError) -> IndexEntry? {
        guard let words = try transaction.value16(for: key, in: index.entries) else { return nil }
        entrySum? &-= NeedleIndex.hash(key, words)
        guard var entry = IndexEntry(words, for: key) else { return nil }
        var rows = SummaryRows()
        entry.summary = try rows.summary(key, entry, meta)
        return entry
    }

    /// Returns the key after the last one, or `nil` if there is none or the last entry is damaged.
    private static func firstUnusedKey(_ entries: borrowing Cursor) throws(LMDBError) -> NeedleKey?
    {
        guard let last = try entries.last() else { return 0 }
        guard let key = try NeedleIndex.verified(last)?.key, key < .max else { return nil }
        return key + 1
    }

    /// Looks up a key's entry; with `mayBeNext`, it tries the cursor's next record before it
    /// searches.
    private static func entry(of key: NeedleKey, _ entries: borrowing Cursor, mayBeNext: Bool)
        throws(LMDBError) -> IndexEntry?
    {
        if mayBeNext, let record = try entries.next(), let next = try NeedleIndex.verified(record),
            next.key == key
        {
            return next.entry
        }
        guard let record = try entries.seek(atOrAfter: key),
            let found = try NeedleIndex.verified(record), found.key == key
        else { return nil }
        return found.entry
    }

    /// Writes an entry whose key is above all others, at the cursor, which is at the end of the
    /// table.
    private static func append(
        _ words: (UInt64, UInt64), for key: NeedleKey, _ transaction: borrowing WriteTransaction,
        _ entries: borrowing Cursor
    ) throws(LMDBError) {
        let row = (key.bigEndian, words.0.bigEndian, words.1.bigEndian)
        try unsafe withUnsafeBytes(of: row) { (bytes) throws(LMDBError) in
            try unsafe transaction.put(
                UnsafeRawBufferPointer(rebasing: bytes[8...]),
                for: UnsafeRawBufferPointer(rebasing: bytes[..<8]), near: entries)
        }
    }
}
