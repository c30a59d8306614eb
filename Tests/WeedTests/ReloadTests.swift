import Access
import Foundation
import Model
import Security
import Testing

@testable import Flags
@testable import weed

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

    @Test func aKeyIsRemovedOnlyOnPurpose() throws {
        func file(_ text: String) throws -> SecuritySettings {
            try SecuritySettings(text: text, path: "s.toml")
        }
        let access = try AccessSettings(
            ProcessFlags(FlagReader([])), ownAddress: "", security: file("jwt.signing.key = 'k'"))
        for text in ["", "jwt.signing.kye = 'k'", "jwt.signing = {key = '', enforce = true}"] {
            #expect(throws: SecurityError.self) { _ = try access.prepare(file(text)) }
        }
        #expect(access.control.policy.writeTokens.isRequired)
        try access.prepare(file("jwt.signing.key = ''"))()
        #expect(!access.control.policy.hasKeys)
        #expect(
            access.warnings(try file("guard.colour = 'red'"))
                == ["s.toml:1: guard.colour is not a known setting, and is ignored"])
    }

    @Test func configDirectoryIsTakenOutOfAnyCommandLine() throws {
        for line in ["-config_dir=/a master -v=1", "master --config_dir /a -v=1"] {
            let found = try SecurityFile.configDirectory(in: line.components(separatedBy: " "))
            #expect(found.directory == "/a" && found.rest == ["master", "-v=1"])
        }
        let operand = ["upload", "--", "-config_dir=/a"]
        #expect(try SecurityFile.configDirectory(in: operand).rest == operand)
    }

    @Test("masters may have any port for gRPC, which the others are told with -peers")
    func grpcPort() throws {
        let master = try Line.read(
            MasterCommand.self,
            ["master", "-port.grpc=19999", "-peers=a:9333.19999,b:9333,c:9333.19333"]
        ).settings().1
        #expect(master.ports.grpc == 19_999)
        #expect(master.unusualPeers.map(\.long) == ["a:9333.19999"])
    }
}
