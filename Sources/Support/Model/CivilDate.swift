/// A day of the Gregorian calendar.
///
/// The conversions are Howard Hinnant's "chrono-compatible low-level date algorithms". They count
/// years from 1 March, so that a leap day is the last of its year. An era of 400 years has 146,097
/// days, and 1 January 1970 is day 719,468 of the first era.
@usableFromInline
package struct CivilDate: Sendable, Equatable {
    @usableFromInline package let year: Int
    /// The month, from 1 to 12.
    @usableFromInline package let month: Int
    /// The day of the month, from 1.
    @usableFromInline package let day: Int

    @inlinable
    package init(year: Int, month: Int, day: Int) {
        self.year = year
        self.month = month
        self.day = day
    }

    @inlinable @inline(__always)
    package init(daysSince1970: Int) {
        let days = daysSince1970 + 719_468
        let era = (days >= 0 ? days : days - 146_096) / 146_097
        // Every read formats a date, and small unsigned numbers are divided fastest.
        let dayOfEra = UInt32(truncatingIfNeeded: days - era * 146_097)
        let leapDays = dayOfEra / 1460 - dayOfEra / 36_524 + dayOfEra / 146_096
        let yearOfEra = (dayOfEra - leapDays) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthsSinceMarch = (5 * dayOfYear + 2) / 153
        let month = monthsSinceMarch < 10 ? monthsSinceMarch + 3 : monthsSinceMarch - 9
        self.init(
            year: Int(yearOfEra) + era * 400 + (month <= 2 ? 1 : 0), month: Int(month),
            day: Int(dayOfYear - (153 * monthsSinceMarch + 2) / 5 + 1))
    }

    /// Whether the calendar has this day, unlike 30 February.
    package var exists: Bool { CivilDate(daysSince1970: daysSince1970) == self }

    /// The number of the day; a day beyond the end of its month counts into the next month.
    package var daysSince1970: Int {
        let marchYear = month <= 2 ? year - 1 : year
        let era = (marchYear >= 0 ? marchYear : marchYear - 399) / 400
        let yearOfEra = marchYear - era * 400
        let monthsSinceMarch = month > 2 ? month - 3 : month + 9
        let dayOfYear = (153 * monthsSinceMarch + 2) / 5 + day - 1
        let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
        return era * 146_097 + dayOfEra - 719_468
    }
}
