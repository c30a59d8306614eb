import Allocation
package import Model
package import Platform
import ReplicaControl

package struct SchedulerSettings: Sendable {
    /// How long a replica may be missing before it is replaced; `nil` never replaces one.
    package var repairDelay: Duration?
    /// How often servers are compared for balance; `nil` balances only on request.
    package var balanceInterval: Duration?
    /// How often volumes are vacuumed; `nil` vacuums only on request.
    package var vacuumInterval: Duration?
    /// How long automatic jobs keep deleted files (see `UndoWindow`); `nil` keeps none.
    package var vacuumDelay: Duration?
    /// How long the master had been running when it became the leader.
    package var uptimeAtElection = Duration.zero
    /// How often the members of each volume are compared; `nil` disables audits.
    package var auditInterval: Duration?
    package var garbageThreshold = 0.3
    package var effort = MaintenanceEffort.normal
    /// How long a full volume must be unchanged before it is encoded; `nil` encodes only on request.
    package var encodeAfter: Duration?
    /// The ratio for volumes that are encoded without naming one.
    package var encodeRatio = ShardRatio.standard
    /// The volume count above which a new leader defers its sweep (a check of every volume) until
    /// the servers have reconnected.
    package var eagerSweepLimit = 4096

    package init(repairDelay: Duration?, balanceInterval: Duration?, vacuumInterval: Duration?) {
        self.repairDelay = repairDelay
        self.balanceInterval = balanceInterval
        self.vacuumInterval = vacuumInterval
    }

    /// The time between rounds of the vacuum and of balancing while uploads find no room.
    static let intervalWithoutRoom = Duration.seconds(15)

    /// The time from the election to the first periodic vacuum.
    ///
    /// The time as a follower counts, or frequent elections would leave no round at all. Without a
    /// delay, the interval is an operator's only time to undelete, so it is never shortened.
    var firstVacuum: Duration? {
        guard let vacuumInterval, vacuumDelay != nil else { return vacuumInterval }
        let timeToReconnect = Duration.seconds(60)
        return min(vacuumInterval, max(vacuumInterval - uptimeAtElection, timeToReconnect))
    }

    /// Returns whether a delete from a Unix second would normally still be kept.
    package func isWithinDelay(_ second: UInt64, _ conditions: Conditions) -> Bool {
        guard let vacuumDelay, second > 0 else { return false }
        return second + UInt64(vacuumDelay.components.seconds) > conditions.trustedTime.seconds
    }
}

/// The time and leader state passed into each scheduler call, since the scheduler has no clock.
package struct Conditions: Sendable {
    package enum VacuumScope: Sendable { case all, encoded, off }

    /// Monotonic time since this master became the leader.
    package var now: Duration
    /// The wall-clock time in Unix seconds.
    package var wallSeconds: UInt64
    /// How much of ``wallSeconds`` is in doubt, and must not count towards a volume's age.
    package var untrustedSeconds: UInt64 = 0
    /// The time that the leader's clock has skipped, which does not count toward an expiry.
    package var corrections: [TrustedTime.Correction] = []
    var trustedTime: TrustedTime {
        TrustedTime(
            seconds: wallSeconds - min(wallSeconds, untrustedSeconds), corrections: corrections)
    }
    /// Whether the new leader is still waiting for known servers to reconnect.
    package var isWarmingUp = false
    /// Whether heartbeats are waiting, in which case checks slow down to give them priority.
    package var hasHeartbeatBacklog = false
    /// The tool that holds the admin lock, and may be moving volumes itself.
    package var lockHolder: String?
    /// The volumes that the periodic vacuum covers, which tools can limit.
    package var periodicVacuum = VacuumScope.all
    /// Grows with every heartbeat, commit and ``ClusterEnvironment/notifyStateChanged()``.
    package var stateVersion: UInt64 = 0

    package init(now: Duration, wallSeconds: UInt64) {
        self.now = now
        self.wallSeconds = wallSeconds
    }
}

