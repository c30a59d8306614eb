import Access
import Testing

@Suite struct CookieMaskTests {
    @Test(arguments: [
        ("3,01637037d6", "3,01xxxxxxxx"),
        ("(7,637037D6 7,0a637037d6)", "(7,xxxxxxxx 7,0axxxxxxxx)"),
        ("GET /3/01637037d6/é.jpg", "GET /3/01xxxxxxxx/é.jpg"),
        ("fid=3%2C01637037d6_2", "fid=3%2C01xxxxxxxx_2"),
        ("mismatching cookie 37037d6", "mismatching cookie xxxxxxx"),
    ])
    func everySpellingOfACookieIsHidden(text: String, masked: String) {
        #expect(CookieMask.text(text) == masked)
    }

    @Test(arguments: [
        "", "1,234,567 files", "/disk1/0123456789", "01234567-89ab-4def-8123-456789abcdef",
        "checksum 637037d6", "its cookie is not known",
    ])
    func otherTextStays(text: String) { #expect(CookieMask.text(text) == text) }

    @Test func onlyTheStringsOfJSONAreMasked() {
        let json = #"{"a\"":[3,1234567890],"b":"\\","c":"3,1234567890"}"#
        #expect(
            String(decoding: CookieMask.json(json.utf8), as: UTF8.self)
                == #"{"a\"":[3,1234567890],"b":"\\","c":"3,12xxxxxxxx"}"#)
    }
}
