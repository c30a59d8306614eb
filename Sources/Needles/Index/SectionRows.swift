import LMDB
import Model

/// Keeps the digests of an index's *sections*: ranges of about 8,192 keys.
///
/// Replicas compare sections first, so that they read only the parts of their indexes that differ.
/// Whether a key ends a section depends on the key alone, so replicas have the same sections.
///
/// The rows cover the entries that have a stored summary. They can be older than the index,
/// so they count only while they name the stored checkpoint, and add up to the volume's digest.
struct SectionRows {
    static let letter = UInt8(ascii: "d")
    /// The key in `meta` of the row that names the checkpoint.
    private static let ownerKey: UInt64 = 4
    /// The most entries that are read to split a section; a larger one stays whole.
    private static let longestSplit = 1 << 17

    private let index: NeedleIndex
    /// The section that is being changed, which is stored when a key lies beyond it.
    private var current: (last: NeedleKey, digest: Digest)?

    /// Prepares to update the sections, or returns `nil` if they are out of date anyway.
    init?(_ index: NeedleIndex, _ transaction: borrowing ReadTransaction) throws(LMDBError) {
        self.index = index
        if try index.isBlank(transaction) { return }
        let owner = try? transaction.value16(for: Self.ownerKey, in: index.meta)
        guard try owner?.1 == index.checkpointHash(transaction) else { return nil }
    }

    /// Returns whether a key is the last of its section.
    ///
    /// The key 3 is one, so that even the small volumes of the simulator have two sections.
    static func endsSection(_ key: NeedleKey) -> Bool {
        ((key &- 3) &* 0x9e37_79b9_7f4a_7c15) >> 51 == 0
    }

    // MARK: Writing

    /// Accounts for an entry that has been stored; keys must ascend until ``finish(_:)``.
    ///
    /// `isLast` says that the index has no larger key.
    mutating func replace(
        _ key: NeedleKey, _ old: IndexEntry?, with new: IndexEntry, isLast: Bool,
        _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        guard old?.summary != nil || new.summary != nil else { return }
        var section = try section(of: key, transaction)
        section.digest = section.digest - Digest(key, old) + Digest(key, new)
        current = section
        guard Self.endsSection(key), key < section.last,
            let lower = isLast ? section.digest : try digest(through: key, transaction.reading)
        else { return }
        try Self.put(lower, last: key, in: index, transaction)
        current = (section.last, section.digest - lower)
    }

    /// Stores the last change; call this after storing the checkpoint.
    mutating func finish(_ transaction: borrowing WriteTransaction) throws(LMDBError) {
        try storeCurrent(transaction)
        try Self.storeOwner(in: index, transaction)
    }

    private static func storeOwner(in index: NeedleIndex, _ transaction: borrowing WriteTransaction)
        throws(LMDBError)
    {
        let owner = try index.checkpointHash(transaction.reading)
        try transaction.put16(0, owner, for: ownerKey, in: index.meta)
    }

    private mutating func storeCurrent(_ transaction: borrowing WriteTransaction) throws(LMDBError)
    {
        guard let (last, digest) = current.take() else { return }
        try Self.put(digest, last: last, in: index, transaction)
    }

    /// Replaces all rows.
    static func store(
        _ sections: [SectionDigest], in index: NeedleIndex,
        _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        for row in try rows(in: index, transaction.reading) {
            try row.remove(from: index.meta, transaction)
        }
        for section in sections {
            try put(section.digest, last: section.keys.upperBound, in: index, transaction)
        }
        try storeOwner(in: index, transaction)
    }

    private mutating func section(of key: NeedleKey, _ transaction: borrowing WriteTransaction)
        throws(LMDBError) -> (last: NeedleKey, digest: Digest)
    {
        if let current, key <= current.last { return current }
        try storeCurrent(transaction)
        let row = try transaction.reading.withCursor(in: index.meta) { cursor throws(LMDBError) in
            try MetaRow.seek(Self.letter, key, with: cursor)
        }
        return (row?.key ?? .max, row.flatMap(Self.digest) ?? Digest())
    }

    /// Adds up the entries from the start of a key's section through that key.
    private func digest(through key: NeedleKey, _ transaction: borrowing ReadTransaction)
        throws(LMDBError) -> Digest?
    {
        let before = try transaction.withCursor(in: index.meta) { cursor throws(LMDBError) in
            // The key's own summary follows all sections, so the cursor has a position.
            _ = try MetaRow.seek(Self.letter, key, with: cursor)
            return MetaRow.decode(try cursor.previous(), Self.letter)?.key
        }
        guard case let first = before.map({ $0 &+ 1 }) ?? 0, first <= key else { return nil }
        let (entries, damaged) = try index.storedPage(
            first...key, limit: Self.longestSplit, transaction)
        guard damaged == nil, entries.count < Self.longestSplit else { return nil }
        return entries.reduce(Digest()) { $0 + Digest($1.key, $1.entry) }
    }

    private static func put(
        _ digest: Digest, last: NeedleKey, in index: NeedleIndex,
        _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        let row = MetaRow(
            letter: letter, key: last, words: (digest.sum, digest.files), check: check(last, digest)
        )
        try transaction.reading.withCursor(in: index.meta) { cursor throws(LMDBError) in
            try row.put(transaction, near: cursor)
        }
    }

    // MARK: Reading

    /// Returns sections that cover all keys, or `nil` unless they are valid.
    static func all(in index: NeedleIndex, _ transaction: borrowing ReadTransaction)
        throws(LMDBError) -> [SectionDigest]?
    {
        guard try SectionRows(index, transaction) != nil else { return nil }
        var sections: [SectionDigest] = []
        var next = NeedleKey?.some(0)
        var total = Digest()
        for row in try rows(in: index, transaction) {
            guard let first = next, first <= row.key, let digest = digest(of: row) else {
                return nil
            }
            sections.append(SectionDigest(keys: first...row.key, digest: digest))
            next = row.key == .max ? nil : row.key + 1
            total = total + digest
        }
        if let next { sections.append(SectionDigest(keys: next...NeedleKey.max, digest: Digest())) }
        return try total == index.volumeDigest(transaction) ? sections : nil
    }

    private static func rows(in index: NeedleIndex, _ transaction: borrowing ReadTransaction)
        throws(LMDBError) -> [MetaRow]
    {
        try transaction.withCursor(in: index.meta) { cursor throws(LMDBError) in
            var rows: [MetaRow] = []
            var next = try MetaRow.seek(letter, 0, with: cursor)
            while let row = next {
                rows.append(row)
                next = MetaRow.decode(try cursor.next(), letter)
            }
            return rows
        }
    }

    private static func digest(of row: MetaRow) -> Digest? {
        let digest = Digest(sum: row.words.0, files: row.words.1)
        return row.check == check(row.key, digest) ? digest : nil
    }

    private static func check(_ last: NeedleKey, _ digest: Digest) -> UInt32 {
        var mixer = Mixer()
        mixer.add(last)
        mixer.add(digest.sum)
        mixer.add(digest.files)
        return UInt32(truncatingIfNeeded: mixer.value)
    }
}
