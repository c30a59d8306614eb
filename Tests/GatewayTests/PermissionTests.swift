import Model
import Testing

@testable import Gateway

/// Every operation with every kind of key.
@Suite struct PermissionTests {
    private static let keys = [
        "reader": ["Read:pics"], "writer": ["Write:pics"], "lister": ["List"],
        "owner": ["Admin:pi*"], "admin": ["Admin"],
        "folder": ["Admin:pics/a/*"], "stranger": ["Admin:pic", "Admin:pics2"], "nobody": [],
        "acl": ["ReadAcp:pics", "WriteAcp:pics"],
        "policy": ["PutBucketPolicy", "DeleteBucketPolicy"],
        "remover": ["DeleteBucket:pics"], "pattern": ["Read:*/a/?"],
        "tagger": ["Tagging:pics"], "creator": ["Create:pics"],
    ]

    /// Each request with the keys that allow it, besides `owner` and `admin`; a policy can allow those with `public`.
    private static let table = [
        "GET /": "reader writer lister folder stranger acl policy remover pattern tagger creator",
        "PUT /pics": "writer folder creator", "DELETE /pics": "remover",
        "HEAD /pics":
            "reader writer lister folder acl policy remover pattern tagger creator public",
        "GET /pics?location":
            "reader writer lister folder acl policy remover pattern tagger creator public",
        "OPTIONS /pics/b":
            "reader writer lister folder stranger nobody acl policy remover pattern tagger creator",
        "GET /pics?policy": "", "PUT /pics?lifecycle": "", "DELETE /pics?cors": "",
        "PUT /pics?policy": "policy", "DELETE /pics?policy": "policy",
        "GET /pics?acl": "reader acl", "GET /pics/a/b?acl": "reader folder acl pattern",
        "PUT /pics/b?acl": "writer acl", "PUT /pics?acl": "acl",
        "GET /pics": "lister public", "GET /pics?prefix=a/": "lister folder public",
        "GET /pics?prefix=a": "lister public",
        "GET /pics?versions": "lister", "GET /pics?uploads": "lister",
        "POST /pics?delete": "writer folder",
        "GET /pics/b": "reader", "HEAD /pics/a/b": "reader folder pattern public",
        "GET /pics/a/b?tagging": "reader folder pattern tagger",
        "PUT /pics/b?tagging": "writer tagger", "DELETE /pics/a/b?tagging": "writer folder tagger",
        "GET /pics?tagging":
            "reader writer lister folder acl policy remover pattern tagger creator",
        "PUT /pics?tagging": "tagger", "DELETE /pics?tagging": "tagger",
        "GET /pics/a/b?retention": "reader folder pattern",
        "PUT /pics?versioning": "", "DELETE /pics?encryption": "",
        "PUT /pics/b": "writer creator", "PUT /pics/a/b": "writer folder creator",
        "DELETE /pics/a/b": "writer folder", "POST /pics": "writer creator",
        "PUT /pics/a/b?x-amz-copy-source=pics/b": "",
        "PUT /pics/a/b?uploadId=1&x-amz-copy-source=pics/b": "",
        "POST /pics/b?uploads": "writer creator", "PUT /pics/b?uploadId=1": "writer creator",
        "GET /pics/a/b?uploadId=1": "writer folder creator",
        "POST /pics/b?uploadId=1": "writer creator", "DELETE /pics/b?uploadId=1": "writer creator",
    ]

