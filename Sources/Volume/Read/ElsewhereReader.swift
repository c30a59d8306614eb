import Access
import Bytes
import HTTPClient
import HTTPServer
import Metrics
import Model
import Needles
import Platform
import Sockets
import Synchronization

/// Reads files and chunks from the servers that hold them.
struct ElsewhereReader: ReadForwarder, ChunkFetcher {
    let client: HTTPClient
    let locationCache: LocationCache
    let instruments: Instruments
    let access: AccessControl
    /// Chunks that need not be asked for again.
    let seen = ChunksSeen()
    let silentPeers = SilentPeers()

    func forward(
        _ request: HTTPRequest, _ exchange: Exchange, fileID: FileID, to locations: [String],
        otherwise: @escaping (ReadMisses) -> Void
    ) {
        instruments.handlers.add("proxyReadRequest")
        ReadForward(self, request, exchange, fileID.volume, locations, otherwise).tryNext()
    }

    func forwardBriefly(
        _ request: HTTPRequest, _ exchange: Exchange, fileID: FileID, to locations: [String],
        otherwise: @escaping (ReadMisses) -> Void
    ) {
        instruments.handlers.add("proxyReadRequest")
        let forward = ReadForward(
            self, request, exchange, fileID.volume, silentPeers.others(of: locations), otherwise)
        forward.silentPeers = silentPeers
        forward.tryNext()
    }

    /// The token with which this server reads a chunk; `nil` without a key.
    func token(_ chunk: FileID) -> String? {
        access.policy.readTokens.sign(chunk.description, for: .server)
    }

    /// Reads a chunk from one of these servers, or from wherever it has moved.
    ///
    /// `fallback` supplies a reader if none of them answers before the first byte.
    func reader(
        of chunk: FileID, at holders: [String], on loop: Loop, fallback: ChunkOpener? = nil
    ) -> any ContentReader {
        RemoteChunk(
            chunk, holders: holders.shuffled(), self, token: token(chunk), on: loop,
            fallback: fallback)
    }

    func open(
        _ chunk: FileID, on loop: Loop,
        then: @escaping (Result<any ContentReader, any Error>) -> Void
    ) {
        locationCache.find(chunk.volume, copies: 1, on: loop) { result in
            switch result {
            case .success(let holders) where holders.isEmpty:
                then(.failure(ChunkError(status: 404, fileID: chunk)))
            case .success(let holders): then(.success(reader(of: chunk, at: holders, on: loop)))
            case .failure(let error):
                let reason = error.message(for: chunk.volume, copies: 1)
                then(.failure(ChunkError(status: 503, fileID: chunk, reason: reason)))
            }
        }
    }
}

/// Opens a chunk and calls its argument with the result, on the event loop.
typealias ChunkOpener = (@escaping (Result<any ContentReader, any Error>) -> Void) -> Void

/// Reads a chunk on another server, a range at a time.
private final class RemoteChunk: ContentReader {
    private let chunk: FileID
    private let reader: ElsewhereReader
    private let token: String?
    private let loop: Loop
    private var holders: [String]
    /// The servers that it began with, until the master has been asked for others.
    private var firstHolders: [String]?
    /// Until a server has said something of the chunk.
    private var fallback: ChunkOpener?
    private var replacement: (any ContentReader)?

    init(
        _ chunk: FileID, holders: [String], _ reader: ElsewhereReader, token: String?,
        on loop: Loop,
        fallback: ChunkOpener?
    ) {
        self.chunk = chunk
        self.holders = holders
        firstHolders = holders
        self.reader = reader
        self.token = token
        self.loop = loop
        self.fallback = fallback
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        if let replacement { return replacement.read(at: offset, count: count, then: then) }
        guard let holder = holders.first else {
            return then(.failure(ChunkError(status: 404, fileID: chunk)))
        }
        var headers = [
            (name: "Range", value: "bytes=\(offset)-\(offset + UInt64(max(count, 1)) - 1)")
        ]
        if let token { headers.append((name: "Authorization", value: "Bearer \(token)")) }
        var request = ClientRequest(
            address: holder,
            head: ClientRequest.head(
                "GET", "/\(chunk)?proxied=true", to: holder, headers: headers))
        request.timeout = CopyMessage.timeout
        reader.client.send(request, on: loop) { [self] result in
            if case .success(let answer) = result, answer.status != 503 { fallback = nil }
            let error: ChunkError
            switch result {
            case .success(let answer) where answer.status == 206:
                guard answer.body.readableBytes > 0, answer.body.readableBytes <= count else {
                    return then(.failure(ContentEndedEarly(offset: offset)))
                }
                return then(.success(answer.body))
            case .success(let answer):
                error = ChunkError(status: answer.status, fileID: chunk)
            case .failure(let fault):
                error = ChunkError(status: 502, fileID: chunk, reason: fault.description)
            }
            // The next holder is asked, now and for the rest of the chunk.
            guard holders.count > 1 else {
                return findAnother { isFound in
                    isFound
                        ? self.read(at: offset, count: count, then: then) : then(.failure(error))
                }
            }
            holders.removeFirst()
            read(at: offset, count: count, then: then)
        }
    }

