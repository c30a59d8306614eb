public import Log
public import Metrics
public import Model
internal import Platform
internal import Synchronization

/// The volumes of one server, in all its directories.
public final class VolumeStore: Sendable {
    enum Slot: Sendable {
        case open(Volume)
        case opening(directory: Int, VolumeName)
        case failed(directory: Int, VolumeName, String)
        /// Its files are being removed.
        case deleting(directory: Int, VolumeName)
        /// Its files are left alone, at an operator's wish.
        case unmounted(directory: Int, VolumeName)
    }

    struct State {
        var slots: [VolumeID: Slot] = [:]
        /// Volumes found at the start that are not open yet.
        var unopened: Set<VolumeID> = []
        /// Volumes that are being copied here and never were; until they serve they are elsewhere.
        var incoming: Set<VolumeID> = []
        /// Volumes that are being copied here although an older copy serves.
        var replaced: Set<VolumeID> = []
        /// Volumes found at the start in a form that only the original serves.
        var unserved: [VolumeID: UnservedVolume] = [:]
        /// Volumes of directories that were replaced by empty ones.
        var missing: [VolumeID: MissingVolume] = [:]
        /// The copies that are not served, of volumes that were found more than once.
        var duplicates: [VolumeID: [DuplicateCopy]] = [:]
        var closedDirectories: Set<String> = []
        var report: [String] = []
        var isClosed = false
        /// Directories that had stalled when the store was closed.
        var abandoned: [String] = []
    }

    /// What the store's own threads hold of it.
    ///
    /// Not the store: with weak references to it, each use of it by a request would take a slower
    /// path.
    final class Table: Sendable {
        let state = Mutex(State())
        /// Set when closing is over; disks are monitored until then.
        let hasEnded = Atomic(false)
        let changeHandlers = Mutex<[@Sendable () -> Void]>([])

        /// The volumes that serve, in the order of their numbers.
        var volumes: [Volume] {
            state.withLock { state in
                state.slots.values.compactMap {
                    if case .open(let volume) = $0 { volume } else { nil }
                }
            }.sorted { $0.id < $1.id }
        }

        /// The volumes that serve in one directory, in no order.
        func volumes(in directory: Int) -> [Volume] {
            state.withLock { state in
                state.slots.values.compactMap {
                    if case .open(let volume) = $0, volume.directory == directory {
                        volume
                    } else {
                        nil
                    }
                }
            }
        }

        func changed() {
            for handler in changeHandlers.withLock({ $0 }) { handler() }
        }
    }

    /// Threads that open volumes at start.
    static let openers = 2

    let configuration: StoreConfiguration
    private let sizeLimit: Atomic<UInt64>
    let space: DirectorySpace
    let inventory: Inventory?
    private let overlay: ReadOnlyOverlay
    let offsets = KnownOffsets()
    /// What compaction, copies and checks may take together.
    public let maintenance: MaintenanceBudget
    let logger: Logger
    let table: Table
    /// One for each directory, in their order.
    let workers: [DirectoryWorkers]
    private let syncs = SharedDurations()
    let bypass: CacheBypass?
    /// Writes the inventory.
    let recorder: WorkerPool
    private let opener: WorkerPool
    private let locks: Mutex<[DirectoryLock]>
    /// The server's identity, made on the first start and kept in the first directory that can be used.
    public let serverID: String
    /// One lasting id per directory, in their order; empty for one that cannot be used.
    public let directoryIDs: [String]
    /// The directories that can be used, in their order; at least one.
    public let usableDirectories: [String]

    /// How long it took until the disk had what was written, sync by sync.
    public var syncTimes: Durations { syncs.value }

    /// Bytes a full volume takes, as the configuration or later the master says.
    public var volumeSizeLimit: UInt64 {
        get { sizeLimit.load(ordering: .relaxed) }
        set { sizeLimit.store(newValue, ordering: .relaxed) }
    }

