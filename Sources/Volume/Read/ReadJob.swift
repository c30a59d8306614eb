import Access
import Bytes
import HTTPServer
import Images
import Model
import Needles
import Platform
import Replication
import Sockets

/// One GET or HEAD of a file, from the lookup in the local replica to the response.
///
/// Its methods run on the request's event loop, and hand blocking work to ``pool``.
struct ReadJob: Sendable {
    let request: HTTPRequest
    /// The parsed options of the request.
    var ask: ReadRequest
    let exchange: Exchange
    let fileID: FileID
    let context: ReadContext

    /// Whether the local replica is known to be up to date, so that a miss can be reported as 404.
    var isConfirmed = true
    var isInUnconvertedShards = false
    /// Whether the read tries a failed directory, because no other replica is left.
    var isLastResort = false

    /// Whether the read may be passed to another replica.
    var mayForward: Bool { context.locationCache != nil && !request.isFromServer }

    /// The worker threads for blocking reads of the local replica.
    var pool: WorkerPool {
        isInUnconvertedShards
            ? context.unconverted.pool : context.directories.readers(of: fileID.volume)
    }

    var includesDeleted: Bool { ask.query?.includesDeleted ?? false }

    /// The source of the file's chunks.
    ///
    /// Only an admitted caller gets deleted ones, because a manifest can name any file as a chunk.
    var chunks: LocalChunkFetcher {
        var chunks =
            includesDeleted && context.access.admitsReader(request, exchange)
            ? context.chunks.includingDeleted : context.chunks
        chunks.extent = ask.contentExtent
        return chunks
    }

    /// Carries out a step of the read; `localFailure` is the response to an earlier local error.
    func perform(_ step: ReadStep, in volume: Volume, localFailure: ReadResponse? = nil) {
        switch step {
        case .readLocally(isConfirmed: true): read(volume)
        case .readLocally(isConfirmed: false):
            var job = self
            job.isConfirmed = false
            job.read(volume)
        case .ask(let detour):
            let goOn = { (misses: ReadMisses) in
                perform(.after(misses, from: detour), in: volume, localFailure: localFailure)
            }
            guard let forwarder = context.forwarder else { return goOn(ReadMisses()) }
            forwarder.locate(detour.peers, of: volume.id, on: exchange.loop) { peers in
                forwarder.forward(
                    self, to: peers.shuffled(), skipsSlowPeers: detour.skipsSlowPeers,
                    otherwise: goOn)
            }
        case .notFound: send(.failure(404))
        case .failed: send(localFailure ?? .failure(500))
        case .unavailable(let epoch):
            var response = ReadResponse.unavailable
            if let epoch { response.extras.append((ReadMisses.epochHeader, "\(epoch)")) }
            send(response)
        }
    }

    /// Serves the read from the local replica.
    private func read(_ volume: Volume) {
        let key = fileID.key
        let cookie = fileID.cookie
        do {
            switch try volume.readCached(
                key, cookie: cookie, includeDeleted: includesDeleted, extent: ask.contentExtent)
            {
            case .found(let needle): respond(needle)
            case .notFound: notFound(volume)
            case .wouldBlock: readFromDisk(volume)
            }
        } catch {
            fail(error)
        }
    }

    /// Serves a read that needs the disk; while that hangs, the other replicas are asked first.
    private func readFromDisk(_ volume: Volume) {
        let readHere = { onReadThread(in: volume) { try load(from: volume) } }
        // After a stall, the disk's queue refuses the read at once, and `recover` passes it on.
        guard let monitor = volume.monitor, monitor.isHanging, monitor.stall == nil, isConfirmed,
            let forwarder = context.forwarder,
            case .ask(let detour) = context.replicas.reads.step(
                afterErrorIn: volume, mayForward: mayForward)
        else { return readHere() }
        forwarder.locate(detour.peers, of: volume.id, on: exchange.loop) { peers in
            forwarder.forward(self, to: peers.shuffled(), skipsSlowPeers: true) { _ in readHere() }
        }
    }

