import Testing

@testable import Flags

@Suite("Settings as people write them")
struct SpellingTests {
    private struct Serve: Runnable {
        static let command = Command("serve", "Serves.", Serve.init)
        let dir: String?
        let whiteList: String
        let port: Int
        let isOpen: Bool
        let mode: Sample.Serve.Mode
        let rest: [String]

        init(_ flags: FlagReader) {
            dir = flags.path("dir", isList: true, "Directories.")
            whiteList = flags.value("whiteList", default: "", "Writers.")
            port = flags.value("main.port", default: 80, "The port.")
            isOpen = flags.isOn("open", "Let everybody in.")
            mode = flags.value("mode", default: .fast, "How to work.")
            flags.ignored("index", "there is one kind")
            rest = flags.arguments("rest", isRequired: false, "More.")
        }

        func run() {}
    }

    private func read(
        _ words: [String] = [], file: String? = nil, named name: String = "f",
        _ variables: [String: String] = [:], stores: [String] = []
    ) throws -> (serve: Serve, notes: [String]) {
        let sources = FlagSources(
            variable: { variables[$0] }, text: { _ in file ?? "" },
            names: { Array(variables.keys) },
            home: { ["": "/people/me", "you": "/people/you"][$0] },
            holdsStore: { stores.contains($0) })
        let words = words + (file == nil ? [] : ["-options=\(name)"])
        guard case .run(let task, let notes) = try Serve.command.read(words, sources: sources)
        else { throw UsageError("it is help") }
        return (try #require(task as? Serve), notes)
    }

    private func refusal(_ file: String, named name: String = "f") -> String {
        do {
            return "accepted: \(try read(file: file, named: name))"
        } catch {
            return "\(error)"
        }
    }

    @Test(
        "quotes, comments, letter case and white space leave the value clean",
        arguments: [
            #"dir="/a b""#, "dir = '/a b'  # data", "dir=/a b # data, mostly", "dir=/a b\t; data",
            "dir=/a b // data", "DIR=/a b", "dir\t/a b", "dir\u{A0}=\u{A0}/a b\u{A0}",
            "-dir=/a b \\",
            "; note\r\ndir=/a b\r\n", "# note\rdir=/a b\r", "\n\u{FEFF}dir=/a b\u{200B}\n\u{1A}",
            "dir = ['/a b']", "dir = '/a b'\n[main]\nport = 80",
        ])
    func clean(file: String) throws {
        let (serve, notes) = try read(file: file)
        #expect(serve.dir == "/a b")
        #expect(notes == [])
    }

    @Test("a comment sign inside a word or inside quotes is text")
    func signs() throws {
        #expect(try read(file: "dir=/a#b;c//d").serve.dir == "/a#b;c//d")
        #expect(try read(file: #"dir="/a # b""#).serve.dir == "/a # b")
    }

    @Test(
        "what is ambiguous is named",
        arguments: [
            ("dir=/disk #1", "f:1: -dir: #1 is a comment"),
            ("dir=/a -open=true", "write one setting per line"),
            ("--dir=/a", "f:1: --dir is read as a setting"),
            ("--open", "f:1: --open is a comment here"),
            ("open=false\nOpen=true", "f:2: Open is already set on line 1"),
            ("[main]\ndir=/a", "f:1: [main] has no effect"),
            ("dir=~nobody/a", "there is no user nobody"),
        ])
    func warnings(file: String, text: String) throws {
        let (serve, notes) = try read(file: file)
        #expect(notes.count == 1 && notes[0].contains(text), "\(notes)")
        #expect(!serve.isOpen)
    }

    @Test("two dashes set a flag, but never override a plain line")
    func dashes() throws {
        #expect(try read(file: "--whiteList=::1").serve.whiteList == "::1")
        #expect(try read(file: "--dir=/old\ndir=/new").serve.dir == "/new")
    }

    @Test(
        "what cannot be read is refused with its cause",
        arguments: [
            ("f", "dir=\"/a", "is not closed"), ("f", #"dir="/a","/b""#, "after the closing quote"),
            ("f", "dir=“/a”", "typographic quotes"), ("f.toml", "dir=“/a”", "typographic quotes"),
            ("f", "dir=['/a']\nmode=slow", "is a TOML list"), ("f", "d\0i\0r\0", "not a text file"),
            ("f", "dir=/caf\u{FFFD}", "not valid UTF-8"), ("f.toml", "dir='/\u{FFFD}'", "UTF-8"),
            ("f", "mode=slow.", "provide one of 'slow'"), ("f.toml", "```toml", "found ```toml"),
            ("f", "dir=$HOME/a", "variables are not expanded"),
            ("f.toml", "dir\u{A0}= '/a'", "invisible character U+00A0"),
            ("f.toml", "dir = '/a'\nDIR = '/b'", "f.toml:2: DIR is already set on line 1"),
            ("f.TOML", "dri = '/a'", "did you mean -dir?"), ("f.toml.new", "dir=/a", "quoted"),
        ])
    func refusals(name: String, file: String, text: String) {
        #expect(refusal(file, named: name).contains(text))
    }

    @Test("TOML in any letter case, with any line ends, keeps leading zeros")
    func toml() throws {
        for end in ["\n", "\r\n", "\r"] {
            let file = ["# note", "WhiteList = 010", "[MAIN]", "Port = 7"].joined(separator: end)
            let serve = try read(file: file, named: "f.toml").serve
            #expect((serve.whiteList, serve.port) == ("010", 7))
        }
        let nested = try TOML("[[a]]\n[a.b]\nc = 1\n[[a]]\n[a.b]\nc = 2\n[[a.d]]\ne = 3", path: "f")
        #expect(nested.entries.map(\.name) == ["a[0].b.c", "a[1].b.c", "a[1].d[0].e"])
    }

    @Test("a switch takes true or false from the next word, and nothing else")
    func switches() throws {
        #expect(try read(["-open", "true"]).serve.isOpen)
        #expect(try !read(["-open", "False"]).serve.isOpen)
        #expect(try read(["-open", "0"]).serve.rest == ["0"])
        #expect(try read(["-open", "--", "false"]).serve.rest == ["false"])
        for (line, isOpen) in [
            ("open # yes", true), ("open=Yes", true), ("open=off", false), ("open ''", false),
            ("open= # unset", false), ("open=\"\"", false),
        ] { #expect(try read(file: line).serve.isOpen == isOpen, "\(line)") }
    }

    @Test("names and choices on the command line have any letter case")
    func letterCase() throws {
        let serve = try read(["-whitelist=::1", "-MODE", "Slow"]).serve
        #expect(serve.whiteList == "::1" && serve.mode == .slow)
        let flags = FlagReader(["-mode=SLOW", "-open=Yes"])
        _ = Serve(flags)
        #expect(flags.settings().suffix(2).map(\.value) == ["true", "slow"])
    }

    @Test("variables lose the quotes and line ends of an environment file")
    func variables() throws {
        let serve = try read([], ["WEED_DIR": "\"~/a\"\r", "WEED_MAIN_PORT": "7 # http"]).serve
        #expect(serve.dir == "/people/me/a" && serve.port == 7)
    }

    @Test("the address of a Kubernetes service is no setting")
    func serviceLinks() throws {
        let links = ["WEED_MAIN_PORT": "tcp://10.0.0.1:80", "WEED_DNS_PORT": "udp://10.0.0.2:53"]
        let (serve, notes) = try read(file: "main.port=7", links)
        #expect(serve.port == 7 && notes.isEmpty)
    }

    @Test("~ is a home directory, in every item of a list")
    func home() throws {
        #expect(try read(["-dir=~, ~you/a,/b/~"]).serve.dir == "/people/me,/people/you/a,/b/~")
        #expect(try read(["-dir='~/a'"]).serve.dir == "/people/me/a")
    }

    @Test(
        "a store at the literal spelling stays in use, with a warning",
        arguments: ["~/a", "\"/a\"", "/a # data", "$HOME/a", "/caf\u{FFFD}", "“/a”"])
    func literal(path: String) throws {
        let (serve, notes) = try read(file: "dir=\(path)", stores: [path])
        #expect(serve.dir == path)
        #expect(notes.count == 1 && notes[0].contains("already holds a store"), "\(notes)")
    }

    @Test(arguments: [
        "$DATA", "${DATA}/weed", "/srv/$(NAME)", "<data-dir>", "/a,{{ .Values.dir }}",
    ])
    func aPathThatNobodyHasFilledInIsRefused(path: String) throws {
        let error = try #require(throws: UsageError.self) { try read(["-dir=\(path)"]) }
        #expect(error.description.contains("variables are not expanded"))
        #expect(try read(["-dir=/srv/a$b{1}"]).serve.dir == "/srv/a$b{1}")
    }

    @Test("each item of a list keeps its own store")
    func literalItem() throws {
        #expect(try read(["-dir=~/a,~/b"], stores: ["~/b"]).serve.dir == "/people/me/a,~/b")
    }

    @Test func aStoreThatIsCommentedOutDoesNotDisplaceTheOthers() throws {
        let file = "dir=/e # ,/d"
        #expect(throws: UsageError.self) { try read(file: file, stores: ["/e", "/d"]) }
        #expect(try read(file: file, stores: ["/e"]).serve.dir == "/e")
    }
}
