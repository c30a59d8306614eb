package import ClusterClient
package import Log
package import Model
package import Needles

/// A cluster as a backup reads it.
package protocol BackupSource: Sendable {
    /// The address of its leader, for messages.
    var name: String { get }
    /// Its topology id; empty if its leader tells none.
    func topologyID() async throws -> String
    /// Its volumes in a scope, also those that cannot be reached; throws if it cannot tell which there are.
    func volumes(in scope: VolumeScope) async throws -> SourceVolumes
    /// The largest ids that it may have issued; zeros if its leader does not tell.
    func issuedIDs() async throws -> IssuedIDs
    /// The members of a volume; `nil` if the leader does not know it.
    func members(of id: VolumeID) async throws -> VolumeMembers?
    func status(of id: VolumeID, on node: PeerAddress) async throws -> VolumeTransfer.FileStatus
    /// A short range of a data file; `nil` from SeaweedFS, which sends only whole files.
    func bytes(
        _ range: Range<UInt64>, of status: VolumeTransfer.FileStatus, on node: PeerAddress
    ) async throws -> [UInt8]?
    /// Prepares to fetch a volume as it is now; `onProgress` is given the size of each piece.
    func transfer(
        from node: PeerAddress, to target: any TransferTarget, bytesPerSecond: Int,
        onProgress: @escaping @Sendable (Int) -> Void
    ) -> any ReplicaTransfer
}

/// The steps of a `VolumeTransfer` that a backup takes.
package protocol ReplicaTransfer: Sendable {
    func fetchData(
        _ first: VolumeTransfer.FileStatus, from start: UInt64
    ) async throws -> VolumeTransfer.Progress
    func fetchIndex(
        after data: VolumeTransfer.Progress
    ) async throws -> (length: UInt64, origin: CopyOrigin)
    func heal(
        _ damaged: Set<NeedleKey>, of name: VolumeName, from replicas: [PeerAddress], logger: Logger
    ) async throws -> Set<NeedleKey>
}

extension VolumeTransfer: ReplicaTransfer {}

/// The volumes that a backup has to save.
package struct SourceVolumes: Sendable {
    /// Their sizes in bytes.
    var sizes: [VolumeName: UInt64]
    /// SeaweedFS's erasure-coded volumes, which a backup cannot read.
    var encoded: [VolumeName] = []
    /// Says that the cluster has volumes or files beside these, which its leader cannot name.
    var gap: String?
}

/// A volume as the leader knows it now.
package struct VolumeMembers: Sendable {
    var info: VolumeInfo
    /// The servers whose replicas have every acknowledged change.
    var nodes: [PeerAddress]
    var epoch: UInt64?
    /// Whether they are known to have different files.
    var differ = false
    var isDeleted = false
}
