import Bytes
import Platform
import Sockets

/// Writes responses: the head (status line and headers), followed by the body.
extension ConnectionHandler {
    /// Writes a response, or discards `body` if the request is no longer waiting for one.
    func respond(
        _ id: UInt64, _ status: HTTPStatus, _ body: ResponseBody,
        _ headers: (inout HeaderWriter) -> Void
    ) {
        guard beginResponse(id, status) else { return body.discard() }
        if isHead || status.isBodyless {
            respondWithoutBody(status, body, headers)
        } else {
            switch body {
            case .empty, .omitted, .none:
                writeHead(status, .length(0), 0, headers)
                finishOutput()
            case .bytes(let bytes):
                respond(status, bytes, headers)
            case .stream(let length, let source):
                let framing: ResponseFraming =
                    length.map { .length($0) } ?? (isHTTP10 ? .untilClose : .chunked)
                if length == nil, isHTTP10 { keepAlive = false }
                writeHead(status, framing, 0, headers)
                start(.stream(source, remaining: length, isChunked: framing == .chunked))
            case .file(let slice):
                writeHead(status, .length(UInt64(slice.length)), 0, headers)
                writeOutput()
                connection.write(file: slice)
                responseBytes = UInt64(slice.length)
                finishWriting()
            case .slices(let length, let source):
                writeHead(status, .length(length), 0, headers)
                start(.slices(source, remaining: length))
            }
        }
        process()
    }

    /// Writes a response whose body is the byte range `body` of the buffer `record`.
    ///
    /// The buffer has free space in front for the head, so that a large body is sent without a
    /// copy.
    func respond(
        _ id: UInt64, _ status: HTTPStatus, _ record: consuming ByteBuffer, _ body: Range<Int>,
        _ headers: (inout HeaderWriter, ByteBuffer) -> Void
    ) {
        guard beginResponse(id, status) else { return shared.keepRecord(record) }
        let framing = ResponseFraming.length(UInt64(body.count))
        let hasBody = !isHead && !status.isBodyless
        if hasBody { responseBytes = UInt64(truncatingIfNeeded: body.count) }
        if !hasBody || body.count <= Limits.copiedBytes {
            writeHead(status, status.isBodyless ? .none : framing, hasBody ? body.count : 0) {
                headers(&$0, record)
            }
            record.moveReaderIndex(to: body.lowerBound)
            record.moveWriterIndex(to: body.upperBound)
            if hasBody { output.writeImmutableBuffer(record) }
        } else {
            writeOutput()
            writeHead(status, framing, 0) { headers(&$0, record) }
            record.moveReaderIndex(to: body.lowerBound)
            record.moveWriterIndex(to: body.upperBound)
            if record.prependBuffer(output) {
                shared.keepScratch(output)
                output = ByteBuffer()
            } else {
                writeOutput()
            }
            connection.write(record)
        }
        shared.keepRecord(record)
        finishOutput()
        process()
    }

    /// Marks the response as started and decides whether to keep the connection alive.
    ///
    /// - Returns: False if the client has disconnected or the request already has a response.
    private func beginResponse(_ id: UInt64, _ status: HTTPStatus) -> Bool {
        guard isCurrent(id), !hasResponded else { return false }
        hasResponded = true
        self.status = status.code
        if status.code >= 500 { shared.unmetered.errors &+= 1 }
        if let began = began.take() {
            shared.count(method, status.code, nanoseconds: began.nanoseconds)
        }
        lastProgress = shared.clock
        settleBody()
        if shared.isDraining || (hasInputEnded && pending.readableBytes == 0) { keepAlive = false }
        return true
    }

    /// Writes only the head, for a HEAD request or a status that has no body.
    private func respondWithoutBody(
        _ status: HTTPStatus, _ body: ResponseBody, _ headers: (inout HeaderWriter) -> Void
    ) {
        var framing = ResponseFraming.none
        if !status.isBodyless {
            if case .none = body {} else if let length = body.length { framing = .length(length) }
        }
        body.discard()
        writeHead(status, framing, 0, headers)
        finishOutput()
    }

    /// Writes a response whose body is in memory.
    ///
    /// A small body is copied behind the head, and a large one is sent in segments.
    private func respond(
        _ status: HTTPStatus, _ bytes: ByteBuffer, _ headers: (inout HeaderWriter) -> Void
    ) {
        let count = bytes.readableBytes
        let isJoined = count <= Limits.joinedBytes
        writeHead(status, .length(UInt64(count)), isJoined ? count : 0, headers)
        if isJoined {
            output.writeImmutableBuffer(bytes)
        } else if count <= Limits.segmentBytes {
            writeOutput()
            connection.write(bytes)
        } else {
            return start(.bytes(bytes))
        }
        responseBytes = UInt64(truncatingIfNeeded: count)
        finishOutput()
    }

