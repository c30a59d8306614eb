import BucketMessages
import Model
import Testing

@testable import Buckets
@testable import Gateway

/// The CORS, lifecycle and policy documents, each of which is refused unless all that can have an effect is obeyed.
@Suite struct SettingTests {
    /// Returns elements for words such as `Days=1`; `Name{` and `}` enclose children.
    private static func xml(_ words: String) -> [UInt8] {
        var open: [Substring] = []
        let parts = words.split(separator: " ").map { word in
            if word == "}" { return "</\(open.removeLast())>" }
            if word.hasSuffix("{") {
                open.append(word.dropLast())
                return "<\(word.dropLast())>"
            }
            let name = word.prefix { $0 != "=" }
            return "<\(name)>\(word.dropFirst(name.count + 1))</\(name)>"
        }
        return Array(parts.joined().utf8)
    }

    // MARK: CORS

    @Test(
        arguments: [
            ("AllowedOrigin=* AllowedMethod=GET ID=a MaxAgeSeconds=5", nil),
            ("AllowedOrigin=*", .malformedXML),
            ("AllowedMethod=GET", .malformedXML),
            ("AllowedOrigin=* AllowedMethod=get", .invalidRequest),
            ("AllowedOrigin=*.*.org AllowedMethod=GET", .invalidRequest),
            ("AllowedOrigin=* AllowedMethod=GET MaxAgeSeconds=-1", .malformedXML),
            ("AllowedOrigin=* AllowedMethod=GET ID=a ID=b", .malformedXML),
            ("AllowedOrigin=* AllowedMethod=GET DeniedOrigin=a", .notImplemented),
        ] as [(String, S3ErrorCode?)])
    func aCORSRule(words: String, expected: S3ErrorCode?) {
        #expect(
            refusal { try CORSRules(Self.xml("CORSConfiguration{ CORSRule{ \(words) } }")) }
                == expected)
    }

    @Test(
        arguments: [
            ("https://a.example.org", "PUT", "", "https://a.example.org"),
            ("https://a.example.org", "PUT", "X-Amz-Date, content-type", "https://a.example.org"),
            ("https://a.example.org", "PUT", "authorization", nil),
            ("https://a.example.org", "DELETE", "", nil),
            ("http://a.example.org", "PUT", "", nil),
            ("https://a.example.org.test", "PUT", "", nil),
            ("https://example.org", "PUT", "", nil), ("https://other.test", "GET", "", "*"),
        ] as [(String, String, String, String?)])
    func aPreflight(origin: String, method: String, asked: String, allowed: String?) throws {
        let rules = try CORSRules(
            Self.xml(
                "CORSConfiguration{ CORSRule{ AllowedOrigin=https://*.example.org AllowedMethod=PUT "
                    + "AllowedHeader=x-amz-* AllowedHeader=Content-Type } "
                    + "CORSRule{ AllowedOrigin=* AllowedMethod=GET } }"
            ))
        let call = try S3Call.parsing(
            "OPTIONS /pics/a",
            [
                "Origin: \(origin)", "Access-Control-Request-Method: \(method)",
                "Access-Control-Request-Headers: \(asked)",
            ])
        let headers = rules.headers(for: call) ?? []
        #expect(headers.first { $0.name == "Access-Control-Allow-Origin" }?.value == allowed)
        let allowsCredentials = headers.contains { $0.name == "Access-Control-Allow-Credentials" }
        #expect(allowsCredentials == (allowed == origin))
    }

    @Test(arguments: [
        ("*", true), ("null", true), ("https://a.test", true), ("http://localhost:*", true),
        ("*.a.test", true), ("http*://a.test", true), ("capacitor://localhost", true),
        ("http://[::1]:3000", true), ("http://a.test:443", true), ("https://a.test/", false),
        ("https://a.test/*", false), ("a.test", false), ("localhost:*", false), ("", false),
        ("https://A.test", false), ("https://a.test:443", false), ("https://é.test", false),
        ("https://a.test, https://b.test", false), ("https://", false), ("*.a.test/", false),
    ])
    func anOriginMustBeAbleToMatch(origin: String, isValid: Bool) {
        #expect(((try? OriginList([origin])) != nil) == isValid)
    }

    @Test func storedRulesMayHaveAnOriginThatIsNowRefused() throws {
        let document = Self.xml(
            "CORSConfiguration{ CORSRule{ AllowedOrigin=a.test AllowedMethod=GET } }")
        let bucket = try #require(BucketName("pics"))
        #expect(refusal { try CORSRules(document) } == nil)
        #expect(refusal { try Setting.cors.checked(document, for: bucket) } == .invalidRequest)
    }

    // MARK: Lifecycle

    private func lifecycle(_ words: String) throws -> LifecycleRules {
        try LifecycleRules(Self.xml("LifecycleConfiguration{ Rule{ \(words) } }"))
    }

    @Test(
        arguments: [
            ("Status=Enabled Prefix=tmp/ Expiration{ Days=2 }", ["objects tmp/ 172800"]),
            ("Status=Enabled Filter{ } Expiration{ Days=1 }", ["objects  86400"]),
            (
                "Status=Enabled Filter{ And{ Prefix=a } } Expiration{ Days=1 ExpiredObjectDeleteMarker=false }",
                ["objects a 86400"]
            ),
            (
                "Status=Enabled Filter{ Prefix=a } AbortIncompleteMultipartUpload{ DaysAfterInitiation=1 }",
                ["uploads a 86400"]
            ),
            ("Status=Enabled Prefix=a Expiration{ Days=2147483647 }", ["objects a 4294967295"]),
            ("Status=Disabled Prefix=a Expiration{ Days=1 }", []),
            ("Status=Enabled Expiration{ Days=1 }", ["objects  86400"]),
            ("Status=Enabled Expiration{ ExpiredObjectDeleteMarker=true }", []),
            (
                "Status=Enabled Filter{ ObjectSizeLessThan=9 } NoncurrentVersionExpiration{ NoncurrentDays=1 }",
                []
            ),
            ("Status=Disabled Expiration{ Date=2030-01-01T00:00:00Z } Transition{ Days=1 }", []),
        ] as [(String, [String])])
    func whatALifecycleRuleRemoves(words: String, expected: [String]) throws {
        let found = try lifecycle(words).expiries.map {
            let prefix = String(decoding: $0.query.prefix, as: UTF8.self)
            return "\($0.query.listsUploads ? "uploads" : "objects") \(prefix) \($0.seconds)"
        }
        #expect(found == expected)
    }

    /// Without the part that it cannot obey, each of these rules would delete more than its author wants.
    @Test(
        arguments: [
            ("Filter{ Tag{ Key=a Value=b } } Expiration{ Days=1 }", .notImplemented),
            (
                "Filter{ And{ Prefix=a ObjectSizeGreaterThan=9 } } Expiration{ Days=1 }",
                .notImplemented
            ),
            ("Prefix=a Expiration{ Date=2030-01-01T00:00:00Z }", .notImplemented),
            ("Prefix=a Expiration{ Days=1 } Transition{ Days=1 }", .notImplemented),
            ("Filter{ Tag{ Key=a } } NoncurrentVersionExpiration{ }", .notImplemented),
            ("Filter=a Expiration{ Days=1 }", .malformedXML),
            ("Prefix=a Filter{ } Expiration{ Days=1 }", .malformedXML),
            ("Prefix{ Prefix=a } Expiration{ Days=1 }", .malformedXML),
            ("Prefix=a Status=Disabled Expiration{ Days=1 }", .malformedXML),
            ("Prefix=a Expiration{ Days=0 }", .invalidArgument),
            ("Prefix=a Expiration{ }", .invalidArgument),
            ("Prefix=a", .invalidRequest),
        ] as [(String, S3ErrorCode)])
    func aRefusedLifecycleRule(words: String, expected: S3ErrorCode) {
        #expect(refusal { try lifecycle("Status=Enabled \(words)") } == expected)
    }

    // MARK: Policies

    /// Reads a policy that lets everyone read `pics/a/*`, with some fields replaced or added.
    private func grantee(_ changes: [String: String]) throws -> Identity {
        let fields = [
            "Effect": #""Allow""#, "Principal": #""*""#, "Action": #""s3:GetObject""#,
            "Resource": #""arn:aws:s3:::pics/a/*""#,
        ].merging(changes) { $1 }
        let text =
            "{\"Statement\": [{\(fields.map { "\"\($0)\": \($1)" }.joined(separator: ","))}]}"
        return try PublicPolicy.grantee(of: Array(text.utf8), for: #require(BucketName("pics")))
    }

    @Test(
        arguments: [
            ([:], "Read a/b"), (["Principal": #"{"AWS": ["*"]}"#, "Sid": #""a""#], "Read a/b"),
            (["Resource": #""arn:aws:s3:::pics/*""#], "Read a/b, Read b"),
            (["Resource": #""arn:aws:s3:::pics/b""#], "Read b"),
            (["Resource": #""arn:aws:s3:::pics/a/**""#, "Action": #""s3:Get*""#], "Read a/b"),
            (["Resource": #""arn:aws:s3:::pics/*/b""#, "Principal": #"["*"]"#], "Read a/b"),
            (["Resource": #""arn:aws:s3:::pics*""#, "Condition": "{}"], "Read a/b, Read b"),
            (["Resource": #""*""#, "Action": #""s3:List*""#], "List a/b, List b"),
            (["Action": #"["s3:GetObject", "s3:ListMultipartUploadParts"]"#], "Read a/b"),
            (["Action": #""s3:ListBucketMultipartUploads""#], ""),
            (["Action": #""s3:PutObjectAcl""#, "Effect": #""Deny""#], ""),
            (
                ["Action": #""s3:ListBucket""#, "Resource": #""arn:aws:s3:::pics""#],
                "List a/b, List b"
            ),
            (
                [
                    "Action": #""s3:ListBucket""#, "Resource": #""arn:aws:s3:::pics""#,
                    "Condition": #"{"StringLike": {"s3:prefix": "a/*"}}"#,
                ], "List a/b"
            ),
        ] as [([String: String], String)])
    func whatAPolicyAllows(changes: [String: String], expected: String) throws {
        let everyone = try grantee(changes)
        let bucket = try #require(BucketName("pics"))
        let allowed = [Identity.Right.read, .list, .write].flatMap { right in
            ["a/b", "b"].filter { everyone.may(right, bucket, Array($0.utf8)) }.map {
                "\(right.rawValue) \($0)"
            }
        }
        #expect(allowed.joined(separator: ", ") == expected)
    }

    @Test(
        arguments: [
            ("StringEquals", "*", ["*"]), ("StringEquals", "a/*", ["a/*"]),
            ("StringEquals", "a/", ["a/"]), ("StringEquals", "", [""]),
            ("StringLike", "a/", ["a/"]),
            ("StringLike", "a/*", ["a/", "a/*", "a/b"]), ("StringLike", "a?", nil),
            ("StringLike", "*b", nil), ("StringEquals", "${aws:username}", nil),
            ("StringNotEquals", "a/", nil), ("StringLikeIfExists", "a/*", nil),
        ] as [(String, String, [String]?)])
    func whichPrefixesAConditionAllows(test: String, value: String, expected: [String]?) throws {
        let everyone = try? grantee([
            "Action": #""s3:ListBucket""#, "Resource": #""arn:aws:s3:::pics""#,
            "Condition": #"{"\#(test)": {"s3:prefix": "\#(value)"}}"#,
        ])
        let bucket = try #require(BucketName("pics"))
        let allowed = everyone.map { everyone in
            ["", "*", "a/", "a/*", "a/b", "b"].filter {
                everyone.may(.list, bucket, Array($0.utf8))
            }
        }
        #expect(allowed == expected)
    }

    @Test(
        arguments: [
            ("s3:GetObject", []), ("s3:ListBucket", ["HEAD /pics"]),
            ("s3:GetBucketLocation", ["GET /pics?location"]),
        ] as [(String, [String])])
    func whatAPolicyTellsAboutItsBucket(action: String, expected: [String]) throws {
        let everyone = try grantee([
            "Action": "\"\(action)\"", "Resource": #""arn:aws:s3:::pics*""#,
        ])
        let allowed = try ["HEAD /pics", "GET /pics?location", "GET /pics?versioning"].filter {
            let call = try S3Call.parsing($0)
            return refusal {
                try Identity.nobody.authorize(Operation(call), call, everyone: everyone)
            } == nil
        }
        #expect(allowed == expected)
    }

    @Test func aPolicyCanHaveItsIdAsMinIOSpellsIt() throws {
        let text = """
            {"ID": "a", "Statement":
            {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}}
            """
        let everyone = try PublicPolicy.grantee(
            of: Array(text.utf8), for: #require(BucketName("pics")))
        #expect(everyone.grants.map(\.description) == ["Read:pics/*"])
    }

    @Test(
        arguments: [
            ("Effect", #""Deny""#, .notImplemented),
            ("Principal", #"{"AWS": "arn:aws:iam::1:root"}"#, .notImplemented),
            ("Action", #""s3:*""#, .notImplemented), ("Action", #""s3:*Object""#, .notImplemented),
            ("Principal", #"{"AWS": "*", "Service": "a"}"#, .notImplemented),
            ("Action", #"["s3:GetObject", "s3:PutObject"]"#, .notImplemented),
            ("NotResource", #""arn:aws:s3:::pics/a/secret""#, .notImplemented),
            ("Condition", #"{"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}"#, .notImplemented),
            ("Resource", #""arn:aws:s3:::pics/?.jpg""#, .notImplemented),
            ("Resource", #""arn:aws:s3:::pics/${aws:username}/*""#, .notImplemented),
            ("Resource", #""arn:aws:s3:::pics2/*""#, .malformedPolicy),
            ("Resource", #""arn:aws:s3:::pics""#, .malformedPolicy),
            ("Effect", #""Deny", "Effect": "Allow""#, .malformedPolicy),
        ] as [(String, String, S3ErrorCode)])
    func aRefusedPolicy(field: String, value: String, expected: S3ErrorCode) {
        #expect(refusal { try grantee([field: value]) } == expected)
    }
}
