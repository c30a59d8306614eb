import LMDB
import Model

/// Reads and writes the stored summaries of index entries, fastest in ascending order of keys.
///
/// A summary's check covers its entry, so the summary of an earlier record of the key is ignored.
struct SummaryRows {
    static let letter = UInt8(ascii: "f")

    /// The key that was read last, and the row at the cursor, which is the first at or after it.
    private var position: (key: NeedleKey, row: MetaRow?)?

    /// Returns the stored summary of an entry, if it is valid; the cursor must not move meanwhile.
    mutating func summary(_ key: NeedleKey, _ entry: IndexEntry, _ cursor: borrowing Cursor)
        throws(LMDBError) -> RecordSummary?
    {
        let found = try row(atOrAfter: key, cursor)
        position = (key, found)
        guard let row = found, row.key == key else { return nil }
        let summary = RecordSummary(fingerprint: row.words.0, appendTime: row.words.1)
        return row.check == Self.check(key, entry, summary) ? summary : nil
    }

    private func row(atOrAfter key: NeedleKey, _ cursor: borrowing Cursor) throws(LMDBError)
        -> MetaRow?
    {
        if let (last, row) = position, last < key {
            // An index without summaries would otherwise cost a search for each key.
            guard let row, row.key < key else { return row }
            let next = MetaRow.decode(try cursor.next(), Self.letter)
            if next?.key == key { return next }
        }
        return try MetaRow.seek(Self.letter, key, with: cursor)
    }

    /// Returns the row that stores an entry's summary, if it has one.
    static func row(_ key: NeedleKey, _ entry: IndexEntry) -> MetaRow? {
        entry.summary.map {
            MetaRow(
                letter: letter, key: key, words: ($0.fingerprint, $0.appendTime),
                check: check(key, entry, $0))
        }
    }

    private static func check(
        _ key: NeedleKey, _ entry: IndexEntry, _ summary: RecordSummary
    ) -> UInt32 {
        var mixer = Mixer()
        mixer.add(key)
        mixer.add(entry.offset)
        mixer.add(UInt64(entry.size) << 8 | (entry.isDeleted ? 1 : 0))
        mixer.add(summary.fingerprint)
        mixer.add(summary.appendTime)
        return UInt32(truncatingIfNeeded: mixer.value)
    }
}
