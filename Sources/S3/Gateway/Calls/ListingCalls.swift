import BucketMessages
import Buckets
import Digests
import HTTPServer
import Model

/// The listings of a bucket's objects, their versions, and its unfinished uploads.
struct ListingCalls {
    let context: CallContext
    let bucket: BucketHandle

    private var call: S3Call { context.call }

    /// One page, with the elements that all listings share.
    private struct Page {
        let query: ListQuery
        let entries: [(listed: ListedName, metadata: ListedMetadata?)]
        let isTruncated: Bool
        /// The name after which the next page begins.
        let last: ListedName?
        let encodesNames: Bool

        /// Writes the page; `head` adds a listing's own elements, and `fields` those of each entry.
        func response(
            _ root: StaticString, entry: StaticString, encodesPrefix: Bool = true,
            head: (inout XMLWriter) -> Void,
            fields: (inout XMLWriter, ListedName.Summary) -> Void
        ) -> S3Response {
            .document(root) { xml in
                xml.encodesNames = encodesNames
                xml.reserve(256 * entries.count)
                head(&xml)
                // In a listing of version 1, boto3 does not decode the prefix, whereas the SDK for Java
                // does, and asks for its next page with the result. So only the two characters that
                // decoding would change are encoded. A control character would make the XML
                // unreadable, except for a line feed, which Ceph's tests expect as it is.
                let hasControl = query.prefix.contains { $0 < 0x20 && $0 != 0x0a }
                if encodesNames, !encodesPrefix, !hasControl {
                    let prefix = String(decoding: query.prefix, as: UTF8.self).unicodeScalars.map {
                        $0 == "%" ? "%25" : $0 == "+" ? "%2B" : String($0)
                    }
                    xml.add("Prefix", prefix.joined())
                } else {
                    xml.add("Prefix", name: query.prefix)
                }
                if !query.delimiter.isEmpty { xml.add("Delimiter", name: query.delimiter) }
                xml.add(query.listsUploads ? "MaxUploads" : "MaxKeys", query.limit)
                if encodesNames { xml.add("EncodingType", "url") }
                xml.add("IsTruncated", isTruncated)
                for (listed, metadata) in entries {
                    guard let summary = listed.summary else { continue }
                    xml.group(entry) {
                        $0.add("Key", name: listed.name)
                        fields(&$0, summary)
                        $0.add(markup: "<StorageClass>STANDARD</StorageClass>")
                        metadata?.write(to: &$0)
                    }
                }
                for (listed, _) in entries where listed.summary == nil {
                    xml.group("CommonPrefixes") { $0.add("Prefix", name: listed.name) }
                }
            }
        }
    }

    private func page(after marker: [UInt8], ofUploads: Bool = false) async throws -> Page {
        let encoding = call.query["encoding-type"] ?? ""
        guard encoding.isEmpty || encoding == "url" else {
            throw S3Error(.invalidArgument, "encoding-type must be url")
        }
        guard try !call.flag("annotations") else {
            throw S3Error.notImplemented("annotations in a listing")
        }
        var query = ListQuery()
        query.listsUploads = ofUploads
        query.prefix = call.key("prefix")
        query.delimiter = Array((call.query["delimiter"] ?? "").utf8)
        query.after = marker
        if let text = call.parameter("upload-id-marker"), !marker.isEmpty {
            guard let id = UploadID(text) else {
                throw S3Error(.invalidArgument, "upload-id-marker must be the id of an upload")
            }
            query.afterUpload = id
        }
        query.limit = min(
            query.limit, try call.number(ofUploads ? "max-uploads" : "max-keys") ?? .max)
        // The limit only bounds the request. It is generous, since clients append to a name to skip past it.
        guard max(query.prefix.count, query.delimiter.count, marker.count) <= 2 * S3Call.nameLimit
        else {
            throw S3Error(
                .invalidArgument,
                "a prefix, delimiter or marker can have \(2 * S3Call.nameLimit) bytes")
        }
        let showsMetadata = try call.flag("metadata")
        guard !showsMetadata || !ofUploads else {
            throw S3Error.notImplemented("metadata in a listing of uploads")
        }
        let (names, isTruncated) = try await bucket.list(query)
        let entries =
            showsMetadata
            ? try await ListedMetadata.entries(for: names, in: bucket, context)
            : names.map { ($0, nil) }
        return Page(
            query: query, entries: entries, isTruncated: isTruncated,
            last: isTruncated ? names.last : nil, encodesNames: !encoding.isEmpty)
    }

