import Bytes
import Glibc
public import Model
import Platform

/// Read-only access to a volume's index, which is safe while a server uses the volume.
///
/// Results include the records above the watermark, which the index does not cover yet. If a file
/// is written or deleted after the inspector was opened, results may show its old or its new state.
public struct IndexInspector {
    /// The counts and sizes of an index.
    public struct Statistics: Sendable, Equatable {
        /// The path of the index file.
        public let path: String
        /// The number of entries, in total and for deleted needles.
        public let entries, deleted: Int
        /// The depth of the B-tree, and the number of bytes in use in the index file.
        public let depth, usedBytes: Int
        /// The total length of the records of live needles.
        public let liveBytes: UInt64
        /// Every record below this offset is in the index.
        public let watermark: UInt64
        /// Length of the data file.
        public let dataLength: UInt64
        /// The compaction revision of the data file that the index describes.
        public let revision: UInt16
        /// The largest needle key.
        public let maxKey: NeedleKey
        /// The number of live files.
        package let files: Int
        /// The number of records above the watermark.
        package let unindexedRecords: Int
        /// The problems found, which may make the numbers inaccurate.
        package let problems: [String]
    }

    /// The location of a needle in the data file.
    public struct Location: Sendable, Equatable {
        /// The byte offset of the needle's record.
        public let offset: UInt64
        /// The size field of the record header.
        public let size: UInt32
        /// Whether the needle was deleted.
        public let isDeleted: Bool
        /// Whether the record lies above the watermark and was found by scanning.
        public let isAboveWatermark: Bool
        /// Cookie in the record.
        public let cookie: UInt32
    }

    /// The result of a verification.
    public struct Verification: Sendable, Equatable {
        /// The number of records read.
        public var records = 0
        /// The number of index entries compared.
        public var entries = 0
        /// The total number of problems.
        public var problemCount = 0
        /// The messages of the first 100 problems.
        public var problems: [String] = []

        mutating func add(_ problem: String) {
            problemCount += 1
            if problems.count < 100 { problems.append(problem) }
        }
    }

    /// How long to wait for a matching index while a volume is being created or compacted.
    private static let openTimeout = Duration.seconds(2)

    let paths: VolumePaths
    let data: DataFile
    let index: NeedleIndex
    let checkpoint: Checkpoint
    let length: UInt64
    /// The reason why a server would rebuild this index, or `nil` if it matches the data file.
    let mismatch: String?
    /// The maximum number of unindexed keys held in memory; more keys require additional scans.
    var unindexedLimit = 1 << 18

    /// Opens a volume's data file and newest index for reading.
    public init(directory: String, name: VolumeName) throws(NeedleError) {
        try self.init(directory: directory, indexDirectory: nil, name: name)
    }

