import HTTPClient
import Model
import Replication
import Sockets
import Locks

extension PeerReader {
    /// The maximum number of remote chunks whose existence is checked before a chunked file is
    /// served.
    static let checkLimit = 256
    /// The maximum number of concurrent checks.
    static let checkWidth = 8

    func firstMissing(of chunks: [FileID], on loop: Loop, then: @escaping (ChunkError?) -> Void) {
        let unknown = seen.unknown(of: chunks.prefix(PeerReader.checkLimit))
        RemoteChunkCheck(self, unknown, on: loop, then).begin()
    }
}

/// Checks with concurrent HEAD requests that remote chunks exist; confined to its event loop.
private final class RemoteChunkCheck {
    private let reader: PeerReader
    private let loop: Loop
    private let then: (ChunkError?) -> Void
    private var waiting: ArraySlice<FileID>
    private var running = 0
    private var isOver = false

    init(
        _ reader: PeerReader, _ chunks: [FileID], on loop: Loop,
        _ then: @escaping (ChunkError?) -> Void
    ) {
        self.reader = reader
        self.loop = loop
        self.then = then
        waiting = chunks[...]
    }

    func begin() {
        for _ in 0..<PeerReader.checkWidth { next() }
    }

    private func next() {
        guard !isOver else { return }
        guard let chunk = waiting.popFirst() else {
            if running == 0 { end(nil) }
            return
        }
        running += 1
        reader.locationCache.find(chunk.volume, copies: 1, on: loop) { [self] result in
            switch result {
            case .success(let locations):
                check(chunk, at: ChunkServers(locations, for: chunk, reader, on: loop))
            case .failure(let error):
                let reason = error.message(for: chunk.volume, copies: 1)
                end(ChunkError(status: 503, fileID: chunk, reason: reason))
            }
        }
    }

    private func check(_ chunk: FileID, at servers: ChunkServers) {
        // With this condition, the peer responds 304 for an existing chunk without decoding its
        // content.
        let condition = (name: "If-None-Match", value: "*")
        servers.send("HEAD", condition, accepts: { !ReadMisses.isMiss($0) }) { [self] result in
            switch result {
            case .success(let response):
                if [200, 304].contains(response.status) { reader.seen.add(chunk) }
                done()
            case .failure(let error) where error.status == 404: end(error)
            case .failure(let error):
                servers.findOthers { $0 ? self.check(chunk, at: servers) : self.end(error) }
            }
        }
    }

    private func done() {
        running -= 1
        next()
    }

    private func end(_ missing: ChunkError?) {
        guard !isOver else { return }
        isOver = true
        then(missing)
    }
}

/// A short-lived cache of the remote chunks that are known to exist.
///
/// It saves repeated checks when a client reads a large file range by range.
final class RemoteChunkCache: Sendable {
    /// The maximum number of entries; a full cache is cleared.
    static let limit = 65_536
    /// The lifetime of an entry.
    static let time = Duration.seconds(10)

    private let until = Mutex<[FileID: ContinuousClock.Instant]>([:])

    func add(_ chunk: FileID) {
        until.withLock { until in
            if until.count >= RemoteChunkCache.limit { until.removeAll(keepingCapacity: true) }
            until[chunk] = .now + RemoteChunkCache.time
        }
    }

    /// Returns the chunks that have no valid entry.
    func unknown(of chunks: ArraySlice<FileID>) -> [FileID] {
        let now = ContinuousClock.now
        return until.withLock { until in chunks.filter { (until[$0] ?? now) <= now } }
    }
}
