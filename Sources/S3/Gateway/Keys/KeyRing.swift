package import BucketMessages
import Digests
import Locks
import Model
import S3Client

/// The keys with which clients may use a gateway.
package final class KeyRing: Sendable, CustomReflectable {
    /// What is wrong with a key file; the text never quotes a secret.
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String

        init(_ description: String) { self.description = description }
    }

    /// Why a key file is read, which decides what becomes of a key with a flaw, such as an unfilled variable.
    package enum Occasion: Sendable {
        /// The file is refused.
        case start
        /// Only that key is switched off, because a refusal would keep revoked keys working.
        case reload
        /// As for a reload, but a variable's value is unknown.
        case edit
    }

    typealias Signer = (identity: Identity, key: SigningKey)

    private static let derivedLimit = 4096
    private static let regionLimit = 128

    private let keys: [String: KeyFile.Key]
    /// The keys that the file has but that do not work, which get a clearer error; see ``KeyFile``.
    private let disabledKeys: Set<String>
    /// The signers of recent credentials, whose keys take four HMACs to derive.
    private let derived = Mutex<[String: Signer]>([:])
    private let anonymous: Identity
    /// The Unix second from which nothing works that a ``KeyMark`` stands for.
    private let ends: [String: Int64]
    /// What the operator should know about the key file.
    package let findings: [KeyFinding]
    /// A digest of the keys, their secrets and their rights, by which the leader sees that gateways differ.
    ///
    /// The order and the layout of the file do not affect it. Anyone with it could test guesses of the
    /// secrets, as with any signed request. So it is short, and the leader never shows it.
    package let digest: UInt32

    /// Creates a ring with one key, which may do everything.
    package init(accessKey: String, secret: String) {
        let admin = Identity(name: "admin", grants: [Identity.Grant(right: .admin)])
        keys = [accessKey: KeyFile.Key(secret: secret, identity: admin)]
        ends = Self.ends(of: keys, anonymous: .nobody)
        disabledKeys = []
        anonymous = .nobody
        findings = []
        digest = Self.digest(of: keys, anonymous: anonymous)
    }

    /// Reads a key file, whose keys may name variables of the `environment`.
    package init(
        json: String, for occasion: Occasion = .start, environment: @escaping (String) -> String?
    ) throws(Invalid) {
        let file = try KeyFile(json: json, for: occasion, environment: environment)
        ends = Self.ends(of: file.keys, anonymous: file.anonymous)
        keys = file.keys
        disabledKeys = file.disabledKeys
        anonymous = file.anonymous
        findings = file.findings
        digest = Self.digest(of: keys, anonymous: anonymous)
    }

    /// Returns what a request without a signature may do at a Unix second.
    func anonymous(at now: Int64) -> Identity { now < anonymous.expiresAt ? anonymous : .nobody }

    /// Returns whether a key of the question works at the Unix second `now`, and beyond its end.
    package func accepts(_ question: KeyQuestion, at now: Int64) -> Bool {
        question.marks.contains { (ends[$0] ?? .min) > max(now, question.end) }
    }

    private static func ends(of keys: [String: KeyFile.Key], anonymous: Identity) -> [String: Int64]
    {
        var ends =
            anonymous.grants.isEmpty
            ? [] : [(KeyMark.of(name: anonymous.name), anonymous.expiresAt)]
        for (accessKey, key) in keys {
            var marks = [
                KeyMark.of(accessKey: accessKey),
                KeyMark.of(accessKey: accessKey, secret: key.secret),
            ]
            // `weed key` knows a key only as the file has it, which may be with variables.
            if let written = key.writtenAccessKey {
                marks += [KeyMark.of(accessKey: written), KeyMark.of(name: key.identity.name)]
            }
            ends += marks.map { ($0, key.identity.expiresAt) }
        }
        return Dictionary(ends, uniquingKeysWith: max)
    }

    private static func digest(of keys: [String: KeyFile.Key], anonymous: Identity) -> UInt32 {
        func rights(of identity: Identity) -> [String] {
            let actions = Set(identity.grants.map(\.description)).sorted()
            return actions.isEmpty ? [] : ["\(identity.expiresAt)"] + actions
        }
        let rows = keys.map { [$0, $1.secret] + rights(of: $1.identity) } + [rights(of: anonymous)]
        let lines = rows.map { $0.map { Array($0.utf8).hex }.joined(separator: " ") }
        return HashFunction.sha256.digest(Array(lines.sorted().joined(separator: "\n").utf8))
            .prefix(4).reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// Keeps interpolation and `dump` from printing the keys.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    private func entry(_ accessKey: String) throws -> KeyFile.Key {
        guard let entry = keys[accessKey] else {
            let state = disabledKeys.contains(accessKey) ? "disabled or switched off" : "not"
            throw S3Error(
                .invalidAccessKeyId, "the access key is \(state) in the gateway's key file")
        }
        return entry
    }

    /// Returns the signer for a credential of Signature Version 4, or `nil` if that is malformed.
    func signer(of credential: [UInt8]) throws -> Signer? {
        let text = String(decoding: credential, as: UTF8.self)
        if let known = derived.withLock({ $0[text] }) { return known }
        // The scope is the last four parts, because an access key may have slashes. The limit bounds
        // the work, and a credential beyond it is malformed.
        let parts = text.split(separator: "/", maxSplits: 32, omittingEmptySubsequences: false)
        let scope = parts.suffix(4).map(String.init)
        guard parts.count >= 5, scope[2...] == ["s3", "aws4_request"], scope[0].utf8.count == 8,
            scope[1].utf8.count <= Self.regionLimit
        else { return nil }
        let key = try entry(parts.dropLast(4).joined(separator: "/"))
        let signer = (key.identity, SigningKey(secret: key.secret, day: scope[0], region: scope[1]))
        derived.withLock { derived in
            if derived.count >= Self.derivedLimit { derived = [:] }
            derived[text] = signer
        }
        return signer
    }

    /// Returns the owner of a key if `signature` is its Signature Version 2 of `text`.
    func owner(of accessKey: String, ifSigned text: String, as signature: String) throws
        -> Identity?
    {
        let key = try entry(accessKey)
        let code = HashFunction.sha1.code(for: Array(text.utf8), key: Array(key.secret.utf8))
        return areEqual(Array(Base64.encode(code).utf8), Array(signature.utf8)) ? key.identity : nil
    }

    /// Returns a key file with one fresh key, which may do everything.
    package static func sample() -> String {
        let key = Credential()
        return """
            {
              "identities": [
                {
                  "name": "admin",
                  "credentials": [
                    {
                      "accessKey": "\(key.accessKey)",
                      "secretKey": "\(key.secretKey)"
                    }
                  ],
                  "actions": ["Admin", "Read", "Write", "List"]
                }
              ]
            }

            """
    }
}
