import Locks
import Bytes
import LMDB
import Model
import Platform

/// The block checksums of one record, as the index's `meta` table keeps them.
///
/// A stored index can have the row of a record that was replaced. So a row names its record, by what
/// a compaction leaves unchanged. A row that is missing, stale or damaged only costs one whole read.
struct BlockRow: Sendable, Equatable {
    /// Files up to this size are read whole, and need no row.
    static let wholeFileBytes: UInt64 = 1 << 20
    /// The rows come before those of sections and summaries, whose writers expect to be last.
    fileprivate static let letter = UInt8(ascii: "b")

    let key: NeedleKey
    /// The record's size field.
    let size: UInt32
    let appendedAt: UInt64
    let checksums: BlockChecksums

    /// Returns `nil` for a file that needs no row.
    init?(key: NeedleKey, size: UInt32, appendedAt: UInt64, _ checksums: BlockChecksums) {
        guard checksums.length > Self.wholeFileBytes else { return nil }
        self.key = key
        self.size = size
        self.appendedAt = appendedAt
        self.checksums = checksums
    }

    fileprivate init?(decoding bytes: [UInt8], for key: NeedleKey) {
        var value = ByteBuffer(bytes: bytes)
        guard let check = value.readInteger(as: UInt32.self),
            check == CRC32C.checksum(value.readableBytesSpan),
            value.readInteger(as: NeedleKey.self) == key,
            let (size, length, time) = value.readMultipleIntegers(as: (UInt32, UInt32, UInt64).self)
        else { return nil }
        var prefixes: [UInt32] = [0]
        while let prefix = value.readInteger(as: UInt32.self) { prefixes.append(prefix) }
        guard let checksums = BlockChecksums(prefixes: prefixes, length: UInt64(length)) else {
            return nil
        }
        self.init(key: key, size: size, appendedAt: time, checksums)
    }

    static func name(of key: NeedleKey) -> ByteBuffer {
        var name = ByteBuffer()
        name.writeMultipleIntegers(letter, key)
        return name
    }

    func put(in table: Table, _ transaction: borrowing WriteTransaction) throws(LMDBError) {
        var content = ByteBuffer()
        content.writeInteger(key)
        content.writeMultipleIntegers(size, UInt32(checksums.length), appendedAt)
        for prefix in checksums.prefixes.dropFirst() { content.writeInteger(prefix) }
        var value = ByteBuffer()
        value.writeInteger(CRC32C.checksum(content.readableBytesSpan))
        value.writeImmutableBuffer(content)
        let name = Self.name(of: key)
        try transaction.put(value.readableBytesSpan, for: name.readableBytesSpan, in: table)
    }
}

extension NeedleIndex {
    /// Returns the row of a key, or `nil` if there is no intact one.
    func blockRow(_ key: NeedleKey) -> BlockRow? {
        let name = BlockRow.name(of: key)
        let bytes = try? environment.read { transaction throws(LMDBError) in
            try transaction.value(for: name.readableBytesSpan, in: meta)
        }
        return bytes.flatMap { BlockRow(decoding: $0, for: key) }
    }
}

extension Volume {
    /// The maximum number of rows that wait for a checkpoint, which a read-only disk never has.
    private static let unsavedBlockRowLimit = 1024

    /// Returns the block checksums that were last stored for a key; blocks.
    func blockRow(_ key: NeedleKey) -> BlockRow? {
        let (unsaved, index) = state.withLock { ($0.unsavedBlockRows[key], $0.generation.index) }
        return unsaved ?? index.blockRow(key)
    }

    /// Has the next checkpoint store a row.
    func save(_ row: BlockRow) {
        state.withLock { state in
            guard state.unsavedBlockRows.count < Volume.unsavedBlockRowLimit else { return }
            state.unsavedBlockRows[row.key] = row
        }
    }
}
