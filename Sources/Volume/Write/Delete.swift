import HTTPServer
import Model
package import Needles
import Platform
import ReplicaControl
import Shards
import Replication
import Sockets

extension WriteHandler {
    /// Handles DELETE of a file.
    ///
    /// If the file is a chunk manifest (the list of a large file's chunks), the chunks are deleted
    /// too.
    func delete(_ request: HTTPRequest, _ exchange: Exchange, _ id: FileID) {
        guard let volume = store.volume(id.volume) else {
            return path.unconverted.host.volume(id.volume) == nil
                ? forwardDelete(request, exchange, id)
                : deleteInUnconvertedShards(request, exchange, id)
        }
        var mutation = Mutation(.delete, id, request, request.hasQuery ? request.query : nil)
        // After a failed upload, a SeaweedFS filer sends a `type=replicate` delete to one replica
        // only. Treat it as a client's delete, so that it reaches all members.
        if case .replica(version: nil) = mutation.origin, replicas.usesEpochs(volume) {
            mutation.origin = .client(hops: 0)
        }
        mutation.client = ChangeClient(exchange)
        let deleteFile = { @Sendable [self, mutation] in
            path.submit(mutation, to: volume, on: exchange.loop) {
                self.deleted(request, exchange, $0)
            }
        }
        let deleteWithChunks = { @Sendable [self, mutation] in
            _ = Task {
                let response = await self.deleteWithChunks(mutation, volume)
                exchange.hop {
                    switch response {
                    case .success(let outcome): self.deleted(request, exchange, outcome)
                    case .failure(let error):
                        self.respond(exchange, to: request, 500, error: error.description)
                    }
                }
            }
        }
        guard !mutation.keepsChunks else { return deleteFile() }
        // A stale replica may not know that the file is now a manifest, so take the path that
        // checks with the other members first.
        guard case .local = replicas.reads.standing(of: volume) else { return deleteWithChunks() }
        switch try? volume.readCached(id.key, cookie: id.cookie) {
        case .found(let needle)? where needle.isChunkManifest: deleteWithChunks()
        // An unreadable file can still be deleted.
        case .found?, .notFound?, nil: deleteFile()
        case .wouldBlock?:
            let look = { @Sendable in try volume.isChunkManifest(id.key, cookie: id.cookie) }
            exchange.loop.run(look, on: directories[volume].disk) { result in
                switch result {
                case .success(true): deleteWithChunks()
                case .failure(let error) where error.isTemporary:
                    self.deleted(request, exchange, .failure(.busy("\(error)")))
                case .success(false), .failure: deleteFile()
                }
            }
        }
    }

    /// Returns the file if it is a chunk manifest; for other files only the flags are read.
    ///
    /// A damaged manifest counts as none, so that it can be deleted. One whose shards do not
    /// respond is an error, because deleting it would orphan its chunks.
    static func manifest(_ id: FileID, _ volume: Volume) throws -> StoredNeedle? {
        do {
            guard try volume.isChunkManifest(id.key, cookie: id.cookie) else { return nil }
            return try volume.read(id.key, cookie: id.cookie)
        } catch {
            if error.lacksShards { throw error }
            return nil
        }
    }

