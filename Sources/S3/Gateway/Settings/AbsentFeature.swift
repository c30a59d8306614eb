import Bytes
import HTTPServer
import S3Client

/// A feature of buckets that the gateway lacks, so that its setting can only be one that changes nothing.
///
/// Such a setting is stored all the same, because tools such as Terraform wait until it reads back.
struct AbsentFeature {
    /// What a read returns while nothing is stored.
    private enum Unset {
        case error(S3ErrorCode)
        case document(StaticString)
    }

    private static let emptyList = Unset.document("<IsTruncated>false</IsTruncated>")
    private static let all: [AbsentFeature] = [
        .init("location", "LocationConstraint", .document("")),
        .init(
            "versioning", "VersioningConfiguration", .document(""),
            harmless: ["Status=Suspended", "MfaDelete=Disabled", "MFADelete=Disabled"]),
        .init(
            "accelerate", "AccelerateConfiguration", .document(""), harmless: ["Status=Suspended"]),
        .init("logging", "BucketLoggingStatus", .document(""), harmless: []),
        .init("notification", "NotificationConfiguration", .document(""), harmless: []),
        .init(
            "requestPayment", "RequestPaymentConfiguration",
            .document("<Payer>BucketOwner</Payer>"), harmless: ["Payer=BucketOwner"]),
        .init("analytics", "ListBucketAnalyticsConfigurationResult", emptyList, isDeletable: true),
        .init("inventory", "ListInventoryConfigurationsResult", emptyList, isDeletable: true),
        .init("metrics", "ListMetricsConfigurationsResult", emptyList, isDeletable: true),
        .init(
            "intelligent-tiering", "ListBucketIntelligentTieringConfigurationsOutput", emptyList,
            isDeletable: true),
        .init(
            "encryption", "ServerSideEncryptionConfiguration",
            .error(.serverSideEncryptionConfigurationNotFoundError), isDeletable: true),
        .init(
            "object-lock", "ObjectLockConfiguration", .error(.objectLockConfigurationNotFoundError)),
        // One account owns everything, and ACLs grant nothing.
        .init(
            "ownershipControls", "OwnershipControls", .error(.ownershipControlsNotFoundError),
            harmless: ["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"].map {
                "Rule/ObjectOwnership=\($0)"
            }, isDeletable: true),
        .init(
            "publicAccessBlock", "PublicAccessBlockConfiguration",
            .error(.noSuchPublicAccessBlockConfiguration),
            harmless: [
                "BlockPublicAcls=true", "BlockPublicAcls=false", "IgnorePublicAcls=true",
                "IgnorePublicAcls=false", "BlockPublicPolicy=false", "RestrictPublicBuckets=false",
            ], isDeletable: true),
        .init(
            "replication", "ReplicationConfiguration",
            .error(.replicationConfigurationNotFoundError), isDeletable: true),
        .init(
            "website", "WebsiteConfiguration", .error(.noSuchWebsiteConfiguration),
            isDeletable: true),
    ]

    static let ofBuckets = all.map(\.name)
    static let ofObjects = ["retention", "legal-hold"]

    /// The parameter of the feature's calls, and the name under which its setting is stored.
    let name: String
    private let root: StaticString
    private let unset: Unset
    /// The paths and values that a document may have, or `nil` if every document asks for the feature.
    private let harmless: [String]?
    let isDeletable: Bool

    private init(
        _ name: String, _ root: StaticString, _ unset: Unset, harmless: [String]? = nil,
        isDeletable: Bool = false
    ) {
        self.name = name
        self.root = root
        self.unset = unset
        self.harmless = harmless
        self.isDeletable = isDeletable
    }

    init?(named name: String) {
        guard let found = Self.all.first(where: { $0.name == name }) else { return nil }
        self = found
    }

    /// Returns the feature of a call that ``Operation`` has found to name one.
    init(_ call: S3Call) {
        guard let found = Self.all.first(where: { call.query[$0.name] != nil }) else {
            preconditionFailure("the call names a feature")
        }
        self = found
    }

    var isStored: Bool { harmless != nil }

    /// Answers as S3 does where the feature was never set.
    func unsetResponse(isForEntry: Bool) throws -> S3Response {
        switch unset {
        case .document(let content) where !isForEntry: .document(root) { $0.add(markup: content) }
        case .document: throw S3Error(.noSuchConfiguration, "the bucket has no setting \(name)")
        case .error(let code): throw S3Error(code, "the bucket has no setting \(name)")
        }
    }

    /// Returns the text to store for a client's document, or throws if that asks for the feature.
    func checked(_ bytes: [UInt8]) throws -> String {
        func leaves(of element: XMLTree) -> [String] {
            guard !element.children.isEmpty else { return ["\(element.name)=\(element.text)"] }
            return element.children.flatMap(leaves).map { "\(element.name)/\($0)" }
        }
        let document = try XMLTree(bytes, root: "\(root)")
        for leaf in document.children.flatMap(leaves) where harmless?.contains(leaf) != true {
            throw S3Error.notImplemented(
                "\(name) with \(String(leaf.prefix(200)).debugDescription)")
        }
        return String(
            buffer: XMLWriter.document(root) { xml in
                for child in document.children { xml.add(child) }
            })
    }
}
