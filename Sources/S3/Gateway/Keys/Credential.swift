import Model

/// A new access key with its secret.
package struct Credential: Sendable {
    private static let lengths = 3...128
    private static let secretLengths = 8...128

    package let accessKey: String
    package let secretKey: String

    /// Takes the parts that clients already have, and makes the others at random.
    package init(accessKey: String?, secretKey: String?) throws(KeyRing.Invalid) {
        func isUsable(_ text: String, _ lengths: ClosedRange<Int>) -> Bool {
            lengths.contains(text.utf8.count) && text.utf8.allSatisfy { (0x21..<0x7F).contains($0) }
                && !text.contains("${")
        }
        // A comma would end the access key in the header of a signed request.
        guard accessKey.map({ isUsable($0, Self.lengths) && !$0.contains(",") }) ?? true,
            secretKey.map({ isUsable($0, Self.secretLengths) }) ?? true
        else {
            throw KeyRing.Invalid(
                "an access key has \(Self.lengths.lowerBound) and a secret key "
                    + "\(Self.secretLengths.lowerBound) to \(Self.lengths.upperBound) ASCII "
                    + "characters, without a space or ${; an access key has no comma either")
        }
        let fresh = Credential()
        self.accessKey = accessKey ?? fresh.accessKey
        self.secretKey = secretKey ?? fresh.secretKey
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