    /// Reads as much of the file as the response needs; blocks.
    private func load(from volume: Volume) throws -> StoredNeedle? {
        func read(_ extent: ReadExtent) throws -> StoredNeedle? {
            try volume.read(
                fileID.key, cookie: fileID.cookie, includeDeleted: includesDeleted,
                streamsBase: context.memory.isLow, extent: extent)
        }
        if ask.mayOmitContent {
            guard let needle = try read(.metadata) else { return nil }
            if needle.hasContent || !ReadPlan.needsContent(of: needle, options(for: needle)) {
                return needle
            }
        }
        return try read(ask.contentExtent)
    }

    /// Returns the request's options, whose codings are parsed only for a compressed file.
    private func options(for needle: StoredNeedle) -> ReadRequest {
        var ask = ask
        if needle.isCompressed { ask.codings = AcceptedCodings(request) }
        return ask
    }

    /// Responds with a needle, moving to a worker thread if building the response would block.
    func respond(_ needle: StoredNeedle) {
        if let wanted = ask.query?.resize { return resize(needle, wanted) }
        do {
            if let response = try plan(needle, mayBlock: false) {
                deliver(response)
            } else {
                onReadThread(in: nil) { needle }
            }
        } catch {
            fail(error)
        }
    }

    /// Reads the needle and plans the response on the worker pool, then responds.
    func onReadThread(
        in volume: Volume?, _ read: @escaping @Sendable () throws -> StoredNeedle?
    ) {
        guard ask.query?.resize == nil else {
            return exchange.loop.run(read, on: pool) { result in
                switch result {
                case .success(let needle?): respond(needle)
                case .success(nil): notFound(volume)
                case .failure(let error): fail(error)
                }
            }
        }
        let work = { @Sendable () throws -> ReadResponse? in
            guard let needle = try read() else { return nil }
            return try plan(needle, readFrom: volume)
        }
        exchange.loop.run(work, on: pool) { result in
            switch result {
            case .success(let response?): deliver(response)
            case .success(nil): notFound(volume)
            case .failure(let error): fail(error)
            }
        }
    }

    /// Goes on after the file was not found; `volume` is `nil` for SeaweedFS's shards.
    func notFound(_ volume: Volume?) {
        guard let volume else { return send(.failure(404)) }
        let step = context.replicas.reads.step(
            afterMissing: fileID.key, in: volume, isConfirmed: isConfirmed, mayForward: mayForward)
        perform(step, in: volume)
    }

    /// Goes on after the file could not be read here, and sends `failure` if no replica has it.
    private func recover(from failure: ReadResponse) {
        guard let volume = context.store.volume(fileID.volume) else {
            guard !isLastResort, !isInUnconvertedShards else { return send(failure) }
            // The volume has moved away, or its directory has failed, since the read began.
            return RemoteRead.serve(request, exchange, fileID: fileID, context: context)
        }
        let step = context.replicas.reads.step(afterErrorIn: volume, mayForward: mayForward)
        perform(step, in: volume, localFailure: failure)
    }

    /// Plans a response on a worker thread; returns `nil` if the file has gone meanwhile.
    ///
    /// A large file that was loaded from shards stays in memory only if it gets a lease.
    private func plan(_ needle: StoredNeedle, readFrom volume: Volume?) throws -> ReadResponse? {
        var needle = needle
        var lease = DownloadMemory.Lease?.none
        if let volume, case .bytes(let bytes) = needle.body,
            bytes.storageCapacity > DownloadMemory.freeBytes
        {
            lease = context.memory.lease(bytes.storageCapacity)
            if lease == nil {
                let streamed = try volume.read(
                    fileID.key, cookie: fileID.cookie, includeDeleted: includesDeleted,
                    streamsBase: true)
                guard let streamed else { return nil }
                needle = streamed
            }
        }
        var response = try plan(needle, mayBlock: true) ?? .failure(500)
        if response.lease == nil { response.lease = lease }
        return response
    }

