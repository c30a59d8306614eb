import BucketMessages
import HTTPServer
import Model

/// The head of an S3 request: its bucket, name, parameters and headers.
///
/// It is a class because every step of a request would otherwise copy its many references.
final class S3Call {
    static let nameLimit = 1024
    private static let metadataLimit = 2048
    private static let headerLimit = 8192
    private static let metadataPrefix = "x-amz-meta-"
    /// The standard headers that are stored with an object.
    static let contentHeaders = [
        "cache-control", "content-disposition", "content-encoding", "content-language",
        "content-type", "expires",
    ]
    /// As at AWS, a redirect is only returned, since it acts on nothing but a website.
    private static let storedHeaders = contentHeaders + ["x-amz-website-redirect-location"]
    /// The headers that SDKs move into the query of a presigned upload.
    static let hoistedHeaders = contentHeaders.filter { $0 != "expires" } + ["content-md5"]

    let http: HTTPRequest
    let query: Query
    /// The decoded path.
    let path: [UInt8]
    /// The headers by their lowercase names.
    let sentHeaders: Fields
    /// The same, with those that a signed URL has in its query instead.
    private(set) var headers: Fields
    /// Whether the host names the bucket, instead of the path.
    private(set) var isVirtualHost = false
    private(set) var bucket: BucketName?
    /// The object's name, which is empty in a call for a bucket.
    private(set) var name: [UInt8] = []
    private let dropsLeadingSlashes: Bool

    /// Parses a request; a host below one of `domains` names the bucket.
    init(_ http: HTTPRequest, domains: [String], dropsLeadingSlashes: Bool = false) throws {
        self.http = http
        self.dropsLeadingSlashes = dropsLeadingSlashes
        query = http.query
        sentHeaders = try Fields(of: http)
        var headers = sentHeaders
        let isUpload = http.method == .put || http.method == .post
        if isUpload, query["X-Amz-Algorithm"] != nil {
            // The query is signed, so a header that may not be must not take the place of its value.
            for name in query.items.lazy.map({ $0.name.lowercased() })
            where Self.hoistedHeaders.contains(name) {
                headers.remove(name)
            }
        }
        for (sent, value) in query.items.prefix(Fields.limit) {
            // AWS's SDK for JavaScript puts the checksum of an empty body into the URLs that it signs.
            guard case let name = sent.lowercased(), headers[name] == nil,
                name.hasPrefix("x-amz-")
                    || (isUpload && Self.hoistedHeaders.contains(name)),
                (name, value) != ("x-amz-checksum-crc32", "AAAAAA==")
            else { continue }
            headers.add(name, value)
        }
        guard let path = PercentEncoding.decodeStrictly(Array(http.path.utf8)),
            query.malformed.isEmpty,
            query.items.count <= Fields.limit
        else { throw Self.invalidURI }
        self.headers = headers
        self.path = path
        if !domains.isEmpty, let label = Self.label(in: self["host"] ?? "", below: domains) {
            // Signature V2 does not cover the host, which must therefore add nothing to the name.
            guard !label.contains(UInt8(ascii: "/")) else { throw Self.invalidBucket }
            (bucket, name) = try Self.split(label + path)
            isVirtualHost = true
        } else if path.contains(where: { $0 != UInt8(ascii: "/") }) {
            (bucket, name) = try Self.split(Array(path.dropFirst()))
        }
        if dropsLeadingSlashes { name = try objectKey(name) }
    }

    /// Returns the key of the object that a client calls `name`.
    func objectKey(_ name: [UInt8]) throws -> [UInt8] {
        let key = normalized(name)
        // A change of an object must not turn into one of its bucket.
        guard !key.isEmpty || name.isEmpty || http.method == .get || http.method == .head else {
            throw S3Error(.invalidArgument, "an object key needs more than slashes")
        }
        return key
    }

    private func normalized(_ name: [UInt8]) -> [UInt8] {
        dropsLeadingSlashes ? Array(name.drop { $0 == UInt8(ascii: "/") }) : name
    }

