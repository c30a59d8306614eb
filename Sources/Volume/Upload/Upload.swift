import Replication
import Bytes
import HTTPServer
import Model
import Needles
import Platform
import Sockets
import ReplicaControl

/// The file taken out of a request's body.
struct UploadedFile: Sendable {
    var headers: MultipartHeaders
    var body: NeedleContent.Body
    /// Size and MD5 of what is inside, when that was learnt while the bytes came in.
    var digest: (size: UInt64, md5: String?)?
    /// CRC-32C of a body in memory, when that was learnt while the bytes came in.
    var checksum: UInt32?
    /// Whether it is too large to be packed, though it lies in memory.
    var isLarge = false
    /// The stored fields, when another member sent it.
    var fields = ByteBuffer()
}

/// Why an upload is refused before it reaches a volume.
enum UploadError: Error, Sendable, Equatable, CustomStringConvertible {
    case tooLarge(limit: UInt64)
    case wrongMD5(expected: String, found: String, size: UInt64)
    case multipart(MultipartError)

    /// The message as clients know it.
    var description: String {
        switch self {
        case .tooLarge(let limit): "file over the limited \(limit) bytes"
        case .wrongMD5(let expected, let found, let size):
            "Content-MD5 did not match md5 of file data expected [\(expected)] received [\(found)] "
                + "size \(size)"
        case .multipart(let error): error.description
        }
    }
}

/// What goes to the volume, and what the client is told when it is stored.
///
/// A class, like ``UploadContext``: closures hand it from thread to thread, and one reference costs
/// less than a copy of every field.
final class PreparedUpload: Sendable {
    let content: NeedleContent
    /// Bytes of the file, uncompressed.
    let size: UInt64
    let name: String
    let mime: String
    /// Name and type also when they are too long to keep.
    let sentName: String
    let sentMime: String
    /// The MD5 the client sent, checked; empty without one.
    let contentMD5: String

    /// Checks the MD5, finds name and type, compresses.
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
        if case .bytes(let bytes) = file.body, PreparedUpload.mayPack(file, head),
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
        self.content = content
        self.name = content.name ?? ""
        self.mime = content.mime ?? ""
        sentName = name
        sentMime = mime
        size = digest.size
        contentMD5 = expected
    }

    /// The same upload with other bytes; its MD5 stays that of the bytes that were sent.
    init(_ upload: PreparedUpload, replacingBody bytes: ByteBuffer) {
        var content = upload.content
        (content.body, content.checksum) = (.bytes(bytes), nil)
        self.content = content
        size = UInt64(bytes.readableBytes)
        (name, mime, contentMD5) = (upload.name, upload.mime, upload.contentMD5)
        (sentName, sentMime) = (upload.sentName, upload.sentMime)
    }

    private static func digest(
        of file: UploadedFile, needsMD5: Bool, isReplicate: Bool
    ) -> (size: UInt64, md5: String?) {
        if let digest = file.digest { return digest }
        guard case .bytes(let bytes) = file.body,
            needsMD5 || file.headers.coding.isGzip && !isReplicate
        else {
            // What a copy unpacks to, the server that asked for it knows.
            return (file.body.length, nil)
        }
        var digest = UploadDigest(isGzip: file.headers.coding.isGzip, needsMD5: needsMD5)
        digest.update(bytes)
        return digest.finish()
    }

    /// Whether preparing a file means to look at each of its bytes.
    static func takesTime(_ file: UploadedFile, _ head: UploadHead) -> Bool {
        let headers = file.headers
        guard headers.contentMD5.isEmpty, head.contentMD5.isEmpty else { return true }
        guard case .bytes(let bytes) = file.body, !head.isReplicate else { return false }
        if headers.coding.isGzip { return true }
        let name = UploadRules.baseName(headers.filename)
        let mime = UploadRules.mime(headers, name: name, head: head)
        return mayPack(file, head) && isCompressible(bytes, mime: mime)
    }

    /// Whether a file may be stored otherwise than it was sent: what is coded already stays as it is.
    private static func mayPack(_ file: UploadedFile, _ head: UploadHead) -> Bool {
        file.headers.coding == ContentCoding() && !head.isCoded && !head.isReplicate
            && !file.isLarge
    }

    private static func isCompressible(_ bytes: ByteBuffer, mime: String) -> Bool {
        guard bytes.readableBytes > 0 else { return false }
        guard mime.isEmpty else { return UploadRules.isCompressible(mime: mime) }
        let sniffed = unsafe bytes.withUnsafeReadableBytes { bytes in
            ContentType.sniff(unsafe Span(_unsafeBytes: bytes))
        }
        return UploadRules.isCompressible(mime: sniffed)
    }

    /// The answer's JSON, for data whose stored checksum is known.
    func json(eTag: String, pretty: Bool) -> JSONWriter {
        var json = JSONWriter(pretty: pretty)
        json.object {
            if !name.isEmpty { $0.field("name", name) }
            if size > 0 { $0.field("size", size) }
            $0.field("eTag", eTag)
            if !mime.isEmpty { $0.field("mime", mime) }
            if !contentMD5.isEmpty { $0.field("contentMd5", contentMD5) }
        }
        return json
    }

    /// A checksum as ETags write it: eight lower-case hexadecimal digits.
    static func eTag(_ checksum: UInt32) -> String {
        let digits = String(checksum, radix: 16)
        return String(repeating: "0", count: 8 - digits.utf8.count) + digits
    }
}

