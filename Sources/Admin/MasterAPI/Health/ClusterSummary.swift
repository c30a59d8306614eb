import AdminDocuments
import Cluster
import Master
import Model
import ReplicaControl

/// The totals that the health report and the status page both show.
struct ClusterSummary {
    /// The maximum number of settings for which the usable space is computed.
    private static let settingLimit = 16

    let serversUp: Int
    let serversDown: Int
    /// The addresses of the known servers that have no connection to the leader.
    let disconnected: [String]
    /// The free disk space of the servers that are up.
    let freeBytes: UInt64
    /// The connected volumes by their configured number of copies, fewest copies first.
    ///
    /// Erasure-coded volumes follow by ratio, and tiered ones come last.
    let copies: [CopyCount]
    /// The losses that every connected encoded volume survives; `nil` if there is none.
    private(set) var protection: Protection?
    /// The usable space for each setting in use, the one with the most volumes first.
    let usable: [UsableSpace]
    let buckets: BucketProtection

    /// Describes a healthy cluster, by its buckets if it has any.
    var verdict: String { buckets.summary?.text ?? CopyCount.actual(copies) }

    init(_ leader: ClusterView.LeaderHealth) {
        let topology = leader.view.topology
        buckets = BucketProtection(topology)
        let up = topology.servers.values.filter(\.isUp)
        disconnected = Set(leader.health.absentServers.map(\.url) + leader.view.awaited)
            .filter { topology.servers.keys(at: $0).isEmpty }.sorted()
        serversUp = up.count
        serversDown = topology.servers.count - up.count + disconnected.count
        freeBytes = up.flatMap(\.storage.diskSpace.values).reduce(UInt64(0)) {
            $0.saturatingAdd($1.free)
        }
        var bySetting = [LayoutKey: Int]()
        // No upload chooses the setting of a bucket's names.
        for layout in topology.shownLayouts where !CollectionKind(layout.key.collection).holdsNames
        {
            let key = LayoutKey(replication: layout.key.replication, diskType: layout.key.diskType)
            bySetting[key, default: 0] += layout.volumeCount
        }
        if bySetting.isEmpty { bySetting[LayoutKey(replication: topology.defaultReplication)] = 0 }
        copies = CopyTally.all(in: topology) { _ in true }[true]?.counts ?? []
        for id in topology.encodedVolumes.keys where topology.volumes[id] != nil {
            guard let volume = topology.encodedVolumes[id], volume.ratio != nil else { continue }
            protection = Protection(weakerOf: protection ?? volume.protection, volume.protection)
        }
        usable = bySetting.sorted {
            $0.value == $1.value ? $0.key.isBefore($1.key) : $0.value > $1.value
        }
        .prefix(Self.settingLimit).map { UsableSpace($0.key, in: topology) }
    }
}

extension ServerNode {
    var isUp: Bool { !isSilent && !isLeaving }

    func state(in topology: Topology) -> NodeState {
        guard isUp else { return isSilent ? .unresponsive : .stopping }
        if condition.isInMaintenance { return .maintenance }
        if isDrained { return .draining }
        if !topology.currentProblems(of: self).isEmpty { return .attention }
        return slots.free == 0 ? .noSlots : .up
    }
}
