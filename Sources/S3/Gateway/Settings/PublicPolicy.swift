import Model

/// Reads the one kind of bucket policy that the gateway obeys: that everyone may read or list.
enum PublicPolicy {
    private static let unsupported = S3Error.notImplemented(
        "this policy, but only one that allows s3:GetObject or s3:ListBucket to the principal * "
            + "with no condition but s3:prefix"
    )

    /// Returns the identity that has what the policy grants to everyone.
    static func grantee(of document: [UInt8], for bucket: BucketName) throws -> Identity {
        guard let policy = JSONTree(parsing: document)?.fields,
            let statements = policy["Statement"]?.items, !statements.isEmpty,
            Set(policy.keys).isSubset(of: ["Version", "Id", "Statement"])
        else { throw malformed("a policy must be JSON with a Statement, and no field twice") }
        return Identity(
            name: Identity.nobody.name,
            grants: try statements.flatMap { try grants(of: $0.fields, for: bucket) })
    }

    /// Translates a statement into the actions of a key file, such as `Read:photos/public/*`.
    ///
    /// It throws for anything that would limit the statement, or grant more than reading and listing.
    private static func grants(of statement: [String: JSONTree], for bucket: BucketName) throws
        -> [Identity.Grant]
    {
        let all = JSONTree.text("*")
        guard
            Set(statement.keys).subtracting(["Sid", "Condition"]) == [
                "Effect", "Principal", "Action", "Resource",
            ],
            statement["Effect"] == .text("Allow"),
            [all, .object(["AWS": all]), .object(["AWS": .list([all])])].contains(
                statement["Principal"])
        else { throw unsupported }
        let actions = Set((statement["Action"]?.items ?? []).map { $0.text?.lowercased() ?? "" })
        // Policies often have the two actions that need no grant here: objects have no versions, and
        // any grant reveals the location. MinIO's client puts the latter into a statement of its own.
        guard
            actions.isSubset(of: [
                "s3:getobject", "s3:getobjectversion", "s3:listbucket", "s3:getbucketlocation",
            ])
        else { throw unsupported }
        let prefixes = try statement["Condition"].map(patterns)
        guard prefixes == nil || actions == ["s3:listbucket"] else { throw unsupported }
        var grants: [Identity.Grant] = []
        let own = "arn:aws:s3:::\(bucket)"
        for resource in (statement["Resource"]?.items ?? []).map({ $0.text ?? "" }) {
            guard resource == own || resource.utf8.starts(with: "\(own)/".utf8) else {
                throw malformed("a Resource must be \(own), or begin with \(own)/")
            }
            let rest = String(decoding: resource.utf8.dropFirst(own.utf8.count), as: UTF8.self)
            // Listing applies to the bucket's own resource, and reading to those of its objects.
            guard actions.contains(rest.isEmpty ? "s3:listbucket" : "s3:getobject") else {
                continue
            }
            for pattern in prefixes ?? [rest] {
                // AWS's variables and inner wildcards are refused; a ``Scope`` calls a final `*` a prefix.
                guard !pattern.contains("${"),
                    let grant = Identity.Grant(
                        "\(rest.isEmpty ? "List" : "Read"):\(bucket)\(pattern)"),
                    !grant.scope.isPattern
                else {
                    throw S3Error.notImplemented(
                        "patterns in a policy, other than one * at the end")
                }
                grants.append(grant)
            }
        }
        guard !grants.isEmpty || actions == ["s3:getbucketlocation"] else {
            throw malformed(
                "no Action applies to the Resource: s3:GetObject needs one such as \(own)/*")
        }
        return grants
    }

    /// Returns the paths that a condition on `s3:prefix` lets everyone list.
    ///
    /// Even `StringEquals` allows the longer prefixes, which show nothing that the stated one does not.
    private static func patterns(of condition: JSONTree) throws -> [String] {
        guard condition.fields.count == 1, let (test, values) = condition.fields.first,
            ["StringEquals", "StringLike"].contains(test),
            values.fields.count == 1, let prefixes = values.fields["s3:prefix"]?.items
        else { throw unsupported }
        return prefixes.compactMap(\.text).map {
            test == "StringLike" && $0.hasSuffix("*") ? "/\($0)" : "/\($0)*"
        }
    }

    private static func malformed(_ message: String) -> S3Error {
        S3Error(.malformedPolicy, message)
    }
}