    private func plan(_ needle: StoredNeedle, mayBlock: Bool) throws -> ReadResponse? {
        let ask = options(for: needle)
        var response = try ReadPlan.response(for: needle, id: fileID, ask, mayBlock: mayBlock)
        guard needle.isCompressed, !ask.isHead, case .bytes(let bytes)? = response?.body,
            bytes.storageCapacity > DownloadMemory.freeBytes
        else { return response }
        response?.lease = context.memory.lease(bytes.storageCapacity)
        guard response?.lease == nil else { return response }
        return try ReadPlan.response(for: needle, id: fileID, ask, mayBlock: mayBlock, isLean: true)
    }

    /// Sends a response, first sniffing the content type if the file has none.
    func deliver(_ response: ReadResponse) {
        limitReadAhead(of: response)
        guard response.needsSniff, case .content(let content, _) = response.body else {
            return transmit(response)
        }
        let reader = content.makeReader(chunks, pool: pool, on: exchange.loop)
        let count = Int(min(content.length, UInt64(ContentType.sniffBytes)))
        reader.read(at: 0, count: count) { result in
            var response = response
            switch result {
            case .success(let bytes):
                response.contentType = .text(ContentType.sniff(bytes.readableBytesUInt8Span))
                transmit(response)
            case .failure(let error as ChunkError): refuse(response, error)
            case .failure(let error): fail(error)
            }
        }
    }

    private func limitReadAhead(of response: ReadResponse) {
        func wanted(_ parts: [ReadPart]) -> [Range<UInt64>] {
            parts.compactMap {
                if case .content(let range) = $0, !ask.isHead {
                    range.start..<range.start + range.length
                } else {
                    nil
                }
            }
        }
        switch response.body {
        case .content(.file(let file), let range): file.expectReads(of: wanted([.content(range)]))
        case .parts(.file(let file), let parts, _): file.expectReads(of: wanted(parts))
        default: break
        }
    }

    private func transmit(_ response: ReadResponse) {
        switch response.body {
        case _ where ask.isHead: send(response)
        case .none, .bytes: send(response)
        // Shards are verified as they are read, and reading ahead would fetch them twice.
        case .content(.file(let file), let range) where file.isInBase:
            prefetch(response, .file(file), [.content(range)])
        case .parts(.file(let file), let parts, _) where file.isInBase:
            prefetch(response, .file(file), parts)
        case .content(.file(let file), let range): verify(file, [range]) { send(response) }
        case .parts(.file(let file), let parts, _):
            let ranges = parts.compactMap {
                if case .content(let range) = $0 { range } else { nil }
            }
            verify(file, ranges) { prefetch(response, .file(file), parts) }
        case .content(let content, let range): begin(response, content, [.content(range)])
        case .parts(let content, let parts, _): begin(response, content, parts)
        }
    }

    /// Verifies the first bytes before the headers are sent, so that corruption can still yield a
    /// 500.
    private func verify(_ file: FileBody, _ ranges: [ByteRange], then: @escaping () -> Void) {
        var left = StoredSlices.verifiedAhead
        var stale: [ByteRange] = []
        for range in ranges {
            let length = min(range.length, left)
            left -= length
            guard !file.isVerified(at: range.start, count: Int(length)) else { continue }
            stale.append(ByteRange(start: range.start, length: length))
        }
        guard !stale.isEmpty else { return then() }
        let work = { @Sendable [stale] in
            for range in stale { try file.verify(at: range.start, count: Int(range.length)) }
        }
        exchange.loop.run(work, on: pool) { result in
            if case .failure(let error) = result { fail(error) } else { then() }
        }
    }

    /// Starts a streamed response.
    ///
    /// For a file that is stored in chunks, first checks that the requested chunks exist. Once the
    /// headers are sent, a missing chunk can be reported only by aborting the connection.
    private func begin(_ response: ReadResponse, _ content: ReadContent, _ parts: [ReadPart]) {
        guard case .chunks(let manifest) = content else {
            return prefetch(response, content, parts)
        }
        let ranges = parts.compactMap { if case .content(let range) = $0 { range } else { nil } }
        chunks.firstMissing(of: manifest.chunks(in: ranges), on: exchange.loop) { missing in
            if let missing {
                refuse(response, missing)
            } else {
                prefetch(response, content, parts)
            }
        }
    }

