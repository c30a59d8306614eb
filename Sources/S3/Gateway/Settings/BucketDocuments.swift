package import Buckets
import Model

/// What a bucket's policy and other documents amount to, for commands that have no S3 key.
package struct BucketDocuments: Sendable {
    /// What the policy lets everyone do, as actions of a key file; empty without a policy.
    package let publicActions: [String]
    /// Whether the policy lets everyone read every object.
    package let isPublic: Bool
    package let hasCORS, hasLifecycle: Bool

    package init(of bucket: BucketHandle) async throws {
        let stored = try await BucketConfiguration(of: bucket)
        let everyone =
            try stored[Setting.policy].map { try PublicPolicy.grantee(of: $0, for: bucket.name) }
            ?? .nobody
        publicActions = everyone.grants.map(\.description)
        isPublic = everyone.grants.contains { $0.right == .read && $0.scope.isWholeBucket }
        hasCORS = stored[Setting.cors] != nil
        hasLifecycle = stored[Setting.lifecycle] != nil
    }

    /// Replaces the policy with one that lets everyone read every object, or removes it.
    ///
    /// It returns once every gateway obeys the change.
    package static func setPublic(_ isPublic: Bool, in bucket: BucketHandle) async throws {
        try await BucketConfiguration.set(
            Setting.policy.rawValue, to: isPublic ? publicPolicy(of: bucket.name) : nil, in: bucket)
        try await Task.sleep(for: SettingsCache.lifetime)
    }

    private static func publicPolicy(of bucket: BucketName) -> String {
        #"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"#
            + #""Action":["s3:GetObject"],"Resource":["arn:aws:s3:::\#(bucket)/*"]}]}"#
    }
}
