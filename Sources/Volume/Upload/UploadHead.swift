import Bytes
import HTTPServer
import Model
import Replication
import ReplicaControl

/// What a request says of an upload beside its body.
struct UploadHead: Sendable {
    /// How the body is packed.
    enum Form: Sendable, Equatable {
        /// The body is the file.
        case raw
        /// The file is a part; the boundary between parts.
        case multipart(boundary: String)
        /// Another member sends the stored fields, then the data; see ``MemberMessage``.
        case member(ChangeStamp, fieldBytes: Int)
    }

    let fileID: FileID
    let form: Form
    /// Headers of a raw body in the shape of a part's.
    let raw: MultipartHeaders
    /// The request's own `Content-MD5`, for parts that have none.
    let contentMD5: String
    var lastModified: UInt64?
    var ttl = TimeToLive.none
    var isChunkManifest = false
    /// The change, still without its content.
    private(set) var mutation: Mutation
    let pairs: String?
    /// Whether `Seaweed-Content-Encoding` says how the file is coded.
    let isCoded: Bool

    /// Whether another server coordinates it.
    var isReplicate: Bool { !mutation.isFromClient }

    /// Of a put from another member, whose body says all the rest.
    init(_ fileID: FileID, _ stamp: ChangeStamp, fieldBytes: Int) {
        self.fileID = fileID
        form = .member(stamp, fieldBytes: fieldBytes)
        raw = MultipartHeaders()
        contentMD5 = ""
        mutation = Mutation(.check, fileID)
        mutation.origin = .member(stamp)
        pairs = nil
        isCoded = false
    }

    init(_ request: HTTPRequest, fileID: FileID) throws(MultipartError) {
        self.fileID = fileID
        if let range = request.header("content-range"), !UploadHead.isWhole(range, request) {
            throw .partOfFile(range)
        }
        let query = request.hasQuery ? request.query : Query(parsing: "")
        mutation = Mutation(.check, fileID, request, request.hasQuery ? query : nil)
        form = try UploadHead.form(of: request, isReplicate: !mutation.isFromClient)
        contentMD5 = request.header("content-md5") ?? ""
        raw = form == .raw ? UploadHead.rawHeaders(request) : MultipartHeaders()
        pairs = Pairs.json(of: request)
        isCoded = request.hasHeader("seaweed-content-encoding")
        if let text = query["ts"], let seconds = UInt64(text), seconds > 0 {
            lastModified = seconds
        }
        if let text = query["ttl"], !text.isEmpty {
            // the original takes it for none: a typo would keep the file for ever
            guard let parsed = try? TimeToLive(parsing: text) else { throw .timeToLive(text) }
            ttl = parsed
        }
        isChunkManifest = UploadHead.isTrue(query["cm"])
        mutation.forcesSync = UploadHead.isTrue(query["fsync"])
    }

    /// Whether a `Content-Range` is that of all bytes: clients send parts of a file one by one, and the last
    /// would replace the others (RFC 9110, section 14.5).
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

    /// What is sent as a form is one, whatever the method; a POST without a type should be.
    ///
    /// Other servers send a copy with PUT as it is stored, be its type that of a form.
    private static func form(
        of request: HTTPRequest, isReplicate: Bool
    ) throws(MultipartError) -> Form {
        let isPost = request.method == .post
        guard let text = request.header("content-type"), !text.isEmpty else {
            if isPost { throw .notMultipart }
            return .raw
        }
        guard isPost || !isReplicate, isForm(text.utf8.span) else { return .raw }
        guard let boundary = MediaParameters(text)["boundary"], !boundary.isEmpty,
            boundary.utf8.count <= MultipartParser.boundaryLimit
        else { throw .noBoundary }
        return .multipart(boundary: boundary)
    }

    /// Whether a type is `multipart/form-data`, in any case.
    static func isForm(_ type: Span<UInt8>) -> Bool {
        var end = 0
        while end < type.count, type[end] != 0x3b { end += 1 }
        return matches(type, type.trimming(0..<end), "multipart/form-data")
    }

    private static func rawHeaders(_ request: HTTPRequest) -> MultipartHeaders {
        var headers = MultipartHeaders()
        headers.contentType = request.header("content-type") ?? ""
        if let coding = request.list("content-encoding") { headers.coding = ContentCoding(coding) }
        if let disposition = request.header("content-disposition") {
            let parameters = MediaParameters(disposition)
            headers.filename = parameters["filename"] ?? parameters["name"] ?? ""
        }
        if headers.filename.isEmpty {
            headers.filename = request.decodedPath
        }
        return headers
    }
}

/// Request headers `Seaweed-Name: value` that are kept with a file.
enum Pairs {
    /// Bytes of JSON above which pairs are dropped.
    static let limit = 64 << 10
    private static let prefix = "seaweed-"

    /// The pairs of a request as JSON; `nil` without any.
    static func json(of request: HTTPRequest) -> String? {
        // nearly no upload has any: then no header is made a string
        request.hasHeader(prefix: "seaweed-") ? json(of: request.headers) : nil
    }

    /// The pairs among headers as JSON: names without the prefix, in canonical case, sorted, the
    /// first value of each.
    ///
    /// `nil` without any, or when they are too long to keep.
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
        return json.bytes.count < limit ? json.text : nil
    }

    /// Pairs with one more, unless they have it.
    static func json(_ pairs: String?, adding name: String, _ value: String) -> String? {
        let known = ReadPairs.parse(pairs.map { ByteBuffer(string: $0) })
        return json(of: (known + [(name, value)]).map { (prefix + $0.name, $0.value) })
    }

    /// Upper case at the start and after every dash, lower case elsewhere.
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
