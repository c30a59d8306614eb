import Glibc
import Log
package import Model
package import Platform

/// A read-only view of a volume on disk, with the contents that a server would see after crash
/// recovery.
///
/// Recovery runs on a private copy of the index, so the directory is not modified. It may be
/// read-only, in use by a server, or written by SeaweedFS. Changes after opening are not seen.
///
/// Unlike a ``Volume``, it also returns files that may be outdated, and a scan reports that as damage.
package struct ReadOnlyVolume {
    /// One result of a scan.
    package enum Item {
        /// The current version of a file, and where its record lies.
        case file(StoredNeedle, Range<UInt64>)
        /// A tombstone, or the record of a deleted, overwritten or expired file.
        case obsolete(StoredNeedle, Range<UInt64>, isTombstone: Bool)
        /// A file whose current version cannot be read; `cookie` is `nil` if even the cookie is
        /// unreadable.
        case unreadable(NeedleKey, cookie: UInt32?, reason: String)
        /// A message that describes damage in the data file.
        case damage(String)
    }

    /// The maximum number of attempts to copy an index that a running server keeps changing.
    ///
    /// If the index changes during every attempt, the last copy is used, provided that it passes
    /// verification.
    private static let copyAttempts = 5

    package let id: VolumeID
    /// The length of the data file.
    package let length: UInt64
    private let state: Volume.State
    /// The time that a server of this directory would not count toward the age of files.
    private let corrections: [TrustedTime.Correction]
    /// Whether a gap may hide the newest record of some keys, even if it has been compacted away.
    package var hasDoubtfulKeys: Bool
    private var data: DataFile { state.generation.data }

    /// Opens a volume, blocking for a full scan if there is no usable index.
    package init(directory: String, indexDirectory: String?, name: VolumeName) throws(NeedleError) {
        let source = VolumePaths(
            directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
        // The scratch directory is removed on return, so killing the process later leaves nothing
        // behind. The index stays readable because it is already open.
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        try self.init(
            ReadOnlyVolume.copyIndex(of: source, to: scratch), on: ReadOnlyDisk(base: PosixDisk()))
    }

    /// Opens a volume from an open data file and an open `.idx` file (`rows`), if it has one.
    ///
    /// The files need not have a path on disk.
    package init(_ name: VolumeName, data: any DiskFile, rows: (any DiskFile)?) throws(NeedleError)
    {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let paths = VolumePaths(directory: scratch.path, indexDirectory: scratch.path, name: name)
        var files = [paths.data: data]
        files[paths.legacyIndex] = rows
        try self.init(paths, on: ReadOnlyDisk(base: PosixDisk(), openFiles: files))
    }

    private init(_ paths: VolumePaths, on source: ReadOnlyDisk) throws(NeedleError) {
        var recovery = Recovery(paths: paths, disk: source, logger: .silent)
        recovery.syncedRanges = SyncedRanges(in: paths.directory, on: source)
        let hasIndex = !paths.indexGenerations().isEmpty || source.exists(paths.legacyIndex)
        var state = try recovery.open()
        let file = state.generation.data.file
        let length = try disk { () throws(DiskError) in try file.length() }
        // Count an incomplete last record as damage if there is no index. Only an index could show
        // whether it is an interrupted write, or an acknowledged write that was truncated later.
        if !hasIndex { state.counts.damagedBytes += length - min(state.end, length) }
        self.length = length
        self.state = state
        hasDoubtfulKeys = state.counts.doubtfulEnd > 0
        id = paths.name.id
        let clock = TrustedClock()
        ClockFile.resume(
            clock, from: [paths.directory], on: source, newest: state.counts.lastAppend)
        corrections = clock.time.corrections
    }

    private func hasExpired(_ needle: StoredNeedle) -> Bool {
        needle.isExpired(at: WallClock.seconds, corrections: corrections)
    }

    /// Copies a volume's index files, and returns the paths of the volume with that copy.
    static func copyIndex(of source: VolumePaths, to scratch: ScratchDirectory) throws(NeedleError)
        -> VolumePaths
    {
        let paths = VolumePaths(
            directory: source.directory, indexDirectory: scratch.path, name: source.name)
        try disk { () throws(DiskError) in
            for number in source.indexGenerations() {
                try copy(source.index(number), to: paths.index(number))
            }
            try copy(source.foundLegacyIndex(PosixDisk()), to: paths.legacyIndex)
        }
        return paths
    }

    /// Copies a file that a server may change or remove meanwhile.
    private static func copy(_ path: String, to target: String) throws(DiskError) {
        func changeTime() -> [Int] {
            var status = stat()
            _ = unsafe stat(PathText.path(path), &status)
            return [status.st_ctim.tv_sec, status.st_ctim.tv_nsec]
        }
        for _ in 0..<copyAttempts {
            let before = changeTime()
            let file: any DiskFile
            do throws(DiskError) {
                file = try PosixDisk().open(path, .read)
            } catch {
                guard error.isNotFound else { throw error }
                return
            }
            try PosixDisk().open(target, .createOrTruncate)
                .copy(from: file, at: 0, to: 0, length: try file.length())
            if changeTime() == before { return }
        }
    }

    /// Reads a file, or returns `nil` if it is unknown, deleted or expired, or the cookie differs.
    package func read(_ key: NeedleKey, cookie: UInt32) throws(NeedleError) -> StoredNeedle? {
        try read(key).flatMap { $0.cookie == cookie ? $0 : nil }
    }

    /// Reads a file without checking the cookie; `nil` if it is unknown, deleted or expired.
    package func read(_ key: NeedleKey) throws(NeedleError) -> StoredNeedle? {
        guard let entry = try liveEntry(key) else { return nil }
        let needle = try data.read(key, entry)
        return hasExpired(needle) ? nil : needle
    }

    /// Reads the last version of a file, even if that has been deleted since.
    package func lastVersion(of key: NeedleKey) throws(NeedleError) -> StoredNeedle? {
        guard let entry = try entry(key) else { return nil }
        return try data.read(key, entry)
    }

    /// Visits the key of every file that is not deleted.
    package func forEachKey(_ body: (NeedleKey) throws -> Void) throws {
        try forEachLiveEntry { key, _ in
            try body(key)
            return true
        }
    }

    /// The append time of the newest record, in Unix nanoseconds.
    package var lastAppend: UInt64 { state.counts.lastAppend }

    /// Whether damage may have destroyed records that are in no index.
    package var hasUnknownLoss: Bool { state.counts.damagedBytes > 0 }

    /// Passes the records to `body` in file order, followed by the files in damaged ranges.
    ///
    /// Stops if `body` returns false. Each live file is reported exactly once, as `file` or
    /// `unreadable`. Tombstones and deleted, overwritten or expired files are reported only with
    /// `includingObsolete`.
    package func scan(includingObsolete: Bool, _ body: (Item) throws -> Bool) throws {
        var cursor = RecordCursor(data, to: min(state.end, length))
        var skipped: [Range<UInt64>] = []
        var visited = 0
        while true {
            let step: RecordCursor.Step?
            do throws(NeedleError) {
                step = try cursor.next()
            } catch {
                // After a read error, the remaining files are found through the index below.
                guard try body(.damage(error.description)) else { return }
                break
            }
            guard let step else { break }
            switch step {
            case .damage(let damage):
                skipped.append(damage.range)
                guard try body(.damage(describe(damage))) else { return }
            case .record(let record):
                let entry = try liveEntry(record.header.id)
                let isLive = entry?.offset == record.offset
                if isLive { visited += 1 }
                guard isLive || includingObsolete else { continue }
                var place = IndexEntry(offset: record.offset, size: record.header.size)
                if isLive, let entry { place.check = entry.check }
                let item = item(record.header.id, place, isLive: isLive)
                if case .obsolete = item, !includingObsolete { continue }
                guard try body(item) else { return }
            }
        }
        var loss = try damagedEnd()
        if loss == nil, skipped.isEmpty, hasDoubtfulKeys {
            loss = "volume \(id) has lost some records; \(ReadOnlyVolume.unknownContent)"
        }
        if let loss, try !body(.damage(loss)) { return }
        var live = 0
        try forEachLiveEntry { _, _ in
            live += 1
            return true
        }
        guard live != visited else { return }
        skipped.append(cursor.position..<UInt64.max)
        try forEachLiveEntry { key, entry in
            // SeaweedFS has no checksum on keys, so the scan may have taken a record with a corrupt
            // key for a different file.
            let wasVisited =
                !skipped.containsOffset(entry.offset)
                && (try? data.header(at: entry.offset))?.id == key
            guard !wasVisited else { return true }
            let item = item(key, entry, isLive: true)
            if case .obsolete = item, !includingObsolete { return true }
            return try body(item)
        }
    }

    private func entry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        if let entry = state.recent[key] { return entry }
        return try state.generation.index.lookup(key)
    }

    private func liveEntry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        try entry(key).flatMap { $0.isDeleted ? nil : $0 }
    }

    private func forEachLiveEntry(_ body: (NeedleKey, IndexEntry) throws -> Bool) throws {
        var pages = try IndexPages(state.generation.index)
        while let page = try pages.next() {
            for case (let key, let entry?) in page where !entry.isDeleted {
                if state.recent[key] == nil, try !body(key, entry) { return }
            }
        }
        for (key, entry) in state.recent.ascending where !entry.isDeleted {
            guard try body(key, entry) else { return }
        }
    }

    private func item(_ key: NeedleKey, _ entry: IndexEntry, isLive: Bool) -> Item {
        let range = entry.offset..<entry.offset + data.length(size: entry.size)
        do throws(NeedleError) {
            let needle = try data.read(key, entry)
            guard isLive, !hasExpired(needle) else {
                return .obsolete(needle, range, isTombstone: entry.size == 0)
            }
            return .file(needle, range)
        } catch {
            guard isLive else { return .damage(error.description) }
            return .unreadable(key, cookie: try? data.cookie(key, entry), reason: error.description)
        }
    }

    private func describe(_ damage: DamagedRange) -> String {
        let text = "\(damage.error(in: id)); \(damage.range.count) bytes were skipped"
        if damage.confirmedRecord != nil { return text }
        return state.counts.damagedBytes > 0 ? "\(text); \(ReadOnlyVolume.unknownContent)" : text
    }

    /// Describes any trailing bytes that an interrupted write does not explain.
    private func damagedEnd() throws(NeedleError) -> String? {
        guard state.counts.damagedBytes > 0, try !data.isZero(from: state.end, to: length) else {
            return nil
        }
        return
            "volume \(id): the \(length - state.end) bytes at offset \(state.end) are no records; "
            + ReadOnlyVolume.unknownContent
    }

    private static let unknownContent =
        "no index says what they held, so files may be missing, and deleted or overwritten ones "
        + "may reappear"
}

extension [Range<UInt64>] {
    /// Whether one of these ascending, disjoint ranges contains an offset.
    func containsOffset(_ offset: UInt64) -> Bool {
        let low = partitionPoint { $0.upperBound > offset }
        return low < count && self[low].contains(offset)
    }
}
