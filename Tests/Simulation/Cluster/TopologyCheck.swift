import Allocation
import Model
import PeerCalls
import ReplicaControl

@testable import Cluster
@testable import Master

/// Checks that the leader's topology has what the servers reported, and draws the right conclusions.
struct TopologyCheck {
    let world: World
    let leader: Leader

    /// Invariant 5: a leader that takes itself to be in sync with a server knows its last report.
    func checkKnowledge(of server: ServerNode, after report: ServerReport) {
        guard server.condition == report.condition else {
            return world.fail(5, "the leader has the condition of \(server.url) wrong")
        }
        guard !hasReplicas(server, of: report) || !hasShards(server, of: report) else { return }
        world.fail(5, "the leader has the list of \(server.url) wrong, and does not know")
    }

    private func hasReplicas(_ server: ServerNode, of report: ServerReport) -> Bool {
        let absences = report.absences.filter { report.replicas[$0.key] == nil }
        guard server.volumes.count == report.replicas.count, server.absences == absences else {
            return false
        }
        return server.volumes.values.allSatisfy { known in
            guard let sent = report.replicas[known.info.id] else { return false }
            // A message has no room for some details of a volume.
            return (known.info == sent.info || known.info == VolumeInfo(sent.info.message))
                && known.status?.withoutReplicaFile == sent.status?.withoutReplicaFile
        }
    }

    private func hasShards(_ server: ServerNode, of report: ServerReport) -> Bool {
        server.shards.count == report.shards.count
            && server.shards.volumes.allSatisfy {
                leader.shards(of: $0, on: server.key) == Set(report.shards.shards(of: $0))
            }
    }

    /// Invariants 2 and 5: the entry from which lookups and status are answered is up to date.
    func checkEntry(of id: VolumeID) {
        let topology = leader.topology
        guard let entry = topology.volumes[id] else { return }
        guard let set = ReplicaSet(id, in: topology), set.isLive else {
            return world.fail(2, "volume \(id) is gone, but the leader still has its entry")
        }
        world.coverage.count("checked entries")
        let current = set.lookup.map(\.server.key)
        if Array(entry.lookup) != current, !topology.withheld.contains(id) {
            world.fail(2, "a lookup of volume \(id) is out of date: \(world.describe(id))")
        }
        if entry.isHealthy, !VolumeHealth.hasNoIssue(set, in: topology) {
            world.fail(5, "status would skip volume \(id) as healthy: \(world.describe(id))")
        }
    }

    /// Invariant 2: each replica that a new leader would name from its catalog has every acknowledged change.
    func checkCatalogLookup(of id: VolumeID) {
        guard let history = world.oracle.volumes[id], !history.isUnprotected,
            var named = leader.map.memberDirectories(of: id)?.map(\.id)
        else { return }
        if world.plant == .lookup { named += leader.catalog[id]?.directories(.excluded) ?? [] }
        for directory in named {
            // One that was rolled back is no witness, and passes reads on.
            guard let machine = world.machine(with: directory),
                !history.rolledBack.contains(machine.directory),
                let contents = machine.server?.contents(id)
            else { continue }
            world.coverage.count("checked lookups")
            for (key, content) in contents.enumerated()
            where !world.oracle.allows(content, key: key, in: history) {
                world.fail(
                    2,
                    "a lookup of volume \(id) names \(machine.address.host), with \(content) under key \(key)"
                )
            }
        }
    }
}

extension ReplicaStatus {
    /// The status without what the digest leaves out so that masters of 0.2 can check it.
    fileprivate var withoutReplicaFile: ReplicaStatus {
        var status = self
        status.wasActive = false
        status.hasUsedEpochs = false
        status.peers = PeerSummary()
        status.storedEpoch = 0
        status.movedFrom = 0
        status.goal = nil
        return status
    }
}
