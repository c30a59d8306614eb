import Model

/// The owner of some keys, and the one place that decides what they allow.
struct Identity: Sendable {
    enum Right: String, Sendable {
        case admin = "Admin"
        case read = "Read"
        case write = "Write"
        case list = "List"
        // SeaweedFS's files may name these, which no call of this gateway needs.
        case tagging = "Tagging"
        case readACL = "ReadAcp"
        case writeACL = "WriteAcp"
    }

    /// One action of a key file, such as `Read`, `Read:photos` or `Read:photos/2026/*`.
    struct Grant: Sendable {
        static let advice =
            "write Admin, Read, Write or List, optionally followed by :bucket or :bucket/prefix*"

        let right: Right
        /// The `bucket/name` that the grant covers, or the beginning of all those.
        var path: [UInt8] = []
        var isPrefix = true
    }

    static let nobody = Identity(name: "anonymous", grants: [])

    let name: String
    let grants: [Grant]

    /// Returns whether the identity has a right to an object, to a listing's prefix, or to a whole bucket.
    func may(_ right: Right, _ bucket: BucketName, _ name: [UInt8] = []) -> Bool {
        grants.contains { grant in
            guard grant.right == right || grant.right == .admin else { return false }
            if grant.path.isEmpty { return true }
            let path = Array("\(bucket)/".utf8) + name
            return grant.isPrefix
                ? path.starts(with: grant.path) : path == grant.path && right != .list
        }
    }

    /// Returns whether the identity has a right, by default any, to some part of a bucket.
    func knows(_ bucket: BucketName, by right: Right? = nil) -> Bool {
        let path = Array("\(bucket)/".utf8)
        return grants.contains {
            [right ?? $0.right, .admin].contains($0.right)
                && (path.starts(with: $0.path) || $0.path.starts(with: path))
        }
    }

    func require(_ right: Right, _ bucket: BucketName, _ name: [UInt8] = []) throws {
        guard may(right, bucket, name) else { throw refusal(right, bucket) }
    }

    private func refusal(_ right: Right, _ bucket: BucketName) -> S3Error {
        .denied("\(name) lacks the action \(right.rawValue):\(bucket) in the gateway's key file")
    }

    /// Throws unless the identity may make a call; a batch delete also checks each of its names.
    ///
    /// `everyone` has the grants of the policy of the bucket that the call reads.
    func authorize(_ operation: Operation, _ request: S3Call, everyone: Identity = .nobody) throws {
        guard let bucket = request.bucket else {
            guard !grants.isEmpty else {
                throw S3Error.denied("\(name) has no action in the gateway's key file")
            }
            return
        }
        switch operation {
        case .preflight: break
        case .listObjects where everyone.may(.list, bucket, request.bytes("prefix")): break
        case .getObject where everyone.may(.read, bucket, request.name): break
        case .listBuckets, .headBucket, .getDefault:
            guard knows(bucket) || everyone.knows(bucket) else { throw refusal(.read, bucket) }
        case .deleteObjects:
            guard knows(bucket, by: .write) else { throw refusal(.write, bucket) }
        case .createBucket, .deleteBucket, .getSetting, .putSetting, .deleteSetting:
            try require(.admin, bucket)
        case .putACL where request.name.isEmpty: try require(.admin, bucket)
        case .listObjects, .listVersions, .listUploads:
            try require(.list, bucket, request.bytes("prefix"))
        case .getObject, .getObjectDefault, .getACL: try require(.read, bucket, request.name)
        case .putObject, .postObject, .putACL, .deleteObject, .beginUpload, .putPart, .listParts,
            .completeUpload,
            .abortUpload:
            try require(.write, bucket, request.name)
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
        path = Array(parts[1])
        if path.last == UInt8(ascii: "*") {
            path.removeLast()
        } else if path.contains(UInt8(ascii: "/")) {
            isPrefix = false
        } else {
            path.append(UInt8(ascii: "/"))
        }
        guard !path.contains(UInt8(ascii: "*")), path.first != UInt8(ascii: "/"),
            isPrefix || path.last != UInt8(ascii: "/")
        else { return nil }
    }
}
