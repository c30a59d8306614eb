import ClusterClient
package import Log
package import Model
package import Needles
import Platform
package import ReplicaControl
package import VolumeCopy

/// The cluster operations that a backup needs.
package protocol BackupSource: Sendable {
    /// The leader's address, for messages.
    var name: String { get }
    /// Whether the leader also knows the volumes whose servers are down, until they are forgotten.
    var hasCatalog: Bool { get }
    /// Returns the id that identifies the cluster, or an empty string if the leader reports none.
    func topologyID() async throws -> String
    /// Returns the volumes in `scope`, including unreachable ones; throws if they cannot be listed.
    func volumes(in scope: VolumeScope) async throws -> SourceVolumes
    /// Returns the largest volume id and key that the masters may have issued, or zeros if the
    /// leader reports none.
    func issuedIDs() async throws -> IssuedIDs
    /// Returns the rules of all collections, or `nil` if the leader does not serve them.
    func rules() async throws -> [CollectionRule]?
    /// Returns the leader's time, or `nil` if it states none.
    func leaderTime() async -> StatedTime?
    /// Returns the in-sync replicas of a volume, or `nil` if the leader does not know the volume.
    func members(of id: VolumeID) async throws -> VolumeMembers?
    func status(of id: VolumeID, on node: PeerAddress) async throws -> VolumeTransfer.FileStatus
    /// Reads a short range of a data file; returns `nil` if the server is SeaweedFS, which cannot
    /// send a range.
    func bytes(
        _ range: Range<UInt64>, of status: VolumeTransfer.FileStatus, on node: PeerAddress
    ) async throws -> [UInt8]?
    /// Creates a transfer of a volume's current content; `onProgress` receives each piece's size.
    func transfer(
        from node: PeerAddress, to target: any TransferTarget, bytesPerSecond: Int,
        onProgress: @escaping @Sendable (Int) -> Void
    ) -> any ReplicaTransfer
}

extension BackupSource {
    /// Returns the time by which a backup may count as expired, which the leader must confirm.
    func trustedTime() async -> TrustedTime {
        guard let stated = await leaderTime() else { return TrustedTime(seconds: 0) }
        return TrustedClock().update {
            $0.hear([
                .init(
                    lead: stated.trusted - $0.reading.wall, isIndependent: false,
                    witnessed: WitnessedTime(numbers: stated.witnessed))
            ])
        }.time
    }
}

/// The operations of `VolumeTransfer` that a backup uses.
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
    /// The size of each volume in bytes.
    var sizes: [VolumeName: UInt64]
    /// SeaweedFS's erasure-coded volumes, which a backup cannot read.
    var unconverted: [VolumeName] = []
    /// A message about volumes or files that exist but could not be listed; `nil` if the listing is
    /// complete.
    var gap: String?
}

/// A volume's settings and its members (in-sync replicas), according to the leader.
package struct VolumeMembers: Sendable, Equatable {
    var info: VolumeInfo
    /// The servers whose replicas have every acknowledged change.
    var nodes: [PeerAddress]
    var epoch: UInt64?
    /// Whether the replicas are known to have diverged.
    var differ = false
    var isDeleted = false
    var base: BaseKind?
}
