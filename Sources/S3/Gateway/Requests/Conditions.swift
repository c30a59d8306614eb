import BucketMessages
import Buckets
import HTTPServer
import Model
import S3Client

/// What a request demands of an object: its `If-` headers, or an entry of a batch delete.
struct Conditions: Sendable {
    /// The headers by which DeleteObject demands an exact size and time.
    static let sizeHeader = "x-amz-if-match-size"
    static let timeHeader = "x-amz-if-match-last-modified-time"

    private var match, noneMatch: String?
    private var modifiedSince, unmodifiedSince: Int64?
    /// The exact size and Unix second; as at AWS, a missing object meets these two.
    private var size: UInt64?
    private var modified: Int64?

    /// Reads the conditions of a get, for which RFC 9110 ignores an invalid date.
    init(_ call: S3Call) {
        // Most requests have no condition, and this test spares them four lookups.
        guard call.http.hasHeader(prefix: "if-") else { return }
        match = call.stated("if-match")
        noneMatch = call.stated("if-none-match")
        modifiedSince = call["if-modified-since"].flatMap { HTTPDate.parse($0) }
        unmodifiedSince = call["if-unmodified-since"].flatMap { HTTPDate.parse($0) }
    }

    /// Reads the conditions for the source of a copy.
    init(ofSource call: S3Call) throws {
        match = call.stated("x-amz-copy-source-if-match")
        noneMatch = call.stated("x-amz-copy-source-if-none-match")
        modifiedSince = try Self.second("x-amz-copy-source-if-modified-since", in: call.stated)
        unmodifiedSince = try Self.second("x-amz-copy-source-if-unmodified-since", in: call.stated)
    }

    /// Reads the conditions of a change, for which RFC 9110 ignores `If-Modified-Since` and weak tags.
    init(ofChange call: S3Call) throws {
        match = call.stated("if-match").map(Self.strongTags)
        noneMatch = call.stated("if-none-match")
        unmodifiedSince = try Self.second("if-unmodified-since", in: call.stated)
        size = try Self.size(Self.sizeHeader, in: call.stated)
        modified = try Self.second(Self.timeHeader, in: call.stated)
    }

    /// Reads an `Object` of a batch delete, and throws if that has an element with an unknown meaning.
    init(ofEntry entry: XMLTree) throws {
        try entry.allow(once: ["Key", "VersionId", "ETag", "Size", "LastModifiedTime"])
        match = entry["ETag"].map(Self.strongTags)
        size = try Self.size("Size") { entry[$0] }
        modified = try Self.second("LastModifiedTime") { entry[$0] }
    }

    private static func strongTags(_ tags: String) -> String {
        tags.listItems.filter { !$0.hasPrefix("W/") }.joined(separator: ",")
    }

    private static func size(_ name: String, in fields: (String) -> String?) throws -> UInt64? {
        guard let text = fields(name) else { return nil }
        guard let size = UInt64(text) else {
            throw S3Error(.invalidArgument, "\(name) must be a number of bytes")
        }
        return size
    }

    private static func second(_ name: String, in fields: (String) -> String?) throws -> Int64? {
        guard let text = fields(name) else { return nil }
        // SDKs send an HTTP date, but other clients send the time as a listing shows it.
        guard let second = HTTPDate.parseLeniently(text) ?? Timestamp(iso8601: text)?.seconds else {
            throw S3Error(
                .invalidArgument, "\(name) must be a date such as Fri, 02 Jan 2026 15:04:05 GMT")
        }
        return second
    }

    var isEmpty: Bool {
        match == nil && noneMatch == nil && modifiedSince == nil && unmodifiedSince == nil
            && size == nil && modified == nil
    }

    /// Returns whether a header's list of ETags has the record's, or `*`.
    private static func lists(_ record: NameRecord, _ tags: String) -> Bool {
        tags.listItems.contains {
            $0 == "*" || record.etag.isNamed(by: $0.hasPrefix("W/") ? $0.dropFirst(2) : $0)
        }
    }

    /// Returns whether a read has to send the object, or throws if it must not.
    func isModified(_ record: NameRecord) throws -> Bool {
        // As in RFC 9110, a date counts only if the request has no ETag for the same question.
        let second = Int64(record.modified / 1000)
        guard match.map({ Self.lists(record, $0) }) ?? (second <= unmodifiedSince ?? .max) else {
            throw S3Error.preconditionFailed
        }
        return noneMatch.map { !Self.lists(record, $0) } ?? (second > modifiedSince ?? .min)
    }

    /// Throws unless the object, or the lack of one, meets all conditions.
    func require(_ record: NameRecord?) throws {
        if record == nil, match != nil { throw BucketObject.absence }
        guard let record else { return }
        // Listings and headers show only whole seconds.
        guard try isModified(record), size == nil || size == record.contentSize,
            modified == nil || modified == Int64(record.modified / 1000)
        else { throw S3Error.preconditionFailed }
    }
}

extension ETag {
    /// Returns whether `text` is this tag, with or without quotes.
    func isNamed(by text: Substring) -> Bool { text.trimming { $0 == "\"" } == description }
}