    /// Completes a response that is fully queued in `output` or on the connection.
    private func finishOutput() {
        if keepAlive { responseWritten() } else { finishWriting() }
    }

    /// Completes the response once all of its bytes have been sent.
    private func finishWriting() {
        writeOutput()
        isWriting = true
        connection.whenWritten { isWritten in
            if isWritten { self.responseWritten() } else { self.close() }
        }
    }

    /// Starts to send a body segment by segment.
    private func start(_ content: PumpContent) {
        if !isKernelQueueLimited {
            isKernelQueueLimited = true
            connection.limitKernelQueue(to: SendWatch.kernelQueueBytes)
        }
        let pump = ResponsePump(connection: self, content: content)
        self.pump = pump
        pump.run()
    }

    /// Advances the connection once the whole response has been sent or queued.
    ///
    /// A keep-alive connection discards the unread part of the request body, and then reads the
    /// next request. Any other connection is closed.
    func responseWritten() {
        guard phase == .serving else { return }
        if unlogged != nil { logAccess(isComplete: true) }
        pump = nil
        isWriting = false
        lastProgress = shared.clock
        guard keepAlive else {
            if !framing.isComplete {
                lingerOrClose(for: shared.limits.stallTimeout)
            } else if mustLinger {
                lingerOrClose(for: Limits.lingerTimeout)
            } else {
                closeAfterWrites()
            }
            return process()
        }
        if framing.isComplete {
            nextRequest()
        } else {
            phase = .draining
            deadline = shared.clock + shared.limits.stallTimeout
        }
        process()
    }

    /// Prepares to read the next request, or closes the connection if it is not kept alive.
    func nextRequest() {
        guard keepAlive else { return closeAfterWrites() }
        phase = .head
        lastProgress = shared.clock
    }

    /// Half-closes the connection and waits up to `time` for the client to close.
    ///
    /// Closing with unread input would send a reset, and the client could lose the response.
    func lingerOrClose(for time: Duration) {
        guard !hasInputEnded else { return closeAfterWrites() }
        phase = .lingering
        discardLeft = patience?.bytes ?? shared.limits.drainBytes
        deadline = shared.clock + time
        writeOutput()
        connection.closeOutput()
    }

    /// Writes status line and headers to `output`, with room for `extra` bytes more.
    private func writeHead(
        _ status: HTTPStatus, _ framing: ResponseFraming, _ extra: Int,
        _ headers: (inout HeaderWriter) -> Void
    ) {
        var buffer = ByteBuffer()
        swap(&buffer, &output)
        if buffer.capacity == 0 {
            buffer = shared.takeScratch(capacity: 512 + extra)
        } else {
            buffer.reserveCapacity(minimumWritableBytes: 512 + extra)
        }
        var writer = HeaderWriter(buffer: buffer)
        buffer = ByteBuffer()
        if status.code == 200, !isHTTP10 {
            writer.buffer.writeBytes(shared.okLines)
        } else if status.code == 201, !isHTTP10 {
            writer.buffer.writeStaticString("HTTP/1.1 201 Created\r\n")
            writer.buffer.writeBytes(shared.dateLine)
        } else {
            writer.buffer.writeStaticString(isHTTP10 ? "HTTP/1.0 " : "HTTP/1.1 ")
            writer.buffer.writeDecimal(UInt64(min(max(status.code, 100), 999)))
            writer.buffer.writeStaticString(" ")
            writer.buffer.writeStaticString(status.reasonPhrase)
            writer.buffer.writeStaticString("\r\n")
            writer.buffer.writeBytes(shared.dateLine)
        }
        if let clientRequestID {
            writer.add("X-Amz-Request-Id", clientRequestID)
        } else if let name = shared.requestIDGenerator?.next() {
            writer.add(name)
        }
        if verdict != nil, let verdict = verdict.take() {
            writer.add(verdict.header, verdict.address)
        }
        writer.second = UInt64(clamping: shared.dateSecond)
        headers(&writer)
        if !keepAlive {
            writer.buffer.writeStaticString("Connection: close\r\n")
        } else if isHTTP10 {
            writer.buffer.writeStaticString("Connection: keep-alive\r\n")
        }
        switch framing {
        case .length(let length):
            writer.add("Content-Length", magnitude: length, isNegative: false)
            writer.buffer.writeStaticString("\r\n")
        case .chunked:
            writer.buffer.writeStaticString("Transfer-Encoding: chunked\r\n\r\n")
        case .none, .untilClose:
            writer.buffer.writeStaticString("\r\n")
        }
        output = writer.buffer
    }
}

/// How the end of a response body is indicated.
enum ResponseFraming: Equatable {
    case length(UInt64), chunked, untilClose, none
}
