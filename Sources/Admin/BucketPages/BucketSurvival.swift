import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Says which losses all objects of a bucket survive, by the replicas and shards that are up now.
struct BucketSurvival {
    let topology: Topology
    /// Whether each server is one disk of `weed server -eachDisk`.
    let hasDiskServers: Bool
    /// Whether some of those are on one device.
    let sharesDevices: Bool

    var hasSeveralServers: Bool { topology.servers.count > 1 }

    func text(of bucket: BucketName) -> HTML {
        let volumes = topology.catalog.buckets[bucket]
        let sets = (Array(volumes.names) + Array(volumes.data))
            .compactMap { ReplicaSet(includingShards: $0, in: topology) }.filter(\.isLive)
        guard let first = sets.first else { return "" }
        guard !sets.contains(where: \.responsive.isEmpty) else {
            return "<strong>a part is unreachable</strong>"
        }
        let weakest = sets.reduce(first.protection) { Protection(weakerOf: $0, $1.protection) }
        guard weakest.servers > 0, !sharesDevices else { return "not even the loss of a disk" }
        let servers = Quantity.count(weakest.servers, hasDiskServers ? "disk" : "server")
        guard weakest.hosts > 0 else { return "the loss of \(servers), but not of a machine" }
        var units = [Quantity.count(weakest.hosts, "machine")]
        if weakest.servers > weakest.hosts { units.insert(servers, at: 0) }
        if weakest.racks > 0 { units.append(Quantity.count(weakest.racks, "rack")) }
        if weakest.dataCenters > 0 {
            units.append(Quantity.count(weakest.dataCenters, "data center"))
        }
        return "the loss of \(units.joined(separator: " or "))"
    }
}
