import Bytes
import Model
import Needles
import Platform
import Shards
import Replication
import Sockets

/// Reads chunks from the volumes of this server and asks another fetcher for the rest.
struct LocalChunkFetcher: ChunkFetcher {
    private let store: VolumeStore
    private let replicas: ReplicaHost
    private let directories: Directories
    private let unconverted: UnconvertedService
    private var remote: PeerReader?
    private var includesDeleted = false

    /// Creates a fetcher; without `remote`, only local chunks are found.
    init(
        store: VolumeStore, replicas: ReplicaHost, directories: Directories,
        unconverted: UnconvertedService, remote: PeerReader?
    ) {
        self.store = store
        self.replicas = replicas
        self.directories = directories
        self.unconverted = unconverted
        self.remote = remote
    }

    /// How much of each chunk is verified before any of it is sent.
    var extent = ReadExtent.whole

    /// The same fetcher, which also finds deleted chunks that have not been vacuumed.
    var includingDeleted: LocalChunkFetcher {
        var fetcher = self
        fetcher.includesDeleted = true
        fetcher.remote?.includesDeleted = true
        return fetcher
    }

    func open(_ chunk: FileID, on loop: Loop, then: @escaping ChunkCompletion) {
        guard let volume = store.volume(chunk.volume) else {
            if let shards = unconverted.host.volume(chunk.volume) {
                return open(chunk, in: shards, loop, then)
            }
            guard let remote else { return then(.failure(absence(of: chunk))) }
            return remote.open(chunk, on: loop, then: then)
        }
        // Any writer can upload a manifest, and must not read a bucket through it.
        guard volume.bucket == nil else {
            return then(.failure(ChunkError(status: 404, fileID: chunk)))
        }
        replicas.withReadRule(of: volume, on: loop) { rule in
            perform(.first(under: rule, mayForward: mayForward), for: chunk, in: volume, loop, then)
        }
    }

    private var mayForward: Bool { remote != nil }

    /// Carries out a step of a chunk's read; `localError` is that of an earlier local attempt.
    private func perform(
        _ step: ReadStep, for chunk: FileID, in volume: Volume, localError: (any Error)? = nil,
        _ loop: Loop, _ then: @escaping ChunkCompletion
    ) {
        switch step {
        case .readLocally(let isConfirmed):
            open(chunk, in: volume, isConfirmed: isConfirmed, loop, then)
        case .ask(let detour):
            let goOn: RemoteChunk.Fallback = { misses, then in
                let next = ReadStep.after(misses, from: detour)
                perform(next, for: chunk, in: volume, localError: localError, loop, then)
            }
            guard let remote else { return goOn(ReadMisses(), then) }
            remote.locate(detour.peers, of: volume.id, on: loop) { peers in
                let servers = ChunkServers(
                    peers, for: chunk, remote, on: loop, skipsSlowPeers: detour.skipsSlowPeers)
                then(.success(RemoteChunk(servers, fallback: goOn)))
            }
        case .notFound: then(.failure(ChunkError(status: 404, fileID: chunk)))
        case .failed: then(.failure(localError ?? ChunkError(status: 500, fileID: chunk)))
        case .unavailable:
            let reason = "its replica here may be stale, try again"
            then(.failure(ChunkError(status: 503, fileID: chunk, reason: reason)))
        }
    }

    private func open(
        _ chunk: FileID, in shards: OpenUnconvertedVolume, _ loop: Loop,
        _ then: @escaping ChunkCompletion
    ) {
        let pool = unconverted.pool
        let find = { @Sendable in
            try Self.find(chunk) { try shards.read(chunk.key, cookie: chunk.cookie) }
        }
        loop.run(find, on: pool) { result in
            switch result {
            case .success((let body, isGzip: true)):
                then(.success(InflateReader(body, pool: pool, on: loop)))
            case .success((let body, isGzip: false)):
                then(.success(StoredReader(body, pool: pool, on: loop)))
            case .failure(let error):
                guard let remote, (error as? ChunkError)?.status != 404 else {
                    return then(.failure(error))
                }
                remote.open(chunk, on: loop) { then($0.mapError { _ in error }) }
            }
        }
    }

    private func open(
        _ chunk: FileID, in volume: Volume, isConfirmed: Bool, _ loop: Loop,
        _ then: @escaping ChunkCompletion
    ) {
        let pool = directories[volume].readers(of: volume)
        loop.run({ try find(chunk, in: volume) }, on: pool) { result in
            switch result {
            case .success((let body, isGzip: true)):
                then(.success(InflateReader(body, pool: pool, on: loop)))
            case .success((let body, isGzip: false)):
                then(.success(StoredReader(body, pool: pool, on: loop)))
            case .failure(let error as ChunkError) where error.status == 404:
                let next = replicas.reads.step(
                    afterMissing: chunk.key, in: volume, isConfirmed: isConfirmed,
                    mayForward: mayForward)
                perform(next, for: chunk, in: volume, loop, then)
            case .failure(let error):
                let next = replicas.reads.step(afterErrorIn: volume, mayForward: mayForward)
                perform(next, for: chunk, in: volume, localError: error, loop, then)
            }
        }
    }

    /// The maximum number of chunks that are looked up in the index before a response starts.
    static let checkLimit = 10_000
    /// The number of bytes after which checksum verification stops, so that the response does not
    /// start too late.
    static let verifiedBytes: UInt64 = 16 << 20

    /// The accumulated results of checking a file's chunks.
    private struct Findings {
        var missing: ChunkError?
        var damaged: ChunkError?
        var elsewhere: [FileID] = []
        var verifiedBytes: UInt64 = 0
    }

