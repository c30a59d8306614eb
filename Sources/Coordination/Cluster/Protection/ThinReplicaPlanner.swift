import Allocation
import Model
import ReplicaControl

/// Fits the replication setting of an encoded volume to its shards and to the servers that exist.
struct ThinReplicaPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    /// The members that can stay on their servers.
    private var staying: [ObservedReplica] {
        planner.healthyMembers(self.set).filter { !planner.map.isDrained($0.server) }
    }

    /// Returns where further members can go, within the data centers of members and `holders`.
    private func vacancies(near holders: [ConnectedServer]) -> [Location] {
        let centers = Set((holders + set.members.map(\.server)).map(\.groups.dataCenter))
        // Room that other jobs need for a while must not decide a lasting setting.
        let planner = planner.afterOtherJobs
        return planner.map.connectedServers.filter { server in
            centers.contains(server.groups.dataCenter) && server.isWeed
                && planner.targets.canHoldMember(server, of: set, asThin: true)
        }.map(\.location)
    }

    private func best(_ choice: ThinSetting, near holders: [ConnectedServer]) -> ReplicaPlacement? {
        choice.best(members: staying.map(\.server.location), others: vacancies(near: holders))
    }

    private func hasServers(for setting: ReplicaPlacement) -> Bool {
        let anywhere = setting.otherDataCenters > 0 ? planner.map.connectedServers : []
        return setting.fit(staying.map(\.server.location) + vacancies(near: anywhere))
            == setting.copies
    }

    /// Returns the setting for shards in this placement, which is never below the current one.
    func setting(for placement: ShardPlacement, row: VolumeRow? = nil) -> ReplicaPlacement {
        let row = row ?? set.row
        let choice = ThinSetting(row, shards: placement.protection, domain: placement.domain)
        let isFirst = row.encodings.plainReplication == nil
        guard isFirst || !choice.isSufficient, let best = best(choice, near: placement.holders),
            best.copies >= row.replication.copies,
            choice.isStronger(best) || (isFirst && best.copies > row.replication.copies)
        else { return row.replication }
        return best
    }

    /// Throws if the leader would at once undo an operator's setting.
    func requireLasting(_ wanted: ReplicaPlacement) throws(Obstacle) {
        guard let base = set.base?.shards, base.isComplete else { return }
        if wanted.copies > set.members.count {
            try planner.targets.requirePlaces(for: set, as: wanted)
        }
        var row = set.row
        row.configure(wanted)
        let choice = ThinSetting(row, shards: base.protection)
        guard let best = best(choice, near: base.intact.map(\.server)),
            best.copies >= wanted.copies,
            choice.isStronger(best)
        else { return }
        throw Obstacle(
            .refused,
            "its shards survive the loss of \(base.protection), and its thin replicas must too: use "
                + "at least \(best), or weed volume encode -survive=rack \(set.id) to spread both "
                + "over racks")
    }

    /// Returns a setting with at least `least` replicas, if the current one lacks servers.
    ///
    /// The leader chose the current setting for servers that may since have been lost or drained.
    func substitute(atLeast least: Int) -> ReplicaPlacement? {
        guard set.row.encodings.plainReplication != nil, set.canFence, set.hasSource,
            !planner.conditions.isWarmingUp, let base = set.base, base.isComplete,
            !hasServers(for: set.row.replication)
        else { return nil }
        // A volume that was tiered from shards has kept the setting that the leader chose for them.
        let choice = ThinSetting(
            set.row,
            shards: base.shards?.protection
                ?? Protection(of: set.row.replication, hosts: set.wanted))
        guard let best = best(choice, near: base.shards?.intact.map(\.server) ?? []),
            best != set.row.replication,
            (min(least, set.wanted)...set.wanted).contains(best.copies),
            !choice.isWeaker(best, than: set.row.replication)
                || base.shards.map(hasFullHolder) != true,
            FailureDomain(best) >= set.row.encodings.domain
        else { return nil }
        return best
    }

    /// Returns whether a holder of shards cannot have a thin replica, which an operator should hear of.
    private func hasFullHolder(of base: ShardSet) -> Bool {
        let planner = planner.afterOtherJobs
        let staying = staying.map(\.server.key)
        return base.intact.map(\.server).contains {
            !staying.contains($0.key) && !planner.targets.canHoldMember($0, of: set, asThin: true)
        }
    }
}
