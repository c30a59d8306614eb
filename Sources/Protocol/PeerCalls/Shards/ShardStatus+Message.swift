package import Model
package import ReplicaControl
package import WireMessages

extension ShardID {
    /// Decodes an id; fails if no encoding can have a shard of that number.
    package init?(_ message: VolumeServerPb_ShardID) {
        guard message.number < ShardRatio.totalLimit else { return nil }
        self.init(
            volume: message.volumeID, encoding: message.encodingID, number: Int(message.number))
    }

    package var message: VolumeServerPb_ShardID {
        .with {
            ($0.volumeID, $0.encodingID, $0.number) = (volume, encoding, UInt32(clamping: number))
        }
    }
}

extension ShardStatus {
    package init?(_ message: VolumeServerPb_ShardStatus) {
        guard let id = ShardID(message.id) else { return nil }
        self.init(id)
        (collection, diskID) = (message.collection, message.diskID)
        ratio = ShardRatio(data: Int(message.dataShards), parity: Int(message.parityShards))
        (size, checksum, nonce) = (message.size, message.checksum, message.token)
        (isDamaged, isScrubOverdue) = (message.isDamaged, message.scrubOverdue)
    }

    package var message: VolumeServerPb_ShardStatus {
        .with {
            ($0.id, $0.collection, $0.diskID) = (id.message, collection, diskID)
            $0.dataShards = UInt32(ratio?.data ?? 0)
            $0.parityShards = UInt32(ratio?.parity ?? 0)
            ($0.size, $0.checksum, $0.token) = (size, checksum, nonce)
            ($0.isDamaged, $0.scrubOverdue) = (isDamaged, isScrubOverdue)
        }
    }
}

extension ShardLocation {
    init?(_ message: VolumeServerPb_ShardLocation) {
        guard message.number < ShardRatio.totalLimit,
            let server = PeerAddress(advertised: message.address)
        else { return nil }
        self.init(number: Int(message.number), server: server)
    }

    var message: VolumeServerPb_ShardLocation {
        .with { ($0.number, $0.address) = (UInt32(clamping: number), server.long) }
    }
}

extension MasterPb_Heartbeat {
    /// All shards of the server in a full list, and the new or changed ones in a delta.
    package var shardStatuses: [ShardStatus] { shards.compactMap { ShardStatus($0) } }

    package var removedShardIDs: [ShardID] { removedShards.compactMap { ShardID($0) } }
}

extension MasterPb_LookupShardsResponse {
    package init(_ locations: [ShardLocation]) {
        self.init()
        self.locations = locations.map(\.message)
    }

    package var shardLocations: [ShardLocation] { locations.compactMap { ShardLocation($0) } }
}
