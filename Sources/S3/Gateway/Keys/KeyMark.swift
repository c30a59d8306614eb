import Digests
import Model

/// Makes the digests by which `weed key` asks gateways about keys, without sending the keys.
package enum KeyMark {
    /// Stands for all keys of an identity.
    package static func of(name: String) -> String { digest("name", name, bytes: 8) }

    /// Stands for an access key with any secret.
    package static func of(accessKey: String) -> String { digest("key", accessKey, bytes: 8) }

    /// Stands for an access key with one secret.
    ///
    /// The secret's part is far too short to confirm a guess of the secret.
    static func of(accessKey: String, secret: String) -> String {
        of(accessKey: accessKey) + digest("secret", secret, bytes: 2)
    }

    private static func digest(_ kind: String, _ text: String, bytes: Int) -> String {
        Array(HashFunction.sha256.digest(Array("\(kind) \(text)".utf8)).prefix(bytes)).hex
    }
}
