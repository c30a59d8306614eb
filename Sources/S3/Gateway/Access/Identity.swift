import Model

/// The owner of some keys, and the one place that decides what they allow.
struct Identity: Sendable {
    enum Right: String, Sendable {
        case admin = "Admin"
        case read = "Read"
        case write = "Write"
        case list = "List"
        /// Allows uploads that replace no object.
        case create = "Create"
        // Each of these allows only the calls of its name, as in SeaweedFS.
        case readACL = "ReadAcp"
        case writeACL = "WriteAcp"
        case deleteBucket = "DeleteBucket"
        case putPolicy = "PutBucketPolicy"
        case deletePolicy = "DeleteBucketPolicy"
        case tagging = "Tagging"

        /// SeaweedFS's actions for object lock, which the gateway refuses to everyone.
        static let unsupported: Set<Substring> = [
            "BypassGovernanceRetention", "GetObjectRetention", "PutObjectRetention",
            "GetObjectLegalHold", "PutObjectLegalHold", "GetBucketObjectLockConfiguration",
            "PutBucketObjectLockConfiguration",
        ]
    }

    /// One action of a key file, such as `Read`, `Read:photos` or `Read:photos/2026/*`.
    struct Grant: Sendable, CustomStringConvertible {
        static let advice =
            "write Admin, Read, Write, Create or List, optionally followed by :bucket or :bucket/prefix*"

        let right: Right
        var scope = Scope.prefix([])

        var description: String { "\(right.rawValue):\(scope)" }
    }

    static let nobody = Identity(name: "anonymous", grants: [])

    let name: String
    let grants: [Grant]
    /// The Unix second from which the key is refused.
    var expiresAt = Int64.max
    /// A number that tells the key from the others, also after a reload.
    var keyID = 0
    /// Whether a policy allows GetBucketLocation, which no action of a key file names.
    var mayGetLocation = false

    /// Returns whether the identity has a right to an object, to a listing's prefix, or to a whole bucket.
    func may(_ right: Right, _ bucket: BucketName, _ name: [UInt8] = []) -> Bool {
        grants.contains {
            ($0.right == right || $0.right == .admin)
                && $0.scope.covers(bucket, name, isListing: right == .list)
        }
    }

    /// Returns whether the identity has a right, by default any, to some part of a bucket.
    func knows(_ bucket: BucketName, by right: Right? = nil) -> Bool {
        grants.contains {
            [right ?? $0.right, .admin].contains($0.right) && $0.scope.touches(bucket)
        }
    }

    /// Returns whether the list of buckets shows a bucket to the identity.
    func sees(_ bucket: BucketName) -> Bool { knows(bucket, by: rightToSeeBuckets) }

    /// Anonymous callers need `List`, because a bucket's name may be the only secret in a public link.
    private var rightToSeeBuckets: Right? { name == Self.nobody.name ? .list : nil }

    func require(_ right: Right, _ bucket: BucketName, _ name: [UInt8] = []) throws {
        guard may(right, bucket, name) else { throw refusal(right, bucket) }
    }

    /// Returns whether the identity may see an object's tags, which no policy allows.
    func mayReadTags(_ bucket: BucketName, _ name: [UInt8]) -> Bool {
        may(.tagging, bucket, name) || may(.read, bucket, name)
    }

    /// Returns whether a key that has been allowed to upload an object must not replace one.
    func mayOnlyCreate(_ bucket: BucketName, _ name: [UInt8]) -> Bool {
        grants.contains { $0.right == .create } && !may(.write, bucket, name)
    }

    func refusal(_ right: Right, _ bucket: BucketName) -> S3Error {
        S3Error(
            .accessDenied,
            "\(name) lacks the action \(right.rawValue):\(bucket) in the gateway's key file")
    }

    /// Throws unless the identity may make a call; a batch delete also checks each of its names.
    ///
    /// `everyone` has the grants of the policy of the bucket that the call reads.
    func authorize(_ operation: Operation, _ request: S3Call, everyone: Identity = .nobody) throws {
        guard let bucket = request.bucket else {
            let right = rightToSeeBuckets
            guard grants.contains(where: { [right ?? $0.right, .admin].contains($0.right) }) else {
                let missing = right.map { "lacks the action \($0.rawValue)" } ?? "has no action"
                throw S3Error(.accessDenied, "\(name) \(missing) in the gateway's key file")
            }
            return
        }
        switch operation {
        case .preflight: break
        case .listObjects where everyone.may(.list, bucket, request.key("prefix")): break
        case .getObject where everyone.may(.read, bucket, request.name): break
        case .headBucket where everyone.may(.list, bucket): break
        case .getDefault where everyone.mayGetLocation && AbsentFeature(request).name == "location":
            break
        case .getACL where may(.readACL, bucket, request.name): break
        case .putACL where may(.writeACL, bucket, request.name): break
        case .deleteBucket where may(.deleteBucket, bucket): break
        case .putSetting where Setting(request) == .policy && may(.putPolicy, bucket): break
        case .deleteSetting where Setting(request) == .policy && may(.deletePolicy, bucket): break
        case .getTags:
            guard mayReadTags(bucket, request.name) else { throw refusal(.read, bucket) }
        case .putTags, .deleteTags:
            if !may(.tagging, bucket, request.name) { try require(.write, bucket, request.name) }
        case .getSetting where Setting(request) == .tagging:
            guard may(.read, bucket) || (name != Self.nobody.name && knows(bucket)) else {
                throw refusal(.read, bucket)
            }
        case .putSetting where Setting(request) == .tagging,
            .deleteSetting where Setting(request) == .tagging:
            try require(.tagging, bucket)
        // For such a key, the call only confirms that the bucket exists.
        case .createBucket where knows(bucket, by: .write) || knows(bucket, by: .create): break
        case .listBuckets, .headBucket, .getDefault:
            guard knows(bucket) else { throw refusal(.read, bucket) }
        case .deleteObjects:
            guard knows(bucket, by: .write) else { throw refusal(.write, bucket) }
        case .createBucket, .deleteBucket, .getSetting, .putSetting, .deleteSetting, .putDefault,
            .deleteDefault:
            try require(.admin, bucket)
        case .putACL where request.name.isEmpty: try require(.admin, bucket)
        case .listObjects, .listVersions, .listUploads:
            try require(.list, bucket, request.key("prefix"))
        case .getObject, .getObjectDefault, .getACL: try require(.read, bucket, request.name)
        case .putACL, .deleteObject: try require(.write, bucket, request.name)
        case .putObject, .postObject, .beginUpload, .putPart, .listParts, .completeUpload,
            .abortUpload:
            if !may(.write, bucket, request.name), !may(.create, bucket, request.name) {
                throw refusal(.write, bucket)
            }
            if let source = try request.copySource(),
                !everyone.may(.read, source.bucket, source.name)
            {
                try require(.read, source.bucket, source.name)
            }
        }
    }
}

extension Identity.Grant {
    init?(_ action: String) {
        let parts = Array(action.utf8).split(
            separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
        guard let right = Identity.Right(rawValue: String(decoding: parts[0], as: UTF8.self)) else {
            return nil
        }
        self.init(right: right)
        guard parts.count == 2 else { return }
        guard let scope = Scope(Array(parts[1])) else { return nil }
        self.scope = scope
    }
}
