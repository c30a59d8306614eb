import Allocation
import Model
import ReplicaControl

/// Plans to move a volume's members to another disk type, one at a time.
///
/// No member moves unless there is a place for each, and none leaves the volume's data centers.
/// Each job reserves the places of the later ones, so that other volumes cannot take them meanwhile.
struct MigrationPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    /// The volume, with the new disk type as its ``ReplicaSet/diskType``.
    let set: ReplicaSet

    private var takesSlot: Bool { self.set.takesSlot(isThin: false) }

    func nextMove() throws(Obstacle) -> Job {
        try planner.preconditions(of: set).requireMovable()
        let failed = planner.scheduler.states[set.id]?.failedTargets.last
        if let failed, let job = try? nextMove(avoidingDisksOf: failed) { return job }
        return try nextMove(avoidingDisksOf: nil)
    }

    /// Plans the next move that an operator's request needs, or returns `nil` if none is left.
    func requestedMove() throws(Obstacle) -> Job? {
        guard set.members.contains(where: { $0.diskType != set.diskType }) else { return nil }
        guard !set.isEncoded || (set.isTiered && set.shards.isEmpty) else {
            throw Obstacle(
                .refused,
                "shards stay on their disk type: decode it first (weed volume decode \(set.id))")
        }
        if let type = planner.map.catalog.rules.rule(for: set.row.collection)?.moveTo,
            type != set.diskType
        {
            throw Obstacle(
                .refused,
                "the rule of its collection would move it to \(DiskTypeName.shown(type)): change "
                    + "the rule first")
        }
        var job = try nextMove()
        job.kind = .move
        job.steps.append(.plan(.diskType(set.diskType)))
        return job
    }

    /// Prefers the other disks of a member's own server, which take no network and keep its place.
    private func nextMove(avoidingDisksOf avoided: ServerKey?) throws(Obstacle) -> Job {
        var staying = [ObservedReplica]()
        var leaving = [ObservedReplica]()
        var local: [Job] = []
        for member in set.members {
            if member.diskType == set.diskType {
                staying.append(member)
            } else if member.server.key != avoided,
                let job = planner.moveWithinServer(.migrate, member, of: set)
            {
                staying.append(member)
                local.append(job)
            } else {
                leaving.append(member)
            }
        }
        var targets: [ConnectedServer] = []
        for _ in leaving {
            targets.append(try target(for: leaving, beside: staying, planned: targets))
        }
        let remote = targets.map {
            planner.move(.migrate, set.replaced(by: $0, among: leaving), of: set, to: $0)
        }
        var job = (remote + local)[0]
        job.claims = (remote + local).flatMap(\.claims).map {
            $0.reserving(for: set.id, withSlot: takesSlot)
        }
        return job
    }

    private func target(
        for leaving: [ObservedReplica], beside staying: [ObservedReplica],
        planned: [ConnectedServer]
    ) throws(Obstacle) -> ConnectedServer {
        let centers = set.members.map(\.server.location.dataCenter)
        let pool = planner.map.connectedServers.filter { server in
            server.isWeed && centers.contains(server.location.dataCenter)
                && planner.targets.whyIneligible(server, for: set) == nil
                && !planned.contains { $0.key == server.key }
        }
        // If the rack of the staying members has too few such disks, the others lead the way to
        // a rack that has enough, and the correction of the placement makes the rest follow.
        let relocation = Relocation(
            set.row.replication, members: staying.map(\.server.location) + planned.map(\.location),
            pool: pool.map(\.location), isDrained: true)
        do {
            return try planner.targets.choose(
                for: set, staying: staying, near: leaving[0].server.location.dataCenter,
                mustComplete: true, toward: relocation, within: centers,
                planned: planned, otherReasons: leaving.compactMap(whyNotWithinServer))
        } catch {
            throw Obstacle(
                error.kind, "it cannot move to \(DiskTypeName.shown(set.diskType)): \(error)")
        }
    }

    /// Returns why a member cannot use the disks of the new type that its own server has.
    private func whyNotWithinServer(_ member: ObservedReplica) -> String? {
        let server = member.server
        guard server.diskTypes.contains(set.diskType) else { return nil }
        guard member.isWeed else {
            return "\(server.url) runs SeaweedFS, which cannot move between its disks: upgrade it"
        }
        guard !planner.map.isDrained(server) else { return "\(server.url) is being drained" }
        return planner.room(on: server, for: set).shortage(
            of: member.movedSize, needsSlot: takesSlot)
    }
}
