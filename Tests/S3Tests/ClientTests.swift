import Model
import Testing

@testable import S3

/// What the client of the tier sends and understands; `Tests/System/tier.py` uses real stores.
@Suite struct ClientTests {
    /// The keys, requests and signatures are the examples in Amazon's documentation of Signature Version 4.
    @Test func signaturesMatchThePublishedExamples() throws {
        let url = try #require(BucketURL("https://examplebucket.s3.amazonaws.com:443/"))
        let signer = Signer(
            region: "us-east-1", accessKey: "AKIAIOSFODNN7EXAMPLE",
            secretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
        for (request, signature) in [
            (
                S3Request(method: "GET", key: "test.txt", headers: ["range": "bytes=0-9"]),
                "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
            ),
            (
                S3Request(method: "GET", query: ["max-keys": "2", "prefix": "J"]),
                "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"
            ),
        ] {
            #expect(
                signer.sign(request, for: url, at: 1_369_353_600).headers.last?.value.hasSuffix(
                    signature) == true)
        }
    }

    @Test func onlyAWholeListingIsAccepted() throws {
        let text =
            "<ListBucketResult><Contents><Key>a&amp;b</Key><Size>7</Size></Contents><IsTruncated>true</IsTruncated>"
            + "<NextContinuationToken>x&#43;&#x3d;</NextContinuationToken></ListBucketResult>"
        let page = try #require(ListingPage(Array(text.utf8)))
        #expect(
            page.objects.map { "\($0.key) \($0.size)" } == ["a&b 7"] && page.continuation == "x+=")
        #expect((0..<text.count).allSatisfy { ListingPage(Array(text.utf8.prefix($0))) == nil })
        #expect(ListingPage(Array(text.replacing("Next", with: "").utf8)) == nil)
    }

    @Test(arguments: ["NoSuchKey", "NoSuchBucket", ""]) func onlyNoSuchKeyMeansAMissingObject(
        _ code: String
    ) throws {
        let body = Array("<Error><Code>\(code)</Code><Message>hidden</Message></Error>".utf8)
        let error = ObjectError(
            status: 404, body: body, from: try #require(BucketURL("http://h/b")))
        #expect((error.kind == .missing) == (code == "NoSuchKey") && !"\(error)".contains("hidden"))
    }

    @Test(arguments: [
        ("HTTPS://Host/bucket/", "https://host/bucket", "host:443"),
        ("http://host:80", "http://host", "host:80"),
        ("http://host:443/b", "http://host:443/b", "host:443"),
    ]) func aBucketURLOmitsOnlyItsDefaultPort(_ text: String, _ shown: String, _ server: String)
        throws
    {
        let url = try #require(BucketURL(text))
        #expect("\(url)" == shown && "\(url.server)" == server)
    }

    @Test func onlyTemporaryErrorsAreRetried() throws {
        let url = try #require(BucketURL("http://h/b"))
        let retried = [400, 403, 408, 416, 429, 500, 503, 507].filter {
            ObjectError(status: $0, body: [], from: url).kind == .unavailable
        }
        #expect(retried == [408, 429, 500, 503])
    }
}
