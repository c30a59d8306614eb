import Allocation
import Model
import ReplicaControl

/// Moves a member off a host that has several, to another host of the same rack.
struct HostPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    func separation() -> Job? {
        for member in set.members {
            let crowd = set.members.count(onHostOf: member.server)
            guard crowd > 1 else { continue }
            let set = set.targeting(member.diskType)
            let targets = planner.map.connectedServers.filter {
                $0.groups.rack == member.server.groups.rack
                    && set.members.count(onHostOf: $0) < crowd - 1 && $0.isWeed
                    && planner.targets.whyIneligible($0, for: set) == nil
            }
            let others = set.members.filter { $0.directory != member.directory }
            let ranked = targets.map {
                ($0, planner.targets.rank(of: $0, for: set, beside: others))
            }
            guard let target = ranked.min(by: { $0.1 < $1.1 })?.0 else { continue }
            guard (try? planner.preconditions(of: set).requireMovable()) != nil else { return nil }
            return planner.move(.placement, member, of: set, to: target)
        }
        return nil
    }
}

extension [ObservedReplica] {
    func count(onHostOf server: ConnectedServer) -> Int {
        count { $0.server.groups.host == server.groups.host }
    }
}
