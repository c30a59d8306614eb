import Bytes
package import Model
package import Platform
import Locks

/// Receives a volume's data file, or only its end, into a folder that no volume server uses.
///
/// Unlike with an ``IncomingVolume``, the partial file survives a restart, so an interrupted
/// transfer can resume. Every call blocks.
package final class DetachedCopy: Sendable {
    /// The data that could not be copied intact.
    package struct Loss: Sendable {
        /// The unreadable files, sorted by key; their cookies may be corrupt too.
        package var damaged: [FileID] = []
        /// The total size of the gaps: damaged ranges that cannot be attributed to a file.
        package var gapBytes: UInt64 = 0

        package init() {}
    }

    private let paths: VolumePaths
    private let target: any Disk
    private let file: any DiskFile
    /// The writer of a whole copy; an increment stays cached, because it is copied again.
    private let writer: BulkWriter?
    /// The checksum of the bytes from the superblock's end to `end`, if they came in one run.
    private let received = Mutex<(end: UInt64, checksum: UInt32)?>((0, 0))
    private let rows: any DiskFile
    /// The offset in the source's data file at which this copy begins.
    private let start: UInt64
    private let checked = Mutex<CopyCheck?>(nil)

    /// Opens or creates the copy in an existing `folder`, truncated to at most `kept` bytes.
    package init(
        in folder: String, _ name: VolumeName, start: UInt64, keeping kept: UInt64,
        on target: any Disk
    ) throws(NeedleError) {
        let paths = VolumePaths(directory: folder, indexDirectory: folder, name: name)
        self.paths = paths
        self.start = start
        self.target = target
        (file, rows) = try disk { () throws(DiskError) in
            let file = try target.open(paths.data, target.exists(paths.data) ? .readWrite : .create)
            try file.truncate(to: min(kept, try file.length()))
            return (file, try target.open(paths.incomingIndex, .createOrTruncate))
        }
        // A resumed copy truncates this file, and no late write may follow that.
        var policy = BulkWriter.Policy()
        policy.writesBehind = false
        let isRemote = target.networkFileSystem(at: folder) != nil
        writer = start == 0 ? BulkWriter(file, isRemote ? nil : policy) : nil
    }

    deinit {
        checked.withLock { $0 = nil }
        CopyCheck.discard(paths)
    }

    /// Returns the offset in the source's data file at which the received bytes end.
    package func end() throws(NeedleError) -> UInt64 {
        try flush()
        return start + (try disk { () throws(DiskError) in try file.length() })
    }

    private func flush() throws(NeedleError) {
        try disk { () throws(DiskError) in try writer?.flush() }
    }

    /// Writes a piece of the source's data file.
    package func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        guard offset >= start else {
            throw .invalid("volume \(paths.name.id): expected data from \(start), found \(offset)")
        }
        try disk { () throws(DiskError) in
            guard let writer else {
                return try unsafe file.write(bytes.span.bytes, at: offset - start)
            }
            try unsafe writer.write(bytes.span.bytes, at: offset)
        }
        received.withLock { received in
            guard let (end, checksum) = received.take(), end == offset else { return }
            let head = min(bytes.count, max(0, SuperBlock.length - Int(offset)))
            received = unsafe (
                end + UInt64(bytes.count),
                CRC32C.checksum(
                    bytes.span.bytes.extracting(head..<bytes.count), continuing: checksum)
            )
        }
    }

    /// Takes the first bytes from an earlier copy instead of the source.
    package func write(first length: UInt64, of path: String) throws(NeedleError) {
        let earlier = DataSnapshot(
            try disk { () throws(DiskError) in try target.open(path, .read) }, length: length)
        for offset in stride(from: 0, to: length, by: DataFile.verifyPiece) {
            try write(
                earlier.read(at: offset, count: min(DataFile.verifyPiece, Int(length - offset))),
                at: offset)
        }
    }

    /// Writes a piece of the source's `.idx`.
    package func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try disk { () throws(DiskError) in try unsafe rows.write(bytes.span.bytes, at: offset) }
    }

    package func sync() throws(NeedleError) {
        try flush()
        try disk { () throws(DiskError) in try file.sync() }
    }

    /// Returns the last `count` received bytes, or all if there are fewer.
    package func lastBytes(_ count: Int) throws(NeedleError) -> [UInt8] {
        let length = try end() - start
        let count = min(UInt64(count), length)
        return try DataSnapshot(file, length: length).read(at: length - count, count: Int(count))
    }

    /// Returns whether the data can be indexed without the source's index.
    ///
    /// Every record must be intact and have a metadata CRC, which weed adds.
    /// `version` is the record format version that the source reported, or 0 if unknown. Calls
    /// `each` with the key of every record read.
    package func isSelfContained(
        version: UInt32, each: (NeedleKey) -> Void = { _ in }
    ) throws(NeedleError) -> Bool {
        let id = paths.name.id
        let length = try end() - start
        var superBlock = SuperBlock(replication: .single, ttl: .none)
        if start == 0 {
            superBlock = try DataFile(volume: id, opening: file).superBlock
        } else if version > 0 {
            superBlock.version = UInt8(clamping: version)
        }
        guard version == 0 || version == superBlock.version else { return false }
        let first = start == 0 ? superBlock.firstRecord : 0
        let view = writer?.isDirect == true ? UncachedFile(scanning: file, end: length) : file
        var scanner = RecordScanner(
            DataFile(volume: id, file: view, superBlock: superBlock), from: first, to: length)
        while case .record(let record) = try scanner.next() {
            guard record.metaCRC == .own else { return false }
            each(record.header.id)
        }
        return scanner.position == length
    }

    /// Verifies a completely received data file against the source's index.
    ///
    /// Where they disagree, records are appended to the data file to make it match; see
    /// ``CopyCheck``.
    ///
    /// - Returns: The keys of the damaged files.
    package func check(_ origin: CopyOrigin) throws(NeedleError) -> Set<NeedleKey> {
        try flush()
        // The check may correct the file.
        received.withLock { $0 = nil }
        var origin = origin
        origin.keepsIndex = false
        return try checked.withLock { (checked) throws(NeedleError) -> Set<NeedleKey> in
            checked = try CopyCheck(
                file, rows: rows, paths: paths, origin: origin, now: WallClock.nanoseconds)
            guard let checked else {
                throw .invalid(
                    "volume \(paths.name.id): the source sent no usable index to verify its data with"
                )
            }
            return Set(checked.damaged.keys)
        }
    }

    /// Replaces a damaged file with `record`, and returns whether it did.
    ///
    /// `record` is rejected if it is damaged too, or holds a different version of the file.
    package func replace(_ key: NeedleKey, with record: [UInt8]) throws(NeedleError) -> Bool {
        try checked.withLock { (checked) throws(NeedleError) -> Bool in
            try checked?.replace(key, with: record) ?? false
        }
    }

    /// Returns whether the damaged record of `key` proves that its data had `checksum`.
    ///
    /// A repair from an older backup needs this proof, because the backup may hold an earlier
    /// version of the file with the same length.
    package func hadChecksum(_ checksum: UInt32, _ key: NeedleKey) throws(NeedleError) -> Bool {
        guard let entry = checked.withLock({ $0?.damaged[key] }) else { return false }
        let footer = entry.offset + UInt64(RecordHeader.length) + UInt64(entry.size)
        let stored = try readBuffer(file, at: footer, count: 4).getInteger(at: 0, as: UInt32.self)
        let remains = try DataFile(volume: paths.name.id, opening: file).remains(of: entry)
        return (remains.checksums + [stored].compactMap(\.self)).contains {
            RecordChecksum.isSame($0, checksum)
        }
    }

    /// Stores the settings in the superblock, syncs the complete data file and moves it to `path`.
    package func finish(
        at path: String, replication: ReplicaPlacement, ttl: TimeToLive
    ) throws(NeedleError) -> Loss {
        try flush()
        let data = try DataFile(volume: paths.name.id, opening: file)
        let loss = try checked.withLock { (checked) throws(NeedleError) -> Loss in
            var loss = Loss()
            for (key, entry) in (checked?.damaged ?? [:]).ascending {
                let header = try data.header(at: entry.offset)
                let cookie = header.map { BaseReader.isFiller($0) ? 0 : $0.cookie } ?? 0
                loss.damaged.append(FileID(volume: paths.name.id, key: key, cookie: cookie))
            }
            try checked?.complete()
            loss.gapBytes = checked?.gapBytes ?? 0
            return loss
        }
        var superBlock = data.superBlock
        superBlock.replication = replication
        superBlock.ttl = ttl
        let bytes = superBlock.bytes
        try disk { () throws(DiskError) in
            try unsafe file.write(bytes.span.bytes, at: 0)
            try file.sync()
            try target.rename(paths.data, to: path)
        }
        return loss
    }

    /// Returns the checksum of the finished file, without reading it again if possible.
    package func checksum() throws(NeedleError) -> UInt32 {
        let data = try DataFile(volume: paths.name.id, opening: file)
        let end = try end()
        guard let rest = received.withLock({ $0 }), rest.end == end else {
            return try data.checksum(at: 0, length: end)
        }
        let head = UInt64(SuperBlock.length)
        return RangeChecksums.joining(
            try data.checksum(at: 0, length: head), rest.checksum, length: end - head)
    }

    /// Truncates the data file at `path` to `length`, appends the received bytes and syncs.
    package func append(to path: String, at length: UInt64) throws(NeedleError) {
        try disk { () throws(DiskError) in
            let target = try self.target.open(path, .readWrite)
            try target.truncate(to: length)
            do throws(DiskError) {
                try target.copy(from: file, at: 0, to: length, length: try file.length())
                try target.sync()
            } catch {
                try? target.truncate(to: length)
                throw error
            }
        }
    }
}

