internal import Allocation
internal import Model
internal import ReplicaControl

/// Plans to move a volume's members to another disk type, one at a time.
///
/// No member moves unless there is a place for each, and none leaves the volume's data centers.
struct MigrationPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    /// The volume, with the new disk type as its ``ReplicaSet/diskType``.
    let set: ReplicaSet

    func nextMove() throws(Obstacle) -> Job {
        try planner.checkMovable(set)
        let failed = planner.scheduler.notes[set.id]?.failedTargets.last
        if let failed, let job = try? nextMove(avoidingDisksOf: failed) { return job }
        return try nextMove(avoidingDisksOf: nil)
    }

    /// Prefers the other disks of a member's own server, which take no network and keep its place.
    private func nextMove(avoidingDisksOf avoided: ServerKey?) throws(Obstacle) -> Job {
        var (staying, leaving) = ([ObservedReplica](), [ObservedReplica]())
        var local: Job?
        for member in set.members {
            if member.diskType == set.diskType {
                staying.append(member)
            } else if member.server.key != avoided,
                let job = planner.moveWithinServer(.migrate, member, of: set)
            {
                staying.append(member)
                local = local ?? job
            } else {
                leaving.append(member)
            }
        }
        if let local, leaving.isEmpty { return local }
        let target = try target(for: leaving, beside: staying)
        return planner.move(.migrate, set.replaced(by: target, among: leaving), of: set, to: target)
    }

    private func target(for leaving: [ObservedReplica], beside staying: [ObservedReplica])
        throws(Obstacle) -> ConnectedServer
    {
        do {
            return try planner.target(
                for: set, staying: staying, near: leaving[0].server.location.dataCenter,
                mustComplete: true, level: .directives,
                within: set.members.map(\.server.location.dataCenter))
        } catch {
            let own = leaving.filter { $0.server.diskTypes.contains(set.diskType) }.compactMap {
                planner.room(on: $0.server, for: set).shortage(of: $0.movedSize, needsSlot: true)
            }
            throw Obstacle(
                error.kind,
                (["it cannot move to \(DiskTypeName.shown(set.diskType)): \(error)"] + own).joined(
                    separator: "; "))
        }
    }
}
