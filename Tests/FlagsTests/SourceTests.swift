import Testing

@testable import Flags

@Suite("Flags from the environment and from a file")
struct SourceTests {
    private func read(
        _ line: String, _ variables: [String: String] = [:], file: String? = nil
    ) throws -> (serve: Sample.Serve, notes: [String]) {
        let words = line.split(separator: " ").map(String.init)
        let sources = FlagSources(
            variable: { variables[$0] },
            text: { path in
                guard let file, path == "flags" else { throw UsageError("no such file") }
                return file
            }, names: { Array(variables.keys) })
        guard case .run(let task, let notes) = try Sample.program.read(words, sources: sources)
        else { throw UsageError("it is help") }
        return (try #require(task as? Sample.Serve), notes)
    }

    private func message(
        _ line: String, _ variables: [String: String] = [:], file: String? = nil
    ) -> String? {
        do {
            _ = try read(line, variables, file: file)
            return nil
        } catch {
            return "\(error)"
        }
    }

    @Test("the command line counts before the environment, and that before the file")
    func order() throws {
        let file = "main.port=3\nother.port=3\nshare=0.25\n"
        let serve = try read(
            "serve -p=1 -options=flags", ["WEED_MAIN_PORT": "2", "WEED_OTHER_PORT": "2"], file: file
        ).serve
        #expect((serve.port, serve.otherPort, serve.share) == (1, 2, 0.25))
    }

    @Test("the forms of a line; of several the first counts")
    func lines() throws {
        let file = """
            # a remark
            // another
            -- and one more

              -dir = /a=b
            main.port: 7
            open
            mode slow
            mode=fast
            """
        let serve = try read("serve", ["WEED_OPTIONS": "flags"], file: file).serve
        #expect((serve.dir, serve.port, serve.isOpen) == ("/a=b", 7, true))
        #expect(serve.mode == .slow)
    }

    @Test("an empty value is not given, so it turns no switch on")
    func empty() throws {
        let serve = try read("serve", ["WEED_OPEN": "", "WEED_MAIN_PORT": "", "WEED_DIR": ""]).serve
        #expect((serve.dir, serve.port, serve.isOpen) == (nil, 80, false))
        for line in ["open=", "open: ", "open =  "] {
            #expect(try !read("serve -options=flags", file: line).serve.isOpen, "\(line)")
        }
    }

    @Test("a byte order mark does not hide the first setting")
    func byteOrderMark() throws {
        #expect(try read("serve -options=flags", file: "\u{FEFF}dir=/a\n").serve.dir == "/a")
    }

    @Test("messages say where a value comes from")
    func origins() throws {
        #expect(
            message("serve", ["WEED_MAIN_PORT": "http://10.0.0.1:80"])
                == "WEED_MAIN_PORT: The value 'http://10.0.0.1:80' is invalid for '-main.port <main.port>'"
        )
        #expect(
            message("serve", ["WEED_FILER": "true"])
                == "WEED_FILER: -filer is not supported: there is no filer")
        #expect(message("serve -options=other") == "cannot read -options=other: no such file")
        let notes = try read("serve -options=flags", file: "index=x\nprot=1\nfiler=false").notes
        #expect(
            notes == [
                "flags:1: -index has no effect: there is one kind",
                "flags:2: unknown flag -prot for this command",
            ])
        #expect(
            try read("serve", ["WEED_DIR": "a", "WEED_MASTER_COPY_1": "2", "WEED_A": "b"]).notes
                == ["these environment variables have no effect: WEED_A, WEED_MASTER_COPY_1"])
    }

    @Test("help says what the flags of SeaweedFS do")
    func help() throws {
        guard case .manual(let text) = try Sample.program.read(["serve", "-h"]) else {
            throw UsageError("no help")
        }
        #expect(text.contains("\n  Ignored                 -index, -resume\n"))
        #expect(text.contains("\n  Unsupported             -filer\n"))
        #expect(!text.contains("[-index]"))
    }
}
