import Bytes
import Log
import Metrics
public import Model
import Platform
import Locks

/// When a write becomes durable, relative to its acknowledgement.
public enum SyncMode: Sendable, Equatable {
    /// Each write is synced before it is acknowledged.
    case always
    /// Writes are synced in the background at this interval.
    case interval(milliseconds: Int)
    /// The kernel decides when to write data back.
    case none
}

/// The settings, threads and services that a store provides to its volumes.
struct VolumeEnvironment: Sendable {
    var disk: any Disk
    var sync: SyncMode
    /// Threads that write and sync; at most one job per volume at a time.
    var committers: WorkerPool
    /// Threads for checkpoints and other background work.
    var maintainers: WorkerPool
    var logger: Logger
    /// The rate limit of a compaction; 0 means no limit.
    var compactionBytesPerSecond: Int
    /// The rate limit that compaction shares with other maintenance.
    var maintenance: MaintenanceBudget?
    /// Decides which writes bypass the page cache; if `nil`, none do.
    var bypass: CacheBypass?
    var preallocation = Preallocation.Policy()
    /// The body size from which a batch uses a vectored write instead of copying the body.
    var gatheredBytes: UInt64 = 8 << 10
    var syncTimes = SharedDurations()
    /// Whether the disk has room for writes.
    var space = SpaceGate()
    /// Detects a stalled disk; `nil` if the volume is opened outside a server.
    var monitor: DiskMonitor?
    /// Whether a write that needs no sync may be committed inline, on the caller's thread.
    var writesOnCaller = true
    /// The width of the `.idx` offsets that SeaweedFS used in this store.
    var offsets = OffsetWidthDetector()
    /// Receives every change of a volume; `nil` if the volume is opened outside a store.
    var changes: VolumeChanges?
    /// Supplies the bases of thin replicas; without it, they do not open.
    var bases: BaseProvider?
    /// Threads that may wait for a base; `nil` if the volume is opened outside a store.
    var baseReaders: WorkerPool?
    /// Threads for the async calls; if it is `nil`, they use ``maintainers``.
    var readers: ReaderThreads?
    /// The bytes that the async calls read or write at a time; simulations use fewer.
    var pieceBytes = 1 << 20
    /// See ``StoreConfiguration/mapsDataFiles``.
    var mapsDataFiles = false
    var rebaseRules = RebaseRules()
    /// Records how far the directory's data files are synced; `nil` outside a store.
    var syncedRanges: SyncedRanges?
    /// Notifies the store of a change that must be reported to the master.
    var onChange: @Sendable () -> Void
    /// Returns the time in Unix nanoseconds; simulations substitute their own clock.
    var now: @Sendable () -> UInt64
    /// Decides how far `now` may be trusted; if it is `nil`, `now` is right by definition.
    var clock: TrustedClock?

    /// The time by which files may be dropped, or be treated as gone by other replicas.
    var trustedTime: TrustedTime { clock?.time ?? TrustedTime(seconds: now() / 1_000_000_000) }
}

/// An append-only data file of needles, and its index.
///
/// The newest index entries are kept in memory until a checkpoint writes them to disk.
///
/// Reads run on any thread. Writes are queued, and one commit thread at a time appends a batch,
/// syncs it, publishes it and acknowledges it (`docs/internals/storage.md`, write path).
public final class Volume: Sendable {
    /// Bodies above this many bytes are read as ``StoredNeedle/Body/file(_:)``.
    package static let largeBodyBytes = 64 << 10
    /// The number of unindexed needles that triggers a checkpoint.
    static let checkpointEntries = 65_536
    /// The unindexed bytes that trigger a checkpoint, which bounds the recovery scan.
    static let checkpointBytes: UInt64 = 128 << 20
    /// The number of unindexed needles above which writes are refused.
    static let maximumRecentEntries = 1 << 20

    /// A data file and the index that belongs to it.
    ///
    /// Compaction replaces both, and an index rebuild only the index. A reader keeps using the
    /// generation that it began with.
    final class Generation: Sendable {
        let number: UInt64
        let data: DataFile
        let index: NeedleIndex

        init(number: UInt64, data: DataFile, index: NeedleIndex) {
            self.number = number
            self.data = data
            self.index = index
        }
    }

