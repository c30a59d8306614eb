import Bytes
import Log
import Sockets

/// The unsent part of the body that a ``ResponsePump`` sends.
enum PumpContent {
    /// A body that is in memory.
    case bytes(ByteBuffer)
    /// A body that a source produces piece by piece; `remaining` is `nil` if its length is unknown.
    case stream(any BodySource, remaining: UInt64?, isChunked: Bool)
    /// A body that consists of ranges of files.
    case slices(any FileSource, remaining: UInt64)

    /// Tells the body's source that nothing more will be read from it.
    func release() {
        switch self {
        case .bytes: break
        case .stream(let source, _, _): source.finished()
        case .slices(let source, _): source.finished()
        }
    }
}

/// Sends a large body segment by segment, each when the one before it has been written.
///
/// Between segments the loop turns to other connections. Used on the connection's event loop only.
final class ResponsePump {
    private let handler: ConnectionHandler
    private var connection: Connection { handler.connection }
    private var content: PumpContent
    private var isDone = false

    /// The number of bytes not yet queued on the connection, or 0 if the length is unknown.
    var remainingBytes: UInt64 {
        switch content {
        case .bytes(let bytes): UInt64(bytes.readableBytes)
        case .stream(_, let remaining, _): remaining ?? 0
        case .slices(_, let remaining): remaining
        }
    }

    init(connection: ConnectionHandler, content: PumpContent) {
        handler = connection
        self.content = content
    }

    /// Stops sending and releases the body's source; safe to call more than once.
    func cancel() {
        guard !isDone else { return }
        isDone = true
        handler.isWriting = false
        content.release()
    }

    /// Sends the next segment.
    func run() {
        guard !isDone else { return }
        handler.isWriting = false
        switch content {
        case .bytes(var rest):
            let count = min(rest.readableBytes, Limits.segmentBytes)
            guard count > 0, let segment = rest.readSlice(length: count) else { return finish() }
            content = .bytes(rest)
            handler.responseBytes &+= UInt64(count)
            write(segment)
        case .stream(let source, _, _): ask(source.next, received)
        case .slices(let source, _): ask(source.next, received)
        }
    }

    /// Requests the next piece, and flushes pending output unless the piece arrives synchronously.
    private func ask<Piece>(
        _ next: (@escaping (Result<Piece?, any Error>) -> Void) -> Void,
        _ received: @escaping (Result<Piece?, any Error>) -> Void
    ) {
        var isSynchronous = false
        next { result in
            isSynchronous = true
            received(result)
        }
        if !isSynchronous { flush() }
    }

    private func received(_ result: Result<ByteBuffer?, any Error>) {
        guard !isDone, case .stream(let source, let remaining, let isChunked) = content else {
            return
        }
        switch result {
        case .failure(let error):
            fail("\(error)")
        case .success(.none):
            guard (remaining ?? 0) == 0 else { return fail("body shorter than announced") }
            if isChunked { handler.output.writeStaticString("0\r\n\r\n") }
            if isChunked { writeThen { self.finish() } } else { finish() }
        case .success(.some(let piece)):
            let count = UInt64(piece.readableBytes)
            guard count > 0 else { return again() }
            if let remaining {
                guard count <= remaining else { return fail("body longer than announced") }
                content = .stream(source, remaining: remaining - count, isChunked: isChunked)
            }
            handler.responseBytes &+= count
            if isChunked { writeChunk(piece) } else { write(piece) }
        }
    }

    private func received(_ result: Result<FileSlice?, any Error>) {
        guard !isDone, case .slices(let source, let remaining) = content else { return }
        switch result {
        case .failure(let error):
            fail("\(error)")
        case .success(.none):
            if remaining == 0 { finish() } else { fail("body shorter than announced") }
        case .success(.some(let slice)):
            let count = UInt64(slice.length)
            guard count <= remaining else { return fail("body longer than announced") }
            content = .slices(source, remaining: remaining - count)
            handler.responseBytes &+= count
            handler.writeOutput()
            connection.write(file: slice)
            writeThen { self.again() }
        }
    }

    /// Writes one piece with the framing of chunked transfer encoding.
    private func writeChunk(_ piece: ByteBuffer) {
        handler.output.writeString(String(piece.readableBytes, radix: 16))
        handler.output.writeStaticString("\r\n")
        handler.writeOutput()
        connection.write(piece)
        write(ByteBuffer(staticString: "\r\n"))
    }

    private func write(_ bytes: ByteBuffer) {
        handler.writeOutput()
        connection.write(bytes)
        writeThen { self.again() }
    }

    /// Flushes the output and calls `next` once it has been sent.
    private func writeThen(_ next: @escaping () -> Void) {
        handler.writeOutput()
        handler.isWriting = true
        connection.whenWritten { isWritten in
            guard !self.isDone else { return }
            guard isWritten else { return self.fail("connection closed") }
            self.handler.lastProgress = self.handler.shared.clock
            next()
        }
        connection.flush()
    }

    private func flush() {
        handler.writeOutput()
        connection.flush()
    }

    /// Defers the next segment, so that a fast client cannot starve other connections.
    private func again() { handler.loop.later { self.run() } }

    private func finish() {
        guard !isDone else { return }
        isDone = true
        content.release()
        handler.responseWritten()
    }

    private func fail(_ reason: String) {
        guard !isDone else { return }
        handler.shared.logger.debug("response aborted", metadata: ["reason": "\(reason)"])
        cancel()
        handler.close()
    }
}
