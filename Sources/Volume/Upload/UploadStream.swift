import Bytes
import HTTPServer
import Model
import Needles

/// Streams an upload that is large, slow, of unknown size or short of memory into a ``SpoolWriter``.
///
/// Backpressure limits the client to the speed of the disk. A spool has no directory entry, so a
/// failed upload leaves nothing behind. Confined to the exchange's event loop.
final class UploadStream: BodySink {
    /// The context holds none of the budget, because the writer does its own accounting.
    private let context: UploadContext
    private var form: FormReader?
    private var writer: SpoolWriter?
    /// The file's metadata, which precedes the data when another replica sends the file; see
    /// ``MemberMessage``.
    private var fields = ByteBuffer()
    /// The number of bytes of the body that have arrived.
    private var received: UInt64 = 0
    private var isPaused = false
    /// Whether the body has ended or the upload has failed; further input is dropped.
    private var isDone = false
    /// The id under which the data is kept, if it is only the first part of a relayed file.
    private var prefixID: UInt64?

    init(_ context: UploadContext) {
        self.context = context
        if case .multipart(let boundary) = context.head.form {
            form = FormReader(boundary: boundary)
        } else {
            beginFile(context.head.raw)
        }
    }

    /// Streams the request body, and stores the file that it contains.
    static func receive(
        _ context: UploadContext, continuing spool: Spool? = nil, asPrefix id: UInt64? = nil
    ) {
        let stream = UploadStream(context)
        stream.prefixID = id
        if let spool { stream.writer?.resume(spool) }
        let hasEnvelope = context.head.form != .raw
        let limit = context.sizeLimit
        context.exchange.readBody(
            limit: hasEnvelope ? limit + UploadContext.envelopeLimit : limit, into: stream)
    }

    func receive(_ piece: ByteBuffer) {
        guard !isDone else { return }
        received += UInt64(piece.readableBytes)
        var piece = piece
        if case .member(_, let fieldBytes) = context.head.form, fields.readableBytes < fieldBytes {
            let count = min(fieldBytes - fields.readableBytes, piece.readableBytes)
            fields.writeImmutableBuffer(piece.readSlice(length: count) ?? ByteBuffer())
        }
        if form == nil { take(piece) } else { parse(piece) }
        // The last piece need not go to a spool, because a complete file may wait for memory.
        guard let writer, received != context.request.contentLength else { return }
        writer.settle()
        if writer.isBacklogged { pause() }
    }

    /// Stores the file after the last piece of the body.
    func end() {
        guard !isDone else { return }
        do {
            try form?.finish()
        } catch {
            return refuse(.multipart(error))
        }
        guard let writer else {
            return refuse(context.tooLarge)
        }
        isDone = true
        var client = ChangeClient(context.exchange)
        client.relay = writer.relay
        writer.finish { [context, client, prefixID, fields, ignored = form?.ignored ?? []] result in
            switch result {
            case .success(var file):
                if let prefixID { return context.keep(file, asPrefix: prefixID) }
                file.fields = fields
                file.ignored = ignored
                context.store(streamed: file, for: client)
            case .failure(let error): context.fail(error)
            }
        }
    }

    /// Aborts the upload because its body could not be read.
    func failed(_ error: BodyError) {
        guard !isDone else { return }
        isDone = true
        dropWriter()
        context.bodyFailed(error)
    }

    private func parse(_ piece: ByteBuffer) {
        form?.feed(piece)
        do {
            while let event = try form?.next() {
                switch event {
                case .file(let headers): beginFile(headers)
                case .data(let bytes): take(bytes)
                }
            }
            form?.releaseInput()
        } catch {
            refuse(.multipart(error))
        }
    }

    private func beginFile(_ headers: MultipartHeaders) {
        dropWriter()
        writer = SpoolWriter(context, headers: headers) { [weak self] in self?.wrote($0) }
    }

    /// Appends to the file, or drops it if it becomes too large; a later part may still replace it.
    private func take(_ bytes: ByteBuffer) {
        guard let writer else { return }
        let limit = context.sizeLimit
        guard writer.total + UInt64(bytes.readableBytes) <= limit else { return dropWriter() }
        writer.append(bytes)
    }

    /// Handles the result of a write to the spool.
    private func wrote(_ result: Result<Void, NeedleError>) {
        if case .failure(let error) = result, !isDone {
            isDone = true
            context.fail(error)
        }
        if isDone || writer?.isBacklogged != true { resume() }
    }

    private func refuse(_ error: UploadError) {
        isDone = true
        dropWriter()
        context.refuse(error)
    }

    /// Discards the received data and resumes reading, since a discarded writer no longer calls
    /// back.
    private func dropWriter() {
        writer.take()?.discard()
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

extension UploadContext {
    /// Stores a file that a stream has received, after reserving the memory for that.
    ///
    /// A small file is read back from its spool, so that whether it is compressed does not depend on
    /// the speed of its client or on the load of the server.
    fileprivate func store(streamed file: UploadedFile, for client: ChangeClient) {
        let length = Int(file.body.length)
        let isSmall =
            length <= SpoolWriter.pieceBytes
            || max(request.contentLength ?? .max, file.body.length) <= UploadContext.memoryLimit
        // A large file is copied from its spool piece by piece.
        let reserved = isSmall ? length : SpoolWriter.pieceBytes
        budget.reserve(reserved, on: exchange.loop) { [self] isGranted in
            guard isGranted else {
                return handler.respond(
                    exchange, to: request, 503,
                    error: "too many concurrent uploads: \(budget.capacity) bytes are in use",
                    retryAfter: 1)
            }
            let context = holding(reserved)
            guard isSmall, case .spool(let spool) = file.body else {
                return context.store(file, for: client)
            }
            onDisk({ try spool.read(at: 0, upTo: length) }) { result in
                switch result {
                case .success(let bytes):
                    var loaded = file
                    // A short or damaged read must not get a new checksum that covers it up.
                    loaded.body = .bytes(bytes)
                    let isIntact = loaded.body.checksum == spool.checksum
                    guard isIntact, bytes.readableBytes == length else {
                        return context.fail(
                            NeedleError.io("the upload's temporary file is damaged, try again"))
                    }
                    context.store(loaded, for: client)
                case .failure(let error): context.fail(error)
                }
            }
        }
    }
}
