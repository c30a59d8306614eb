import Model
import Needles
import Platform
import RPC
import ReplicaControl
import Replication
import Volume
import WireMessages

extension VolumeRPCService {
    /// The maximum number of file ids per request.
    static let deletesPerRequest = 100_000
    /// The maximum number of concurrent deletes per request; concurrent deletes share syncs.
    static let deletesAtOnce = 64

    /// Deletes files on all their replicas, and returns a result for each.
    func batchDelete(
        request: VolumeServerPb_BatchDeleteRequest, context: ServerContext
    ) async throws -> VolumeServerPb_BatchDeleteResponse {
        try checkMaintenance()
        let ids = request.fileIds
        guard ids.count <= VolumeRPCService.deletesPerRequest else {
            throw RPCError(
                code: .resourceExhausted,
                message: "\(ids.count) ids in one request exceed the limit of "
                    + "\(VolumeRPCService.deletesPerRequest): send several requests")
        }
        let skipsCookie = request.skipCookieCheck
        var results = [VolumeServerPb_DeleteResult](repeating: .init(), count: ids.count)
        await Window.run(ids.indices, width: VolumeRPCService.deletesAtOnce) { index in
            let result = await self.deleteOne(ids[index], skipsCookie: skipsCookie)
            return (index, result)
        } deliver: { index, result in
            results[index] = result
        }
        let all = results
        return .with { $0.results = all }
    }

    private func deleteOne(
        _ text: String, skipsCookie: Bool
    ) async -> VolumeServerPb_DeleteResult {
        var result = VolumeServerPb_DeleteResult()
        result.fileID = text
        do {
            let id: FileID
            do {
                id = try FileID(text)
            } catch {
                throw DeleteRefusal(status: 400, text: "\(error)")
            }
            if let volume = service.store.volume(id.volume) {
                result.size = try await delete(id, volume, skipsCookie: skipsCookie)
            } else if let size = try await deleteInUnconvertedShards(id, skipsCookie: skipsCookie) {
                result.size = size
            } else {
                let absence = await service.writePath.forwarder.confirmedAbsence(of: id.volume)
                // The error is `.local` only if the master does not know the volume either.
                let isAbsent = if case .local = absence { true } else { false }
                throw DeleteRefusal(
                    status: isAbsent && !skipsCookie ? 404 : 500, text: "\(absence)")
            }
            result.status = 202
            service.counters.count(service.counters.deletes)
        } catch {
            let refusal = error as? DeleteRefusal
            result.status = refusal?.status ?? 500
            result.error = refusal?.text ?? "\(error)"
        }
        return result
    }

    private struct DeleteRefusal: Error {
        var status: Int32
        var text = ""
    }

    /// The state of a file in the local replica.
    private struct LocalFile {
        /// The stored cookie, or `nil` if the file is deleted or unknown.
        var cookie: UInt32?
        var isManifest = false
        /// Whether the file is live or has a tombstone.
        var isKnown = true
    }

    /// Looks a file up; without `skipsCookie`, throws if the cookie is wrong or the file is a
    /// manifest (the list of a large file's chunks).
    private func find(_ id: FileID, _ volume: Volume, skipsCookie: Bool) async throws -> LocalFile {
        let file = try await service.directories[volume].disk.run {
            guard let cookie = try volume.cookie(of: id.key, acceptsOutdated: true)?.cookie else {
                return LocalFile(isKnown: try volume.isKnown(id.key))
            }
            // Ignore read errors, so that a damaged file can still be deleted.
            let isManifest =
                (try? volume.isChunkManifest(id.key, cookie: cookie, acceptsOutdated: true)) == true
            return LocalFile(cookie: cookie, isManifest: isManifest)
        }
        guard !skipsCookie, let cookie = file.cookie else { return file }
        guard cookie == id.cookie else {
            throw DeleteRefusal(status: 400, text: LegacyError.wrongCookie)
        }
        guard !file.isManifest else {
            throw DeleteRefusal(status: 406, text: WriteHandler.manifestInBatch)
        }
        return file
    }

    private func notFound(_ id: FileID, isError: Bool) -> DeleteRefusal {
        isError
            ? DeleteRefusal(status: 404, text: "\(NeedleError.notFound(id.volume, id.key))")
            : DeleteRefusal(status: 304)
    }

    /// Deletes one file on every replica, and returns its size.
    ///
    /// With `skipsCookie`, the cookie in `asked` need not match the stored one.
    private func delete(_ asked: FileID, _ volume: Volume, skipsCookie: Bool) async throws -> UInt32
    {
        let client = ChangeClient()
        let staleness = await service.writePath.awaitCurrent(asked, in: volume)
        let file = try await find(asked, volume, skipsCookie: skipsCookie)
        if Task.isCancelled { throw refusal(ChangeClient.refusal) }
        switch staleness {
        case nil: break
        // A non-member can forward the delete only if the file's real cookie is known.
        case .notMember? where file.cookie != nil || !skipsCookie: break
        case let error?: throw refusal(error)
        }
        // A local miss is final only for a single replica, because others might have the file.
        if file.cookie == nil, service.replicas.phase(of: volume) == .single {
            throw notFound(asked, isError: !skipsCookie)
        }
        let id = FileID(volume: asked.volume, key: asked.key, cookie: file.cookie ?? asked.cookie)
        let mutation = Mutation(.delete, id, of: client)
        let outcome: Mutation.Outcome
        if file.isManifest {
            outcome = try await service.writeHandler.deleteWithChunks(mutation, volume)
                .mapError { DeleteRefusal(status: 500, text: "\($0); try again later") }.get()
        } else if file.isKnown {
            outcome = await service.writePath.deleteThroughFirstReplica(mutation, volume)
        } else {
            outcome = await service.writePath.submit(mutation)
        }
        guard let size = try outcome.mapError(refusal).get().deletedSize else {
            // SeaweedFS clients send the batch to every replica, so a repeated delete is not an
            // error.
            throw notFound(id, isError: !skipsCookie && !file.isKnown)
        }
        return UInt32(clamping: size)
    }

    /// Deletes one file and returns its size, or `nil` unless SeaweedFS's shards serve it here.
    private func deleteInUnconvertedShards(_ id: FileID, skipsCookie: Bool) async throws -> UInt32?
    {
        let mutation = Mutation(.delete, id)
        // The closure runs for a chunk manifest, which a batch may delete only with `skipsCookie`.
        let outcome = try await service.unconverted.delete(mutation, skipsCookie: skipsCookie) {
            if skipsCookie { return try await service.writePath.deleteChunks(ofUnconverted: $0) }
            throw DeleteRefusal(status: 406, text: WriteHandler.manifestInBatch)
        }
        guard let receipt = try outcome?.mapError(refusal).get() else { return nil }
        guard let size = receipt.deletedSize else { throw notFound(id, isError: !skipsCookie) }
        return UInt32(clamping: size)
    }

    private func refusal(_ error: ChangeError) -> DeleteRefusal {
        switch error {
        case .local(.cookieMismatch): DeleteRefusal(status: 400, text: LegacyError.wrongCookie)
        // In compatibility mode, another replica may have a different file under this key.
        case .replicas(let text) where LegacyError.isWrongCookie(text):
            DeleteRefusal(status: 400, text: LegacyError.wrongCookie)
        case .local: DeleteRefusal(status: 500, text: "\(error)")
        // Filers retry errors that contain "try again".
        default: DeleteRefusal(status: 500, text: "\(error); try again later")
        }
    }
}
