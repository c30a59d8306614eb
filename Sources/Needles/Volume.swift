internal import Bytes
internal import Log
internal import Metrics
public import Model
internal import Platform
internal import Synchronization

/// When an answered write is on disk.
public enum SyncMode: Sendable, Equatable {
    /// Before it is answered.
    case always
    /// At most so many milliseconds later.
    case interval(milliseconds: Int)
    /// When the system likes.
    case none
}

/// What the volumes of a store share.
struct VolumeEnvironment: Sendable {
    var disk: any Disk
    var sync: SyncMode
    /// Threads that write and sync; at most one job per volume at a time.
    var committers: WorkerPool
    /// Threads for checkpoints and repairs.
    var maintainers: WorkerPool
    var logger: Logger
    /// Bytes a second that compaction may copy; 0 is no limit.
    var compactionBytesPerSecond: Int
    /// What it and other maintenance may copy together.
    var maintenance: MaintenanceBudget?
    /// Which writes go past the page cache; `nil`: none.
    var bypass: CacheBypass?
    var runway = Runway.Policy()
    /// Bytes of a body in memory from which on it is written from where it lies, and not copied first.
    var gatheredBytes: UInt64 = 8 << 10
    /// How long syncs took.
    var syncTimes = SharedDurations()
    /// Whether the disk has room for writes.
    var space = SpaceGate()
    /// Notices when the disk stalls; only in a server.
    var monitor: DiskMonitor?
    /// Whether a write that no sync follows may run on its caller's thread, which the disk can then block.
    var writesOnCaller = true
    /// Which build of the original there is.
    var offsets = KnownOffsets()
    /// Tells the store that something a master should know has changed.
    var onChange: @Sendable () -> Void
    /// Unix nanoseconds; a simulation has its own.
    var now: @Sendable () -> UInt64
}

/// One volume: a data file, its index, and the needles written since the index was last brought up
/// to date.
///
/// Reads run on any thread. Writes queue, and one commit thread at a time appends a batch, syncs
/// it, makes it visible and answers (`docs/design/storage.md`, write path).
public final class Volume: Sendable {
    /// Bodies above this many bytes are read as ``StoredNeedle/Body/file(_:)``.
    public static let largeBodyBytes = 64 << 10
    /// Needles outside the index at which it is brought up to date.
    static let checkpointEntries = 65_536
    /// Bytes of records outside the index at which it is brought up to date: bounds the scan at
    /// start.
    static let checkpointBytes: UInt64 = 128 << 20
    /// Needles outside the index at which writes are refused until it has caught up.
    static let maximumRecentEntries = 1 << 20

    /// Bodies up to this size may be written on the caller's thread when no sync follows: it has just
    /// received them, and copies them out of the processor's cache at half the price.
    static let lightBytes = 1 << 20
    /// Such writes up to this size may wait for others; larger ones would leave that cache meanwhile.
    static let gatheredLightBytes = 32 << 10
    /// Groups that a caller's thread commits, its own and what others queue meanwhile, before a
    /// commit thread takes over.
    static let lightRounds = 16

    /// A data file and the index that belongs to it.
    ///
    /// Compaction and repair replace both at once; readers keep the one they began with.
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

    struct State {
        var generation: Generation
        /// Needles written since the last checkpoint began.
        var recent = RecentMap()
        /// Needles that a checkpoint is bringing into the index.
        var sealed: RecentMap?
        /// No needle above this key is in the index: those that come meanwhile, and most keys are
        /// new and large, need no look-up there.
        var largestIndexedKey: NeedleKey = .max
        /// Where the next record goes.
        ///
        /// Everything below is visible.
        var end: UInt64
        /// Where the last record begins; 0 when there is none.
        var lastRecord: UInt64 = 0
        /// Every record below this is in the index.
        var watermark: UInt64
        var counts: Counts
        var replication: ReplicaPlacement
        var restrictions = WriteRestrictions()
        /// Something has to be done before the first change; see `prepareForChange`.
        var preparation: Preparation?
        /// Bytes were written that no sync covers yet.
        var isDirty = false
        var isClosed = false
        var checkpointQueued = false
        /// Number of the next index file; see `VolumePaths.index(_:)`.
        var nextGeneration: UInt64
        var isCompacting = false
        /// Damage was found when the whole file was read, and no compaction has left it behind since.
        var isDamaged = false
        /// See ``Volume/damagedLastFile``.
        var damagedLast: Recovery.DamagedLast?
        /// See ``Volume/damagedFiles``.
        var damagedFiles: [NeedleKey: Recovery.DamagedFile] = [:]
        /// The offsets of ``damagedFiles`` as the last checkpoint had them.
        var savedDamage: [NeedleKey: UInt64] = [:]
        /// `nil` unless the volume keeps fingerprints.
        var tally: DigestTally?

