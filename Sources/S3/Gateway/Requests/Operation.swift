import HTTPServer

/// The calls that the gateway serves; it refuses a request that asks for anything else.
enum Operation: CaseIterable {
    case listBuckets, createBucket, headBucket, deleteBucket, preflight
    /// The calls for an ``AbsentFeature``.
    case getDefault, putDefault, deleteDefault
    case getSetting, putSetting, deleteSetting, getACL, putACL
    case listObjects, listVersions, listUploads, deleteObjects
    case getObject, getObjectDefault, putObject, postObject, deleteObject
    case getTags, putTags, deleteTags
    case beginUpload, putPart, listParts, completeUpload, abortUpload

    /// The parameters that make a request for an object mean another call.
    private static let objectSubresources = Set(
        AbsentFeature.ofObjects + [
            "acl", "annotation", "attributes", "lambdaArn", "tagging", "torrent", "uploadId",
        ])

    /// The parameters that make a request mean another call.
    static let subresources = objectSubresources.union(
        AbsentFeature.ofBuckets + Setting.allCases.map(\.rawValue) + [
            "abac", "delete", "events", "max-directory-buckets", "metadataConfiguration",
            "metadataInventoryTable",
            "metadataJournalTable", "metadataTable", "policyStatus", "renameObject", "restore",
            "select", "session", "uploads", "versions",
            // These select calls of MinIO's, or calls that only some of AWS's SDKs have.
            "default-storage-class", "minio-inventory", "part", "qos", "qos-metrics",
            "replication-check", "replication-metrics", "replication-reset",
            "replication-reset-cancel", "replication-reset-status",
        ])

    /// The parameters of listings, which clients also send without a value.
    private static let listingParameters: Set = [
        "continuation-token", "delimiter", "encoding-type", "fetch-owner", "key-marker",
        "list-type", "marker", "max-keys", "max-uploads", "prefix", "start-after",
        "upload-id-marker", "version-id-marker", "max-buckets", "bucket-region", "id", "max-parts",
        "part-number-marker", "versionId", "",
    ]

    /// Whether the call creates something for which its headers can name an ACL.
    var takesACL: Bool {
        self == .putObject || self == .postObject || self == .beginUpload || self == .createBucket
    }

    init(_ call: S3Call) throws {
        let method = call.http.method
        let subresource = call.query.items.filter { Self.choosesCall($0.name, $0.value, in: call) }
            .map(\.name).joined(separator: "&")
        let operation =
            if method == .options {
                Self.preflight
            } else if call.bucket == nil {
                method == .get && subresource.isEmpty ? Self.listBuckets : nil
            } else if call.name.isEmpty {
                Self.forBucket(method, subresource)
            } else {
                Self.forObject(method, subresource)
            }
        guard let operation else {
            throw S3Error.notImplemented(
                "\(method) \(subresource.isEmpty ? "here" : "with \(subresource.debugDescription)")"
            )
        }
        self = operation
    }

    /// Returns whether a parameter is a subresource; several of those match no call.
    ///
    /// A parameter of a future call must not turn that call into a plain put, delete or listing. So any
    /// parameter without a value counts, except those with `x-`, which belong to signatures and clients.
    private static func choosesCall(_ name: String, _ value: String, in call: S3Call) -> Bool {
        let isReading = call.http.method == .get || call.http.method == .head
        // Web pages add parameters of their own to the URLs of objects, such as `location=de` or `123`.
        if isReading, !call.name.isEmpty, call.query["uploadId"] == nil {
            return (value.isEmpty ? subresources : objectSubresources).contains(name)
        }
        return subresources.contains(name)
            || (value.isEmpty && !name.lowercased().hasPrefix("x-")
                && !(isReading && listingParameters.contains(name)))
    }

    private static func forBucket(_ method: HTTPMethod, _ subresource: String) -> Operation? {
        switch (method, subresource) {
        case (.put, ""): .createBucket
        case (.head, ""): .headBucket
        case (.delete, ""): .deleteBucket
        case (.get, ""): .listObjects
        case (.get, "versions"): .listVersions
        case (.get, "uploads"): .listUploads
        case (.get, "acl"): .getACL
        case (.put, "acl"): .putACL
        case (.get, _) where AbsentFeature(named: subresource) != nil: .getDefault
        case (.put, _) where AbsentFeature(named: subresource)?.isStored == true: .putDefault
        case (.delete, _) where AbsentFeature(named: subresource)?.isDeletable == true:
            .deleteDefault
        case (.get, _) where Setting(rawValue: subresource) != nil || subresource == "policyStatus":
            .getSetting
        case (.put, _) where Setting(rawValue: subresource) != nil: .putSetting
        case (.delete, _) where Setting(rawValue: subresource) != nil: .deleteSetting
        case (.post, ""): .postObject
        case (.post, "delete"): .deleteObjects
        default: nil
        }
    }

    private static func forObject(_ method: HTTPMethod, _ subresource: String) -> Operation? {
        switch (method, subresource) {
        case (.get, ""), (.head, ""): .getObject
        case (.get, "acl"): .getACL
        case (.put, "acl"): .putACL
        case (.get, _) where AbsentFeature.ofObjects.contains(subresource): .getObjectDefault
        case (.get, "tagging"): .getTags
        case (.put, "tagging"): .putTags
        case (.delete, "tagging"): .deleteTags
        case (.put, ""): .putObject
        case (.delete, ""): .deleteObject
        case (.post, "uploads"): .beginUpload
        case (.put, "uploadId"): .putPart
        case (.get, "uploadId"): .listParts
        case (.post, "uploadId"): .completeUpload
        case (.delete, "uploadId"): .abortUpload
        default: nil
        }
    }
}