    /// Responds with 503 for a chunk that is temporarily unavailable, and otherwise with 500.
    func refuse(_ response: ReadResponse, _ error: ChunkError) {
        context.failures.report(fileID, error)
        var response = response
        let message = context.access.visibleText("\(error)\n", for: request, exchange)
        response.become(error.status == 503 ? 503 : 500, message: message)
        if error.status == 503 { response.extras = ReadResponse.unavailable.extras }
        send(response)
    }

    /// Reads the first piece before the head is sent, so that a failure can still set the status.
    private func prefetch(
        _ response: ReadResponse, _ content: ReadContent, _ parts: [ReadPart]
    ) {
        let stream = makeStream(content, parts, response)
        stream.prefetch { result in
            switch result {
            case .success: send(response, stream)
            case .failure(let error as ChunkError): refuse(response, error)
            case .failure(let error): fail(error)
            }
        }
    }

    /// Sends a response, using `stream` for the body if it was prefetched.
    func send(_ response: ReadResponse, _ stream: ReadStream? = nil) {
        guard context.access.guardsReads else { return write(response, stream) }
        var response = response
        response.protect(under: context.access.policy)
        write(response, stream)
    }

    private func write(_ response: ReadResponse, _ stream: ReadStream?) {
        exchange.respond(response.status, body: makeBody(response, stream)) { headers in
            response.write(&headers, server: context.serverHeader, hasOrigin: ask.hasOrigin)
        }
    }

    private func makeBody(_ response: ReadResponse, _ stream: ReadStream?) -> ResponseBody {
        switch response.body {
        case .none: return .none
        case .content(_, let range) where ask.isHead: return .omitted(length: range.length)
        case .bytes(let bytes):
            guard bytes.readableBytes > 0 else { return .empty }
            guard let lease = response.lease else { return .bytes(bytes) }
            return .stream(length: UInt64(bytes.readableBytes), source: LeasedBody(bytes, lease))
        case .content(.file(let file), let range) where file.source != nil:
            let source = StoredSlices(file, range, pool: pool, on: exchange.loop) {
                [context, fileID] in context.failures.report(fileID, $0)
            }
            if let whole = source.whole { return .file(whole) }
            return .slices(length: range.length, source: source)
        case .content(let content, let range):
            let stream = stream ?? makeStream(content, [.content(range)], response)
            return .stream(length: range.length, source: stream)
        case .parts(let content, let parts, let length):
            return .stream(length: length, source: stream ?? makeStream(content, parts, response))
        }
    }

    private func makeStream(_ content: ReadContent, _ parts: [ReadPart], _ response: ReadResponse)
        -> ReadStream
    {
        let reader = content.makeReader(chunks, pool: pool, on: exchange.loop)
        return ReadStream(parts, from: reader, memory: context.memory, keeping: response.lease)
    }

    /// Handles a failed read by trying other replicas or responding with an error.
    ///
    /// A 500 response includes the reason only if a file's manifest (its chunk list) is invalid.
    func fail(_ error: any Error) {
        // The volume has moved away since the read began.
        if case .closed? = error as? NeedleError, context.store.volume(fileID.volume) == nil {
            return RemoteRead.serve(request, exchange, fileID: fileID, context: context)
        }
        if (error as? NeedleError)?.isDueToGap == true {
            return recover(from: .failure(500, message: "\(error)\n"))
        }
        if error.isTemporary {
            if error.lacksShards, context.store.volume(fileID.volume)?.base?.kind != .objects {
                context.failures.noteUnavailable()
            }
            var response = ReadResponse.failure(503, message: "\(error)\n")
            response.extras = ReadResponse.unavailable.extras
            return recover(from: response)
        }
        context.failures.report(fileID, error)
        let message = (error as? ChunkManifestError).map { "\($0)\n" } ?? ""
        let response = ReadResponse.failure(500, message: message)
        if error is NeedleError { recover(from: response) } else { send(response) }
    }
}