    /// Those of ``directoryIDs`` that get no new volumes; the volumes that they have go on as before.
    public var closedDirectories: Set<String> {
        get { table.state.withLock { $0.closedDirectories } }
        set { table.state.withLock { $0.closedDirectories = newValue } }
    }

    /// Locks the directories and opens every volume found.
    ///
    /// Blocks, but not longer than ``StoreConfiguration/openWaitSeconds`` for indexes that must be
    /// built.
    ///
    /// Throws when no directory can be used, or one is in use by another process. One bad directory does
    /// not stop the others, ``directoryStatuses`` says what is the matter with it; nor does one bad volume:
    /// ``lookup(_:)``.
    public init(_ configuration: StoreConfiguration, logger: Logger) throws(NeedleError) {
        guard !configuration.directories.isEmpty else {
            throw .invalid("a store needs at least one directory")
        }
        overlay = ReadOnlyOverlay(configuration)
        let configuration = overlay.configuration
        self.configuration = configuration
        let inventory =
            configuration.keepsInventory ? Inventory(configuration, logger: logger) : nil
        self.inventory = inventory
        sizeLimit = Atomic(configuration.volumeSizeLimit)
        maintenance = MaintenanceBudget(bytesPerSecond: configuration.maintenanceBytesPerSecond)
        self.logger = logger
        let table = Table()
        self.table = table
        let found = try VolumeStore.open(configuration, inventory)
        let usable = found.compactMap { try? $0.get() }
        let workers = configuration.directories.map { DirectoryWorkers($0.path, configuration) }
        self.workers = workers
        space = DirectorySpace(
            configuration, table: table, failures: found.map(VolumeStore.failure),
            readOnly: overlay.directories, workers: workers)
        locks = Mutex(usable.map(\.lock))
        serverID = usable[0].id
        directoryIDs = found.map { (try? $0.get().id) ?? "" }
        usableDirectories = usable.map(\.path)
        bypass = CacheBypass(bytesPerSecond: configuration.cachedBytesPerSecond)
        opener = WorkerPool(name: "open", count: VolumeStore.openers)
        recorder = WorkerPool(name: "inventory", count: 1)
        for (directory, failure) in zip(configuration.directories, space.failures) {
            guard let failure else { continue }
            let line = "\(directory.path): \(failure)"
            table.state.withLock { $0.report.append(line) }
            logger.error("\(line)")
        }
        warnOfNetworks()
        openAll(found.map { try? $0.get().files })
        space.measureAll()
        for number in workers.indices { space.restoreReserve(number) }
        beginInventory()
        beginTicking()
    }

    /// Opens each directory; throws unless at least one can be used.
    private static func open(
        _ configuration: StoreConfiguration, _ inventory: Inventory?
    ) throws(NeedleError) -> [Result<UsableDirectory, NeedleError>] {
        var found: [Result<UsableDirectory, NeedleError>] = []
        var failures: [NeedleError] = []
        for directory in configuration.directories {
            do throws(NeedleError) {
                found.append(
                    .success(
                        try UsableDirectory(directory, configuration.disk, inventory: inventory)))
            } catch {
                // that process may be another server with the same -dir
                if case .inUse = error { throw error }
                found.append(.failure(error))
                failures.append(error)
            }
        }
        guard failures.count < found.count else { throw failures[0] }
        return found
    }

    private func beginInventory() {
        guard let inventory else { return }
        onChange { inventory.isStale.store(true, ordering: .relaxed) }
        inventory.begin(table, ids: directoryIDs)
        for (path, problem) in missingVolumeProblems.sorted(by: { $0.key < $1.key }) {
            table.state.withLock { $0.report.insert("\(path): \(problem)", at: 1) }
            logger.error("\(path): \(problem)")
        }
    }

    /// Where the server's own files can be written: the usable directories that are writable, else a
    /// temporary one.
    package var writableDirectories: [String] {
        let own = usableDirectories.filter { !configuration.disk.isReadOnly(at: $0) }
        if !own.isEmpty { return own }
        return [overlay.temporary.first ?? configuration.directories[0].indexPath]
            .map { $0 ?? usableDirectories[0] }
    }

