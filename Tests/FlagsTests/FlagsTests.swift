import Testing

@testable import Flags

@Suite("Command lines")
struct FlagsTests {
    private func run<Task: Runnable>(_ type: Task.Type, _ line: String) throws -> Task {
        let words = line.split(separator: " ").map(String.init)
        guard case .run(let task, _) = try Sample.program.read(words) else {
            throw UsageError("it is help")
        }
        return try #require(task as? Task)
    }

    private func message(_ line: String) -> String? {
        let words = line.split(separator: " ").map(String.init)
        do {
            _ = try Sample.program.read(words)
            return nil
        } catch {
            return "\(error)"
        }
    }

    @Test("without flags the defaults count")
    func defaults() throws {
        let serve = try run(Sample.Serve.self, "serve")
        #expect(serve.dir == nil)
        #expect((serve.port, serve.otherPort, serve.isOpen) == (80, 81, false))
        #expect((serve.mode, serve.share) == (.fast, 0.5))
    }

    @Test(
        "one dash or two, a value behind = or a blank",
        arguments: [
            "serve -main.port=7 -dir=a=b -open -mode=slow -share=1",
            "serve --main.port=7 --dir=a=b --open=true --mode slow --share 1",
            "serve -p 7 -dir a=b -open=T -mode slow -share 1e0",
            "serve -p=7 -open -dir a=b -mode=fast -mode=slow -share=1",
            "-p=7 serve -dir a=b -open=1 -mode=slow -share=1",
            "-p 7 -open -dir=a=b serve -mode=slow -share=1",
        ])
    func forms(line: String) throws {
        let serve = try run(Sample.Serve.self, line)
        #expect((serve.dir, serve.port, serve.isOpen) == ("a=b", 7, true))
        #expect((serve.mode, serve.share) == (.slow, 1))
    }

    @Test("a switch takes no word behind it")
    func switches() throws {
        let look = try run(Sample.Look.All.self, "look all -loud a -")
        #expect(look.isLoud)
        #expect(look.names == ["a", "-"])
        #expect(try !run(Sample.Look.All.self, "look all a -loud=false").isLoud)
    }

    @Test("behind -- nothing is a flag")
    func end() throws {
        let look = try run(Sample.Look.All.self, "look all -loud=false -- -loud -- -h")
        #expect(!look.isLoud)
        #expect(look.names == ["-loud", "--", "-h"])
        #expect(message("look one -volume -- 3 a") == "Missing value for '-volume <volume>'")
    }

    @Test("arguments go in order")
    func arguments() throws {
        let one = try run(Sample.Look.One.self, "look one a -volume=3 b")
        #expect((one.volume, one.name, one.other) == (3, "a", "b"))
        #expect(try run(Sample.Look.One.self, "look -volume 3 one a").other == nil)
    }