    /// Whether the URL claims a signature, so that the request is either verified or refused.
    var hasSignedQuery: Bool {
        query["X-Amz-Algorithm"] != nil || query[LegacySignature.keyParameter] != nil
    }

    /// Returns the part of a `Host` header before one of the domains, which is a bucket's name.
    private static func label(in header: String, below domains: [String]) -> [UInt8]? {
        var host = Array(header.utf8)
        host.removeSubrange((host.firstIndex(of: UInt8(ascii: ":")) ?? host.count)...)
        for index in host.indices where (0x41...0x5a).contains(host[index]) { host[index] |= 0x20 }
        // The domains are sorted with the longest first, so the first that fits is the nearest.
        for domain in domains where host.suffix(domain.utf8.count).elementsEqual(domain.utf8) {
            let rest = host.dropLast(domain.utf8.count)
            if rest.isEmpty { return nil }
            if rest.last == UInt8(ascii: ".") { return Array(rest.dropLast()) }
        }
        return nil
    }

    /// Takes the name and the headers from a form, since nothing else of its request is signed.
    func adopt(_ form: Fields, fileType: String) throws {
        guard let key = form["key"], !key.isEmpty else {
            throw S3Error(.invalidArgument, "the form needs the field key before its file")
        }
        name = try objectKey(Array(key.utf8))
        try Self.check(name: name)
        headers = Fields()
        for (name, value) in form.items {
            if name == "tagging", !value.isEmpty {
                let tags = try TagSet(document: Array(value.utf8), limit: TagSet.objectLimit)
                headers.add(ObjectMetadata.tagsHeader, tags.encoded)
            } else {
                headers.add(name == "acl" ? "x-amz-acl" : name, value)
            }
        }
        // No policy covers the file's own type, so it must not be one that a browser would run.
        let type = fileType.lowercased().prefix { $0 != ";" }.trimming(while: \.isWhitespace)
        let canRun =
            fileType.contains(",") || type.hasPrefix("multipart/")
            || ["html", "xml", "xsl", "script", "unknown", "*"].contains(where: type.hasSuffix)
        if headers["content-type"] == nil, type.contains("/"), !canRun {
            headers.add("content-type", fileType)
        }
    }

    private static let invalidBucket = S3Error(.invalidBucketName, BucketName.rule)
    private static let invalidURI = S3Error(
        .invalidURI,
        "the URL must be percent-encoded UTF-8, with at most \(Fields.limit) parameters")

    /// Splits `bucket/name`, and checks both.
    private static func split(_ path: [UInt8]) throws -> (BucketName, [UInt8]) {
        let first = path.prefix { $0 != UInt8(ascii: "/") }
        guard let bucket = BucketName(String(decoding: first, as: UTF8.self)) else {
            throw invalidBucket
        }
        let name = Array(path.dropFirst(first.count + 1))
        try check(name: name)
        return (bucket, name)
    }

    static func check(name: [UInt8]) throws {
        guard name.count <= nameLimit else {
            throw S3Error(.keyTooLongError, "a name can have \(nameLimit) bytes")
        }
        guard String(validating: name, as: UTF8.self) != nil else { throw invalidURI }
    }

    /// Throws for any version but the only one that an object has.
    static func check(version: String?) throws {
        guard version == nil || version == "null" else {
            throw S3Error(.invalidArgument, "objects have only the version \"null\"")
        }
    }

    /// Returns an object's path as a path-style request has it, so that one search finds all its lines.
    static func loggedPath(_ bucket: BucketName, _ name: [UInt8]) -> [UInt8] {
        Array("/\(bucket)/\(PercentEncoding.path(name))".utf8)
    }

    subscript(header: String) -> String? { headers[header] }

    /// Returns a header, unless it is empty, which is how some clients leave one out.
    func stated(_ header: String) -> String? { headers[header].flatMap { $0.isEmpty ? nil : $0 } }

