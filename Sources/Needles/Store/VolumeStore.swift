public import Log
package import Metrics
public import Model
package import Platform
import Locks

/// The volumes of one server, in all its directories.
///
/// A store that has volumes stays open, and keeps its directories locked, until it is closed.
public final class VolumeStore: Sendable {
    enum Slot: Sendable {
        case open(Volume)
        case opening(directory: Int, VolumeName)
        case failed(directory: Int, VolumeName, String)
        /// The volume's files are being removed.
        case deleting(directory: Int, VolumeName)
        /// An operator closed the volume; its files remain.
        case unmounted(directory: Int, VolumeName)
    }

    struct State {
        var slots = SlotTable(changes: VolumeChanges())
        /// The volume after which the next ``VolumeStore/sweep(_:)`` continues.
        var lastSwept: VolumeID?
        /// Volumes found at startup that are not open yet.
        var unopened: Set<VolumeID> = []
        /// New volumes that are being received; lookups report them as absent.
        var incoming: Set<VolumeID> = []
        /// Open volumes that will be replaced by a copy that is being received.
        var replaced: Set<VolumeID> = []
        var moves: [VolumeID: Move] = [:]
        /// Volumes found at startup in a form that only SeaweedFS can serve.
        var unserved: [VolumeID: UnservedVolume] = [:]
        /// Volumes that disappeared because their disk was replaced or is not mounted.
        var missing: [VolumeID: MissingVolume] = [:]
        /// The ignored duplicates of volumes that were found more than once.
        var duplicates: [VolumeID: [DuplicateCopy]] = [:]
        var closedDirectories: Set<String> = []
        var tenant: (any DirectoryTenant)?
        var report: [String] = []
        var isClosed = false
        /// Directories that had stalled when the store was closed.
        var abandoned: [String] = []
    }

    /// The state that the store shares with its background threads.
    ///
    /// The threads must not keep the store alive. They retain this object instead, because a weak
    /// reference to the store would slow down its reference counting on every request.
    final class Table: Sendable {
        let state = Mutex(State())
        /// Whether the store has finished closing, which stops the disk monitoring thread.
        let hasEnded = Atomic(false)
        let changeHandlers = Mutex<[@Sendable () -> Void]>([])
        /// The locks of the directories, which must last as long as any volume can write.
        let locks = Mutex<[DirectoryLock]>([])

        /// The number of volumes that are listed at a time, because requests need the same lock.
        private static let pageSize = 1024

        /// The open volumes, sorted by id.
        var volumes: [Volume] {
            var all: [Volume] = []
            while true {
                let last = all.last?.id
                let page = state.withLock { $0.slots.volumes(after: last, limit: Table.pageSize) }
                all += page
                if page.count < Table.pageSize { return all }
            }
        }

        /// Returns the open volumes of one directory, sorted by id.
        func volumes(in directory: Int) -> [Volume] { volumes.filter { $0.directory == directory } }

        /// Returns those of `ids` that are open in a directory, sorted by id.
        func volumes(_ ids: Set<VolumeID>, in directory: Int) -> [Volume] {
            ids.sorted().compactMap { slot($0)?.volume }.filter { $0.directory == directory }
        }

        func slot(_ id: VolumeID) -> Slot? { state.withLock { $0.slots[id] } }

        func makeFeed(directory: Int? = nil) -> ChangeFeed {
            state.withLock { state in
                let own = state.slots.all.filter { directory == nil || $1.directory == directory }
                return state.slots.changes.makeFeed(
                    directory: directory, ids: Set(own.keys).union(state.unserved.keys))
            }
        }

        /// Announces every volume of a directory, whose reason for refusing writes has changed.
        func announceAll(in directory: Int) {
            for volume in volumes(in: directory) { volume.changeSignal.raise() }
        }

        func changed() {
            for handler in changeHandlers.withLock({ $0 }) { handler() }
        }
    }

    let configuration: StoreConfiguration
    /// Decides by which time expired files may be destroyed.
    package let clock = TrustedClock()
    private let sizeLimit: Atomic<UInt64>
    let space: DirectorySpace
    let inventory: Inventory?
    let runs: RunCounts?
    private let overlay: ReadOnlyOverlay
    let offsets = OffsetWidthDetector()
    /// The rate limit shared by compactions, copies and checks.
    package let maintenance: MaintenanceBudget
    let logger: Logger
    let table: Table
    /// See ``SlotTable/served``.
    let served: Striped<[VolumeID: Volume]>
    /// Keeps two new volumes from both choosing the directory that is idle.
    let placing = Mutex(())
    /// The thread pools, indexed by directory.
    let workers: [DirectoryWorkers]
    /// The threads for reads that may wait for a base.
    ///
    /// On the threads of a directory, two servers could wait for each other.
    package let baseReaders: WorkerPool
    private let syncs = SharedDurations()
    let bypass: CacheBypass?
    /// How maintenance writes large files; `nil` if direct I/O is switched off.
    package var bulkPolicy: BulkWriter.Policy? { bypass?.bulkPolicy }
    /// The thread that saves the ``Inventory``.
    let recorder: WorkerPool
    /// The server's persistent id, which is the id of its first usable directory.
    package let serverID: String
    /// The persistent id of each directory; empty for an unusable one.
    package let directoryIDs: [String]
    /// The paths of the usable directories, in configuration order; never empty.
    package let usableDirectories: [String]

