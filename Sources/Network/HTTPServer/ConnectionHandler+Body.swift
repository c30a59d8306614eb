import Bytes
import Sockets

/// Delivers a request body to its ``BodyReader``, which collects, streams or discards the bytes.
extension ConnectionHandler {
    /// Whether the ``RequestHandler`` has asked for the body, and part of it is still to come.
    var isReadingBody: Bool {
        guard !framing.isComplete else { return false }
        switch reader {
        case .collect, .stream: return true
        case .waiting, .discard, .failed: return false
        }
    }

    /// Starts to deliver the body of request `id` to `wanted`, which fails if the body is longer
    /// than `limit`.
    func readBody(_ id: UInt64, limit: UInt64, _ wanted: BodyReader) {
        guard isCurrent(id), !hasResponded else { return wanted.fail(.disconnected) }
        guard case .waiting = reader else {
            return wanted.fail(.malformed("requested twice"))
        }
        bodyLimit = limit
        bodyReceived = 0
        collected = ByteBuffer()
        lastProgress = shared.clock
        bodyStart = lastProgress
        switch framing {
        case .complete:
            reader = .discard
            if case .collect(let collection) = wanted {
                wanted.finish(collection.makeBuffer(0))
            } else {
                wanted.finish(ByteBuffer())
            }
        case .length(let length) where length > limit:
            reader = .failed
            wanted.fail(.tooLarge(limit: limit))
        case .length, .chunked:
            reader = wanted
            if awaitsContinue, pending.readableBytes == 0 { sendContinue() }
            awaitsContinue = false
            process()
        }
    }

    func sendContinue() {
        writeOutput()
        connection.write(ByteBuffer(staticString: "HTTP/1.1 100 Continue\r\n\r\n"))
        connection.flush()
    }

    /// Returns the whole body if it is small and has already arrived, and otherwise `nil`.
    func takeArrivedBody(_ id: UInt64) -> ByteBuffer? {
        guard isCurrent(id), case .waiting = reader, case .length(let length) = framing,
            length <= BufferPool.smallBytes, let body = pending.readSlice(length: Int(length))
        else { return nil }
        framing = .complete
        bodyReceived = length
        reader = .discard
        return shared.copyBody(body)
    }

    /// Stops delivering the body until a matching ``resumeReading(_:)``; pauses can nest.
    func pauseReading(_ id: UInt64) {
        if isCurrent(id) { pauses += 1 }
    }

    func resumeReading(_ id: UInt64) {
        guard isCurrent(id), pauses > 0 else { return }
        pauses -= 1
        guard pauses == 0 else { return }
        lastProgress = shared.clock
        process()
    }

    /// Passes the body bytes received so far (`pending`) to `reader`; returns whether it made
    /// progress.
    func feedBody() -> Bool {
        switch reader {
        case .waiting, .failed: return false
        case .collect, .stream:
            guard pauses == 0 else { return false }
        case .discard: break
        }
        switch framing {
        case .complete:
            return false
        case .length(let remaining):
            let count = Int(min(remaining, UInt64(pending.readableBytes)))
            guard count > 0, let piece = pending.readSlice(length: count) else {
                if !hasInputEnded, !isFilling, case .collect(let collection) = reader {
                    fill(collection, remaining)
                }
                return handleMissingInput()
            }
            let isLast = UInt64(count) == remaining
            framing = isLast ? .complete : .length(remaining - UInt64(count))
            deliver(piece, isLast: isLast)
        case .chunked(var decoder):
            let step = decoder.next(&pending)
            framing = .chunked(decoder)
            switch step {
            case .incomplete:
                return handleMissingInput()
            case .piece(let piece):
                deliver(piece, isLast: false)
            case .end:
                framing = .complete
                finishBody()
            case .failure(let reason):
                failBody(.malformed(reason))
            }
        }
        return true
    }

    /// Gives up on the body if the client has stopped sending; always returns false, for no
    /// progress.
    private func handleMissingInput() -> Bool {
        guard hasInputEnded else { return false }
        if case .discard = reader {
            // Let the current response finish, and close the connection afterwards.
            keepAlive = false
            reader = .failed
        } else {
            close()
        }
        return false
    }

    /// Passes one piece of the body to the reader.
    private func deliver(_ piece: ByteBuffer, isLast: Bool) {
        bodyReceived += UInt64(piece.readableBytes)
        switch reader {
        case .waiting, .failed:
            break
        case .discard:
            discard(piece.readableBytes)
        case .stream(let sink):
            guard bodyReceived <= bodyLimit else { return failBody(.tooLarge(limit: bodyLimit)) }
            // A borrowed piece is a slice of the event loop's receive buffer. Copy a small piece,
            // or a sink that retains it would keep that whole buffer allocated.
            let isSmall = isBorrowed && piece.readableBytes < Limits.joinedBytes
            sink.receive(isSmall ? ByteBuffer(copyOf: piece) : piece)
            if isLast { finishBody() }
        case .collect(let collection):
            guard bodyReceived <= bodyLimit else { return failBody(.tooLarge(limit: bodyLimit)) }
            collect(piece, collection)
            if isLast { finishBody() }
        }
    }

