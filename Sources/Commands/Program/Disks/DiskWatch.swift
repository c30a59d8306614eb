import CRuntime
import CommandSupport
import Glibc
import Locks
import Log
import Model
import Needles
import Platform

/// Ends a disk server when its disk comes or goes, so that the parent starts it anew.
///
/// An exit releases every file of a dead disk, which can then be unmounted. It also writes nothing,
/// whereas a graceful stop could write into the bare mount point. A thread that is stuck in the
/// disk delays the end of the process, but runs none of its code again.
final class DiskWatch: Sendable {
    /// How long a start waits for the disk.
    private static let claimTime = Duration.seconds(10)
    /// How many seconds a disk is left alone after its server has failed repeatedly.
    private static let restSeconds = 30

    private let record: DiskRecord
    private let foreign: DiskChannel.ForeignDisk?
    private let logger: Logger
    /// The store, once the disk is in service.
    private let served = Mutex<VolumeStore?>(nil)

    init(record: DiskRecord, foreign: DiskChannel.ForeignDisk?, logger: Logger) {
        self.record = record
        self.foreign = foreign
        self.logger = logger
    }

    private var isStalled: Bool { served.withLock { $0 }?.monitors[0]?.stall != nil }

    /// Whether a drain can still save a volume that has no other copy from the open files.
    private var isNeeded: Bool {
        let volumes = served.withLock { $0 }?.volumes ?? []
        return !isStalled && volumes.contains { $0.replication.copies == 1 }
    }

    /// Restarts when the directory gets another mount; call this before the first look at the disk.
    ///
    /// Every other watch reads the disk, and may hang in the old one for good.
    func followMounts() {
        let paths =
            [MountTable.resolved(record.path, followsLinks: false)]
            + [record.mountPoint].compactMap(\.self)
        @Sendable func mounts() -> [[String]]? {
            guard let table = MountTable.current else { return nil }
            return paths.compactMap { table.mount(holding: $0) }.map {
                [$0.device, $0.boundDirectory] + $0.point
            }
        }
        guard let first = mounts() else { return }
        SystemThread.detach(name: "disk-watch") { [self] in
            while true {
                sleep(1)
                // The table can lack a line if it is read during a change, so it is read twice.
                guard let now = mounts(), now != first, mounts() == now, !isNeeded else { continue }
                restart("its disk was mounted or unmounted")
            }
        }
    }

    /// Returns why the disk cannot be used, and then goes on trying it; blocks for a limited time.
    func claim() -> String? {
        let outcome = Mutex<String??>(nil)
        let answered = Semaphore()
        SystemThread.detach(name: "disk-watch") { [self] in
            let obstacle = attempt()
            let isFirst = outcome.withLock { outcome in
                defer { outcome = outcome ?? .some(obstacle) }
                return outcome == nil
            }
            answered.signal()
            if isFirst, obstacle == nil { return }
            var latest = obstacle
            while latest != nil, latest == obstacle {
                sleep(1)
                latest = attempt()
            }
            // Another obstacle needs a restart too, or status would go on naming the first.
            restart(latest ?? "the disk can be used")
        }
        _ = answered.wait(Self.claimTime)
        return outcome.withLock { outcome in
            let obstacle = outcome ?? "the disk does not respond"
            outcome = .some(obstacle)
            return obstacle
        }
    }

    private func attempt() -> String? {
        guard let foreign, foreign.directoryID == record.presentID else { return record.claim() }
        return "it has the volumes of another cluster, \(foreign.cluster)"
    }

    /// Tries the disk again after a while.
    func rest() {
        SystemThread.detach(name: "disk-watch") { [self] in
            sleep(UInt32(Self.restSeconds))
            restart("trying the disk again")
        }
    }

    /// Watches a disk that is in service.
    func follow(_ store: VolumeStore) {
        served.withLock { $0 = store }
        SystemThread.detach(name: "disk-watch") { [self] in
            while true {
                usleep(250_000)
                if store.directoryFailures[0] != nil { restart("the disk has failed") }
                if record.presentID != store.directoryIDs[0], !isNeeded {
                    restart("the directory is gone, or cannot be read")
                }
            }
        }
    }

    /// Makes the process fail once the disk is stalled, after it has passed the reason to `report`.
    func exitOnStall(_ report: @escaping @Sendable (String) -> Void) {
        SystemThread.detach(name: "disk-watch") { [self] in
            while !isStalled { usleep(250_000) }
            report(
                "the disk does not respond; the next start recovers its volumes as after a crash")
            exit(1)
        }
    }

    /// Ends this process, which the parent then starts anew.
    func restart(_ reason: String) -> Never {
        logger.notice("restarting the disk's volume server: \(reason)")
        exit(DiskChannel.restartCode)
    }

    private func exit(_ code: CInt) -> Never {
        LogQueue.standardError?.flush(within: .seconds(1))
        weed_child_exit(code)
    }
}
