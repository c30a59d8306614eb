import Foundation
import TestSupport
import Testing

@Suite("Settings that follow from the files on the machine")
struct EffectiveSettingsTests {
    /// The values that `weed config` shows in a directory that is also the home and temporary directory.
    private func config(
        _ words: [String], in directory: TemporaryDirectory
    ) throws -> (values: [String: String], errors: String) {
        let child = try Child(
            ["-C", directory.path, Repository.weed, "config"] + words + ["-o=json"],
            program: "/usr/bin/env",
            environment: ["HOME": directory.path, "TMPDIR": directory.path])
        try #require(child.wait() == 0, "\(child.errors)")
        let object = try JSONSerialization.jsonObject(with: Data(child.output.utf8))
        let fields = try #require(object as? [String: [String: Any]])
        return (fields.compactMapValues { $0["value"] as? String }, child.errors)
    }

    private func touch(_ path: String, in directory: TemporaryDirectory) throws {
        try FileManager.default.createDirectory(
            at: URL(filePath: directory.file(path)).deletingLastPathComponent(),
            withIntermediateDirectories: true)
        try Files.write([], to: directory.file(path))
    }

    @Test func aLiteralTildeCountsOnlyWithData() throws {
        let home = try TemporaryDirectory("home")
        for path in ["~/empty/vol_dir.uuid", "~/full/1.dat", "~/state/raft/IDENTITY"] {
            try touch(path, in: home)
        }
        let (values, errors) = try config(
            ["server", "-dir=~/empty,~/full", "-mdir=~/state", "-volume.dir.idx=~/index"], in: home)
        #expect(values["dir"] == "\(home.path)/empty,~/full")
        #expect(values["master.dir"] == "~/state")
        #expect(values["volume.dir.idx"] == "\(home.path)/index")
        #expect(errors.split(separator: "\n").count == 2, "\(errors)")
    }

    @Test func oneFileServesTwoProcesses() throws {
        let home = try TemporaryDirectory("shared")
        func value(_ name: String, of command: String, _ master: String) throws -> String? {
            let text = "ip = '10.0.0.1'\ndir = ['/a', '/b']\n[master]\n\(master)\n"
            try Files.write(Array(text.utf8), to: home.file("weed.toml"))
            return try config([command, "-options=~/weed.toml"], in: home).values[name]
        }
        #expect(try value("master", of: "volume", "peers = ['a:1', 'b:2']") == "a:1,b:2")
        #expect(try value("master", of: "volume", "peers = 'none'\nport = 7") == "10.0.0.1:7")
        #expect(try value("master", of: "volume", "") == "localhost:9333")
        #expect(try value("mdir", of: "master", "") == "/a")
        #expect(try value("mdir", of: "master", "dir = '/m'") == "/m")
        try touch("raft/IDENTITY", in: home)
        #expect(try value("mdir", of: "master", "") == nil)
    }
}
