import Cluster
package import Model
package import ReplicaControl

/// What listings and status need of an encoded volume, kept so that they need not visit its shards.
package struct EncodedVolume {
    package let ratio: ShardRatio
    /// The configured number of thin replicas.
    package let members: Int
    package let protection: Protection
    package let hasGivenUpHost: Bool
}
