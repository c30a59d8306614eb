import Bytes
import HTTPServer
import Testing

@testable import Gateway

extension S3Call {
    /// Parses a request line without its version, and header lines; `Host` has a default.
    static func parsing(_ line: String, _ headers: [String] = []) throws -> S3Call {
        let host = headers.contains { $0.hasPrefix("Host:") } ? [] : ["Host: a"]
        let head = (["\(line) HTTP/1.1"] + host + headers + ["", ""]).joined(separator: "\r\n")
        guard case .head(let request, _) = HTTPHeadParser.parse(ByteBuffer(string: head)) else {
            throw UnparsableHead()
        }
        return try S3Call(request, domains: ["s3.amazonaws.com"])
    }

    private struct UnparsableHead: Error {}
}

/// Returns the error that a client would get, or `nil` if the work succeeds.
func refusal(of work: () throws -> some Any) -> S3ErrorCode? {
    do {
        _ = try work()
        return nil
    } catch {
        return S3Error(error).code
    }
}

/// The keys and the time of the examples in AWS's S3 API reference, under "Authenticating Requests".
enum AWSExample {
    static let key = "AKIAIOSFODNN7EXAMPLE"
    static let keys = KeyRing(accessKey: key, secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
    /// The Unix second of ``date``.
    static let second: Int64 = 1_369_353_600
    static let date = "x-amz-date: 20130524T000000Z"

    static func authorization(_ names: String, _ signature: String) -> String {
        "Authorization: AWS4-HMAC-SHA256 Credential=\(key)/20130524/us-east-1/s3/aws4_request,"
            + "SignedHeaders=\(names),Signature=\(signature)"
    }
}
