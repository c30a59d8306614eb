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
    /// The signing key that each access key has used last, which takes four HMACs to derive.
    private let derived = Mutex<[String: SigningKey]>([:])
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
            throw Invalid(description: "it is not valid JSON in UTF-8")
        }
    }

    /// Keeps interpolation and `dump` from printing the keys.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    func find(_ accessKey: String, day: String, region: String) -> (
        identity: Identity, key: SigningKey
    )? {
        guard let (secret, identity) = keys[accessKey] else { return nil }
        if let key = derived.withLock({ $0[accessKey] }),
            key.scope.utf8.starts(with: "\(day)/\(region)/".utf8)
        {
            return (identity, key)
        }
        let key = SigningKey(secret: secret, day: day, region: region)
        derived.withLock { $0[accessKey] = key }
        return (identity, key)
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
