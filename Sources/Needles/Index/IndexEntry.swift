import Model
import Platform

typealias KeyedEntry = (key: NeedleKey, entry: IndexEntry)

/// The location of a needle's newest record.
struct IndexEntry: Equatable {
    /// Byte offset of the record in the data file; a multiple of 8.
    var offset: UInt64
    /// The size field of the record header.
    var size: UInt32
    /// The low three bytes as they are stored, and whether there is a summary.
    ///
    /// Separate properties would add eight bytes to each entry.
    private var bits: UInt32
    private var storedSummary = RecordSummary(fingerprint: 0, appendTime: 0)

    private static let deletedBit: UInt32 = 1 << 16
    private static let summaryBit: UInt32 = 1 << 24
    private static let storedBits = summaryBit - 1

    /// Whether the needle was deleted; the other properties then refer to the deleted record.
    var isDeleted: Bool {
        get { bits & Self.deletedBit != 0 }
        set { bits = bits & ~Self.deletedBit | (newValue ? Self.deletedBit : 0) }
    }

    var check: MetadataCheck {
        get { MetadataCheck(bits: bits) }
        set { bits = bits & ~MetadataCheck.mask | newValue.bits }
    }

    /// The file's fingerprint and append time; `nil` if the index has none or the lookup did not
    /// load them.
    var summary: RecordSummary? {
        get { bits & Self.summaryBit != 0 ? storedSummary : nil }
        set {
            bits = bits & ~Self.summaryBit | (newValue != nil ? Self.summaryBit : 0)
            storedSummary = newValue ?? RecordSummary(fingerprint: 0, appendTime: 0)
        }
    }

    /// Entries are equal whether or not they have the check, which follows from their record.
    static func == (one: IndexEntry, other: IndexEntry) -> Bool {
        one.isSameRecord(as: other) && one.summary == other.summary
    }

    /// Returns whether the entries are equal, ignoring their summaries.
    func isSameRecord(as other: IndexEntry) -> Bool {
        offset == other.offset && size == other.size && isDeleted == other.isDeleted
    }

    /// The maximum addressable size of a data file: 2^40 units of 8 bytes.
    static let largestOffset: UInt64 = 1 << 43

    /// Encodes the entry as the 16-byte value that the index stores for `key`.
    ///
    /// The first word holds the offset divided by 8 (5 bytes), and the check and the delete flag.
    /// The second holds the size (4 bytes) and a CRC-32C of the key and the preceding twelve bytes.
    /// All fields are big-endian (`docs/internals/format.md`, index).
    func words(for key: NeedleKey) -> (UInt64, UInt64) {
        let first = (offset >> 3) << 24 | UInt64(bits & Self.storedBits)
        let crc = IndexEntry.checksum(key, first, size)
        return (first, UInt64(size) << 32 | UInt64(crc))
    }

    init(offset: UInt64, size: UInt32, isDeleted: Bool = false, check: MetadataCheck = .unknown) {
        self.offset = offset
        self.size = size
        bits = check.bits | (isDeleted ? Self.deletedBit : 0)
    }

    /// Decodes the two words stored for `key`; `nil` when their checksum is wrong.
    init?(_ words: (UInt64, UInt64), for key: NeedleKey) {
        size = UInt32(truncatingIfNeeded: words.1 >> 32)
        guard IndexEntry.checksum(key, words.0, size) == UInt32(truncatingIfNeeded: words.1) else {
            return nil
        }
        offset = (words.0 >> 24) << 3
        bits = UInt32(truncatingIfNeeded: words.0) & Self.storedBits
    }

    private static func checksum(_ key: UInt64, _ first: UInt64, _ size: UInt32) -> UInt32 {
        unsafe withUnsafeTemporaryAllocation(byteCount: 20, alignment: 8) { buffer in
            unsafe buffer.storeBytes(of: key.bigEndian, toByteOffset: 0, as: UInt64.self)
            unsafe buffer.storeBytes(of: first.bigEndian, toByteOffset: 8, as: UInt64.self)
            unsafe buffer.storeBytes(of: size.bigEndian, toByteOffset: 16, as: UInt32.self)
            return unsafe CRC32C.checksum(UnsafeRawBufferPointer(buffer))
        }
    }
}

extension [KeyedEntry] {
    /// Returns the position of a key among entries that are sorted by key.
    func place(of key: NeedleKey) -> Int? {
        guard !isEmpty, key >= self[0].key, key <= self[count - 1].key else { return nil }
        let low = partitionPoint { $0.key >= key }
        return self[low].key == key ? low : nil
    }

    /// Merges up to `limit` sorted entries with sorted `newer` ones, and returns the first `limit`.
    func overlaid(with newer: [KeyedEntry], limit: Int) -> [KeyedEntry] {
        guard !newer.isEmpty else { return self }
        var merged: [KeyedEntry] = []
        merged.reserveCapacity(count + Swift.min(newer.count, limit))
        var rest = self[...]
        for change in newer.prefix(limit) {
            while let older = rest.first, older.key <= change.key {
                if older.key < change.key { merged.append(older) }
                rest.removeFirst()
            }
            merged.append(change)
        }
        merged += rest
        merged.removeLast(Swift.max(merged.count - limit, 0))
        return merged
    }
}

extension [NeedleKey: IndexEntry] {
    /// The entries sorted by key.
    var ascending: [(key: NeedleKey, entry: IndexEntry)] {
        var entries = map { (key: $0.key, entry: $0.value) }
        entries.sort { $0.key < $1.key }
        return entries
    }
}