    /// The distribution of sync latencies.
    package var syncTimes: Durations { syncs.value }

    /// The size of a full volume in bytes; the master's value replaces the configured one.
    package var volumeSizeLimit: UInt64 {
        get { sizeLimit.load(ordering: .relaxed) }
        set { sizeLimit.store(newValue, ordering: .relaxed) }
    }

    /// The ids of directories that accept no new volumes; existing volumes are unaffected.
    package var closedDirectories: Set<String> {
        get { table.state.withLock { $0.closedDirectories } }
        set { table.state.withLock { $0.closedDirectories = newValue } }
    }

    /// Locks the directories and opens every volume found.
    ///
    /// Blocks, but not longer than ``StoreConfiguration/openWaitSeconds`` for indexes that must be
    /// built.
    ///
    /// Throws if no directory is usable, or if another process has locked one. Other failures
    /// affect only one directory or volume; see `directoryStatuses` and `lookup(_:)`.
    public init(_ configuration: StoreConfiguration, logger: Logger) throws(NeedleError) {
        guard !configuration.directories.isEmpty else {
            throw .invalid("a store needs at least one directory")
        }
        overlay = ReadOnlyOverlay(configuration)
        let configuration = overlay.configuration
        self.configuration = configuration
        let inventory =
            configuration.keepsInventory && configuration.obstacle == nil
            ? Inventory(configuration, logger: logger) : nil
        self.inventory = inventory
        sizeLimit = Atomic(configuration.volumeSizeLimit)
        maintenance = MaintenanceBudget(bytesPerSecond: configuration.maintenanceBytesPerSecond)
        self.logger = logger
        let table = Table()
        self.table = table
        served = table.state.withLock { $0.slots.served }
        let found = try VolumeStore.open(configuration, inventory)
        let usable = found.compactMap { try? $0.get() }
        let failures = zip(configuration.directories, found).map {
            (configuration.obstacle ?? $0.absence).map(DirectoryProblem.absent)
                ?? VolumeStore.failure($1)
        }
        let workers = zip(configuration.directories, failures).map {
            DirectoryWorkers($0.path, configuration, isUsable: $1 == nil)
        }
        self.workers = workers
        space = DirectorySpace(
            configuration, table: table, failures: failures,
            readOnly: overlay.directories, workers: workers)
        table.locks.withLock { $0 = usable.map(\.lock) }
        serverID = usable.first?.id ?? UsableDirectory.randomUUID()
        let ids = found.map { (try? $0.get().id) ?? "" }
        directoryIDs = ids
        // The leader brings the replicas of an older copy up to date, if there are others.
        runs = inventory.flatMap {
            RunCounts(configuration, ids: ids, isAtRisk: $0.hasUnreplicatedVolumes)
        }
        usableDirectories = usable.map(\.path)
        bypass = CacheBypass(
            bytesPerSecond: configuration.cachedBytesPerSecond, directories: workers.count)
        baseReaders =
            configuration.bases == nil
            ? WorkerPool(name: "base", count: 0)
            : WorkerPool(name: "base", upTo: max(64, 8 * workers.count), waitingLimit: 4096)
        recorder = WorkerPool(name: "inventory", count: 1)
        for (directory, failure) in zip(configuration.directories, space.failures) {
            guard let failure else { continue }
            let line = "\(directory.path): \(failure)"
            table.state.withLock { $0.report.append(line) }
            logger.error("\(line)")
        }
        if configuration.obstacle == nil { warnAboutNetworkFileSystems() }
        openAll(recoverMoves(found.map { try? $0.get().files }))
        space.measureAll()
        _ = space.fileSystems.mapOnThreads { [space] in $0.forEach(space.restoreReserve) }
        beginInventory()
        beginTicking()
    }

    /// Opens each directory; throws unless at least one can be used.
    private static func open(
        _ configuration: StoreConfiguration, _ inventory: Inventory?
    ) throws(NeedleError) -> [Result<UsableDirectory, NeedleError>] {
        if let obstacle = configuration.obstacle {
            precondition(
                configuration.directories.count == 1 && configuration.masterDirectory != nil)
            return [.failure(.invalid(obstacle))]
        }
        let found = configuration.directories.mapOnThreads { directory in
            Result { () throws(NeedleError) in
                try UsableDirectory(directory, configuration.disk, inventory: inventory)
            }
        }
        var failures: [NeedleError] = []
        for case .failure(let error) in found {
            // A locked directory is fatal, because another server may be using the same `-dir`.
            if case .inUse = error { throw error }
            failures.append(error)
        }
        guard failures.count < found.count else { throw failures[0] }
        return found
    }

