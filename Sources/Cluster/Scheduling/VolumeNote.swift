package import Allocation
internal import Model
internal import ReplicaControl

/// How the scheduler is set up.
package struct SchedulerSettings: Sendable {
    /// How long a replica may be missing before it is replaced; `nil` never replaces one.
    package var repairDelay: Duration?
    /// How often servers are compared for balance; `nil` balances only on request.
    package var balanceInterval: Duration?
    /// How often volumes are vacuumed; `nil` only on request.
    package var vacuumInterval: Duration?
    /// How often the members of each volume are compared; `nil` never.
    package var auditInterval: Duration?
    package var garbageThreshold = 0.3
    /// A new leader with more volumes than this checks the undisturbed ones only when its warm-up is over.
    package var eagerSweepLimit = 4096

    package init(repairDelay: Duration?, balanceInterval: Duration?, vacuumInterval: Duration?) {
        self.repairDelay = repairDelay
        self.balanceInterval = balanceInterval
        self.vacuumInterval = vacuumInterval
    }
}

/// The circumstances of one decision, which the scheduler is told because it has no clock.
package struct Conditions: Sendable {
    /// Monotonic time since this master became the leader.
    package var now: Duration
    /// Unix seconds.
    package var wallSeconds: UInt64
    /// Servers that the last leader knew may still be on their way.
    package var isWarmingUp = false
    /// Many heartbeats wait for their turn; clients need those more than most checks.
    package var hasHeartbeatBacklog = false
    /// The tool that holds the admin lock, and may be moving volumes itself.
    package var lockHolder: String?
    /// Grows with every heartbeat, commit and ``ClusterEnvironment/wake()``.
    package var news: UInt64 = 0

    package init(now: Duration, wallSeconds: UInt64) {
        self.now = now
        self.wallSeconds = wallSeconds
    }
}

/// What this leader remembers of a volume that is not simply in order.
///
/// Only timers, back-off and explanations: losing it at an election delays work, and decides nothing.
package struct VolumeNote: Sendable {
    /// Since when it has lacked a member.
    package internal(set) var degradedSince: Duration?
    /// Why what it needs, such as a repair or a drain, cannot start; empty if it only waits for its turn.
    package internal(set) var obstacle = ""
    /// Connected members that the last reconfiguration could not reconcile.
    package internal(set) var failing: [PlaceID] = []
    /// The last failure of each kind of job, until one succeeds.
    package internal(set) var errors: [Job.Kind: String] = [:]

    var comparisons: [PlaceID: Comparison] = [:]
    /// The fences that have ended a replica's own changes, until its heartbeats show that.
    var resets: [OpenID: Epoch] = [:]
    /// Servers to which a copy has failed, the latest last.
    var failedTargets: [ServerKey] = []
    var backOffs: [Job.Kind: BackOff] = [:]
    /// Since when it has been adopted with all its replicas, been empty, or had joining entries without a job.
    var completeSince, emptySince, abandonedSince: Duration?
    /// When members that differ are compared again.
    var nextComparison: Duration?
    /// When it is checked again although nothing has changed.
    var wakeAt: Duration?

    /// Whether there is nothing to remember.
    var isEmpty: Bool {
        degradedSince == nil && obstacle.isEmpty && comparisons.isEmpty && failing.isEmpty
            && resets.isEmpty && backOffs.isEmpty && completeSince == nil
            && emptySince == nil
            && abandonedSince == nil && nextComparison == nil && wakeAt == nil
    }

    /// The files and deletes that only the replica in a directory has; `nil` until it is compared.
    package func uniqueFiles(in directory: PlaceID, of set: ReplicaSet) -> UInt64? {
        guard let comparison = comparisons[directory], let replica = set.replica(in: directory),
            comparison.holds(for: replica, in: set)
        else { return nil }
        return comparison.uniqueFiles
    }

    /// Whether a status is from before a fence that this leader has sent.
    func isOutdated(_ status: ReplicaStatus) -> Bool { status.epoch < resets[status.openID] ?? 0 }

    /// Whether a moment has come; if not, the volume is checked again then.
    mutating func hasReached(_ moment: Duration, now: Duration) -> Bool {
        if moment > now { wakeAt = min(wakeAt ?? moment, moment) }
        return moment <= now
    }

    /// Whether a kind of job is past its back-off.
    mutating func mayTry(_ kind: Job.Kind, now: Duration) -> Bool {
        backOffs[kind].map { hasReached($0.retryAt, now: now) } ?? true
    }
}

/// A pause that doubles with each try, and is forgotten after a quiet time.
struct BackOff: Sendable {
    private(set) var tries = 0
    private(set) var retryAt = Duration.zero
    private(set) var forgetAt = Duration.zero

    mutating func add(_ kind: Job.Kind, now: Duration) {
        let (first, longest): (Duration, Duration) =
            switch kind {
            case .record, .reconfigure, .notify: (.milliseconds(25), .seconds(3))
            case .rejoin, .cleanup, .delete: (.milliseconds(500), .seconds(60))
            case .vacuum, .expire: (.seconds(900), .seconds(86_400))
            case .heal: (.seconds(10), .seconds(3600))
            default: (.seconds(2), .seconds(600))
            }
        let pause = min(first * (1 << min(tries, 16)), longest)
        tries += 1
        retryAt = now + pause
        forgetAt = retryAt + max(pause * 2, kind.isControl ? .seconds(2) : .seconds(30))
    }
}
