import Flags
import Model

/// A length of time as a flag value, such as `90s` or `24h`; a bare number is in seconds.
struct Period: FlagValue, Sendable {
    static let advice = "Write a time such as 90s, 10m, 24h or 7d."

    let seconds: UInt64

    private init(seconds: UInt64) { self.seconds = seconds }

    init?(argument: String) {
        guard let seconds = UInt32(argument).map(UInt64.init) ?? UnitScale.seconds.amount(argument)
        else { return nil }
        self.seconds = seconds
    }

    init(_ flags: FlagReader, _ name: String, default seconds: UInt64, _ help: String) {
        flags.advise(on: name, Period.advice)
        self = flags.value(name, default: Period(seconds: seconds), help)
    }

    var argument: String { UnitScale.seconds.text(seconds) }
}

/// A length of time that needs its unit, because someone who writes `2` means hours or days.
struct PeriodWithUnit: FlagValue, Sendable {
    private let period: Period

    init?(argument: String) {
        guard (UInt32(argument) ?? 0) == 0, let period = Period(argument: argument) else {
            return nil
        }
        self.period = period
    }

    var seconds: UInt64 { period.seconds }
    var argument: String { period.argument }
}
