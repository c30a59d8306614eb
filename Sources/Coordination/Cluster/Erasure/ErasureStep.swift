import Allocation
package import Model
package import ReplicaControl

/// A shard's number, and the server that has the shard or is to receive it.
package struct ShardTarget: Sendable, Hashable {
    package let server: ServerKey
    let location: ShardLocation

    init(_ number: Int, on server: ConnectedServer) {
        self.server = server.key
        location = ShardLocation(number: number, server: server.address)
    }
}

/// A step that concerns shards or thin replicas.
package enum ErasureStep: Sendable, Hashable {
    /// The base that a member switches to.
    package enum Target: Sendable, Hashable {
        /// No base. A full member is only compacted, if it has garbage.
        case full(acceptsLoss: Bool)
        /// The encoding that this job has written.
        case written
        case existing(EncodingID)
    }

    /// Lists a new encoding as pending, and has a full member write its shards.
    case write(from: DirectoryID, ShardRatio, FailureDomain, [ShardTarget])
    /// Looks for a member that can resume the last upload; the job then compacts nothing.
    case findUpload(among: [DirectoryID])
    /// Lists a new encoding as pending, and has a member upload its data file.
    case upload(from: DirectoryID)
    /// Verifies the shards or objects that this job has written, and lists their encoding as ready.
    case confirm
    /// Has the holders read their shards, and fails unless the encoding is complete.
    case verify(EncodingID)
    /// Has the holders read all shards in use, and records the damaged ones in the job.
    case scrub
    /// Fails unless the replica on a server finds its objects, because that server may have a wrong key or bucket.
    case findObjects(ServerKey)
    case rebase(DirectoryID, Target)
    /// Writes shards from the existing ones.
    case rebuild(EncodingID, [ShardTarget])
    /// Deletes a copy of a shard, after the copy on another server was verified.
    case removeCopy(ShardID, from: ServerKey, keeping: ServerKey)
    case removeRetired
    case removeUnlisted
    /// Freezes SeaweedFS's shards on these servers, for a conversion or else as unlisted shards.
    case freeze([ServerKey], converts: Bool)
    /// Builds a replica from shards alone, and makes it the only member.
    case extract(on: ServerKey, acceptsLoss: Bool)

    var name: String {
        switch self {
        case .write: "writeShards"
        case .findUpload, .upload: "upload"
        case .confirm, .verify, .scrub, .findObjects: "verifyShards"
        case .rebase: "rebase"
        case .rebuild: "rebuildShards"
        case .removeCopy, .removeRetired, .removeUnlisted: "removeShards"
        case .freeze: "seal"
        case .extract: "extract"
        }
    }
}

/// The rest of a job, which can be planned only once the earlier steps have run.
package enum Goal: Sendable, Hashable {
    /// Rebuilds the shards and adds the members that the volume lacks.
    case repair
    /// Raises the replication if needed, adds members, and deletes the shards that none uses.
    case completion
    /// Moves shards and members until the volume survives the loss of its failure domain.
    case protection
    /// Writes new shards, by default for the failure domain that the volume has.
    case encoding(ShardRatio, FailureDomain? = nil)
    case decoding
    /// Goes on with a decode that may give up files.
    case forcedDecoding
    /// Moves the members that are on another disk type.
    case diskType(String)
    /// Encodes the volume anew if a member's garbage ratio exceeds the threshold.
    case vacuum(threshold: Double)
}
