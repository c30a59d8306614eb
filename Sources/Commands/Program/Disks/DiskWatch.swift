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
/// whereas a graceful stop could write into the bare mount point.
struct DiskWatch: Sendable {
    /// How long a start waits for the disk.
    private static let claimTime = Duration.seconds(10)
    /// How many seconds a disk is left alone after its server has failed repeatedly.
    private static let restSeconds = 30

    let record: DiskRecord
    let foreign: DiskChannel.ForeignDisk?
    let logger: Logger

    /// Returns why the disk cannot be used, and then goes on trying it; blocks for a limited time.
    func claim() -> String? {
        let outcome = Mutex<String??>(nil)
        let answered = Semaphore()
        SystemThread.detach(name: "disk-watch") {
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
        SystemThread.detach(name: "disk-watch") {
            sleep(UInt32(Self.restSeconds))
            restart("trying the disk again")
        }
    }

    /// Watches a disk that is in service.
    func follow(_ store: VolumeStore) {
        SystemThread.detach(name: "disk-watch") {
            while true {
                usleep(250_000)
                if store.directoryFailures[0] != nil { restart("the disk has failed") }
                // Open files stay readable, and a drain can still save a volume that has no other copy.
                if record.presentID != store.directoryIDs[0],
                    !store.volumes.contains(where: { $0.replication.copies == 1 })
                {
                    restart("the directory is gone, or cannot be read")
                }
            }
        }
    }

    /// Ends this process, which the parent then starts anew.
    func restart(_ reason: String) -> Never {
        logger.notice("restarting the disk's volume server: \(reason)")
        LogQueue.standardError?.flush(within: .seconds(1))
        _exit(DiskChannel.restartCode)
    }
}
