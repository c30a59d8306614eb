import Digests
import HTTPServer
import Model
import S3Client

/// A request's AWS Signature Version 4, from its `Authorization` header or its URL, once verified.
struct Signature {
    static let unsignedPayload = "UNSIGNED-PAYLOAD"
    static let emptyDigest = HashFunction.sha256.digest([]).hex

    let identity: Identity
    /// Whether the signature is in the URL, so that its sender need not have the key.
    let isPresigned: Bool
    private let key: SigningKey
    private let time: String
    /// The last signature, to which that of the body's next chunk is chained.
    private var previous: String

    /// Verifies a request at the Unix second `now`, and returns `nil` if it has no signature.
    init?(_ call: S3Call, _ keys: KeyRing, now: Int64) throws {
        guard
            let claim = try SignatureClaim(parameters: { call.query[$0] })
                ?? SignatureClaim(headerOf: call)
        else { return nil }
        (identity, key) = try claim.signer(in: keys)
        isPresigned = claim.isPresigned
        time = claim.time
        try claim.checkTime(now: now)
        previous = key.sign(
            request: try Self.canonical(call, claim, path: PercentEncoding.path(call.path)),
            at: time)
        if areEqual(Array(previous.utf8), claim.signature) { return }
        let missing = String(decoding: claim.signedHeaders, as: UTF8.self)
            .split(separator: ";", maxSplits: Fields.limit).map(String.init)
            .filter { call.sentHeaders[$0] == nil }
        // A name that was repeated would let a small request make a large text to sign.
        guard Set(missing).count == missing.count else {
            throw claim.malformed("a header is signed twice")
        }
        let guesses = missing.map { (name: $0, values: Self.possibleValues(of: $0, in: call)) }
        // Some clients sign the path as they send it, and not in its canonical form.
        var variants = [(path: call.http.path, restored: Fields())]
        for choice in 0..<(guesses.map(\.values.count).max() ?? 0) {
            var restored = Fields()
            for (name, values) in guesses where !values.isEmpty {
                restored.add(name, values[choice % values.count])
            }
            variants += [(PercentEncoding.path(call.path), restored), (call.http.path, restored)]
        }
        for (path, restored) in variants {
            previous = key.sign(
                request: try Self.canonical(call, claim, path: path, restored: restored), at: time)
            if areEqual(Array(previous.utf8), claim.signature) { return }
        }
        let absent = guesses.first(where: \.values.isEmpty)?.name ?? missing.first
        throw S3Error.wrongSignature(
            of: call,
            absent.map {
                "the signed header \(String($0.prefix(200)).debugDescription) did not arrive"
            })
    }

    /// Returns the spellings of a signed header that a proxy has dropped, if its value means nothing here.
    private static func possibleValues(of name: String, in call: S3Call) -> [String] {
        switch name {
        case "content-length": call.http.hasBody ? [] : ["0"]
        case "expect": ["100-continue", "100-Continue"]
        case "transfer-encoding": ["chunked"]
        case "connection": ["keep-alive", "Keep-Alive", "close"]
        // A presigned URL can have the header in its query, from where the call has taken it.
        default: call[name].map { [$0] } ?? []
        }
    }

    /// Returns AWS's *canonical request*, which is the text that the client has signed.
    ///
    /// Its lines are the method, the path, the query, each signed header, an empty one, the headers'
    /// names, and the body's digest.
    private static func canonical(
        _ call: S3Call, _ claim: SignatureClaim, path: String, restored: Fields = Fields()
    ) throws
        -> [UInt8]
    {
        guard let payload = call["x-amz-content-sha256"] ?? claim.defaultPayload else {
            throw S3Error(
                .invalidRequest,
                "a signed request with a body needs x-amz-content-sha256, such as \(unsignedPayload)"
            )
        }
        var text: [UInt8] = []
        text.reserveCapacity(512)
        func line(_ bytes: some Collection<UInt8>, end: Unicode.Scalar = "\n") {
            text += bytes
            text.append(UInt8(ascii: end))
        }
        line(call.http.method.description.utf8)
        line(path.utf8)
        line(
            SigningKey.canonical(query: call.query.items.filter { $0.name != "X-Amz-Signature" })
                .utf8)
        let sent = call.sentHeaders
        var isSigned = [Bool](repeating: false, count: sent.items.count)
        for name in claim.signedHeaders.split(separator: UInt8(ascii: ";"), maxSplits: Fields.limit)
        {
            line(name, end: ":")
            let start = text.count
            let header = String(decoding: name, as: UTF8.self)
            if let index = sent.index(of: header) {
                guard !exchange(&isSigned[index], with: true) else {
                    throw claim.malformed("a header is signed twice")
                }
                text += sent.items[index].value.utf8
            } else if let value = restored[header] {
                text += value.utf8
            }
            // Each run of blanks in a value counts as one space.
            if text[start...].contains(where: \.isBlank) {
                text[start...] = ArraySlice(
                    text[start...].split(whereSeparator: \.isBlank).joined(separator: [0x20]))
            }
            text.append(UInt8(ascii: "\n"))
        }
        guard let host = sent.index(of: "host"), isSigned[host] else {
            throw claim.malformed("the signed headers must include host")
        }
        // An unsigned `x-amz-` header could change what a captured request does.
        for index in isSigned.indices where !isSigned[index] {
            // The body's digest is a line of the canonical request anyway.
            guard case let name = sent.items[index].name, name.hasPrefix("x-amz-"),
                name != "x-amz-content-sha256"
            else { continue }
            throw S3Error(.accessDenied, "the header \(name) is not signed")
        }
        text.append(UInt8(ascii: "\n"))
        line(claim.signedHeaders)
        text += payload.utf8
        return text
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
                .signatureDoesNotMatch, "a chunk of the body does not match its signature")
        }
    }
}
