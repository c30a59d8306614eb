public import Model
public import Wire
internal import WireMessages

/// A volume server elsewhere, as a master sees it.
public struct GRPCVolumeServerPeer: VolumeServerPeer {
    /// How long creating or deleting a volume may take.
    package static let changeTimeout = Duration.seconds(60)
    /// How long a question may take.
    static let questionTimeout = Duration.seconds(10)
    /// How long a whole compaction may take.
    static let compactionTimeout = Duration.seconds(6 * 3600)

    /// Where it is.
    public let address: PeerAddress
    let channels: PeerChannels

    /// A volume server; `address` has its gRPC port.
    public init(_ address: PeerAddress, channels: PeerChannels) {
        self.address = address
        self.channels = channels
    }

    private typealias Methods = VolumeServerPb_VolumeServer

    /// Creates an empty volume; durable, directory entry included, when it returns.
    public func allocateVolume(_ request: AllocateVolume) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.allocateVolume,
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

    /// Deletes a volume and its files.
    public func deleteVolume(_ id: VolumeID) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.volumeDelete,
            .with {
                $0.volumeID = id
                $0.isFromLeader = true
            })
    }

    /// Deletes a volume that holds no files; refused when it does.
    public func deleteEmptyVolume(_ id: VolumeID) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.volumeDelete,
            .with {
                $0.volumeID = id
                $0.onlyEmpty = true
                $0.isFromLeader = true
            })
    }

    /// Deletes every volume of a collection.
    public func deleteCollection(_ name: String) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.deleteCollection,
            .with { $0.collection = name })
    }

    /// The share of garbage in a volume, 0 to 1.
    public func vacuumCheck(_ id: VolumeID) async throws(PeerError) -> Double {
        let answer = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.questionTimeout, Methods.vacuumVolumeCheck,
            .with { $0.volumeID = id })
        return answer.garbageRatio.isFinite ? min(max(answer.garbageRatio, 0), 1) : 0
    }

    /// Copies the live needles of a volume aside; the volume keeps serving.
    public func vacuumCompact(_ id: VolumeID) async throws(PeerError) {
        try await channels.call(address, timeout: GRPCVolumeServerPeer.compactionTimeout) {
            try await $0.serverStreaming(
                Methods.vacuumVolumeCompact, .with { $0.volumeID = id }
            ) {
                // the end of the answers is the answer
                for try await _ in $0 {}
            }
        }
    }

    /// Switches the volume to the copy.
    public func vacuumCommit(
        _ id: VolumeID
    ) async throws(PeerError) -> (isReadOnly: Bool, size: UInt64) {
        let answer = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.vacuumVolumeCommit,
            .with { $0.volumeID = id })
        return (answer.isReadOnly, answer.volumeSize)
    }

    /// Has the changes of a volume wait, or go on.
    public func hold(_ id: VolumeID, _ step: HoldStep, term: UInt64) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.volumeHold,
            .with {
                $0.volumeID = id
                $0.step = step.rawValue
                $0.term = term
            })
    }

    /// Discards the copy.
    public func vacuumCleanup(_ id: VolumeID) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout, Methods.vacuumVolumeCleanup,
            .with { $0.volumeID = id })
    }
}
