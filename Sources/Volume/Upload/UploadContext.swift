import Access
import Bytes
import HTTPServer
import Model
import Needles
import Platform
import Replication
import Sockets

/// The file extracted from a request body.
struct UploadedFile: Sendable {
    var headers: MultipartHeaders
    var body: NeedleContent.Body
    /// The uncompressed size and MD5, if they were computed while receiving.
    var digest: (size: UInt64, md5: String?)?
    /// The CRC-32C of an in-memory body, if it was computed while receiving.
    var checksum: UInt32?
    /// Whether the file is too large to compress, although it is in memory.
    var isLarge = false
    /// The encoded metadata, if another replica sent the file; see ``MemberMessage``.
    var fields = ByteBuffer()
    var ignored: [IgnoredPart] = []
}

/// Why an upload is refused before it reaches a volume.
enum UploadError: Error, Sendable, Equatable, CustomStringConvertible {
    case tooLarge(limit: UInt64)
    case wrongMD5(expected: String, found: String, size: UInt64)
    case pairsTooLong(bytes: Int)
    case multipart(MultipartError)
    /// The upload has something that its token does not allow.
    case beyondToken(_ status: Int, String)

    var status: HTTPStatus {
        if case .beyondToken(let status, _) = self { HTTPStatus(status) } else { 400 }
    }

    /// The error message; clients depend on its text.
    var description: String {
        switch self {
        case .tooLarge(let limit): "file over the limited \(limit) bytes"
        case .wrongMD5(let expected, let found, let size):
            "Content-MD5 did not match md5 of file data expected [\(expected)] received [\(found)] "
                + "size \(size)"
        case .pairsTooLong(let bytes):
            "the Seaweed- headers take \(bytes) bytes as JSON: keep them below \(Pairs.limit)"
        case .multipart(let error): error.description
        case .beyondToken(_, let excess): "the token does not allow \(excess)"
        }
    }
}

/// A validated upload: the content to store, and the values for the response.
///
/// Like ``UploadContext``, it is a class because closures pass it between threads, and a reference
/// is cheaper than copying every field.
final class PreparedUpload: Sendable {
    let content: NeedleContent
    /// The uncompressed size in bytes.
    let size: UInt64
    let name: String
    let mime: String
    /// The name and content type, even if they are too long to store.
    let sentName: String
    let sentMime: String
    /// The verified MD5 that the client sent; empty if it sent none.
    let contentMD5: String
    let ignored: [IgnoredPart]

    /// Verifies the MD5, determines the name and content type, and compresses the body if
    /// worthwhile.
    ///
    /// Takes time in proportion to the body.
    init(_ file: UploadedFile, head: UploadHead) throws(UploadError) {
        let headers = file.headers
        let expected = headers.contentMD5.isEmpty ? head.contentMD5 : headers.contentMD5
        let digest = PreparedUpload.digest(
            of: file, needsMD5: !expected.isEmpty, isReplicate: head.isReplicate)
        if !expected.isEmpty, let found = digest.md5, found != expected {
            throw .wrongMD5(expected: expected, found: found, size: digest.size)
        }
        let name = UploadRules.baseName(headers.filename)
        let mime = UploadRules.mime(headers, name: name, head: head)
        var content = NeedleContent(body: file.body)
        content.checksum = file.checksum
        content.isCompressed = headers.coding.isGzip
        if case .bytes(let bytes) = file.body, PreparedUpload.mayCompress(file, head),
            PreparedUpload.isCompressible(bytes, mime: mime),
            let compressed = Gzip.compress(bytes)
        {
            content.body = .bytes(compressed)
            content.checksum = nil
            content.isCompressed = true
        }
        content.isChunkManifest = head.isChunkManifest
        content.name = name.utf8.count <= UploadRules.textLimit ? name : nil
        content.mime = mime.utf8.count <= UploadRules.textLimit ? mime : nil
        content.lastModified = head.lastModified
        content.ttl = head.ttl
        content.pairs =
            headers.coding.other.isEmpty
            ? head.pairs : Pairs.json(head.pairs, adding: "Content-Encoding", headers.coding.other)
        if let bytes = content.pairs?.utf8.count, bytes >= Pairs.limit {
            throw .pairsTooLong(bytes: bytes)
        }
        self.content = content
        self.name = content.name ?? ""
        self.mime = content.mime ?? ""
        sentName = name
        sentMime = mime
        size = digest.size
        contentMD5 = expected
        ignored = file.ignored
    }

    /// Copies an upload with a new body, keeping the MD5 of the original bytes.
    init(_ upload: PreparedUpload, replacingBody bytes: ByteBuffer) {
        var content = upload.content
        content.body = .bytes(bytes)
        content.checksum = nil
        self.content = content
        size = UInt64(bytes.readableBytes)
        name = upload.name
        mime = upload.mime
        contentMD5 = upload.contentMD5
        sentName = upload.sentName
        sentMime = upload.sentMime
        ignored = upload.ignored
    }

