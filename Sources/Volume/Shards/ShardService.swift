import Log
import Model
package import Needles
package import Platform
package import ReplicaControl
package import Shards
import Replication
package import Locks

/// Runs the blocking calls of a server's ``ShardHost`` on the right threads.
///
/// Threads that wait for another server are never those that serve it: pages are read on a
/// directory's `disk` threads, and shards are received on ``receivers``. So no two servers can wait
/// for each other.
package final class ShardService: Sendable {
    /// The maximum number of shards that are received at a time.
    package let uploadLimit: Int

    package let host: ShardHost
    private let unconverted: UnconvertedHost
    /// Threads for writing, verifying and extracting, which may take hours.
    let operations: WorkerPool
    package let receivers: WorkerPool
    /// The number of shards that are being received.
    package let uploads = Atomic(0)
    /// Threads for the checks of tiered volumes, each of which has at most one queued.
    private let listers = WorkerPool(name: "tier-check", upTo: 4)
    private let bases: BaseSources
    private let objectStore: (any TierStore)?
    private let directories: Directories
    private let upkeep = Mutex<[Task<Void, Never>]>([])
    private let warnings = Mutex<[String]>([])
    private let slots = Mutex(ShardSlots())

    /// The state that an operation's thread shares with its caller.
    package final class Progress: Sendable {
        /// The number of bytes of the base that are done.
        package let bytes = Atomic<UInt64>(0)
        fileprivate let isCancelled = Atomic(false)

        package init() {}

        /// Records progress, and throws if the caller has given up.
        func advance(to done: UInt64) throws(StepError) {
            bytes.store(done, ordering: .relaxed)
            if isCancelled.load(ordering: .relaxed) { throw StepError(.cancelled, "stopped") }
        }
    }

    /// Lets the shards of a directory follow its health.
    private struct Tenant: DirectoryTenant {
        let host: ShardHost
        let places: [ShardDirectory]

        func files(inDirectory number: Int, limit: Int) -> [String] {
            host.paths(inDirectory: number, limit: limit)
        }

        func close(directory number: Int) { host.close(directory: number) }
        func open(directory number: Int) { host.open(places[number]) }
    }

    init(
        _ environment: ServerShardEnvironment, bases: BaseSources, unconverted: UnconvertedHost,
        scrubPeriod: Int, logger: Logger
    ) {
        self.bases = bases
        directories = environment.directories
        // The leader's limits for jobs grow with the directories, and an encode sends many shards.
        let count = directories.all.count
        uploadLimit = max(128, 32 * count)
        operations = WorkerPool(
            name: "shards", upTo: max(16, 4 * count), waitingLimit: DirectoryQueues.waitingLimit)
        receivers = WorkerPool(name: "receive", upTo: uploadLimit)
        self.unconverted = unconverted
        objectStore = environment.objectStore
        host = ShardHost(
            environment, scrubPeriod: UInt64(clamping: scrubPeriod),
            maintenance: directories.store.maintenance, logger: logger)
    }

    /// The warnings of the first few tiered volumes that have one.
    package var tierWarnings: [String] { warnings.withLock { $0 } }

    package var maintenance: MaintenanceBudget { directories.store.maintenance }

    private var usableDirectories: [Int] {
        directories.all.indices.filter { !directories.store.directoryIDs[$0].isEmpty }
    }

    /// Finds the shards on disk, which must precede the first heartbeat, and starts their upkeep.
    func start(_ configuration: StoreConfiguration) async {
        let store = directories.store
        let tenant = Tenant(
            host: host,
            places: configuration.directories.enumerated().map {
                ShardDirectory(
                    number: $0, path: $1.path, diskType: $1.diskType,
                    disk: store.monitoredDisk(ofDirectory: $0), bulkPolicy: store.bulkPolicy)
            })
        store.setTenant(tenant)
        await inEachDirectory { if store.isInService($0) { tenant.open(directory: $0) } }
        bases.use(host)
        let host = host
        let directories = directories
        let ticks = usableDirectories.map { number in
            ShardService.everySecond { [bases] in
                guard host.shards.count > 0 || bases.isInUse else { return }
                try? await directories.all[number].disk.run { host.tick(directory: number) }
            }
        }
        let lookups = ShardService.everySecond { [bases] in
            guard bases.isInUse else { return }
            try? await directories.shared.run { host.refreshLocations() }
        }
        let checks = ShardService.everySecond {
            [weak self, bases, listers, objectStore, start = ContinuousClock.now] in
            var tick = CheckSchedule.Tick(now: ContinuousClock.now - start)
            tick.bucket = objectStore?.location
            tick.settingsVersion = objectStore?.settingsVersion ?? 0
            tick.isProbe = true
            var warnings: [String] = []
            for id in bases.tiered.sorted() {
                guard let check = store.volume(id).flatMap(TierCheck.init) else { continue }
                if check.tick(tick) { listers.submit { check.run() } }
                tick.isProbe = false
                if warnings.count < ServerCondition.tierWarningLimit, let warning = check.warning {
                    warnings.append("volume \(id): \(warning)")
                }
            }
            self?.warnings.withLock { $0 = warnings }
        }
        upkeep.withLock { $0 = ticks + [lookups, checks] }
    }

    private static func everySecond(_ work: @escaping @Sendable () async -> Void) -> Task<
        Void, Never
    > {
        Task { while (try? await Task.sleep(for: .seconds(1))) != nil { await work() } }
    }

    /// Ends running operations, and saves what is known about the shards.
    func stop() async {
        directories.store.setTenant(nil)
        bases.use(nil)
        host.interrupt()
        for task in upkeep.withLock({ exchange(&$0, with: []) }) { task.cancel() }
        await unlessStalled(directories.all) { [operations, receivers, listers] in
            await listers.end()
            await operations.end()
            await receivers.end()
        }
        await inEachDirectory { [host] in host.tick(directory: $0) }
    }

    private func inEachDirectory(_ work: @escaping @Sendable (Int) -> Void) async {
        await withDiscardingTaskGroup { group in
            for number in usableDirectories {
                let queues = directories.all[number]
                group.addTask {
                    await unlessStalled([queues]) { try? await queues.disk.run { work(number) } }
                }
            }
        }
    }

    /// Returns the shards for a heartbeat, and tells the store how many volume slots they take.
    package func report() -> ShardTable {
        slots.withLock { slots in
            let shards = host.shards
            for (directory, usage) in slots.update(to: shards) {
                directories.store.setShards(
                    slots: usage.slots, largestSet: usage.largestSet, inDirectory: directory)
            }
            return unconverted.frozenShards.reduce(into: shards) { $0[$1.id] = $1 }
        }
    }

    /// Carries out a request of the leader, until the calling task is cancelled.
    package func perform(
        _ operation: ShardOperation, progress: Progress = Progress()
    ) async -> Result<ShardReply, StepError> {
        let pool = if case .remove = operation { directories.shared } else { operations }
        return await withTaskCancellationHandler {
            await pool.attempt { [host, unconverted] in
                try progress.advance(to: 0)
                if unconverted.handles(operation) {
                    return try unconverted.perform(operation, progress: progress.advance)
                }
                return try host.perform(operation, progress: progress.advance)
            }
        } onCancel: {
            progress.isCancelled.store(true, ordering: .relaxed)
        }
    }

    /// Reads pages for another server.
    package func read(_ read: ShardRead) async -> ShardReadBatch.Outcome {
        let id = ShardID(volume: read.volume, encoding: read.encoding.id, number: read.number)
        let pool = host.directory(of: id).map { directories.all[$0].disk } ?? directories.shared
        return await pool.attempt { [host] in try host.read(read) }
    }

    /// Deletes the shards of every volume of a collection; blocks.
    package func deleteCollection(_ name: String) throws(StepError) {
        try unconverted.deleteCollection(name)
        for shard in host.shards.all where shard.collection.isExactly(name) {
            _ = try host.perform(.remove(shard.id, nonce: shard.nonce))
        }
    }
}

extension WorkerPool {
    /// Runs a job of the ``ShardHost``, and converts its error or the refusal of the pool.
    func attempt<R: Sendable>(_ job: @escaping @Sendable () throws -> R) async -> Result<
        R, StepError
    > {
        do {
            return .success(try await run(job))
        } catch {
            return .failure(StepError(error))
        }
    }
}