    /// The mutable state of a volume.
    ///
    /// Each field that a heartbeat or a periodic task depends on raises ``signal`` when it is set.
    struct State {
        var signal: ChangeSignal?
        var generation: Generation {
            didSet {
                signal?.raise()
                removedRuns = nil
            }
        }
        /// Needles written since the last checkpoint began.
        var recent = RecentMap()
        /// Needles that the running checkpoint is writing to the index.
        var flushing: RecentMap?
        /// What the library's scans have learned; it stays `nil` in a server, which has none.
        var removedRuns: RemovedRuns?
        /// An upper bound of the keys in the index, so that larger keys need no index lookup.
        var largestIndexedKey: NeedleKey = .max
        /// The offset of the next record; all earlier records are visible to readers.
        var end: UInt64 { didSet { signal?.raise() } }
        /// Where the last record begins; 0 when there is none.
        var lastRecord: UInt64 = 0
        /// The offset in the data file below which every record is in the on-disk index.
        var watermark: UInt64
        var counts: Counts { didSet { signal?.raise() } }
        /// The log is no part of ``counts``, which every batch of writes copies.
        var deleteLog: DeleteLog
        /// Whether ``counts`` or ``deleteLog`` has changed without a new record since the last checkpoint.
        var hasUnsavedChange = false
        /// The offset from which every record is whole once it is synced.
        ///
        /// An earlier crash may have left torn records before it, which are no damage.
        var wholeFrom: UInt64 = 0
        /// The mark that applies to the next record, or `nil` before the first change since opening.
        var historyMark: HistoryMark?
        var replication: ReplicaPlacement { didSet { signal?.raise() } }
        var restrictions = WriteRestrictions() { didSet { signal?.raise() } }
        /// The latest append that the disk has failed.
        var failedAppend: FailedAppend?
        /// What else a failed sync has left to do before the volume takes changes again.
        var owedSyncs = OwedSyncs()
        /// Whether a sync of published records has failed, so that they may exist only in memory.
        ///
        /// No later sync can change that, so the index must not cover them.
        var hasLostSync = false
        /// Recovery work, such as truncating a torn record, that is deferred until the first write
        /// or delete; see `prepareForChange`.
        var preparation: Preparation?
        /// Whether the data file has writes that are not synced yet.
        var isDirty = false { didSet { signal?.raise() } }
        var isClosed = false
        /// The volume that a ``VolumeMove`` has put in this one's place, and that may share its index.
        var successor: Volume?
        var checkpointQueued = false
        /// Number of the next index file; see `VolumePaths.index(_:)`.
        var nextGeneration: UInt64
        var isCompacting = false { didSet { signal?.raise() } }
        /// Whether a full scan found damage in the data file.
        ///
        /// The flag is cleared by a compaction, or when an operator accepts the loss.
        var isDamaged = false { didSet { signal?.raise() } }
        /// The last file, if it failed verification at startup; see ``Volume/damagedLastFile``.
        var damagedLast: Recovery.DamagedLast? { didSet { signal?.raise() } }
        /// The files that are known to be damaged; see ``Volume/damagedFiles``.
        var damage = DamageList() { didSet { signal?.raise() } }
        /// The ``damage`` at the last checkpoint.
        var savedDamage = DamageList.Saved()
        /// The running total of the files' fingerprints; `nil` if the volume maintains no digest.
        var tally: DigestTally? { didSet { signal?.raise() } }

        var unsavedBlockRows: [NeedleKey: BlockRow] = [:] { didSet { signal?.raise() } }

        /// Whether the index on disk is out of date.
        var needsCheckpoint: Bool {
            end > watermark || damageToSave != savedDamage || hasUnsavedChange
                || !unsavedBlockRows.isEmpty
        }

        /// All entries that are not in the index yet: `flushing` merged with `recent`.
        var unindexed: RecentMap {
            guard var all = flushing else { return recent }
            for (key, entry) in recent.entries { all.set(key, entry) }
            return all
        }
    }

