internal import Glibc
internal import Platform

/// The threads of one directory: no thread that waits for its disk is needed by another.
struct DirectoryWorkers: Sendable {
    /// `nil` in a store without ``StoreConfiguration/stallTimeout``.
    let monitor: DiskMonitor?
    let disk: any Disk
    let committers: WorkerPool
    let maintainers = WorkerPool(name: "maintain", upTo: 2)
    /// Syncs at intervals, and measures the space.
    let ticker = WorkerPool(name: "tick", count: 1)

    init(_ path: String, _ configuration: StoreConfiguration) {
        let monitor = configuration.stallTimeout.map {
            DiskMonitor(path: path, timeout: $0, isShared: configuration.directories.count > 1)
        }
        self.monitor = monitor
        if let monitor {
            disk = MonitoredDisk(base: configuration.disk, monitor: monitor)
        } else {
            disk = configuration.disk
        }
        committers = WorkerPool(name: "commit", upTo: configuration.commitThreads)
    }

    var isStalled: Bool { monitor?.stall != nil }
}

extension VolumeStore {
    /// The monitor of each directory, in their order.
    package var monitors: [DiskMonitor?] { workers.map(\.monitor) }

    /// Runs `work` in one directory; false if that stalls.
    func finishes(in number: Int, _ work: @escaping @Sendable () -> Void) -> Bool {
        let result: Void? = unlessStalled([workers[number]], work)
        return result != nil
    }

    /// Runs `work` and returns its result; `nil` if a directory stalls, and then the work goes on alone.
    func unlessStalled<R: Sendable>(
        _ directories: [DirectoryWorkers], _ work: @escaping @Sendable () -> R
    ) -> R? {
        guard configuration.stallTimeout != nil else { return work() }
        let done = Completion<R>()
        SystemThread.detach(name: "closing") { done.complete(work()) }
        while true {
            if let result = done.result { return result }
            if directories.contains(where: \.isStalled) { return nil }
            usleep(1000)
        }
    }
}
