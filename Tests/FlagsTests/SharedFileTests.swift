import Testing

@testable import Flags

@Suite("One TOML file for several commands")
struct SharedFileTests {
    /// Both parts in one process.
    private struct Whole: Runnable {
        static let command = Command("whole", "Both.", Whole.init)
        let values: [String]

        init(_ flags: FlagReader) {
            values = [
                flags.value("ip", default: "-", "Where."),
                "\(flags.value("front.port", default: 1, "The front's port."))",
                flags.value("front.dir", or: "fdir", default: "-", "The front's directory."),
                "\(flags.value("back.port", default: 2, "The back's port."))",
                "\(flags.isOn("open", "Let everybody in."))",
            ]
        }
        func run() {}
    }

    private struct Front: Runnable {
        static let command = Command("front", "One.", Front.init)
        let values: [String]

        init(_ flags: FlagReader) {
            flags.table("front", ["fdir": "dir"])
            values = [
                flags.value("ip", default: "-", "Where."),
                "\(flags.value("port", default: 1, "The port."))",
                flags.value("fdir", default: "-", "The directory."),
                "\(flags.isOn("open", "Let everybody in."))",
            ]
        }
        func run() {}
    }

    private struct Back: Runnable {
        static let command = Command("back", "The other.", Back.init)
        let values: [String]

        init(_ flags: FlagReader) {
            flags.table("back")
            values = [
                flags.value("ip", default: "-", "Where."),
                "\(flags.value("port", default: 2, "The port."))",
                flags.value("front", default: "-", "Whom to \"join\"."),
            ]
        }
        func run() {}
    }

    private static let all = [Whole.command, Front.command, Back.command]

    private func read(_ name: String, _ file: String) throws -> (values: [String], notes: [String])
    {
        let program = Command("p", "Runs.", commands: SharedFileTests.all)
        let sources = FlagSources(
            variable: { _ in nil }, text: { _ in file }, shared: SharedFileTests.all)
        guard
            case .run(let task, let notes) = try program.read(
                [name, "-options=f.toml"], sources: sources)
        else { throw UsageError("it is help") }
        let values = (task as? Whole)?.values ?? (task as? Front)?.values ?? (task as? Back)?.values
        return (try #require(values), notes)
    }

    private func message(_ name: String, _ file: String) -> String {
        do {
            return "\(try read(name, file))"
        } catch {
            return "\(error)"
        }
    }

    private let file = """
        ip = "::1"
        open = true
        [front]
        port = 10
        dir = ["/a", "/b"]
        [back]
        port = 20
        front = "f:10"
        """

    @Test("each command takes what is for it")
    func each() throws {
        let whole = try read("whole", file)
        #expect(whole.values == ["::1", "10", "/a,/b", "20", "true"])
        #expect(
            whole.notes == [
                "f.toml:8: -front has no effect: it applies only to a standalone `back` process"
            ])
        #expect(try read("front", file) == (["::1", "10", "/a,/b", "true"], []))
        #expect(try read("back", file) == (["::1", "20", "f:10"], []))
    }

    @Test("a command's own table goes before what is for all; without tables a file serves one")
    func order() throws {
        #expect(try read("back", "ip = 'a'\n[back]\nip = 'b'").values[0] == "b")
        #expect(try read("back", "port = 7\nfront = 'x'").values == ["-", "7", "x"])
    }

    @Test("what nobody understands is an error with the place and the nearest name")
    func wrong() {
        for name in ["whole", "front", "back"] {
            #expect(
                message(name, "[front]\nprot = 1")
                    == "f.toml:2: unknown flag -front.prot; did you mean -front.port?")
            #expect(
                message(name, "\n\nipp = 1") == "f.toml:3: unknown flag -ipp; did you mean -ip?")
            #expect(message(name, "options = 'g'") == "f.toml:1: unknown flag -options")
        }
        #expect(
            message("whole", "port = 1")
                == "f.toml:1: unknown flag -port; did you mean -front.port or -back.port?")
        #expect(
            message("whole", "[back]\nip = '::1'")
                == "f.toml:2: -ip applies to the whole process: move it above the first table")
        #expect(
            message("front", "[front]\nport = 'x'")
                == "f.toml:2: The value 'x' is invalid for '-front.port <port>'")
        #expect(
            message("front", "ip = ['a,b']").hasPrefix(
                "f.toml:1: ip: list items must not contain commas"))
        #expect(message("front", "ip = 2001-01-01").hasPrefix("f.toml:1: ip: no flag takes a date"))
        #expect(message("front", "ip").hasPrefix("f.toml:1: expected \"=\""))
    }

    @Test("settings tell where each value is from")
    func settings() throws {
        let sources = FlagSources(
            variable: { ["WEED_OPEN": "true"][$0] }, text: { _ in file },
            shared: SharedFileTests.all)
        let flags = FlagReader(["-fdir=/c", "-options=f.toml"], sources)
        _ = Front(flags)
        let settings = flags.settings().map { "\($0.name)=\($0.value ?? "?") \($0.source)" }
        #expect(
            settings == [
                "ip=::1 f.toml:1", "port=10 f.toml:4", "fdir=/c command line",
                "open=true WEED_OPEN",
            ])
        // what is asked later is no part of the file
        #expect(flags.value("port.x", default: 3, "") == 3)
        #expect(flags.fileNames.contains("port.x") == false)
    }

    @Test("a sample has every flag, and is right when its remarks are taken away")
    func sample() throws {
        let text = SampleFile(
            "About.", whole: Whole.command, parts: [Front.command, Back.command]
        ).text
        #expect(
            text == """
                # About.

                # Where.
                #ip = "-"

                # Let everybody in.
                #open = false

                [front]

                # The front's port.
                #port = 1

                # The front's directory.
                #dir = "-"

                [back]

                # The back's port.
                #port = 2

                # Whom to "join".
                #front = "-"

                """)
    }
}
