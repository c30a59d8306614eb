import HTTPServer

/// The calls that the gateway serves; it refuses a request that asks for anything else.
enum Operation: CaseIterable {
    case listBuckets, createBucket, headBucket, deleteBucket, preflight
    /// Reads a setting that is the same for all buckets.
    case getDefault
    case getSetting, putSetting, deleteSetting, getACL, putACL
    case listObjects, listVersions, listUploads, deleteObjects
    case getObject, getObjectDefault, putObject, postObject, deleteObject
    case beginUpload, putPart, listParts, completeUpload, abortUpload

    /// The parameters that make a request mean another call.
    static let subresources = Set(
        DefaultSettings.ofBuckets + DefaultSettings.ofObjects + Setting.allCases.map(\.rawValue)
    ).union([
        "abac", "acl", "annotation", "attributes", "delete", "metadataConfiguration",
        "metadataInventoryTable",
        "metadataJournalTable", "metadataTable", "policyStatus", "renameObject", "restore",
        "select", "session", "torrent", "uploadId",
        "uploads", "versions",
    ])

    /// The beginnings of the headers that ask for a missing feature, with the values that do not.
    private static let refusedHeaders: [(prefix: String, harmless: [String])] = [
        ("x-amz-server-side-encryption", []), ("x-amz-copy-source-server-side-encryption", []),
        ("x-amz-object-lock-", []), ("x-amz-bucket-object-lock-enabled", ["false", "False"]),
        ("x-amz-grant-", []), ("x-amz-object-ownership", ["BucketOwnerEnforced"]),
        ("x-amz-mfa", []), ("x-amz-meta-snowball-auto-extract", []),
        ("x-amz-expected-bucket-owner", [XMLWriter.owner]),
        ("x-amz-source-expected-bucket-owner", [XMLWriter.owner]),
        ("x-amz-tagging", ["COPY", "REPLACE"]), ("x-amz-website-redirect-location", []),
        ("x-amz-storage-class", ["STANDARD", "REDUCED_REDUNDANCY"]),
        ("x-amz-write-offset-bytes", []),
        ("x-amz-if-match-", []), ("x-amz-security-token", []),
    ]

    /// Throws if a header or version asks for a missing feature.
    static func checkFeatures(of call: S3Call) throws {
        for (name, value) in call.headers.items where name.hasPrefix("x-amz-") && !value.isEmpty {
            // Every signed request has the first two, which are thus spared the search.
            guard name != "x-amz-date", name != "x-amz-content-sha256",
                let refused = Self.refusedHeaders.first(where: { name.hasPrefix($0.prefix) }),
                !refused.harmless.contains(value)
            else { continue }
            throw S3Error.notImplemented(refused.harmless.isEmpty ? name : "this value of \(name)")
        }
        _ = try BodyChecksum.Algorithm(call)
        if let name = call[UploadChecksum.algorithmHeader], !name.isEmpty {
            _ = try BodyChecksum.Algorithm(named: name)
        }
        try S3Call.check(version: call.query["versionId"])
    }

    init(_ call: S3Call) throws {
        let method = call.http.method
        let isReading = method == .get || method == .head
        // A parameter of a future call must not turn that call into a plain put or delete. So in a
        // request that changes something, any parameter without a value counts as a subresource.
        // Names with `x-` belong to signatures and clients. Several subresources match no call.
        let subresource = call.query.items.filter { name, value in
            Self.subresources.contains(name)
                || (!isReading && value.isEmpty && !name.lowercased().hasPrefix("x-"))
        }.map(\.name).joined(separator: "&")
        let operation =
            if call.bucket == nil {
                method == .get && subresource.isEmpty ? Self.listBuckets : nil
            } else if method == .options {
                Self.preflight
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
        case (.get, _) where DefaultSettings.ofBuckets.contains(subresource): .getDefault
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
        case (.get, _) where DefaultSettings.ofObjects.contains(subresource): .getObjectDefault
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
