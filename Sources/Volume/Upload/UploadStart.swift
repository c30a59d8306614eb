import Bytes
import HTTPServer
import Model
import Needles
import Platform
import Sockets

extension WriteHandler {
    /// Handles POST and PUT of a file.
    func upload(_ request: HTTPRequest, _ exchange: Exchange, _ fileID: FileID) {
        let head: UploadHead
        do {
            head = try UploadHead(request, fileID: fileID)
        } catch {
            return respond(exchange, to: request, 400, error: error.description)
        }
        guard fileID.key > 0 || fileID.cookie > 0 else {
            return respond(exchange, to: request, 400, error: Volume.zeroIDRefusal)
        }
        guard let volume = store.volume(fileID.volume) else {
            return noVolume(request, exchange, fileID.volume)
        }
        guard
            !deferIfPaused(
                request, exchange, for: volume, isReplicate: head.isReplicate,
                { [self] in
                    upload(request, exchange, fileID)
                })
        else { return }
        let limit = head.ttl.isNone || head.isReplicate ? .none : volume.info.ttl
        if !limit.isNone, head.ttl.seconds > limit.seconds {
            // A file cannot outlive its volume, which is deleted when the volume's TTL expires.
            let error =
                "ttl \(head.ttl) is longer than \(limit), the TTL of volume \(volume.id): request a "
                + "file id with ttl=\(head.ttl)"
            return respond(exchange, to: request, 400, error: error)
        }
        // Fail before reading the body: it may be large, and the disk may be full or failing.
        if let reason = volume.readOnlyReason {
            counters.count(counters.failures)
            let error = NeedleError.readOnly(volume.id, reason: reason)
            if let stall = volume.monitor?.stall(in: error) {
                return respond(exchange, to: request, 503, error: stall, retryAfter: 1)
            }
            return respond(
                exchange, to: request, 500, error: "failed to write to local disk: \(error)")
        }
        guard !head.isReplicate else { return receive(request, exchange, head, volume) }
        checkReplicas(request, exchange, of: volume) {
            self.receive(request, exchange, head, volume)
        }
    }

    /// Returns the memory budget that the body of an upload counts against.
    func budget(for head: UploadHead, in volume: Volume) -> MemoryBudget {
        if case .member = head.form {
            directories[volume].memberBudget
        } else {
            directories[volume].budget
        }
    }

    /// Reserves memory, and receives the body either whole or through an ``UploadStream``.
    func receive(
        _ request: HTTPRequest, _ exchange: Exchange, _ head: UploadHead, _ volume: Volume
    ) {
        let context = { @Sendable (reserved: Int) in
            UploadContext(
                handler: self, request: request, exchange: exchange, head: head, volume: volume,
                reserved: reserved)
        }
        let budget = budget(for: head, in: volume)
        let length = Int(clamping: request.contentLength ?? .max)
        let envelope = head.form == .raw ? 0 : UploadContext.formLimit
        let isSmall = length <= UploadContext.memoryLimit + envelope
        if !isSmall, length <= UploadContext.spareMemoryLimit + envelope,
            length <= configuration.fileSizeLimit,
            budget.take(length, leaving: min(MemoryBudget.headroomBytes, budget.capacity / 2))
        {
            return context(length).receiveWhole()
        }
        let reserved = isSmall ? length : UploadStream.reservedBytes
        if isSmall, budget.take(length) { return context(length).receiveWhole() }
        let start = ContinuousClock.now
        budget.reserve(reserved, on: exchange.loop) { isGranted in
            guard isGranted else {
                return self.respond(
                    exchange, to: request, 503,
                    error: "too many concurrent uploads: \(budget.capacity) bytes are in use",
                    retryAfter: 1)
            }
            exchange.noteWait(since: start)
            isSmall ? context(reserved).receiveWhole() : UploadStream.receive(context(reserved))
        }
    }

    /// Forwards or refuses a write to a volume that is not open on this server.
    private func noVolume(_ request: HTTPRequest, _ exchange: Exchange, _ id: VolumeID) {
        switch store.lookup(id) {
        case .opening, .open:
            respond(
                exchange, to: request, 503, error: "volume \(id) is loading, try again",
                retryAfter: 1)
        case .failed(let reason):
            respond(
                exchange, to: request, 500,
                error: "volume \(id) is unavailable on \(url): \(reason)")
        case .absent, .outOfReach:
            forwardWrite(request, exchange, id)
        }
    }
}

