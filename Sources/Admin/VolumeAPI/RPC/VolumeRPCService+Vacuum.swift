import Model
import Needles
import RPC
import Volume
import WireMessages

extension VolumeRPCService {
    /// Returns the garbage ratio of a volume.
    func vacuumVolumeCheck(
        request: VolumeServerPb_VacuumVolumeCheckRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VacuumVolumeCheckResponse {
        if context.isSeaweedFS { try toolGuard.requireCompactable(request.volumeID) }
        let ratio = try await peer.vacuumCheck(request.volumeID)
        return .with { $0.garbageRatio = ratio }
    }

    /// Writes a compacted copy of a volume; the stream ends when the copy is complete.
    ///
    /// A keepalive is sent every second, so that the caller does not time out.
    func vacuumVolumeCompact(
        request: VolumeServerPb_VacuumVolumeCompactRequest,
        response: RPCWriter<VolumeServerPb_VacuumVolumeCompactResponse>, context: ServerContext
    ) async throws {
        try checkMaintenance()
        let id = request.volumeID
        if context.isSeaweedFS { try toolGuard.requireCompactable(id) }
        let volume = service.store.volume(id)
        let size = volume?.info.size ?? 0
        let peer = peer
        // If the caller disconnects, the task is cancelled, but a compaction that has started keeps
        // running until a cleanup.
        try await VolumeRPCService.withKeepalive(response) {
            .with { $0.processedBytes = Int64(volume?.processedBytes { $0.rewrite } ?? 0) }
        } while: {
            try await peer.vacuumCompact(
                id, undoCutoff: request.undoCutoff > 0 ? request.undoCutoff : nil)
        }
        try await response.write(.with { $0.processedBytes = Int64(clamping: size) })
    }

    /// The interval between keepalives during long operations.
    static let progressInterval = Duration.seconds(1)

    /// Runs `work` while sending keepalives, and cancels it if the caller disconnects.
    static func withKeepalive<Response: Sendable, Result: Sendable>(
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

    /// Replaces the volume with its compacted copy.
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

    /// Discards the compacted copy.
    func vacuumVolumeCleanup(
        request: VolumeServerPb_VacuumVolumeCleanupRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VacuumVolumeCleanupResponse {
        try checkMaintenance()
        try await peer.vacuumCleanup(request.volumeID)
        return .init()
    }
}
