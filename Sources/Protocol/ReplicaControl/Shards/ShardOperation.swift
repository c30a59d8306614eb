package import Model

/// A request from the leader that concerns shards.
///
/// It may be lost, delayed or duplicated.
package enum ShardOperation: Sendable, Hashable {
    /// Computes shards and streams them to their targets, or uploads objects; replies with the complete encoding.
    case write(ShardWrite)
    /// Reads a shard from disk and renews its nonce; replies with its status, even if it is
    /// damaged.
    case verify(ShardID)
    /// Deletes a shard; fails with ``StepError/Kind/stale`` if its nonce has changed.
    case remove(ShardID, nonce: UInt64)
    /// Builds a full, joining replica from shards alone.
    case extract(ShardExtraction)
    /// Durably stops deletes in the server's SeaweedFS shards of a volume, before their conversion.
    ///
    /// The reply and later heartbeats list them as shards of the given encoding.
    case freeze(VolumeName, as: EncodingID)
    /// Has the server's thin replica ask the leader where the shards of this shard's encoding are.
    case locate(ShardID)
    /// Fails unless the server finds all objects of an encoding; a replica that uses them renews its status.
    case findObjects(VolumeID, Encoding, OpenID, patienceSeconds: UInt32)
    /// Replies with the complete encoding that an upload of the replica would have, and uploads nothing.
    ///
    /// If the encoding is complete already, the reply has it only if the replica begins with its bytes.
    case describeUpload(VolumeID, Encoding, OpenID)
}

/// Specifies which shards to write, and from what.
package struct ShardWrite: Sendable, Hashable {
    package enum Source: Sendable, Hashable {
        /// The data file of the server's own full replica, which determines the encoding's sizes.
        case replica(OpenID)
        /// Existing shards of the encoding. The results must have the encoding's checksums.
        case shards([ShardLocation])
    }

    package var volume: VolumeName
    package var diskType: String
    package var encoding: Encoding
    package var source: Source
    package var targets: [ShardLocation]

    package init(
        volume: VolumeName, diskType: String, encoding: Encoding, source: Source,
        targets: [ShardLocation]
    ) {
        self.volume = volume
        self.diskType = diskType
        self.encoding = encoding
        self.source = source
        self.targets = targets
    }
}

/// Specifies the shards from which a replica is built, for a volume that has no member.
package struct ShardExtraction: Sendable, Hashable {
    package var volume: VolumeName
    package var diskType: String
    package var encoding: Encoding
    package var sources: [ShardLocation]
    /// Whether to go on if some files cannot be restored.
    package var acceptsLoss: Bool

    package init(
        volume: VolumeName, diskType: String, encoding: Encoding, sources: [ShardLocation],
        acceptsLoss: Bool
    ) {
        self.volume = volume
        self.diskType = diskType
        self.encoding = encoding
        self.sources = sources
        self.acceptsLoss = acceptsLoss
    }
}

/// A server's response to a ``ShardOperation``.
package struct ShardReply: Sendable, Hashable {
    package var encoding: Encoding?
    /// The server's own shards that were verified or frozen.
    package var shards: [ShardStatus] = []
    /// The number of files that an extraction could not restore.
    package var lostFiles: UInt64 = 0

    package init() {}
}
