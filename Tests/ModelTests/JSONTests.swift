import Model
import Testing

@Suite struct JSONTests {
    private func parse(_ text: String, depthLimit: Int = 32, keepsUnreadable: Bool = false)
        throws(JSON.Invalid) -> JSON
    {
        try JSON(Array(text.utf8), depthLimit: depthLimit, keepsUnreadable: keepsUnreadable)
    }

    @Test func fieldsKeepTheirOrderRepetitionsAndPlaces() throws {
        let json = try parse(#" {"b": [1, "é"], "a": null, "b": true,} "#)
        let fields = try #require(json.fields)
        #expect(fields.map(\.name) == ["b", "a", "b"])
        #expect(fields.map(\.start) == [2, 18, 29])
        #expect(fields.map(\.value.range) == [7..<16, 23..<27, 34..<38])
        #expect(json.range == 1..<40)
        #expect(try json.members?["b"] == parse(#"[1.0,"\u00e9",]"#))
    }

    @Test(
        arguments: [
            ("-0", .integer(0)), ("1e2", .integer(100)), ("9223372036854775807", .integer(.max)),
            ("-9223372036854775809", .number(-0x1p63)), ("0.5", .number(0.5)),
            ("false", .flag(false)),
            (#""\"\\\/\b\f\n\r\t\u00E9\ud83d\ude00!""#, .text("\"\\/\u{8}\u{C}\n\r\té😀!")),
        ] as [(String, JSON.Value)])
    func scalarsAreDecoded(text: String, value: JSON.Value) throws {
        #expect(try parse(text).content == value)
    }

    @Test(arguments: [
        "007", "1.", "-", "-.5", "1.2.3", "1e999", #""C:\path""#, #""\ud83d""#, #""\u+123""#,
        "\"a\nb\"", #"{"\x": 1}"#,
    ])
    func aMalformedValueIsAFaultOrUnreadable(value: String) throws {
        let text = "[\n\(value), 1]"
        let fault = #expect(throws: JSON.Invalid.self) { try parse(text) }
        #expect(fault?.line == 2)
        let items = try parse(text, keepsUnreadable: true).items
        #expect(items?.map(\.content) == [.unreadable, .integer(1)])
    }

    @Test(arguments: [
        ("", 1), ("[1,\r\n2\r\n3]", 3), ("[\n,]", 2), ("[1,,]", 1), ("{\n\"a\" 1}", 2),
        ("{a: 1}", 1),
        ("[\n\"a]\n\n", 2), ("[1}\n", 1), ("{}\n{}", 2), ("[\n[]\n", 3), ("[\ntru]", 2),
        ("\"\\", 1),
    ])
    func aFaultHasItsLine(text: String, line: Int) {
        for keeps in [false, true] {
            let fault = #expect(throws: JSON.Invalid.self) {
                try parse(text, keepsUnreadable: keeps)
            }
            #expect(fault?.line == line)
        }
    }

    @Test func depthIsLimited() throws {
        #expect(try parse("[[]]", depthLimit: 2).items?.count == 1)
        #expect(throws: JSON.Invalid.self) { try parse("[[1]]", depthLimit: 2) }
        let cut = try parse("[[[[1]]], 2]", depthLimit: 1, keepsUnreadable: true)
        #expect(cut.items?.map(\.range) == [1..<8, 10..<11])
        let deep = String(repeating: "[", count: 100_000) + String(repeating: "]", count: 100_000)
        #expect(throws: JSON.Invalid.self) { try parse(deep, keepsUnreadable: true) }
    }

    @Test(arguments: ["", "\u{FEFF}"], [false, true])
    func everyUnicodeFormIsRead(mark: String, isLittleEndian: Bool) throws {
        let text = mark + "{\"Ā😀\":\r\n1}"
        let forms = [
            1: text.utf8.map { UInt32($0) }, 2: text.utf16.map { UInt32($0) },
            4: text.unicodeScalars.map(\.value),
        ]
        for (width, units) in forms {
            let order = isLittleEndian ? Array(0..<width) : (0..<width).reversed()
            let bytes = units.flatMap { unit in order.map { UInt8(unit >> (8 * $0) & 0xFF) } }
            #expect(try JSON(bytes).members?["Ā😀"]?.content == .integer(1))
            #expect(UnicodeForm(of: bytes).encoded(text.utf8) == bytes)
        }
    }

    @Test func textsAreQuoted() {
        #expect(JSON.quoted("\"\\\n\u{7F}é") == #""\"\\\u000a\u007fé""#)
        #expect(JSON.quoted("aé😀", inASCII: true) == #""a\u00e9\ud83d\ude00""#)
    }
}