    deinit {
        table.state.withLock { $0.isClosed = true }
        table.hasEnded.store(true, ordering: .relaxed)
    }

    /// Names the directories that lie on another machine's disk.
    private func warnOfNetworks() {
        var seen: Set<String> = []
        for path in configuration.directories.flatMap({ [$0.path, $0.indexPath ?? $0.path] })
        where seen.insert(path).inserted {
            guard let kind = configuration.disk.networkFileSystem(at: path) else { continue }
            logger.warning("\(path) is on \(kind): \(NetworkFileSystem.danger)")
        }
    }

    private static func failure(_ found: Result<UsableDirectory, NeedleError>) -> String? {
        guard case .failure(let error) = found else { return nil }
        return DirectoryProblem.unusable("\(error)")
    }

    /// Makes a directory and those above it.
    static func makeDirectories(_ path: String) throws(NeedleError) {
        try Needles.disk { () throws(DiskError) in try PosixDisk().makeDirectories(path) }
    }

    func environment(_ directory: Int) -> VolumeEnvironment {
        let own = workers[directory]
        return VolumeEnvironment(
            disk: space.readOnly.contains(directory) ? ReadOnlyDisk(base: own.disk) : own.disk,
            sync: configuration.sync, committers: own.committers,
            maintainers: own.maintainers, logger: logger,
            compactionBytesPerSecond: configuration.compactionBytesPerSecond,
            maintenance: maintenance, bypass: bypass, syncTimes: syncs,
            space: space.gates[directory], monitor: own.monitor,
            writesOnCaller: own.monitor == nil || workers.count == 1, offsets: offsets,
            onChange: { [table] in table.changed() },
            now: { WallClock.nanoseconds })
    }

    func run(opening job: @escaping @Sendable () -> Void) { opener.submit(job) }

    /// Finishes queued writes, brings every index up to date, leaves those of the original, unlocks.
    ///
    /// Blocks.
    public func close() { _ = handOver() }

    /// Closes the store and returns the volumes that lack an index of the original although it would lose files
    /// without.
    ///
    /// Blocks.
    public func handOver() -> [VolumeID] {
        let first = table.state.withLock { state in
            defer { state.isClosed = true }
            return !state.isClosed
        }
        guard first else { return [] }
        defer { table.hasEnded.store(true, ordering: .relaxed) }
        let all = Array(workers.indices)
        _ = finish(across: all) { [self] in
            opener.shutdown()
            recorder.shutdown()
            inventory?.update(table, ids: directoryIDs)
        }
        let finished = finish(in: all) { [self] number in
            workers[number].ticker.shutdown()
            guard !space.readOnly.contains(number) else { return }
            for volume in volumes(inDirectory: number) { volume.finish() }
        }
        let writable = finished.filter { !space.readOnly.contains($0) }.flatMap(
            volumes(inDirectory:))
        let missing = finish(across: finished) { self.leaveLegacyIndexes(of: writable) }
        let released = finish(in: finished) { [self] number in
            for volume in volumes(inDirectory: number) { volume.release() }
            workers[number].maintainers.shutdown()
            workers[number].committers.shutdown()
        }
        let abandoned = all.filter { !released.contains($0) }
        table.state.withLock { $0.abandoned = abandoned.map { configuration.directories[$0].path } }
        overlay.remove()
        // Threads that wait for a stalled disk may still write there.
        if abandoned.isEmpty { locks.withLock { $0 = [] } }
        return missing ?? []
    }

    /// The directories whose volumes ``close()`` left open, because they had stalled.
    package var abandonedDirectories: [String] { table.state.withLock { $0.abandoned } }

    /// Adds a handler that is called after anything a master should hear of at once: a volume
    /// created, deleted, or turned read-only.
    ///
    /// Any thread.
    public func onChange(_ body: @escaping @Sendable () -> Void) {
        table.changeHandlers.withLock { $0.append(body) }
    }

    func changed() { table.changed() }
}
