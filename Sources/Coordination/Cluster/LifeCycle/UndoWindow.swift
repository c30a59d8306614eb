import Allocation
import Model
import Platform
import ReplicaControl

/// Decides which of a volume's deleted files automatic jobs still keep, so that they can be undeleted.
///
/// The times of the deletes come from the members, so an election loses nothing.
/// `docs/design/space.md` gives the reasons.
struct UndoWindow {
    /// The share of a volume from which recent deletes are a *mass delete*.
    ///
    /// Each further delay needs as much again, so deletes at a constant rate hold a job back for
    /// less than seven delays.
    private static let massShare = 1.0 / 6

    /// The share of the volume that was deleted too recently to count as garbage.
    private(set) var recentShare = 0.0
    /// Whether no automatic job may rewrite the volume, however much older garbage it has.
    private(set) var hasMassDelete = false

    init(_ set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        guard let delay = planner.scheduler.settings.vacuumDelay else { return }
        let now = planner.conditions.trustedTime.seconds
        let shares = set.members.map { member in
            let recent = member.status?.history.deletes.within(
                UInt64(delay.components.seconds), of: now)
            return Double(recent?.bytes ?? 0) / Double(max(1, member.info.size))
        }
        guard let share = shares.max(), share > 0, !Self.needsSpace(of: set, planner.map) else {
            return
        }
        recentShare = share
        // A tiered volume keeps all its garbage, beside which its last files can be a small share.
        hasMassDelete = share >= Self.massShare || (set.isTiered && !set.hasFiles)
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
