import Cluster
import Model
import Platform
import Raft
import Locks

/// The master's in-memory state, from which it serves requests.
struct MasterShared {
    /// `nil` while this master does not lead; the topology is empty then.
    var leader: LeaderState?
    /// The number of times that this process has become the leader.
    var lastLeaderTerm: UInt64 = 0
    /// Increases with every heartbeat, commit and term, so that waiting tasks can detect a change.
    var stateVersion: UInt64 = 0
    /// The buckets that are being created or deleted.
    var busyBuckets: Set<BucketName> = []
    var leadership = KnownLeadership()
    /// When this master started.
    let startedAt = ContinuousClock.now
    /// Decides how far this master trusts its wall clock.
    let clock = TrustedClock()
    var topology: Topology
    /// The topology of an ended term, kept for a background task to free, so as not to stall Raft.
    var discarded: Topology?
    /// The needle keys that were reserved at the start of this master's latest term.
    var firstKeys: (term: Term, keys: Range<NeedleKey>)?
    /// The first key above all reservations that this master knows of.
    var keyCeiling: UInt64 = 1
    var picks: SeededGenerator
    /// Whether this process also runs a volume server.
    var hasVolumeServer = false
    var cookies = CookieSource()
    /// The servers whose reported largest key was ignored as implausibly large.
    var implausibleKeyServers: Set<String> = []
    /// The reason why a volume server of another cluster was refused.
    ///
    /// It is cleared when a volume server of this cluster connects.
    var foreignClusterRefusal: String?
    var rejectedServers = RejectedServers()
    /// The volumes that were ignored because their id is too far above all others.
    var implausibleVolumes: Set<VolumeID> = []
    /// The pauses outlive a term, because the tools do not repeat them for a re-elected leader.
    var toolPauses = ToolPauses()
    /// The history outlives a term too, and has gaps where another master led.
    var history = ClusterHistory()
    var watchers = Watchers()
    /// Whether a task is scheduled to announce changed lists of filers (``LockRing``).
    var isRingScheduled = false
    var assigned: UInt64 = 0
    var lookedUp: UInt64 = 0
}

/// Guards ``MasterShared`` with one lock, and notifies waiting tasks of changes.
///
/// Assigns and lookups take this lock, so hold it only for short, bounded steps.
final class SharedState: Sendable {
    /// Notified when ``MasterShared/stateVersion`` has increased.
    let stateChanged = Broadcast()
    private let mutex: Mutex<MasterShared>

    init(_ state: sending MasterShared) { mutex = Mutex(state) }

    /// The job executor of the current leader term; `nil` unless this master leads.
    var executor: Executor? { withLock { $0.leader?.environment }.map { Executor($0) } }

    /// Runs `body` under the lock, without the notifications of ``change(_:)``.
    @inline(__always)
    func withLock<T, Failure: Error>(
        _ body: (inout sending MasterShared) throws(Failure) -> sending T
    ) throws(Failure) -> sending T {
        try mutex.withLock(body)
    }

    /// Runs `body` under the lock, and notifies the scheduler, waiting tasks and subscribers.
    ///
    /// Events are queued under the lock, so that every subscriber sees changes in order.
    func change<T>(_ body: (inout MasterShared) throws(Never) -> sending T) -> sending T {
        var hasChanged = false
        defer { if hasChanged { stateChanged.notifyAllCoalescing() } }
        return mutex.withLock { shared in
            let stateVersion = shared.stateVersion
            let wasCurrent = shared.topology.outdated.isEmpty
            let result = body(&shared)
            shared.publish()
            // Wake the task that refreshes outdated volumes only when its queue becomes non-empty.
            // Woken tasks call this method too, and would otherwise keep waking each other.
            if wasCurrent, !shared.topology.outdated.isEmpty { shared.stateVersion += 1 }
            hasChanged = shared.stateVersion != stateVersion
            return result
        }
    }
}
