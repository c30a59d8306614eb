import Testing

@testable import CommandSupport
@testable import Program

@Suite("Text for the terminal")
struct TerminalTextTests {
    @Test("what others wrote does not steer the terminal")
    func line() {
        #expect(Terminal.line("a\u{1b}[2J\r\nb\u{9b}c") == "a [2J  b c")
        #expect(Terminal.line("größer\u{7f}") == "größer ")
    }

    @Test("columns are as wide as what is in them; what servers say stays on its line")
    func table() {
        var table = TextTable("NAME", "SIZE#", "STATE")
        table.add("a", "1 bytes", "good")
        table.add("longer", "12.5 GB", "")
        table.add("b\nc", "", "two\twords")
        #expect(
            table.text == """
                NAME       SIZE  STATE
                a       1 bytes  good
                longer  12.5 GB
                b c              two words
                """)
    }
}
