import Foundation
import Testing

/// `weed raft` beside masters that run, and on what they leave behind.
@Suite("Command line: weed raft", .serialized)
struct CommandLineRaftTests {
    private func withDirectory(_ body: (String) throws -> Void) throws {
        let url = FileManager.default.temporaryDirectory
            .appending(path: "weed-raft-\(UInt64.random(in: 0 ... .max))")
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: url) }
        try body(url.path)
    }

    private func master(
        _ directory: String, _ flags: String...
    ) throws -> (process: Child, address: String) {
        let child = try Child(
            ["master", "-mdir=\(directory)", "-ip=127.0.0.1", "-port=0"] + flags)
        try child.waitUntil("the master is ready") { $0.contains("master state") }
        let url = try #require(child.address("master"))
        return (child, String(url.dropFirst("http://".count)))
    }

    /// What a command that has ended leaves.
    private typealias Ended = (code: Int32, output: String, errors: String)

    private func raft(_ arguments: String...) throws -> Ended {
        let child = try Child(["raft"] + arguments)
        let code = child.wait()
        return (code, child.output, child.errors)
    }

    private func stop(_ child: Child) {
        child.signal(SIGTERM)
        _ = child.wait()
    }

    /// The epoch a command printed.
    private func epoch(_ output: String) throws -> UInt64 {
        let rest = try #require(output.components(separatedBy: "epoch ").dropFirst().first)
        return try #require(UInt64(rest.prefix { $0.isNumber }))
    }

    @Test("adopt refuses while a master of the cluster runs; two adoptions are in two epochs")
    func adopt() throws {
        try withDirectory { base in
            let (process, address) = try master(base + "/old")
            // known once the master has a leader
            var responded: String?
            for _ in 0..<2000 where responded == nil {
                let status = try Child.curl(["http://\(address)/cluster/status"])
                let parts = status.components(separatedBy: "\"")
                responded = parts.firstIndex(of: "TopologyId").map { parts[$0 + 2] }
            }
            let id = try #require(responded)
            let memory = #"{"topologyID":"\#(id)","masters":["\#(address)"],"epoch":1}"#
            try Data(memory.utf8).write(to: URL(filePath: base + "/cluster.json"))
            func adopt(_ name: String) throws -> Ended {
                try raft(
                    "adopt", "-mdir=\(base)/\(name)", "-from=\(base)/cluster.json",
                    "-address=127.0.0.1:1")
            }
            let refused = try adopt("early")
            #expect(refused.code == 78)
            #expect(
                refused.errors.contains("\(address) is a master of this cluster and is running"))
            #expect(!FileManager.default.fileExists(atPath: base + "/early"))
            stop(process)
            let first = try adopt("new/1")
            let second = try adopt("new/2")
            #expect(first.code == 0, "\(first.errors)")
            #expect(second.code == 0, "\(second.errors)")
            let epochs = [try epoch(first.output), try epoch(second.output)]
            #expect(epochs[0] != epochs[1])
            #expect(epochs.allSatisfy { $0 >> 32 == 2 })
        }
    }

    @Test("list at a port that is no master's says so")
    func wrongPort() throws {
        try withDirectory { base in
            let volume = try Child([
                "volume", "-dir=\(base)", "-ip=127.0.0.1", "-port=0", "-port.grpc=0",
                "-mserver=127.0.0.1:1",
            ])
            try volume.waitUntil("the volume server is ready") { $0.contains("volume server") }
            let url = try #require(volume.address("volume server"))
            let list = try raft("list", "-master=\(url.dropFirst("http://".count))")
            #expect(list.code == 1)
            #expect(list.errors.contains("it responds with HTTP and is not a compatible master"))
            stop(volume)
        }
    }

    @Test("list says what a master waits for that was emptied to be filled by another")
    func joining() throws {
        try withDirectory { base in
            let (first, address) = try master(base + "/1")
            let (second, _) = try master(base + "/2", "-peers=\(address)")
            var rows: [Substring] = []
            try first.waitUntil("both are voters") { _ in
                rows = try raft("list", "-master=\(address)").output.split(separator: "\n")
                return rows.count == 2 && !rows.contains { $0.contains("learner") }
            }
            let leader = try #require(rows.first { $0.contains("leader") }).prefix(16)
            let other = try #require(rows.first { !$0.contains("leader") }).prefix(16)
            stop(second)
            stop(first)
            // whichever of the two leads: its log goes on, the other's is emptied
            let keep = "-keep=\(leader),\(other)"
            let reports = [
                try raft("recover", "-mdir=\(base)/1", keep),
                try raft("recover", "-mdir=\(base)/2", keep),
            ]
            #expect(try epoch(reports[0].output) == epoch(reports[1].output))
            let emptied = try #require(
                reports.firstIndex { $0.output.contains("this log was cleared") })
            let (waiting, place) = try master("\(base)/\(emptied + 1)")
            let list = try raft("list", "-master=\(place)")
            #expect(list.code == 1)
            #expect(list.errors.contains("\(place): waiting for "))
            stop(waiting)
        }
    }
}
