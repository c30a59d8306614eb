package import ReplicaControl

/// How the leader schedules, retries and reports the jobs of one kind.
package struct JobPolicy: Sendable {
    /// The part that a job plays in scheduling.
    package enum Role: Sendable {
        /// The job keeps the volume available, and may run alongside the volume's other job.
        ///
        /// Listings omit control jobs.
        case control
        /// The job moves a replica or a shard between servers or disks.
        case move
        /// The job replaces a missing member.
        case repair
        case other
    }

    /// What a job does while an external tool holds the admin lock.
    enum AdminLock { case waits, ignores }

    /// The pause before a failed job is tried again, which doubles with each failure.
    enum Retry {
        case immediate, soon, usual, afterHealing, afterEncoding, afterMerging, rare

        var pauses: (first: Duration, longest: Duration) {
            switch self {
            case .immediate: (.milliseconds(25), .seconds(3))
            case .soon: (.milliseconds(500), .seconds(60))
            case .usual: (.seconds(2), .seconds(600))
            case .afterHealing: (.seconds(10), .seconds(3600))
            case .afterEncoding: (.seconds(60), .seconds(21_600))
            // Merges are not retried, but status needs the failure until an operator looks.
            case .afterMerging: (.seconds(300), .seconds(600))
            case .rare: (.seconds(900), .seconds(86_400))
            }
        }
    }

    /// The condition under which a job abandons a volume's files by changing the catalog.
    ///
    /// The leader records such a loss before the change, because a mirror must learn of it.
    enum Loss { case never, ifNoMemberIsConnected, ifVolumeIsLive }

    package let role: Role
    let adminLock: AdminLock
    let retry: Retry
    /// Whether the job pauses after a success too, so that a slow disk cannot cause a rapid series
    /// of new epochs.
    var backsOffAfterSuccess = false
    /// Whether the job may wait for a long time although it does little work.
    ///
    /// The leader otherwise expects a job with a light load to end soon by itself.
    var mayWaitLong = false
    /// Whether the volume gets no assigns while the job runs.
    var blocksAssigns = false
    /// Whether a collection's rule starts jobs of this kind, which may free room.
    var isRuleStep = false
    var loss = Loss.never
    /// Whether a success is logged only at the debug level.
    var isQuiet = false
    /// Whether a success that has compacted nothing stays out of the list of ended jobs.
    ///
    /// Such jobs are so frequent that they would push all others out of the list.
    var isRoutine = false
    /// The job's `reason` in `/vol/moves`, or `nil` if that route omits it.
    package var moveReason: String?
    /// The priority of this job's failure as the reason that a volume makes no progress.
    ///
    /// Status shows only one such obstacle, so the lowest rank wins. A failure without a rank is
    /// not shown as an obstacle.
    package var obstacleRank: Int?
}

extension JobKind {
    /// The policy for jobs of this kind.
    package var policy: JobPolicy {
        switch self {
        case .record:
            JobPolicy(role: .control, adminLock: .ignores, retry: .immediate, isQuiet: true)
        case .reconfigure:
            JobPolicy(
                role: .control, adminLock: .ignores, retry: .immediate, backsOffAfterSuccess: true,
                isQuiet: true, obstacleRank: 1)
        case .notify:
            JobPolicy(
                role: .control, adminLock: .ignores, retry: .immediate, backsOffAfterSuccess: true,
                isQuiet: true)

        case .repair: JobPolicy(role: .repair, adminLock: .waits, retry: .usual, obstacleRank: 2)
        case .rejoin: JobPolicy(role: .repair, adminLock: .ignores, retry: .soon, obstacleRank: 3)

        case .move: JobPolicy(role: .move, adminLock: .waits, retry: .usual, moveReason: "asked")
        case .drain, .balance:
            JobPolicy(role: .move, adminLock: .waits, retry: .usual, moveReason: rawValue)
        case .placement: JobPolicy(role: .move, adminLock: .waits, retry: .usual, obstacleRank: 4)
        case .migrate: JobPolicy(role: .move, adminLock: .waits, retry: .usual, isRuleStep: true)

        case .create, .audit:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .usual, isQuiet: true, isRoutine: true)
        case .join: JobPolicy(role: .other, adminLock: .ignores, retry: .usual, mayWaitLong: true)
        case .replication, .remove, .decode:
            JobPolicy(role: .other, adminLock: .waits, retry: .usual)
        case .prepare:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .usual, backsOffAfterSuccess: true,
                obstacleRank: 5)
        case .heal:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .afterHealing, backsOffAfterSuccess: true,
                isQuiet: true, obstacleRank: 6)
        case .cleanup: JobPolicy(role: .other, adminLock: .waits, retry: .soon, obstacleRank: 7)
        case .compare: JobPolicy(role: .other, adminLock: .ignores, retry: .usual, obstacleRank: 8)
        case .merge: JobPolicy(role: .other, adminLock: .ignores, retry: .afterMerging)
        case .accept, .forget:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .usual, loss: .ifNoMemberIsConnected)
        case .delete:
            JobPolicy(role: .other, adminLock: .ignores, retry: .soon, loss: .ifVolumeIsLive)
        case .expire:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .rare, mayWaitLong: true,
                blocksAssigns: true)
        case .vacuum:
            JobPolicy(
                role: .other, adminLock: .ignores, retry: .rare, isQuiet: true, isRoutine: true)
        case .encode, .tier:
            JobPolicy(role: .other, adminLock: .waits, retry: .afterEncoding, isRuleStep: true)
        case .rebuild: JobPolicy(role: .other, adminLock: .waits, retry: .usual, obstacleRank: 9)
        case .convert: JobPolicy(role: .other, adminLock: .waits, retry: .usual, obstacleRank: 10)
        case .rebase: JobPolicy(role: .other, adminLock: .waits, retry: .usual, obstacleRank: 11)
        case .retire: JobPolicy(role: .other, adminLock: .waits, retry: .usual, obstacleRank: 12)
        case .verify: JobPolicy(role: .other, adminLock: .ignores, retry: .usual)
        }
    }

    /// Whether this is a control job; see ``JobPolicy/Role/control``.
    package var isControl: Bool { policy.role == .control }
    /// Whether the job moves a replica or a shard between servers or disks.
    package var isMove: Bool { policy.role == .move }
    /// Whether the job replaces a missing member.
    package var isRepair: Bool { policy.role == .repair }
}
