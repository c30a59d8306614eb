import Flags
import Model

/// A new access key with its secret.
package struct Credential: Sendable {
    private static let lengths = 3...128
    private static let secretLengths = 8...128

    package let accessKey: String
    package let secretKey: String

    /// Takes the parts that clients already have, and makes the others at random.
    package init(accessKey: String?, secretKey: String?) throws(KeyRing.Invalid) {
        try Self.check(accessKey, "the access key", as: .accessKey, Self.lengths)
        try Self.check(secretKey, "the secret key", as: .secret, Self.secretLengths)
        let fresh = Credential()
        self.accessKey = accessKey ?? fresh.accessKey
        self.secretKey = secretKey ?? fresh.secretKey
    }

    /// Throws for a flaw, and for a text that some clients or the key file could not hold.
    private static func check(
        _ text: String?, _ subject: String, as kind: SettingText.Kind, _ lengths: ClosedRange<Int>
    ) throws(KeyRing.Invalid) {
        guard let text else { return }
        if let flaw = SettingText.flaw(of: text, as: kind) { throw .init("\(subject) \(flaw)") }
        guard lengths.contains(text.utf8.count), !text.contains("${"),
            text.utf8.allSatisfy({ (0x21..<0x7F).contains($0) })
        else {
            throw .init(
                "\(subject) must have \(lengths.lowerBound) to \(lengths.upperBound) ASCII "
                    + "characters, without a space or ${")
        }
    }

    /// Creates a random key.
    init() {
        func random(_ count: Int) -> String {
            (0..<count).map { _ in UInt8.random(in: 0...255) }.hex
        }
        accessKey = random(10).uppercased()
        secretKey = random(20)
    }
}
