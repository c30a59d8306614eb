import Cluster
import CommandSupport
import Flags
import Volume

/// The value of `-sync`, which determines when a write is acknowledged.
enum SyncChoice: Sendable, Equatable, FlagValue, CustomStringConvertible {
    /// Acknowledges a write after it is synced to disk.
    case always
    /// Acknowledges a write immediately, and syncs it within the interval.
    case interval(milliseconds: Int)
    /// Acknowledges a write immediately, and leaves writeback to the kernel.
    case none

    init?(argument: String) {
        let argument = argument.lowercased()
        switch argument {
        case "always": self = .always
        case "none": self = .none
        default:
            guard argument.hasPrefix("interval:"), let value = Int(argument.dropFirst(9)),
                (1...3_600_000).contains(value)
            else { return nil }
            self = .interval(milliseconds: value)
        }
    }

    static var choices: [String] { ["always", "interval:<ms>", "none"] }

    var description: String {
        switch self {
        case .always: "always"
        case .interval(let milliseconds): "interval:\(milliseconds)"
        case .none: "none"
        }
    }

    /// The durability guarantee, as shown in the startup report.
    var meaning: String {
        switch self {
        case .always: "acknowledged writes are on disk"
        case .interval(let milliseconds):
            "a power failure may lose the last \(milliseconds) ms of acknowledged writes"
        case .none: "a power failure may lose about the last 30 s of acknowledged writes"
        }
    }
}

extension ReadMode: FlagValue {}

extension MaintenanceEffort: FlagValue {}
extension DeletedFileReaders: FlagValue {}

/// The free space below which a directory stops accepting writes.
///
/// As in SeaweedFS, a number up to 100 is a percentage, and anything else is a size such as
/// `10GiB`.
enum FreeSpaceChoice: Sendable, Equatable, FlagValue {
    case percent(Double)
    case bytes(UInt64)
    /// A comma-separated list with one value per directory.
    case each([FreeSpaceChoice])

    /// The per-directory values, or this value alone.
    var values: [FreeSpaceChoice] { if case .each(let values) = self { values } else { [self] } }

    init?(argument: String) {
        if argument.contains(",") {
            let parts = CommaList.items(argument)
            let values = parts.compactMap(FreeSpaceChoice.init(argument:))
            guard values.count == parts.count, !values.isEmpty else { return nil }
            self = .each(values)
            return
        }
        let number = argument.prefix { $0.isNumber || $0 == "." }
        let unit = argument.dropFirst(number.count).drop { $0 == " " }.lowercased()
        guard let value = Double(number), value.isFinite, value >= 0 else { return nil }
        if unit.isEmpty || unit == "%", value <= 100 {
            self = .percent(value)
            return
        }
        let exponents: [Character: Int] = ["k": 1, "m": 2, "g": 3, "t": 4, "p": 5]
        var bytes = value
        if !["", "b"].contains(unit) {
            guard let first = unit.first, let exponent = exponents[first],
                ["", "b", "i", "ib"].contains(unit.dropFirst())
            else { return nil }
            let base: Double = unit.dropFirst().hasPrefix("i") ? 1024 : 1000
            for _ in 0..<exponent { bytes *= base }
        }
        guard let whole = UInt64(exactly: bytes.rounded()) else { return nil }
        self = .bytes(whole)
    }
}
