import Digests
import HTTPServer
import Model
import S3

/// A request's AWS Signature Version 4, from its `Authorization` header or its URL, once verified.
struct Signature {
    /// How far a request's time may be from the gateway's, in seconds.
    private static let skewLimit: Int64 = 900
    private static let lifetimeLimit: Int64 = 7 * 86_400
    static let unsignedPayload = "UNSIGNED-PAYLOAD"
    static let emptyDigest = HashFunction.sha256.digest([]).hex

    let identity: Identity
    private let key: SigningKey
    private let time: String
    /// The last signature, to which that of the body's next chunk is chained.
    private var previous: String

    /// Verifies a request at the Unix second `now`, and returns `nil` if it has no signature.
    init?(_ call: S3Call, _ keys: KeyRing, now: Int64) throws {
        guard let claim = try Claim(call) else { return nil }
        let scope = claim.credential.split(separator: "/", omittingEmptySubsequences: false)
        guard scope.count >= 5, scope.suffix(2) == ["s3", "aws4_request"],
            scope[scope.count - 4] == claim.time.prefix(8)
        else {
            throw claim.malformed(
                "the credential must be <key>/<day of the request>/<region>/s3/aws4_request")
        }
        guard
            let found = keys.find(
                scope.dropLast(4).joined(separator: "/"), day: String(claim.time.prefix(8)),
                region: String(scope[scope.count - 3]))
        else {
            throw S3Error(
                403, "InvalidAccessKeyId", "the access key is not in the gateway's key file")
        }
        identity = found.identity
        key = found.key
        time = claim.time
        previous = claim.signature
        try checkTime(of: claim, now: now)
        try check(claim, of: call)
    }

    private func checkTime(of claim: Claim, now: Int64) throws {
        guard let second = Self.second(time) else {
            throw S3Error.denied("the request needs an x-amz-date such as 20260102T150405Z")
        }
        guard let text = claim.lifetime else {
            guard abs(now - second) > Self.skewLimit else { return }
            throw S3Error(
                403, "RequestTimeTooSkewed",
                "the client's clock is \(second - now) s off the gateway's")
        }
        guard let lifetime = Int64(text), (0...Self.lifetimeLimit).contains(lifetime) else {
            throw claim.malformed("X-Amz-Expires must be at most \(Self.lifetimeLimit) seconds")
        }
        guard (second - Self.skewLimit..<second + lifetime).contains(now) else {
            throw S3Error.denied(now < second ? "the URL is not valid yet" : "Request has expired")
        }
    }

    private static func second(_ time: String) -> Int64? {
        let bytes = Array(time.utf8)
        guard bytes.count == 16, bytes[8] == UInt8(ascii: "T"), bytes[15] == UInt8(ascii: "Z"),
            let day = UInt32(time.prefix(8)).map(Int.init),
            let clock = UInt32(time.dropFirst(9).prefix(6)).map(Int.init),
            (1...12).contains(day / 100 % 100)
        else { return nil }
        let days = CivilDate(year: day / 10_000, month: day / 100 % 100, day: day % 100)
            .daysSince1970
        let seconds = clock / 10_000 * 3600 + clock / 100 % 100 * 60 + clock % 100
        return Int64(days * 86_400 + seconds)
    }

