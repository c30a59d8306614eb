import Allocation
import Model
import ReplicaControl

/// Checks whether a volume's state allows a job, and says whether a request should wait or fail.
struct Preconditions<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var map: Map { planner.map }
    private var state: VolumeSchedulingState? { planner.scheduler.states[self.set.id] }
    private var isWarmingUp: Bool { planner.conditions.isWarmingUp }

    /// Throws while the leader may not have heard of all replicas and shards.
    func requireWarmLeader() throws(Obstacle) {
        if isWarmingUp { throw Obstacle(.busy, "volume servers are still reconnecting") }
    }

    func requireMovable() throws(Obstacle) {
        if let legacy = set.members.first(where: { !$0.isWeed }) {
            throw Obstacle(.refused, legacy.server.lacksMoves)
        }
        try requireWhole()
        guard set.members.count == set.wanted else {
            throw Obstacle(.refused, "it is over-replicated: see weed cluster status")
        }
        guard !set.row.hasDiverged else {
            throw Obstacle(.refused, "its replicas differ: see weed volume merge \(set.id)")
        }
        if set.row.mode == .compatibility {
            let error = state?.errors[.prepare]
            throw Obstacle(
                error == nil ? .busy : .refused, error ?? "its replicas are being compared")
        }
    }

    func requireWhole() throws(Obstacle) {
        guard set.isWhole else {
            throw Obstacle(
                isWarmingUp ? .busy : .refused,
                "\(set.members.count) of \(max(set.wanted, set.row.members.count)) replicas are "
                    + "connected: it must be repaired first")
        }
    }

    func requireAllMembers() throws(Obstacle) {
        guard set.lacksMembers || set.responsive.count < set.members.count else { return }
        let all = max(set.row.members.count, set.wanted)
        let isComing = isWarmingUp || set.missing.contains { $0.absence == .opening }
        throw Obstacle(
            isComing ? .busy : .refused,
            "only \(set.responsive.count) of the \(all) replicas of volume "
                + "\(set.id) are connected: start the other servers, or repair it first",
            lastResort:
                "; if no server is eligible for that, go on without them (weed volume accept \(set.id))"
        )
    }

    /// Throws if a merge may still need the tombstones that a compaction drops.
    func requireCompactable() throws(Obstacle) {
        if case let site = map.catalog.site.state, site.role == .fenced, let reason = site.refusal()
        {
            throw Obstacle(.refused, reason)
        }
        if let other = ReplicaEvidence(set).unproven.first(where: {
            planner.mayHaveUniqueFiles($0, set)
        }) {
            throw Obstacle(
                .refused,
                "the replica on \(other.server.url) may differ from the members: see weed cluster status"
            )
        }
        if set.row.mode == .compatibility, set.isWeed, set.members.count > 1 {
            throw set.row.hasDiverged
                ? Obstacle(.refused, "its replicas differ: see weed volume merge \(set.id)")
                : Obstacle(.busy, "its replicas are being compared")
        }
        try requireActive()
    }

    /// Throws unless all members are active; the request waits only if they are about to be.
    func requireActive() throws(Obstacle) {
        guard !set.isActive else { return }
        if let error = state?.errors[.reconfigure] {
            throw Obstacle(.refused, error)
        }
        // A lone replica stays inactive until a repair, which a waiting request would hold up.
        guard set.row.members.count > 1 || set.wanted == 1 else {
            throw Obstacle(
                .refused, "volume \(set.id) has only one of its replicas: repair it first")
        }
        throw Obstacle(.busy, "its replicas are being reconciled")
    }

    /// Throws unless the members may be rebased, which drops tombstones as any compaction does.
    func requireRebasable() throws(Obstacle) {
        try requireAllMembers()
        if set.members.count < set.quorum { try requireWhole() }
        try requireCompactable()
        guard set.isSettled else {
            let older = set.members.first { !$0.server.isWeed }
            throw older.map { Obstacle(.refused, "\($0.server.lacksErasureCoding): upgrade it") }
                ?? Obstacle(.busy, "its replicas are being compared")
        }
    }

    /// Throws unless a base can be read, for a job that needs all of its data.
    func requireReadable(_ base: Base) throws(Obstacle) {
        if let shards = base.shards {
            try ShardPlanner(planner: planner, set: set).requireReadable(shards)
        }
        guard let (server, reason) = base.fault else { return }
        throw Obstacle(
            reason == .unchecked ? .busy : .refused,
            "\(server) cannot read all of volume \(set.id): \(reason); see weed status")
    }
}

extension ConnectedServer {
    /// The reason why a server that runs SeaweedFS takes no part in erasure coding.
    var lacksErasureCoding: String { "\(url) runs SeaweedFS, which lacks weed's erasure coding" }

    /// The reason why the leader moves no replica from or to a server that runs SeaweedFS.
    var lacksMoves: String {
        "\(url) does not support moves (it runs SeaweedFS): upgrade it, or use volume.move in the "
            + "SeaweedFS shell"
    }
}