    /// Opens a volume whose index may be in another directory.
    package init(directory: String, indexDirectory: String?, name: VolumeName) throws(NeedleError) {
        let paths = VolumePaths(
            directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
        self = try IndexInspector.open(paths)
    }

    private static func open(_ paths: VolumePaths) throws(NeedleError) -> IndexInspector {
        let deadline = ContinuousClock.now + openTimeout
        while true {
            let generations = paths.indexGenerations()
            do throws(NeedleError) {
                return try IndexInspector(paths, generations)
            } catch {
                let isChanging =
                    generations != paths.indexGenerations()
                    || LiveScanner.wasModified(paths.data, within: 1)
                guard isChanging, ContinuousClock.now < deadline else { throw error }
                usleep(20_000)
            }
        }
    }

    private init(_ paths: VolumePaths, _ generations: [UInt64]) throws(NeedleError) {
        let id = paths.name.id
        let file: any DiskFile
        do throws(DiskError) {
            file = try PosixDisk().open(paths.data, .read)
        } catch {
            guard error.isNotFound else { throw NeedleError(error) }
            throw .io(
                "volume \(id) is not in \(paths.directory): \(paths.data) does not exist; check the "
                    + "directory and the collection")
        }
        self.paths = paths
        let data = try DataFile.open(file, of: paths.name, bases: nil)
        self.data = data
        (index, checkpoint) = try IndexInspector.newestIndex(of: data, paths, generations)
        // Read the length after the checkpoint. Otherwise a running server could move the watermark
        // beyond the length that was read.
        length = try disk { () throws(DiskError) in try data.file.length() }
        let fingerprint = try Volume.fingerprint(data, record: checkpoint.lastRecord)
        mismatch =
            checkpoint.watermark <= length + 8 && checkpoint.fingerprint == fingerprint
            ? nil : "the last record that \(index.path) covers is not the one in \(paths.data)"
    }

    /// Opens the newest index whose checkpoint has the data file's compaction revision.
    private static func newestIndex(
        of data: DataFile, _ paths: VolumePaths, _ generations: [UInt64]
    ) throws(NeedleError) -> (NeedleIndex, Checkpoint) {
        var failure: NeedleError?
        for number in generations {
            do throws(NeedleError) {
                let index = try NeedleIndex(
                    volume: data.volume, path: paths.index(number), readOnly: true)
                if let checkpoint = try index.checkpoint(),
                    checkpoint.revision == data.superBlock.revision
                {
                    return (index, checkpoint)
                }
            } catch {
                failure = failure ?? error
            }
        }
        throw failure
            ?? .invalid(
                "volume \(data.volume) has no index for its data file in \(paths.indexDirectory); if "
                    + "its server uses -dir.idx, pass that too; otherwise a server builds the index "
                    + "when it opens the volume")
    }

    /// Returns whether the index knows of records that are missing from the data file.
    func showsLoss() throws(NeedleError) -> Bool {
        guard mismatch == nil, checkpoint.counts.damagedBytes == 0 else { return true }
        // Recovery fills a lost end with zeros, which remain after the loss has been accepted.
        let shortest = data.length(size: 0)
        guard checkpoint.watermark >= data.firstLocalRecord + shortest else { return false }
        return try data.isZero(from: checkpoint.watermark - shortest, to: checkpoint.watermark)
    }

    /// Computes statistics from the whole index and the records above the watermark.
    public func statistics() throws(NeedleError) -> Statistics {
        let tree = try index.statistics()
        var entries = 0
        var deleted = 0
        var files = 0
        var live = UInt64(0)
        var maxKey = checkpoint.counts.maxKey
        let walk = try walk(keys: 0...NeedleKey.max) { batch throws(NeedleError) in
            entries += batch.count
            for item in batch {
                guard let entry = item.entry else { continue }
                maxKey = max(maxKey, item.key)
                if entry.isDeleted {
                    deleted += 1
                } else {
                    files += 1
                    live += data.length(size: entry.size)
                }
            }
            return true
        }
        return Statistics(
            path: index.path, entries: entries, deleted: deleted, depth: tree.depth,
            usedBytes: tree.usedBytes, liveBytes: live, watermark: checkpoint.watermark,
            dataLength: length, revision: checkpoint.revision, maxKey: maxKey, files: files,
            unindexedRecords: walk.unindexedRecords, problems: walk.findings.problems)
    }

    /// Returns the location of a needle, or `nil` if it is unknown.
    ///
    /// Scans the records above the watermark, and throws if damage there may hide a newer record.
    public func location(of key: NeedleKey) throws(NeedleError) -> Location? {
        var found: Item?
        let walk = try walk(keys: key...key) { batch throws(NeedleError) in
            found = batch.first
            return true
        }
        if let damage = walk.lastDamage, damage.range.lowerBound >= (found?.entry?.offset ?? 0) {
            throw .damaged(
                data.volume, offset: damage.range.lowerBound,
                expected: "a record that may be the newest of needle \(hex(key))",
                found: damage.reason)
        }
        guard let found else { return nil }
        guard let entry = found.entry else {
            throw .index(data.volume, IndexInspector.wrongChecksum(key))
        }
        return Location(
            offset: entry.offset, size: entry.size, isDeleted: entry.isDeleted,
            isAboveWatermark: found.isAboveWatermark,
            cookie: try data.header(key, entry)?.cookie ?? 0)
    }

    static func wrongChecksum(_ key: NeedleKey) -> String {
        "the entry of needle \(hex(key)) has a wrong checksum"
    }

    /// Reads from the index and retries once on failure.
    ///
    /// A process that cannot use LMDB's lock file reads without locks, and a concurrent checkpoint
    /// can invalidate such a read.
    func readIndex<R>(_ read: () throws(NeedleError) -> R) throws(NeedleError) -> R {
        do {
            return try read()
        } catch {
            return try read()
        }
    }
}
