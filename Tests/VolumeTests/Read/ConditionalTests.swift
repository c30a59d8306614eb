import HTTPServer
import Testing

@testable import Volume

@Suite("Conditional requests")
struct ConditionalTests {
    private static func format(_ seconds: UInt64) -> String {
        HTTPDate.format(unixSeconds: Int64(seconds))
    }

    @Test(
        "times as headers write them",
        arguments: [
            (0, "Thu, 01 Jan 1970 00:00:00 GMT"), (1, "Thu, 01 Jan 1970 00:00:01 GMT"),
            (86_400, "Fri, 02 Jan 1970 00:00:00 GMT"),
            (1_400_000_000, "Tue, 13 May 2014 16:53:20 GMT"),
            (951_782_399, "Mon, 28 Feb 2000 23:59:59 GMT"),
            (951_782_400, "Tue, 29 Feb 2000 00:00:00 GMT"),
            (4_107_542_399, "Sun, 28 Feb 2100 23:59:59 GMT"),
            (4_107_542_400, "Mon, 01 Mar 2100 00:00:00 GMT"),
        ] as [(UInt64, String)])
    func dates(seconds: UInt64, text: String) {
        #expect(Self.format(seconds) == text)
        #expect(HTTPDate.parse(text) == Int64(seconds))
    }

    @Test("reading is the inverse of writing, day by day over many centuries")
    func inverse() {
        for day in stride(from: UInt64(0), to: 146_097 * 7, by: 13) {
            let seconds = day * 86_400 + day % 86_400
            #expect(HTTPDate.parse(Self.format(seconds)) == Int64(seconds))
        }
    }

    @Test(
        "other forms of time are not understood",
        arguments: [
            "", "Sunday, 06-Nov-94 08:49:37 UTC", "Sun, 06-Nov-94 08:49:37 GMT",
            "Monday, 06-Nov-94 08:49:37 GMT", "Sunday, 06-Nov-1994 08:49:37 GMT",
            "Sun Nov  6 08:49:37 94", "Sun Nov 6 08:49:37 1994", "Mon Nov  6 08:49:37 1994",
            "Sunda", "Sun,", "Sunday, 06-Nov-94 08:49:3",
            "Tue, 13 May 2014 16:53:20 UTC", "Tue, 13 May 2014 24:53:20 GMT",
            "Tue, 31 Feb 2014 16:53:20 GMT", "Tue, 00 May 2014 16:53:20 GMT",
            "Xxx, 13 May 2014 16:53:20 GMT", "Tue, 13 Foo 2014 16:53:20 GMT",
            "Tue, 13 May 2014 16:53:20 GMT ", "Tue, 1x May 2014 16:53:20 GMT",
            "Wed, 29 Feb 2100 00:00:00 GMT", "Mon, 13 May 2014 16:53:20 GMT",
        ])
    func notDates(text: String) {
        #expect(HTTPDate.parse(text) == nil)
    }

    @Test(
        "the two old forms of time are understood",
        arguments: [
            "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
            "Sun, 06 Nov 1994 08:49:37 GMT",
        ])
    func oldDates(text: String) {
        #expect(HTTPDate.parse(text) == 784_111_777)
    }

    @Test("years before 1970 are understood")
    func earlyDates() {
        #expect(HTTPDate.parse("Wed, 31 Dec 1969 23:59:59 GMT") == -1)
        #expect(HTTPDate.parse("Sat, 01 Jan 0000 00:00:00 GMT") == -62_167_219_200)
    }

    @Test(
        "entity tags match alone, in lists, weak, and as a star",
        arguments: [
            ("\"c99465aa\"", true), ("W/\"c99465aa\"", true), ("*", true), (" * ", true),
            ("\"x\", \"c99465aa\"", true), ("\"a,b\",W/\"c99465aa\" ", true),
            ("c99465aa", false), ("\"C99465AA\"", false), ("\"c99465ab\"", false), ("", false),
            ("\"c99465aa", false), ("\"\"", false), (",,", false), ("W/", false),
            ("w/\"c99465aa\"", false), ("\"x, \"c99465aa\"", false),
        ])
    func tags(list: String, matches: Bool) {
        #expect(EntityTag(0xc994_65aa).isIn(list) == matches)
        // Weak tags promise less than the same bytes.
        let isWeak = list.contains("W/\"c")
        #expect(EntityTag(0xc994_65aa).isIn(list, isStrong: true) == (matches && !isWeak))
    }

    @Test("tags keep leading zeros")
    func zeros() {
        #expect(EntityTag(0).isIn("\"00000000\"") && EntityTag(15).isIn("\"0000000f\""))
    }

    private static let date = "Tue, 13 May 2014 16:53:20 GMT"

