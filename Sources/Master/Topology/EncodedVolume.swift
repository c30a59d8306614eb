import Cluster
package import Model
package import ReplicaControl

/// What listings and status need of an encoded volume, kept so that they need not visit its shards.
package struct EncodedVolume {
    /// `nil` for a tiered volume.
    package let ratio: ShardRatio?
    package let baseSize: UInt64
    /// The configured number of thin replicas.
    package let members: Int
    package let protection: Protection
    package let hasGivenUpHost: Bool
}

extension Topology {
    /// The number of connected volumes in shards and in the object store, and the bytes of the latter.
    package var baseTotals: (encoded: Int, tiered: Int, tieredBytes: UInt64) {
        let tiered = encodedVolumes.keys.compactMap { encodedVolumes[$0] }.filter {
            $0.ratio == nil
        }
        return (
            encodedVolumes.count - tiered.count, tiered.count,
            tiered.reduce(0) { $0 &+ $1.baseSize }
        )
    }
}
