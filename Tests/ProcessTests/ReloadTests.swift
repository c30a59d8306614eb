import Foundation
import Testing

/// What servers are told beside their command line, and while they run.
@Suite("Command line: other places of flags", .serialized)
struct ReloadTests {
    private static func status(_ arguments: [String]) throws -> String {
        let curl = ["-s", "-o", "/dev/null", "-w", "%{http_code}"] + arguments
        let run = try Child(curl, program: "/usr/bin/curl")
        #expect(run.wait() == 0)
        return run.output
    }

    @Test("SIGHUP reads the white list again and ends nothing")
    func reload() throws {
        let directory = FileManager.default.temporaryDirectory
            .appending(path: "weed-reload-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: directory) }
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        let file = directory.appending(path: "flags")
        func tell(_ text: String) throws { try Data(text.utf8).write(to: file) }

        try tell("whiteList=10.0.0.1")
        let server = try Child(
            Child.serverArguments(directory), environment: ["WEED_OPTIONS": file.path])
        try server.waitUntil("the server is ready") { $0.contains("try it:") }
        let master = try #require(server.address("master"))
        let submit = ["-F", "file=hello;filename=a.txt", "\(master)/submit"]
        #expect(try Self.status(submit) == "401")

        try tell("whiteList=127.0.0.1,10.0.0.1")
        server.signal(SIGHUP)
        try server.waitUntil("the list was read") {
            $0.contains("SIGHUP: security settings reloaded\n")
        }
        #expect(try Self.status(submit) == "201")

        try tell("whiteList=nonsense")
        server.signal(SIGHUP)
        try server.waitUntil("the list was refused") {
            $0.contains("not reloaded: -whiteList: \"nonsense\" is not an IP address")
        }
        #expect(try Self.status(submit) == "201")

        // an empty volume that somebody brings
        let volume = directory.appending(path: "brought_77.dat")
        try Data([3, 0, 0, 0, 0, 0, 0, 0]).write(to: volume)
        server.signal(SIGHUP)
        try server.waitUntil("the volume is served") {
            $0.contains("SIGHUP: volume brought_77 was added to \(directory.path) and is served\n")
        }
        server.signal(SIGTERM)
        #expect(server.wait() == 0)
    }

    @Test("SIGHUP reopens the access log, and admin changes are logged with their caller")
    func logs() throws {
        let directory = FileManager.default.temporaryDirectory
            .appending(path: "weed-logs-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: directory) }
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        let log = directory.appending(path: "access.log").path
        let server = try Child(Child.serverArguments(directory) + ["-accessLog=\(log)"])
        try server.waitUntil("the server is ready") { $0.contains("try it:") }
        let master = try #require(server.address("master"))
        try FileManager.default.moveItem(atPath: log, toPath: log + ".1")
        server.signal(SIGHUP)
        try server.waitUntil("the reload") { $0.contains("SIGHUP: security settings reloaded") }
        #expect(try Self.status(["-F", "file=hello", "\(master)/submit?collection=a"]) == "201")
        #expect(try Self.status(["\(master)/col/delete?collection=a&jwt=secret"]) == "204")
        try server.waitUntil("the caller is logged") {
            $0.contains("action=/col/delete caller=127.0.0.1 parameters=collection=a\n")
        }
        server.signal(SIGTERM)
        #expect(server.wait() == 0)
        let text = try String(contentsOfFile: log, encoding: .utf8)
        #expect(text.contains(#""method":"POST","path":"/submit","status":201"#))
        #expect(!text.contains("secret"))
    }

    @Test("a half-filled configuration stops the start")
    func protection() throws {
        let server = try Child(
            ["master"], environment: ["WEED_JWT_SIGNING_ACCEPTED_KEYS": "hunter2"])
        #expect(server.wait() == 78)
        #expect(server.errors.hasPrefix("weed: WEED_JWT_SIGNING_ACCEPTED_KEYS: jwt.signing.acc"))
        #expect(!server.errors.contains("hunter2"))
    }

    @Test func configShowsNoKey() throws {
        let environment = [
            "WEED_JWT_SIGNING_KEY": "hunter2", "WEED_JWT_SIGNING_ACCEPTED_KEYS": "hunter3",
        ]
        for format in ["text", "json"] {
            let config = try Child(["config", "master", "-o", format], environment: environment)
            #expect(config.wait() == 0 && config.output.contains("WEED_JWT_SIGNING_KEY"))
            #expect(!(config.output + config.errors).contains("hunter"))
        }
    }
}