    private static func verdict(
        _ modified: UInt64?, _ change: (inout ConditionalRequest) -> Void
    ) -> ConditionalRequest.Verdict {
        var conditions = ConditionalRequest()
        change(&conditions)
        return conditions.verdict(tag: EntityTag(0xc994_65aa), lastModified: modified)
    }

    @Test("a tag tells more than a date, which is not looked at beside one")
    func order() {
        func check(_ since: String?, _ tag: String?, _ modified: UInt64?) -> Bool {
            Self.verdict(modified) {
                $0.ifModifiedSince = since
                $0.ifNoneMatch = tag
            } == .notModified
        }
        #expect(check(Self.date, nil, 1_400_000_000))
        #expect(check(Self.date, nil, 1_399_999_999))
        #expect(!check(Self.date, nil, 1_400_000_001))
        #expect(!check(Self.date, nil, nil))
        #expect(!check(Self.date, "\"other\"", 1_400_000_000))
        #expect(check(Self.date, "\"c99465aa\"", 1_400_000_001))
        #expect(check(nil, "\"c99465aa\"", nil))
        #expect(!check("yesterday", nil, 1))
        #expect(!check(nil, nil, 1))
    }

    @Test("conditions on the file that the client means")
    func means() {
        func check(_ tag: String?, _ since: String?, _ modified: UInt64?) -> Bool {
            Self.verdict(modified) {
                $0.ifMatch = tag
                $0.ifUnmodifiedSince = since
            } == .met
        }
        #expect(check("\"x\", \"c99465aa\"", nil, nil))
        #expect(check("*", nil, nil))
        #expect(!check("W/\"c99465aa\"", nil, nil))
        #expect(!check("\"x\"", Self.date, 1))
        #expect(check("\"c99465aa\"", Self.date, 1_400_000_001))
        #expect(check(nil, Self.date, 1_400_000_000))
        #expect(!check(nil, Self.date, 1_400_000_001))
        #expect(check(nil, Self.date, nil))
        #expect(check(nil, "yesterday", 1_400_000_001))
    }

    @Test("a part belongs to a tag, or to a date whose second is over")
    func parts() {
        func check(_ text: String?, modified: UInt64? = 1_400_000_000, now: UInt64 = 1_400_000_001)
            -> Bool
        {
            var conditions = ConditionalRequest()
            conditions.ifRange = text
            return conditions.allowsRange(
                tag: EntityTag(0xc994_65aa), lastModified: modified, now: now)
        }
        #expect(check(nil) && check("\"c99465aa\"") && check(Self.date))
        #expect(check("Tuesday, 13-May-14 16:53:20 GMT"))
        #expect(!check(Self.date, now: 1_400_000_000))
        #expect(!check(Self.date, modified: 1_399_999_999))
        #expect(!check(Self.date, modified: nil))
        for other in ["W/\"c99465aa\"", "\"x\"", "*", "", "c99465aa"] { #expect(!check(other)) }
    }

    @Test(
        "which form of a packed file a client takes",
        arguments: [
            ("gzip", true, true), ("x-gzip", true, true), ("GZip ; Q=0.001", true, true),
            ("deflate, gzip;q=0.5", true, true), ("gzip;q=0", false, true),
            ("gzip;q=0.000, identity", false, true), ("gzip ; q=0", false, true),
            ("*", false, true),
            ("*;q=0", false, false), ("identity;q=0", false, false),
            ("identity;q=0, *", true, false), ("gzip, *;q=0", true, false),
            ("gzip;q=1.0, identity; q=0.5, *;q=0", true, true),
            ("gzip;q=0.1, identity;q=0.9", false, true), ("", false, true),
            ("br, zstd", false, true),
            ("gzipped", false, true), ("gzip;q=", true, true), (",,;q=0,gzip", true, true),
        ] as [(String, Bool, Bool)])
    func codings(list: String, gzip: Bool, plain: Bool) {
        let codings = AcceptedCodings(list.utf8.span)
        #expect(codings.acceptsGzip == gzip)
        #expect(codings.acceptsIdentity == plain)
    }

    @Test("noise is no date and no crash", arguments: [4, 5] as [UInt64])
    func noise(seed: UInt64) {
        var generator = ReadNoise(seed: seed)
        let date = Array("Tue, 13 May 2014 16:53:20 GMT".utf8)
        for _ in 0..<5000 {
            var bytes = date
            for _ in 0..<Int.random(in: 1...4, using: &generator) {
                bytes[Int.random(in: 0..<29, using: &generator)] = UInt8(
                    truncatingIfNeeded: generator.next())
            }
            if let seconds = HTTPDate.parse(bytes.span) {
                #expect(seconds > -62_200_000_000 && seconds < 253_402_300_800, "seed \(seed)")
            }
            let text = String(decoding: generator.bytes(upTo: 32), as: UTF8.self)
            _ = EntityTag(1).isIn(text)
            _ = AcceptedCodings(text.utf8.span)
        }
    }
}
