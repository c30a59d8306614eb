import Testing

@testable import Flags

@Suite("TOML")
struct TOMLTests {
    private func values(_ text: String) throws -> [String] {
        try TOML(text, path: "f").entries.map { "\($0.line) \($0.name) \($0.value)" }
    }

    private func message(_ text: String) -> String {
        do {
            return "\(try TOML(text, path: "f").entries)"
        } catch {
            return error.message
        }
    }

    @Test("everything that the format has")
    func whole() throws {
        let text = #"""
            # a remark
            bare-key_1 = "a\tb\u00e4\U0001F600\"" # another
            'quoted key' = 'C:\no'
            port = 9333
            port.grpc = 0x1F  # beside a value: flags are called so
            many = [ 1_000, -2, +3,
              4.50, 1e3, [true], # remarks inside
              { a = 1 }, ]

            [ a . "b.c" ]
            on = false
            day = 1979-05-27 07:32:00Z
            hour = 07:32:00
            inline = { x = "1", y.z = inf }
            empty = {}

            [[hosts]]
            name = """

            two "quotes" \
               one line""""
            [[hosts]]
            name = '''
            it's'''
            """#
        #expect(
            try values(text) == [
                #"2 bare-key_1 text("a\tbä😀\"")"#, #"3 quoted key text("C:\\no")"#,
                #"4 port number("9333")"#, #"5 port.grpc number("31")"#,
                #"8 many[6].a number("1")"#,
                "6 many list([\(name)number(\"1000\"), \(name)number(\"-2\"), \(name)number(\"3\"), "
                    + "\(name)number(\"4.50\"), \(name)number(\"1e3\"), \(name)list([\(name)flag(true)])])",
                "11 a.b.c.on flag(false)", #"12 a.b.c.day date("1979-05-27 07:32:00Z")"#,
                #"13 a.b.c.hour date("07:32:00")"#, #"14 a.b.c.inline.x text("1")"#,
                #"14 a.b.c.inline.y.z number("inf")"#,
                #"18 hosts[0].name text("\ntwo \"quotes\" one line\"")"#,
                #"23 hosts[1].name text("it\'s")"#,
            ])
        #expect(
            try values("\u{FEFF}a = 1\r\nb = 2\r\n") == [#"1 a number("1")"#, #"2 b number("2")"#])
        #expect(try values("") == [])
    }
    private let name = "Flags.TOML.Value."

    @Test(
        "errors name file and line, what belongs there and what is there",
        arguments: [
            ("a = 1\na = 2", "f:2: a is already set on line 1"),
            ("[t]\na = 1\n[x]\n[t]\na = 2", "f:5: t.a is already set on line 2"),
            ("a", "f:1: expected \"=\" after a, found the end of the file"),
            ("\na =\nb = 1", "f:2: expected a value, found the end of the line"),
            ("= 1", "f:1: expected a name, found = 1"),
            ("[t\na = 1", "f:1: expected \"]\" after the table name, found the end of the line"),
            ("a = 1 b = 2", "f:1: expected the end of the line, found b = 2"),
            (
                "dir = /data",
                "f:1: expected a value, found /data: strings must be quoted, as in \"/data\""
            ),
            ("a = \"x\nb = 1", "f:1: expected \" to close the string, found the end of the line"),
            ("a = '''x\n", "f:1: expected ''' to close the string, found the end of the file"),
            (
                #"a = "C:\data""#,
                #"f:1: invalid escape sequence \d: write \\ for a backslash, or use single quotes"#
            ),
            (
                #"a = "\u12""#,
                #"f:1: expected 4 hexadecimal digits after \u, found u12""#
            ),
            ("a = [1 2]", "f:1: expected \",\" or \"]\" in the list a, found 2]"),
            (
                "a = { b = 1",
                "f:1: expected \",\" or \"}\" in the table a, found the end of the file"
            ),
            (
                "a = 1__0",
                "f:1: expected a value, found 1__0: strings must be quoted, as in \"1__0\""
            ),
        ])
    func errors(_ text: String, _ expected: String) {
        #expect(message(text) == expected)
    }

    @Test("no text is too deep or too torn to be answered")
    func hostile() {
        #expect(
            message("a = " + String(repeating: "[", count: 100_000))
                == "f:1: lists or tables are nested more than 100 deep")
        let text =
            "[a]\nb = [\"\\u00e4\", { c = '''x''' }, 1979-05-27 07:32:00] # d\n[[e]]\n\"f\" = 0x1F"
        // every beginning and every missing letter ends with a list or a sentence
        for end in text.indices {
            #expect(!message(String(text[..<end])).isEmpty)
            var torn = text
            torn.remove(at: end)
            #expect(!message(torn).isEmpty)
        }
    }
}
