import Access
import HTTPServer
import Model
package import Needles
package import Platform
import ReplicaControl
package import Shards
import Replication
import Sockets

/// Connects the reads and deletes of clients to the shards that SeaweedFS wrote.
package final class UnconvertedService: Sendable {
    package let host: UnconvertedHost
    /// The threads that wait for other holders, which are never those that answer them.
    package let pool: WorkerPool
    private let directories: Directories
    private let locationCache: LocationCache
    private let site: SiteGate

    init(
        _ host: UnconvertedHost, directories: Directories, locationCache: LocationCache,
        site: SiteGate
    ) {
        self.site = site
        self.host = host
        self.directories = directories
        self.locationCache = locationCache
        pool = directories.store.baseReaders
        host.onRemoval { locationCache.forget($0, hasLeft: true) }
    }

    /// Finds the shards on disk, which must precede the first heartbeat.
    func start(_ configuration: StoreConfiguration) async {
        let store = directories.store
        let usable = configuration.directories.enumerated().filter { number, _ in
            !store.directoryIDs[number].isEmpty && directories.all[number].stall == nil
        }
        let places = usable.map { number, place in
            UnconvertedDirectory(
                number: number, path: place.path, indexPath: place.indexPath,
                diskType: place.diskType, disk: store.monitoredDisk(ofDirectory: number))
        }
        await unlessStalled(usable.map { directories.all[$0.offset] }) { [self] in
            try? await directories.shared.run { self.host.open(places) }
        }
        // Without the width, a converted volume gets no `.idx`, which SeaweedFS 4.18 needs to start.
        if let width = host.offsetWidth { store.tell(width) }
    }

    /// Starts the periodic upkeep of the shards, if there are any.
    func tick(trusting second: UInt64) {
        guard !host.entries.isEmpty else { return }
        directories.shared.schedule { [host] refusal in
            if refusal == nil { host.tick(trusting: second) }
        }
    }

    /// Returns whether a request failed because the volume has left these shards.
    private func hasLeft(_ id: VolumeID, after error: any Error) -> Bool {
        guard (error as? StepError)?.kind == .stale || host.volume(id) == nil else { return false }
        locationCache.forget(id, hasLeft: true)
        return true
    }

    /// Responds to a read; called on the request's event loop.
    func read(_ job: ReadJob, from volume: OpenUnconvertedVolume) {
        let id = job.fileID
        job.exchange.loop.run({ try volume.read(id.key, cookie: id.cookie) }, on: pool) {
            [self] result in
            switch result {
            case .success(let needle?): job.respond(needle)
            case .success(nil): job.send(.failure(404))
            case .failure(let error) where hasLeft(id.volume, after: error):
                guard directories.store.volume(id.volume) != nil else {
                    return RemoteRead.serve(
                        job.request, job.exchange, fileID: id, context: job.context)
                }
                ReadPath.serve(
                    job.request, job.exchange, fileID: id, urlName: job.ask.name,
                    context: job.context)
            case .failure(let error): askOtherHolders(job, after: error)
            }
        }
    }

    private func askOtherHolders(_ job: ReadJob, after error: any Error) {
        var response = ReadResponse.failure(500)
        if (error as? StepError)?.kind == .failed {
            job.context.failures.report(job.fileID, error)
        } else {
            job.context.failures.noteUnavailable()
            response.become(
                503,
                message: job.context.access.visibleText(
                    "\(error)\n", for: job.request, job.exchange))
            response.extras = ReadResponse.unavailable.extras
        }
        guard !job.request.isFromServer, let forwarder = job.context.forwarder else {
            return job.send(response)
        }
        // Every holder reads the same shards, so one more attempt rules out a local cause.
        locationCache.find(job.fileID.volume, copies: 1, on: job.exchange.loop) { result in
            let others = ((try? result.get()) ?? []).shuffled().prefix(1)
            forwarder.forward(job, to: Array(others)) { _ in job.send(response) }
        }
    }

    /// Deletes a file on every holder; returns `nil` unless the local shards serve its volume.
    ///
    /// If the file is a chunk manifest, `beforeManifest` is called first. It may throw to keep the
    /// file, or return the size to report.
    package func delete(
        _ mutation: Mutation, skipsCookie: Bool = false,
        beforeManifest: (StoredNeedle) async throws -> UInt64?
    ) async rethrows -> Mutation.Outcome? {
        let id = mutation.id
        guard case .delete = mutation.kind, let volume = host.volume(id.volume) else { return nil }
        if let reason = site.refusal() {
            return .failure(.local(.readOnly(id.volume, reason: reason)))
        }
        let deletion: UnconvertedDeletion
        do {
            deletion = try await pool.run { try volume.prepareDelete(id.key) }
        } catch {
            return hasLeft(id.volume, after: error) ? nil : .failure(failure(error))
        }
        let isRight = deletion.needle?.accepts(id.cookie) ?? (deletion.cookie == id.cookie)
        guard isRight || skipsCookie || deletion.cookie == nil else {
            return .failure(.local(.cookieMismatch(id.volume, id.key, id.cookie)))
        }
        if let conditions = mutation.conditions, !conditions.allowChange(of: deletion.needle) {
            return .failure(.local(.conditionFailed(id.volume, id.key)))
        }
        var size = deletion.cookie.map { _ in deletion.size }
        if let needle = deletion.needle, needle.isChunkManifest {
            size = try await beforeManifest(needle) ?? size
        }
        do {
            try await pool.run { try volume.delete(deletion) }
            return .success(ChangeReceipt(deletedSize: size))
        } catch {
            return .failure(failure(error))
        }
    }

    private func failure(_ error: any Error) -> ChangeError {
        (error as? StepError)?.kind == .failed ? .replicas("\(error)") : .busy("\(error)")
    }
}

extension WriteHandler {
    /// Handles DELETE of a file in SeaweedFS's shards, and of its chunks if it is a manifest.
    func deleteInUnconvertedShards(_ request: HTTPRequest, _ exchange: Exchange, _ id: FileID) {
        let mutation = Mutation(.delete, id, request, request.hasQuery ? request.query : nil)
        Task {
            do {
                let outcome = try await path.unconverted.delete(mutation) { manifest in
                    mutation.keepsChunks
                        ? nil : try await path.deleteChunks(ofUnconverted: manifest)
                }
                exchange.hop {
                    guard let outcome else { return self.forwardDelete(request, exchange, id) }
                    self.deleted(request, exchange, outcome)
                }
            } catch {
                exchange.hop { self.respond(exchange, to: request, 500, error: "\(error)") }
            }
        }
    }
}
