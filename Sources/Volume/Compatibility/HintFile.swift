import Bytes
import Model
import Platform

/// A note that a file may differ between the local replica and the others.
package struct Hint: Hashable, Sendable {
    var volume: VolumeID
    var key: NeedleKey
    var cookie: UInt32

    init(_ id: FileID) {
        volume = id.volume
        key = id.key
        cookie = id.cookie
    }

    var fileID: FileID { FileID(volume: volume, key: key, cookie: cookie) }
}

/// The on-disk storage of a ``HintLog``: an append-only file of checksummed 32-byte records, which
/// is compacted by rewriting it.
///
/// One thread writes at a time. It works on a copy of this struct, so that the lock of the
/// ``HintLog`` is not held during I/O.
struct HintFile: Sendable {
    /// A record that adds or removes a hint.
    struct Change: Sendable {
        var hint: Hint
        /// When the hint was recorded, in Unix seconds; 0 removes the hint.
        var since: UInt64
    }

    static let name = "copies.owed"
    static let recordBytes = 32
    /// The maximum number of bytes read at startup.
    static let fileLimit = 256 << 20

    private let disk: any Disk
    private let directory: String
    private let path: String
    private var file: any DiskFile
    private var end: UInt64
    private(set) var records: Int
    /// Whether a write has failed, so that the file must be rewritten.
    var isBehind = false

    /// Opens or creates the file in `directory`, and loads the pending hints into `hints`.
    ///
    /// The next append overwrites a torn last record. Corrupt records are skipped and counted in
    /// `damaged`. Blocks.
    init(
        in directory: String, disk: any Disk, hints: inout [Hint: UInt64], damaged: inout Int
    ) throws(DiskError) {
        self.disk = disk
        self.directory = directory
        path = directory + "/" + HintFile.name
        guard disk.exists(path) else {
            file = try disk.open(path, .createOrTruncate)
            try file.sync()
            try disk.syncDirectory(directory)
            end = 0
            records = 0
            return
        }
        var bytes = ByteBuffer(bytes: try disk.readFile(path, limit: HintFile.fileLimit))
        var count = 0
        while let record = bytes.readSlice(length: HintFile.recordBytes) {
            count += 1
            guard let change = HintFile.decode(record) else {
                damaged += 1
                continue
            }
            hints[change.hint] = change.since == 0 ? nil : change.since
        }
        records = count
        end = UInt64(count * HintFile.recordBytes)
        file = try disk.open(path, .readWrite)
    }

    /// Appends records, and blocks until the new hints are durable.
    mutating func append(_ changes: [Change]) throws(DiskError) {
        var buffer = ByteBuffer()
        for change in changes { HintFile.encode(change, into: &buffer) }
        try file.write(buffer.readableBytesSpan, at: end)
        // Removals need no sync: losing one only repeats an idempotent replay.
        if changes.contains(where: { $0.since != 0 }) { try file.sync() }
        end += UInt64(buffer.readableBytes)
        records += changes.count
    }

    /// Replaces the file with one that contains only `hints`; blocks on disk I/O.
    mutating func rewrite(_ hints: [Hint: UInt64]) throws(DiskError) {
        var buffer = ByteBuffer()
        for (hint, since) in hints {
            HintFile.encode(Change(hint: hint, since: since), into: &buffer)
        }
        try disk.replaceFile(path, in: directory, with: Array(buffer.readableBytesView))
        file = try disk.open(path, .readWrite)
        end = UInt64(buffer.readableBytes)
        records = hints.count
        isBehind = false
    }

    private static func encode(_ change: Change, into buffer: inout ByteBuffer) {
        var record = ByteBuffer()
        record.writeMultipleIntegers(
            UInt32(change.since == 0 ? 2 : 1), change.hint.volume, change.hint.key,
            change.hint.cookie, change.since)
        record.writeInteger(CRC32C.checksum(record.readableBytesSpan))
        buffer.writeBuffer(&record)
    }

    private static func decode(_ record: ByteBuffer) -> Change? {
        var record = record
        let checksum = CRC32C.checksum(record.readableBytesSpan.extracting(0..<recordBytes - 4))
        guard
            let (kind, volume, key, cookie, since, stored) = record.readMultipleIntegers(
                as: (UInt32, UInt32, UInt64, UInt32, UInt64, UInt32).self),
            stored == checksum, kind == (since == 0 ? 2 : 1)
        else { return nil }
        let id = FileID(volume: volume, key: key, cookie: cookie)
        return Change(hint: Hint(id), since: since)
    }
}

extension HintFile {
    /// Adds a directory's stored hints to `hints`, and the files in its ``InFlightTable`` to
    /// `found`.
    static func readAll(
        _ directory: String, _ disk: any Disk, _ hints: inout [Hint: UInt64],
        _ found: inout [FileID], _ damaged: inout Int
    ) throws {
        if disk.exists("\(directory)/\(HintFile.name)") {
            var read: [Hint: UInt64] = [:]
            _ = try HintFile(in: directory, disk: disk, hints: &read, damaged: &damaged)
            hints.merge(read) { min($0, $1) }
        }
        if disk.exists("\(directory)/\(InFlightTable.name)") {
            _ = try InFlightTable(in: directory, found: &found)
        }
    }
}
