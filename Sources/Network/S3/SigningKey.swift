import Digests
import Model

/// The key of AWS Signature Version 4 for one secret, day and region.
package struct SigningKey: Sendable, CustomReflectable {
    package static let algorithm = "AWS4-HMAC-SHA256"

    /// The day, region and service, as a credential names them.
    package let scope: String
    private let key: [UInt8]

    package init(secret: String, day: String, region: String) {
        let steps = [day, region, "s3", "aws4_request"]
        scope = steps.joined(separator: "/")
        key = steps.reduce(Array("AWS4\(secret)".utf8)) {
            HashFunction.sha256.code(for: Array($1.utf8), key: $0)
        }
    }

    /// Keeps interpolation and `dump` from printing the key.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    /// Returns the signature of a request in its canonical form.
    package func sign(request: String, at time: String) -> String {
        sign(HashFunction.sha256.digest(Array(request.utf8)).hex, at: time)
    }

    /// Signs the last lines of a text; those of a body's chunks have a `variant` of the algorithm.
    package func sign(_ lines: String, at time: String, variant: String = "") -> String {
        HashFunction.sha256.code(
            for: Array("\(Self.algorithm)\(variant)\n\(time)\n\(scope)\n\(lines)".utf8), key: key
        ).hex
    }
}
