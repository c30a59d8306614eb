import HTTPClient
import Model
import Testing

@testable import S3Client

/// What the client of the tier sends and understands; `Tests/System/sites/tier.py` uses real stores.
@Suite struct ClientTests {
    /// The keys, requests and signatures are the examples in Amazon's documentation of Signature Version 4.
    @Test func signaturesMatchThePublishedExamples() throws {
        let url = try #require(TierURL("https://examplebucket.s3.amazonaws.com:443/"))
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
        let error = TierError(
            status: 404, body: body, from: try #require(TierURL("http://h/b")),
            to: S3Request(method: "GET", key: "k"))
        #expect((error.kind == .missing) == (code == "NoSuchKey") && !"\(error)".contains("hidden"))
    }

    @Test(arguments: [
        ("HTTPS://Host/bucket/", "https://host/bucket", "host:443"),
        ("http://host:80", "http://host", "host:80"),
        ("http://host:443/b", "http://host:443/b", "host:443"),
    ]) func aBucketURLOmitsOnlyItsDefaultPort(_ text: String, _ shown: String, _ server: String)
        throws
    {
        let url = try #require(TierURL(text))
        #expect("\(url)" == shown && "\(url.server)" == server)
    }

    @Test func onlyAJobWaitsForMinutes() {
        func pause(_ policy: RetryPolicy, _ cause: FailedAttempt.Cause, at seconds: Int = 300)
            -> Duration?
        {
            let failure = FailedAttempt(
                error: TierError(.unavailable, ""), cause: cause, retryAfter: .seconds(40))
            return policy.pause(after: failure, tries: 2, elapsed: .seconds(seconds))
        }
        #expect(pause(RetryPolicy(nil), .busy, at: 0) == nil)
        let job = RetryPolicy(JobPatience { false })
        #expect(pause(job, .busy) == .seconds(40) && pause(job, .brokenConnection) != nil)
        #expect(pause(job, .noAnswer) == nil && pause(job, .other) == nil)
        job.noteAnswer()
        #expect(pause(job, .noAnswer) != nil)
        #expect(pause(job, .busy, at: 890) == nil && pause(job, .busy) == nil)
    }

    @Test(arguments: [
        ("7", 7), ("Thu, 01 Jan 1970 00:02:00 GMT", 20), ("-3", 0), ("soon", 0),
        ("9223372036854775807", 86_400),
    ])
    func retryAfterHasSecondsOrADate(_ header: String, _ seconds: Int) {
        #expect(FailedAttempt.pause(in: header, now: 100) == .seconds(seconds))
    }

    @Test(arguments: [
        ("https://b.store.test", "", true), ("http://b.store.test", "", false),
        ("https://b.store.test", "*", false),
        ("https://b.store.test", "x, .STORE.test", false),
        ("https://b.store.test", "store.test:443", false),
        ("https://b.store.test", "ore.test,store.test:80", true),
        ("https://10.1.2.3/b", "10.0.0.0/8", false),
        ("https://10.1.2.3/b", "2.3,10.1.2.4", true), ("https://[::1]:9000/b", "::1", false),
    ]) func noProxyExemptsHosts(_ url: String, _ exempt: String, _ isProxied: Bool) throws {
        let choice = ProxyChoice(environment: [
            "HTTPS_PROXY": "http://a:b%40@proxy:3128/", "no_proxy": exempt,
        ])
        let tunnel = try choice.tunnel(to: #require(TierURL(url)))
        #expect(tunnel?.authorization == (isProxied ? "Basic YTpiQA==" : nil))
    }

    @Test func anUnusableProxyIsNamedWithoutItsPassword() throws {
        let url = try #require(TierURL("https://h/b"))
        let choice = ProxyChoice(environment: ["https_proxy": "socks5://a:hidden@proxy"])
        let error = try #require(throws: TierError.self) { try choice.tunnel(to: url) }
        #expect("\(error)".hasPrefix("https_proxy must") && !"\(error)".contains("hidden"))
    }

    @Test func onlyTemporaryErrorsAreRetried() throws {
        let url = try #require(TierURL("http://h/b"))
        let retried = [400, 403, 408, 416, 429, 500, 501, 503, 507].filter {
            TierError(status: $0, body: [], from: url, to: S3Request(method: "GET")).kind
                == .unavailable
        }
        #expect(retried == [408, 429, 500, 503])
    }
}
