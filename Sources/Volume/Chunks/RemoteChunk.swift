import Bytes
import HTTPClient
import Model
import Replication
import Sockets

/// Receives a reader of a chunk, or the failure to open it, on the event loop.
typealias ChunkCompletion = (Result<any ContentReader, any Error>) -> Void

/// Sends requests for a chunk to one server after another; confined to its event loop.
///
/// A server that has failed is not asked again.
final class ChunkServers {
    /// The responses of the servers that have failed.
    private(set) var misses = ReadMisses()
    /// Whether a server has taken on a request, even if only to reject its range or token.
    private(set) var hasAnswered = false

    private let reader: PeerReader
    private let loop: Loop
    private let token: String?
    private let skipsSlowPeers: Bool
    private var remaining: ArraySlice<String>
    /// The servers that were given, or `nil` once the master has been asked for others.
    private var initial: [String]?
    /// The last failure, which is 404 only if all servers have said so.
    private var error: ChunkError

    init(
        _ locations: [String], for chunk: FileID, _ reader: PeerReader, on loop: Loop,
        skipsSlowPeers: Bool = false
    ) {
        self.reader = reader
        self.loop = loop
        self.skipsSlowPeers = skipsSlowPeers
        token = reader.token(chunk)
        let candidates = skipsSlowPeers ? reader.slowPeers.others(of: locations) : locations
        remaining = candidates.shuffled()[...]
        initial = locations
        error = ChunkError(status: 404, fileID: chunk)
    }

    /// Calls `then` with the first response whose status `accepts` approves.
    func send(
        _ method: String, _ header: (name: String, value: String),
        accepts: @escaping (Int) -> Bool,
        then: @escaping (Result<ClientResponse, ChunkError>) -> Void
    ) {
        guard let location = remaining.first else { return then(.failure(error)) }
        let chunk = error.fileID
        let isImpatient = skipsSlowPeers && !hasAnswered
        var headers = [header]
        let query = Forwarding.hopParameter + (reader.includesDeleted ? "&readDeleted=true" : "")
        if let token { headers.append((name: "Authorization", value: "Bearer \(token)")) }
        var request = ClientRequest(
            address: location,
            head: ClientRequest.head(
                method, "/\(chunk)?\(query)", to: location, headers: headers))
        request.isHead = method == "HEAD"
        request.isForClient = true
        request.timeout = isImpatient ? SlowPeers.timeout : ReplicaUpload.timeout
        reader.client.send(request, on: loop) { [self] result in
            switch result {
            case .success(let response):
                let status = response.status
                if !ReadMisses.isMiss(status) { hasAnswered = true }
                if accepts(status) { return then(.success(response)) }
                misses = misses.adding(response.head)
                if status != 404 { error = ChunkError(status: status, fileID: chunk) }
            case .failure(let fault):
                if isImpatient, case .timedOut = fault { reader.slowPeers.note(location) }
                misses = misses.adding(nil)
                error = ChunkError(status: 502, fileID: chunk, reason: fault.description)
            }
            remaining = remaining.dropFirst()
            send(method, header, accepts: accepts, then: then)
        }
    }

    /// Asks the master for further servers, at most once, because the volume may have moved.
    func findOthers(_ then: @escaping (_ areFound: Bool) -> Void) {
        guard let tried = initial.take() else { return then(false) }
        reader.locationCache.find(error.fileID.volume, besides: tried, on: loop) { [self] others in
            remaining = others[...]
            then(!others.isEmpty)
        }
    }
}

/// Reads a chunk on another server, a range at a time.
final class RemoteChunk: ContentReader {
    /// Opens the chunk in another way after no server has delivered it.
    typealias Fallback = (ReadMisses, @escaping ChunkCompletion) -> Void

    private let servers: ChunkServers
    private var fallback: Fallback?
    private var replacement: (any ContentReader)?

    init(_ servers: ChunkServers, fallback: Fallback? = nil) {
        self.servers = servers
        self.fallback = fallback
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        if let replacement { return replacement.read(at: offset, count: count, then: then) }
        let range = "bytes=\(offset)-\(offset + UInt64(max(count, 1)) - 1)"
        servers.send("GET", ("Range", range), accepts: { $0 == 206 }) { [self] result in
            switch result {
            case .success(let response):
                guard response.body.readableBytes > 0, response.body.readableBytes <= count else {
                    return then(.failure(ContentEndedEarly(offset: offset)))
                }
                then(.success(response.body))
            case .failure(let error):
                findSource(after: error) { failure in
                    if let failure { return then(.failure(failure)) }
                    self.read(at: offset, count: count, then: then)
                }
            }
        }
    }

    /// Looks for another source after the last server has failed; `then` gets `nil` if it finds one.
    private func findSource(after error: ChunkError, _ then: @escaping ((any Error)?) -> Void) {
        // The local replica may have another version than the one that a server has begun to send.
        guard !servers.hasAnswered, let fallback = fallback.take() else {
            return servers.findOthers { then($0 ? nil : error) }
        }
        fallback(servers.misses) { [self] result in
            switch result {
            case .success(let reader):
                replacement = reader
                then(nil)
            case .failure(let error as ChunkError) where error.status == 503:
                servers.findOthers { then($0 ? nil : error) }
            case .failure(let error): then(error)
            }
        }
    }
}
