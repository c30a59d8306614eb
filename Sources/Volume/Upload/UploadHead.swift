import Access
import Bytes
import HTTPServer
import Model
import Replication
import ReplicaControl

/// The parameters of an upload, parsed from the request's headers and query.
///
/// It is a class because several closures capture it, and copying its fields would be slow.
final class UploadHead: Sendable {
    /// The format of the request body.
    enum Form: Sendable, Equatable {
        /// The body is the file.
        case raw
        /// The file is one part of a multipart form.
        case multipart(boundary: String)
        /// Another replica sends `fieldBytes` of metadata, then the data; see ``MemberMessage``.
        case member(ChangeStamp, fieldBytes: Int)
    }

    let fileID: FileID
    let form: Form
    /// The file's headers if the body is raw, represented like those of a multipart part.
    let raw: MultipartHeaders
    /// The request's `Content-MD5` header, used for a multipart part that has none of its own.
    let contentMD5: String
    let lastModified: UInt64?
    let ttl: TimeToLive
    let isChunkManifest: Bool
    /// The write to submit; its content is filled in once the body has arrived.
    let mutation: Mutation
    let pairs: String?
    /// Whether the request has a `Seaweed-Content-Encoding` header.
    let hasEncodingPair: Bool
    /// The limits of the request's token, if it has any.
    let limits: UploadLimits?

    /// Whether the request is another server's replication of a write, not a client's upload.
    var isReplicate: Bool { !mutation.isFromClient }

    /// Creates the parameters for a write from another member (a ``MemberMessage``), whose body
    /// starts with `fieldBytes` of file metadata.
    init(_ fileID: FileID, _ stamp: ChangeStamp, fieldBytes: Int) {
        self.fileID = fileID
        form = .member(stamp, fieldBytes: fieldBytes)
        raw = MultipartHeaders()
        contentMD5 = ""
        lastModified = nil
        ttl = .none
        isChunkManifest = false
        var mutation = Mutation(.check, fileID)
        mutation.origin = .member(stamp)
        self.mutation = mutation
        pairs = nil
        hasEncodingPair = false
        limits = nil
    }

    init(_ request: HTTPRequest, fileID: FileID, limits: UploadLimits? = nil) throws(MultipartError)
    {
        self.limits = limits
        self.fileID = fileID
        if let range = request.header("content-range"), !UploadHead.isWhole(range, request) {
            throw .partOfFile(range)
        }
        let query = request.hasQuery ? request.query : nil
        var mutation = Mutation(.check, fileID, request, query)
        form = try UploadHead.form(of: request, isReplicate: !mutation.isFromClient)
        contentMD5 = request.header("content-md5") ?? ""
        raw = form == .raw ? UploadHead.rawHeaders(request) : MultipartHeaders()
        pairs = Pairs.json(of: request)
        hasEncodingPair = request.hasHeader("seaweed-content-encoding")
        lastModified = query?["ts"].flatMap { UInt64($0) }.flatMap { $0 > 0 ? $0 : nil }
        if let text = query?["ttl"], !text.isEmpty {
            // SeaweedFS ignores an invalid TTL. Reject it, or a typo would keep the file forever.
            guard let parsed = try? TimeToLive(parsing: text) else { throw .timeToLive(text) }
            ttl = parsed
        } else {
            ttl = .none
        }
        isChunkManifest = UploadHead.isTrue(query?["cm"])
        mutation.forcesSync = UploadHead.isTrue(query?["fsync"])
        if limits != nil {
            mutation.conditions = ConditionalRequest()
            mutation.conditions?.ifNoneMatch = "*"
        }
        self.mutation = mutation
    }

    /// Returns whether a `Content-Range` covers the whole file.
    ///
    /// Partial uploads are refused because each would replace the previous one (RFC 9110, section
    /// 14.5).
    private static func isWhole(_ range: String, _ request: HTTPRequest) -> Bool {
        guard let length = request.contentLength, length > 0 else { return false }
        return range.lowercased() == "bytes 0-\(length - 1)/\(length)"
    }

