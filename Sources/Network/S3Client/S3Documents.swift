import Model

/// One page of a bucket's listing, as ListObjectsV2 returns it.
struct ListingPage {
    private(set) var objects: [ListedObject] = []
    /// The token that asks for the next page, or `nil` on the last one.
    private(set) var continuation: String?

    /// Parses a page.
    ///
    /// Returns `nil` for a cut-off or different document, which must not be mistaken for an empty
    /// bucket.
    init?(_ body: [UInt8]) {
        guard let document = try? XMLTree(parsing: body), document.name == "ListBucketResult" else {
            return nil
        }
        for entry in document.all("Contents") {
            guard let key = entry["Key"], let size = entry["Size"].flatMap({ UInt64($0) }) else {
                return nil
            }
            objects.append(
                ListedObject(
                    key: key, size: size,
                    isArchived: ["GLACIER", "DEEP_ARCHIVE"].contains(entry["StorageClass"])))
        }
        guard document["IsTruncated"] == "true" else { return }
        guard let token = document["NextContinuationToken"], !token.isEmpty else { return nil }
        continuation = token
    }
}

extension TierError {
    /// Describes an error response by its code alone, because its message may quote the access key.
    init(
        status: Int, body: [UInt8], from url: TierURL, folder: String = "", to request: S3Request
    ) {
        let code = (try? XMLTree(parsing: body))?["Code"].flatMap {
            $0.count <= 64 && $0.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
                ? $0 : nil
        }
        let advice: String? =
            switch (status, code) {
            case (_, "RequestTimeTooSkewed"): "correct this machine's clock"
            case (_, "InvalidObjectState"): "restore the objects from their archive class"
            case (_, "InvalidStorageClass"): "check tier.storage_class"
            case (_, "ExpiredToken"), (_, "InvalidToken"): "renew tier.session_token"
            case (_, "NoSuchKey") where !folder.isEmpty: "tier.folder is \(folder)"
            case (_, "NoSuchBucket"): "check tier.url, or create the bucket"
            case (300..<400, _), (_, "AuthorizationHeaderMalformed"):
                "check tier.url and tier.region"
            case (_, "InvalidAccessKeyId"): "check tier.access_key"
            case (_, "SignatureDoesNotMatch"): "check tier.secret_key"
            case (401, _), (403, _):
                "check the keys in [tier], and their right \(request.permission)"
            case (404, _) where request.key.isEmpty:
                "check tier.url, and put any folder into tier.folder"
            default: nil
            }
        // Status 416 means that the object ends before the requested range.
        let isMissing = (status == 404 && code == "NoSuchKey") || status == 416
        // A retry does not help if the store lacks a feature (501), or is full (507).
        let isServerFault = status >= 500 && status != 501 && status != 507
        let isTemporary =
            isServerFault || status == 408 || status == 429 || code == "RequestTimeout"
        self.init(
            isMissing ? .missing : isTemporary ? .unavailable : .refused,
            "\(url) answered \(status)" + (code.map { " \($0)" } ?? "")
                + (advice.map { ": \($0)" } ?? ""))
    }
}
