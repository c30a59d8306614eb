import CommandSupport
import Flags
import Model

/// A time as people type or paste it: a date, a time of day or both, with or without a zone.
///
/// A form that has two readings, such as `01/02/2026`, is refused.
struct TypedTime: FlagValue, Sendable {
    static let advice =
        "Write a time such as 14:30, 'yesterday 9pm', '2h ago', '2026-01-31 14:30' or 2026-01-31T13:30:00Z."

    private enum Zone: Equatable {
        /// The seconds east of UTC.
        case offset(Int)
        /// An abbreviation, which only the local zone can explain.
        case named(String)
    }

    private static let months = """
        january february march april may june july august september october november december
        """.split(separator: " ")
    private static let weekdays = "monday tuesday wednesday thursday friday saturday sunday"
        .split(separator: " ")

    let argument: String
    /// The seconds before now, for a time such as `2h ago`.
    private(set) var age: UInt64?
    private var year, month, day, daysAgo: Int?
    private var secondOfDay: Int?
    private var nanosecond: UInt64 = 0
    private var zone: Zone?

    init?(argument: String) {
        self.argument = argument
        var text = argument.lowercased()
        guard text.utf8.count <= 80, text.allSatisfy(\.isASCII) else { return nil }
        /// Removes the first match of a pattern from the text, and returns its groups.
        func take(_ pattern: String) -> [String?]? {
            guard let regex = try? Regex(pattern).wordBoundaryKind(.simple),
                let match = text.firstMatch(of: regex)
            else { return nil }
            let groups = match.output.dropFirst().map { $0.substring.map(String.init) }
            text.replaceSubrange(match.range, with: " ")
            return groups
        }
        func number(_ digits: String?) -> Int? { digits.flatMap { Int($0) } }
        let units = "(s|sec|second|m|min|minute|h|hour|d|day|w|week)s?"
        if let ago = take(#"^\s*(\d{1,9})\s*"# + units + #"\s+ago\s*$"#) {
            age = UnitScale.seconds.amount((ago[0] ?? "") + (ago[1] ?? "").prefix(1))
            guard age != nil, !argument.lowercased().contains("ms"),
                !argument.contains(/\dM\b/)
            else { return nil }
            return
        }
        if let unix = take(#"^@?(\d{10})(?:\.(\d{1,9}))?$"#), let second = number(unix[0]) {
            let date = CivilDate(daysSince1970: second / 86_400)
            year = date.year
            month = date.month
            day = date.day
            secondOfDay = second % 86_400
            nanosecond = Self.nanoseconds(unix[1])
            zone = .offset(0)
            return
        }
        if let date = take(#"\b(\d{4})[-/](\d\d?)[-/](\d\d?)(?:t|\b)"#) {
            year = number(date[0])
            month = number(date[1])
            day = number(date[2])
        }
        if let offset = take(#"(?:utc|gmt)?([-+])(\d\d?)(?::?(\d\d))?\b"#) {
            let hours = number(offset[1]) ?? 0
            let minutes = number(offset[2]) ?? 0
            guard hours <= 14, minutes < 60 else { return nil }
            zone = .offset((offset[0] == "-" ? -60 : 60) * (hours * 60 + minutes))
        }
        if let clock = take(#"\b(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?\s*([ap]m)?"#)
            ?? take(#"\b(\d\d?)()()()\s*([ap]m)"#)
        {
            var hour = number(clock[0]) ?? 0
            let minute = number(clock[1]) ?? 0
            let second = number(clock[2]) ?? 0
            guard clock[4] == nil ? hour < 24 : (1...12).contains(hour), minute < 60, second < 60
            else { return nil }
            if let half = clock[4] { hour = hour % 12 + (half == "pm" ? 12 : 0) }
            secondOfDay = hour * 3600 + minute * 60 + second
            nanosecond = Self.nanoseconds(clock[3])
        }
        let words = text.split { $0 == " " || $0 == "," }
        for word in words { guard read(word) else { return nil } }
        let hasDate = [year, month, day].contains { $0 != nil }
        let hasWeekday = words.contains { word in Self.weekdays.contains { Self.names(word, $0) } }
        guard hasDate ? month != nil && day != nil && daysAgo == nil : !hasWeekday,
            hasDate || daysAgo != nil || secondOfDay != nil
        else { return nil }
    }

    private static func nanoseconds(_ fraction: String?) -> UInt64 {
        UInt64(((fraction ?? "") + "000000000").prefix(9)) ?? 0
    }

    private static func names(_ word: Substring, _ name: Substring) -> Bool {
        word.count >= 3 && name.hasPrefix(word)
    }

    /// Takes a word that is left beside the numeric forms, unless it is unknown or repeats a field.
    private mutating func read(_ word: Substring) -> Bool {
        func set<Value>(_ field: inout Value?, _ value: Value) -> Bool {
            exchange(&field, with: value) == nil
        }
        if word == "at" || Self.weekdays.contains(where: { Self.names(word, $0) }) { return true }
        if let found = ["today", "yesterday"].firstIndex(of: word) { return set(&daysAgo, found) }
        if let found = Self.months.firstIndex(where: { Self.names(word, $0) }) {
            return set(&month, found + 1)
        }
        if word.allSatisfy(\.isNumber), let number = Int(word) {
            return word.count == 4 ? set(&year, number) : word.count <= 2 && set(&day, number)
        }
        if ["z", "utc", "gmt"].contains(word) {
            return zone == .offset(0) || set(&zone, .offset(0))
        }
        guard (3...5).contains(word.count), word.allSatisfy(\.isLetter) else { return false }
        // Go prints the zone's name after its offset.
        if case .offset = zone { return word.last == "t" }
        return set(&zone, .named(word.uppercased()))
    }

    /// Returns the time that is meant in the Unix nanosecond `now`, or throws why there is not just one.
    func moment(now: UInt64) throws(UsageError) -> Moment {
        if let age { return Moment(notAfter: now - min(now, age * 1_000_000_000)) }
        let second = Int(now / 1_000_000_000)
        var fixed: Int?
        if case .offset(let offset) = zone { fixed = offset }
        if fixed == nil { try LocalZone.check() }
        let today = (second + (fixed ?? Moment.zone(at: second).offset)) / 86_400
        var date = CivilDate(daysSince1970: today - (daysAgo ?? 0))
        if let month, let day { date = CivilDate(year: year ?? date.year, month: month, day: day) }
        guard (1971...2261).contains(date.year), date.exists
        else { throw UsageError("\(argument.debugDescription) is no valid date") }
        let local = date.daysSince1970 * 86_400 + (secondOfDay ?? 0)
        let moments = (fixed.map { [$0] } ?? localOffsets(at: local)).map {
            Moment(nanoseconds: UInt64(local - $0) * 1_000_000_000 + nanosecond)
        }
        guard moments.count != 1 else { return moments[0] }
        let problem =
            moments.isEmpty
            ? "is no time of this machine's zone: give an offset, such as +01:00, or UTC"
            : "occurs twice in this machine's zone: give \(moments[0]) or \(moments[1])"
        throw UsageError("\(argument.debugDescription) \(problem)")
    }

    /// Returns the offsets with which local clocks show a time; a change of the clocks leaves none or two.
    private func localOffsets(at local: Int) -> [Int] {
        Set([local - 86_400, local + 86_400].map { Moment.zone(at: $0).offset }).sorted(by: >)
            .filter { offset in
                let found = Moment.zone(at: local - offset)
                return found.offset == offset && (zone == nil || zone == .named(found.name))
            }
    }
}