    /// Deletes a file, and its chunks if it is a manifest.
    ///
    /// All members must first confirm that they would accept the delete. Otherwise the manifest
    /// could outlive its chunks, or a stale manifest could name chunks that are still in use.
    package func deleteWithChunks(
        _ mutation: Mutation, _ volume: Volume
    ) async -> Result<Mutation.Outcome, ChunkDeletionError> {
        let id = mutation.id
        var check = Mutation(.check, id)
        check.origin = mutation.origin
        switch await path.submit(check) {
        case .success: break
        case .failure(.notMember(_, let members)):
            return .success(await path.forwarder.forward(mutation, to: members))
        case .failure(let error): return .success(.failure(error))
        }
        guard store.volume(id.volume) === volume else {
            return .success(.failure(.busy("volume \(id.volume) was reopened, try again")))
        }
        let pool = directories.readers(of: id.volume)
        let manifest: StoredNeedle?
        do {
            manifest = try await pool.run { try WriteHandler.manifest(id, volume) }
        } catch {
            return .success(.failure(.busy("\(error)")))
        }
        guard !mutation.isAbandoned else { return .success(.failure(ChangeClient.refusal)) }
        guard let needle = manifest else { return .success(await path.submit(mutation)) }
        if mutation.conditions != nil { return await deleteBeforeChunks(mutation, needle, pool) }
        // The chunks go first, so that a repeated request finds those that a failure has left.
        let chunks = WritePathChunkDeleter(path: path)
        let deleted = await ManifestDeletion.run(needle, pool: pool, chunks: chunks)
        // Once the chunks are gone, delete the manifest even if the client has given up. `If-Match`
        // protects a file that the client has uploaded in its place meanwhile.
        var rest = mutation
        if rest.isAbandoned {
            rest.client = nil
            rest.conditions = ConditionalRequest()
            rest.conditions?.ifMatch = "\"\(PreparedUpload.eTag(needle.checksum))\""
        }
        switch deleted {
        case .failure(let error): return .failure(error)
        case .success(nil): return .success(await path.submit(rest))
        case .success(let size?):
            let outcome = await path.submit(rest)
            return .success(
                outcome.map { ChangeReceipt(deletedSize: $0.deletedSize == nil ? nil : size) })
        }
    }

    /// Deletes a manifest on a condition, and only then its chunks.
    ///
    /// A concurrent upload can still make the condition fail, and may list the same chunks.
    private func deleteBeforeChunks(
        _ mutation: Mutation, _ manifest: StoredNeedle, _ pool: WorkerPool
    ) async -> Result<Mutation.Outcome, ChunkDeletionError> {
        let id = mutation.id
        if let conditions = mutation.conditions, !conditions.allowChange(of: manifest) {
            return .success(.failure(.local(.conditionFailed(id.volume, id.key))))
        }
        let outcome = await path.submit(mutation)
        guard case .success(let receipt) = outcome else { return .success(outcome) }
        return await ManifestDeletion.run(
            manifest, pool: pool, chunks: WritePathChunkDeleter(path: path)
        )
        .map { .success(ChangeReceipt(deletedSize: $0 ?? receipt.deletedSize)) }
        .mapError { .orphaned(id, reason: $0.description) }
    }

    /// Responds with the deleted size, or with the error.
    func deleted(_ request: HTTPRequest, _ exchange: Exchange, _ outcome: Mutation.Outcome) {
        var size: UInt64?
        switch outcome {
        case .success(let receipt): size = receipt.deletedSize
        case .failure(.local(.noVolume)): break
        case .failure(let error): return refuseDelete(request, exchange, error)
        }
        if size != nil { counters.count(counters.deletes) }
        var json = JSONWriter(pretty: request.wantsPretty)
        json.object { $0.field("size", size ?? 0) }
        respond(exchange, to: request, size == nil ? 404 : 202, json: json)
    }

    private func refuseDelete(_ request: HTTPRequest, _ exchange: Exchange, _ error: ChangeError) {
        switch error {
        case .local(.cookieMismatch):
            respond(exchange, to: request, 400, error: LegacyError.wrongCookie)
        case .local(.conditionFailed): respond(exchange, to: request, 412, error: error.description)
        case .superseded(let newest): refuseSuperseded(exchange, to: request, newest)
        case .local(.overloaded), .local(.moving), .overloaded, .busy, .notMember:
            respond(exchange, to: request, 503, error: error.description, retryAfter: 1)
        case .forwarded(_, let response): relay(response, exchange, request)
        case .local, .replicas, .wrongEpoch, .refused, .indeterminate:
            counters.count(counters.failures)
            respond(exchange, to: request, 500, error: "Deletion Failed: \(error)")
        }
    }

}
