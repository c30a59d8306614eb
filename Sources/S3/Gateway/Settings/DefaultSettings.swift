import HTTPServer

/// Answers a read of a setting that the gateway lacks, as S3 does where it was never set.
enum DefaultSettings {
    /// The settings whose absence is an error, by their parameters.
    private static let errors: [String: S3ErrorCode] = [
        "encryption": .serverSideEncryptionConfigurationNotFoundError,
        "object-lock": .objectLockConfigurationNotFoundError,
        "ownershipControls": .ownershipControlsNotFoundError,
        "publicAccessBlock": .noSuchPublicAccessBlockConfiguration,
        "replication": .replicationConfigurationNotFoundError, "tagging": .noSuchTagSet,
        "website": .noSuchWebsiteConfiguration,
    ]
    private static let emptyList: StaticString = "<IsTruncated>false</IsTruncated>"
    /// The settings that read as an empty or default document.
    private static let documents: [String: (root: StaticString, content: StaticString)] = [
        "location": ("LocationConstraint", ""), "versioning": ("VersioningConfiguration", ""),
        "accelerate": ("AccelerateConfiguration", ""),
        "logging": ("BucketLoggingStatus", ""), "notification": ("NotificationConfiguration", ""),
        "requestPayment": ("RequestPaymentConfiguration", "<Payer>BucketOwner</Payer>"),
        "analytics": ("ListBucketAnalyticsConfigurationResult", emptyList),
        "inventory": ("ListInventoryConfigurationsResult", emptyList),
        "metrics": ("ListMetricsConfigurationsResult", emptyList),
        "intelligent-tiering": ("ListBucketIntelligentTieringConfigurationsOutput", emptyList),
    ]

    static let ofBuckets = Array(errors.keys) + documents.keys
    static let ofObjects = ["tagging", "retention", "legal-hold"]

    static func response(to call: S3Call) throws -> S3Response {
        guard call.name.isEmpty else {
            guard call.query["tagging"] != nil else {
                throw S3Error(.invalidRequest, "Bucket is missing Object Lock Configuration")
            }
            return .document("Tagging") { $0.group("TagSet") { _ in } }
        }
        let name = ofBuckets.first { call.query[$0] != nil } ?? ""
        // With an `id`, the call asks for one entry of a list, which is empty.
        guard let (root, content) = documents[name], call.query["id"] == nil else {
            throw S3Error(errors[name] ?? .noSuchConfiguration, "the bucket has no setting \(name)")
        }
        return .document(root) { $0.add(markup: content) }
    }
}