    private func beginInventory() {
        guard let inventory else { return }
        onChange { inventory.isStale.store(true, ordering: .relaxed) }
        inventory.begin(table, ids: directoryIDs, now: clock.time)
        for (path, problem) in missingVolumeProblems.sorted(by: <)
            + outdatedDirectories.sorted(by: <)
        {
            table.state.withLock { $0.report.insert("\(path): \(problem)", at: 1) }
            logger.error("\(path): \(problem)")
        }
    }

    /// The directories for the server's own files: the writable ones, or else a temporary one.
    package var writableDirectories: [String] {
        let own = usableDirectories.filter { !configuration.disk.isReadOnly(at: $0) }
        if !own.isEmpty { return own }
        if usableDirectories.isEmpty, let state = configuration.masterDirectory { return [state] }
        return [overlay.temporary.first ?? configuration.directories[0].indexPath]
            .map { $0 ?? usableDirectories[0] }
    }

    deinit {
        // A program may have kept only a volume, which needs the locks and the periodic syncs.
        let isClosed = table.state.withLock { $0.isClosed }
        guard isClosed || table.volumes.allSatisfy({ $0.state.withLock { $0.isClosed } }) else {
            return
        }
        // Volumes and gates refer back to the table, so nothing else would close their files.
        _ = table.state.withLock { state in
            state.isClosed = true
            return Swift.exchange(&state.slots, with: SlotTable(changes: state.slots.changes))
        }
        for gate in space.gates { gate.onExhaustion(nil) }
        table.hasEnded.store(true, ordering: .relaxed)
        table.locks.withLock { $0 = [] }
    }

    private func warnAboutNetworkFileSystems() {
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
            changes: table.state.withLock { $0.slots.changes },
            bases: configuration.bases, baseReaders: baseReaders, readers: own.readers,
            mapsDataFiles: configuration.mapsDataFiles, syncedRanges: own.syncedRanges,
            onChange: { [table] in table.changed() },
            now: { [clock] in clock.noting(WallClock.nanoseconds) }, clock: clock)
    }

    /// Completes queued writes, checkpoints, writes SeaweedFS index files and releases the locks.
    ///
    /// Blocks.
    public func close() {
        // Only a server's operator may start SeaweedFS here without having called `handOver`.
        _ = close(findsLosses: configuration.keepsInventory)
    }

    /// Closes the store, and returns the volumes in which SeaweedFS would lose files for lack of an
    /// `.idx` file.
    ///
    /// Blocks, and unlike ``close()`` reads the whole index of each volume without that file.
    public func handOver() -> [VolumeID] { close(findsLosses: true) }

    private func close(findsLosses: Bool) -> [VolumeID] {
        let first = table.state.withLock { state in
            defer { state.isClosed = true }
            return !state.isClosed
        }
        guard first else { return [] }
        defer { table.hasEnded.store(true, ordering: .relaxed) }
        let all = Array(workers.indices)
        _ = finish(across: all) { [self] in
            for own in workers { own.openers.shutdown() }
            recorder.shutdown()
            inventory?.update(table, ids: directoryIDs, now: clock.time)
            runs?.advance()
        }
        let finished = finish(in: all) { [self] number in
            workers[number].closing.signal()
            workers[number].ticker.shutdown()
            guard !space.readOnly.contains(number) else { return }
            for volume in volumes(inDirectory: number) { volume.finish() }
        }
        let writable = finished.filter { !space.readOnly.contains($0) }.flatMap(
            volumes(inDirectory:)
        ).filter { !$0.paths.holdsBlobs }
        let missing = finish(across: finished) {
            self.writeLegacyIndexes(of: writable, findsLosses: findsLosses)
        }
        let released = finish(in: finished) { [self] number in
            for volume in volumes(inDirectory: number) { volume.release() }
            for id in table.state.withLock({ $0.slots.withdrawn[number] ?? [:] }).keys {
                table.closeWithdrawn(id)
            }
            workers[number].readers.release()
            workers[number].maintainers.shutdown()
            workers[number].committers.shutdown()
        }
        let abandoned = all.filter { !released.contains($0) }
        table.state.withLock { $0.abandoned = abandoned.map { configuration.directories[$0].path } }
        overlay.remove()
        // Keep the locks if a disk has stalled, because blocked threads may still write to it.
        if abandoned.isEmpty { table.locks.withLock { $0 = [] } }
        return missing ?? []
    }

    /// The directories whose volumes ``close()`` left open because the disk had stalled.
    package var abandonedDirectories: [String] { table.state.withLock { $0.abandoned } }

    /// Adds a handler for changes that the master must learn of promptly.
    ///
    /// Examples are a volume being created, deleted or made read-only. The handler runs on any
    /// thread.
    package func onChange(_ body: @escaping @Sendable () -> Void) {
        table.changeHandlers.withLock { $0.append(body) }
    }

    func changed() { table.changed() }
}
