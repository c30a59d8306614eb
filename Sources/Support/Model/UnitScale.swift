/// The units in which operators write an amount, for parsing it and writing it back exactly.
package struct UnitScale: Sendable {
    /// Sizes, in which case does not matter, a fraction is allowed, and the `B` may be left out.
    static let bytes = UnitScale(
        units: [
            ("PB", 1_000_000_000_000_000), ("PiB", 1 << 50), ("TB", 1_000_000_000_000),
            ("TiB", 1 << 40), ("GB", 1_000_000_000), ("GiB", 1 << 30), ("MB", 1_000_000),
            ("MiB", 1 << 20), ("kB", 1000), ("KiB", 1 << 10), ("B", 1),
            ("P", 1_000_000_000_000_000), ("Pi", 1 << 50), ("T", 1_000_000_000_000),
            ("Ti", 1 << 40),
            ("G", 1_000_000_000), ("Gi", 1 << 30), ("M", 1_000_000), ("Mi", 1 << 20), ("k", 1000),
            ("Ki", 1 << 10),
        ], limit: 1 << 62, isLenient: true)

    /// Ages; weeks and months come last, so that `7d` and `30d` are written as they were given.
    package static let seconds = UnitScale(
        units: [
            ("y", 365 * day), ("d", day), ("h", 3600), ("m", 60), ("s", 1), ("w", 7 * day),
            ("M", 30 * day),
        ], limit: TimeToLive.longest.seconds, isLenient: false)

    private static let day: UInt64 = 86_400

    private let units: [(name: String, size: UInt64)]
    private let limit: UInt64
    private let isLenient: Bool

    /// Parses a number with its unit; returns `nil` unless the amount is from 1 to the limit.
    package func amount(_ text: String) -> UInt64? {
        let number = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let name = text.dropFirst(number.count)
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        let unit = units.first {
            isLenient ? $0.name.lowercased() == name.lowercased() : $0.name == name
        }
        guard let unit, parts.count <= (isLenient ? 2 : 1), parts.allSatisfy({ !$0.isEmpty }),
            number.count <= 20, let digits = UInt128(parts.joined())
        else { return nil }
        let divisor = parts.dropFirst().joined().reduce(UInt128(1)) { divisor, _ in divisor * 10 }
        let amount = digits * UInt128(unit.size) / divisor
        return (1...UInt128(limit)).contains(amount) ? UInt64(amount) : nil
    }

    /// Writes an amount in the unit that gives the smallest whole number.
    package func text(_ amount: UInt64) -> String {
        let usual = units.prefix { $0.size != 1 }.filter { amount.isMultiple(of: $0.size) }
        let unit = usual.max { $0.size < $1.size } ?? units.first { $0.size == 1 }
        return "\(amount / (unit?.size ?? 1))\(unit?.name ?? "")"
    }
}