    /// Looks for another source after the last known one has failed.
    private func findAnother(_ then: @escaping (_ isFound: Bool) -> Void) {
        if let fallback = fallback.take() {
            return fallback { [self] result in
                replacement = try? result.get()
                then(replacement != nil)
            }
        }
        guard let tried = firstHolders.take() else { return then(false) }
        reader.locationCache.find(chunk.volume, besides: tried, on: loop) { [self] others in
            if !others.isEmpty { holders = others }
            then(!others.isEmpty)
        }
    }
}

/// One read passed on; the answer goes to the client as it comes, as fast as the client takes it.
///
/// Confined to its event loop.
private final class ReadForward: AnswerReceiver {
    private let reader: ElsewhereReader
    private let request: HTTPRequest
    private let exchange: Exchange
    private let volume: VolumeID
    private var locations: [String]
    private let otherwise: (ReadMisses) -> Void
    private var misses = ReadMisses()
    private var call: ClientCall?
    /// Whether an answer is on its way to the client.
    private var hasBegun = false
    private let body = AnswerStream()
    /// Set if a server that is slow to begin its answer is given up and noted.
    var silentPeers: SilentPeers?
    private var deadline: LoopTimer?

    /// How long a server may take to go on with its answer.
    private static let timeout = Duration.seconds(20)
    /// Bytes of an unwanted answer that are read.
    private static let drainBytes: UInt64 = 16 << 10

    init(
        _ reader: ElsewhereReader, _ request: HTTPRequest, _ exchange: Exchange, _ volume: VolumeID,
        _ locations: [String], _ otherwise: @escaping (ReadMisses) -> Void
    ) {
        self.reader = reader
        self.request = request
        self.exchange = exchange
        self.volume = volume
        self.locations = locations
        self.otherwise = otherwise
    }

    func tryNext() {
        guard !locations.isEmpty else { return otherwise(misses) }
        let location = locations.removeFirst()
        let isHead = request.method == .head
        var message = ClientRequest(
            address: location,
            head: ClientRequest.head(
                isHead ? "HEAD" : "GET", Passing.path(of: request), to: location,
                headers: Passing.headers(of: request)))
        message.isHead = isHead
        message.timeout = ReadForward.timeout
        if let silentPeers {
            deadline = exchange.loop.after(SilentPeers.timeout) { [self] in
                silentPeers.note(location)
                call?.cancel()
                tryNext()
            }
        }
        call = reader.client.open(message, on: exchange.loop, receiver: self)
    }

    // MARK: From the holder

    func begin(_ head: AnswerHead) {
        deadline.take()?.cancel()
        guard head.status != 404, head.status < 500 else {
            if head.status == 404 { misses.hasNotFound = true } else { misses.isUncertain = true }
            if head.status == 500 { misses.hasFailed = true }
            if let epoch = head.withHeader(ReadMisses.epochHeader, MemberMessage.number) {
                misses.storedEpochs.append(epoch)
            }
            // it may not have the volume any more
            if head.status == 503 { reader.locationCache.doubt(volume) }
            // A short answer is read to its end, so that the connection can serve again.
            let isShort = (head.contentLength ?? .max) <= ReadForward.drainBytes
            isShort ? call?.abandon() : call?.cancel()
            return tryNext()
        }
        hasBegun = true
        let isHead = request.method == .head
        let body: ResponseBody
        if isHead {
            body = head.contentLength.map { .omitted(length: $0) } ?? .none
        } else if head.status == 304 || head.status == 204 {
            body = .none
        } else if head.contentLength == 0 {
            body = .empty
        } else {
            self.body.follow(call)
            body = .stream(length: head.contentLength, source: self.body)
        }
        let passed = Passing.headers(of: head)
        let server = head.header("server")
        let origins = head.header("access-control-allow-origin") ?? "*"
        let credentials = head.header("access-control-allow-credentials")
        exchange.respond(HTTPStatus(head.status), body: body) { headers in
            if let server { headers.add("Server", server) }
            headers.add("Access-Control-Allow-Origin", origins)
            if let credentials { headers.add("Access-Control-Allow-Credentials", credentials) }
            for (name, value) in passed { headers.add(name: name, value) }
        }
    }

    func receive(_ piece: ByteBuffer) { body.receive(piece) }

    func end() { body.end() }

    func failed(_ error: ClientError) {
        deadline.take()?.cancel()
        guard hasBegun else {
            misses.isUncertain = true
            reader.locationCache.doubt(volume)
            return tryNext()
        }
        body.fail(error)
    }
}