    private func check(_ claim: Claim, of call: S3Call) throws {
        let names = claim.signedHeaders.split(separator: ";").map(String.init)
        let signed = Set(names)
        guard signed.contains("host"), signed.count == names.count else {
            throw claim.malformed("the signed headers must include host, and none twice")
        }
        // The body's digest is a line of the canonical request anyway.
        for name in call.sentHeaders.keys
        where name.hasPrefix("x-amz-") && name != "x-amz-content-sha256" && !signed.contains(name) {
            throw S3Error.denied("the header \(name) is not signed")
        }
        guard let payload = call["x-amz-content-sha256"] ?? claim.defaultPayload else {
            throw S3Error.invalidRequest(
                "a signed request with a body needs x-amz-content-sha256, such as \(Self.unsignedPayload)"
            )
        }
        func escaped(_ text: String) -> String {
            PercentEncoding.encode(text.utf8, keeping: \.isUnreserved)
        }
        var rest = call.query.items.filter { $0.name != "X-Amz-Signature" }
            .map { (escaped($0.name), escaped($0.value)) }.sorted(by: <).map { "\($0)=\($1)" }
            .joined(separator: "&")
        for name in names {
            var value = call.sentHeaders[name] ?? ""
            if value.utf8.contains(where: \.isBlank) {
                value = String(
                    decoding: Array(
                        value.utf8.split(whereSeparator: \.isBlank).joined(separator: [0x20])),
                    as: UTF8.self)
            }
            rest += "\n\(name):\(value)"
        }
        rest += "\n\n\(claim.signedHeaders)\n\(payload)"
        // Some clients sign the path as they send it, and not in its canonical form.
        for path in [PercentEncoding.path(call.path), call.http.path]
        where areEqual(
            Array(key.sign(request: "\(call.http.method)\n\(path)\n\(rest)", at: time).utf8),
            Array(previous.utf8))
        {
            return
        }
        throw S3Error(
            403, "SignatureDoesNotMatch",
            "check the secret key, and that no proxy changes the request: the gateway saw the host "
                + "\((call["host"] ?? "").debugDescription) and the path \(call.http.path.debugDescription)"
        )
    }

    /// Verifies the signature of a body's next chunk, or of its trailer.
    mutating func verify(_ signature: String, ofDigest digest: [UInt8], isTrailer: Bool = false)
        throws
    {
        let lines = [previous] + (isTrailer ? [] : [Self.emptyDigest]) + [digest.hex]
        previous = key.sign(
            lines.joined(separator: "\n"), at: time, variant: isTrailer ? "-TRAILER" : "-PAYLOAD")
        guard areEqual(Array(previous.utf8), Array(signature.utf8)) else {
            throw S3Error(
                403, "SignatureDoesNotMatch", "a chunk of the body does not match its signature")
        }
    }
}

/// The fields of a signature as the request states them.
private struct Claim {
    var credential = ""
    var signedHeaders = ""
    var signature = ""
    var time = ""
    /// The seconds for which a URL is valid; `nil` for a header.
    var lifetime: String?
    /// What the signature says of the body if no header does.
    var defaultPayload: String?

    init?(_ call: S3Call) throws {
        let query = call.query
        let unsupported = S3Error.invalidRequest(
            "sign the request with \(SigningKey.algorithm), also called s3v4")
        if let algorithm = query["X-Amz-Algorithm"] {
            guard algorithm == SigningKey.algorithm else { throw unsupported }
            credential = query["X-Amz-Credential"] ?? ""
            signedHeaders = query["X-Amz-SignedHeaders"] ?? ""
            signature = query["X-Amz-Signature"] ?? ""
            time = query["X-Amz-Date"] ?? ""
            lifetime = query["X-Amz-Expires"] ?? ""
            defaultPayload = Signature.unsignedPayload
            return
        }
        guard query["AWSAccessKeyId"] == nil else { throw unsupported }
        guard let header = call["authorization"], !header.isEmpty else { return nil }
        let fields = header.utf8.split { $0 == UInt8(ascii: ",") || $0.isBlank }.map(Substring.init)
        guard fields.first == SigningKey.algorithm[...] else { throw unsupported }
        func field(_ prefix: String) -> String {
            String(
                fields.first { $0.utf8.starts(with: prefix.utf8) }?.dropFirst(prefix.utf8.count)
                    ?? "")
        }
        credential = field("Credential=")
        signedHeaders = field("SignedHeaders=")
        signature = field("Signature=")
        guard let time = call["x-amz-date"] else {
            throw S3Error.denied("a signed request needs x-amz-date")
        }
        self.time = time
        defaultPayload = call.http.hasBody ? nil : Signature.emptyDigest
    }

    func malformed(_ message: String) -> S3Error {
        S3Error(
            400,
            lifetime == nil ? "AuthorizationHeaderMalformed" : "AuthorizationQueryParametersError",
            message)
    }
}

extension UInt8 {
    fileprivate var isBlank: Bool { self == 0x20 || self == 0x09 }
}
