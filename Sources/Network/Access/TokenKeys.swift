import Digests
import FoundationEssentials

/// A set of keys that sign and verify JSON Web Tokens, each of which grants access to one file.
///
/// Write tokens and read tokens have separate sets.
public struct TokenKeys: Sendable {
    /// The kind of caller that presented a valid token.
    public enum Bearer: Sendable {
        case client
        /// A volume server that signed the token for its own request.
        case server
    }

    /// The maximum length of a token in bytes; longer tokens are rejected without parsing.
    static let lengthLimit = 8 << 10
    /// Seconds for which a server's own tokens are valid.
    static let serverLifetime = 60
    private static let header = Base64.encodeURL(Array(#"{"alg":"HS256","typ":"JWT"}"#.utf8))
    /// The supported algorithms, keyed by signature length in bytes.
    private static let algorithms: [Int: (name: String, function: HashFunction)] = [
        32: ("HS256", .sha256), 48: ("HS384", .sha384), 64: ("HS512", .sha512),
    ]

    /// The keys that tokens are verified against; the first is also the signing key.
    private let keys: [[UInt8]]
    private let lifetime: Int
    /// The lifetime of tokens with ``UploadLimits``, if it differs.
    package var uploadLifetime: Int?
    /// Whether requests without a valid token are refused.
    public let isRequired: Bool
    /// Whether a file's token stays the same for half of its lifetime, so that its URL can be cached.
    package var isCacheable = false

    /// Creates an empty key set, which neither issues nor requires tokens.
    public init() {
        keys = []
        lifetime = 0
        isRequired = false
    }

    /// Creates a key set whose tokens last `lifetime` seconds, or forever if that is not positive.
    ///
    /// Tokens signed with one of the `accepted` keys are valid too, so that servers can change keys
    /// one by one. If `isRequired` is false, tokens are issued, but requests do not need one.
    public init(key: String, accepted: [String] = [], lifetime: Int, isRequired: Bool = true) {
        keys = ([key] + accepted).map { Array($0.utf8) }
        self.lifetime = lifetime
        self.isRequired = isRequired
    }

    /// Whether tokens are issued.
    public var hasKey: Bool { !keys.isEmpty }

    /// Short hashes (marks) of the keys, by which the leader compares servers' keys without seeing
    /// them.
    ///
    /// The first is the hash of the signing key, or 0 without a key. If tokens are required, the
    /// hashes of all accepted keys follow.
    package var hashes: [UInt32] {
        let all = keys.map { key in
            HashFunction.sha256.code(for: Array("weed key mark".utf8), key: key).prefix(4)
                .reduce(UInt32(0)) { $0 << 8 | UInt32($1) } | 1
        }
        return [all.first ?? 0] + (isRequired ? all : [])
    }

    /// The time in Unix seconds.
    public static var now: Double { Date().timeIntervalSince1970 }

    /// Returns a token for `fileID`, which may have any form that a URL path allows.
    ///
    /// A client's token covers `count` files, which are `<fileID>`, `<fileID>_1` and so on. A token for a
    /// `.server` bearer lasts `serverLifetime` instead of the configured lifetime.
    /// Returns `nil` if there is no key or the file id is invalid.
    public func sign(
        _ fileID: @autoclosure () -> String, count: UInt64 = 1, for bearer: Bearer = .client,
        now: @autoclosure () -> Double = now
    ) -> String? {
        guard hasKey, case let fileID = fileID(), let first = Self.parts(of: fileID).suffix else {
            return nil
        }
        let more =
            bearer == .server
            ? #","weed_server":true"#
            : (first > 0 ? #","weed_first":\#(first)"# : "") + #","weed_count":\#(count)"#
        return sign(fileID, as: "fid", for: bearer, adding: more, now: now())
    }

    /// Returns a token that allows only the upload of a new file.
    ///
    /// It has no `fid` claim, so a server that does not know the limits refuses it.
    package func sign(uploadOf fileID: String, _ limits: UploadLimits, now: Double = now) -> String?
    {
        var more = limits.maxBytes.map { #","weed_max_bytes":\#($0)"# } ?? ""
        if let types = limits.types {
            precondition(types.allSatisfy(UploadLimits.isPattern), "a type would need escaping")
            more += #","weed_types":[\#(types.map { "\"\($0)\"" }.joined(separator: ","))]"#
        }
        return sign(fileID, as: "weed_upload", for: .client, adding: more, now: now)
    }

    private func sign(
        _ fileID: String, as claim: String, for bearer: Bearer, adding more: String, now: Double
    ) -> String? {
        guard let key = keys.first else { return nil }
        let subject = Self.parts(of: fileID).subject
        let halves = subject.split(separator: ",", omittingEmptySubsequences: false)
        guard halves.count == 2, halves.allSatisfy({ !$0.isEmpty && $0.allSatisfy(\.isHexDigit) }),
            subject.utf8.count <= 64
        else { return nil }
        var claims = #"{"\#(claim)":"\#(subject)""#
        let lifetime = claim == "fid" ? lifetime : uploadLifetime ?? lifetime
        let seconds = bearer == .server ? Self.serverLifetime : min(lifetime, Int(Int32.max))
        let step = isCacheable && bearer == .client ? max(1, seconds / 2) : 1
        if seconds > 0 { claims += #","exp":\#(Int(now) / step * step + seconds)"# }
        claims += more
        let signed = "\(Self.header).\(Base64.encodeURL(Array((claims + "}").utf8)))"
        let signature = HashFunction.sha256.code(for: Array(signed.utf8), key: key)
        return "\(signed).\(Base64.encodeURL(signature))"
    }

    /// Checks that a token is valid for `fileID`, which may have any form that a URL path allows.
    public func verify(
        _ token: String?, for fileID: String, now: Double = now
    ) throws(TokenError) -> Bearer {
        let (bearer, limits) = try verify(token, forUploadOf: fileID, now: now)
        guard limits == nil else { throw .uploadOnly }
        return bearer
    }

    /// Like ``verify(_:for:now:)``, but also accepts a token with limits, which the caller enforces.
    package func verify(
        _ token: String?, forUploadOf fileID: String, now: Double = now
    ) throws(TokenError) -> (bearer: Bearer, limits: UploadLimits?) {
        guard let token, !token.isEmpty else { throw .missing }
        let claims = try authenticate(token)
        if let expiry = claims.exp, now >= expiry { throw .expired(seconds: now - expiry) }
        if let start = claims.nbf, now < start { throw .early(seconds: start - now) }
        let (subject, suffix) = Self.parts(of: fileID)
        guard (claims.upload ?? claims.fid)?.utf8.elementsEqual(subject.utf8) == true,
            claims.covers(suffix)
        else { throw .otherFile }
        guard claims.upload != nil || claims.maxBytes != nil || claims.types != nil else {
            return (claims.isServer == true ? .server : .client, nil)
        }
        // The ids `<fid>_1` and so on are further files.
        guard !fileID.utf8.contains(UInt8(ascii: "_")) else { throw .otherFile }
        return (.client, UploadLimits(maxBytes: claims.maxBytes, types: claims.types))
    }

    /// Verifies a token's signature and returns its claims; no JSON is parsed before verification.
    private func authenticate(_ token: String) throws(TokenError) -> Claims {
        guard token.utf8.count <= Self.lengthLimit else { throw .malformed }
        let parts = token.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        let decoded = parts.compactMap { Base64.decodeURL(Substring($0)) }
        guard parts.count == 3, decoded.count == 3 else { throw .malformed }
        guard let algorithm = Self.algorithms[decoded[2].count] else { throw .algorithm }
        let signed = Array(token.utf8[..<parts[1].endIndex])
        guard keys.contains(where: { algorithm.function.isCode(decoded[2], for: signed, key: $0) })
        else { throw .signature }
        let name =
            parts[0].elementsEqual(Self.header.utf8)
            ? "HS256" : (try? JSONDecoder().decode(Header.self, from: Data(decoded[0])))?.alg
        guard name == algorithm.name else { throw .algorithm }
        guard let claims = try? JSONDecoder().decode(Claims.self, from: Data(decoded[1])) else {
            throw .malformed
        }
        return claims
    }

    /// Splits a path such as `/3/01637037d6_1.jpg` into a token's subject, `3,01637037d6`, and the suffix 1.
    ///
    /// The suffix is 0 if there is none, and `nil` if it is not a number.
    static func parts(of path: String) -> (subject: String, suffix: UInt64?) {
        let elements = path.utf8.split(separator: UInt8(ascii: "/")).map { Array($0)[...] }
        guard let first = elements.first else { return ("", nil) }
        let halves =
            elements.count > 1
            ? elements
            : [",", "%2C", "%2c"].lazy.map { first.split(separator: $0.utf8, maxSplits: 1) }
                .first { $0.count == 2 } ?? []
        guard halves.count > 1 else { return ("", nil) }
        let bare = halves[1].lastIndex(of: UInt8(ascii: ".")).map { halves[1][..<$0] } ?? halves[1]
        let key = bare.prefix { $0 != UInt8(ascii: "_") }
        let digits = bare[key.endIndex...].dropFirst()
        return (
            String(decoding: halves[0] + [UInt8(ascii: ",")] + key, as: UTF8.self),
            digits.isEmpty ? 0 : UInt64(String(decoding: digits, as: UTF8.self))
        )
    }

    private struct Header: Decodable {
        var alg: String
    }

    private struct Claims: Decodable {
        var fid: String?
        var exp: Double?
        var nbf: Double?
        var isServer: Bool?
        var upload: String?
        var maxBytes: UInt64?
        var types: [String]?
        /// The suffixes of `fid` that the token covers.
        var first, count: UInt64?

        /// A token without a count covers every suffix, because SeaweedFS signs it for a whole assign.
        func covers(_ suffix: UInt64?) -> Bool {
            guard let count else { return true }
            guard let suffix, case let first = first ?? 0, suffix >= first else { return false }
            return suffix - first < count
        }

        enum CodingKeys: String, CodingKey {
            case fid, exp, nbf
            case isServer = "weed_server"
            case upload = "weed_upload"
            case maxBytes = "weed_max_bytes"
            case types = "weed_types"
            case first = "weed_first"
            case count = "weed_count"
        }
    }
}

// Interpolation and `dump` would otherwise print the keys.
extension TokenKeys: CustomReflectable {
    /// A mirror that shows only how many keys there are.
    public var customMirror: Mirror { Mirror(self, children: ["keys": keys.count]) }
}

/// Why a token is refused.
public enum TokenError: Error, Sendable, Equatable, CustomStringConvertible {
    case missing, malformed, algorithm, signature, otherFile, uploadOnly
    case expired(seconds: Double)
    case early(seconds: Double)

    /// The error message, which never includes any part of the token.
    public var description: String {
        func whole(_ seconds: Double) -> Int { Int(min(seconds, 1e15).rounded(.up)) }
        return switch self {
        case .missing:
            "no token: send the one from the master's /dir/assign or /dir/lookup?fileId= as "
                + "Authorization: Bearer; for a read, add &read=yes to the lookup"
        case .malformed: "the token is not a JSON Web Token"
        case .algorithm: "the token is not signed with HS256, HS384 or HS512"
        case .signature: "the token is signed with another key; writes and reads have their own"
        case .otherFile: "the token is for another file"
        case .uploadOnly: "the token allows only the upload of a new file"
        case .expired(let seconds):
            "the token expired \(whole(seconds)) s ago: get a new one, raise "
                + "expires_after_seconds, or check the clocks"
        case .early(let seconds):
            "the token is not valid for another \(whole(seconds)) s: check the clocks"
        }
    }
}
