import Cluster
import Model
internal import ReplicaControl

/// What listings and status need of an encoded volume, kept so that they need not visit its shards.
struct EncodedVolume {
    let ratio: ShardRatio
    /// The configured number of thin replicas.
    let members: Int
    let protection: Protection
    let hasGivenUpHost: Bool
}
