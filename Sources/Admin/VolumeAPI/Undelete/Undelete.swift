import HTTPClient
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Volume

/// Restores a deleted file by uploading its last stored version again, unless the id is in use.
///
/// For a manifest, the list of a large file's chunks, the chunks are restored too.
struct Undelete: Sendable {
    /// The result of an undelete or its dry run.
    struct Outcome: Sendable, Decodable {
        enum Status: String, Sendable, Decodable {
            /// The file is deleted and can be restored; returned only by a dry run.
            case deleted
            case restored
            /// A live file has this id, and was left unchanged.
            case exists
        }

        var status: Status
        /// The stored size of the file's data, in bytes.
        var size: UInt64
        /// When this version was written on the responding replica, in Unix nanoseconds.
        var appendedAt: UInt64
        /// The number of chunks that were restored, or would be.
        var chunks = 0
    }

    struct Failure: Error, Sendable {
        let status: Int
        let text: String
    }

    /// The maximum number of chunks that are restored concurrently.
    private static let width = 8

    let service: VolumeService
    let id: FileID
    var isDryRun = false
    /// Whether to use the local replica's record without consulting other replicas.
    var isLocal = false
    var restoresChunks = true
    /// Whether a dry run fails if the volume is not writable.
    ///
    /// This is off in the dry runs that only find the replica with the file's latest version.
    var checksWrites = true

    func run() async throws(Failure) -> Outcome {
        guard !isLocal, case let peers = try await peers(), !peers.isEmpty else {
            return try await runHere()
        }
        var probe = self
        var final = self
        probe.isDryRun = true
        probe.isLocal = true
        probe.restoresChunks = false
        final.isLocal = true
        probe.checksWrites = false
        // Probe every replica, because one that was offline may have an older version or none.
        var best: (server: String?, outcome: Outcome)?
        var failure: Failure?
        for server in (service.store.volume(id.volume) == nil ? [] : [String?.none]) + peers {
            do throws(Failure) {
                let outcome = try await probe.run(on: server)
                if best.map({ outcome.rank > $0.outcome.rank }) ?? true { best = (server, outcome) }
            } catch {
                if failure == nil || failure?.status == 404 { failure = error }
            }
        }
        guard let best else { throw failure ?? unknown }
        return try await final.run(on: best.server)
    }

    private func run(on server: String?) async throws(Failure) -> Outcome {
        guard let server else { return try await runHere() }
        return try await send(to: server)
    }

    /// The other servers that have the volume.
    private func peers() async throws(Failure) -> [String] {
        let volume = service.store.volume(id.volume)
        if let volume {
            if service.replicas.phase(of: volume) == .single { return [] }
            if let members = service.replicas.members(of: volume) { return members }
        }
        guard service.master != nil else { return [] }
        switch await service.locationCache.find(id.volume, copies: 1) {
        case .success(let servers): return servers.filter { $0 != service.url }
        case .failure(let error):
            if await service.locationCache.isUnknown(id.volume) { return [] }
            throw Failure(status: 503, text: error.message(for: id.volume, copies: 1))
        }
    }

    private var unknown: Failure {
        Failure(
            status: 404,
            text:
                "file \(id) cannot be restored: it never existed, has expired, or a vacuum has removed it"
        )
    }

