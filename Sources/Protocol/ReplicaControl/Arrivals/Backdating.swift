package import Model

/// Asks a server to give a copied replica the age of the volume that it was copied from.
package struct Backdating: Sendable, Hashable {
    package var volume: VolumeID
    package var openID: OpenID
    /// The digest that the replica must still have, so that a volume with a later upload keeps its
    /// age.
    package var digest: ReplicaDigest
    /// The Unix second of the source volume's last upload.
    package var lastWrite: UInt64

    package init(volume: VolumeID, openID: OpenID, digest: ReplicaDigest, lastWrite: UInt64) {
        self.volume = volume
        self.openID = openID
        self.digest = digest
        self.lastWrite = lastWrite
    }
}