    /// Counts discarded bytes, and gives up the connection when there have been too many.
    private func discard(_ count: Int) {
        discardLeft -= count
        if discardLeft < 0, !framing.isComplete {
            keepAlive = false
            reader = .failed
        }
    }

    /// Aborts the request body and reports `error` to its reader.
    func failBody(_ error: BodyError) {
        let failed = reader
        collected = ByteBuffer()
        switch failed {
        case .collect, .stream: break
        case .discard where !framing.isComplete:
            keepAlive = false
            reader = .failed
            return
        case .waiting, .discard, .failed: return
        }
        reader = .failed
        failed.fail(error)
    }

    /// Decides, when the response starts, whether to read and discard the rest of the request body
    /// or to close the connection.
    func settleBody() {
        guard !framing.isComplete else { return }
        let budget = shared.limits.drainBytes
        discardLeft = budget
        collected = ByteBuffer()
        pauses = 0
        if case .failed = reader {
            keepAlive = false
            return
        }
        reader = .discard
        if awaitsContinue {
            // The client was never sent `100 Continue`, so it may or may not send the body. The
            // connection therefore cannot be reused.
            keepAlive = false
        } else if case .length(let remaining) = framing, remaining > UInt64(max(0, budget)) {
            keepAlive = false
        } else if case .chunked = framing, patience != nil {
            // The handler expects a long rest. A client that is not told of the close would lose
            // its next request.
            keepAlive = false
        }
    }

    /// Discards the rest of a body after the response; returns false if more input is needed.
    func drainBody() -> Bool {
        if framing.isComplete {
            nextRequest()
            return true
        }
        if case .failed = reader {
            lingerOrClose(for: Limits.lingerTimeout)
            return true
        }
        if feedBody() { return true }
        if hasInputEnded { closeAfterWrites() }
        return false
    }
}

/// Collecting a request body in one buffer.
extension ConnectionHandler {
    private func collect(_ piece: ByteBuffer, _ collection: BodyCollection) {
        if collected.capacity == 0 {
            var expected = UInt64(piece.readableBytes)
            if case .length(let remaining) = framing { expected += remaining }
            // A client can announce a huge Content-Length and send nothing, so the length is
            // believed only up to a limit. The buffer grows if more arrives.
            let believed = max(
                Int(min(expected, UInt64(Limits.announcedBytes))), piece.readableBytes)
            collected = collection.makeBuffer(believed)
        }
        collected.writeImmutableBuffer(piece)
        collection.onPiece?(collected, piece.readableBytes)
    }

    /// Starts a fill: the socket reads directly into the body buffer, and calls `filling` after
    /// each read and `filled` at the end.
    private func fill(_ collection: BodyCollection, _ remaining: UInt64) {
        var buffer = ByteBuffer()
        swap(&buffer, &collected)
        // Content-Length is untrusted, so grow in proportion to the bytes received so far.
        let step = Int(min(remaining, UInt64(max(Limits.announcedBytes, buffer.readableBytes))))
        if buffer.capacity == 0 {
            buffer = collection.makeBuffer(step)
        } else {
            buffer.reserveCapacity(minimumWritableBytes: step + collection.tailroom)
        }
        isFilling = true
        connection.fill(consume buffer, count: step)
    }

    /// Accounts for `count` bytes that a fill has read into `buffer`.
    func filling(_ buffer: ByteBuffer, new count: Int) {
        lastProgress = shared.clock
        bodyReceived += UInt64(count)
        if case .length(let remaining) = framing {
            framing = remaining > UInt64(count) ? .length(remaining - UInt64(count)) : .complete
        }
        switch reader {
        case .collect(let collection): collection.onPiece?(buffer, count)
        case .waiting, .stream, .discard, .failed:
            // The request handler responded, or reading the body failed, during this fill. The
            // bytes are no longer wanted, and count against the limit on discarded input.
            if phase == .lingering {
                discardLeft -= count
            } else {
                discard(count)
            }
            process()
        }
    }

    /// Takes the buffer back at the end of a fill.
    func filled(_ buffer: consuming ByteBuffer) {
        isFilling = false
        if case .collect = reader {
            // A second reference would trigger copy-on-write at the next append.
            collected = consume buffer
            if framing.isComplete { finishBody() }
        }
        process()
    }

    /// Stops collecting a slow body if its reader has a sink for that case, and passes the sink what
    /// has arrived.
    func streamSlowBody() {
        guard case .collect(let collection) = reader, let makeSink = collection.whenSlow else {
            return
        }
        let arrived = isFilling ? connection.endFill() : collected
        collected = ByteBuffer()
        isFilling = false
        let sink = makeSink()
        reader = .stream(sink)
        if arrived.readableBytes > 0 { sink.receive(arrived) }
        process()
    }

    /// Tells the reader that the body is complete.
    private func finishBody() {
        let finished = reader
        var body = ByteBuffer()
        swap(&body, &collected)
        switch finished {
        case .collect(let collection):
            reader = .discard
            if body.capacity == 0 { body = collection.makeBuffer(0) }
            if body.writableBytes < collection.tailroom {
                body.reserveCapacity(minimumWritableBytes: collection.tailroom)
            }
        case .stream: reader = .discard
        case .waiting, .discard, .failed: return
        }
        finished.finish(consume body)
    }
}