    static func isTrue(_ value: String?) -> Bool {
        switch value {
        case "true", "1", "t", "T", "TRUE", "True": true
        default: false
        }
    }

    /// Determines the body format from the content type.
    ///
    /// A POST without a type is refused if it has no body, because it is more likely a mistake than
    /// an empty file, or if a server sent it, because it is then a ``MemberMessage`` without an epoch.
    ///
    /// A replicated PUT is always raw, because the stored file may itself be of type
    /// `multipart/form-data`.
    private static func form(
        of request: HTTPRequest, isReplicate: Bool
    ) throws(MultipartError) -> Form {
        let isPost = request.method == .post
        return try request.withHeader("content-type") { type throws(MultipartError) in
            guard let type, !type.isEmpty else {
                if isPost, isReplicate || !request.hasBody { throw .notMultipart }
                return .raw
            }
            guard isPost || !isReplicate, MultipartParser.isForm(type) else { return .raw }
            guard let boundary = MultipartParser.boundary(in: type) else { throw .noBoundary }
            return .multipart(boundary: boundary)
        }
    }

    private static func rawHeaders(_ request: HTTPRequest) -> MultipartHeaders {
        var headers = MultipartHeaders()
        headers.contentType = request.header("content-type") ?? ""
        if let coding = request.list("content-encoding") { headers.coding = ContentCoding(coding) }
        headers.takeName(
            request.withHeader("content-disposition") { disposition -> MediaParameters.Value? in
                guard let disposition else { return nil }
                if let name = MediaParameters.find("filename", in: disposition) { return name }
                return MediaParameters.find("name", in: disposition)
            })
        if headers.filename.isEmpty {
            headers.filename = request.decodedPath
        }
        return headers
    }
}

/// Encodes pairs: the custom `Seaweed-Name: value` request headers that are stored with a file.
enum Pairs {
    /// The JSON size, in bytes, that a record can no longer hold.
    static let limit = 64 << 10
    private static let prefix = "seaweed-"

    /// Returns the pairs of a request as JSON, or `nil` if it has none.
    static func json(of request: HTTPRequest) -> String? {
        // Few uploads have pairs, so check before converting the headers to strings.
        request.hasHeader(prefix: "seaweed-") ? json(of: request.headers) : nil
    }

    /// Returns the pairs in `headers` as JSON, or `nil` if there are none.
    ///
    /// Names are stripped of the prefix, canonicalized and sorted. The first value of a name wins.
    static func json(of headers: [(name: String, value: String)]) -> String? {
        var pairs: [String: String] = [:]
        for (name, value) in headers {
            let bytes = name.utf8
            guard bytes.count > prefix.utf8.count,
                zip(bytes, prefix.utf8).allSatisfy({ $0 | 0x20 == $1 || $0 == $1 })
            else { continue }
            let key = canonical(bytes.dropFirst(prefix.utf8.count))
            if pairs[key] == nil { pairs[key] = value }
        }
        guard !pairs.isEmpty else { return nil }
        var json = JSONWriter()
        json.object { json in
            for key in pairs.keys.sorted() { json.field(key, pairs[key] ?? "") }
        }
        return json.text
    }

    /// Returns `pairs` with a pair added, unless its name is already present.
    static func json(_ pairs: String?, adding name: String, _ value: String) -> String? {
        let known = ReadPairs.parse(pairs.map { ByteBuffer(string: $0) })
        return json(of: (known + [(name, value)]).map { (prefix + $0.name, $0.value) })
    }

    /// Returns the name in canonical header case, as in `Content-Type`.
    private static func canonical(_ name: Substring.UTF8View) -> String {
        var startsWord = true
        var text: [UInt8] = []
        for byte in name {
            switch byte {
            case 0x61...0x7a where startsWord: text.append(byte - 0x20)
            case 0x41...0x5a where !startsWord: text.append(byte + 0x20)
            default: text.append(byte)
            }
            startsWord = byte == 0x2d
        }
        return String(decoding: text, as: UTF8.self)
    }
}
