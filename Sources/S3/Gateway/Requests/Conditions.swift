import BucketMessages
import Buckets
import HTTPServer
import Model

/// The `If-` headers of a request, or those for the source of a copy.
struct Conditions: Sendable {
    private var match, noneMatch: String?
    private var modifiedSince, unmodifiedSince: Int64?

    init(match: String?) { self.match = match }

    init(_ call: S3Call, prefix: String = "") {
        // Most requests have no condition, and this test spares them four lookups.
        guard !prefix.isEmpty || call.http.hasHeader(prefix: "if-") else { return }
        match = call[prefix + "if-match"].flatMap { $0.isEmpty ? nil : $0 }
        noneMatch = call[prefix + "if-none-match"].flatMap { $0.isEmpty ? nil : $0 }
        modifiedSince = call[prefix + "if-modified-since"].flatMap { HTTPDate.parse($0) }
        unmodifiedSince = call[prefix + "if-unmodified-since"].flatMap { HTTPDate.parse($0) }
    }

    /// Reads the conditions of a change, for which RFC 9110 ignores `If-Modified-Since` and weak tags.
    init(ofChange call: S3Call) {
        self.init(call)
        modifiedSince = nil
        match = match?.listItems.filter { !$0.hasPrefix("W/") }.joined(separator: ",")
    }

    var isEmpty: Bool {
        match == nil && noneMatch == nil && modifiedSince == nil && unmodifiedSince == nil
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
        if let record, try !isModified(record) { throw S3Error.preconditionFailed }
    }
}

extension ETag {
    /// Returns whether `text` is this tag, with or without quotes.
    func isNamed(by text: Substring) -> Bool { text.trimming { $0 == "\"" } == description }
}