    /// Returns a parameter, unless it is empty.
    func parameter(_ name: String) -> String? { query[name].flatMap { $0.isEmpty ? nil : $0 } }

    /// Returns whether a parameter is `true`, in any letter case.
    func flag(_ name: String) throws -> Bool {
        guard let isSet = Bool(parameter(name)?.lowercased() ?? "false") else {
            throw S3Error(.invalidArgument, "\(name) must be true or false")
        }
        return isSet
    }

    /// Returns a parameter that is an object key, or the beginning of one.
    func key(_ parameter: String) -> [UInt8] { normalized(Array((query[parameter] ?? "").utf8)) }

    func number(_ parameter: String, in range: ClosedRange<Int> = 0...Int(Int32.max)) throws -> Int?
    {
        guard let text = self.parameter(parameter) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw S3Error(
                .invalidArgument,
                "\(parameter) must be a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// Returns the object that `x-amz-copy-source` names, as `bucket/name` with an optional version.
    func copySource() throws -> (bucket: BucketName, name: [UInt8])? {
        guard let text = self["x-amz-copy-source"] else { return nil }
        let path = text.utf8.prefix { $0 != UInt8(ascii: "?") }
        if path.count < text.utf8.count {
            let rest = String(decoding: text.utf8.dropFirst(path.count + 1), as: UTF8.self)
            try Self.check(version: Query(parsing: rest)["versionId"] ?? "")
        }
        guard let bytes = PercentEncoding.decodeStrictly(Array(path)),
            case let (bucket, name) = try Self.split(Array(bytes.drop { $0 == UInt8(ascii: "/") })),
            !name.isEmpty
        else {
            throw S3Error(
                .invalidArgument, "x-amz-copy-source must be a percent-encoded bucket/name")
        }
        return (bucket, try objectKey(name))
    }

    /// Returns the metadata to store with a new object.
    func metadata() throws -> ObjectMetadata {
        try ObjectMetadata(clientHeaders: clientHeaders(), tags: tags())
    }

    func tags() throws -> String? {
        try self[ObjectMetadata.tagsHeader].flatMap { try TagSet(encoded: $0).stored }
    }

    /// Returns the user's metadata and the standard headers.
    func clientHeaders() throws -> [ObjectHeader] {
        var stored = headers.items.filter { $0.name.hasPrefix(Self.metadataPrefix) }
        // The limit on metadata counts names without their prefix, and that on all headers with it.
        func size(omitting omitted: Int) -> Int {
            stored.reduce(0) { $0 + $1.name.utf8.count - omitted + $1.value.utf8.count }
        }
        guard size(omitting: Self.metadataPrefix.count) <= Self.metadataLimit else {
            throw S3Error(
                .metadataTooLarge, "an object's metadata can have \(Self.metadataLimit) bytes"
            )
        }
        for name in Self.storedHeaders {
            guard var value = headers[name] else { continue }
            // This encoding describes the request, and is gone from the stored bytes.
            if name == "content-encoding", value.listItems.contains("aws-chunked") {
                value = value.listItems.filter { $0 != "aws-chunked" }.joined(separator: ", ")
            }
            if !value.isEmpty { stored.append((name, value)) }
        }
        guard size(omitting: 0) <= Self.headerLimit else {
            throw S3Error(
                .requestHeaderSectionTooLarge,
                "an object's headers can have \(Self.headerLimit) bytes")
        }
        // Forms and URLs can have text that no response could carry in a header.
        for (name, value) in stored
        where !name.utf8.allSatisfy(\.isTokenByte)
            || value.utf8.contains(where: { $0 < 0x20 && !$0.isBlank })
        {
            throw S3Error(
                .invalidArgument,
                "\(name.debugDescription) must be a header's name, with a value of one line")
        }
        return stored.map(ObjectHeader.init)
    }
}

extension String {
    /// The items of a header that is a list with commas.
    var listItems: [Substring] { split(separator: ",").map { $0.trimming(while: \.isWhitespace) } }
}
