import Bytes
import HTTPServer
import Model
import Needles
import Platform
import Sockets

extension WriteHandler {
    /// Answers POST and PUT of a file.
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
            // the volume goes as a whole when its own time is over
            let error =
                "ttl \(head.ttl) is longer than \(limit), the TTL of volume \(volume.id): request a "
                + "file id with ttl=\(head.ttl)"
            return respond(exchange, to: request, 400, error: error)
        }
        // before the body comes: it may be large, and the disk be the reason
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

    /// The memory that the body of an upload counts against.
    func budget(for head: UploadHead, in volume: Volume) -> MemoryBudget {
        if case .member = head.form {
            directories[volume].memberBudget
        } else {
            directories[volume].budget
        }
    }

    /// Receives the body of an upload.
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
            budget.take(length, leaving: min(MemoryBudget.keptBytes, budget.capacity / 2))
        {
            return context(length).receiveWhole()
        }
        let reserved = isSmall ? length : UploadStream.reservedBytes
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

    /// Answers a write to a volume that does not serve here.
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
    /// Receives a body that fits into memory, then stores the file in it.
    func receiveWhole() {
        let limit = UInt64(reserved)
        guard head.form == .raw, reserved > UploadContext.loopWorkLimit else {
            return exchange.readBody(limit: limit) { self.take($0) }
        }
        // the checksum of many bytes is cheaper while they are in the processor's cache
        var checksum: UInt32 = 0
        let count: (ByteBuffer, Int) -> Void = { body, new in
            let bytes = body.readableBytesSpan
            checksum = CRC32C.checksum(bytes.extracting(last: new), continuing: checksum)
        }
        exchange.readBody(limit: limit, headroom: 0, tailroom: 0, onPiece: count) {
            self.take($0, checksum: checksum)
        }
    }

    /// Answers, if that is possible, a body that did not arrive whole.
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

    /// Stores the file in a complete body, or answers why there is none.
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
            // what a larger form would have streamed is stored as streams are: not packed
            let isLarge =
                reserved > UploadContext.memoryLimit
                && part.data.readableBytes > UploadStream.memoryBytes
            store(UploadedFile(headers: part.headers, body: .bytes(part.data), isLarge: isLarge))
        } catch {
            refuse(.multipart(error))
        }
    }
}

/// Which of a multipart body's parts is the file: the first, or if that has no file name the first
/// later one that has; without any, the first.
struct PartChoice: Sendable {
    private var hasCandidate = false
    private var isSettled = false
    /// Whether the part being received is the file as far as is known.
    private(set) var takesData = false

    /// A part begins; `true` when it replaces what was taken before.
    mutating func begin(_ headers: MultipartHeaders) -> Bool {
        let isNamed = !headers.filename.isEmpty
        takesData = !isSettled && (isNamed || !hasCandidate)
        if takesData {
            hasCandidate = true
            isSettled = isNamed
        }
        return takesData
    }

    /// The part being received is complete.
    mutating func end() { takesData = false }

    /// Whether nothing that follows can matter.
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