    private static func digest(
        of file: UploadedFile, needsMD5: Bool, isReplicate: Bool
    ) -> (size: UInt64, md5: String?) {
        if let digest = file.digest { return digest }
        guard case .bytes(let bytes) = file.body,
            needsMD5 || (file.headers.coding.isGzip && !isReplicate)
        else {
            // Skip decompressing a replicated write: only the server that responds to the client
            // needs the uncompressed size.
            return (file.body.length, nil)
        }
        var digest = UploadDigest(isGzip: file.headers.coding.isGzip, needsMD5: needsMD5)
        digest.update(bytes)
        return digest.finish()
    }

    /// Returns whether preparing a file requires a pass over all its bytes.
    static func needsFullPass(_ file: UploadedFile, _ head: UploadHead) -> Bool {
        let headers = file.headers
        guard headers.contentMD5.isEmpty, head.contentMD5.isEmpty else { return true }
        guard case .bytes(let bytes) = file.body, !head.isReplicate else { return false }
        if headers.coding.isGzip { return true }
        let name = UploadRules.baseName(headers.filename)
        let mime = UploadRules.mime(headers, name: name, head: head)
        return mayCompress(file, head) && isCompressible(bytes, mime: mime)
    }

    /// Returns whether the server may compress a file.
    ///
    /// A file is stored as sent if it already has a content encoding, comes from another replica,
    /// or is large.
    private static func mayCompress(_ file: UploadedFile, _ head: UploadHead) -> Bool {
        file.headers.coding == ContentCoding() && !head.hasEncodingPair && !head.isReplicate
            && !file.isLarge
    }

    /// Returns whether a body is worth compressing; without a content type, its bytes decide.
    static func isCompressible(_ bytes: ByteBuffer, mime: String) -> Bool {
        guard bytes.readableBytes > 0 else { return false }
        guard mime.isEmpty else { return UploadRules.isCompressible(mime: mime) }
        let sniffed = unsafe bytes.withUnsafeReadableBytes { bytes in
            ContentType.sniff(unsafe Span(_unsafeBytes: bytes))
        }
        return UploadRules.isCompressible(mime: sniffed)
    }

    /// Formats a checksum as an ETag: eight lower-case hexadecimal digits.
    static func eTag(_ checksum: UInt32) -> String {
        let digits = String(checksum, radix: 16)
        return String(repeating: "0", count: 8 - digits.utf8.count) + digits
    }
}

/// The state of one upload, from its request head to its response.
final class UploadContext: Sendable {
    let handler: WriteHandler
    let request: HTTPRequest
    let exchange: Exchange
    let head: UploadHead
    let volume: Volume
    /// The bytes reserved from the ``MemoryBudget`` until the response is sent.
    let reserved: Int

    init(
        handler: WriteHandler, request: HTTPRequest, exchange: Exchange, head: UploadHead,
        volume: Volume, reserved: Int
    ) {
        self.handler = handler
        self.request = request
        self.exchange = exchange
        self.head = head
        self.volume = volume
        self.reserved = reserved
    }

    /// Returns a context for the same upload that holds `bytes` of the ``budget``.
    func holding(_ bytes: Int) -> UploadContext {
        UploadContext(
            handler: handler, request: request, exchange: exchange, head: head, volume: volume,
            reserved: bytes)
    }

    var budget: MemoryBudget { handler.budget(for: head, in: volume) }

    /// The size of the largest file that both the server and the token allow.
    var sizeLimit: UInt64 {
        min(handler.configuration.fileSizeLimit, head.limits?.maxBytes ?? .max)
    }

    var tooLarge: UploadError {
        sizeLimit == head.limits?.maxBytes
            ? .beyondToken(413, "more than \(sizeLimit) bytes") : .tooLarge(limit: sizeLimit)
    }

    /// The size up to which a body of known length is always stored from memory.
    ///
    /// Larger bodies are not compressed, so that a range request needs only one disk read.
    static let memoryLimit = 1 << 20
    /// The size up to which a body above ``memoryLimit`` is still received into memory, provided
    /// that the ``MemoryBudget`` has room.
    ///
    /// The limit covers the chunks that SeaweedFS filers and gateways upload. A body that is not
    /// held in memory goes through a spool, so each byte is written to disk twice.
    static let spareMemoryLimit = 8 << 20
    /// The bytes of multipart framing by which a body may exceed ``memoryLimit`` or
    /// ``spareMemoryLimit``.
    static let formLimit = 16 << 10
    /// Bodies larger than this are hashed and compressed on a disk thread, not on the event loop.
    static let loopWorkLimit = 64 << 10
    /// The bytes of multipart framing by which a body may exceed the server's file size limit.
    static let envelopeLimit: UInt64 = 1 << 20

    /// Releases the reserved memory; called once, when the upload ends.
    func release() { budget.release(reserved) }