    func firstMissing(of chunks: [FileID], on loop: Loop, then: @escaping (ChunkError?) -> Void) {
        // The indexes and the cache of remote chunks tell only which chunks are live.
        guard !includesDeleted else { return then(nil) }
        look(
            at: chunks.prefix(LocalChunkFetcher.checkLimit), after: Findings(), on: loop, then: then
        )
    }

    /// Checks `chunks`, adds the results to `found`, and calls `then` with the first error or
    /// `nil`.
    ///
    /// Consecutive chunks in the same data directory are checked together, on that directory's
    /// threads. Chunks on other servers are checked last.
    private func look(
        at chunks: ArraySlice<FileID>, after found: Findings, on loop: Loop,
        then: @escaping (ChunkError?) -> Void
    ) {
        guard found.missing == nil, !chunks.isEmpty else {
            if let error = found.missing ?? found.damaged { return then(error) }
            guard let first = found.elsewhere.first else { return then(nil) }
            guard let remote else { return then(ChunkError(status: 404, fileID: first)) }
            return remote.firstMissing(of: found.elsewhere, on: loop, then: then)
        }
        let directory = chunks.lazy.compactMap { store.directory(of: $0.volume) }.first
        let run = chunks.prefix { (store.directory(of: $0.volume) ?? directory) == directory }
        let pool = directory.map { directories.all[$0].disk } ?? directories.shared
        loop.run({ check(run, after: found) }, on: pool) { result in
            // A failed check is inconclusive; the read itself will report any error.
            look(
                at: chunks.dropFirst(run.count), after: (try? result.get()) ?? found, on: loop,
                then: then)
        }
    }

    /// Looks up `chunks` in the local indexes, and returns `before` with the results added.
    ///
    /// A chunk that cannot be read from another replica also has its checksum verified, until
    /// `verifiedBytes` is reached. Thin replicas are left out: these threads must not wait for shards.
    private func check(_ chunks: ArraySlice<FileID>, after before: Findings) -> Findings {
        var found = before
        for chunk in chunks where found.missing == nil {
            switch isHere(chunk) {
            case true?: continue
            case false?: found.missing = ChunkError(status: 404, fileID: chunk)
            case nil: found.elsewhere.append(chunk)
            }
        }
        for chunk in chunks
        where found.missing == nil && found.damaged == nil
            && found.verifiedBytes < LocalChunkFetcher.verifiedBytes
        {
            guard let volume = store.volume(chunk.volume), volume.base == nil,
                remote == nil || volume.replication.copies == 1,
                replicas.reads.rule(of: volume) == .local
            else { continue }
            do throws(ChunkError) {
                found.verifiedBytes += try find(chunk, in: volume).body.length
            } catch {
                found.damaged = error
            }
        }
        return found
    }

    /// Returns `false` if a chunk is known to be missing, and `nil` if another server must be
    /// asked.
    ///
    /// Returns `true` if the chunk exists locally, or if only the actual read can tell.
    private func isHere(_ chunk: FileID) -> Bool? {
        switch store.lookup(chunk.volume) {
        case .absent, .outOfReach:
            return (try? unconverted.host.volume(chunk.volume)?.lists(chunk.key)) == true
                ? true : nil
        // The index is unavailable, so leave any error to the read.
        case .opening, .failed: return true
        case .open(let volume):
            // If the replica may be stale, leave the decision to the read.
            guard replicas.reads.rule(of: volume) == .local else { return true }
            if (try? volume.isLive(chunk.key)) ?? true {
                return true
            }
            let next = replicas.reads.step(
                afterMissing: chunk.key, in: volume, isConfirmed: true, mayForward: mayForward)
            return next == .notFound ? false : nil
        }
    }

    /// Returns the error for a chunk whose volume is not open; only an absent volume yields 404.
    private func absence(of chunk: FileID) -> ChunkError {
        switch store.lookup(chunk.volume) {
        case .absent: ChunkError(status: 404, fileID: chunk)
        case .open, .opening:
            ChunkError(status: 503, fileID: chunk, reason: "its volume is loading, try again")
        case .failed(let reason), .outOfReach(let reason):
            ChunkError(status: 500, fileID: chunk, reason: "its volume is unavailable: \(reason)")
        }
    }

    /// Returns a chunk's stored body, and whether it is gzip-compressed.
    private func find(
        _ chunk: FileID, in volume: Volume
    ) throws(ChunkError) -> (body: StoredNeedle.Body, isGzip: Bool) {
        // A paused download keeps its chunk open, so a large one must not be in memory.
        try Self.find(chunk) {
            try volume.read(
                chunk.key, cookie: chunk.cookie, includeDeleted: includesDeleted, streamsBase: true,
                extent: extent)
        }
    }

    private static func find(
        _ chunk: FileID, _ read: () throws -> StoredNeedle?
    ) throws(ChunkError) -> (body: StoredNeedle.Body, isGzip: Bool) {
        do {
            guard let needle = try read() else {
                throw ChunkError(status: 404, fileID: chunk)
            }
            // Reject nested manifests: clients do not write them, and they could form a cycle.
            guard !needle.isChunkManifest else {
                throw ChunkError(
                    status: 500, fileID: chunk, reason: "nested chunk manifests are not supported")
            }
            return (needle.body, try needle.holdsGzip())
        } catch let error as ChunkError {
            throw error
        } catch {
            throw ChunkError(
                status: error.lacksShards ? 503 : 500, fileID: chunk, reason: "\(error)")
        }
    }
}
