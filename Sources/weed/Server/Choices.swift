internal import Flags
internal import Volume

/// When an answer to a write may leave.
enum SyncChoice: Sendable, Equatable, FlagValue, CustomStringConvertible {
    /// After the bytes are on disk.
    case always
    /// At once; the bytes are on disk within so many milliseconds.
    case interval(milliseconds: Int)
    /// At once; the system writes when it likes.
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

    /// What it means for who uploads a file.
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

/// The free space below which a directory takes nothing more, as the Go original writes it: a number
/// up to 100 is percent, anything else bytes, `10GiB`.
enum FreeSpaceChoice: Sendable, Equatable, FlagValue {
    /// A share of the disk.
    case percent(Double)
    /// A number of bytes.
    case bytes(UInt64)
    /// One for each directory, written with commas.
    case each([FreeSpaceChoice])

    /// The single values.
    var values: [FreeSpaceChoice] { if case .each(let values) = self { values } else { [self] } }

    init?(argument: String) {
        if argument.contains(",") {
            let parts = Checked.list(argument)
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
