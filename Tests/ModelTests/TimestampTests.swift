import Glibc
import Model
import Testing

@Suite struct TimestampTests {
    private static let layout = "YYYY-MM-DDThh:mm:ss"

    @Test func timesAreWritten() {
        let time = Timestamp(seconds: 1_767_435_072, nanoseconds: 50_000_001)
        #expect(time.utcText == "2026-01-03T10:11:12Z")
        #expect(time.utcDay == "2026-01-03")
        #expect(time.basicText == "20260103T101112Z")
        #expect(time.utcText("ss.fff") == "12.050")
        #expect(time.utcText("ss.fffffffff") == "12.050000001")
        #expect(Timestamp(seconds: 0).utcDay == "1970-01-01")
        #expect(Timestamp(seconds: 951_782_400).utcDay == "2000-02-29")
        #expect(Timestamp(seconds: -1).utcText == "1969-12-31T23:59:59Z")
        #expect(Timestamp(seconds: UInt64.max).utcText == "9999-12-31T23:59:59Z")
        #expect(Timestamp(seconds: Int64.min).utcText == "0000-01-01T00:00:00Z")
    }

    /// The last times are those of the year 36812, which a needle can store.
    @Test func localTimesAgreeWithTheCLibrary() {
        for var second in Array(stride(from: 0, to: 1 << 32, by: 9_999_991)) + [1 << 40 - 1] {
            var parts = unsafe tm()
            unsafe localtime_r(&second, &parts)
            var bytes = [UInt8](repeating: 0, count: 32)
            let count = unsafe strftime(&bytes, bytes.count, "%Y-%m-%dT%H:%M:%S", &parts)
            let text = String(decoding: bytes[..<count], as: UTF8.self)
            #expect(Timestamp(seconds: second).localText(Self.layout) == text)
            guard second < 1 << 32 else { continue }
            #expect(Timestamp(local: text, layout: Self.layout)?.localText(Self.layout) == text)
        }
    }

    @Test func everyTimeComesBack() {
        let layout = "YYYY-MM-DDThh:mm:ss.fffffffffZ"
        let range = Timestamp.range
        for second in stride(from: range.lowerBound, through: range.upperBound, by: 999_999_937) {
            let time = Timestamp(seconds: second, nanoseconds: 1200)
            #expect(Timestamp(utc: time.utcText(layout), layout: layout) == time)
            #expect(Timestamp(basic: time.basicText)?.seconds == second)
            #expect(Timestamp(iso8601: time.utcText(layout))?.seconds == second)
            #expect(Timestamp(parsing: time.utcText)?.seconds == second)
        }
    }

    @Test(arguments: [
        ("2026-02-30T24:60:60", "2026-03-03T01:01:00Z"),
        ("2026-00-00T00:00:00", "2025-11-30T00:00:00Z"),
        ("2026-27-01T00:00:00", "2028-03-01T00:00:00Z"),
        ("2026-01-01T24:00:00", "2026-01-02T00:00:00Z"),
    ])
    func aFieldBeyondItsRangeCarriesOrIsRefused(text: String, carried: String) {
        #expect(Timestamp(utc: text, layout: Self.layout)?.utcText == carried)
        #expect(Timestamp(local: text, layout: Self.layout) == nil)
        #expect(Timestamp(parsing: text) == nil)
    }

    @Test(arguments: [
        "", "20261301T000000Z", "20260101 000000Z", "2026010xT000000Z", "20260101T000000",
    ])
    func aMalformedTimeIsRefused(text: String) { #expect(Timestamp(basic: text) == nil) }

    @Test(arguments: [
        "2026-01-03", "2026-01-03 00:00", "2026-01-03t00:00:00.5z", "2026-01-03 01:30 +0130",
        "2026-01-02T19:00:00-05", "2026-01-03 UTC", "2026-01-02T23:59:60Z",
    ])
    func timesThatPeopleWriteAreRead(text: String) {
        #expect(Timestamp(parsing: text)?.utcText == "2026-01-03T00:00:00Z")
    }
}
