import Testing

@testable import Gateway

/// What the holder of a URL may do with the parts of a request that its signature leaves open.
@Suite struct PresignedURLTests {
    private static let digest = String(repeating: "a", count: 64)

    @Test(
        arguments: [
            ("GET /pics/a?width=9&utm_source=b", [], true, true), ("PUT /pics/a?", [], true, true),
            ("PUT /pics/a?partNumber=1&uploadId=1", [], true, true),
            ("POST /pics/a?uploadId=1", [], true, true), ("DELETE /pics/a?", [], true, true),
            ("PUT /pics/a?content-type=b", ["Cache-Control: c"], true, true),
            ("PUT /pics/a?Content-Disposition=b", [], false, true),
            ("POST /pics/a?uploads&cache-control=b", [], false, true),
            ("GET /?", [], false, true), ("GET /pics?prefix=a", [], false, true),
            ("GET /pics?versions", [], false, true), ("GET /pics?uploads", [], false, true),
            ("DELETE /pics?", [], false, true), ("POST /pics?delete", [], false, false),
            ("PUT /pics?policy", [], false, false), ("PUT /pics?lifecycle", [], false, false),
            ("PUT /pics/a?tagging", [], false, false),
            ("POST /pics?delete&x-amz-checksum-crc32=b", [], false, false),
            ("POST /pics?delete&x-amz-trailer=x-amz-checksum-sha256", [], false, false),
            ("POST /pics?delete", ["Content-MD5: b"], true, false),
            ("POST /pics?delete&X-Amz-SignedHeaders=content-md5", ["Content-MD5: b"], true, true),
            ("POST /pics?delete&Content-MD5=b", [], true, true),
            ("POST /pics?delete&x-amz-checksum-sha256=b", [], true, true),
            ("PUT /pics?policy&X-Amz-Content-Sha256=\(digest)", [], true, true),
        ] as [(String, [String], Bool, Bool)])
    func aCallWithABody(line: String, headers: [String], inVersion2: Bool, inVersion4: Bool) throws
    {
        let call = try S3Call.parsing(line, headers + ["Content-Length: 1"])
        for (url, isAllowed) in [
            (PresignedURL.legacy, inVersion2), (PresignedURL(verified: call), inVersion4),
        ] {
            let found = refusal { try url.requireCover(of: Operation(call), call) }
            #expect(found == (isAllowed ? nil : .accessDenied))
        }
    }

    @Test(arguments: ["PUT /pics/a?", "POST /pics/a?uploads&"])
    func aHeaderDoesNotReplaceASignedParameter(start: String) throws {
        let call = try S3Call.parsing(
            "\(start)X-Amz-Algorithm=a&Content-Type=image/png", ["Content-Type: text/html"])
        #expect(call["content-type"] == "image/png")
    }
}