    @Test("flags of SeaweedFS are taken and told, or refused with the reason")
    func foreign() throws {
        let line = ["serve", "-resume", "-index", "x", "-filer=false", "-p=7", "-index=y"]
        guard case .run(let task, let notes) = try Sample.program.read(line) else {
            Issue.record("it does not run")
            return
        }
        #expect((task as? Sample.Serve)?.port == 7)
        #expect(
            notes == [
                "-resume has no effect: it always resumes",
                "-index has no effect: there is one kind",
                "-index has no effect: there is one kind",
            ])
        #expect(message("serve -filer") == "-filer is not supported: there is no filer")
        #expect(message("serve -frob -filer=x") == "-filer is not supported: there is no filer")
    }

    @Test(
        "what is wrong is said, with a hint",
        arguments: [
            ("serv", "unknown command \"serv\"; did you mean \"serve\"?"),
            ("mount", "unknown command \"mount\": there is no mount here"),
            ("frobnicate", "unknown command \"frobnicate\"; available commands: serve, look, help"),
            ("serve -port=1", "unknown flag -port; did you mean -main.port or -other.port?"),
            ("serve -opne", "unknown flag -opne; did you mean -open?"),
            ("serve -frobnicate x", "unknown flag -frobnicate"),
            ("serve -share=x -frobnicate", "unknown flag -frobnicate"),
            ("serve -frobnicate -h", "unknown flag -frobnicate"),
            ("serve -main.port=x", "The value 'x' is invalid for '-main.port <main.port>'"),
            ("serve -p=x", "The value 'x' is invalid for '-p <main.port>'"),
            ("serve -p=x -p=1", "The value 'x' is invalid for '-p <main.port>'"),
            ("serve -share=y -p=x", "The value 'y' is invalid for '-share <share>'"),
            ("serve -p -1", "Missing value for '-p <main.port>'"),
            ("serve -dir", "Missing value for '-dir <dir>'"),
            ("serve -open=maybe", "The value 'maybe' is invalid for '-open=<true|false>'"),
            (
                "serve -mode=quick",
                "The value 'quick' is invalid for '-mode <mode>'. Please provide one of 'slow', "
                    + "'fast' or 'careful'."
            ),
            ("serve -p=81", "the ports are the same: 81"),
            ("serve a", "Unexpected argument 'a'"),
            ("serve a b", "2 unexpected arguments: 'a', 'b'"),
            ("serve -7", "Unknown option '-7'"),
            ("look some", "unknown command \"some\"; available commands: one, all"),
            ("look -x=1", "unknown flag -x"),
            ("look one a", "Missing expected argument '-volume <volume>'"),
            ("look one -volume=3", "Missing expected argument '<name>'"),
            ("look one -volume=3 a b c", "Unexpected argument 'c'"),
            ("look one -volume=-3 a", "The value '-3' is invalid for '-volume <volume>'"),
            ("look all", "Missing expected argument '<names> ...'"),
        ])
    func wrong(line: String, expected: String) {
        #expect(message(line) == expected)
    }

    @Test("a command that does something can have others below it, which are named right behind it")
    func both() throws {
        let program = Command(
            "blob", "Keeps blobs.",
            commands: [
                Command(
                    "serve", "Start a server.", commands: [Sample.Look.One.command],
                    Sample.Serve.init)
            ])
        func task(_ line: String) throws -> (any Runnable)? {
            let words = line.split(separator: " ").map(String.init)
            guard case .run(let task, _) = try program.read(words) else { return nil }
            return task
        }
        #expect(try task("serve one -volume=3 x") is Sample.Look.One)
        #expect(try task("serve") is Sample.Serve)
        #expect((try task("serve -dir one") as? Sample.Serve)?.dir == "one")
        #expect(throws: UsageError.self) { try task("serve -open one") }
        #expect(
            program.usage(["serve", "one", "-x"])
                == "usage: blob serve one [flags]      (`blob help serve one` lists them)")
        #expect(
            program.usage(["serve", "-x", "one"])
                == "usage: blob serve [flags]      (`blob help serve` lists them)")
        guard case .manual(let text) = try program.read(["help", "serve"]) else {
            Issue.record("no manual")
            return
        }
        #expect(text.contains("USAGE: blob serve ["))
        #expect(text.contains("SUBCOMMANDS:\n  one "))
    }

    @Test("how to go on fits the command")
    func usage() {
        #expect(
            Sample.program.usage(["-x", "serve", "-y"])
                == "usage: blob serve [flags]      (`blob help serve` lists them)")
        #expect(
            Sample.program.usage(["look"])
                == "usage: blob look one|all [flags]      (`blob help look` lists them)")
        let general = "usage: blob <command> [flags]      (`blob help` lists the commands)"
        #expect(Sample.program.usage(["x"]) == general)
        #expect(Sample.program.usage([]) == general)
    }

    @Test("help and -h print the manual, and a missing command is an error with the same text")
    func help() throws {
        for line in ["help serve", "help serve -p", "serve -h", "serve -help", "serve -p=3 --help"]
        {
            let words = line.split(separator: " ").map(String.init)
            guard case .manual(let text) = try Sample.program.read(words, columns: 60) else {
                Issue.record("\(line) is no manual")
                continue
            }
            #expect(text == Self.serveHelp, "\(line)")
        }
        guard case .help(let summary) = try Sample.program.read([]) else {
            throw UsageError("no help")
        }
        #expect(summary.hasPrefix("OVERVIEW: Keeps blobs.\n\nFlags are written -name=value.\n"))
        #expect(summary.hasSuffix("\n\n  See 'blob help <subcommand>' for detailed help."))
        for line in [["-h"], ["--help", "serve"]] {
            guard case .manual(summary) = try Sample.program.read(line) else {
                Issue.record("\(line) is no manual")
                continue
            }
        }
    }

    static let serveHelp = """
        OVERVIEW: Start a server.

        blob serve -dir=./data

        It stops when asked.

        USAGE: blob serve [-dir <dir>] [-main.port <main.port>] [-other.port <other.port>] \
        [-open] [-mode <mode>] [-share <share>]

        COMMON FLAGS:
          -dir <dir>              Where blobs are.
          -main.port, -p <main.port>
                                  The port. (default: 80)

        OTHER FLAGS:
          -other.port <other.port>
                                  Another port. (default: 81)
          -open                   Let everybody in. (default: false)
          -mode <mode>            How to work. (values: slow, fast,
                                  careful; default: fast)
          -share <share>          How much of the disk to take.
                                  (default: 0.5)

        OPTIONS:
          -options <options>      Read flags from a file: TOML if
                                  its name ends in .toml (see `weed
                                  scaffold`), otherwise one
                                  name=value per line. The
                                  environment (WEED_PORT for -port)
                                  and the command line override it.
          -h, --help              Show help information.

        SEAWEEDFS COMPATIBILITY FLAGS:
          Ignored                 -index, -resume
          Unsupported             -filer

        """

    @Test(
        "spelling distance",
        arguments: [
            ("port", "port", 0), ("port", "prot", 1), ("port", "ports", 1), ("port", "pot", 1),
            ("", "abc", 3), ("kitten", "sitting", 3),
        ])
    func distance(left: String, right: String, expected: Int) {
        #expect(Spelling.distance(left, right) == expected)
        #expect(Spelling.distance(right, left) == expected)
    }
}
