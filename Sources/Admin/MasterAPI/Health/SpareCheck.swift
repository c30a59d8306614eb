import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Decides whether a bucket's writes survive the absence of any one server, and what would make them.
///
/// Buckets have few distinct settings, so the results are kept, and a bucket costs no look at the servers.
struct SpareCheck {
    private struct Setting: Hashable {
        let replication: ReplicaPlacement
        let diskType: String
        var members: [Location] = []
    }

    private let topology: Topology
    private var dataSpares: [Setting: Bool] = [:]
    private var raisedSettings: [Setting: ReplicaPlacement?] = [:]

    init(_ topology: Topology) { self.topology = topology }

    /// Returns whether writes go on without any one server.
    ///
    /// Names stay in their volume and need two members, but data can go to a volume on other servers.
    mutating func hasSpare(names: VolumeRow, data: VolumeRow?) -> Bool {
        names.replication.copies >= 3 && hasSpare(for: data)
    }

    /// Returns the replication that adds a third replica of the names, if only that is lacking.
    mutating func thirdReplica(names: VolumeRow, data: VolumeRow?) -> ReplicaPlacement? {
        guard names.replication.copies == 2, (data ?? names).replication.copies == 2,
            hasSpare(for: data),
            let members = ReplicaSet(names.id, in: topology)?.members.map(\.server.location),
            names.replication.fit(members) == 2
        else { return nil }
        let setting = Setting(
            replication: names.replication, diskType: names.diskType, members: members)
        if let known = raisedSettings[setting] { return known }
        // The nearest setting that moves neither of the two replicas is the best.
        let others = Self.removing(members, from: places(of: names.diskType))
        let raised = [1, 10, 100].map { ReplicaPlacement(stored: names.replication.stored + $0) }
            .first { $0.canComplete(members, from: others) }
        raisedSettings[setting] = .some(raised)
        return raised
    }

    /// Returns whether a new volume like this one can be placed without any one server.
    private mutating func hasSpare(for data: VolumeRow?) -> Bool {
        guard let data else { return true }
        let setting = Setting(replication: data.replication, diskType: data.diskType)
        if let known = dataSpares[setting] { return known }
        let all = places(of: data.diskType)
        let reduced = topology.allowsFewerReplicas ? data.replication.withOneFewer : nil
        let needed = reduced ?? data.replication
        let result =
            !all.isEmpty
            && Set(all).allSatisfy { needed.canComplete([], from: Self.removing([$0], from: all)) }
        dataSpares[setting] = result
        return result
    }

    private func places(of diskType: String) -> [Location] {
        topology.connectedServers.filter {
            $0.diskTypes.contains(diskType) && topology.servers[$0.key]?.isDrained == false
        }.map(\.location)
    }

    private static func removing(_ some: [Location], from all: [Location]) -> [Location] {
        some.reduce(into: all) { rest, place in
            if let index = rest.firstIndex(of: place) { rest.remove(at: index) }
        }
    }
}
