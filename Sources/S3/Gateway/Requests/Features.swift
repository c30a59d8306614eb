import BucketMessages
import HTTPServer

/// Refuses the headers and parameters that the gateway would otherwise ignore, although they change
/// what a call means at AWS or at MinIO.
///
/// Names that neither of them knows pass, since proxies, SDKs and web pages add many of their own.
enum Features {
    /// A header, or all that begin with its name, which only some calls or values may have.
    private struct Header {
        let prefix: String
        /// The values that ask for nothing.
        var harmless: [String] = []
        /// The calls that obey the header.
        var served: [Operation] = []
    }

    private static let off = ["false", "False"]
    private static let copies = [Operation.putObject, .putPart]

    /// The first entry that fits a header decides.
    private static let headers = [
        Header(prefix: "x-amz-server-side-encryption-bucket-key-enabled", harmless: off),
        Header(prefix: "x-amz-server-side-encryption"),
        Header(prefix: "x-amz-copy-source-server-side-encryption"),
        Header(prefix: "x-amz-copy-source-version-id", harmless: ["null"]),
        Header(prefix: "x-amz-copy-source-range", served: [.putPart]),
        // Clients pass the headers of a copy to the start of its multipart upload too.
        Header(prefix: "x-amz-copy-source", served: copies + [.beginUpload]),
        Header(prefix: "x-amz-object-lock-legal-hold", harmless: ["OFF"]),
        Header(prefix: "x-amz-object-lock-"),
        Header(prefix: "x-amz-bucket-object-lock-enabled", harmless: off),
        Header(prefix: "x-amz-bucket-namespace", harmless: ["global"]),
        Header(prefix: "x-amz-storage-class", harmless: ["STANDARD", "REDUCED_REDUNDANCY"]),
        // No object is archived, so none has this attribute.
        Header(prefix: "x-amz-optional-object-attributes", harmless: ["RestoreStatus"]),
        Header(prefix: Conditions.sizeHeader, served: [.deleteObject]),
        Header(prefix: Conditions.timeHeader, served: [.deleteObject]),
        Header(prefix: "x-amz-if-"), Header(prefix: "x-amz-rename-source"),
        Header(prefix: "x-amz-write-offset-bytes"), Header(prefix: "x-amz-mfa"),
        Header(prefix: "x-amz-security-token"),
        Header(prefix: "x-amz-meta-snowball-auto-extract"),
        // An empty bucket is deleted as asked, and any other gets BucketNotEmpty.
        Header(prefix: "x-minio-force-delete", harmless: off, served: [.deleteBucket]),
        // Creating a bucket again succeeds anyway.
        Header(prefix: "x-minio-force-create", harmless: off, served: [.createBucket]),
        Header(prefix: "x-minio-", harmless: off),
    ]

    /// The parameters that select a part or a position, each with the calls that obey it.
    private static let parameters: [String: [Operation]] = [
        "partNumber": [.getObject, .putPart], "part-number-marker": [.listParts],
        "key-marker": [.listVersions, .listUploads], "version-id-marker": [.listVersions],
        "upload-id-marker": [.listUploads], "marker": [.listObjects], "start-after": [.listObjects],
        "continuation-token": [.listObjects, .listBuckets, .getDefault],
    ]

    /// Throws if the gateway would ignore a part of the call.
    static func check(_ operation: Operation, _ call: S3Call) throws {
        try checkHeaders(operation, call)
        try checkConditions(operation, call)
        try checkParameters(operation, call)
        _ = try ChecksumAlgorithm(call)
        if let name = call.stated(UploadChecksum.algorithmHeader) {
            _ = try ChecksumAlgorithm(named: name)
        }
    }

    private static func checkHeaders(_ operation: Operation, _ call: S3Call) throws {
        for (name, value) in call.headers.items where name.hasPrefix("x-") && !value.isEmpty {
            // Every signed request has the first two, which are thus spared the search.
            guard name != "x-amz-date", name != "x-amz-content-sha256",
                let header = headers.first(where: { name.hasPrefix($0.prefix) }),
                !header.harmless.contains(value)
            else { continue }
            guard header.served.contains(operation) else {
                let shown = String(name.prefix(200))
                throw S3Error.notImplemented(
                    !header.served.isEmpty
                        ? "\(shown) in this operation"
                        : header.harmless.isEmpty ? shown : "this value of \(shown)")
            }
            // Without its source, a copy would replace the object with an empty one.
            if copies.contains(operation), call["x-amz-copy-source"] == nil {
                throw S3Error(.invalidArgument, "\(name.prefix(200)) needs x-amz-copy-source")
            }
        }
        if copies.contains(operation), call["content-range"] != nil {
            throw S3Error.notImplemented("Content-Range in a put")
        }
    }

    /// Throws for a condition on a change that has none; a read that ignores one only returns more.
    private static func checkConditions(_ operation: Operation, _ call: S3Call) throws {
        // A part changes no object, and some clients repeat the upload's conditions with each.
        let served = [Operation.putObject, .deleteObject, .beginUpload, .putPart, .completeUpload]
        guard call.http.method != .get, call.http.method != .head, !served.contains(operation)
        else { return }
        // The headers of a form's request count, and so do its fields.
        for name in ["if-match", "if-none-match", "if-unmodified-since"]
        where call.stated(name) != nil || call.sentHeaders[name]?.isEmpty == false {
            throw S3Error.notImplemented("\(name) in this operation")
        }
    }

    private static func checkParameters(_ operation: Operation, _ call: S3Call) throws {
        for (name, value) in call.query.items where !value.isEmpty {
            if name == "versionId" { try S3Call.check(version: value) }
            // Web pages add parameters of their own to the URLs of objects.
            guard operation != .getObject, parameters[name]?.contains(operation) == false
            else { continue }
            throw S3Error(
                .invalidArgument,
                name == "partNumber"
                    ? "partNumber is only for a get, or with its uploadId for the put of a part"
                    : "this operation does not take the parameter \(name)")
        }
    }
}
