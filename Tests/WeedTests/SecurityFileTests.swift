import Foundation
import TestSupport
import Testing

@testable import weed

@Suite("security.toml of the original") struct SecurityFileTests {
    /// As the original's `scaffold` writes it, shortened.
    private static let empty = """
        [cors.allowed_origins]
        values = "*"
        [jwt.signing]
        key = ""
        expires_after_seconds = 10           # seconds
        # [jwt.signing]
        # key = "commented out"
        [jwt.filer_signing]
        key = "of the filer alone"
        [grpc]
        ca = ""
        [grpc.volume]
        cert = ""
        """

    @Test func whatAsksForNothingIsNoReason() throws {
        #expect(try SecurityFile.protection(asked: SecurityFileTests.empty, "s") == [])
        #expect(try SecurityFile.protection(asked: "", "s") == [])
    }

    @Test(arguments: [
        ("[jwt.signing]\nkey = \"secret\"", ["jwt.signing.key"]),
        ("[jwt.signing.read]\r\n  key='secret' # why\r\n", ["jwt.signing.read.key"]),
        ("[jwt]\nsigning = { key = \"\"\"\nsecret\"\"\" }", ["jwt.signing.key"]),
        ("jwt.signing.key = \"a\"\n[grpc]\nca = \"/ca.crt\"", ["jwt.signing.key", "grpc.ca"]),
        ("[Jwt.Signing]\nKEY = \"secret\"", ["jwt.signing.key"]),
        ("[jwt.signing]\nkey = 31337", ["jwt.signing.key"]),
        ("[jwt.signing]\nkey = false", ["jwt.signing.key"]),
        ("[jwt.signing]\nkey = 2020-01-01", ["jwt.signing.key"]),
        ("[[HTTPS.volume]]\nkey = [\"a\"]", ["https.volume.key"]),
    ]) func whatClosesSomethingIsNamed(text: String, asked: [String]) throws {
        #expect(try SecurityFile.protection(asked: text, "s") == asked)
    }

    @Test func aFileThatCannotBeUnderstoodIsAReason() {
        let error = #expect(throws: CommandFailure.self) {
            try SecurityFile.protection(asked: "[jwt.signing]\nkey = secret", "s.toml")
        }
        #expect(
            error?.description
                == "s.toml:2: expected a value, found secret: strings must be quoted, as in "
                + "\"secret\"; the file may configure unsupported security")
        #expect(error?.exitCode == 78)
    }

    @Test(arguments: [
        ("security.yml", "GRPC:\n  ca: /ca.crt\n", true),
        ("security.json", #"{"\u006awt":{"signing":{"key":"k"}}}"#, true),
        ("security.env", "guard.white_list=10.0.0.1\n", true),
        ("security.yaml", "contact: somebody\n", false),
    ]) func otherFormatsStopTheStart(name: String, text: String, isRefused: Bool) throws {
        let directory = try TemporaryDirectory("security")
        try Data(text.utf8).write(to: URL(filePath: "\(directory.path)/\(name)"))
        let refusal = SecurityFile.refusal(in: [directory.path])?.description
        #expect(
            (refusal?.hasPrefix("\(directory.path)/\(name) may configure") == true) == isRefused)
    }

    @Test(arguments: [
        "[Guard]\nWhite_List = \"10.0.0.1,10.0.0.2\"",
        "guard.white_list = [\"10.0.0.1\", \"10.0.0.2\"]",
    ]) func theWhiteListCountsInAnySpelling(text: String) throws {
        let directory = try TemporaryDirectory("security")
        try Data(text.utf8).write(to: URL(filePath: directory.path + "/security.toml"))
        #expect(try SecurityFile.whiteList(in: [directory.path]) == "10.0.0.1,10.0.0.2")
    }

    @Test func whatCannotBeReadIsNotTakenForAbsent() throws {
        let directory = try TemporaryDirectory("security")
        let (file, loop) = (directory.path + "/security.toml", directory.path + "/loop")
        try FileManager.default.createSymbolicLink(atPath: file, withDestinationPath: "unmounted")
        try FileManager.default.createSymbolicLink(atPath: loop, withDestinationPath: "loop")
        #expect(SecurityFile.refusal(in: [directory.path])?.exitCode == 78)
        #expect(SecurityFile.refusal(in: [loop])?.exitCode == 78)
        var warnings: [String] = []
        let refusal = SecurityFile.refusal(in: [loop + "/below"], warn: { warnings.append($0) })
        #expect(refusal?.description == nil)
        #expect(warnings.map { $0.hasPrefix("cannot look for security.toml in \(loop)") } == [true])
    }

    @Test func theFirstFileCounts() throws {
        let root = FileManager.default.temporaryDirectory
            .appending(path: "weed-security-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: root) }
        let places = ["absent", "first", "second"].map { root.appending(path: $0).path }
        for place in places.dropFirst() {
            try FileManager.default.createDirectory(
                atPath: place, withIntermediateDirectories: true)
        }
        #expect(SecurityFile.refusal(in: places)?.description == nil)
        let second = places[2] + "/security.toml"
        try Data("[jwt.signing]\nkey = \"x\"".utf8).write(to: URL(filePath: second))
        let refusal = try #require(SecurityFile.refusal(in: places))
        #expect(refusal.exitCode == 78)
        #expect(refusal.description.hasPrefix("\(second) configures"))
        try Data(SecurityFileTests.empty.utf8).write(
            to: URL(filePath: places[1] + "/security.toml"))
        #expect(SecurityFile.refusal(in: places)?.description == nil)
    }
}