/// One upload under way: what belongs to it from its head to its answer.
final class UploadContext: Sendable {
    let handler: WriteHandler
    let request: HTTPRequest
    let exchange: Exchange
    let head: UploadHead
    let volume: Volume
    /// Bytes reserved of the memory budget, given back with the answer.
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

    /// Bodies up to this size are always held in memory; larger ones stay uncompressed, so that their
    /// ranges are one disk read.
    static let memoryLimit = 1 << 20
    /// Bodies up to this size, the chunks of filers and gateways among them, are held in memory while
    /// there is some to spare: through a spool file, as all others go, each byte is written twice.
    static let spareMemoryLimit = 8 << 20
    /// Bytes that a form with such a file may have beside it.
    static let formLimit = 16 << 10
    /// Bodies larger than this are hashed and compressed on a disk thread, not on the event loop.
    static let loopWorkLimit = 64 << 10
    /// Bytes that boundaries and headers of a multipart body may add to the file's.
    static let envelopeLimit: UInt64 = 1 << 20

    /// Gives the reserved memory back; called once, with the answer.
    func release() { handler.budget(for: head, in: volume).release(reserved) }

    /// Stores a file and answers.
    ///
    /// Called on the event loop; with `client` if the body has been complete for a while.
    func store(_ file: UploadedFile, for client: ChangeClient? = nil) {
        if case .member(let stamp, _) = head.form { return store(file, stamp) }
        let client = client ?? ChangeClient(exchange)
        guard file.body.length <= handler.configuration.fileSizeLimit else {
            return refuse(.tooLarge(limit: handler.configuration.fileSizeLimit))
        }
        guard case .bytes(let bytes) = file.body,
            bytes.readableBytes > UploadContext.loopWorkLimit,
            PreparedUpload.takesTime(file, head)
        else { return write(Result { try PreparedUpload(file, head: head) }, file, client) }
        let pool = handler.directories[volume].disk
        exchange.loop.run({ [head] in try PreparedUpload(file, head: head) }, on: pool) { [self] in
            write($0, file, client)
        }
    }

    /// Answers an upload that never reaches the volume.
    ///
    /// Called on the event loop.
    func refuse(_ error: UploadError) {
        handler.counters.count(handler.counters.failures)
        handler.respond(exchange, to: request, 400, error: error.description)
        release()
    }

    /// Answers an upload that failed in the volume.
    ///
    /// Called on the event loop.
    func fail(_ error: NeedleError) { fail(ChangeError.local(error).recognizingStall(of: volume)) }

    private func fail(_ error: ChangeError) {
        handler.counters.count(handler.counters.failures)
        let text = error.description
        switch error {
        case .local(.overloaded), .local(.moving), .overloaded, .busy, .notMember:
            handler.respond(exchange, to: request, 503, error: text, retryAfter: 1)
        case .local(.closed): handler.respond(exchange, to: request, 503, error: text)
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
        case .success(let upload): write(upload, for: client)
        case .failure(let error as UploadError): refuse(error)
        case .failure(let error): fail(ChangeError.busy("\(error)"))
        }
    }

    /// Writes an upload and answers.
    ///
    /// Called on the event loop.
    func write(_ upload: PreparedUpload, for client: ChangeClient) {
        var mutation = head.mutation
        (mutation.kind, mutation.client) = (.put(upload.content), client)
        (mutation.sentName, mutation.sentMime) = (upload.sentName, upload.sentMime)
        handler.path.submit(mutation, to: volume, on: exchange.loop) { [self] outcome in
            switch outcome {
            case .success(let receipt): respond(upload, receipt)
            case .failure(let error): fail(error)
            }
        }
    }

    /// Tells the client that the file is stored.
    ///
    /// Called on the event loop.
    private func respond(_ upload: PreparedUpload, _ receipt: Mutation.Receipt) {
        let eTag = PreparedUpload.eTag(receipt.checksum)
        let json = upload.json(eTag: eTag, pretty: request.wantsPretty)
        handler.counters.count(handler.counters.writes)
        handler.respond(exchange, to: request, 201, json: json) {
            $0.add("Etag", "\"\(eTag)\"")
            $0.add("Content-Md5", upload.contentMD5)
        }
        release()
    }
}
