import Foundation
import Security
import TestSupport
import Testing

extension TemporaryDirectory {
    func write(_ text: String, to name: String = "security.toml") throws {
        try Data(text.utf8).write(to: URL(filePath: file(name)))
    }
}

func sources(_ directories: String..., config: String? = nil) -> SecuritySources {
    SecuritySources(configDirectory: config, directories: directories, environment: [:]) {
        try String(contentsOfFile: $0, encoding: .utf8)
    }
}

@Suite struct SecuritySettingsTests {
    @Test(arguments: ["KEY", "READ_KEY", "ACCEPTED_KEYS"], ["${hidden}", "<hidden>", "'hidden'"])
    func aTokenKeyThatIsNotMeantIsRefused(name: String, value: String) {
        let variable = "WEED_JWT_SIGNING_\(name)"
        let sources = SecuritySources(directories: [], environment: [variable: value]) { _ in "" }
        let error = #expect(throws: SecurityError.self) { try sources.load() }
        #expect(error?.description.hasPrefix(variable) == true)
        #expect(error?.description.contains("hidden") == false)
    }

    @Test(arguments: [
        ("s.toml", "[jwt.signing]\nkey = \"31337\""),
        ("s.toml", "\u{FEFF}[Jwt.Signing]\r\n  KEY='31337' # why\r\n"),
        ("s.toml", "[jwt]\nsigning = { key = \"\"\"\n31337\"\"\" }"),
        ("s.toml", "jwt.signing.key = 31337"),
        ("s.toml", "# comment\r[jwt.signing]\rkey = 31337\r"),
        ("s.toml", "[[jwt.signing]]\nkey = [\"31337\"]"),
        ("s.json", #"{"\u006aWT": {"signing": {"key": 31337, "other": null}}}"#),
        ("s.json", #"{"jwt.signing": [{"key": "31337"}]}"#),
    ]) func everySpellingCounts(path: String, text: String) throws {
        let settings = try SecuritySettings(text: text, path: path)
        #expect(settings["jwt.signing.KEY"] == "31337")
        #expect(!"\(settings) \(String(reflecting: settings))".contains("31337"))
    }

    @Test func variablesOverrideUnlessEmpty() throws {
        let settings = try SecuritySettings(
            text: "[grpc]\nca = 'file'\nmaster.cert = 'file'\nmaster.key = ''", path: "s.toml",
            environment: ["WEED_GRPC_CA": "variable", "WEED_GRPC_MASTER_CERT": ""])
        #expect(settings["grpc.ca"] == "variable" && settings["grpc.master.cert"] == "file")
        #expect(settings.source(of: "grpc.ca") == "WEED_GRPC_CA")
        #expect(settings.source(of: "grpc.master.cert") == "s.toml:3")
        #expect(settings["grpc.master.key"] == nil && settings.mentions("grpc.master.key"))
    }

    @Test func valuesHaveTypes() throws {
        let settings = try SecuritySettings(
            text: "a = 'x, y,'\nb = ['x,y', '']\nc = 'yes'\nd = 'TRUE'\ne = '-5'", path: "s.toml")
        #expect(settings.list("a") == ["x", "y"] && settings.list("b") == ["x,y"])
        #expect(try settings.flag("d") == true && settings.integer("e") == -5)
        #expect(throws: SecurityError("s.toml:3: c must be true or false")) {
            try settings.flag("c")
        }
        #expect(throws: SecurityError.self) { try settings.integer("c") }
    }

    @Test(arguments: [
        "[a]\nkey = hunter2", "[a]\nkey = \"x\" hunter2", "[a]\nhunter2", "[a]\nkey = \"hunter2",
        "[a]\nkey = “hunter2”", "Key = 'x'\nkey = 'hunter2'", "[a]\nkey = 'hunter2\u{FFFD}'",
    ]) func anErrorNamesTheLineAndQuotesNoValue(text: String) throws {
        let error = try #require(throws: SecurityError.self) {
            try SecuritySettings(text: text, path: "s.toml")
        }
        #expect(error.description.hasPrefix("s.toml:2: ") && !error.description.contains("hunter"))
    }

    @Test func invalidJSONIsAnError() {
        #expect(throws: SecurityError("s.json is not a valid JSON object")) {
            try SecuritySettings(text: "{\"jwt\":\n hunter2}", path: "s.json")
        }
    }

    @Test func theFirstFileCounts() throws {
        let first = try TemporaryDirectory()
        let second = try TemporaryDirectory()
        let both = sources(first.file("absent"), first.path, second.path)
        #expect(try both.load().path == nil)
        try second.write("grpc.ca = 'second'")
        try first.write(#"{"contact": "somebody"}"#, to: "security.json")
        try first.write("contact: somebody", to: "security.yaml")
        #expect(try both.load()["grpc.ca"] == "second")
        try first.write("")
        #expect(try both.load()["grpc.ca"] == nil)
        #expect(try sources(first.path, config: second.path).load()["grpc.ca"] == "second")
        try first.write(#"{"grpc": {"ca": "json"}}"#, to: "security.json")
        #expect(try both.load()["grpc.ca"] == "json")
        try first.write("GRPC:\n  ca: /ca.crt\n", to: "security.yaml")
        #expect(throws: SecurityError.self) { try both.load() }
    }

    @Test func whatCannotBeReadIsNotTakenForAbsent() throws {
        let directory = try TemporaryDirectory()
        let file = directory.file("security.toml")
        let loop = directory.file("loop")
        try FileManager.default.createSymbolicLink(atPath: file, withDestinationPath: "unmounted")
        try FileManager.default.createSymbolicLink(atPath: loop, withDestinationPath: "loop")
        for broken in [sources(directory.path), sources(loop), sources(config: file + ".d")] {
            #expect(throws: SecurityError.self) { try broken.load() }
        }
        var warnings: [String] = []
        #expect(try sources(loop + "/below").load { warnings.append($0) }.path == nil)
        #expect(warnings.map { $0.hasPrefix("cannot look for security.toml in \(loop)") } == [true])
    }

    @Test func aConfigDirectoryWithoutTheFileIsReported() throws {
        let directory = try TemporaryDirectory()
        var warnings: [String] = []
        _ = try sources(directory.path).load { warnings.append($0) }
        #expect(warnings.isEmpty)
        _ = try sources(config: directory.path).load { warnings.append($0) }
        #expect(warnings.map { $0.contains(directory.path) } == [true])
    }
}
