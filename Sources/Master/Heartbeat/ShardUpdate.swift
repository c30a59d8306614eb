import Model
import ReplicaControl

/// What one heartbeat says about a server's shards of one volume.
struct ShardUpdate: Sendable {
    let volume: VolumeID
    /// The shards that are new or have changed.
    var listed: [ShardStatus] = []
    /// The shards that are gone; `nil` if ``listed`` has all of the server's shards of the volume.
    var removed: [ShardID]?

    /// Groups the lists of a heartbeat by volume; `removed` is `nil` for a full list.
    static func group(_ listed: [ShardStatus], removed: [ShardID]?) -> [ShardUpdate] {
        let present = Dictionary(grouping: listed, by: \.id.volume)
        let gone = Dictionary(grouping: removed ?? [], by: \.volume)
        return Set(present.keys).union(gone.keys).sorted().map {
            ShardUpdate(
                volume: $0, listed: present[$0] ?? [],
                removed: removed == nil ? nil : gone[$0] ?? [])
        }
    }
}

extension Heartbeat {
    /// The ids of the volumes for which the heartbeat reports shards, SeaweedFS's included.
    var shardVolumes: [VolumeID] {
        ((ecShards ?? []) + addedEcShards).map(\.id)
            + shards.filter { !$0.listed.isEmpty }.map(\.volume)
    }

    /// Returns ``shards``, plus a removal for each `known` volume that a full list omits.
    func shardUpdates(after known: Set<VolumeID>) -> [ShardUpdate] {
        guard volumes != nil, !known.isEmpty else { return shards }
        return shards + known.subtracting(shards.map(\.volume)).sorted().map { .init(volume: $0) }
    }
}
