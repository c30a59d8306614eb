package import Allocation
package import Model

/// A server that has shards of a volume in SeaweedFS's format.
package struct UnconvertedHolder: Sendable {
    package var server: ConnectedServer
    /// A bit for each shard.
    package var numbers: UInt32
    package var collection: String
    package var diskType: String
    /// The size of one shard in bytes; 0 if it is unknown.
    package var shardSize: UInt64
    /// The ratio in the holder's `.vif` file; SeaweedFS servers do not report it.
    package var ratio: ShardRatio?

    package init(
        server: ConnectedServer, numbers: UInt32, collection: String, diskType: String,
        shardSize: UInt64, ratio: ShardRatio? = nil
    ) {
        self.server = server
        self.numbers = numbers
        self.collection = collection
        self.diskType = diskType
        self.shardSize = shardSize
        self.ratio = ratio
    }
}

extension [UnconvertedHolder] {
    /// The ratio of the holders' volume.
    ///
    /// A holder that has lost its `.vif` file assumes the standard ratio, so any other one wins.
    package var ratio: ShardRatio { compactMap(\.ratio).first { $0 != .standard } ?? .standard }

    /// A bit for each shard that a responsive holder has.
    package var responsiveNumbers: UInt32 {
        reduce(0) { $0 | ($1.server.isSilent ? 0 : $1.numbers) }
    }
}

extension ClusterMap {
    /// The unconverted volumes without a connected holder, and the directories that had shards.
    package var absentUnconvertedVolumes: [VolumeID: [DirectoryRow]] {
        var volumes: [VolumeID: [DirectoryRow]] = [:]
        for row in disconnectedDirectories {
            for id in row.unconvertedVolumes { volumes[id, default: []].append(row) }
        }
        return volumes.filter { hasNoOtherSource($0.key) }
    }

    /// Returns whether a volume is among ``absentUnconvertedVolumes``.
    package func isAbsentUnconvertedVolume(_ id: VolumeID) -> Bool {
        catalog.directories.values.contains {
            !$0.unconvertedVolumes.isEmpty && server(holding: $0.id) == nil
                && $0.unconvertedVolumes.contains(id)
        } && hasNoOtherSource(id)
    }

    private func hasNoOtherSource(_ id: VolumeID) -> Bool {
        (catalog[id]?.mayBeginConversion ?? true) && unconvertedHolders(of: id).isEmpty
    }
}
