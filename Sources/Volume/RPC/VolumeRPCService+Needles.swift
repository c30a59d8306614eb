import Model
import Needles
import Platform
import RPC
import WireMessages

extension VolumeRPCService {
    /// Most ids of one request.
    static let deletesPerRequest = 100_000
    /// Deletes of one request under way at once: they share syncs.
    static let deletesAtOnce = 64

    /// Deletes many files on all their replicas, and tells of each what came of it.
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
        await withTaskGroup(of: (Int, VolumeServerPb_DeleteResult).self) { group in
            for (index, text) in ids.enumerated() {
                if index >= VolumeRPCService.deletesAtOnce, let (done, result) = await group.next()
                {
                    results[done] = result
                }
                group.addTask { (index, await self.deleteOne(text, skipsCookie: skipsCookie)) }
            }
            for await (done, result) in group { results[done] = result }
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
            if await service.changesGoOn(id.volume), service.store.volume(id.volume) == nil {
                throw DeleteRefusal(
                    status: 500,
                    text: "volume \(id.volume) has just moved to another server; try again later")
            }
            guard let volume = service.store.volume(id.volume) else {
                let absence = await service.confirmedAbsence(of: id.volume)
                let isAbsent = if case .local = absence { true } else { false }
                throw DeleteRefusal(
                    status: isAbsent && !skipsCookie ? 404 : 500, text: "\(absence)")
            }
            result.size =
                volume.replication.copies > 1
                ? try await deleteReplicated(id, volume, skipsCookie: skipsCookie)
                : try await deleteAlone(id, volume, skipsCookie: skipsCookie)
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

    /// A file as this replica has it.
    private struct LocalFile {
        /// `nil` unless the file is live.
        var cookie: UInt32?
        var isManifest = false
        /// It is live or has a tombstone.
        var isKnown = true
    }

    /// Looks a file up; unless the cookie is skipped, throws for a wrong one and for a manifest.
    private func find(_ id: FileID, _ volume: Volume, skipsCookie: Bool) async throws -> LocalFile {
        let file = try await service.diskPool.run {
            guard let cookie = try volume.cookie(of: id.key)?.cookie else {
                return LocalFile(isKnown: try volume.isKnown(id.key))
            }
            // what cannot be read can still be deleted
            let isManifest = (try? volume.isChunkManifest(id.key, cookie: cookie)) == true
            return LocalFile(cookie: cookie, isManifest: isManifest)
        }
        guard !skipsCookie, let cookie = file.cookie else { return file }
        guard cookie == id.cookie else {
            throw DeleteRefusal(status: 400, text: VolumeService.wrongCookie)
        }
        guard !file.isManifest else {
            throw DeleteRefusal(status: 406, text: VolumeService.manifestInBatch)
        }
        return file
    }

    private func notFound(_ id: FileID, isError: Bool) -> DeleteRefusal {
        isError
            ? DeleteRefusal(status: 404, text: "\(NeedleError.notFound(id.volume, id.key))")
            : DeleteRefusal(status: 304)
    }

    /// Deletes a file on every replica.
    private func deleteReplicated(
        _ asked: FileID, _ volume: Volume, skipsCookie: Bool
    ) async throws -> UInt32 {
        let file = try await find(asked, volume, skipsCookie: skipsCookie)
        let id = FileID(volume: asked.volume, key: asked.key, cookie: file.cookie ?? asked.cookie)
        // A forwarded delete would also delete the chunks of a manifest.
        switch await coordinate(id, volume, mayForward: file.isKnown && !file.isManifest) {
        case .success(let size): return UInt32(clamping: size)
        case .failure(.local(.notFound)):
            // SeaweedFS clients send the batch to every replica; being second is no error
            throw notFound(id, isError: !skipsCookie && !file.isKnown)
        case .failure(.local(.cookieMismatch)):
            throw DeleteRefusal(status: 400, text: VolumeService.wrongCookie)
        case .failure(.holders(let text)) where text.contains(VolumeService.wrongCookie):
            // another replica has another file under this key
            throw DeleteRefusal(status: 400, text: VolumeService.wrongCookie)
        case .failure(.local(let error)): throw DeleteRefusal(status: 500, text: "\(error)")
        // filers retry errors that say "try again"
        case .failure(let error):
            throw DeleteRefusal(status: 500, text: "\(error); try again later")
        }
    }

    /// Deletes a file through the replica with the lowest address.
    ///
    /// Filers send a batch to all replicas at once. With one coordinator those deletes queue up; with
    /// several they would collide, back off and record hints.
    private func coordinate(
        _ id: FileID, _ volume: Volume, mayForward: Bool
    ) async -> Result<UInt64, ChangeError> {
        guard mayForward,
            case .success(let others) = await service.copies.holders.find(
                id.volume, copies: volume.replication.copies),
            let first = others.min(), first < service.copies.ownAddress
        else { return await service.deleteAnywhere(id) }
        let result = await service.delete(id, through: [first])
        // SeaweedFS does not replicate the delete of a file that it lacks
        guard case .failure(.local(.notFound)) = result,
            (try? await service.diskPool.run({ try volume.isLive(id.key) })) != false
        else { return result }
        return await service.deleteAnywhere(id)
    }

    /// Deletes a file of a volume that has one replica.
    private func deleteAlone(
        _ id: FileID, _ volume: Volume, skipsCookie: Bool
    ) async throws -> UInt32 {
        guard let cookie = try await find(id, volume, skipsCookie: skipsCookie).cookie else {
            throw notFound(id, isError: !skipsCookie)
        }
        // through the hint log, so that a move waits for it
        let turn = Turn()
        while !service.copies.hintLog.follow(id) {
            guard ContinuousClock.now < turn.until else {
                throw DeleteRefusal(status: 503, text: VolumeService.isBusy)
            }
            try await Task.sleep(for: turn.pause)
        }
        defer { service.copies.hintLog.unfollow(id) }
        switch await volume.deleteNeedle(id.key, cookie: cookie) {
        case .success(let size):
            service.copies.changedAlone(
                FileID(volume: id.volume, key: id.key, cookie: cookie), in: volume)
            return size
        case .failure(.notFound): throw DeleteRefusal(status: 304)
        case .failure(.cookieMismatch):
            throw DeleteRefusal(status: 400, text: VolumeService.wrongCookie)
        case .failure(let error): throw DeleteRefusal(status: 500, text: "\(error)")
        }
    }
}

extension Volume {
    /// Deletes a needle and waits until that is durable.
    fileprivate func deleteNeedle(
        _ key: NeedleKey, cookie: UInt32
    ) async -> Result<UInt32, NeedleError> {
        await withCheckedContinuation { continuation in
            delete(key, cookie: cookie) { continuation.resume(returning: $0) }
        }
    }
}
