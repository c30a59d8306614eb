import HTTPServer
import Model
import S3Client

/// The fields of a Signature Version 4 as a request states them.
struct SignatureClaim {
    /// How far a request's time may be from the gateway's, in seconds.
    private static let skewLimit: Int64 = 900
    private static let lifetimeLimit: Int64 = 7 * 86_400
    private static let unsupported = S3Error(
        .invalidRequest, "sign the request with \(SigningKey.algorithm), also called s3v4")

    private(set) var credential: [UInt8] = []
    private(set) var signedHeaders: [UInt8] = []
    private(set) var signature: [UInt8] = []
    private(set) var time = ""
    /// The seconds for which a URL is valid; `nil` for a header, and empty for a form.
    private var lifetime: String?
    /// What the signature says of the body if no header does; with `nil`, that header is required.
    private(set) var defaultPayload: String?

    var isPresigned: Bool { lifetime != nil }

    /// Reads the parameters of a URL, or the fields of a form.
    ///
    /// A form's policy has its own expiration, so ``FormPolicy`` uses only the signer and the signature.
    init?(parameters: (String) -> String?) throws {
        guard let algorithm = parameters("X-Amz-Algorithm") else { return nil }
        guard algorithm == SigningKey.algorithm else { throw Self.unsupported }
        credential = Array((parameters("X-Amz-Credential") ?? "").utf8)
        signedHeaders = Array((parameters("X-Amz-SignedHeaders") ?? "").utf8)
        signature = Array((parameters("X-Amz-Signature") ?? "").utf8)
        time = parameters("X-Amz-Date") ?? ""
        lifetime = parameters("X-Amz-Expires") ?? ""
        defaultPayload = Signature.unsignedPayload
    }

    /// Reads `Authorization: AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`.
    init?(headerOf call: S3Call) throws {
        guard let header = call["authorization"], !header.isEmpty else { return nil }
        guard header.hasPrefix(SigningKey.algorithm) else {
            if header.hasPrefix(LegacySignature.scheme) { return nil }
            throw Self.unsupported
        }
        let bytes = Array(header.utf8)
        // The fields end at commas or blanks. Every request comes here, so no `String` is made for them.
        var start = 0
        for end in 0...bytes.count
        where end == bytes.count || bytes[end] == UInt8(ascii: ",") || bytes[end].isBlank {
            // `matches` ignores the case of the header's letters.
            func value(after name: StaticString) -> [UInt8]? {
                let first = start + name.utf8CodeUnitCount
                return first <= end && matches(bytes.span, start..<first, name)
                    ? Array(bytes[first..<end]) : nil
            }
            if let value = value(after: "credential=") { credential = value }
            if let value = value(after: "signedheaders=") { signedHeaders = value }
            if let value = value(after: "signature=") { signature = value }
            start = end + 1
        }
        guard let time = call["x-amz-date"] ?? call["date"].map(Self.time(ofDate:)) else {
            throw S3Error(.accessDenied, "a signed request needs x-amz-date")
        }
        self.time = time
        defaultPayload = call.http.hasBody ? nil : Signature.emptyDigest
    }

    private static func time(ofDate text: String) -> String {
        HTTPDate.parse(text).map { Timestamp(seconds: $0).basicText } ?? text
    }

    /// Throws unless a header is at most 15 minutes off, or a URL is within its lifetime.
    func checkTime(now: Int64) throws {
        guard let second = Timestamp(basic: time)?.seconds else {
            throw S3Error(.accessDenied, "the request needs an x-amz-date such as 20260102T150405Z")
        }
        guard let text = lifetime else { return try Self.checkClock(second, now: now) }
        guard let lifetime = Int64(text), (0...Self.lifetimeLimit).contains(lifetime) else {
            throw malformed("X-Amz-Expires must be at most \(Self.lifetimeLimit) seconds")
        }
        guard (second - Self.skewLimit..<second + lifetime).contains(now) else {
            throw now < second
                ? S3Error(.accessDenied, "the URL is not valid yet") : S3Error.expired
        }
    }

    /// Throws unless the Unix second of a request's header is near the gateway's time.
    static func checkClock(_ second: Int64, now: Int64) throws {
        guard abs(now - second) > skewLimit else { return }
        throw S3Error(
            .requestTimeTooSkewed, "the client's clock is \(second - now) s off the gateway's")
    }

    /// Returns the owner and the signing key of the credential.
    func signer(in keys: KeyRing) throws -> KeyRing.Signer {
        guard let signer = try keys.signer(of: credential),
            signer.key.scope.utf8.prefix(8).elementsEqual(time.utf8.prefix(8))
        else {
            throw malformed(
                "the credential must be <key>/<day of the request>/<region>/s3/aws4_request")
        }
        return signer
    }

    /// Returns the error for a malformed signature, whose code depends on where that is.
    func malformed(_ message: String) -> S3Error {
        S3Error(
            isPresigned ? .authorizationQueryParametersError : .authorizationHeaderMalformed,
            message)
    }
}
