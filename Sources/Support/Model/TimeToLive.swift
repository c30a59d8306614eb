/// How long a file lives: a count below 256 and a unit, as the superblock and needles store it.
public struct TimeToLive: Sendable, Hashable {
    /// The unit of a time to live; raw values are those on disk.
    public enum Unit: UInt8, Sendable, CaseIterable {
        /// No time to live.
        case none = 0
        /// 60 seconds.
        case minute = 1
        /// 60 minutes.
        case hour = 2
        /// 24 hours.
        case day = 3
        /// 7 days.
        case week = 4
        /// 30 days.
        case month = 5
        /// 365 days.
        case year = 6

        /// Minutes in one unit.
        public var minutes: UInt64 {
            switch self {
            case .none: 0
            case .minute: 1
            case .hour: 60
            case .day: 1440
            case .week: 10080
            case .month: 43200
            case .year: 525600
            }
        }

        /// The letter that stands for the unit.
        public var letter: String {
            switch self {
            case .none: ""
            case .minute: "m"
            case .hour: "h"
            case .day: "d"
            case .week: "w"
            case .month: "M"
            case .year: "y"
            }
        }
    }

    /// The number of units, or 0 for no TTL.
    public let count: UInt8
    /// The unit.
    public let unit: Unit

    /// No TTL: files never expire.
    public static let none = TimeToLive(stored: 0, 0)

    /// Decodes the two stored bytes; an unknown unit or a zero count means no TTL.
    public init(stored count: UInt8, _ unit: UInt8) {
        let known = Unit(rawValue: unit) ?? .none
        self.count = known == .none ? 0 : count
        self.unit = count == 0 ? .none : known
    }

    /// Parses a TTL such as `3m`, `90d`, `12` (minutes) or "" (none).
    ///
    /// The result uses the largest unit that represents the value exactly with a count below 256.
    /// If there is none, the value is rounded up in the smallest unit that fits.
    ///
    /// SeaweedFS rounds down and treats an unknown unit as no TTL. This parser rejects unknown
    /// units and values above ``longest``, and never lets a file expire early.
    public init(parsing text: String) throws(TimeToLiveError) {
        guard let last = text.unicodeScalars.last else {
            self = .none
            return
        }
        var digits = text
        var unit = Unit.minute
        if !("0"..."9").contains(last) {
            digits.unicodeScalars.removeLast()
            guard let named = Unit.allCases.first(where: { $0.letter == String(last) }) else {
                throw digits.isEmpty || Int(digits) == nil ? .count(text) : .unit(text)
            }
            unit = named
        }
        guard let count = UInt64(digits), count <= 1 << 32 else { throw .count(digits) }
        let minutes = count * unit.minutes
        guard minutes <= TimeToLive.longest.seconds / 60 else { throw .tooLong(text) }
        self = TimeToLive(minutes: minutes)
    }

    /// The maximum TTL, 255 years.
    public static let longest = TimeToLive(stored: 255, Unit.year.rawValue)

    /// Creates a TTL from minutes, rounded as in ``init(parsing:)`` and capped at ``longest``.
    public init(minutes: UInt64) {
        guard minutes > 0 else {
            self = .none
            return
        }
        let descending: [Unit] = [.year, .month, .week, .day, .hour, .minute]
        for unit in descending where minutes % unit.minutes == 0 && minutes / unit.minutes < 256 {
            self.init(stored: UInt8(minutes / unit.minutes), unit.rawValue)
            return
        }
        let ascending: [Unit] = [.minute, .hour, .day, .week, .month, .year]
        for unit in ascending where (minutes - 1) / unit.minutes < 255 {
            self.init(stored: UInt8((minutes - 1) / unit.minutes + 1), unit.rawValue)
            return
        }
        self = .longest
    }

    /// Decodes ``number``.
    package init(number: UInt32) {
        self.init(stored: UInt8(truncatingIfNeeded: number >> 8), UInt8(truncatingIfNeeded: number))
    }

    /// The two stored bytes as one number, for messages.
    package var number: UInt32 { UInt32(count) << 8 | UInt32(unit.rawValue) }

    /// Whether files never expire.
    public var isNone: Bool { count == 0 }

    /// The length in seconds; 0 for none.
    public var seconds: UInt64 { UInt64(count) * unit.minutes * 60 }
}

extension TimeToLive: CustomStringConvertible {
    /// The text form, `3m`; empty for none.
    public var description: String { isNone ? "" : "\(count)\(unit.letter)" }
}

/// An error from parsing a TTL.
public enum TimeToLiveError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The count is not a number.
    case count(String)
    /// The unit is none of m h d w M y.
    case unit(String)
    /// Longer than ``TimeToLive/longest``.
    case tooLong(String)

    /// The error message sent to clients.
    public var description: String {
        switch self {
        case .count(let text): "strconv.Atoi: parsing \"\(text)\": invalid syntax"
        case .unit(let text):
            "unknown unit in ttl \"\(text)\": use m, h, d, w, M or y, as in 3m or 90d"
        case .tooLong(let text):
            "ttl \"\(text)\" is longer than 255 years: omit it for files that never expire"
        }
    }
}