    private static func describe(_ xml: inout XMLWriter, _ object: ListedName.Summary) {
        xml.add("LastModified", time: object.modified)
        xml.add(object.etag)
        xml.add("Size", number: object.size)
    }

    /// Serves ListObjects, or ListObjectsV2.
    func objects() async throws -> S3Response {
        let version = call.parameter("list-type") ?? "1"
        guard version == "1" || version == "2" else {
            throw S3Error(.invalidArgument, "list-type must be 2, or be left out")
        }
        // A client whose position was ignored would get the first page again and again.
        for name in version == "2" ? ["marker"] : ["continuation-token", "start-after"]
        where call.parameter(name) != nil {
            throw S3Error(.invalidArgument, "a listing of version \(version) does not take \(name)")
        }
        if version == "2" { return try await objectsByToken() }
        let page = try await page(after: call.key("marker"))
        return page.response("ListBucketResult", entry: "Contents", encodesPrefix: false) { xml in
            xml.add("Name", bucket.name)
            xml.add("Marker", name: page.query.after)
            if let last = page.last { xml.add("NextMarker", name: last.name) }
        } fields: { xml, object in
            Self.describe(&xml, object)
            xml.addOwner()
        }
    }

    /// Serves ListObjectsV2, whose token is the last name of the previous page in Base64.
    private func objectsByToken() async throws -> S3Response {
        let token = call.query["continuation-token"]
        guard let marker = Base64.decodeURL((token ?? "")[...]) else {
            throw S3Error(.invalidArgument, "the continuation token is not one of this gateway")
        }
        let start = call.key("start-after")
        let page = try await page(after: marker.isEmpty ? start : marker)
        let showsOwner = try call.flag("fetch-owner")
        return page.response("ListBucketResult", entry: "Contents") { xml in
            xml.add("Name", bucket.name)
            xml.add("KeyCount", page.entries.count)
            xml.add("ContinuationToken", token)
            xml.add("NextContinuationToken", page.last.map { Base64.encodeURL($0.name) })
            if !start.isEmpty { xml.add("StartAfter", name: start) }
        } fields: { xml, object in
            Self.describe(&xml, object)
            if showsOwner { xml.addOwner() }
        }
    }

    /// Serves ListObjectVersions, in which each object has the one version `null`.
    func versions() async throws -> S3Response {
        try S3Call.check(version: call.parameter("version-id-marker"))
        let page = try await page(after: call.key("key-marker"))
        return page.response("ListVersionsResult", entry: "Version") { xml in
            xml.add("Name", bucket.name)
            xml.add("KeyMarker", name: page.query.after)
            xml.add("VersionIdMarker", call.query["version-id-marker"] ?? "")
            guard let last = page.last else { return }
            xml.add("NextKeyMarker", name: last.name)
            xml.add("NextVersionIdMarker", "null")
        } fields: { xml, object in
            xml.add("VersionId", "null")
            xml.add("IsLatest", true)
            Self.describe(&xml, object)
            xml.addOwner()
        }
    }

    /// Serves ListMultipartUploads.
    func uploads() async throws -> S3Response {
        let page = try await page(after: call.key("key-marker"), ofUploads: true)
        return page.response("ListMultipartUploadsResult", entry: "Upload") { xml in
            xml.add("Bucket", bucket.name)
            xml.add("KeyMarker", name: page.query.after)
            xml.add("UploadIdMarker", page.query.afterUpload?.description ?? "")
            guard let last = page.last else { return }
            xml.add("NextKeyMarker", name: last.name)
            xml.add("NextUploadIdMarker", last.summary?.upload?.description ?? "")
        } fields: { xml, upload in
            xml.add("UploadId", upload.upload)
            xml.add("Initiated", time: upload.modified)
            xml.addOwner("Initiator")
            xml.addOwner()
        }
    }
}
