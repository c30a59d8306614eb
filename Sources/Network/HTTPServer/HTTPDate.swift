import Model

/// Formats and parses HTTP dates, such as `Tue, 13 May 2014 16:53:20 GMT`.
public enum HTTPDate {
    /// The length of a formatted date in bytes.
    static let length = 29
    private static var days: StaticString { "ThuFriSatSunMonTueWed" }
    private static var months: StaticString { "JanFebMarAprMayJunJulAugSepOctNovDec" }

    /// Formats a Unix time, clamped to the years 0 to 9999.
    public static func format(unixSeconds: Int64) -> String {
        let text = bytes(unixSeconds: unixSeconds)
        return String(decoding: text.indices.map { text[$0] }, as: UTF8.self)
    }

    /// Formats a Unix time without allocating, because every read needs it.
    @inline(__always)
    static func bytes(unixSeconds: Int64) -> [29 of UInt8] {
        let seconds = min(max(unixSeconds, Timestamp.range.lowerBound), Timestamp.range.upperBound)
        // Counting from the year 0, which began on a Saturday, allows the faster unsigned divisions.
        let (day, rest) = UInt64(seconds - Timestamp.range.lowerBound).quotientAndRemainder(
            dividingBy: 86_400)
        let date = CivilDate(daysSince1970: Int(day) + Int(Timestamp.range.lowerBound / 86_400))
        var text = [29 of UInt8](repeating: blank)
        @inline(__always) func put(_ names: StaticString, _ index: Int, at start: Int) {
            // In bounds: `index` numbers one of the three-letter names.
            let name = unsafe names.utf8Start + index * 3
            for offset in 0..<3 { text[start + offset] = unsafe name[offset] }
        }
        @inline(__always) func put(_ twoDigits: Int, at start: Int) {
            let value = UInt8(truncatingIfNeeded: twoDigits)
            text[start] = 0x30 + value / 10
            text[start + 1] = 0x30 + value % 10
        }
        put(days, Int((day + 2) % 7), at: 0)
        text[3] = UInt8(ascii: ",")
        put(date.day, at: 5)
        put(months, date.month - 1, at: 8)
        put(date.year / 100, at: 12)
        put(date.year % 100, at: 14)
        put(Int(rest / 3600), at: 17)
        text[19] = UInt8(ascii: ":")
        put(Int(rest / 60 % 60), at: 20)
        text[22] = UInt8(ascii: ":")
        put(Int(rest % 60), at: 23)
        put("GMT", 0, at: 26)
        return text
    }

    /// Returns the Unix time of a date (RFC 9110, section 5.6.7), or `nil` if it is invalid.
    public static func parse(_ text: String) -> Int64? {
        let bytes = Array(text.utf8)
        return parse(bytes.span)
    }

    /// Like `parse`, but also takes what mail headers allow, and some clients send: a
    /// day of one digit, and `UTC` or an offset such as `+0100` in place of `GMT`.
    package static func parseLeniently(_ text: String) -> Int64? {
        var words = text.split(separator: " ")
        guard words.count == 6, let offset = offset(ofZone: words[5]) else { return parse(text) }
        if words[1].count == 1 { words[1] = "0" + words[1] }
        words[5] = "GMT"
        return parse(words.joined(separator: " ")).map { $0 - offset }
    }

    /// Returns the seconds by which a zone is ahead of UTC.
    private static func offset(ofZone zone: Substring) -> Int64? {
        if ["GMT", "UTC", "UT"].contains(zone) { return 0 }
        guard zone.count == 5, zone.first == "+" || zone.first == "-", let number = Int64(zone),
            abs(number) % 100 < 60
        else { return nil }
        return (number / 100 * 60 + number % 100) * 60
    }

    /// Returns the Unix time of a date in one of the following forms, or `nil` if it is invalid.
    ///
    /// `Tue, 13 May 2014 16:53:20 GMT`, `Tuesday, 13-May-14 16:53:20 GMT` or
    /// `Tue May 13 16:53:20 2014`.
    public static func parse(_ bytes: Span<UInt8>) -> Int64? {
        parse(bytes, now: currentUnixSeconds())
    }