extension DetachedCopy {
    /// Returns the keys whose last record within a range of a data file is no delete; throws at damage.
    package static func storedKeys(
        in range: Range<UInt64>, of path: String, volume: VolumeID, on target: any Disk
    ) throws(NeedleError) -> Set<NeedleKey> {
        let file = try disk { () throws(DiskError) in try target.open(path, .read) }
        var cursor = RecordCursor(
            try DataFile(volume: volume, opening: file), from: range.lowerBound,
            to: range.upperBound)
        var keys: Set<NeedleKey> = []
        while let step = try cursor.next() {
            switch step {
            case .damage(let found): throw found.error(in: volume)
            case .record(let record) where record.isDelete: keys.remove(record.header.id)
            case .record(let record): keys.insert(record.header.id)
            }
        }
        return keys
    }

    /// Prepares `directory` for a received volume, and returns the path at which its data file
    /// belongs.
    ///
    /// Removes any existing volume of that name, and writes a new settings file (`.vif`).
    package static func makeRoom(
        for name: VolumeName, in directory: String, replication: ReplicaPlacement, on disk: any Disk
    ) throws(NeedleError) -> String {
        let paths = VolumePaths(directory: directory, indexDirectory: directory, name: name)
        if disk.exists(paths.data) || disk.exists(paths.info) { try paths.removeFiles(disk) }
        try VolumeInfoFile.configure(paths, on: disk, replication: "\(replication)")
        return paths.data
    }

    /// Removes a volume from `directory`, including its index and other auxiliary files.
    package static func unlink(
        _ name: VolumeName, from directory: String, on disk: any Disk
    ) throws(NeedleError) {
        try VolumePaths(directory: directory, indexDirectory: directory, name: name)
            .removeFiles(disk)
    }
}
