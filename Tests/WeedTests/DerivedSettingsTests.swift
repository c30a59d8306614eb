import Flags
import Testing

@testable import CommandSupport
@testable import Program

@Suite("Settings that follow from the machine and from each other")
struct DerivedSettingsTests {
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
            "server", "master", "volume", "scaffold", "certs", "export", "index export", "cat",
            "raft add", "raft remove", "raft transfer", "raft readdress", "raft reset",
            "raft recover", "raft adopt", "completion bash", "completion zsh", "completion fish",
            "mirror run", "s3",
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
