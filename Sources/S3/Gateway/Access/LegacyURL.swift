import HTTPServer
import Model

/// Verifies a URL with AWS Signature Version 2, which boto3 makes by default.
enum LegacyURL {
    /// The parameters that the signature covers, which include all that choose the call.
    private static let signedParameters = Operation.subresources.union(
        ["partNumber", "versionId"] + S3Call.contentHeaders.map { "response-\($0)" })

    /// Returns who has signed the URL, or `nil` if it has no such signature.
    static func signer(of call: S3Call, _ keys: KeyRing, now: Int64) throws -> Identity? {
        guard let accessKey = call.query["AWSAccessKeyId"] else { return nil }
        guard let signature = call.query["Signature"],
            let expiry = call.query["Expires"].flatMap({ Int64($0) })
        else {
            throw S3Error(.accessDenied, "a URL with AWSAccessKeyId needs Signature and Expires")
        }
        guard now < expiry else { throw S3Error.expired }
        let headers = call.headers.items.filter { $0.name.hasPrefix("x-amz-") }.sorted(by: <)
        // A separator inside a parameter would let another set of headers have the same signature.
        guard
            !headers.contains(where: {
                !$0.name.utf8.allSatisfy(\.isTokenByte) || $0.value.utf8.contains(0x0a)
            })
        else {
            throw S3Error.wrongSignature(of: call)
        }
        // The signed text has these lines, and then the path with the signed parameters.
        let lines =
            [
                "\(call.http.method)", call["content-md5"] ?? "", call["content-type"] ?? "",
                "\(expiry)",
            ] + headers.map { "\($0):\($1)" }
        let query = call.query.items.filter { signedParameters.contains($0.name) }.sorted {
            $0.name < $1.name
        }
        .map { $1.isEmpty ? $0 : "\($0)=\($1)" }.joined(separator: "&")
        let bucket = call.bucket.map { "/\($0)" } ?? ""
        // The signed path always begins with the bucket, after which clients differ about a final slash.
        let paths =
            call.name.isEmpty
            ? [bucket + "/", bucket] : [(call.isVirtualHost ? bucket : "") + call.http.path]
        for path in paths {
            let text = (lines + [query.isEmpty ? path : "\(path)?\(query)"]).joined(separator: "\n")
            if let owner = try keys.owner(of: accessKey, ifSigned: text, as: signature) {
                return owner
            }
        }
        var error = S3Error.wrongSignature(of: call)
        if call["content-type"] != nil {
            error.message += "; a URL with Signature V2 must be signed for its Content-Type"
        }
        throw error
    }
}
