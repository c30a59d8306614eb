import Flags
import Foundation
import TestSupport
import Testing

@testable import weed

@Suite("Settings that follow from the machine and from each other")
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

    @Test func utf16IsReadBehindItsMark() throws {
        let units = "\u{FEFF}dir=/ü\r\n".utf16
        let little = units.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }
        let big = units.flatMap { [UInt8($0 >> 8), UInt8($0 & 255)] }
        #expect([little, big].map(SettingsText.decode) == ["dir=/ü\r\n", "dir=/ü\r\n"])
    }

    @Test func threadsFollowAffinityAndQuotas() {
        func count(_ cpus: String, _ groups: String, _ files: [String: String]) -> Int {
            let own = [
                "/proc/self/status": "Name:\tweed\nCpus_allowed_list:\t\(cpus)\n",
                "/proc/self/cgroup": groups,
            ]
            return Processors.count(online: 64) {
                own[$0] ?? files[String($0.trimmingPrefix("/sys/fs/cgroup/"))]
            }
        }
        #expect(Processors.count(online: 64) { _ in nil } == 64)
        #expect(count("0-3,8", "0::/\n", ["cpu.max": "max 100000\n"]) == 5)
        #expect(count("0-63", "0::/\n", ["cpu.max": "10000 100000\n"]) == 1)
        let nested = ["a/cpu.max": "250000 100000\n", "a/b/cpu.max": "800000 100000\n"]
        #expect(count("0-63", "0::/a/b\n", nested) == 3)
        #expect(count("7", "0::/a/b\n", nested) == 1)
        for (quota, expected) in [("200000\n", 2), ("-1\n", 64)] {
            let files = ["cpu/cpu.cfs_quota_us": quota, "cpu/cpu.cfs_period_us": "100000\n"]
            #expect(count("0-63", "3:cpuset:/x\n2:cpu,cpuacct:/docker/x\n", files) == expected)
        }
    }

    @Test func theFileSizeLimitIsOneThatARecordHolds() throws {
        let command = try Line.read(VolumeCommand.self, ["volume", "-fileSizeLimitMB=30000"])
        #expect(try command.settings().1.fileSizeLimit == 2047 << 20)
    }

    @Test func everyCommandWithAResultPrintsJSON() {
        // Servers, commands that write files of another format, and those that only confirm a change.
        let without = [
            "server", "master", "volume", "scaffold", "certs", "export", "index export",
            "raft add", "raft remove", "raft transfer", "raft readdress", "raft reset",
            "raft recover", "raft adopt",
        ]
        func check(_ command: Command, _ path: [String]) {
            for next in command.commands { check(next, path + [next.name]) }
            guard command.commands.isEmpty, !without.contains(path.joined(separator: " ")) else {
                return
            }
            #expect(Line.message(path + ["-o=none"]).contains("'json'"), "\(path)")
        }
        check(Weed.command, [])
    }
}
