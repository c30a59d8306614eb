import Testing

@testable import Gateway

/// The signatures are those that AWS publishes for its examples, so no code of ours has made them.
@Suite struct SignatureTests {
    private static let host = "Host: examplebucket.s3.amazonaws.com"
    private static let noBody =
        "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
    private static let usualNames = "host;x-amz-content-sha256;x-amz-date"

    private static let get = [
        "GET /test.txt", host, "Range: bytes=0-9", noBody, AWSExample.date,
        AWSExample.authorization(
            "host;range;x-amz-content-sha256;x-amz-date",
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"),
    ]
    private static let put = [
        "PUT /test$file.text", host, "Date: Fri, 24 May 2013 00:00:00 GMT", AWSExample.date,
        "x-amz-storage-class: REDUCED_REDUNDANCY",
        "x-amz-content-sha256: 44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
        AWSExample.authorization(
            "date;\(usualNames);x-amz-storage-class",
            "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"),
    ]
    private static let setting = [
        "GET /?lifecycle", host, noBody, AWSExample.date,
        AWSExample.authorization(
            usualNames, "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"),
    ]
    private static let listing = [
        "GET /?prefix=J&max-keys=2", host, noBody, AWSExample.date,
        AWSExample.authorization(
            usualNames, "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"),
    ]
    private static let presigned = [
        "GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256"
            + "&X-Amz-Credential=\(AWSExample.key)%2F20130524%2Fus-east-1%2Fs3%2Faws4_request"
            + "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
            + "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404",
        host,
    ]

    /// Returns the request with the first `old` in each line replaced.
    private func call(_ lines: [String], _ old: String = "\0", _ new: String = "") throws -> S3Call
    {
        let changed = lines.map {
            $0.split(separator: old, maxSplits: 1, omittingEmptySubsequences: false)
                .joined(separator: new)
        }
        return try .parsing(changed[0], Array(changed.dropFirst()))
    }

    private func verify(_ call: S3Call, after seconds: Int64 = 0) throws -> Signature? {
        try Signature(call, AWSExample.keys, now: AWSExample.second + seconds)
    }

    @Test(arguments: [get, put, setting, listing, presigned])
    func anExampleIsAccepted(lines: [String]) throws {
        let signature = try #require(try verify(call(lines)))
        #expect(signature.identity.name == "admin")
        #expect(signature.isPresigned == (lines == Self.presigned))
    }

    @Test func aRequestWithoutASignatureHasNoSigner() throws {
        #expect(try verify(.parsing("GET /pics/a")) == nil)
    }

    @Test(
        arguments: [
            ("GET", "DELETE", .signatureDoesNotMatch),
            ("test.txt", "other.txt", .signatureDoesNotMatch),
            ("test.txt", "test.txt?acl", .signatureDoesNotMatch),
            ("examplebucket", "otherbucket", .signatureDoesNotMatch),
            ("0-9", "0-99", .signatureDoesNotMatch), ("e3b0", "e3b1", .signatureDoesNotMatch),
            ("db41", "db4", .signatureDoesNotMatch),
            ("us-east-1", "eu-west-1", .signatureDoesNotMatch),
            ("T000000Z", "T000001Z", .signatureDoesNotMatch),
            ("test.txt", "te%73t.txt", nil), ("Range: ", "range:   ", nil), (",Sig", ", Sig", nil),
            ("AKIA", "BKIA", .invalidAccessKeyId), ("/s3/", "/iam/", .authorizationHeaderMalformed),
            ("/20130524/", "/20130523/", .authorizationHeaderMalformed),
            ("=host;", "=", .authorizationHeaderMalformed),
            ("=host;", "=host;host;", .authorizationHeaderMalformed),
            ("Range", "x-amz-acl: public-read\r\nRange", .accessDenied),
            ("AWS4-HMAC-SHA256", "AWS3", .invalidRequest),
        ] as [(String, String, S3ErrorCode?)])
    func aChangedRequest(old: String, new: String, expected: S3ErrorCode?) {
        #expect(refusal { try verify(call(Self.get, old, new)) } == expected)
    }

    @Test(
        arguments: [
            ("86400", "86401", .signatureDoesNotMatch), ("GET", "PUT", .signatureDoesNotMatch),
            ("?", "?x-amz-acl=public-read&", .signatureDoesNotMatch),
            ("86400", "604801", .authorizationQueryParametersError),
            ("86400", "-1", .authorizationQueryParametersError),
            (".com", ".com\r\nx-amz-copy-source: pics/a", .accessDenied),
        ] as [(String, String, S3ErrorCode)])
    func aChangedPresignedURL(old: String, new: String, expected: S3ErrorCode) {
        #expect(refusal { try verify(call(Self.presigned, old, new)) } == expected)
    }

    @Test(
        arguments: [
            (-901, .requestTimeTooSkewed, .accessDenied), (-900, nil, nil), (900, nil, nil),
            (901, .requestTimeTooSkewed, nil), (86_399, .requestTimeTooSkewed, nil),
            (86_400, .requestTimeTooSkewed, .accessDenied),
        ] as [(Int64, S3ErrorCode?, S3ErrorCode?)])
    func aSignatureHoldsOnlyInItsTime(seconds: Int64, inHeader: S3ErrorCode?, inURL: S3ErrorCode?) {
        #expect(refusal { try verify(call(Self.get), after: seconds) } == inHeader)
        #expect(refusal { try verify(call(Self.presigned), after: seconds) } == inURL)
    }

    @Test(
        arguments: [
            ("GET", "GET", nil), ("GET", "PUT", .signatureDoesNotMatch),
            ("puppy", "kitten", .signatureDoesNotMatch), ("?", "?acl&", .signatureDoesNotMatch),
            ("johnsmith", "pics", .signatureDoesNotMatch), ("9620", "9621", .signatureDoesNotMatch),
            ("9620", "9619", .accessDenied), ("&Expires", "&Other", .accessDenied),
        ] as [(String, String, S3ErrorCode?)])
    func aURLWithSignatureVersion2(old: String, new: String, expected: S3ErrorCode?) {
        let lines = [
            "GET /photos/puppy.jpg?AWSAccessKeyId=\(AWSExample.key)"
                + "&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620",
            "Host: johnsmith.s3.amazonaws.com",
        ]
        let found = refusal {
            let request = try call(lines, old, new)
            let signer = try LegacySignature(request, now: 1_175_139_619)?.signer(
                of: request, AWSExample.keys)
            #expect(signer?.name == "admin")
        }
        #expect(found == expected)
    }

    @Test(
        arguments: [
            ("GET", "GET", 0, nil), ("GET", "GET", 901, .requestTimeTooSkewed),
            ("GET", "DELETE", 0, .signatureDoesNotMatch), (":42", ":43", 0, .signatureDoesNotMatch),
            (".jpg", ".jpg?tagging", 0, .signatureDoesNotMatch),
            (".jpg", ".jpg?x-amz-acl=private", 0, .signatureDoesNotMatch),
            ("Date:", "Day:", 0, .accessDenied), ("EXAMPLE:", "EXAMPLE", 0, .invalidArgument),
        ] as [(String, String, Int64, S3ErrorCode?)])
    func aHeaderWithSignatureVersion2(old: String, new: String, age: Int64, expected: S3ErrorCode?)
    {
        let lines = [
            "GET /photos/puppy.jpg", "Host: johnsmith.s3.amazonaws.com",
            "Date: Tue, 27 Mar 2007 19:36:42 +0000",
            "Authorization: AWS \(AWSExample.key):bWq2s1WEIj+Ydj0vQ697zp+IXMU=",
        ]
        let found = refusal {
            let request = try call(lines, old, new)
            let signer = try LegacySignature(request, now: 1_175_024_202 + age)?.signer(
                of: request, AWSExample.keys)
            #expect(signer?.name == "admin")
        }
        #expect(found == expected)
    }
}
