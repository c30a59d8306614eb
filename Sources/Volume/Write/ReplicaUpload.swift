import Access
import Bytes
import FoundationEssentials
package import HTTPClient
import HTTPServer
import Model
import Needles
import Platform
import Sockets

/// Encodes a file as an upload request that makes another replica store identical bytes and
/// metadata.
///
/// SeaweedFS understands the request too. The body is raw (just the file's bytes) if that preserves
/// all metadata, and otherwise a multipart form.
package struct ReplicaUpload: Sendable {
    /// The source of the file's data.
    enum Body: Sendable {
        case bytes(ByteBuffer)
        case spool(Spool)
        /// A part of a spool, which may still grow.
        case part(Spool, Range<UInt64>)
        case file(FileBody)

        init(_ body: NeedleContent.Body) {
            switch body {
            case .bytes(let bytes): self = .bytes(bytes)
            case .spool(let spool): self = .spool(spool)
            }
        }

        var length: UInt64 {
            switch self {
            case .bytes(let buffer): UInt64(buffer.readableBytes)
            case .spool(let spool): spool.length
            case .file(let file): file.length
            case .part(_, let range): UInt64(range.count)
            }
        }
    }

    /// The maximum size of a body that is sent in one write with the request head.
    static let inlineBodyLimit = 64 << 10
    /// The timeout for a replica's response.
    static let timeout = Duration.seconds(10)
    /// The timeout for a large body, which takes the replica longer to write to disk.
    static let largeTimeout = Duration.seconds(60)

    var fileID: FileID
    var body: Body
    var name = ""
    var mime = ""
    var isCompressed = false
    var isChunkManifest = false
    var lastModified: UInt64?
    var ttl = TimeToLive.none
    /// The custom `Seaweed-` headers, as a JSON object of strings.
    var pairs: String?
    var forcesSync = false
    /// CRC-32C of the data.
    var checksum: UInt32

    /// Creates the message for a put; returns `nil` for any other change.
    ///
    /// It uses the name and content type that the client sent, so the receiver drops overlong
    /// values as this server did.
    init?(_ mutation: Mutation) {
        guard case .put(let content) = mutation.kind else { return nil }
        fileID = mutation.id
        body = Body(content.body)
        name = mutation.sentName ?? content.name ?? ""
        mime = mutation.sentMime ?? content.mime ?? ""
        isCompressed = content.isCompressed
        isChunkManifest = content.isChunkManifest
        lastModified = content.lastModified
        ttl = content.ttl
        pairs = content.pairs
        forcesSync = mutation.forcesSync
        checksum = content.checksum ?? content.body.checksum
    }

    /// Creates the message for a stored file.
    init(_ needle: StoredNeedle, id: FileID) {
        fileID = id
        switch needle.body {
        case .bytes(let bytes): body = .bytes(bytes)
        case .file(let file): body = .file(file)
        }
        name = needle.name.map { String(buffer: $0) } ?? ""
        mime = needle.mime.map { String(buffer: $0) } ?? ""
        isCompressed = needle.isCompressed
        isChunkManifest = needle.isChunkManifest
        lastModified = needle.lastModified
        ttl = needle.ttl
        pairs = needle.pairs.map { String(buffer: $0) }
        checksum = needle.checksum
    }

    /// Whether a raw body preserves all metadata.
    ///
    /// Given a raw body, the receiver replaces an empty name with the URL path, and guesses a chunk
    /// manifest's empty content type from its name. Only those files need a multipart form. A form
    /// is not the default, because it loses the content type `application/octet-stream`.
    private var isRaw: Bool { !name.isEmpty && !(mime.isEmpty && isChunkManifest) }

    private var hasControls: Bool { name.utf8.contains { $0 < 0x20 || $0 == 0x7f } }

    func request(
        to address: String, _ envelope: ReplicaRequest.Envelope, pool: WorkerPool, on loop: Loop
    ) -> ClientRequest {
        // Without `type=replicate`, the receiver would parse a raw file of type
        // `multipart/form-data` as a form. SeaweedFS always takes a URL-encoded body for
        // parameters, and would store an empty file.
        let looksLikeForm =
            (MultipartParser.isForm(mime.utf8.span) && envelope.query != "type=replicate")
            || mime.lowercased().hasPrefix("application/x-www-form-urlencoded")
        let (head, tail) =
            isRaw && !looksLikeForm ? raw(to: address, envelope) : form(to: address, envelope)
        var request = body.request(to: address, head, tail: tail, pool: pool, on: loop)
        request.timeout = max(request.timeout, envelope.timeout)
        return request
    }

    private func raw(
        to address: String, _ envelope: ReplicaRequest.Envelope
    ) -> (head: ByteBuffer, tail: ByteBuffer) {
        let length = body.length
        var head = start("PUT", to: address, envelope, length: length)
        if !mime.isEmpty { ClientRequest.addLine("Content-Type", mime, to: &head) }
        if isCompressed { head.writeStaticString("Content-Encoding: gzip\r\n") }
        head.writeStaticString("Content-Disposition: inline; ")
        // SeaweedFS reads this header only if it contains "name=", which `filename*=` does not.
        if hasControls { head.writeStaticString("name=file; ") }
        writeFilename(to: &head)
        head.writeStaticString("\r\n\r\n")
        return (head, ByteBuffer())
    }

    private func form(
        to address: String, _ envelope: ReplicaRequest.Envelope
    ) -> (head: ByteBuffer, tail: ByteBuffer) {
        let boundary = "weed" + String(UInt64.random(in: .min ... .max), radix: 16) + "copy"
        var part = ByteBuffer()
        part.writeString("--\(boundary)\r\nContent-Disposition: form-data; name=\"file\"; ")
        writeFilename(to: &part)
        part.writeStaticString("\r\n")
        if !mime.isEmpty { ClientRequest.addLine("Content-Type", mime, to: &part) }
        if isCompressed { part.writeStaticString("Content-Encoding: gzip\r\n") }
        part.writeStaticString("\r\n")
        let tail = ByteBuffer(string: "\r\n--\(boundary)--\r\n")
        let length = body.length + UInt64(part.readableBytes + tail.readableBytes)
        var head = start("POST", to: address, envelope, length: length)
        head.writeString("Content-Type: multipart/form-data; boundary=\(boundary)\r\n\r\n")
        head.writeBuffer(&part)
        return (head, tail)
    }

    private func start(
        _ method: String, to address: String, _ envelope: ReplicaRequest.Envelope, length: UInt64
    ) -> ByteBuffer {
        var head = ByteBuffer(
            capacity: 512 + (length <= UInt64(ReplicaUpload.inlineBodyLimit) ? Int(length) : 0))
        head.writeString(method)
        head.writeStaticString(" /")
        head.writeString(fileID.description)
        head.writeStaticString("?")
        head.writeString(envelope.query)
        if let lastModified, lastModified > 0 { head.writeString("&ts=\(lastModified)") }
        if !ttl.isNone { head.writeString("&ttl=\(ttl)") }
        if isChunkManifest { head.writeStaticString("&cm=true") }
        if forcesSync { head.writeStaticString("&fsync=true") }
        head.writeStaticString(" HTTP/1.1\r\nHost: ")
        head.writeString(address)
        head.writeStaticString("\r\nContent-Length: ")
        head.writeString(String(length))
        head.writeStaticString("\r\n")
        for (name, value) in envelope.headers { ClientRequest.addLine(name, value, to: &head) }
        if let pairs { writePairs(pairs, to: &head) }
        return head
    }

    private func writePairs(_ json: String, to head: inout ByteBuffer) {
        guard let pairs = try? JSONDecoder().decode([String: String].self, from: Data(json.utf8))
        else { return }
        for name in pairs.keys.sorted() {
            ClientRequest.addLine("Seaweed-\(name)", pairs[name] ?? "", to: &head)
        }
    }

    /// Writes `filename="a.txt"`, or the percent-encoded `filename*` form if the name has control
    /// characters.
    private func writeFilename(to head: inout ByteBuffer) {
        let bytes = name.utf8
        guard !hasControls else {
            head.writeStaticString("filename*=utf-8''")
            for byte in bytes {
                if byte.isAlphanumeric || "-._".utf8.contains(byte) {
                    head.writeInteger(byte)
                } else {
                    PercentEncoding.escape(byte) { head.writeInteger($0) }
                }
            }
            return
        }
        head.writeStaticString("filename=\"")
        if bytes.contains(where: { $0 == 0x22 || $0 == 0x5c }) {
            for byte in bytes {
                if byte == 0x22 || byte == 0x5c { head.writeInteger(UInt8(0x5c)) }
                head.writeInteger(byte)
            }
        } else {
            head.writeString(name)
        }
        head.writeStaticString("\"")
    }

    /// Returns the error in a response, or `nil` if the replica stored the file with the right
    /// checksum.
    func problem(_ response: ClientResponse) -> String? {
        [200, 201, 204].contains(response.status)
            ? ReplicaUpload.mismatch(response, checksum) : ReplicaUpload.reason(response)
    }

    /// Returns an error message unless the response's ETag matches the expected checksum.
    static func mismatch(_ response: ClientResponse, _ expected: UInt32) -> String? {
        guard checksum(in: response) != expected else { return nil }
        return "replica checksum mismatch: expected \(PreparedUpload.eTag(expected)), found "
            + (response.head.header("etag") ?? "no ETag")
    }

    /// Parses the checksum in a response's ETag.
    static func checksum(in response: ClientResponse) -> UInt32? {
        response.head.withHeader("etag") { tag -> UInt32? in
            guard let tag, tag.count == 10 else { return nil }
            var value: UInt32 = 0
            for i in 1...8 {
                switch tag[i] {
                case 0x30...0x39: value = value << 4 | UInt32(tag[i] - 0x30)
                case 0x61...0x66: value = value << 4 | UInt32(tag[i] - 0x57)
                default: return nil
                }
            }
            return value
        }
    }

    /// Returns the error message of a response, falling back to its status.
    package static func reason(_ response: ClientResponse) -> String {
        struct Failure: Decodable { var error: String? }
        let data = Data(response.body.readableBytesView.prefix(4096))
        let text = (try? JSONDecoder().decode(Failure.self, from: data))?.error ?? ""
        guard text.isEmpty else { return text }
        // The refusal of a white list has no body.
        let refusal = response.head.header(AccessControl.refusalHeader).map { ": \($0)" } ?? ""
        return "HTTP status \(response.status)\(refusal)"
    }
}

