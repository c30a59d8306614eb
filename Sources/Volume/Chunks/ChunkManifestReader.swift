internal import Bytes
internal import Model
internal import Needles
internal import Platform
import Replication
internal import Sockets

/// A chunk could not be read.
struct ChunkError: Error, Equatable, CustomStringConvertible {
    /// The status with which a server answered, or would answer, a request for the chunk.
    let status: Int
    /// Which chunk.
    let fileID: FileID
    /// What was wrong; empty when the status says it.
    var reason = ""

    /// The text that clients get.
    var description: String {
        "Read chunk needle error: [\(status)] \(fileID)" + (reason.isEmpty ? "" : ": \(reason)")
    }
}

/// Finds the chunks of large files.
///
/// Called on the event loop, on which `then` is called once, perhaps before the call returns.
protocol ChunkFetcher: Sendable {
    /// Prepares to read a chunk, its content unpacked.
    ///
    /// Fails with `ChunkError`.
    func open(
        _ chunk: FileID, on loop: Loop,
        then: @escaping (Result<any ContentReader, any Error>) -> Void)
    /// Finds the first of some chunks that is gone or that no server can serve; `nil` when none is.
    ///
    /// Asked before an answer begins. Looks at a bounded number of them.
    func firstMissing(of chunks: [FileID], on loop: Loop, then: @escaping (ChunkError?) -> Void)
}

/// Reads chunks from the volumes of this server and asks another fetcher for the rest.
struct LocalChunkFetcher: ChunkFetcher {
    private let store: VolumeStore
    private let replicas: ReplicaHost
    private let directories: Directories
    private let remote: PeerReader?

    /// A fetcher; without `remote`, chunks of volumes that are not here are not found.
    init(
        store: VolumeStore, replicas: ReplicaHost, directories: Directories,
        remote: PeerReader?
    ) {
        self.store = store
        self.replicas = replicas
        self.directories = directories
        self.remote = remote
    }

    func open(
        _ chunk: FileID, on loop: Loop,
        then: @escaping (Result<any ContentReader, any Error>) -> Void
    ) {
        guard let volume = store.volume(chunk.volume) else {
            guard let remote else { return then(.failure(absence(of: chunk))) }
            return remote.open(chunk, on: loop, then: then)
        }
        let unconfirmed: ChunkOpener = { open(chunk, in: volume, isConfirmed: false, loop, $0) }
        replicas.withReadRule(of: volume, on: loop) { rule in
            switch rule {
            case .local: open(chunk, in: volume, isConfirmed: true, loop, then)
            case .unconfirmed, .pending: unconfirmed(then)
            case .remembered(let members):
                guard let remote else { return unconfirmed(then) }
                then(
                    .success(remote.reader(of: chunk, at: members, on: loop, fallback: unconfirmed))
                )
            case .witnesses(let witnesses, let isMember):
                guard let remote else { return then(.failure(LocalChunkFetcher.stale(chunk))) }
                guard !witnesses.isEmpty else { return remote.open(chunk, on: loop, then: then) }
                let fallback = isMember ? unconfirmed : nil
                then(
                    .success(remote.reader(of: chunk, at: witnesses, on: loop, fallback: fallback)))
            }
        }
    }

    private static func stale(_ chunk: FileID) -> ChunkError {
        ChunkError(status: 503, fileID: chunk, reason: "its replica here may be stale, try again")
    }

    private func open(
        _ chunk: FileID, in volume: Volume, isConfirmed: Bool, _ loop: Loop,
        _ then: @escaping (Result<any ContentReader, any Error>) -> Void
    ) {
        let pool = directories[volume].disk
        loop.run({ try Self.find(chunk, in: volume) }, on: pool) { result in
            switch result {
            case .success((let body, isGzip: true)):
                then(.success(InflateReader(body, pool: pool, on: loop)))
            case .success((let body, isGzip: false)):
                then(.success(StoredReader(body, pool: pool, on: loop)))
            case .failure(let error):
                let isMissing = (error as? ChunkError)?.status == 404
                if isMissing, !isConfirmed { return then(.failure(LocalChunkFetcher.stale(chunk))) }
                if let remote, let members = replicas.members(of: volume) {
                    guard !isMissing, !members.isEmpty else { return then(.failure(error)) }
                    return then(.success(remote.reader(of: chunk, at: members, on: loop)))
                }
                // Another replica may have a copy that is whole.
                guard let remote, volume.replication.copies > 1 else {
                    return then(.failure(error))
                }
                remote.open(chunk, on: loop) { then($0.mapError { _ in error }) }
            }
        }
    }

    /// Chunks here that are looked up before an answer; each costs a look into the index.
    static let checkLimit = 10_000
    /// Bytes after which no further chunk is verified before an answer; each delays its first byte.
    static let verifiedBytes: UInt64 = 16 << 20

    /// What the look at the chunks of a file has found so far.
    private struct Findings {
        var missing: ChunkError?
        var damaged: ChunkError?
        var elsewhere: [FileID] = []
        var verifiedBytes: UInt64 = 0
    }

    func firstMissing(of chunks: [FileID], on loop: Loop, then: @escaping (ChunkError?) -> Void) {
        look(
            at: chunks.prefix(LocalChunkFetcher.checkLimit), after: Findings(), on: loop, then: then
        )
    }

