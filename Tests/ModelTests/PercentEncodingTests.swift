import Model
import Testing

@Suite struct PercentEncodingTests {
    private func decode(_ text: String, mark: UInt8 = 0x25, plusIsSpace: Bool = false) -> String {
        let bytes = Array(text.utf8)
        let decoded = PercentEncoding.decode(bytes.span, mark: mark, plusIsSpace: plusIsSpace)
        return String(decoding: decoded, as: UTF8.self)
    }

    @Test(arguments: [true, false]) func everyByteSurvives(uppercase: Bool) {
        let bytes = Array(UInt8.min...UInt8.max)
        let text = PercentEncoding.encode(bytes, uppercase: uppercase) { _ in false }
        let escapes = bytes.map {
            ($0 < 16 ? "%0" : "%") + String($0, radix: 16, uppercase: uppercase)
        }
        #expect(text == escapes.joined())
        #expect(PercentEncoding.decodeStrictly(Array(text.utf8)) == bytes)
    }

    @Test func onlyASCIIStaysPlain() {
        #expect(PercentEncoding.encode("a é".utf8) { _ in true } == "a %C3%A9")
    }

    @Test func otherDialects() {
        #expect(decode("/a%2Cb+c") == "/a,b+c")
        #expect(decode("a+b%2B", plusIsSpace: true) == "a b+")
        #expect(decode("=41%41", mark: UInt8(ascii: "=")) == "A%41")
    }

    @Test(arguments: ["%", "a%4", "%zz", "%4g", "%+f", "%-0", "%%", "% 1"])
    func malformedEscapesAreKeptOrRefused(_ text: String) {
        #expect(decode("%41" + text) == "A" + text)
        #expect(PercentEncoding.decodeStrictly(Array(("%41" + text).utf8)) == nil)
    }

    @Test func hexadecimalDigits() {
        for byte in UInt8.min...UInt8.max {
            #expect(byte.hexValue == UInt8(String(Unicode.Scalar(byte)), radix: 16), "\(byte)")
        }
    }
}
