import Buckets
import Bytes
import HTTPServer
import Model

/// A document that a bucket can have; the raw value is its parameter, and its stored name.
enum Setting: String, CaseIterable {
    case cors, lifecycle, policy, tagging

    /// Returns the setting that a call names; `policyStatus` is about the policy.
    init(_ call: S3Call) {
        self = Self.allCases.first { call.query[$0.rawValue] != nil } ?? .policy
    }

    var absence: S3Error {
        let code: S3ErrorCode =
            switch self {
            case .cors: .noSuchCORSConfiguration
            case .lifecycle: .noSuchLifecycleConfiguration
            case .policy: .noSuchBucketPolicy
            case .tagging: .noSuchTagSet
            }
        return S3Error(code, "the bucket has no setting \(self)")
    }

    /// Returns the text to store, if any, or throws if the document asks for what the gateway cannot do.
    func checked(_ document: [UInt8], for bucket: BucketName) throws -> String? {
        switch self {
        case .cors:
            let rules = try CORSRules(document)
            try rules.checkOrigins()
            return rules.text
        case .tagging:
            let tags = try TagSet(document: document, limit: TagSet.bucketLimit)
            return tags.isEmpty ? nil : String(buffer: tags.document)
        case .lifecycle: return try LifecycleRules(document).text
        case .policy:
            _ = try PublicPolicy.grantee(of: document, for: bucket)
            return String(decoding: document, as: UTF8.self)
        }
    }
}

extension BucketConfiguration {
    subscript(setting: Setting) -> [UInt8]? { self[setting.rawValue].map { Array($0.utf8) } }
}
