import Raft
import Testing

@testable import Program

@Suite("Command line: election times")
struct RaftFlagsTests {
    private func settings(_ flags: [String]) throws -> RaftSettings {
        try Line.read(MasterCommand.self, ["master", "-mdir=/m"] + flags).settings().1.raft
    }

    @Test(
        arguments: [
            ([], 300, 50), (["-electionTimeout=10s", "-heartbeatInterval=300ms"], 10_000, 300),
            (["-electionTimeout=1m1.5s"], 61_500, 50), (["-heartbeatInterval=1s"], 6000, 1000),
            (["-electionTimeout=900ms", "-heartbeatInterval=1s"], 900, 300),
        ] as [([String], UInt64, UInt64)])
    func theTimesToStartFrom(_ flags: [String], _ timeout: UInt64, _ heartbeat: UInt64) throws {
        let settings = try settings(flags)
        #expect(settings.electionTimeout == timeout && settings.heartbeat == heartbeat)
    }

    @Test(arguments: ["10", "s", "-1s", "0s", "2h", "1e9s", "1.2.3s"])
    func otherValuesAreRefused(_ text: String) {
        let error = #expect(throws: (any Error).self) { try settings(["-electionTimeout=\(text)"]) }
        #expect("\(String(describing: error))".contains("is not a duration from 30ms to 1h"))
    }
}
