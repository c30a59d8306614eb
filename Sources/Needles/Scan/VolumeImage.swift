import Bytes
package import Model
import Platform

/// A point-in-time view of a volume, defined by a prefix of its data file.
///
/// The file is only read. Opening verifies every record, and builds an index in a scratch folder. Every call blocks.
package final class VolumeImage: Sendable {
    /// The newest record of a file.
    package struct File: Sendable {
        package let key: NeedleKey
        /// Where the record lies in the data file.
        package let range: Range<UInt64>
        /// The needle, or `nil` if the record is damaged.
        package let needle: StoredNeedle?

        package var isExpired: Bool { needle?.isExpired(at: WallClock.seconds) ?? false }
    }

    /// The maximum number of ranges in ``gaps``.
    private static let gapLimit = 1 << 16

    private let data: DataFile
    private let index: NeedleIndex
    /// The length of the prefix, limited to the length of the file.
    package let length: UInt64
    /// The number of files that are not deleted, including expired and damaged ones.
    package let fileCount: UInt64
    /// The size without deleted and overwritten files.
    package let liveBytes: UInt64
    /// The Unix second of the last upload, or 0 if the records have no times.
    package let lastWrite: UInt64
    /// The files whose newest record is damaged, sorted by key.
    package let damaged: [FileID]
    /// The damaged ranges that no metadata CRC attributes to a file, in ascending order.
    package let gaps: [Range<UInt64>]
    /// The offset below which a record may have been superseded by a damaged one, or 0.
    package let doubtfulEnd: UInt64

    /// Reads the first `length` bytes of a data file.
    package init(
        _ path: String, volume: VolumeID, length: UInt64,
        progress: (UInt64) -> Void = { _ in }
    ) throws(NeedleError) {
        let file = try disk { () throws(DiskError) in try PosixDisk().open(path, .read) }
        let data = try DataFile(volume: volume, opening: file)
        let end = min(length, try disk { () throws(DiskError) in try file.length() })
        try data.checkSuperBlock(length: end)
        // The open index stays readable when its directory is removed.
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let index = try NeedleIndex(volume: volume, path: scratch.path + "/index")
        var builder = IndexBuilder(index: index, data: data, kind: .files, from: nil)
        let found = try VolumeImage.scan(to: end, into: &builder, progress)
        damaged = found.damaged
        gaps = found.gaps
        doubtfulEnd = found.doubtfulEnd
        fileCount = builder.counts.files - builder.counts.deletes
        liveBytes = end - min(end, builder.counts.deletedBytes)
        lastWrite = builder.counts.lastWrite / 1_000_000_000
        self.data = data
        self.index = index
        self.length = end
    }

    deinit { index.close() }

    private static func scan(
        to end: UInt64, into builder: inout IndexBuilder, _ progress: (UInt64) -> Void
    ) throws(NeedleError) -> (damaged: [FileID], gaps: [Range<UInt64>], doubtfulEnd: UInt64) {
        var cursor = RecordCursor(builder.data, to: end)
        var damaged: [NeedleKey: FileID] = [:]
        var gaps: [Range<UInt64>] = []
        var doubtfulEnd: UInt64 = 0
        while let step = try cursor.next() {
            switch step {
            case .record(let record):
                try builder.apply(record)
                if !damaged.isEmpty { damaged[record.header.id] = nil }
                if record.doubt == .key { doubtfulEnd = record.end }
                progress(record.length)
            case .damage(let damage):
                if let record = damage.record, !record.isDelete {
                    damaged[record.header.id] = record.file(in: builder.data.volume)
                }
                // A restore overwrites files, so it relies on a key only if the metadata CRC
                // confirms it.
                guard let record = damage.confirmedRecord else {
                    if gaps.count < gapLimit { gaps.append(damage.range) }
                    doubtfulEnd = damage.range.upperBound
                    continue
                }
                try builder.apply(record.indexed)
                if record.isDelete { damaged[record.header.id] = nil }
            }
        }
        try builder.flush(nil)
        return (damaged.values.sorted { $0.key < $1.key }, gaps, doubtfulEnd)
    }

    package var version: UInt8 { data.version }
    /// The byte range of the superblock.
    package var superBlock: Range<UInt64> { 0..<data.superBlock.firstRecord }

    /// Returns the encoded superblock with the given settings substituted.
    package func head(replication: ReplicaPlacement, ttl: TimeToLive) -> [UInt8] {
        var block = data.superBlock
        block.replication = replication
        block.ttl = ttl
        return block.bytes
    }

    /// The TTL in the superblock of the data file at `path`.
    package static func ttl(of path: String) throws(NeedleError) -> TimeToLive {
        let file = try disk { () throws(DiskError) in try PosixDisk().open(path, .read) }
        return try DataFile(volume: 0, opening: file).superBlock.ttl
    }

    /// Returns the largest key below `limit`, including deleted files, or 0 if there is none.
    package func largestKey(below limit: NeedleKey) throws(NeedleError) -> NeedleKey {
        try index.largestKey(below: limit)
    }

    /// Reads a file, or returns `nil` if the key is unknown or deleted.
    package func file(_ key: NeedleKey) throws(NeedleError) -> File? {
        try file(key, try index.lookup(key))
    }

    /// Reads the last version of a file, even if that has been deleted since.
    package func lastVersion(of key: NeedleKey) throws(NeedleError) -> StoredNeedle? {
        guard let entry = try index.lookup(key) else { return nil }
        return try data.read(key, entry)
    }

    /// Returns one page of the keys of files that are not deleted, starting at the key `first`.
    ///
    /// At most `limit` index entries are examined. `next` starts the next page, and is `nil` after
    /// the last page.
    package func keys(
        from first: NeedleKey, limit: Int
    ) throws(NeedleError) -> (keys: [NeedleKey], next: NeedleKey?) {
        let page = try index.page(from: first, limit: limit)
        let last = page.count == limit ? page[limit - 1].key : .max
        return (
            page.filter { $0.entry?.isDeleted != true }.map(\.key), last < .max ? last + 1 : nil
        )
    }

    private func file(_ key: NeedleKey, _ entry: IndexEntry?) throws(NeedleError) -> File? {
        guard let entry, !entry.isDeleted else { return nil }
        let range = entry.offset..<min(entry.offset + data.length(size: entry.size), length)
        do throws(NeedleError) {
            return File(key: key, range: range, needle: try data.read(key, entry))
        } catch .damaged {
            return File(key: key, range: range, needle: nil)
        }
    }

    /// Reads a range of the data file.
    package func bytes(_ range: Range<UInt64>) throws(NeedleError) -> [UInt8] {
        try DataSnapshot(data, length: length).read(at: range.lowerBound, count: range.count)
    }

    /// Returns the CRC-32C of a range of a data file; `crc` is the checksum of the preceding bytes.
    package static func checksum(
        of path: String, _ range: Range<UInt64>, continuing crc: UInt32 = 0
    ) throws(NeedleError) -> UInt32 {
        let file = try disk { () throws(DiskError) in try PosixDisk().open(path, .read) }
        let data = DataFile(
            volume: 0, file: file, superBlock: SuperBlock(replication: .single, ttl: .none))
        return try data.checksum(at: range.lowerBound, length: UInt64(range.count), continuing: crc)
    }
}
