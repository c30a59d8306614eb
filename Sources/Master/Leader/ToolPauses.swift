import Cluster
import Pages

/// What outside tools have paused on the leader, which the scheduler obeys and status reports.
///
/// All times are on the clock of ``AdminLocks/now``.
struct ToolPauses: Sendable {
    struct Pause: Sendable, Equatable {
        var client: String
        var since: Int64
    }

    /// The lock under which SeaweedFS's shell and scripts change replicas.
    static let shellLock = "shell"
    /// The lock by which SeaweedFS's admin server only shows that it is running.
    static let presenceLock = "admin-server"
    /// How long the admin server may lack its lock, as after an election, before it counts as gone.
    static let presenceTimeout = 2 * AdminLocks.lease

    /// The operator's `volume.vacuum.disable`, which lasts until it is undone or the master exits.
    private var byOperator: Pause?
    /// The admin server's pause, for as long as one of its workers vacuums instead.
    private var byWorker: Pause?
    private var adminServerSeenAt: Int64 = 0

    /// Turns the periodic vacuum off or on; the operator and the admin server each have a switch.
    mutating func setVacuum(isDisabled: Bool, forWorker: Bool, by client: String, now: Int64) {
        let new = Pause(client: client, since: now)
        guard forWorker else { return byOperator = isDisabled ? byOperator ?? new : nil }
        byWorker = isDisabled ? workerPause(now: now) ?? new : nil
        adminServerSeenAt = now
    }

    /// Notes that a lock was granted or renewed.
    mutating func noteLease(of lock: String, now: Int64) {
        guard lock == ToolPauses.presenceLock else { return }
        byWorker = workerPause(now: now)
        adminServerSeenAt = now
    }

    private func workerPause(now: Int64) -> Pause? {
        now - adminServerSeenAt < ToolPauses.presenceTimeout ? byWorker : nil
    }

    /// Returns what the periodic vacuum covers; a worker cannot vacuum shards.
    func periodicVacuum(now: Int64) -> Conditions.VacuumScope {
        byOperator != nil ? .off : workerPause(now: now) != nil ? .encoded : .all
    }

    /// Returns a note for each pause.
    func issues(_ locks: AdminLocks, now: Int64) -> [HealthIssue] {
        func note(_ title: String, _ pause: Pause?, _ act: String, _ remedy: String) -> HealthIssue?
        {
            pause.map {
                HealthIssue(
                    .note, title, seconds: max(0, now - $0.since) / 1_000_000_000,
                    reasons: ["\($0.client) \(act)"], remedy: remedy)
            }
        }
        let lock = locks.status(ToolPauses.shellLock, now: now)
        let purpose = lock.map { $0.message.isEmpty ? "" : " for \($0.message)" } ?? ""
        return [
            note(
                "Repairs, moves and encoding are paused",
                lock.map { Pause(client: $0.client, since: $0.since) },
                "holds the admin lock\(purpose)",
                "They resume when it is done or runs `unlock`, or 10 s after it was killed."),
            note(
                "The automatic vacuum is off", byOperator, "ran volume.vacuum.disable",
                "Run `volume.vacuum.enable` in SeaweedFS's shell. `weed volume vacuum` still works."
            ),
            note(
                "The automatic vacuum of plain volumes is paused", workerPause(now: now),
                "runs SeaweedFS's admin server, whose worker vacuums them",
                "It resumes when the worker disconnects, or 20 s after the admin server has ended."),
        ].compactMap(\.self)
    }
}
