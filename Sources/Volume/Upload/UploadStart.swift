import Access
import Bytes
import HTTPServer
import Model
import Needles
import Platform
import Sockets

extension WriteHandler {
    /// Handles POST and PUT of a file.
    func upload(
        _ request: HTTPRequest, _ exchange: Exchange, _ fileID: FileID, limits: UploadLimits?
    ) {
        let head: UploadHead
        do {
            head = try UploadHead(request, fileID: fileID, limits: limits)
        } catch {
            return respond(exchange, to: request, 400, error: error.description)
        }
        guard fileID.key > 0 || fileID.cookie > 0 else {
            return respond(exchange, to: request, 400, error: Volume.zeroIDRefusal)
        }
        guard let volume = store.volume(fileID.volume) else {
            return noVolume(request, exchange, fileID.volume)
        }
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
            if !head.isReplicate, forwardPastUnwritable(volume, request, exchange) { return }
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
        head.isReplicate ? directories[volume].memberBudget : directories[volume].budget
    }

    /// Receives the body whole if there is spare memory for it, or else through an ``UploadStream``.
    ///
    /// Memory for an announced length is only lent: a slow body continues as a stream.
    func receive(
        _ request: HTTPRequest, _ exchange: Exchange, _ head: UploadHead, _ volume: Volume
    ) {
        let budget = budget(for: head, in: volume)
        let length = Int(clamping: request.contentLength ?? .max)
        let envelope = head.form == .raw ? 0 : UploadContext.formLimit
        let fitsMemory =
            length <= UploadContext.memoryLimit + envelope
            || (length <= UploadContext.spareMemoryLimit + envelope
                && length <= configuration.fileSizeLimit)
        let isWhole =
            fitsMemory && head.limits == nil && budget.take(length, leaving: budget.headroom)
        let context = UploadContext(
            handler: self, request: request, exchange: exchange, head: head, volume: volume,
            reserved: isWhole ? length : 0)
        isWhole ? context.receiveWhole() : UploadStream.receive(context)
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
        let whenSlow = { () -> any BodySink in self.continueAsStream() }
        guard head.form == .raw, reserved > UploadContext.loopWorkLimit else {
            return exchange.readBody(
                limit: limit, onPiece: nil, whenSlow: whenSlow, completion: { self.take($0) })
        }
        // Checksum each piece on arrival, while it is still in the CPU cache.
        var checksum: UInt32 = 0
        let count: (ByteBuffer, Int) -> Void = { body, new in
            let bytes = body.readableBytesSpan
            checksum = CRC32C.checksum(bytes.extracting(last: new), continuing: checksum)
        }
        exchange.readBody(
            limit: limit, onPiece: count, whenSlow: whenSlow,
            completion: { self.take($0, checksum: checksum) })
    }

    /// Releases the memory reserved for the announced length, and returns a stream for the body.
    func continueAsStream() -> UploadStream {
        release()
        return UploadStream(holding(0))
    }

    /// Responds to a failure to read the body, unless the client has disconnected.
    func bodyFailed(_ error: BodyError) {
        switch error {
        case .tooLarge:
            return refuse(tooLarge)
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
                && part.data.readableBytes > SpoolWriter.pieceBytes
            store(
                UploadedFile(
                    headers: part.headers, body: .bytes(part.data), isLarge: isLarge,
                    ignored: part.ignored))
        } catch {
            refuse(.multipart(error))
        }
    }
}
