import Digests
import Model

/// One request to a bucket.
struct S3Request: Sendable {
    let method: String
    /// The object's key, which is empty for a request to the bucket itself.
    var key = ""
    var query: [String: String] = [:]
    /// Further headers by their lowercase names, which are all signed.
    var headers: [String: String] = [:]
    var body: [UInt8] = []
    /// The length of the longest body that a successful response may have.
    var responseLimit = 0

    /// The permission that a key needs for the request.
    var permission: String {
        switch method {
        case "PUT": "s3:PutObject"
        case "DELETE": "s3:DeleteObject"
        default: key.isEmpty ? "s3:ListBucket" : "s3:GetObject"
        }
    }

    /// Returns the request for the same object or listing below a folder of the bucket.
    func inside(_ folder: String) -> S3Request {
        var request = self
        if !key.isEmpty { request.key = folder + key }
        request.query["prefix"] = query["prefix"].map { folder + $0 }
        return request
    }
}

/// Signs requests with AWS Signature Version 4.
package struct Signer: Sendable, CustomReflectable {
    private let region, accessKey, secretKey: String
    private let sessionToken: String?

    package init(region: String, accessKey: String, secretKey: String, sessionToken: String? = nil)
    {
        self.region = region
        self.accessKey = accessKey
        self.secretKey = secretKey
        self.sessionToken = sessionToken
    }

    /// Keeps interpolation and `dump` from printing the keys.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    /// Returns the request's path with its query, and all its headers but `Host` and the length.
    func sign(_ request: S3Request, for url: TierURL, at unixSeconds: Int) -> (
        target: String, headers: [(name: String, value: String)]
    ) {
        let time = Timestamp(seconds: unixSeconds).basicText
        let key = request.key.split(separator: "/" as Character, omittingEmptySubsequences: false)
            .map { Self.escaped(String($0)) }
        let path =
            request.key.isEmpty && !url.path.isEmpty
            ? url.path : url.path + "/" + key.joined(separator: "/")
        let query = SigningKey.canonical(query: request.query.map { ($0, $1) })
        let content = HashFunction.sha256.digest(request.body).hex

        var all = request.headers
        all["host"] = url.host
        all["x-amz-date"] = time
        all["x-amz-content-sha256"] = content
        all["x-amz-security-token"] = sessionToken
        let headers = all.sorted { $0.key < $1.key }.map { (name: $0, value: $1) }
        let names = headers.map(\.name).joined(separator: ";")
        let canonical = [
            request.method, path, query, headers.map { "\($0):\($1)\n" }.joined(), names, content,
        ]
        let signing = SigningKey(secret: secretKey, day: String(time.prefix(8)), region: region)
        let signature = signing.sign(
            request: Array(canonical.joined(separator: "\n").utf8), at: time)
        let authorization =
            "\(SigningKey.algorithm) Credential=\(accessKey)/\(signing.scope), SignedHeaders=\(names), "
            + "Signature=\(signature)"
        return (
            query.isEmpty ? path : "\(path)?\(query)",
            headers.filter { $0.name != "host" } + [("authorization", authorization)]
        )
    }

    private static func escaped(_ text: String) -> String {
        PercentEncoding.encode(text.utf8, keeping: \.isUnreserved)
    }
}
