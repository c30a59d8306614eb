import Allocation
import Model
import ReplicaControl

@testable import Cluster

/// Where jobs that nobody asked for may take a replica.
extension World {
    /// Checks a job at the moment in which the scheduler starts it.
    func checkRoute(of job: Job, _ leader: Leader) {
        guard job.kind.isMove || job.kind == .repair, job.shards.isEmpty else { return }
        if !job.remark.isEmpty { coverage.count("\(job.kind) beyond its place") }
        guard job.kind == .balance || job.kind == .drain, let source = job.source,
            let center = job.target?.location.dataCenter, center != source.location.dataCenter,
            let set = ReplicaSet(job.volume, in: leader.map)
        else { return }
        let text = "a \(job.kind) takes volume \(set.id) to another data center"
        guard job.kind == .drain else { return fail(6, text) }
        guard !job.remark.isEmpty else { return fail(6, "\(text) without saying so") }
        guard set.isWellPlaced else { return }
        let staying = set.members.filter { !leader.map.isDrained($0) }.map(\.server.location)
        let map = leader.map
        let diskType = set.members.first?.diskType ?? ""
        let free = map.connectedServers.filter { server in
            let hasRoom =
                map.capacity(of: server.key, diskType: diskType).freeVolumes > 0
                && map.volumes(on: server.key).count < 12
            let hasTrace =
                map.volumes(on: server.key).contains(set.id)
                || map.absence(of: set.id, on: server.key) != nil
            return hasRoom && !hasTrace && !set.members.contains { $0.server.failsWith(server) }
        }.map(\.location)
        let replication = set.row.replication
        for (index, place) in free.enumerated()
        where place.dataCenter == source.location.dataCenter {
            var rest = free
            rest.remove(at: index)
            guard replication.fit(staying + [place]) > replication.fit(staying),
                replication.canComplete(staying + [place], from: rest)
            else { continue }
            fail(6, "\(text), although rack \(place.rack) has room")
        }
    }
}