    private func allows(_ line: String, _ key: String, isPublic: Bool) throws -> Bool {
        let policy = """
            {"Statement": {"Effect": "Allow", "Principal": "*",
            "Action": ["s3:GetObject", "s3:ListBucket", "s3:GetBucketLocation"],
            "Resource": ["arn:aws:s3:::pics", "arn:aws:s3:::pics/a/*"]}}
            """
        let everyone = try PublicPolicy.grantee(
            of: Array(policy.utf8), for: #require(BucketName("pics")))
        let identity = Identity(
            name: key, grants: try #require(Self.keys[key]).compactMap { Identity.Grant($0) })
        let call = try S3Call.parsing(line)
        let operation = try Operation(call)
        return (try? identity.authorize(operation, call, everyone: isPublic ? everyone : .nobody))
            != nil
    }

    @Test func theTableHasEveryOperation() throws {
        #expect(
            Set(try Self.table.keys.map { try Operation(.parsing($0)) }) == Set(Operation.allCases))
    }

    @Test(arguments: keys.keys.sorted(), [false, true]) func aKeyAllowsWhatTheTableSays(
        key: String, isPublic: Bool
    ) throws {
        for (line, listed) in Self.table {
            let allowed = "owner admin \(listed)".split(separator: " ")
            let expected = allowed.contains(key[...]) || (isPublic && allowed.contains("public"))
            #expect(try allows(line, key, isPublic: isPublic) == expected, "\(line)")
        }
    }

    @Test(
        arguments: [
            (["Read"], nil), (["Write", "Read:pics"], nil), (["Read", "List:pics/a/*"], ["pics"]),
            (["Admin:mo*"], ["more"]),
        ] as [([String], [String]?)])
    func anAnonymousCallerSeesOnlyTheBucketsThatItMayList(actions: [String], seen: [String]?) throws
    {
        let identity = Identity(
            name: "anonymous", grants: actions.compactMap { Identity.Grant($0) })
        let isAllowed = (try? identity.authorize(.listBuckets, .parsing("GET /"))) != nil
        let buckets = ["more", "pics"].compactMap { BucketName($0) }.filter(identity.sees)
        #expect((isAllowed ? buckets.map(\.description) : nil) == seen)
    }

    /// SeaweedFS 4.48 gives the same results; a path without a name is a call for the bucket.
    @Test(arguments: [
        ("p?cs/*", "pics/a/b", true), ("p?cs", "pics/a", false), ("p?cs", "pics/", true),
        ("*/a/*", "pics/a/b", true), ("*/a/*", "pics/x", false), ("*/a/*", "pics/", false),
        ("pics/*b", "pics/a/b", true), ("pics/*b", "pics/b/a", false), ("*cs", "pics/", true),
        ("*cs", "pics/x", false), ("pics/*.jpg", "pics/a.jpg.jpg", true),
        ("pics/*.jpg", "more/a.jpg", false),
    ])
    func wildcards(pattern: String, path: String, isCovered: Bool) throws {
        let scope = try #require(Scope(Array(pattern.utf8)))
        let bucket = try #require(BucketName(String(path.prefix(4))))
        #expect(scope.covers(bucket, Array(path.utf8.dropFirst(5)), isListing: false) == isCovered)
        #expect(scope.touches(bucket) || !isCovered)
    }

    @Test(arguments: ["*/uploads/*", "p*/uploads/*", "pics?a/uploads/*"], [false, true])
    func aWildcardForTheBucketCoversNoPartOfAnObjectKey(pattern: String, isListing: Bool) throws {
        let scope = try #require(Scope(Array(pattern.utf8)))
        let bucket = try #require(BucketName("pics"))
        #expect(!scope.covers(bucket, Array("a/uploads/b".utf8), isListing: isListing))
    }

    @Test(arguments: [("pics/*.jpg", false), ("pics/?.jpg", false), ("*/a*", true)])
    func aListingNeedsAPatternThatCoversAllItsNames(pattern: String, isCovered: Bool) throws {
        let scope = try #require(Scope(Array(pattern.utf8)))
        let bucket = try #require(BucketName("pics"))
        #expect(scope.covers(bucket, Array("a.jpg".utf8), isListing: false))
        #expect(scope.covers(bucket, Array("a.jpg".utf8), isListing: true) == isCovered)
    }

    @Test(arguments: [
        // These match the bucket's name, but select objects by the end of theirs.
        ("*.jpg", "a.jpg", false), ("*cs", "pics", false), ("p*s", "pics", false),
        // These match no object of the bucket, so they can only name it.
        ("pic?", "pics", true), ("p?cs", "pics", true), ("pic?", "picsa", false),
        // These cover every object.
        ("p?cs/*", "pics", true), ("*cs/*", "pics", true), ("*ic*", "pics", true),
        ("*/a/*", "pics", false), ("pics/?*", "pics", false), ("pics/*.jpg", "pics", false),
    ])
    func aListingWithoutAPrefixShowsNoNameThatThePatternExcludes(
        pattern: String, bucket: String, isAllowed: Bool
    ) throws {
        for right in ["List", "Admin"] {
            let grant = try #require(Identity.Grant("\(right):\(pattern)"))
            let identity = Identity(name: "key", grants: [grant])
            for query in ["", "?versions", "?uploads"] {
                let call = try S3Call.parsing("GET /\(bucket)\(query)")
                #expect(((try? identity.authorize(Operation(call), call)) != nil) == isAllowed)
            }
        }
    }

    @Test(arguments: ["*cs", "pic?"]) func aPatternCanNameTheBucketsOfAnAdmin(pattern: String)
        throws
    {
        let identity = Identity(
            name: "key", grants: [try #require(Identity.Grant("Admin:\(pattern)"))])
        try identity.authorize(.createBucket, .parsing("PUT /pics"))
    }

    @Test func aPolicyOpensTheSourceOfACopyButNotItsTarget() throws {
        let line = "PUT /pics/a/c?x-amz-copy-source=pics/a/b"
        #expect(try allows(line, "writer", isPublic: true))
        #expect(try !allows(line, "writer", isPublic: false))
        #expect(try !allows(line, "reader", isPublic: true))
    }
}
