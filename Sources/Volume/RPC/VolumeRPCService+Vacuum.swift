import Model
import Needles
import RPC
import WireMessages

extension VolumeRPCService {
    /// The share of garbage in a volume.
    func vacuumVolumeCheck(
        request: VolumeServerPb_VacuumVolumeCheckRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VacuumVolumeCheckResponse {
        let ratio = try await peer.vacuumCheck(request.volumeID)
        return .with { $0.garbageRatio = ratio }
    }

    /// Copies the live needles of a volume aside; the end of the answers says that it is done.
    ///
    /// An answer every second says that it still goes on: a caller that hears nothing for minutes
    /// may take this server for dead.
    func vacuumVolumeCompact(
        request: VolumeServerPb_VacuumVolumeCompactRequest,
        response: RPCWriter<VolumeServerPb_VacuumVolumeCompactResponse>, context: ServerContext
    ) async throws {
        try checkMaintenance()
        let id = request.volumeID
        let size = service.store.volume(id)?.info.size ?? 0
        let peer = peer
        // the copy goes on without a caller, until it is discarded
        try await VolumeRPCService.keepingInTouch(response) {
            .init()
        } while: {
            try await peer.vacuumCompact(id)
        }
        try await response.write(.with { $0.processedBytes = Int64(clamping: size) })
    }

    /// Time between two signs of life of long work.
    static let progressInterval = Duration.seconds(1)

    /// Does long work, and sends a sign of life now and then; a caller that went away cancels it.
    static func keepingInTouch<Response: Sendable, Result: Sendable>(
        _ response: RPCWriter<Response>, _ sign: @escaping @Sendable () -> Response,
        while work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        try await withThrowingTaskGroup(of: Result.self) { group in
            group.addTask {
                while true {
                    try await Task.sleep(for: progressInterval)
                    try await response.write(sign())
                }
            }
            group.addTask(operation: work)
            guard let result = try await group.next() else { throw CancellationError() }
            group.cancelAll()
            return result
        }
    }

    /// Switches the volume to the copy.
    func vacuumVolumeCommit(
        request: VolumeServerPb_VacuumVolumeCommitRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VacuumVolumeCommitResponse {
        try checkMaintenance()
        let (isReadOnly, size) = try await peer.vacuumCommit(request.volumeID)
        return .with {
            $0.isReadOnly = isReadOnly
            $0.volumeSize = size
        }
    }

    /// Discards the copy.
    func vacuumVolumeCleanup(
        request: VolumeServerPb_VacuumVolumeCleanupRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VacuumVolumeCleanupResponse {
        try checkMaintenance()
        try await peer.vacuumCleanup(request.volumeID)
        return .init()
    }
}