    /// Parses a date, using `now` to infer the century of a two-digit year.
    static func parse(_ bytes: Span<UInt8>, now: Int64) -> Int64? {
        guard bytes.count >= 24, let weekday = index(of: bytes, at: 0, in: days) else { return nil }
        if bytes[3] == 0x2c {
            guard bytes.count == length, isGMT(bytes), holds(bytes, blank, at: [4, 7, 11, 16]),
                let year = number(bytes, 12..<16)
            else { return nil }
            return seconds(bytes, weekday, year: year, month: 8, day: 5..<7, time: 17)
        }
        if bytes[3] == blank {
            guard bytes.count == 24, holds(bytes, blank, at: [7, 10, 19]),
                let year = number(bytes, 20..<24)
            else { return nil }
            let day = bytes[8] == blank ? 9..<10 : 8..<10
            return seconds(bytes, weekday, year: year, month: 4, day: day, time: 11)
        }
        let comma = longDays[weekday].utf8CodeUnitCount
        guard bytes.count == comma + 24, isGMT(bytes), bytes[comma] == 0x2c,
            matches(bytes, 0..<comma, longDays[weekday]),
            holds(bytes, 0x2d, at: [comma + 4, comma + 8]),
            holds(bytes, blank, at: [comma + 1, comma + 11]),
            let digits = number(bytes, comma + 9..<comma + 11)
        else { return nil }
        // A year more than 50 years in the future belongs to the previous century.
        let thisYear = CivilDate(daysSince1970: Int(floorDivide(now, 86_400).quotient)).year
        let year = thisYear - thisYear % 100 + digits
        return seconds(
            bytes, weekday, year: year > thisYear + 50 ? year - 100 : year, month: comma + 5,
            day: comma + 2..<comma + 4, time: comma + 12)
    }

    private static let longDays: [StaticString] = [
        "thursday", "friday", "saturday", "sunday", "monday", "tuesday", "wednesday",
    ]

    private static func holds(
        _ bytes: borrowing Span<UInt8>, _ byte: UInt8, at places: [Int]
    ) -> Bool {
        for place in places where bytes[place] != byte { return false }
        return true
    }

    private static func isGMT(_ bytes: borrowing Span<UInt8>) -> Bool {
        let end = bytes.count
        return bytes[end - 4] == blank && bytes[end - 3] == 0x47 && bytes[end - 2] == 0x4d
            && bytes[end - 1] == 0x54
    }

    /// Returns the Unix time of the fields at the byte offsets `month`, `day` and `time`.
    ///
    /// The result is `nil` if the date does not exist or does not fall on `weekday`.
    private static func seconds(
        _ bytes: borrowing Span<UInt8>, _ weekday: Int, year: Int, month: Int, day: Range<Int>,
        time: Int
    ) -> Int64? {
        guard let month = index(of: bytes, at: month, in: months), let day = number(bytes, day),
            holds(bytes, 0x3a, at: [time + 2, time + 5]),
            let hour = number(bytes, time..<time + 2),
            let minute = number(bytes, time + 3..<time + 5),
            let second = number(bytes, time + 6..<time + 8),
            hour < 24, minute < 60, second <= 60
        else { return nil }
        let date = CivilDate(year: year, month: month + 1, day: day)
        let dayNumber = Int64(date.daysSince1970)
        guard date.exists, floorDivide(dayNumber, 7).rest == weekday else { return nil }
        return dayNumber * 86_400 + Int64(hour * 3600 + minute * 60 + second)
    }

    private static func floorDivide(_ value: Int64, _ by: Int64) -> (quotient: Int64, rest: Int64) {
        let (quotient, rest) = value.quotientAndRemainder(dividingBy: by)
        return rest < 0 ? (quotient - 1, rest + by) : (quotient, rest)
    }

    private static func index(
        of bytes: borrowing Span<UInt8>, at start: Int, in names: StaticString
    ) -> Int? {
        for index in 0..<names.utf8CodeUnitCount / 3 {
            let first = index * 3
            // In bounds: the loop ends with the last three-letter name.
            if unsafe bytes[start] == names.utf8Start[first]
                && bytes[start + 1] == names.utf8Start[first + 1]
                && bytes[start + 2] == names.utf8Start[first + 2]
            {
                return index
            }
        }
        return nil
    }

    private static func number(_ bytes: borrowing Span<UInt8>, _ range: Range<Int>) -> Int? {
        var number = 0
        for index in range {
            guard case 0x30...0x39 = bytes[index] else { return nil }
            number = number * 10 + Int(bytes[index] - 0x30)
        }
        return number
    }
}
