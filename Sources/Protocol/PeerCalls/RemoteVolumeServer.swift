package import Model
import RPC
package import ReplicaControl
import WireMessages

/// The gRPC client through which the leader calls one volume server.
package struct RemoteVolumeServer: Sendable {
    /// The timeout of short calls that change a volume, such as creating or deleting it.
    private static let changeTimeout = Duration.seconds(60)
    private static let queryTimeout = Duration.seconds(10)
    private static let compactionTimeout = Duration.seconds(6 * 3600)
    static let copyTimeout = Duration.seconds(24 * 3600)

    package let address: PeerAddress
    package let channels: PeerChannels

    package init(_ address: PeerAddress, channels: PeerChannels) {
        self.address = address
        self.channels = channels
    }

    private typealias Methods = VolumeServerPb_VolumeServer

    /// Creates an empty volume, which is durable on return.
    package func allocateVolume(_ request: AllocateVolume) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: Self.changeTimeout, Methods.allocateVolume,
            .with {
                $0.volumeID = request.id
                $0.collection = request.collection
                $0.replication = "\(request.replication)"
                $0.ttl = "\(request.ttl)"
                $0.diskType = request.diskType
                $0.preallocate = Int64(clamping: request.preallocate)
                $0.version = 3
            })
    }

    /// Deletes a volume from the server.
    ///
    /// With `onlyEmpty`, the server refuses if the volume stores any files. With `keepsDuplicate`,
    /// a server that has the volume in two directories deletes only the open replica.
    package func deleteVolume(
        _ id: VolumeID, onlyEmpty: Bool = false, keepsDuplicate: Bool = false
    ) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: Self.changeTimeout, Methods.volumeDelete,
            .with {
                $0.volumeID = id
                $0.onlyEmpty = onlyEmpty
                $0.keepsDuplicate = keepsDuplicate
                $0.isFromLeader = true
            })
    }

    /// Makes the server copy a volume from `source`; `progress` receives the bytes copied so far.
    ///
    /// The server then checks the copy, and the checked bytes count a second time.
    ///
    /// With `isJoining`, the new replica may lack the latest changes, and waits for the leader to
    /// activate it.
    package func copyVolume(
        _ id: VolumeID, from source: PeerAddress, diskType: String, isJoining: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) {
        let request = VolumeServerPb_VolumeCopyRequest.with {
            $0.volumeID = id
            $0.sourceDataNode = source.long
            $0.sourceIdentity = source.identity ?? ""
            // An empty name would select the disk type of the source.
            $0.diskType = DiskTypeName.shown(diskType)
            $0.isJoining = isJoining
        }
        try await channels.stream(address, timeout: Self.copyTimeout) { client in
            try await client.serverStreaming(Methods.volumeCopy, request) {
                for try await response in $0 where response.processedBytes > 0 {
                    progress(
                        UInt64(response.processedBytes) + UInt64(clamping: response.checkedBytes))
                }
            }
        }
    }

    /// Changes a volume's replication setting.
    package func configure(_ id: VolumeID, _ replication: ReplicaPlacement) async throws(PeerError)
    {
        let response = try await channels.call(
            address, timeout: Self.changeTimeout,
            Methods.volumeConfigure,
            .with {
                $0.volumeID = id
                $0.replication = "\(replication)"
            })
        guard response.error.isEmpty else { throw PeerError(.failed, response.error) }
    }

    /// Deletes every volume of a collection.
    package func deleteCollection(_ name: String) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: Self.changeTimeout, Methods.deleteCollection,
            .with { $0.collection = name })
    }

    /// Returns the fraction of a volume that is garbage, from 0 to 1.
    package func vacuumCheck(_ id: VolumeID) async throws(PeerError) -> Double {
        let response = try await channels.call(
            address, timeout: Self.queryTimeout, Methods.vacuumVolumeCheck,
            .with { $0.volumeID = id })
        return response.garbageRatio.isFinite ? min(max(response.garbageRatio, 0), 1) : 0
    }

    /// Writes a compacted copy of a volume, while the volume keeps serving requests.
    package func vacuumCompact(
        _ id: VolumeID, undoCutoff: UInt64? = nil,
        progress: @escaping @Sendable (UInt64) -> Void = { _ in }
    ) async throws(PeerError) {
        try await channels.call(address, timeout: Self.compactionTimeout) {
            try await $0.serverStreaming(
                Methods.vacuumVolumeCompact,
                .with {
                    $0.volumeID = id
                    $0.undoCutoff = undoCutoff ?? 0
                }
            ) {
                // The compaction is complete when the stream ends.
                for try await response in $0 where response.processedBytes > 0 {
                    progress(UInt64(response.processedBytes))
                }
            }
        }
    }

    /// Replaces a volume with its compacted copy, and returns its state afterwards.
    package func vacuumCommit(
        _ id: VolumeID
    ) async throws(PeerError) -> (isReadOnly: Bool, size: UInt64) {
        // The commit first copies all changes that were made while the replicas were compacted.
        let response = try await channels.call(
            address, timeout: Self.compactionTimeout, Methods.vacuumVolumeCommit,
            .with { $0.volumeID = id })
        return (response.isReadOnly, response.volumeSize)
    }

    /// Discards a volume's compacted copy.
    package func vacuumCleanup(_ id: VolumeID) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: Self.changeTimeout, Methods.vacuumVolumeCleanup,
            .with { $0.volumeID = id })
    }
}
