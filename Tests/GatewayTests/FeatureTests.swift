import Testing

@testable import Gateway

/// The headers and parameters of AWS and MinIO, each of which is obeyed, refused, or changes nothing.
@Suite struct FeatureTests {
    private func outcome(_ line: String, _ headers: [String] = []) -> S3ErrorCode? {
        refusal {
            let call = try S3Call.parsing(line, headers)
            try Features.check(Operation(call), call)
        }
    }

    @Test(
        arguments: [
            ("DELETE /pics/a/", "x-minio-force-delete: true", .notImplemented),
            ("DELETE /pics/a", "x-minio-force-delete: false", nil),
            ("DELETE /pics", "x-minio-force-delete: true", nil),
            ("GET /pics/a.zip/b", "x-minio-extract: true", .notImplemented),
            ("GET /pics?list-type=2", "X-Minio-Extract: true", .notImplemented),
            ("PUT /pics/a", "x-minio-source-mtime: 2020-01-01T00:00:00Z", .notImplemented),
            ("PUT /pics/a", "x-amz-meta-snowball-auto-extract: true", .notImplemented),
            ("PUT /pics/a", "x-amz-write-offset-bytes: 1", .notImplemented),
            ("PUT /pics/a", "x-amz-rename-source: b", .notImplemented),
            ("PUT /pics/a", "x-amz-if-match-size: 1", .notImplemented),
            ("DELETE /pics/a", "x-amz-if-match-size: 1", nil),
            ("POST /pics?delete", "x-amz-if-match-size: 1", .notImplemented),
            ("DELETE /pics/a?uploadId=1", "x-amz-if-match-initiated-time: a", .notImplemented),
            ("POST /pics?delete", "If-Match: a", .notImplemented),
            ("PUT /pics/a?tagging", "If-Match: a", .notImplemented),
            ("DELETE /pics", "If-Unmodified-Since: a", .notImplemented),
            ("GET /pics", "If-None-Match: a", nil),
            ("POST /pics", "If-None-Match: *", .notImplemented),
            ("POST /pics", "x-amz-copy-source: pics/a", .notImplemented),
            ("PUT /pics/a", "x-amz-copy-source-if-match: a", .invalidArgument),
            ("PUT /pics/a?x-amz-copy-source=pics/a", "x-amz-copy-source-if-match: a", nil),
            ("PUT /pics/a?x-amz-copy-source=pics/a", "x-amz-copy-source-range: a", .notImplemented),
            ("PUT /pics/a?uploadId=1&partNumber=1", "Content-Range: a", .notImplemented),
            ("PUT /pics", "x-amz-bucket-namespace: account-regional", .notImplemented),
            ("GET /pics", "x-amz-optional-object-attributes: RestoreStatus", nil),
            ("GET /pics", "x-amz-optional-object-attributes: Other", .notImplemented),
            ("GET /pics/a", "x-amz-request-payer: requester", nil),
            ("GET /pics/a", "x-amz-cf-id: a", nil),
            ("POST /pics?delete", "x-amz-bypass-governance-retention: true", nil),
        ] as [(String, String, S3ErrorCode?)])
    func aHeader(line: String, header: String, expected: S3ErrorCode?) {
        #expect(outcome(line, [header]) == expected)
    }

    @Test(
        arguments: [
            ("GET /pics/a?utm_source=b&part=2&marker=c&123", nil), ("GET /pics?prefix=a&_=1", nil),
            ("GET /pics?allow-unordered=true", nil), ("PUT /pics/a?x-id=PutObject", nil),
            ("GET /pics?lifecycle&withUpdatedAt=true", nil),
            ("GET /pics/a?uploadId=1&max-parts=&part-number-marker=", nil),
            ("GET /pics/a?part&uploadId=1&partNumber=1", .notImplemented),
            ("GET /pics/a?future&uploadId=1", .notImplemented),
            ("GET /pics/a?lambdaArn=b", .notImplemented),
            ("GET /pics?replication-metrics=2", .notImplemented),
            ("GET /?events=a", .notImplemented), ("DELETE /pics/a?partNumber=1", .invalidArgument),
            ("PUT /pics/a?partNumber=1", .invalidArgument),
            ("PUT /pics/a?partNumber=", .notImplemented),
            ("DELETE /pics/a?uploadId=1&partNumber=1", .invalidArgument),
            ("DELETE /pics/a?versionId=null&versionId=1", .invalidArgument),
            ("GET /pics?versions&marker=a", .invalidArgument),
            ("GET /pics?key-marker=a", .invalidArgument),
        ] as [(String, S3ErrorCode?)])
    func aParameter(line: String, expected: S3ErrorCode?) { #expect(outcome(line) == expected) }
}
