import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// A volume that is served from SeaweedFS's shards, and whose conversion has not begun.
///
/// Without a connected holder, the volume is in ``Health/absentUnconvertedVolumes`` instead.
struct UnconvertedVolume {
    let id: VolumeID
    /// The servers with shards, by address; never empty.
    let holders: [UnconvertedHolder]
    /// The number of distinct shards on responsive servers, and the number that should exist.
    let present, total: Int

    init?(_ id: VolumeID, in topology: Topology) {
        holders = topology.servingHolders(of: id)
        guard !holders.isEmpty, topology.catalog[id]?.stage != .converting
        else { return nil }
        self.id = id
        let numbers = holders.responsiveNumbers
        present = numbers.nonzeroBitCount
        total = max(holders.ratio.total, UInt32.bitWidth - numbers.leadingZeroBitCount)
    }

    static func all(in topology: Topology) -> [UnconvertedVolume] {
        topology.unconvertedServers.keys.sorted().compactMap { UnconvertedVolume($0, in: topology) }
    }

    var issue: VolumeIssue.Kind? {
        present == total ? nil : present < holders.ratio.data ? .shardsLost : .shardsMissing
    }

    /// A row that stands for the volume in listings.
    var row: VolumeRow {
        let info = VolumeInfo(
            id: id, collection: holders[0].collection, diskType: holders[0].diskType)
        return VolumeRow(info, stage: .established, mode: .compatibility)
    }
}
