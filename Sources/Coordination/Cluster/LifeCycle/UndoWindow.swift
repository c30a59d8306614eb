import Allocation
import Model
import Platform
import ReplicaControl

/// Why automatic jobs must not drop a volume's deleted files yet.
package enum RewriteHold: Sendable {
    case massDelete, lateReplica, standby, lateNames

    /// The reason, in words that follow the volume's name.
    package var reason: String {
        switch self {
        case .massDelete:
            "many of its files were deleted lately: it goes on by itself once they are "
                + "older than -vacuumDelaySeconds, so that they can be undeleted until then"
        case .lateReplica: "a replica that is away has yet to learn of its deletes"
        case .standby: "the standby has yet to learn of its deletes"
        case .lateNames:
            "this standby lags, and needs the deleted chunks until the new versions have arrived"
        }
    }
}

/// Decides which of a volume's deleted files automatic jobs still keep.
///
/// The files can then be undeleted, and their tombstones reach those who still need them.
/// The times of the deletes come from the members, so an election loses nothing.
/// `docs/internals/space.md` gives the reasons.
struct UndoWindow {
    /// The share of a volume from which recent deletes are a *mass delete*.
    ///
    /// Each further delay needs as much again, so deletes at a constant rate hold a job back for
    /// less than seven delays.
    private static let massShare = 1.0 / 6

    /// The share of the volume that was deleted too recently to count as garbage.
    private(set) var recentShare = 0.0
    /// Why no automatic job may rewrite the volume, however much older garbage it has.
    private(set) var hold: RewriteHold?

    init(_ set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        let now = planner.conditions.trustedTime.seconds
        func share(ofLast seconds: UInt64?) -> Double {
            guard let seconds else { return 0 }
            let shares = set.members.map { member in
                let recent = member.status?.history.deletes.within(seconds, of: now)
                return Double(recent?.bytes ?? 0) / Double(max(1, member.info.size))
            }
            return shares.max() ?? 0
        }
        let needed = NeededTombstones(set, planner)
        let delay = planner.scheduler.settings.vacuumDelay
        let undoable = share(ofLast: delay.map { UInt64($0.components.seconds) })
        let unsynced = share(ofLast: needed.unsyncedSeconds)
        guard needed.hasLateReplica || undoable > 0 || unsynced > 0, !set.members.isEmpty,
            !Self.needsSpace(of: set, planner.map)
        else { return }
        recentShare = max(undoable, unsynced)
        // A tiered volume keeps all its garbage, beside which its last files can be a small share.
        let massShare = set.isTiered && !set.hasFiles ? .leastNonzeroMagnitude : Self.massShare
        if unsynced > 0, needed.awaitsNames {
            hold = .lateNames
        } else if needed.hasLateReplica {
            hold = .lateReplica
        } else if unsynced > 0, needed.isStandbyBehind {
            // A standby that keeps up always lacks the last of steady deletes, so that alone holds nothing.
            hold = .standby
        } else if undoable >= massShare {
            hold = .massDelete
        } else if unsynced >= massShare {
            hold = .standby
        }
    }

    /// Returns whether uploads need the space that the volume's deleted files take.
    private static func needsSpace(of set: ReplicaSet, _ map: some ClusterMap) -> Bool {
        // The deleted files of a tiered volume are in the object store.
        guard !set.isTiered else { return false }
        // A vacuum frees no slot, but it lets a full volume take files again.
        if Intake(set, in: map).isFull, map.lacksSlots(forVolumesLike: set.members[0].info) {
            return true
        }
        let places =
            set.members.map { ($0.directory, $0.server, $0.diskType) }
            + set.shards.map { ($0.directory, $0.server, set.row.diskType) }
        return places.contains { DiskFill.isShort($0, on: $1, diskType: $2, map) }
    }
}