        /// Whether the index lacks something.
        var needsCheckpoint: Bool {
            end > watermark || damagedFiles.mapValues(\.offset) != savedDamage
        }

        /// The sealed and the recent needles together.
        var unindexed: RecentMap {
            guard var all = sealed else { return recent }
            for (key, entry) in recent.entries { all.set(key, entry) }
            return all
        }
    }

    /// The number of the volume.
    public let id: VolumeID
    /// The collection it belongs to; empty for the default one.
    public let collection: String
    let paths: VolumePaths
    let environment: VolumeEnvironment
    let diskID: UInt32
    let diskType: String
    let state: Mutex<State>
    let queue = Mutex(OperationQueue())
    /// Makes async writers wait while the queue is full.
    let admission = WriteAdmission()
    /// See ``hold``.
    let held = Atomic(VolumeHold.none.rawValue)
    let replicaFileStore = ReplicaFileStore()
    /// Whether ``damagedFiles`` may have entries; spares reads a lock.
    let mayListDamage: Atomic<Bool>
    /// See ``scrubStatus``.
    let scrubState = Mutex(ScrubState())
    /// Memory for the next batch; see ``CommitBatch``.
    let spare = Mutex(ByteBuffer())
    /// Held while a checkpoint or a repair works: they exclude one another.
    ///
    /// Whoever holds it never waits for the commit thread. No request waits for it, except one that
    /// needs a damaged index repaired.
    let maintenance = Mutex(())
    /// The compaction that waits to be committed.
    let compaction = Mutex(CompactionProgress?.none)

    init(
        paths: VolumePaths, environment: VolumeEnvironment, diskID: UInt32, diskType: String,
        state: consuming sending State
    ) {
        state.largestIndexedKey = state.counts.maxKey
        mayListDamage = Atomic(!state.damagedFiles.isEmpty)
        id = paths.name.id
        collection = paths.name.collection
        self.paths = paths
        self.environment = environment
        self.diskID = diskID
        self.diskType = diskType
        let data = state.generation.data
        self.state = Mutex(state)
        observeDamage(in: data)
    }

    /// Whether its disk has less than the minimum of free space.
    package var isLowOnSpace: Bool { environment.space.reason != nil }

    /// What the volume reports of itself.
    public var info: VolumeInfo {
        state.withLock { state in
            let readOnly = refusesWrites(state)
            return VolumeInfo(
                id: id, collection: collection, replication: state.replication,
                ttl: state.generation.data.superBlock.ttl, diskType: diskType, diskID: diskID,
                size: state.end, fileCount: state.counts.files,
                deleteCount: state.counts.deletes, deletedByteCount: state.counts.deletedBytes,
                maxKey: state.counts.maxKey,
                modifiedAtSecond: Int64(clamping: state.counts.lastWrite / 1_000_000_000),
                version: state.generation.data.version,
                compactRevision: state.generation.data.superBlock.revision,
                readOnlyReason: readOnly?.reason, readOnlyCanDelete: readOnly?.canDelete ?? false)
        }
    }

    /// A number for a new index file.
    func takeGenerationNumber() -> UInt64 {
        state.withLock { state in
            defer { state.nextGeneration += 1 }
            return state.nextGeneration
        }
    }

    /// Turns the volume read-only after the disk failed and says why; the first fault stays, until
    /// the volume is opened again.
    ///
    /// Deletes are refused too, also if the volume was read-only before.
    func becomeReadOnly(_ reason: String) {
        let changed = state.withLock { state in
            guard !state.restrictions.isFaulted else { return false }
            state.restrictions[.fault] = .init(reason: reason)
            return true
        }
        guard changed else { return }
        environment.logger.error("volume \(id) is now read only: \(reason)")
        environment.onChange()
    }

    /// Why writes are refused: a state of its own, or that its disk is nearly full; deletes make room,
    /// so the latter takes them.
    func refusesWrites(_ state: borrowing State) -> WriteRestrictions.Restriction? {
        if let restriction = state.restrictions.effective { return restriction }
        if let stall = environment.monitor?.stall { return .init(reason: stall) }
        return environment.space.reason.map { .init(reason: $0, canDelete: true) }
    }
}
