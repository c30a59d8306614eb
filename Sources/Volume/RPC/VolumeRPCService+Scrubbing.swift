import Log
import Metrics
import Model
import Needles
import Platform
import RPC
import WireMessages
import Synchronization

extension VolumeRPCService {
    /// How thorough a check of volumes is, by the original's numbers.
    private enum ScrubMode: UInt32 {
        /// That the index names a record for every file.
        case index = 1
        /// That every byte is what was written.
        case full = 2
        /// The same without asking other servers, which whole volumes never need.
        case local = 3
        /// The same as clients read them.
        case reads = 5
    }

    /// Checks volumes, all when none is named, and tells which files are damaged.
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
        // it takes a thread for hours that others need, too
        let isFirst = service.state.withLock { state in
            defer { state.isScrubbing = true }
            return !state.isScrubbing
        }
        guard isFirst else {
            throw RPCError(
                code: .resourceExhausted,
                message:
                    "a scrub is already running on this server: retry when it has finished")
        }
        defer { service.state.withLock { $0.isScrubbing = false } }
        var response = VolumeServerPb_ScrubVolumeResponse()
        for volume in volumes {
            // a caller that went away needs no more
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
        service.instruments.scrubTimes.withLock { $0["\(mode)".uppercased()] = WallClock.seconds }
        return response
    }
}