extension ReplicaUpload.Body {
    /// Builds a request that sends this data between `head` and `tail`.
    func request(
        to address: String, _ head: consuming ByteBuffer, tail: ByteBuffer, pool: WorkerPool,
        on loop: Loop
    ) -> ClientRequest {
        var request: ClientRequest
        switch self {
        case .bytes(let bytes) where bytes.readableBytes <= ReplicaUpload.inlineBodyLimit:
            head.writeImmutableBuffer(bytes)
            head.writeImmutableBuffer(tail)
            request = ClientRequest(address: address, head: head)
        case .bytes(let bytes):
            request = ClientRequest(address: address, head: head, body: .bytes(bytes, tail: tail))
        case .spool(let spool):
            let reader = SpoolReader(spool, pool: pool, on: loop)
            request = ClientRequest(address: address, head: head, body: source(reader, tail))
        case .part(let spool, let range):
            let reader = SpoolReader(spool, pool: pool, on: loop)
            request = ClientRequest(
                address: address, head: head, body: source(reader, tail, from: range.lowerBound))
            // The receiver writes the whole file, however little of it this request carries.
            request.timeout = ReplicaUpload.largeTimeout
            return request
        case .file(let file):
            let reader = StoredReader(.file(file), pool: pool, on: loop)
            request = ClientRequest(address: address, head: head, body: source(reader, tail))
        }
        request.timeout =
            length <= UInt64(UploadContext.memoryLimit)
            ? ReplicaUpload.timeout : ReplicaUpload.largeTimeout
        return request
    }

    private func source(_ reader: any ContentReader, _ tail: ByteBuffer, from start: UInt64 = 0)
        -> ClientRequest.Body
    {
        let whole = ByteRange(start: start, length: length)
        return .source(ReadStream([.content(whole), .literal(tail)], from: reader))
    }
}
