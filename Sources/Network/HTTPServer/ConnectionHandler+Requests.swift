import Bytes
import Log
import Platform
import Sockets

/// Parses request heads (request line and headers), starts requests and enforces timeouts.
extension ConnectionHandler {
    /// Parses a head and calls the request handler; returns false if no request can start yet.
    func takeHead() -> Bool {
        guard pending.readableBytes > 0 else {
            if hasInputEnded { closeAfterWrites() }
            return false
        }
        // On a new connection, another protocol that shares the port may take over.
        if requestID == 0, let takeover = shared.takeover, isTaken(by: takeover) { return false }
        // Stop serving pipelined requests while the client is not reading its responses.
        guard connection.isWritable, output.readableBytes < Limits.gatheredBytes else {
            if !awaitsWritability { lastProgress = shared.clock }
            awaitsWritability = true
            return false
        }
        awaitsWritability = false
        guard var begun = parser else {
            var parser = HTTPHeadParser(limit: shared.limits.headBytes)
            return take(&parser, isFirstPart: true)
        }
        parser = nil
        return take(&begun, isFirstPart: false)
    }

    /// Parses the received bytes; an incomplete head keeps its parser for the next ones.
    private func take(_ parser: inout HTTPHeadParser, isFirstPart: Bool) -> Bool {
        let received = pending
        let bytes = received.readableBytesUInt8Span
        do throws(HeadError) {
            if try parser.isComplete(bytes) {
                // The head is copied, so that a retained request does not pin the receive buffer.
                let request = parser.request(bytes, head: shared.copyHead(bytes, parser.index))
                pending.moveReaderIndex(forwardBy: parser.index)
                begin(request)
                return true
            }
        } catch {
            refuse(error)
            return true
        }
        if hasInputEnded {
            closeAfterWrites()
            return false
        }
        if isFirstPart { headStart = shared.clock }
        self.parser = parser
        return false
    }

    /// Sets the connection up for a parsed request, and calls the handler unless the caller is
    /// refused.
    private func begin(_ request: HTTPRequest) {
        startExchange()
        if isFromProxy { identifyClient(of: request) }
        if shared.recorder != nil { startLogging(request) }
        let layout = request.layout
        isHead = layout.method == .head
        method = layout.method
        isHTTP10 = layout.isHTTP10
        keepAlive = layout.keepAlive
        if shared.requestIDGenerator != nil, let name = request.header("x-amz-request-id"),
            !name.isEmpty
        {
            clientRequestID = name
        }
        if layout.isChunked {
            framing = .chunked(ChunkedDecoder())
            awaitsContinue = layout.expectsContinue
        } else if let length = request.contentLength, length > 0 {
            framing = .length(length)
            awaitsContinue = layout.expectsContinue
        } else if layout.expectsContinue, shared.limits.continuesWithoutBody {
            sendContinue()
        }
        if request.hasHeader("x-weed-peer"), refusesAsWrongPeer(request) { return }
        if probation != nil, refusesAsSurplus(request) { return }
        shared.handle(request, of: self)
    }

    /// Judges the first request of a connection that came while the server was full, and returns
    /// whether it was refused.
    @inline(never)
    private func refusesAsSurplus(_ request: HTTPRequest) -> Bool {
        guard let probation = probation.take() else { return false }
        switch ConnectionGate.Caller(request) {
        case .peer: return false
        case .monitor:
            keepAlive = false
            return false
        case .client:
            keepAlive = false
            probation.noteRefusal()
            respond(requestID, 503, .bytes(ByteBuffer(bytes: jsonError(probation.refusal)))) {
                $0.addJSONType()
                $0.add("Retry-After", "1")
            }
            return true
        }
    }

    /// Answers a caller's identity check, and returns whether the request was refused.
    @inline(never)
    private func refusesAsWrongPeer(_ request: HTTPRequest) -> Bool {
        verdict = request.header(IdentityHeader.expected).flatMap {
            shared.identity?.verdict(on: $0, host: request.header("host") ?? "")
        }
        guard let verdict, !verdict.isAccepted else { return false }
        respond(requestID, 421, .bytes(ByteBuffer(bytes: jsonError(verdict.refusal)))) {
            $0.addJSONType()
        }
        return true
    }

