import BucketStorage
import HTTPClient
import Model
import Needles
import RPC
import Replication
import Volume
import WireMessages

extension VolumeRPCService {
    /// Writes a record from a backup to all members of its volume, preserving the record's
    /// metadata.
    ///
    /// Unless the request sets `overwrites`, an existing file is kept and the response sets
    /// `exists`.
    func restoreFile(
        pieces: RPCAsyncSequence<VolumeServerPb_RestoreFileRequest>, context: ServerContext
    ) async throws -> VolumeServerPb_RestoreFileResponse {
        try checkMaintenance()
        var first: VolumeServerPb_RestoreFileRequest?
        var receiver: RecordReceiver?
        for try await piece in pieces {
            first = first ?? piece
            receiver = try await run(on: disk((first ?? piece).volumeID)) { [receiver] store in
                try VolumeRPCService.add(piece, to: receiver, store)
            }
        }
        guard let first, let receiver else {
            throw RPCError(code: .invalidArgument, message: "expected a record, found no message")
        }
        let record = try await run(on: disk(first.volumeID)) { _ in try receiver.finish() }
        guard case .write(let content) = record.change else {
            throw RPCError(code: .invalidArgument, message: "expected a file, found a delete")
        }
        var mutation = Mutation(
            .put(content), FileID(volume: first.volumeID, key: record.key, cookie: record.cookie))
        if !first.overwrites {
            mutation.conditions = ConditionalRequest()
            mutation.conditions?.ifNoneMatch = "*"
        } else if first.onlyDamaged {
            mutation.restrictToDamage(orAbsence: first.addsMissing)
        }
        mutation.forcesSync = true
        mutation.repairsBucket = try await run(on: disk(first.volumeID)) { [key = record.key] in
            $0.volume(first.volumeID)?.takesRestoredBucketFile(key) ?? false
        }
        switch await service.writePath.submit(mutation) {
        case .success: return .init()
        case .failure(.local(.conditionFailed)): return .with { $0.exists = true }
        case .failure(.forwarded(_, let response)) where response.status == 412:
            return .with { $0.exists = true }
        case .failure(.local(let error)): throw VolumeRPCService.status(error)
        case .failure(let error): throw RPCError(code: .unavailable, message: error.description)
        }
    }

    /// Adds one piece of the record to `receiver`, which the first piece creates.
    private static func add(
        _ piece: VolumeServerPb_RestoreFileRequest, to receiver: RecordReceiver?,
        _ store: VolumeStore
    ) throws -> RecordReceiver {
        if var receiver {
            try receiver.take(piece.record)
            return receiver
        }
        guard let volume = store.volume(piece.volumeID) else {
            throw NeedleError.noVolume(piece.volumeID)
        }
        var receiver = try RecordReceiver(
            header: Array(piece.record.prefix(DataSnapshot.headerBytes)), version: piece.version,
            for: volume)
        try receiver.take(Array(piece.record.dropFirst(DataSnapshot.headerBytes)))
        return receiver
    }
}
