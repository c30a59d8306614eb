package import Model
package import ReplicaControl
package import WireMessages

// Converts the ids, states and locations of shards to and from their gRPC messages.

extension ShardID {
    /// Decodes an id; fails if no encoding can have a shard of that number.
    package init?(_ message: VolumeServerPb_ShardID) {
        guard message.number < ShardRatio.totalLimit else { return nil }
        self.init(
            volume: message.volumeID, encoding: message.encodingID, number: Int(message.number))
    }

    package var message: VolumeServerPb_ShardID {
        .with {
            $0.volumeID = volume
            $0.encodingID = encoding
            $0.number = UInt32(clamping: number)
        }
    }
}

extension ShardStatus {
    package init?(_ message: VolumeServerPb_ShardStatus) {
        guard let id = ShardID(message.id) else { return nil }
        self.init(id)
        collection = message.collection
        diskID = message.diskID
        ratio = ShardRatio(data: Int(message.dataShards), parity: Int(message.parityShards))
        size = message.size
        checksum = message.checksum
        nonce = message.token
        isDamaged = message.isDamaged
        isScrubOverdue = message.scrubOverdue
    }

    package var message: VolumeServerPb_ShardStatus {
        .with {
            $0.id = id.message
            $0.collection = collection
            $0.diskID = diskID
            $0.dataShards = UInt32(ratio?.data ?? 0)
            $0.parityShards = UInt32(ratio?.parity ?? 0)
            $0.size = size
            $0.checksum = checksum
            $0.token = nonce
            $0.isDamaged = isDamaged
            $0.scrubOverdue = isScrubOverdue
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
        .with {
            $0.number = UInt32(clamping: number)
            $0.address = server.long
        }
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
