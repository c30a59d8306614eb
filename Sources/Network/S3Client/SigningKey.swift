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

    /// Returns a query in the form that is signed.
    package static func canonical(query: [(name: String, value: String)]) -> String {
        guard !query.isEmpty else { return "" }
        func escaped(_ text: String) -> String {
            PercentEncoding.encode(text.utf8, keeping: \.isUnreserved)
        }
        return query.map { (escaped($0.name), escaped($0.value)) }.sorted(by: <).map {
            "\($0)=\($1)"
        }.joined(separator: "&")
    }

    /// Returns the signature of a request in its canonical form.
    package func sign(request: [UInt8], at time: String) -> String {
        sign(HashFunction.sha256.digest(request).hex, at: time)
    }

    /// Signs the last lines of a text; those of a body's chunks have a `variant` of the algorithm.
    package func sign(_ lines: String, at time: String, variant: String = "") -> String {
        var text: [UInt8] = []
        text.reserveCapacity(320)
        func add(line: String) {
            text += line.utf8
            text.append(UInt8(ascii: "\n"))
        }
        text += Self.algorithm.utf8
        add(line: variant)
        add(line: time)
        add(line: scope)
        text += lines.utf8
        return sign(bytes: text)
    }

    /// Signs bytes as they are, such as the policy of a form.
    package func sign(bytes: [UInt8]) -> String {
        HashFunction.sha256.code(for: bytes, key: key).hex
    }
}
