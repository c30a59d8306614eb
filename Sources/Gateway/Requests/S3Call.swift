import BucketMessages
import HTTPServer
import Model

/// The head of an S3 request: its bucket, name, parameters and headers.
struct S3Call: Sendable {
    static let nameLimit = 1024
    private static let metadataLimit = 2048
    private static let headerLimit = 8192
    private static let metadataPrefix = "x-amz-meta-"
    /// The standard headers that are stored with an object.
    static let contentHeaders = [
        "cache-control", "content-disposition", "content-encoding", "content-language",
        "content-type", "expires",
    ]

    let http: HTTPRequest
    let query: Query
    /// The decoded path.
    let path: [UInt8]
    /// The headers by their lowercase names.
    let sentHeaders: [String: String]
    /// The same, with those that a signed URL has in its query instead.
    let headers: [String: String]
    private(set) var bucket: BucketName?
    /// The object's name, which is empty in a call for a bucket.
    private(set) var name: [UInt8] = []

    /// Parses a request; a host below one of `domains` names the bucket.
    init(_ http: HTTPRequest, domains: [String]) throws {
        self.http = http
        query = http.query
        sentHeaders = Dictionary(http.headers.map { ($0.name.lowercased(), $0.value) }) {
            "\($0),\($1)"
        }
        let inQuery = query.items.map { ($0.name.lowercased(), $0.value) }.filter {
            $0.0.hasPrefix("x-amz-")
        }
        headers = inQuery.isEmpty ? sentHeaders : sentHeaders.merging(inQuery) { sent, _ in sent }
        guard let path = PercentEncoding.decodeStrictly(Array(http.path.utf8)),
            query.malformed.isEmpty,
            query.items.count < Query.maximumItems
        else { throw Self.invalidURI }
        self.path = path
        let host = (self["host"] ?? "").prefix { $0 != ":" }.lowercased()
        if !domains.contains(host), let domain = domains.first(where: { host.hasSuffix(".\($0)") })
        {
            (bucket, name) = try Self.split(Array(host.dropLast(domain.count + 1).utf8) + path)
        } else if path.count > 1 {
            (bucket, name) = try Self.split(Array(path.dropFirst()))
        }
    }

    private static let invalidURI = S3Error(
        400, "InvalidURI", "the URL is not percent-encoded UTF-8")

    private static func split(_ path: [UInt8]) throws -> (BucketName, [UInt8]) {
        let first = path.prefix { $0 != UInt8(ascii: "/") }
        guard let bucket = BucketName(String(decoding: first, as: UTF8.self)) else {
            throw S3Error(400, "InvalidBucketName", BucketName.rule)
        }
        let name = Array(path.dropFirst(first.count + 1))
        try check(name: name)
        return (bucket, name)
    }

    static func check(name: [UInt8]) throws {
        guard name.count <= nameLimit else {
            throw S3Error(400, "KeyTooLongError", "a name can have \(nameLimit) bytes")
        }
        guard String(validating: name, as: UTF8.self) != nil else { throw invalidURI }
    }

    /// Throws for any version but the only one that an object has.
    static func check(version: String?) throws {
        guard version == nil || version == "null" else {
            throw S3Error.invalidArgument("objects have only the version \"null\"")
        }
    }

    subscript(header: String) -> String? { headers[header] }

    func bytes(_ parameter: String) -> [UInt8] { Array((query[parameter] ?? "").utf8) }

    func number(_ parameter: String, in range: ClosedRange<Int> = 0...Int(Int32.max)) throws -> Int?
    {
        guard let text = query[parameter], !text.isEmpty else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw S3Error.invalidArgument(
                "\(parameter) must be a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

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
            throw S3Error.invalidArgument("x-amz-copy-source must be a percent-encoded bucket/name")
        }
        return (bucket, name)
    }

    /// Returns the headers to store with a new object.
    func objectHeaders() throws -> [ObjectHeader] {
        var stored = headers.filter { $0.key.hasPrefix(Self.metadataPrefix) }
        func size(omitting omitted: Int) -> Int {
            stored.reduce(0) { $0 + $1.key.utf8.count - omitted + $1.value.utf8.count }
        }
        guard size(omitting: Self.metadataPrefix.count) <= Self.metadataLimit else {
            throw S3Error(
                400, "MetadataTooLarge", "an object's metadata can have \(Self.metadataLimit) bytes"
            )
        }
        for name in Self.contentHeaders { stored[name] = headers[name] }
        if let codings = stored["content-encoding"]?.listItems, codings.contains("aws-chunked") {
            let kept = codings.filter { $0 != "aws-chunked" }
            stored["content-encoding"] = kept.isEmpty ? nil : kept.joined(separator: ", ")
        }
        guard size(omitting: 0) <= Self.headerLimit else {
            throw S3Error(
                400, "RequestHeaderSectionTooLarge",
                "an object's headers can have \(Self.headerLimit) bytes")
        }
        return stored.sorted { $0.key < $1.key }.map { ObjectHeader($0.key, $0.value) }
    }
}

extension String {
    /// The items of a header that is a list with commas.
    var listItems: [Substring] { split(separator: ",").map { $0.trimming(while: \.isWhitespace) } }
}