    private func runHere() async throws(Failure) -> Outcome {
        guard let volume = service.store.volume(id.volume) else {
            throw Failure(service.writePath.forwarder.absence(of: id.volume))
        }
        if let error = await service.writePath.awaitCurrent(id, in: volume) { throw Failure(error) }
        var found = try await onDisk {
            try volume.lastVersion(id.key, cookie: id.cookie, extent: .wholeUnlessTiered)
        }
        if let (needle, isDeleted) = found, !needle.hasContent,
            needle.isChunkManifest || (isDeleted && !isDryRun)
        {
            found = try await onDisk { try volume.lastVersion(id.key, cookie: id.cookie) }
        }
        guard let (needle, isDeleted) = found else { throw unknown }
        var outcome = Outcome(
            status: isDeleted ? .deleted : .exists, size: needle.length,
            appendedAt: needle.appendedAtNanoseconds)
        // Restore chunks even for a live manifest: a partly failed delete may have removed some.
        if needle.isChunkManifest, restoresChunks {
            outcome.chunks = try await restoreChunks(of: needle)
        }
        if isDeleted, isDryRun, checksWrites { try await checkWritable(volume) }
        guard isDeleted, !isDryRun else { return outcome }
        var mutation = Mutation(
            .put(try await onDisk { try volume.content(restoring: needle) }), id)
        mutation.conditions = ConditionalRequest()
        mutation.conditions?.ifNoneMatch = "*"
        switch await service.writePath.submit(mutation) {
        case .success: outcome.status = .restored
        case .failure(.local(.conditionFailed)): outcome.status = .exists
        case .failure(.forwarded(_, let response)) where response.status == 412:
            outcome.status = .exists
        case .failure(let error): throw Failure(error)
        }
        return outcome
    }

    /// Checks, without writing anything, that the volume would accept a write, and throws if not.
    private func checkWritable(_ volume: Volume) async throws(Failure) {
        if let reason = volume.readOnlyReason {
            throw Failure(.local(.readOnly(id.volume, reason: reason)))
        }
        if case .failure(let error) = await service.writePath.submit(Mutation(.check, id)) {
            throw Failure(error)
        }
    }

    /// Restores the deleted chunks of a manifest, and returns their number.
    ///
    /// All chunks get a dry run first. If any dry run fails, no chunk is restored.
    private func restoreChunks(of manifest: StoredNeedle) async throws(Failure) -> Int {
        let ids = try await onDisk { try manifest.listedChunks()?.chunks ?? [] }
        let deleted = try await undelete(chunks: ids, isDryRun: true)
        if !isDryRun { _ = try await undelete(chunks: deleted, isDryRun: false) }
        return deleted.count
    }

    /// Undeletes chunks until the first failure, and returns the ids of those that had been
    /// deleted.
    private func undelete(chunks: [FileID], isDryRun: Bool) async throws(Failure) -> [FileID] {
        var deleted = [FileID]()
        try await Window.run(chunks, width: Undelete.width) {
            (chunk: FileID) throws(Failure) -> FileID? in
            let part = Undelete(
                service: service, id: chunk, isDryRun: isDryRun, restoresChunks: false)
            do throws(Failure) {
                return try await part.run().status == .exists ? nil : chunk
            } catch {
                throw Failure(status: error.status, text: "chunk \(chunk) of \(id): \(error.text)")
            }
        } deliver: { chunk in
            if let chunk { deleted.append(chunk) }
        }
        return deleted
    }

    private func onDisk<R: Sendable>(_ work: @escaping @Sendable () throws -> R)
        async throws(Failure) -> R
    {
        do {
            return try await service.directories.readers(of: id.volume).run(work)
        } catch {
            throw Failure(
                status: error.isTemporary ? 503 : 500,
                text: "file \(id) cannot be restored from \(service.url): \(error)")
        }
    }
}

extension Undelete.Outcome {
    /// The order of preference among replicas: a live file first, then the latest version.
    fileprivate var rank: (Int, UInt64) { (status == .exists ? 1 : 0, appendedAt) }
}

extension Undelete.Failure {
    fileprivate init(_ error: ChangeError) {
        let status =
            switch error {
            case .local(.noVolume): 404
            case .local(.overloaded), .local(.moving), .busy, .notMember: 503
            default: 500
            }
        var text = error.description
        // The usual remedy for a full disk would destroy the file.
        if case .local(.readOnly(let id, _)) = error {
            text += "; do not vacuum volume \(id), which would remove the file for good"
        }
        self.init(status: status, text: text)
    }
}
