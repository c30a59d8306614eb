import Digests
import FoundationEssentials
import Locks
import Model
import S3

/// The identities that may use a gateway, in the format of SeaweedFS's `-s3.config`.
package final class KeyRing: Sendable, CustomReflectable {
    /// What is wrong with a key file; the text never quotes a secret.
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    typealias Signer = (identity: Identity, key: SigningKey)

    private static let derivedLimit = 4096
    private static let regionLimit = 128

    private struct File: Decodable {
        struct Entry: Decodable {
            var name: String
            var credentials: [Credential]?
            var actions: [String]?
            var disabled: Bool?
            var policyNames: [String]?
        }

        struct Credential: Decodable {
            var accessKey, secretKey: String
            var status: String?
        }

        struct Group: Decodable { var policyNames: [String]? }

        var identities: [Entry]
        var groups: [Group]?
    }

    private let keys: [String: (secret: String, identity: Identity)]
    /// The signers of recent credentials, whose keys take four HMACs to derive.
    private let derived = Mutex<[String: Signer]>([:])
    /// What a request without a signature may do.
    let anonymous: Identity

    /// Creates a ring with one key, which may do everything.
    package init(accessKey: String, secret: String) {
        keys = [
            accessKey: (secret, Identity(name: "admin", grants: [Identity.Grant(right: .admin)]))
        ]
        anonymous = .nobody
    }

    package init(json: String) throws(Invalid) {
        let file = try Self.decode(json)
        let policies = file.identities.map(\.policyNames) + (file.groups ?? []).map(\.policyNames)
        guard policies.allSatisfy({ $0?.isEmpty != false }) else {
            throw Invalid(
                description: "policyNames is not supported: give each identity its actions")
        }
        var keys: [String: (secret: String, identity: Identity)] = [:]
        var anonymous = Identity.nobody
        for entry in file.identities where entry.disabled != true {
            let place = "identity \(entry.name.debugDescription)"
            let grants = try (entry.actions ?? []).map { action throws(Invalid) in
                guard let grant = Identity.Grant(action) else {
                    throw Invalid(
                        description:
                            "\(place) has the action \(action.debugDescription): \(Identity.Grant.advice)"
                    )
                }
                return grant
            }
            let identity = Identity(name: entry.name, grants: grants)
            if entry.name == anonymous.name { anonymous = identity }
            for credential in entry.credentials ?? []
            where credential.status?.lowercased() != "inactive" {
                guard !credential.accessKey.isEmpty, !credential.secretKey.isEmpty else {
                    throw Invalid(description: "\(place) has an empty accessKey or secretKey")
                }
                guard
                    [credential.accessKey, credential.secretKey].allSatisfy({
                        $0.first?.isWhitespace == false && $0.last?.isWhitespace == false
                    })
                else {
                    throw Invalid(
                        description: "\(place) has a key that begins or ends with a space")
                }
                guard
                    keys.updateValue((credential.secretKey, identity), forKey: credential.accessKey)
                        == nil
                else {
                    throw Invalid(description: "\(place) has an accessKey that is already in use")
                }
            }
        }
        guard !file.identities.isEmpty else { throw Invalid(description: "it has no identity") }
        self.keys = keys
        self.anonymous = anonymous
    }

    private static func decode(_ json: String) throws(Invalid) -> File {
        func place(_ path: [any CodingKey]) -> String {
            path.map { key in key.intValue.map { "[\($0)]" } ?? ".\(key.stringValue)" }.joined()
        }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        do {
            return try decoder.decode(File.self, from: Data(json.utf8))
        } catch DecodingError.keyNotFound(let key, let context) {
            throw Invalid(description: "\(place(context.codingPath + [key])) is missing")
        } catch DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(
            _, let context)
        {
            throw Invalid(
                description: "the value of \(place(context.codingPath)) has the wrong type")
        } catch {
            throw Invalid(
                description: "it is not valid JSON in UTF-8; `jq empty <file>` shows where")
        }
    }

    /// Keeps interpolation and `dump` from printing the keys.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    private func entry(_ accessKey: String) throws -> (secret: String, identity: Identity) {
        guard let entry = keys[accessKey] else {
            throw S3Error(
                403, "InvalidAccessKeyId", "the access key is not in the gateway's key file")
        }
        return entry
    }

    /// Returns the signer for a credential of Signature Version 4, or `nil` if that is malformed.
    func signer(of credential: [UInt8]) throws -> Signer? {
        let text = String(decoding: credential, as: UTF8.self)
        if let known = derived.withLock({ $0[text] }) { return known }
        let parts = text.split(separator: "/", maxSplits: 32, omittingEmptySubsequences: false)
        let scope = parts.suffix(4).map(String.init)
        guard parts.count >= 5, scope[2...] == ["s3", "aws4_request"], scope[0].utf8.count == 8,
            scope[1].utf8.count <= Self.regionLimit
        else { return nil }
        let (secret, identity) = try entry(parts.dropLast(4).joined(separator: "/"))
        let signer = (identity, SigningKey(secret: secret, day: scope[0], region: scope[1]))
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
        let (secret, identity) = try entry(accessKey)
        let code = HashFunction.sha1.code(for: Array(text.utf8), key: Array(secret.utf8))
        return areEqual(Array(Base64.encode(code).utf8), Array(signature.utf8)) ? identity : nil
    }

    /// Returns a key file with one fresh key, which may do everything.
    package static func sample() -> String {
        func random(_ count: Int) -> String {
            (0..<count).map { _ in UInt8.random(in: 0...255) }.hex
        }
        return """
            {
              "identities": [
                {
                  "name": "admin",
                  "credentials": [
                    {
                      "accessKey": "\(random(10).uppercased())",
                      "secretKey": "\(random(20))"
                    }
                  ],
                  "actions": ["Admin", "Read", "Write", "List"]
                }
              ]
            }

            """
    }
}