    /// The volume id.
    public let id: VolumeID
    /// The collection it belongs to; empty for the default one.
    public let collection: String
    /// What the volume holds, going by its collection's name alone; see ``bucket``.
    package let kind: CollectionKind
    /// When a volume that keeps history was opened, in Unix nanoseconds; 0 for any other.
    let openedAt: UInt64
    let paths: VolumePaths
    let environment: VolumeEnvironment
    let diskID: UInt32
    let diskType: String
    let state: Mutex<State>
    /// Tells the periodic tasks to look at this volume again.
    package let changeSignal: ChangeSignal
    let committer = Committer()
    /// Makes async writers wait while the queue is full.
    let admission = WriteAdmission()
    /// The number of running calls that make or commit a compaction, for which closing waits.
    let runningCompactions = Atomic(0)
    /// The raw value of ``hold``, the current pause of writes.
    let held = Atomic(VolumeHold.none.rawValue)
    let replicaFileStore = ReplicaFileStore()
    package let originalTimes = OriginalTimes()
    /// Whether ``damagedFiles`` may have entries; while false, reads skip locking that list.
    let mayListDamage: Atomic<Bool>
    /// Whether ``DisplacedRecords`` has created a file that the server has not listed yet.
    let hasNewDisplacedRecords = Atomic(false)
    /// The progress of background verification; see ``scrubStatus``.
    let scrubState = Mutex(ScrubState())
    /// Serializes checkpoints, index repairs and updates of the `.vif` file.
    ///
    /// A thread that holds this lock never waits for the commit thread. A request waits for this
    /// lock only if a damaged index must be rebuilt first.
    let maintenance = Mutex(())
    let compactor = Compactor()
    /// The progress of the long passes that are running.
    let meters = PassMeters()

    init(
        paths: VolumePaths, environment: VolumeEnvironment, diskID: UInt32, diskType: String,
        state: consuming sending State
    ) {
        state.largestIndexedKey = state.counts.maxKey
        let signal = ChangeSignal(paths.name.id, in: Int(diskID), to: environment.changes)
        changeSignal = signal
        state.signal = signal
        mayListDamage = Atomic(!state.damage.files.isEmpty)
        id = paths.name.id
        collection = paths.name.collection
        kind = CollectionKind(collection)
        openedAt = kind.keepsHistory ? environment.now() : 0
        self.paths = paths
        var environment = environment
        // A name must never outlast its chunks, which lie in other volumes.
        if kind.bucket != nil { environment.sync = .always }
        self.environment = environment
        self.diskID = diskID
        self.diskType = diskType
        self.state = Mutex(state)
    }

    /// Whether the volume's disk has less than the minimum of free space.
    package var isLowOnSpace: Bool { environment.space.reason != nil }

    /// Whether the volume refuses changes only until its disk, which has room, works again.
    package var awaitsDisk: Bool {
        state.withLock { $0.failedAppend?.isPending == true } && !isLowOnSpace
    }

    /// A snapshot of the volume's settings and counters.
    public var info: VolumeInfo {
        state.withLock { state in
            let readOnly = refusesWrites(state)
            let garbage = garbage(in: state)
            return VolumeInfo(
                id: id, collection: collection, replication: state.replication,
                ttl: state.generation.data.superBlock.ttl, diskType: diskType, diskID: diskID,
                size: state.end, fileCount: state.counts.files,
                deleteCount: garbage.records, deletedByteCount: garbage.bytes,
                maxKey: state.counts.maxKey,
                modifiedAtSecond: Int64(clamping: state.counts.lastWrite / 1_000_000_000),
                version: state.generation.data.version,
                compactRevision: state.generation.data.superBlock.revision,
                readOnlyReason: readOnly?.reason, readOnlyCanDelete: readOnly?.canDelete ?? false)
        }
    }

    /// Allocates the generation number of a new index file.
    func takeGenerationNumber() -> UInt64 {
        state.withLock { state in
            defer { state.nextGeneration += 1 }
            return state.nextGeneration
        }
    }

    /// Makes the volume refuse writes and deletes after a disk failure that it cannot undo.
    ///
    /// The first such reason is kept until the volume is reopened.
    func becomeReadOnly(_ reason: String) {
        let changed = state.withLock { state in
            guard !state.restrictions.isFaulted || state.failedAppend?.isPending == true
            else { return false }
            state.failedAppend = nil
            state.restrictions[.fault] = .init(reason: reason)
            return true
        }
        guard changed else { return }
        environment.logger.error("volume \(id) is now read only: \(reason)")
        environment.onChange()
    }

    /// Returns the restriction that currently prevents writes, if any.
    ///
    /// A nearly full disk still allows deletes, because they are needed to free space.
    func refusesWrites(_ state: borrowing State) -> WriteRestrictions.Restriction? {
        if let restriction = state.restrictions.effective { return restriction }
        if let stall = environment.monitor?.stall { return .init(reason: stall) }
        return environment.space.reason.map { .init(reason: $0, canDelete: true) }
    }
}