/// The leader's in-memory scheduling state for a volume that needs attention.
///
/// It holds only timers, back-off and diagnostics, so losing it in an election merely delays work.
package struct VolumeSchedulingState: Sendable {
    /// When the volume started to lack a member.
    package internal(set) var degradedSince: Duration?
    /// When the volume started to lack a shard.
    package internal(set) var shardsMissingSince: Duration?
    /// Why a needed job, such as a repair, cannot start; empty if the job is merely queued.
    package internal(set) var obstacle = ""
    /// Why the step that the volume's rule asks for cannot be taken.
    var blockedStep: String?
    /// For a volume whose files are dated in the future: their number, and since when it has not grown.
    var misdated: (files: UInt64, since: Duration)?
    /// Connected members that the last reconfiguration could not reconcile.
    package internal(set) var failing: [DirectoryID] = []
    /// The last failure of each kind of job, until one succeeds.
    package internal(set) var errors: [Job.Kind: String] = [:]

    /// Whether a server has refused the last rebuild or conversion, as it does if data is lost.
    var isBeyondRepair = false
    /// The encodings that were available when a replica built from the newest had already expired.
    var expiredEncodings: Set<EncodingID> = []
    var comparisons: [DirectoryID: Comparison] = [:]
    /// For each replica, the epoch in which a fence directive cleared its `hasUnreplicatedChanges`
    /// flag.
    ///
    /// Heartbeats from before the fence may still show the flag as set. An entry is kept until the
    /// replica's heartbeats reach the recorded epoch.
    var resets: [OpenID: Epoch] = [:]
    /// The servers to which a copy has failed, oldest failure first.
    var failedTargets: [ServerKey] = []
    var backOffs: [Job.Kind: BackOff] = [:]
    /// The start times of three waiting periods, each `nil` unless its condition holds.
    ///
    /// `completeSince`: a volume in the adopting stage has all its replicas. After the wait it
    /// becomes established.
    ///
    /// `emptySince`: a volume that is not going to get files is empty. After the wait it is deleted.
    ///
    /// `abandonedSince`: a joining replica is missing from its server. After the wait it is
    /// retired.
    var completeSince, emptySince, abandonedSince: Duration?
    /// Since when enough restarted members are waiting for a missing one.
    var stalledSince: Duration?
    /// Since when a member has been unable to write.
    var unwritableSince: Duration?
    /// The replicas that were excluded because they cannot write, and stay out until they can.
    var sidelined: [DirectoryID] = []
    /// Since when a copy that nobody waits for has been in a retired replica's place.
    var lateCopySince: Duration?
    /// What new masters have found on the members, until the volume uses epochs again.
    var lostEpochs = LostEpochs()
    /// When to compare diverged members again.
    var nextComparison: Duration?
    /// When to check the volume again even if nothing changes.
    var wakeAt: Duration?

    var isEmpty: Bool {
        degradedSince == nil && obstacle.isEmpty && comparisons.isEmpty && failing.isEmpty
            && resets.isEmpty && backOffs.isEmpty && completeSince == nil
            && emptySince == nil && shardsMissingSince == nil
            && blockedStep == nil && misdated == nil && abandonedSince == nil
            && lateCopySince == nil && nextComparison == nil && wakeAt == nil
            && expiredEncodings.isEmpty && stalledSince == nil && unwritableSince == nil
            && sidelined.isEmpty && lostEpochs.isEmpty
    }

    /// Returns how many files and deletes the replica in `directory` has that the members lack.
    ///
    /// Returns `nil` if the replica has not been compared with them, or if the comparison is out of
    /// date.
    package func uniqueFiles(in directory: DirectoryID, of set: ReplicaSet) -> UInt64? {
        guard let comparison = comparisons[directory], let replica = set.replica(in: directory),
            comparison.holds(for: replica, in: set)
        else { return nil }
        return comparison.uniqueFiles
    }

    /// Returns whether a status predates the fence recorded in `resets`.
    func isOutdated(_ status: ReplicaStatus) -> Bool { status.epoch < (resets[status.openID] ?? 0) }

    /// Returns whether a replica is back from a time when it was alone, by a current heartbeat.
    func isBackFromBeingAlone(_ replica: ObservedReplica) -> Bool {
        replica.hasOpenedAlone && replica.status.map(isOutdated) == false
    }

    /// Records why a needed job cannot start, and schedules another check.
    mutating func add(_ new: Obstacle, now: Duration) {
        if new.kind != .busy, obstacle.isEmpty { obstacle = new.cause }
        wake(at: now + .seconds(new.kind == .busy ? 1 : 2))
    }

    /// Schedules a check of the volume.
    mutating func wake(at moment: Duration) { wakeAt = min(wakeAt ?? moment, moment) }

    mutating func addFailedTarget(_ key: ServerKey) {
        failedTargets = failedTargets.filter { $0 != key } + [key]
    }

    /// Returns whether `moment` has passed, and otherwise schedules a check for that time.
    mutating func hasReached(_ moment: Duration, now: Duration) -> Bool {
        if moment > now { wake(at: moment) }
        return moment <= now
    }

    /// Whether a kind of job is past its back-off.
    mutating func mayTry(_ kind: Job.Kind, now: Duration) -> Bool {
        backOffs[kind].map { hasReached($0.retryAt, now: now) } ?? true
    }
}

/// An exponential back-off that resets after a quiet period.
struct BackOff: Sendable {
    private(set) var tries = 0
    private(set) var retryAt = Duration.zero
    private(set) var forgetAt = Duration.zero

    mutating func add(_ kind: Job.Kind, now: Duration) {
        let (first, longest) = kind.policy.retry.pauses
        let pause = min(first * (1 << min(tries, 16)), longest)
        tries += 1
        retryAt = now + pause
        forgetAt = retryAt + max(pause * 2, kind.isControl ? .seconds(2) : .seconds(30))
    }
}
