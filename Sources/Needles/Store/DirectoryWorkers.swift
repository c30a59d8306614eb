import Glibc
import Platform

/// The thread pools of one directory, kept separate so that a stalled disk blocks no other.
struct DirectoryWorkers: Sendable {
    /// Detects a stalled disk; `nil` if ``StoreConfiguration/stallTimeout`` is not set.
    let monitor: DiskMonitor?
    let disk: any Disk
    /// `nil` for a directory that is not usable.
    let syncedRanges: SyncedRanges?
    let committers: WorkerPool
    /// There are two threads that open volumes, so that one index rebuild delays no other volume.
    let openers = WorkerPool(name: "open", upTo: 2)
    let maintainers = WorkerPool(name: "maintain", upTo: 2)
    /// The thread for periodic syncs, free-space measurements and scheduling checkpoints.
    let ticker = WorkerPool(name: "tick", count: 1)
    /// Ends the pause of ``ticker``, so that closing does not wait for the next tick.
    let closing = Platform.Semaphore()
    let readers = ReaderThreads()

    init(_ path: String, _ configuration: StoreConfiguration, isUsable: Bool) {
        let monitor = configuration.stallTimeout.map {
            DiskMonitor(path: path, timeout: $0, isShared: configuration.directories.count > 1)
        }
        self.monitor = monitor
        if let monitor {
            disk = MonitoredDisk(
                base: configuration.disk, monitor: monitor,
                firstFileSystem: isUsable ? configuration.disk.fileSystemID(at: path) : nil)
        } else {
            disk = configuration.disk
        }
        syncedRanges = isUsable ? SyncedRanges(in: path, on: disk) : nil
        // A committer may hold the last reference to the files that a compaction has replaced.
        committers = WorkerPool(
            name: "commit", upTo: configuration.commitThreads, defersSlowCloses: true)
    }

    var isStalled: Bool { monitor?.stall != nil }

    /// See ``MonitoredDisk/isMounted``; blocks.
    var isMounted: Bool { (disk as? MonitoredDisk)?.isMounted ?? true }
}

extension VolumeStore {
    /// The disk monitors, indexed by directory.
    package var monitors: [DiskMonitor?] { workers.map(\.monitor) }

    /// Runs `work` for each directory, and returns the directories that finished without a stall.
    func finish(in numbers: [Int], _ work: @escaping @Sendable (Int) -> Void) -> [Int] {
        let results = numbers.map { number in begin { work(number) } }
        return zip(numbers, results).filter { wait(for: $1, in: [$0]) != nil }.map(\.0)
    }

    /// Runs `work` and returns its result, or `nil` as soon as one of the directories stalls.
    func finish<R: Sendable>(across numbers: [Int], _ work: @escaping @Sendable () -> R) -> R? {
        wait(for: begin(work), in: numbers)
    }

    private func begin<R: Sendable>(_ work: @escaping @Sendable () -> R) -> Completion<R> {
        let done = Completion<R>()
        if configuration.stallTimeout == nil {
            done.complete(work())
        } else {
            SystemThread.offload(name: "closing") { done.complete(work()) }
        }
        return done
    }

    private func wait<R>(for done: Completion<R>, in numbers: [Int]) -> R? {
        while done.result == nil, !numbers.contains(where: { workers[$0].isStalled }) {
            usleep(1000)
        }
        return done.result
    }
}
