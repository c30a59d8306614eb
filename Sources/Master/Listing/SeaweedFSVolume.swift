import Allocation
import Cluster
import Model
import ReplicaControl

/// A volume that is served from SeaweedFS's shards, and whose conversion has not begun.
///
/// The catalog does not list such a volume, so it is known only while a holder is connected.
struct SeaweedFSVolume {
    let id: VolumeID
    /// The servers with shards, by address; never empty.
    let holders: [SeaweedFSHolder]
    /// The number of distinct shards on responsive servers, and the number that should exist.
    let present, total: Int

    init?(_ id: VolumeID, in topology: Topology) {
        holders = topology.servingHolders(of: id)
        guard !holders.isEmpty, topology.catalog[id]?.stage != .converting
        else { return nil }
        self.id = id
        let numbers = holders.reduce(UInt32(0)) { $0 | ($1.server.isSilent ? 0 : $1.numbers) }
        present = numbers.nonzeroBitCount
        // Heartbeats do not give the ratio, and SeaweedFS's shell writes only 10+4.
        total = max(ShardRatio.standard.total, UInt32.bitWidth - numbers.leadingZeroBitCount)
    }

    static func all(in topology: Topology) -> [SeaweedFSVolume] {
        topology.seaweedFSServers.keys.sorted().compactMap { SeaweedFSVolume($0, in: topology) }
    }

    var issue: VolumeIssue.Kind? {
        present == total ? nil : present < ShardRatio.standard.data ? .shardsLost : .shardsMissing
    }

    /// A row that stands for the volume in listings.
    var row: VolumeRow {
        let info = VolumeInfo(
            id: id, collection: holders[0].collection, diskType: holders[0].diskType)
        return VolumeRow(info, stage: .established, mode: .compatibility)
    }
}
