internal import LMDB
internal import Model

/// Reads and writes the stored summaries of index entries, fastest in ascending order of keys.
///
/// A summary's check covers its entry, so the summary of an earlier record of the key is ignored.
struct SummaryRows {
    static let letter = UInt8(ascii: "f")

    /// Whether the cursor is at the row of the key that was read last.
    private var isInStep = false

    /// Returns the stored summary of an entry, if it is valid.
    mutating func summary(_ key: NeedleKey, _ entry: IndexEntry, _ cursor: borrowing Cursor)
        throws(LMDBError) -> RecordSummary?
    {
        var row = isInStep ? MetaRow.decode(try cursor.next(), Self.letter) : nil
        if row?.key != key { row = try MetaRow.seek(Self.letter, key, with: cursor) }
        isInStep = row?.key == key
        guard isInStep, let row else { return nil }
        let summary = RecordSummary(fingerprint: row.words.0, stamp: row.words.1)
        return row.check == Self.check(key, entry, summary) ? summary : nil
    }

    /// Returns the row that stores an entry's summary, if it has one.
    static func row(_ key: NeedleKey, _ entry: IndexEntry) -> MetaRow? {
        entry.summary.map {
            MetaRow(
                letter: letter, key: key, words: ($0.fingerprint, $0.stamp),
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
        mixer.add(summary.stamp)
        return UInt32(truncatingIfNeeded: mixer.value)
    }
}
