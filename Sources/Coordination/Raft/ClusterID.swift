/// A cluster's random 128-bit id, which SeaweedFS calls the topology id.
public struct ClusterID: Sendable, Hashable, CustomStringConvertible {
    /// The first and the last 64 bits.
    public let high, low: UInt64

    /// Creates an id from its two halves.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Generates a random id, a version 4 UUID.
    public init(using generator: inout some RandomNumberGenerator) {
        high = generator.next() & 0xFFFF_FFFF_FFFF_0FFF | 0x4000
        low = generator.next() & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000
    }

    /// This id with its UUID version set to 8, as a flag for access control.
    ///
    /// In a cluster with this flag, callers that are not on the allow list are refused by default.
    /// The master that creates the cluster sets the flag. Because the flag is part of the id, it
    /// reaches every master.
    package var marked: ClusterID { ClusterID(high: high & ~0xF000 | 0x8000, low: low) }

    package var isMarked: Bool { self == marked }

    /// Parses a UUID string, or returns `nil` if it is malformed.
    public init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.map(\.utf8.count) == [8, 4, 4, 4, 12] else { return nil }
        let digits = parts.joined()
        guard let high = Hexadecimal.parse(digits.prefix(16)),
            let low = Hexadecimal.parse(digits.suffix(16))
        else { return nil }
        self.init(high: high, low: low)
    }

    /// The UUID string, such as `01234567-89ab-4def-8123-456789abcdef`.
    public var description: String {
        let digits = Hexadecimal.text(high) + Hexadecimal.text(low)
        var text = ""
        for (position, digit) in digits.enumerated() {
            if [8, 12, 16, 20].contains(position) { text.append("-") }
            text.append(digit)
        }
        return text
    }
}

/// Converts 64-bit ids to and from 16 hexadecimal digits.
package enum Hexadecimal {
    package static func text(_ value: UInt64) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    package static func parse(_ text: some StringProtocol) -> UInt64? {
        guard text.utf8.count == 16, text.first != "+", text.first != "-" else { return nil }
        return UInt64(text, radix: 16)
    }
}
