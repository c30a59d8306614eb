import Log
import Raft

/// The disk conditions already logged, kept to limit repeated warnings.
struct DiskWarnings {
    /// The minimum interval between warnings about a slow disk.
    static let interval: Milliseconds = 60_000

    var warnedAt: Milliseconds?
    var isSlow = false
    var isStalled = false
    /// The last term in which this node logged a leadership transfer to a master with a faster
    /// disk.
    var handoverTerm: Term = 0
}

extension Driver {
    /// Logs when the disk of the Raft log becomes slow, stalls or recovers.
    func watchStorage(_ time: Milliseconds) {
        guard let status else { return }
        let timing = status.timing
        let took = max(timing.sync, timing.pendingWrite)
        if timing.isDiskStalled, !disk.isStalled {
            logger.error(
                "a Raft log write is stalled: this master cannot vote or store entries; check the "
                    + "disk of -mdir",
                metadata: ["milliseconds": "\(timing.pendingWrite)"])
            disk.isSlow = true
        }
        disk.isStalled = timing.isDiskStalled
        if timing.isDiskSlow, disk.warnedAt.map({ time - $0 >= DiskWarnings.interval }) ?? true {
            logger.warning(
                "the disk of the Raft log is slow: commits and elections take longer; check the "
                    + "disk of -mdir",
                metadata: ["milliseconds": "\(took)"])
            disk.warnedAt = time
            disk.isSlow = true
        } else if disk.isSlow, !timing.isDiskSlow {
            logger.notice("the disk of the Raft log has recovered")
            disk.isSlow = false
        }
        if status.isOutpaced, disk.handoverTerm != status.term {
            disk.handoverTerm = status.term
            logger.warning(
                "other masters write their logs faster: transferring leadership",
                metadata: ["milliseconds": "\(took)"])
        }
    }
}