    /// Validates and prepares a received file, stores it and responds; called on the event loop.
    ///
    /// `client` tracks how long the client has waited; by default the wait starts now.
    func store(_ file: UploadedFile, for client: ChangeClient? = nil) {
        if case .member(let stamp, _) = head.form { return store(file, stamp) }
        let client = client ?? ChangeClient(exchange)
        if let error = file.headers.doubt?.refusal(of: request) { return refuse(.multipart(error)) }
        guard file.body.length <= sizeLimit else { return refuse(tooLarge) }
        if let error = LimitedUpload.refusal(of: file.headers, head) { return refuse(error) }
        guard case .bytes(let bytes) = file.body,
            bytes.readableBytes > UploadContext.loopWorkLimit,
            PreparedUpload.needsFullPass(file, head)
        else { return write(Result { try PreparedUpload(file, head: head) }, file, client) }
        let pool = handler.directories[volume].disk
        exchange.loop.run({ [head] in try PreparedUpload(file, head: head) }, on: pool) { [self] in
            write($0, file, client)
        }
    }

    /// Responds to an invalid upload; called on the event loop.
    func refuse(_ error: UploadError) {
        handler.counters.count(handler.counters.failures)
        handler.respond(exchange, to: request, error.status, error: error.description)
        release()
    }

    /// Responds to an upload that failed in the volume; called on the event loop.
    func fail(_ error: NeedleError) { fail(ChangeError.local(error).recognizingStall(of: volume)) }

    /// Responds to an upload that the write path has failed; called on the event loop.
    func fail(_ error: ChangeError) {
        handler.counters.count(handler.counters.failures)
        let text = error.description
        switch error {
        case .local(.overloaded), .local(.moving), .local(.closed), .overloaded, .busy, .notMember:
            handler.respond(exchange, to: request, 503, error: text, retryAfter: 1)
        case .local(.conditionFailed): handler.respond(exchange, to: request, 412, error: text)
        case .local:
            handler.respond(
                exchange, to: request, 500, error: "failed to write to local disk: \(text)")
        case .replicas, .wrongEpoch, .refused, .indeterminate:
            handler.respond(exchange, to: request, 500, error: text)
        case .superseded(let newest): handler.refuseSuperseded(exchange, to: request, newest)
        case .forwarded(_, let response): handler.relay(response, exchange, request)
        }
        release()
    }

    private func write(
        _ prepared: Result<PreparedUpload, any Error>, _ file: UploadedFile, _ client: ChangeClient
    ) {
        switch prepared {
        case .success(let upload) where needsOrientation(upload, file.headers):
            writeUpright(upload, for: client)
        case .success(let upload)
        where !head.isReplicate && ToolGuard.refusesNewFile(file.headers, in: volume):
            overwrite(with: upload, for: client)
        case .success(let upload): write(upload, for: client)
        case .failure(let error as UploadError): refuse(error)
        case .failure(let error): fail(ChangeError.busy("\(error)"))
        }
    }

    /// Stores an upload only if the volume has or had its key.
    ///
    /// The upload may come from SeaweedFS's `fs.mergeVolumes`, which would otherwise fill a thin
    /// replica with new files.
    private func overwrite(with upload: PreparedUpload, for client: ChangeClient) {
        let key = head.fileID.key
        let pool = handler.directories[volume].disk
        exchange.loop.run({ [volume] in try volume.isKnown(key) }, on: pool) { [self] result in
            guard case .success(false) = result else { return write(upload, for: client) }
            fail(ToolGuard.newFileRefusal(volume.id))
        }
    }

    /// Submits an upload to the write path, and responds; called on the event loop.
    func write(_ upload: PreparedUpload, for client: ChangeClient) {
        // A token with limits allows only one upload. The key must be unknown to the volume,
        // because requiring only that no file exists would let the token restore a deleted file.
        guard head.limits != nil else { return submit(upload, for: client) }
        let key = head.fileID.key
        let pool = handler.directories[volume].disk
        exchange.loop.run({ [volume] in try volume.isKnown(key) }, on: pool) { [self] result in
            switch result {
            case .success(false): submit(upload, for: client)
            case .success(true): refuse(.beyondToken(412, "a second upload: this id has been used"))
            case .failure(let error): fail(ChangeError.busy("\(error)"))
            }
        }
    }

    private func submit(_ upload: PreparedUpload, for client: ChangeClient) {
        var mutation = head.mutation
        mutation.kind = .put(upload.content)
        mutation.client = client
        mutation.sentName = upload.sentName
        mutation.sentMime = upload.sentMime
        handler.path.submit(mutation, to: volume, on: exchange.loop) { [self] outcome in
            switch outcome {
            case .success(let receipt): respond(upload, receipt)
            case .failure(let error): fail(error)
            }
        }
    }

    /// Tells the client that the file is stored; called on the event loop.
    private func respond(_ upload: PreparedUpload, _ receipt: ChangeReceipt) {
        UploadResponse(
            name: upload.name, mime: upload.mime, size: upload.size, checksum: receipt.checksum,
            contentMD5: upload.contentMD5, ignored: upload.ignored
        ).send(to: request, exchange, from: handler)
        release()
    }
}
