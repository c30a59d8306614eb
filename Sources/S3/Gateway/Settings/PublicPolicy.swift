import Model

/// Reads the one kind of bucket policy that the gateway obeys: that everyone may read or list.
enum PublicPolicy {
    private static let unsupported = S3Error.notImplemented(
        "this policy, but only one that allows s3:GetObject or s3:ListBucket to the principal * "
            + "with no condition but s3:prefix"
    )
    private static let publicWriting = S3Error.notImplemented(
        "a policy that lets everyone write: allow only s3:GetObject and s3:ListBucket, "
            + "as `mc anonymous set download` does"
    )
    private static let denial = S3Error.notImplemented(
        "Deny, which would not bind the keys of the key file: remove that statement, "
            + "since without a key only what a policy allows is possible"
    )
    /// The actions that can have no effect here, so that a statement may allow or deny them.
    private static let inertActions: Set = [
        "s3:putobjectacl", "s3:putobjectversionacl", "s3:putbucketacl", "s3:putobjectretention",
        "s3:putobjectlegalhold", "s3:bypassgovernanceretention", "s3:putbucketversioning",
        "s3:putbucketobjectlockconfiguration", "s3:putbucketwebsite", "s3:deletebucketwebsite",
        "s3:putreplicationconfiguration", "s3:restoreobject",
    ]

    /// Returns the identity that has what the policy grants to everyone.
    static func grantee(of document: [UInt8], for bucket: BucketName) throws -> Identity {
        // MinIO returns a policy's `Id` as `ID`.
        guard let policy = JSON.policy(document),
            let statements = policy["Statement"]?.oneOrMore, !statements.isEmpty,
            Set(policy.keys).isSubset(of: ["Version", "Id", "ID", "Statement"])
        else { throw malformed("a policy must be JSON with a Statement, and no field twice") }
        let allowed = try statements.map { try allowance(of: $0.members ?? [:], for: bucket) }
        return Identity(
            name: Identity.nobody.name, grants: allowed.flatMap(\.grants),
            mayGetLocation: allowed.contains(where: \.hasLocation))
    }

    /// Translates a statement into the actions of a key file, such as `Read:photos/public/*`.
    ///
    /// It throws for anything that would limit the statement, or let everyone change something. Other
    /// reading actions grant nothing, which only exposes less than the policy's author expects.
    private static func allowance(of statement: [String: JSON], for bucket: BucketName) throws
        -> (grants: [Identity.Grant], hasLocation: Bool)
    {
        guard
            Set(statement.keys).subtracting(["Sid", "Condition"]) == [
                "Effect", "Principal", "Action", "Resource",
            ]
        else { throw unsupported }
        let actions = Set(
            (statement["Action"]?.oneOrMore ?? []).map { $0.scalarText?.lowercased() ?? "" }
        )
        .subtracting(inertActions)
        if statement["Effect"]?.text == "Deny" {
            guard actions.isEmpty else { throw denial }
            return ([], false)
        }
        let principal = statement["Principal"].map { $0.members?["AWS"] ?? $0 }
        guard statement["Effect"]?.text == "Allow", principal?.oneOrMore.map(\.text) == ["*"],
            (statement["Principal"]?.fields?.count ?? 0) <= 1
        else { throw unsupported }
        guard
            actions.allSatisfy({ action in
                ["s3:get", "s3:list", "s3:head"].contains(where: action.hasPrefix)
            })
        else { throw publicWriting }
        func allows(_ action: String) -> Bool { Wildcard.fits(action, anyOf: Array(actions)) }
        let condition = statement["Condition"].flatMap { $0.fields == [] ? nil : $0 }
        let listings = try condition.map { try Self.listings(under: $0, in: bucket) }
        guard listings == nil || !allows("s3:getobject") else { throw unsupported }
        var grants: [Identity.Grant] = []
        var hasLocation = false
        for resource in (statement["Resource"]?.oneOrMore ?? []).map({ $0.scalarText ?? "" }) {
            let (isBucket, objects) = try parts(of: resource, in: bucket)
            // Listing applies to the bucket's own resource, and reading to those of its objects.
            if isBucket, allows("s3:listbucket") {
                grants += try listings ?? [grant(.list, bucket, "")]
            }
            // A request for the location has no prefix, so it meets no condition.
            if isBucket, listings == nil, allows("s3:getbucketlocation") { hasLocation = true }
            if let objects, allows("s3:getobject") {
                grants.append(try grant(.read, bucket, objects))
            }
        }
        guard !grants.isEmpty || actions.isDisjoint(with: ["s3:getobject", "s3:listbucket"]) else {
            throw malformed(
                "no Action applies to the Resource: s3:GetObject needs one such as \(arn)\(bucket)/*"
            )
        }
        return (grants, hasLocation)
    }

    private static let arn = "arn:aws:s3:::"

    /// Returns whether a resource has the bucket itself, and the pattern of its objects, such as `/a/*`.
    private static func parts(of resource: String, in bucket: BucketName) throws -> (
        isBucket: Bool, objects: String?
    ) {
        let path = resource == "*" ? resource.utf8[...] : resource.utf8.dropFirst(arn.utf8.count)
        let first = String(decoding: path.prefix { $0 != UInt8(ascii: "/") }, as: UTF8.self)
        guard resource == "*" || resource.hasPrefix(arn),
            ["\(bucket)", "\(bucket)*", "*"].contains(first)
        else {
            throw malformed("a Resource must be \(arn)\(bucket), or begin with \(arn)\(bucket)/")
        }
        let rest = String(decoding: path.dropFirst(first.utf8.count), as: UTF8.self)
        return rest.isEmpty ? (true, first.hasSuffix("*") ? "/*" : nil) : (false, rest)
    }

    private static func grant(_ right: Identity.Right, _ bucket: BucketName, _ pattern: String)
        throws -> Identity.Grant
    {
        var pattern = pattern
        while pattern.hasSuffix("**") { pattern.removeLast() }
        // A ``Scope`` calls a final `*` a prefix, and its `?` is one byte instead of one character.
        guard !pattern.contains("${"), !pattern.utf8.contains(UInt8(ascii: "?")),
            let grant = Identity.Grant("\(right.rawValue):\(bucket)\(pattern)"),
            right == .read || !grant.scope.isPattern
        else {
            throw S3Error.notImplemented(
                "the pattern \(pattern.debugDescription) in a policy: write one such as public/*")
        }
        return grant
    }

    /// Returns the listings that a condition on `s3:prefix` allows; only `StringLike` has wildcards.
    private static func listings(under condition: JSON, in bucket: BucketName) throws
        -> [Identity.Grant]
    {
        guard condition.fields?.count == 1, let (test, values) = condition.members?.first,
            ["StringEquals", "StringLike"].contains(test),
            values.fields?.count == 1, let prefixes = values.members?["s3:prefix"]?.oneOrMore
        else { throw unsupported }
        return try prefixes.compactMap(\.scalarText).map { prefix in
            let hasWildcard =
                test == "StringLike" && prefix.utf8.contains { "*?".utf8.contains($0) }
            // Both operators would replace a variable, which `grant` refuses.
            guard !hasWildcard, !prefix.contains("${") else {
                return try grant(.list, bucket, "/\(prefix)")
            }
            return Identity.Grant(right: .list, scope: .listing(Array("\(bucket)/\(prefix)".utf8)))
        }
    }

    private static func malformed(_ message: String) -> S3Error {
        S3Error(.malformedPolicy, message)
    }
}
