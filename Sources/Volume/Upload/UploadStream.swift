import Bytes
import HTTPServer
import Model
import Needles

/// Streams an upload that is too large for memory, or of unknown size, into a spool (a temporary
/// file).
///
/// The first bytes stay in memory, so that small bodies of unknown length are not written twice.
/// Backpressure limits the client to the speed of the disk. A spool has no directory entry, so a
/// failed upload leaves nothing behind. Confined to the exchange's event loop.
final class UploadStream: BodySink {
    /// The number of bytes that a stream reserves from the memory budget: the piece that fills, and
    /// the piece that is being written.
    static let reservedBytes = 2 * memoryBytes
    /// The maximum number of bytes buffered before a spool is created.
    static let memoryBytes = 256 << 10

    private let context: UploadContext
    private var parser: MultipartParser?
    private var choice = PartChoice()
    private var headers: MultipartHeaders
    private var writer: SpoolWriter
    /// The file's metadata, which precedes the data when another replica sends the file; see
    /// ``MemberMessage``.
    private var fields = ByteBuffer()
    private var isPaused = false
    /// Whether the stream has finished or failed; further input is dropped.
    private var isDone = false
    private var hasEnded = false
    private var isTooLarge = false

    private init(_ context: UploadContext) {
        self.context = context
        headers = context.head.raw
        if case .multipart(let boundary) = context.head.form {
            parser = MultipartParser(boundary: boundary)
        }
        writer = SpoolWriter(context, headers: headers)
    }

    /// Streams the request body, and stores the file that it contains.
    static func receive(_ context: UploadContext) {
        let stream = UploadStream(context)
        let hasEnvelope = context.head.form != .raw
        let limit = context.handler.configuration.fileSizeLimit
        context.exchange.readBody(
            limit: hasEnvelope ? limit + UploadContext.envelopeLimit : limit, into: stream)
    }

    func receive(_ piece: ByteBuffer) {
        guard !isDone else { return }
        var piece = piece
        if case .member(_, let fieldBytes) = context.head.form, fields.readableBytes < fieldBytes {
            let count = min(fieldBytes - fields.readableBytes, piece.readableBytes)
            fields.writeImmutableBuffer(piece.readSlice(length: count) ?? ByteBuffer())
            guard piece.readableBytes > 0 else { return }
        }
        guard parser != nil else { return take(piece) }
        parser?.feed(piece)
        do {
            while !isDone, !choice.isComplete, let event = try parser?.next() { take(event) }
            if choice.isComplete { parser?.drop() }
        } catch {
            refuse(.multipart(error))
        }
    }

    /// Stores the file after the last piece of the body.
    func end() {
        guard !isDone else { return }
        if let parser, !choice.isComplete {
            do {
                try parser.finish()
            } catch {
                return refuse(.multipart(error))
            }
        }
        guard !isTooLarge else {
            return refuse(.tooLarge(limit: context.handler.configuration.fileSizeLimit))
        }
        hasEnded = true
        let client = ChangeClient(context.exchange)
        writer.finish { [self] result in
            guard !isDone else { return }
            isDone = true
            switch result {
            case .success(var file):
                file.fields = fields
                context.store(file, for: client)
            case .failure(let error): context.fail(error)
            }
        }
    }

    /// Aborts the upload because its body could not be read.
    func failed(_ error: BodyError) {
        guard !isDone, !hasEnded else { return }
        isDone = true
        dropWriter()
        context.bodyFailed(error)
    }

    private func take(_ event: MultipartParser.Event) {
        switch event {
        case .part(let headers):
            guard choice.begin(headers) else { return }
            dropWriter()
            self.headers = headers
            isTooLarge = false
            writer = SpoolWriter(context, headers: headers)
        case .data(let bytes): if choice.takesData { take(bytes) }
        case .partEnd: choice.end()
        case .end: break
        }
    }

    private func take(_ bytes: ByteBuffer) {
        guard !isTooLarge else { return }
        let limit = context.handler.configuration.fileSizeLimit
        guard writer.total + UInt64(bytes.readableBytes) <= limit else {
            isTooLarge = true
            return dropWriter()
        }
        writer.append(bytes) { [weak self] result in self?.wrote(result) }
        if writer.isBacklogged { pause() }
    }

    /// Handles the result of a write to the spool.
    private func wrote(_ result: Result<Void, NeedleError>) {
        if case .failure(let error) = result, !isDone {
            isDone = true
            writer.discard()
            context.fail(error)
        }
        if isDone || !writer.isBacklogged { resume() }
    }

    private func refuse(_ error: UploadError) {
        isDone = true
        dropWriter()
        context.refuse(error)
    }

    /// Discards the received data and resumes reading, since a discarded writer no longer calls
    /// back.
    private func dropWriter() {
        writer.discard()
        resume()
    }

    private func pause() {
        guard !isPaused else { return }
        isPaused = true
        context.exchange.pauseReading()
    }

    private func resume() {
        guard isPaused else { return }
        isPaused = false
        context.exchange.resumeReading()
    }
}