    /// Looks at the next chunks that lie in one directory, on a thread of that directory.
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
            // a look-up that fails says nothing; the read itself will
            look(
                at: chunks.dropFirst(run.count), after: (try? result.get()) ?? found, on: loop,
                then: then)
        }
    }

    /// Looks chunks up, and verifies the first ones that only this server can serve.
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
            guard let volume = store.volume(chunk.volume),
                remote == nil || volume.replication.copies == 1,
                replicas.readRule(of: volume) == .local
            else { continue }
            do throws(ChunkError) {
                found.verifiedBytes += try Self.find(chunk, in: volume).body.length
            } catch {
                found.damaged = error
            }
        }
        return found
    }

    /// Whether a chunk is here; `nil` when another server may have it.
    private func isHere(_ chunk: FileID) -> Bool? {
        switch store.lookup(chunk.volume) {
        case .absent, .outOfReach: return nil
        // what cannot be looked up is found out when it is read
        case .opening, .failed: return true
        case .open(let volume):
            switch replicas.readRule(of: volume) {
            case .local: break
            case .witnesses(_, isMember: false): return nil
            // the read finds out, with or without a witness
            case .witnesses, .remembered, .unconfirmed, .pending: return true
            }
            if volume.mayBeOutdated(chunk.key) || (try? volume.isLive(chunk.key)) ?? true {
                return true
            }
            let mayBeElsewhere =
                volume.replication.copies > 1 && replicas.members(of: volume) == nil
            return remote != nil && mayBeElsewhere ? nil : false
        }
    }

    /// Why a chunk's volume does not serve.
    ///
    /// Only one that is not here at all makes the chunk missing.
    private func absence(of chunk: FileID) -> ChunkError {
        switch store.lookup(chunk.volume) {
        case .absent: ChunkError(status: 404, fileID: chunk)
        case .open, .opening:
            ChunkError(status: 503, fileID: chunk, reason: "its volume is loading, try again")
        case .failed(let reason), .outOfReach(let reason):
            ChunkError(status: 500, fileID: chunk, reason: "its volume is unavailable: \(reason)")
        }
    }

    /// Where the content of a chunk is, and whether it is packed.
    private static func find(
        _ chunk: FileID, in volume: Volume
    ) throws(ChunkError) -> (body: StoredNeedle.Body, isGzip: Bool) {
        guard !volume.mayBeOutdated(chunk.key) else {
            throw ChunkError(status: 500, fileID: chunk, reason: volume.gapRefusal)
        }
        do {
            guard let needle = try volume.read(chunk.key, cookie: chunk.cookie) else {
                throw ChunkError(status: 404, fileID: chunk)
            }
            // A manifest is not followed into another: nobody writes them, and a circle of them has
            // no end.
            guard !needle.isChunkManifest else {
                throw ChunkError(
                    status: 500, fileID: chunk, reason: "nested chunk manifests are not supported")
            }
            return (needle.body, try needle.holdsGzip())
        } catch let error as ChunkError {
            throw error
        } catch {
            throw ChunkError(status: 500, fileID: chunk, reason: "\(error)")
        }
    }
}

/// Reads a file that is stored as chunks; one chunk is open at a time.
final class ChunkManifestReader: ContentReader {
    private let manifest: ChunkManifest
    private let fetcher: any ChunkFetcher
    private let loop: Loop
    private var open: (index: Int, reader: any ContentReader)?

    /// A reader of the file that a manifest describes.
    init(_ manifest: ChunkManifest, fetcher: any ChunkFetcher, on loop: Loop) {
        self.manifest = manifest
        self.fetcher = fetcher
        self.loop = loop
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        let index = manifest.index(endingAfter: offset)
        guard index < manifest.chunks.count else {
            return then(.failure(ContentEndedEarly(offset: offset)))
        }
        let chunk = manifest.chunks[index]
        if offset < chunk.offset {
            let gap = Int(min(chunk.offset - offset, UInt64(count)))
            return then(.success(ByteBuffer(repeating: 0, count: gap)))
        }
        let part = Int(min(chunk.end - offset, UInt64(count)))
        if let open, open.index == index {
            return read(chunk, open.reader, at: offset, count: part, then)
        }
        open = nil
        fetcher.open(chunk.fileID, on: loop) { [self] result in
            switch result {
            case .success(let reader):
                open = (index, reader)
                read(chunk, reader, at: offset, count: part, then)
            case .failure(let error): then(.failure(error))
            }
        }
    }

    private func read(
        _ chunk: ChunkManifest.Chunk, _ reader: any ContentReader, at offset: UInt64, count: Int,
        _ then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        reader.read(at: offset - chunk.offset, count: count) { result in
            then(
                result.mapError { error in
                    error as? ChunkError
                        ?? ChunkError(status: 500, fileID: chunk.fileID, reason: "\(error)")
                })
        }
    }
}

extension ChunkManifest {
    /// The chunks that parts of the whole touch, in order, none twice.
    func chunks(in ranges: [ByteRange]) -> [FileID] {
        var taken = Set<Int>()
        for range in ranges where range.length > 0 {
            var index = index(endingAfter: range.start)
            while index < chunks.count, chunks[index].offset < range.start + range.length {
                taken.insert(index)
                index += 1
            }
        }
        return taken.sorted().map { chunks[$0].fileID }
    }
}
