import Glibc

/// A point in time, and its forms as text.
///
/// In a *layout* such as `YYYY-MM-DDThh:mm:ss.fff`, each of the letters `YMDhmsf` stands for a digit of
/// the year, month, day, hour, minute, second or its fraction. Other characters stand for themselves.
@usableFromInline
package struct Timestamp: Sendable, Equatable {
    /// The Unix seconds of the years 0 to 9999, to which a text in UTC is clamped.
    @inlinable package static var range: ClosedRange<Int64> { -62_167_219_200...253_402_300_799 }

    /// The seconds since 1970.
    package let seconds: Int64
    package let nanoseconds: Int

    package init(seconds: some BinaryInteger, nanoseconds: Int = 0) {
        self.seconds = Int64(clamping: seconds)
        self.nanoseconds = nanoseconds
    }

    // MARK: Writing

    /// The time as `2026-01-31T14:05:00Z`.
    package var utcText: String { utcText("YYYY-MM-DDThh:mm:ssZ") }
    /// The day as `2026-01-31`.
    package var utcDay: String { utcText("YYYY-MM-DD") }
    /// The time as `20260131T140500Z`.
    package var basicText: String { utcText("YYYYMMDDThhmmssZ") }

    package func utcText(_ layout: String) -> String {
        let clamped = min(max(seconds, Self.range.lowerBound), Self.range.upperBound)
        return Fields(seconds: Int(clamped), nanoseconds).text(layout)
    }

    /// Returns the time in this machine's zone.
    package func localText(_ layout: String) -> String {
        Fields(seconds: Int(seconds) + localZone.offset, nanoseconds).text(layout)
    }

    /// The name of this machine's zone at this time, and its seconds east of UTC.
    package var localZone: (name: String, offset: Int) {
        var second = Int(seconds)
        var parts = unsafe tm()
        unsafe localtime_r(&second, &parts)
        return unsafe (parts.tm_zone.map { unsafe String(cString: $0) } ?? "", parts.tm_gmtoff)
    }

    /// The offset of this machine's zone at this time as `+01:00`, or `nil` if it has none.
    package var localOffsetText: String? {
        let offset = localZone.offset
        guard offset != 0 else { return nil }
        return Fields(seconds: abs(offset), 0).text(offset < 0 ? "-hh:mm" : "+hh:mm")
    }

    // MARK: Reading

    /// Reads a time in UTC; a field beyond its range counts into the next larger one.
    package init?(utc text: String, layout: String) {
        guard let fields = Fields(text, layout: layout) else { return nil }
        self.init(seconds: fields.seconds, nanoseconds: fields.nanosecond)
    }

    /// Reads a time such as `20260131T140500Z`, of which only the month must be in its range.
    package init?(basic text: String) {
        // Every signed request has such a time, and a layout would take twice as long.
        let bytes = text.utf8.span
        guard bytes.count == 16, bytes[8] == UInt8(ascii: "T"), bytes[15] == UInt8(ascii: "Z")
        else { return nil }
        var number = 0
        for index in 0..<15 where index != 8 {
            guard (0x30...0x39).contains(bytes[index]) else { return nil }
            number = number * 10 + Int(bytes[index] - 0x30)
        }
        let (day, clock) = number.quotientAndRemainder(dividingBy: 1_000_000)
        let fields = Fields(
            year: day / 10_000, month: day / 100 % 100, day: day % 100, hour: clock / 10_000,
            minute: clock / 100 % 100, second: clock % 100)
        guard (1...12).contains(fields.month) else { return nil }
        self.init(seconds: fields.seconds)
    }

    /// Reads a time such as `2026-01-31T14:05:00.000Z` to the second, with or without its separators.
    package init?(iso8601 text: String) {
        guard text.hasSuffix("Z") else { return nil }
        self.init(basic: text.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z")
    }

    /// Reads a valid time in this machine's zone.
    package init?(local text: String, layout: String) {
        guard let fields = Fields(text, layout: layout), fields.exists, fields.second < 60
        else { return nil }
        var parts = unsafe tm()
        var second = fields.seconds
        unsafe gmtime_r(&second, &parts)
        // This lets the C library find out whether daylight saving time applies.
        unsafe parts.tm_isdst = -1
        self.init(seconds: unsafe mktime(&parts))
    }

    /// Reads a valid date with an optional time and zone to the second; without a zone, it is in UTC.
    package init?(parsing text: some StringProtocol) {
        let form =
            /(\d{4})-(\d\d)-(\d\d)(?:[t ](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?)? ?(?:z|utc|([+-])(\d\d):?(\d\d)?)?/
        guard let match = try? form.asciiOnlyDigits().wholeMatch(in: text.lowercased())
        else { return nil }
        func number(_ digits: Substring?) -> Int { digits.flatMap { Int($0) } ?? 0 }
        let fields = Fields(
            year: number(match.1), month: number(match.2), day: number(match.3),
            hour: number(match.4), minute: number(match.5), second: number(match.6))
        guard fields.exists, number(match.8) < 24 else { return nil }
        let offset = (match.7 == "-" ? -60 : 60) * (number(match.8) * 60 + number(match.9))
        self.init(seconds: fields.seconds - offset)
    }
}

/// What a calendar and a clock show.
private struct Fields {
    var year = 0
    var month = 0
    var day = 0
    var hour = 0
    var minute = 0
    var second = 0
    var nanosecond = 0

    /// Whether each field is in its range; a minute may have a leap second.
    var exists: Bool {
        CivilDate(year: year, month: month, day: day).exists && hour < 24 && minute < 60
            && second <= 60
    }

    /// The Unix second at which clocks in UTC show these fields.
    var seconds: Int {
        // `CivilDate` takes the month 0 for the December before, but knows no month after 12.
        let date = CivilDate(year: year + month / 12, month: month % 12, day: day)
        return date.daysSince1970 * 86_400 + hour * 3600 + minute * 60 + second
    }

    func text(_ layout: String) -> String {
        var rest = layout.utf8[...]
        var text: [UInt8] = []
        while let letter = rest.first {
            let run = rest.prefix { $0 == letter }
            rest = rest[run.endIndex...]
            guard let value = self[letter] else {
                text += run
                continue
            }
            let isFraction = letter == UInt8(ascii: "f")
            let digits = String(value).utf8
            let padding = max(0, (isFraction ? 9 : run.count) - digits.count)
            let padded = [UInt8](repeating: UInt8(ascii: "0"), count: padding) + digits
            text += padded.prefix(isFraction ? run.count : padded.count)
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// The field for which a letter of a layout stands.
    private subscript(letter: UInt8) -> Int? {
        get {
            switch Unicode.Scalar(letter) {
            case "Y": year
            case "M": month
            case "D": day
            case "h": hour
            case "m": minute
            case "s": second
            case "f": nanosecond
            default: nil
            }
        }
        set {
            guard let newValue else { return }
            switch Unicode.Scalar(letter) {
            case "Y": year = newValue
            case "M": month = newValue
            case "D": day = newValue
            case "h": hour = newValue
            case "m": minute = newValue
            case "s": second = newValue
            default: nanosecond = newValue
            }
        }
    }
}

extension Fields {
    init(seconds: Int, _ nanosecond: Int) {
        let clock = (seconds % 86_400 + 86_400) % 86_400
        let date = CivilDate(daysSince1970: (seconds - clock) / 86_400)
        self.init(
            year: date.year, month: date.month, day: date.day, hour: clock / 3600,
            minute: clock / 60 % 60, second: clock % 60, nanosecond: nanosecond)
    }

    /// Reads a text that fits the layout, in which a fraction must have nine digits.
    init?(_ text: String, layout: String) {
        self.init()
        let bytes = text.utf8.span
        let letters = layout.utf8.span
        guard bytes.count == letters.count else { return nil }
        for index in bytes.indices {
            if let value = self[letters[index]] {
                guard (0x30...0x39).contains(bytes[index]) else { return nil }
                self[letters[index]] = value * 10 + Int(bytes[index] - 0x30)
            } else if bytes[index] != letters[index] {
                return nil
            }
        }
    }
}
