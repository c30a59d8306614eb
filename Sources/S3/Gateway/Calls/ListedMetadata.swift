import BucketMessages
import Buckets

/// What MinIO's extension `metadata=true` adds to the entry of an object in a listing.
struct ListedMetadata: Sendable {
    /// The number of records that one listing reads at a time.
    private static let window = 32

    /// The entry as the same record describes it, which may be newer than the listing.
    let summary: ListedName.Summary
    /// The value is `nil` if the caller may not read the object.
    private var headers: [ObjectHeader]?
    private var tags: String?

    init(of record: NameRecord, showsHeaders: Bool, showsTags: Bool) {
        summary = ListedName.Summary(record)
        if showsTags { tags = record.metadata.tags }
        guard showsHeaders else { return }
        let stored = record.metadata.clientHeaders
        let hasType = stored.contains { $0.name == "content-type" }
        headers = stored + (hasType ? [] : [ObjectHeader("content-type", ReadCall.defaultType)])
    }

    /// Reads the metadata of a page's objects, as far as the caller could get it by other calls.
    ///
    /// An object that has been deleted since the listing is left out.
    static func entries(for names: [ListedName], in bucket: BucketHandle, _ context: CallContext)
        async throws -> [(listed: ListedName, metadata: ListedMetadata?)]
    {
        let identity = context.identity
        let everyone = try await context.settings(of: bucket.name).everyone
        let results = await names.mapConcurrently(window: window) {
            listed -> (listed: ListedName, metadata: ListedMetadata?)? in
            let showsHeaders = [identity, everyone].contains {
                $0.may(.read, bucket.name, listed.name)
            }
            let showsTags = identity.mayReadTags(bucket.name, listed.name)
            guard listed.summary != nil, showsHeaders || showsTags else { return (listed, nil) }
            guard let record = try await BucketObject(listed.name, in: bucket).find() else {
                return nil
            }
            let metadata = ListedMetadata(
                of: record, showsHeaders: showsHeaders, showsTags: showsTags)
            return (ListedName(listed.name, metadata.summary), metadata)
        }
        let entries = try results.compactMap { try $0.get() }
        // The response has a second copy.
        try context.memory.take(2 * UInt64(entries.reduce(0) { $0 + ($1.metadata?.size ?? 0) }))
        return entries
    }

    private var size: Int {
        (headers ?? []).reduce(tags?.utf8.count ?? 0) {
            $0 + $1.name.utf8.count + $1.value.utf8.count
        }
    }

    func write(to xml: inout XMLWriter) {
        if let headers {
            xml.group("UserMetadata") { xml in
                for header in headers {
                    xml.addIfPossible(Self.element(for: header.name), header.value)
                }
            }
        }
        xml.add("UserTags", tags)
    }

    /// Returns a header's name as MinIO spells it, such as `X-Amz-Meta-Mc-Attrs`, which `mc` compares.
    private static func element(for name: String) -> String {
        guard name.hasPrefix("x-amz-") else { return name }
        return name.split(separator: "-", omittingEmptySubsequences: false)
            .map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined(separator: "-")
    }
}
