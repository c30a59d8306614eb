import LMDB
import Model

/// A row of the index's `meta` table whose name is one letter and a needle key.
///
/// The value is two words and a check of four bytes (`docs/internals/format.md`, index). No method
/// allocates, because passes over an index handle one such row for each file.
struct MetaRow {
    private static let nameLength = 9
    private static let valueLength = 20

    let letter: UInt8
    let key: NeedleKey
    let words: (UInt64, UInt64)
    let check: UInt32

    /// Returns the key in a record's name, or `nil` if the record is no row with this letter.
    static func key(of record: borrowing LMDB.Record, _ letter: UInt8) -> NeedleKey? {
        let name = unsafe record.keyBytes
        guard name.count == nameLength, unsafe name[0] == letter else { return nil }
        return UInt64(bigEndian: unsafe name.loadUnaligned(fromByteOffset: 1, as: UInt64.self))
    }

    /// Returns the row at a cursor, or `nil` if there is no well-formed one with this letter.
    static func decode(_ record: consuming LMDB.Record?, _ letter: UInt8) -> MetaRow? {
        guard let record, let key = key(of: record, letter) else { return nil }
        let value = unsafe record.valueBytes
        guard value.count == valueLength else { return nil }
        let (first, second) = unsafe value.loadUnaligned(as: (UInt64, UInt64).self)
        let check = unsafe value.loadUnaligned(fromByteOffset: 16, as: UInt32.self)
        return MetaRow(
            letter: letter, key: key, words: (UInt64(bigEndian: first), UInt64(bigEndian: second)),
            check: UInt32(bigEndian: check))
    }

    /// Moves a cursor to the first row with this letter at or after `key`, and returns that row.
    static func seek(_ letter: UInt8, _ key: NeedleKey, with cursor: borrowing Cursor)
        throws(LMDBError) -> MetaRow?
    {
        try unsafe withName(letter, key) { (name) throws(LMDBError) in
            decode(try cursor.seek(atOrAfter: unsafe name.bytes), letter)
        }
    }

    func put(_ transaction: borrowing WriteTransaction, near cursor: borrowing Cursor)
        throws(LMDBError)
    {
        let value = (words.0.bigEndian, words.1.bigEndian, check.bigEndian)
        try unsafe MetaRow.withName(letter, key) { (name) throws(LMDBError) in
            try unsafe withUnsafeBytes(of: value) { (value) throws(LMDBError) in
                try unsafe transaction.put(value, for: name, near: cursor)
            }
        }
    }

    func remove(from table: Table, _ transaction: borrowing WriteTransaction) throws(LMDBError) {
        _ = try unsafe MetaRow.withName(letter, key) { (name) throws(LMDBError) in
            try transaction.delete(unsafe name.bytes, in: table)
        }
    }

    private static func withName<R>(
        _ letter: UInt8, _ key: NeedleKey, _ body: (UnsafeRawBufferPointer) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        // The letter is the last byte of the first word, and so directly precedes the key.
        let words = (UInt64(letter).bigEndian, key.bigEndian)
        return try unsafe withUnsafeBytes(of: words) { (bytes) throws(LMDBError) in
            try unsafe body(UnsafeRawBufferPointer(rebasing: bytes.suffix(nameLength)))
        }
    }
}