extension UploadContext {
    /// Reads the whole body into memory, and stores the file that it contains.
    func receiveWhole() {
        if let body = exchange.takeArrivedBody() { return take(.success(body)) }
        let limit = UInt64(reserved)
        guard head.form == .raw, reserved > UploadContext.loopWorkLimit else {
            return exchange.readBody(limit: limit) { self.take($0) }
        }
        // Checksum each piece on arrival, while it is still in the CPU cache.
        var checksum: UInt32 = 0
        let count: (ByteBuffer, Int) -> Void = { body, new in
            let bytes = body.readableBytesSpan
            checksum = CRC32C.checksum(bytes.extracting(last: new), continuing: checksum)
        }
        exchange.readBody(limit: limit, headroom: 0, tailroom: 0, onPiece: count) {
            self.take($0, checksum: checksum)
        }
    }

    /// Responds to a failure to read the body, unless the client has disconnected.
    func bodyFailed(_ error: BodyError) {
        switch error {
        case .tooLarge:
            return refuse(.tooLarge(limit: handler.configuration.fileSizeLimit))
        case .malformed(let text):
            handler.respond(exchange, to: request, 400, error: "request body: \(text)")
        case .timedOut:
            handler.respond(
                exchange, to: request, 408, error: "request body: read timed out")
        case .disconnected: break
        }
        release()
    }

    /// Extracts the file from a complete body and stores it, or responds with the error.
    func take(_ result: Result<ByteBuffer, BodyError>, checksum: UInt32? = nil) {
        let body: ByteBuffer
        do throws(BodyError) {
            body = try result.get()
        } catch {
            return bodyFailed(error)
        }
        if case .member(_, let fieldBytes) = head.form {
            var data = body
            let fields = data.readSlice(length: fieldBytes) ?? ByteBuffer()
            return store(UploadedFile(headers: head.raw, body: .bytes(data), fields: fields))
        }
        guard case .multipart(let boundary) = head.form else {
            return store(
                UploadedFile(
                    headers: head.raw, body: .bytes(body), checksum: checksum,
                    isLarge: reserved > UploadContext.memoryLimit))
        }
        do {
            let part = try WholePart.find(in: body, boundary: boundary)
            // Leave a large part uncompressed, as `UploadStream` does, so that the stored bytes do
            // not depend on how the body was received.
            let isLarge =
                reserved > UploadContext.memoryLimit
                && part.data.readableBytes > UploadStream.memoryBytes
            store(UploadedFile(headers: part.headers, body: .bytes(part.data), isLarge: isLarge))
        } catch {
            refuse(.multipart(error))
        }
    }
}

/// Selects the part of a multipart body to store: the first with a file name, or else the first
/// part.
struct PartChoice: Sendable {
    private var hasCandidate = false
    private var isSettled = false
    /// Whether the current part is the best candidate so far.
    private(set) var takesData = false

    /// Starts a part, and returns whether it becomes the new candidate.
    mutating func begin(_ headers: MultipartHeaders) -> Bool {
        let isNamed = !headers.filename.isEmpty
        takesData = !isSettled && (isNamed || !hasCandidate)
        if takesData {
            hasCandidate = true
            isSettled = isNamed
        }
        return takesData
    }

    mutating func end() { takesData = false }

    /// Whether the file is complete, so that the remaining parts can be ignored.
    var isComplete: Bool { isSettled && !takesData }
}

/// The file in a multipart body that is in memory.
struct WholePart {
    var headers = MultipartHeaders()
    var data = ByteBuffer()

    static func find(in body: ByteBuffer, boundary: String) throws(MultipartError) -> WholePart {
        var parser = MultipartParser(boundary: boundary)
        parser.feed(body)
        var choice = PartChoice()
        var part = WholePart()
        while let event = try parser.next() {
            switch event {
            case .part(let headers):
                if choice.begin(headers) { part = WholePart(headers: headers) }
            case .data(let bytes):
                guard choice.takesData else { continue }
                if part.data.readableBytes == 0 {
                    part.data = bytes
                } else {
                    part.data.writeImmutableBuffer(bytes)
                }
            case .partEnd:
                choice.end()
                if choice.isComplete { return part }
            case .end: break
            }
        }
        try parser.finish()
        return part
    }
}
