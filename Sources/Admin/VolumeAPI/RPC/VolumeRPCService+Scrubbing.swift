import Log
import Metrics
import Model
import Needles
import PeerCalls
import Platform
import RPC
import Synchronization
import Volume
import WireMessages

extension VolumeRPCService {
    /// Scrubs the given volumes, or all if none is given, and reports the damaged files.
    func scrubVolume(
        request: VolumeServerPb_ScrubVolumeRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ScrubVolumeResponse {
        guard let mode = ScrubMode(rawValue: request.mode) else {
            throw RPCError(
                code: .unknown, message: "unsupported volume scrub mode \(request.mode)")
        }
        let store = service.store
        let volumes =
            try request.volumeIds.isEmpty
            ? store.volumes
            : request.volumeIds.map { id in
                try VolumeRPCService.volume(
                    id, store,
                    otherwise: RPCError(code: .unknown, message: "volume id \(id) not found"))
            }
        // Allow one scrub at a time, because each can occupy a worker thread for hours.
        guard service.beginRequestedScrub() else {
            throw RPCError(
                code: .resourceExhausted,
                message:
                    "a scrub is already running on this server: retry when it has finished")
        }
        defer { service.endRequestedScrub() }
        var response = VolumeServerPb_ScrubVolumeResponse()
        for volume in volumes {
            // Stop if the caller has disconnected.
            try Task.checkCancellation()
            let result = try await run(on: admin(volume.id)) { _ in
                try volume.scrub(isReading: mode != .index)
            }
            response.totalVolumes += 1
            response.totalFiles += result.files
            guard result.problemCount > 0 else { continue }
            response.brokenVolumeIds.append(volume.id)
            service.instruments.scrubFailures.add("\(mode)".uppercased())
            response.details += result.problems
            let more = result.problemCount - result.problems.count
            if more > 0 { response.details.append("volume \(volume.id): \(more) more are damaged") }
            for problem in result.problems { service.logger.error("\(problem)") }
            if request.markBrokenVolumesReadonly, !service.serverState.value.maintenance {
                do {
                    _ = try await volumeMarkReadonly(
                        request: .with {
                            $0.volumeID = volume.id
                            $0.persist = true
                            $0.canDelete = true
                        }, context: context)
                } catch {
                    response.details.append("cannot mark volume \(volume.id) read-only: \(error)")
                }
            }
        }
        service.instruments.noteScrub(mode: "\(mode)".uppercased(), at: WallClock.seconds)
        return response
    }
}
