import Allocation
import Model
import ReplicaControl

/// Finds room for the thin replicas that an encode adds once its shards are written.
///
/// Without these claims, the shards of this or another volume could take that room, and leave the
/// volume with fewer thin replicas than its protection needs.
struct ThinRoom<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    /// Returns a claim for each replica that `setting` adds, or throws if one has no room.
    ///
    /// The servers on which the claims for the `shards` leave the most room are preferred.
    func claims(for setting: ReplicaPlacement, beside shards: [RoomClaim]) throws(Obstacle)
        -> [RoomClaim]
    {
        guard !set.isEncoded, setting.copies > set.members.count else { return [] }
        let afterShards = planner.settingAside(shards)
        let others = planner.map.connectedServers.filter { server in
            server.isWeed && !set.members.contains { $0.server.key == server.key }
        }
        var pool = others.filter { planner.targets.canHoldMember($0, of: set, asThin: true) }
            .map { (server: $0, room: afterShards.room(on: $0, for: set, asThin: true)) }
            .sorted { $0.room.usableBytes > $1.room.usableBytes }
        var places = set.members.map(\.server.location)
        var claims: [RoomClaim] = []
        while places.count < setting.copies {
            guard !pool.isEmpty else { throw shortage(on: others) }
            let fit = setting.fit(places)
            let best = pool.firstIndex { setting.fit(places + [$0.server.location]) > fit }
            let (server, room) = pool.remove(at: best ?? 0)
            places.append(server.location)
            let claim = RoomClaim(Footprint(set).thin + room.addedReserve, on: server.key, for: set)
            claims.append(claim.reserving(for: set.id, withSlot: false))
        }
        return claims
    }

    private func shortage(on servers: [ConnectedServer]) -> Obstacle {
        let reasons = servers.compactMap {
            planner.targets.whyIneligible($0, for: set, asThin: true)
        }
        return Obstacle(
            planner.conditions.isWarmingUp ? .busy : .refused,
            "volume \(set.id) needs room for another thin replica: free some space, or add a disk "
                + "(\(reasons.listed(8, separator: "; ")))")
    }
}
