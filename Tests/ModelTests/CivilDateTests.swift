import Glibc
import Model
import Testing

@Suite struct CivilDateTests {
    /// The days are every one around 1970, and samples from before the year 0 to the year 36812.
    @Test func datesAgreeWithTheCLibrary() {
        let days = Array(-30_000...50_000) + Array(stride(from: -900_000, to: 12_726_000, by: 367))
        let wrong = days.filter { day in
            var time = day * 86_400
            var parts = unsafe tm()
            unsafe gmtime_r(&time, &parts)
            let date = unsafe CivilDate(
                year: Int(parts.tm_year) + 1900, month: Int(parts.tm_mon) + 1,
                day: Int(parts.tm_mday))
            return CivilDate(daysSince1970: day) != date || date.daysSince1970 != day
        }
        #expect(wrong.isEmpty)
    }
}
