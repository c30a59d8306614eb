import Allocation
import Raft
import RaftSupport

/// One master: a disk, and while it runs, a process.
final class SimulatedMaster: Station {
    let id: NodeID
    var store: SimulatedStore
    var process: Process?
    /// Its clock runs so much faster or slower, in per mille of true time.
    let clockPermille: UInt64
    var clockOffset: UInt64
    /// When its core was told the time last, by its own clock.
    var lastTick: Milliseconds = 0
    var isPaused = false
    /// What arrived while it was paused.
    var inbox: [Message] = []
    /// Its disk is gone for good.
    var isDead = false
    /// A commit takes this much longer until then.
    var slowUntil: UInt64 = 0
    var boots = 0
    /// The highest term and commit it ever had on disk.
    var highest = HardState()

    // Of whole masters, which find each other:
    var boot: UInt64 = 0
    var address = ""
    var peers = PeerList.absent
    var bootstrap: Bootstrap?
    var joinCoordinator: JoinCoordinator?
    var redials: [Redial] = []
    /// Its next commit fails like this.
    var diskFault: DiskFault?
    /// A bit of its log has flipped, in this entry.
    var damagedAt: LogIndex?
    /// What somebody copied of its disk.
    var backup: SimulatedStore?
    /// It has forgotten what it once acknowledged.
    var isRestored = false

    enum DiskFault {
        /// Nothing is written.
        case full
        /// Nobody knows what is.
        case broken
    }

    init(id: NodeID, image: LogImage, dice: inout Dice) {
        self.id = id
        store = SimulatedStore(image, of: id)
        clockPermille = UInt64(800 + dice.below(401))
        clockOffset = UInt64(dice.below(1_000_000))
    }

    var isRunning: Bool { process != nil || bootstrap != nil }

    /// Milliseconds of its own clock at a true time in microseconds.
    func clock(_ time: UInt64) -> Milliseconds {
        clockOffset + time * clockPermille / 1_000_000
    }

    /// Where it stands, for a report.
    var description: String {
        guard let process else {
            let waiting = bootstrap.map { "without a core: \($0.phase) \($0.waiting)" }
            return "\(id): \(waiting ?? (isDead ? "lost" : "down"))"
        }
        let status = process.core.status
        return "\(id): \(status.role) of term \(status.term), leader \(status.leader ?? 0), "
            + "applied \(process.applied), commit \(status.commit), last \(status.lastIndex), "
            + "durable \(status.durableIndex), members \(status.membership.members.map(\.id)), "
            + "voters \(status.membership.voters), "
            + "batches \(process.durable) of \(process.submitted), \(process.held.count) held, "
            + "committing \(store.inFlight) of \(store.queue.count)\(isPaused ? ", paused" : "")"
    }

    /// What a process knows and loses when it dies.
    final class Process {
        let boot: Int
        var core: RaftCore
        var state: MasterState
        /// The state before its last command.
        var stateBefore = MasterState()
        var applied: LogIndex
        /// The last batch handed to the disk, and the last one known to be durable.
        var submitted: UInt64 = 0
        var durable: UInt64 = 0
        /// What leaves when a batch is durable.
        var held: [(batch: UInt64, messages: [Message])] = []
        /// Where batches on their way end.
        var ends: [(batch: UInt64, index: LogIndex, term: Term)] = []
        /// Who waits for which entry.
        var waiting: [(index: LogIndex, term: Term, operation: Int)] = []
        var keys = KeyWindows()
        /// The term in which the windows were reserved.
        var keysTerm: Term = 0
        var isReserving = false
        var status: RaftStatus
        /// Entries up to here are in the history as committed.
        var knownCommit: LogIndex
        /// A snapshot is on its way to the disk.
        var isSaving = false

        /// Whether it may answer as the leader.
        init(
            boot: Int, core: RaftCore, state: MasterState, applied: LogIndex, knownCommit: LogIndex
        ) {
            self.boot = boot
            self.core = core
            self.state = state
            self.applied = applied
            self.knownCommit = knownCommit
            status = core.status
        }

        var isServing: Bool { status.role == .leader && status.hasCommittedInTerm }
    }
}