    @inline(never)
    private func startLogging(_ request: HTTPRequest?) {
        unlogged = AccessRecorder.Entry(request: request)
        responseBytes = 0
        bodyReceived = 0
    }

    /// Resets the state that belongs to one request.
    private func startExchange() {
        requestID &+= 1
        phase = .serving
        isHead = false
        method = .other
        if shared.counter != nil || shared.unmetered.requests % RequestMeter.sampling == 0 {
            began = Stopwatch()
        }
        shared.unmetered.requests &+= 1
        isHTTP10 = false
        keepAlive = false
        clientRequestID = nil
        awaitsContinue = false
        hasResponded = false
        isWriting = false
        mustLinger = false
        patience = nil
        sendWatch.isRelayed = false
        pauses = 0
        reader = .waiting
        framing = .complete
    }

    /// Rejects an invalid head and closes the connection, because the request boundary is unknown.
    func refuse(_ error: HeadError) {
        startExchange()
        if isFromProxy { identifyClient(of: nil) }
        if shared.recorder != nil { startLogging(nil) }
        mustLinger = true
        respond(requestID, error.status, .bytes(ByteBuffer(bytes: jsonError(error.description)))) {
            $0.addJSONType()
        }
    }

    /// Responds with 500 if the request handler released its ``Exchange`` without responding.
    func abandon(_ id: UInt64) {
        guard isCurrent(id), !hasResponded else { return }
        shared.logger.error("request not answered by its handler")
        respond(id, 500, .bytes(ByteBuffer(bytes: jsonError("request not answered")))) {
            $0.addJSONType()
        }
    }

    /// Closes the connection if it is between requests.
    func closeIfIdle() {
        if phase == .head, pending.readableBytes == 0, !hasUnsentBytes { close() }
        if phase == .closing, !hasUnsentBytes { close() }
        keepAlive = false
    }

    /// Enforces the timeout of the connection's current ``Phase``; called periodically.
    func sweep() {
        let limits = shared.limits
        let now = shared.clock
        switch phase {
        case .head:
            if awaitsWritability {
                closeIfStalled()
            } else if parser != nil {
                if now - headStart >= limits.headTimeout { timeOutHead() }
            } else if now - lastProgress >= limits.idleTimeout {
                isDelivered ? close() : closeIfStalled()
            } else if shared.closesIdle {
                closeIfIdle()
            }
        case .serving:
            if isWriting { return closeIfStalled() }
            guard !hasResponded, isReadingBody, pauses == 0 else { return giveUpIfStuck() }
            if now - lastProgress >= limits.stallTimeout {
                failBody(.timedOut)
            } else if now - bodyStart > Limits.collectTimeout {
                streamSlowBody()
            }
        case .draining, .lingering:
            if now >= deadline { close() }
        case .closing:
            isDelivered ? close() : closeIfStalled()
        case .closed:
            break
        }
    }

    /// Ends a request that waits for its handler, if the handler no longer expects to finish it.
    private func giveUpIfStuck() {
        guard let reason = shared.handler.reasonToGiveUp(after: shared.clock - lastProgress) else {
            return
        }
        guard !hasResponded else { return close() }
        // The handler may still wake up, and must then take the client for gone.
        inputEnd.note()
        keepAlive = false
        failBody(.disconnected)
        // Clients and replicas take 503 for the promise that a change has had no effect.
        let isRead = isHead || method == .get
        respond(requestID, isRead ? 503 : 500, .bytes(ByteBuffer(bytes: jsonError(reason)))) {
            $0.addJSONType()
            if isRead { $0.add("Retry-After", "1") }
        }
    }

    private func timeOutHead() {
        parser = nil
        pending = ByteBuffer()
        refuse(.timedOut)
    }

    /// Closes the connection if its client has stopped taking the response.
    private func closeIfStalled() {
        let hasExpired = sendWatch.hasExpired(
            unsent: connection.unsentBytes, acknowledged: connection.delivery.acknowledged,
            lastProgress: lastProgress, now: shared.clock, shared.limits)
        if hasExpired { close() }
    }
}
