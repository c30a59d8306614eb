import ClusterClient
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Shards
import Volume
import WireMessages

/// A notification to the master that a local volume is marked read-only or writable.
struct VolumeMark: Sendable, Hashable {
    var volume: VolumeInfo
    var isReadOnly: Bool

    init(volume: VolumeInfo, isReadOnly: Bool) {
        self.volume = volume
        self.isReadOnly = isReadOnly
    }
}

extension VolumeRPCService {
    /// Marks a volume read-only; with `persist`, the mark survives a restart.
    ///
    /// The master is notified first, so that it stops assigning file ids in the volume.
    func volumeMarkReadonly(
        request: VolumeServerPb_VolumeMarkReadonlyRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeMarkReadonlyResponse {
        let volume = try marked(request.volumeID)
        try await announce?(VolumeMark(volume: volume.info, isReadOnly: true))
        if request.persist {
            try await run(on: admin(volume.id)) { _ in
                try volume.rememberReadOnly(true, canDelete: request.canDelete)
            }
        }
        volume.setReadOnly("marked read only by an operator", canDelete: request.canDelete)
        // Wait for pending writes, so that a subsequent copy includes every acknowledged change.
        try await run(on: admin(volume.id)) { _ in try volume.settle() }
        try await announce?(VolumeMark(volume: volume.info, isReadOnly: true))
        return .init()
    }

    /// Marks a volume writable, and notifies the master.
    func volumeMarkWritable(
        request: VolumeServerPb_VolumeMarkWritableRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeMarkWritableResponse {
        let volume = try marked(request.volumeID)
        try checkMaintenance()
        try await run(on: admin(volume.id)) { _ in
            try volume.rememberReadOnly(false, canDelete: false)
        }
        volume.setReadOnly(nil)
        if let reason = volume.info.readOnlyReason {
            throw RPCError(
                code: .failedPrecondition,
                message: "volume \(request.volumeID) stays read only: \(reason)")
        }
        try await announce?(VolumeMark(volume: volume.info, isReadOnly: false))
        return .init()
    }

    /// Returns the volume that a request to mark it names, or throws that it is not found.
    private func marked(_ id: VolumeID) throws -> Volume {
        try VolumeRPCService.volume(
            id, service.store,
            otherwise: RPCError(code: .unknown, message: "volume \(id) not found"))
    }

    /// Returns the server's version, location, and disk and memory usage.
    func volumeServerStatus(
        request: VolumeServerPb_VolumeServerStatusRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeServerStatusResponse {
        let directories = service.store.directoryStatuses
        let types = service.configuration.store.directories.map(\.diskType)
        let memory = MemoryUse()
        return .with {
            $0.diskStatuses = zip(directories, types).map(VolumeRPCService.message)
            $0.memoryStatus = .with {
                $0.goroutines = Int32(clamping: memory.threads)
                $0.all = memory.all
                $0.used = memory.all - min(memory.available, memory.all)
                $0.free = memory.available
                $0.self_p = memory.own
            }
            $0.version = service.configuration.version
            $0.dataCenter = service.configuration.dataCenter
            $0.rack = service.configuration.rack
            $0.state = service.serverState.value
            if request.listsUnserved { $0.unservedVolumes = omittedVolumes.map(\.message) }
        }
    }

    /// The volumes of which this server has files, but no open replica.
    private var omittedVolumes: [OmittedVolume] {
        let encoded = service.shards.host.shards.all.map {
            OmittedVolume(encoded: VolumeName(collection: $0.collection, id: $0.id.volume))
        }
        let all =
            service.store.closedVolumes.map { OmittedVolume($0.name, reason: $0.reason) }
            + service.unconverted.host.entries.map { OmittedVolume(unconverted: $0.volume) }
            + encoded
        return OmittedVolume.distinct(all).filter { service.store.volume($0.name.id) == nil }
    }

    private static func message(
        _ directory: DirectoryStatus, _ type: String
    ) -> VolumeServerPb_DiskStatus {
        let all = Float(max(1, directory.all))
        return .with {
            $0.dir = directory.path
            $0.all = directory.all
            $0.used = directory.used
            $0.free = directory.free
            $0.percentFree = 100 * Float(directory.free) / all
            $0.percentUsed = 100 * Float(directory.used) / all
            $0.diskType = type
            $0.error = directory.problem ?? ""
        }
    }

    static let pingTimeout = Duration.seconds(5)

    /// Returns this server's time, and the target's time if the request names one.
    func ping(
        request: VolumeServerPb_PingRequest, context: ServerContext
    ) async throws -> VolumeServerPb_PingResponse {
        let start = Int64(clamping: WallClock.nanoseconds)
        guard !request.target.isEmpty else {
            return .with {
                $0.startTimeNs = start
                $0.stopTimeNs = Int64(clamping: WallClock.nanoseconds)
            }
        }
        guard let channels, let address = PeerAddress(request.target) else {
            throw unknownTarget(request)
        }
        let remote: Int64
        switch request.targetType {
        case "master":
            remote = try await channels.call(
                address, timeout: VolumeRPCService.pingTimeout, MasterPb_Seaweed.ping, .init()
            ).startTimeNs
        case "volumeServer":
            remote = try await channels.call(
                address, timeout: VolumeRPCService.pingTimeout, Pb.ping, .init()
            ).startTimeNs
        default: throw unknownTarget(request)
        }
        return .with {
            $0.startTimeNs = start
            $0.remoteTimeNs = remote
            $0.stopTimeNs = Int64(clamping: WallClock.nanoseconds)
        }
    }

    private func unknownTarget(_ request: VolumeServerPb_PingRequest) -> RPCError {
        RPCError(
            code: .invalidArgument,
            message: "unknown ping target \(request.target) of type \(request.targetType)")
    }
}
