import Allocation
import Model
import Platform
import ReplicaControl

/// Why automatic jobs must not rewrite a volume yet.
package enum RewriteHold: Sendable {
    case massDelete, lateReplica, standby, lateNames, oldServer

    /// The reason, in words that follow the volume's name.
    package var reason: String {
        switch self {
        case .massDelete:
            "many of its files were deleted lately: it goes on by itself once they are "
                + "older than -vacuumDelaySeconds, and need not be kept any longer"
        case .lateReplica: "a replica that is away has yet to learn of its deletes"
        case .standby: "the standby has yet to learn of its deletes"
        case .lateNames:
            "this standby lags, and needs the deleted chunks until the new versions have arrived"
        case .oldServer: "one of its servers cannot keep recent deletes until it is upgraded"
        }
    }
}

/// Decides which of a volume's deleted files automatic jobs keep.
///
/// The files can then be undeleted, and their tombstones reach those who still need them.
/// The times of the deletes come from the members, so an election loses nothing.
/// `docs/internals/space.md` gives the reasons.
struct UndoWindow {
    /// The share of a volume from which recent deletes are a *mass delete*.
    ///
    /// Each further delay needs as much again, so deletes at a constant rate hold a job back for
    /// less than seven delays.
    static let massShare = 1.0 / 6

    /// The Unix second after which deletes are kept, or `nil` if none are.
    private(set) var cutoff: UInt64?
    /// Why no automatic job may rewrite the volume, however much older garbage it has.
    private(set) var hold: RewriteHold?
    private let set: ReplicaSet

    /// Returns the window that the volume has while there is room.
    init(withRoom set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        self.set = set
        let now = planner.conditions.trustedTime.seconds
        let needed = NeededTombstones(set, planner)
        let delay = planner.scheduler.settings.vacuumDelay.map { UInt64($0.components.seconds) }
        func second(before seconds: UInt64) -> UInt64 { now - min(now, seconds) }
        cutoff = [delay, needed.unsyncedSeconds].compactMap(\.self).max().map(second)
        let isUnsynced = share(after: needed.unsyncedSeconds.map(second)) > 0
        if isUnsynced, needed.awaitsNames {
            hold = .lateNames
        } else if needed.hasLateReplica {
            hold = .lateReplica
        } else if isUnsynced, needed.isStandbyBehind {
            hold = .standby
        } else if set.members.contains(where: { !$0.server.isUpgraded }), keptShare > 0 {
            hold = .oldServer
        }
    }

    init(_ set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        self.init(withRoom: set, planner)
        guard hold != nil || keptShare > 0,
            let later = planner.scheduler.shortages.cutoff(for: set, planner)
        else { return }
        cutoff = cutoff.map { max($0, later) }
        hold = nil
    }

    /// The share of the volume that a rewrite keeps although it is deleted.
    var keptShare: Double { share(after: cutoff) }

    /// Why the volume must not get a new base, in which the kept files would stay for long.
    var holdOfNewBase: RewriteHold? {
        // A tiered volume keeps all its garbage, beside which its last files can be a small share.
        let least = set.isTiered && !set.hasFiles ? .leastNonzeroMagnitude : Self.massShare
        return hold ?? (keptShare >= least ? .massDelete : nil)
    }

    private func share(after second: UInt64?) -> Double {
        guard let second else { return 0 }
        let shares = set.members.map { member in
            let recent = member.status?.history.deletes.after(second)
            return Double(recent?.bytes ?? 0) / Double(max(1, member.info.size))
        }
        return shares.max() ?? 0
    }
}
