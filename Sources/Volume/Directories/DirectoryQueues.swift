package import Model
package import Needles
package import Platform

/// The threads and memory that requests for one directory use, so that a slow disk delays only its own volumes.
package final class DirectoryQueues: Sendable {
    /// The maximum number of queued tasks per thread pool; further tasks are rejected.
    static let waitingLimit = 4096

    package let path: String
    /// Threads for reads and other short work.
    package let disk: WorkerPool
    /// Threads for short work on thin replicas, whose reads wait for the shards on other servers.
    let thin = WorkerPool(name: "thin", upTo: 64, waitingLimit: DirectoryQueues.waitingLimit)
    /// The same for tiered volumes, so that a hanging object store delays no encoded one.
    let tiered = WorkerPool(name: "tiered", upTo: 128, waitingLimit: DirectoryQueues.waitingLimit)
    /// Threads for deleting and compacting volumes, which may take minutes.
    package let admin = WorkerPool(
        name: "admin", upTo: 4, waitingLimit: DirectoryQueues.waitingLimit)
    /// Threads for work that reads a whole volume, which may take hours.
    package let scan = WorkerPool(name: "scan", upTo: 2, waitingLimit: DirectoryQueues.waitingLimit)
    /// Memory for the uploads of clients.
    package let budget: MemoryBudget
    /// Memory for the uploads that other members of a volume replicate to this server.
    package let memberBudget: MemoryBudget
    private let monitor: DiskMonitor?

    private init(_ path: String, _ monitor: DiskMonitor?, threads: Int, isOnly: Bool) {
        self.path = path
        self.monitor = monitor
        disk = WorkerPool(name: "disk", upTo: threads, waitingLimit: DirectoryQueues.waitingLimit)
        budget = MemoryBudget(bytes: MemoryBudget.defaultBytes / (isOnly ? 1 : 2))
        memberBudget = MemoryBudget(bytes: MemoryBudget.memberBytes / (isOnly ? 1 : 2))
        monitor?.observe { [pools] stall in
            for pool in pools { pool.refuseJobs(stall) }
        }
    }

    /// Creates the queues for each directory of a store.
    static func all(of store: VolumeStore, _ configuration: VolumeConfiguration)
        -> [DirectoryQueues]
    {
        let directories = configuration.store.directories
        return zip(directories, store.monitors).map {
            DirectoryQueues(
                $0.path, $1, threads: configuration.diskThreads,
                isOnly: directories.count == 1 && configuration.ownDisk == nil)
        }
    }

    package var pools: [WorkerPool] { [disk, thin, tiered, admin, scan] }

    /// A description of the stall while the disk does not respond; otherwise `nil`.
    package var stall: String? { monitor?.stall }

    /// Returns the threads for short work that may read the records of one of the volumes.
    func readers(of volume: Volume) -> WorkerPool {
        volume.base.map { $0.kind == .objects ? tiered : thin } ?? disk
    }

    /// Runs a closure that only reads `volume`, and throws if the directory stalls meanwhile.
    func read<R: Sendable>(_ volume: Volume, _ job: @escaping @Sendable () throws -> R) async throws
        -> R
    {
        let work = Task { try await readers(of: volume).run(job) }
        guard let result = await unlessStalled([self], { await work.result }) else {
            throw NeedleError.io(stall ?? "the disk of \(path) has stalled")
        }
        return try result.get()
    }
}

/// The queues of all directories of a server.
package struct Directories: Sendable {
    /// The queues of each directory, in configuration order.
    package let all: [DirectoryQueues]
    /// Threads for work that is not tied to one directory; there are enough to continue when some
    /// are stuck on a stalled disk.
    package let shared: WorkerPool
    let store: VolumeStore

    package subscript(volume: Volume) -> DirectoryQueues { all[volume.directory] }

    /// Returns the threads for short work that may read a volume's records.
    package func readers(of id: VolumeID) -> WorkerPool {
        store.volume(id).map { self[$0].readers(of: $0) } ?? pool(\.disk, of: id)
    }

    /// Returns a pool of the volume's directory, or the shared pool if the volume is not local.
    package func pool(_ kind: KeyPath<DirectoryQueues, WorkerPool>, of id: VolumeID) -> WorkerPool {
        store.directory(of: id).map { all[$0][keyPath: kind] } ?? shared
    }
}

/// Returns the result of `work`, or `nil` if one of the directories stalls first.
///
/// Stalls are checked every second after `grace`. Abandoned work keeps running.
@discardableResult
func unlessStalled<R: Sendable>(
    _ directories: [DirectoryQueues], grace: Duration = .zero,
    _ work: @escaping @Sendable () async -> R
) async -> R? {
    let (results, end) = AsyncStream.makeStream(of: R.self)
    let timer = Task {
        try await Task.sleep(for: grace)
        repeat {
            try await Task.sleep(for: .seconds(1))
        } while directories.allSatisfy({ $0.stall == nil })
        end.finish()
    }
    defer { timer.cancel() }
    Task { end.yield(await work()) }
    // Wait in a separate task, so that cancelling the caller does not end the wait.
    return await Task { await results.first { _ in true } }.value
}

extension Error {
    /// Whether too few shards responded to a read, which says nothing about the file.
    package var lacksShards: Bool { (self as? NeedleError)?.isBaseUnreachable == true }

    /// Whether a job of these queues failed for a reason that deserves a 503.
    package var isTemporary: Bool { self is PoolBusy || lacksShards }
}
