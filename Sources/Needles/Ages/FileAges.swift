import Bytes
import Model
import Platform

/// What a volume knows about the age of its files: when the first was written, and when each
/// expires.
///
/// The index stores this value beside its checkpoint. If an index lacks it, ``AgeCensus`` rebuilds
/// it.
struct FileAges: Equatable {
    /// The Unix second of the first file, which a compaction may have dropped since; 0 if unknown.
    private(set) var firstWrite: UInt64 = 0
    /// The largest size that the data file had before a compaction.
    private(set) var formerSize: UInt64 = 0
    /// The files with a TTL, among those below ``firstUncountedKey``.
    private(set) var expiring = ExpiryTable()
    /// The key at which the census continues, or `nil` if every file is counted.
    var firstUncountedKey: NeedleKey?

    /// The state of a volume whose files have yet to be examined.
    static let unknown = FileAges(firstUncountedKey: 0)

    init(firstUncountedKey: NeedleKey? = nil) { self.firstUncountedKey = firstUncountedKey }

    /// Counts a new file with a record of `bytes`; `appendedAt` is in Unix nanoseconds.
    @inline(__always)
    mutating func add(_ key: NeedleKey, _ lifetime: Lifetime?, bytes: UInt64, appendedAt: UInt64) {
        let second = appendedAt / 1_000_000_000
        // The wrapping subtraction sorts 0, which means unknown, after every real time.
        let isEarliest = second &- 1 < firstWrite &- 1
        // A compaction gives the records that stand in for expired files the earliest possible time.
        if isEarliest, appendedAt > CompactionCopier.expiredTime + 1 {
            firstWrite = second
        }
        if let lifetime, isCounted(key) { expiring.add(lifetime, bytes: bytes, now: second) }
    }

    /// Stops counting a file that is overwritten or deleted; `lifetime` may read from the disk.
    mutating func remove(_ key: NeedleKey, _ lifetime: @autoclosure () -> Lifetime?, bytes: UInt64)
    {
        guard !expiring.isEmpty, isCounted(key), let lifetime = lifetime() else { return }
        expiring.remove(lifetime, bytes: bytes)
    }

    /// Inherits the first write and the size of the data file that a compaction replaces.
    mutating func succeed(_ old: FileAges, size: UInt64) {
        noteWrite(at: old.firstWrite)
        formerSize = max(old.formerSize, size)
    }

    /// Notes that the volume had a file in the Unix `second`, unless that is 0.
    mutating func noteWrite(at second: UInt64) {
        if second > 0 { firstWrite = min(firstWrite == 0 ? .max : firstWrite, second) }
    }

    private func isCounted(_ key: NeedleKey) -> Bool { firstUncountedKey.map { key < $0 } ?? true }

    // MARK: Stored form

    /// Returns the stored form, whose checksum also covers the checkpoint that it belongs to.
    func bytes(for checkpoint: ByteBuffer) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeMultipleIntegers(firstWrite, formerSize, firstUncountedKey ?? 0)
        buffer.writeInteger(UInt8(firstUncountedKey == nil ? 0 : 1))
        expiring.write(to: &buffer)
        buffer.writeInteger(Checkpoint.checksum(ofRow: buffer, for: checkpoint))
        return buffer
    }

    /// Returns `nil` if the bytes are damaged, or were stored with another checkpoint.
    init?(_ bytes: ByteBuffer, for checkpoint: ByteBuffer) {
        guard var body = Checkpoint.body(ofRow: bytes, for: checkpoint),
            let (first, size, key, flags) = body.readMultipleIntegers(
                as: (UInt64, UInt64, UInt64, UInt8).self), flags <= 1,
            let expiring = ExpiryTable(reading: &body)
        else { return nil }
        firstWrite = first
        formerSize = size
        self.expiring = expiring
        firstUncountedKey = flags == 1 ? key : nil
    }
}
