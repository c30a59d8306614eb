import Needles
import RPC
import Volume
import WireMessages

extension VolumeRPCService {
    /// The extensions of a volume's core files: data, index and volume info.
    private static let coreExtensions: Set<String> = [".dat", ".idx", ".vif"]

    /// Receives a core file of a new volume, or a companion (auxiliary) file of an existing one.
    ///
    /// Failures are reported in the response's `error` field.
    func receiveFile(
        pieces: RPCAsyncSequence<VolumeServerPb_ReceiveFileRequest>, context: ServerContext
    ) async throws -> VolumeServerPb_ReceiveFileResponse {
        try checkMaintenance()
        var file: IncomingCompanion?
        var id = UInt32(0)
        var mounts = false
        do {
            for try await piece in pieces {
                if piece.hasInfo {
                    if let begun = file { await giveUp(begun, of: id) }
                    id = piece.info.volumeID
                    mounts = piece.info.mounts
                    file = try await begin(piece.info)
                } else if piece.hasFileContent {
                    guard let file else {
                        return .with { $0.error = "file info must be sent first" }
                    }
                    try await run(on: disk(id)) { _ in try file.append(piece.fileContent) }
                } else {
                    throw RPCError(code: .invalidArgument, message: "unknown message type")
                }
            }
            guard let file else { return .init() }
            let length = try await finish(file, of: id, mounts: mounts)
            return .with { $0.bytesWritten = length }
        } catch {
            if let file { await giveUp(file, of: id) }
            // A caller that has disconnected gets no response.
            try Task.checkCancellation()
            return .with { $0.error = RPCError(thrown: error).message }
        }
    }

    /// Completes the file, mounts its volume if the caller asked for that, and returns the file's
    /// length.
    private func finish(
        _ file: IncomingCompanion, of id: UInt32, mounts: Bool
    ) async throws -> UInt64 {
        // Use a separate task, so that a disconnect now cannot leave the volume unmounted.
        try await Task {
            let length = try await run(on: disk(id)) { _ in try file.finish() }
            if mounts { try await run { try $0.mount(id) } }
            return length
        }.value
    }

    /// Deletes a file that was not received completely.
    private func giveUp(_ file: IncomingCompanion, of id: UInt32) async {
        // Clean up in a new task, because a cancelled task does not wait for the worker pool.
        await Task {
            try? await run { store in
                file.abandon()
                try store.dropUnreceived(id)
            }
        }.value
    }

    /// Checks the description of a file, and creates the file to receive it.
    private func begin(
        _ info: VolumeServerPb_ReceiveFileInfo
    ) async throws -> IncomingCompanion {
        let id = info.volumeID
        guard !info.isEcVolume else {
            throw RPCError(
                code: .unimplemented, message: "volume \(id): \(UnconvertedRPCService.refusal)")
        }
        let directories = service.configuration.store.directories.count
        guard info.diskID < directories else {
            throw RPCError(
                code: .invalidArgument,
                message:
                    "invalid disk_id \(info.diskID): this server has \(directories) directories")
        }
        return try await run(on: disk(info.volumeID)) { store in
            guard !VolumeRPCService.coreExtensions.contains(info.ext) else {
                return try store.receive(
                    info.ext, of: id, collection: info.collection, diskType: info.diskType,
                    length: info.fileSize)
            }
            return try VolumeRPCService.volume(
                id, store, otherwise: RPCError(code: .notFound, message: "volume \(id) not found")
            ).receiveCompanion(info.ext, length: info.fileSize)
        }
    }
}
