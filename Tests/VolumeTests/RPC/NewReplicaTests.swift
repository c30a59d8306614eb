import Log
import Model
import PeerCalls
import RPC
import Sockets
import Testing
import ReplicaControl
import WireMessages

@testable import Volume
@testable import VolumeAPI

@Suite("Changes that pass a new replica by", .timeLimit(.minutes(2)))
struct NewReplicaTests {
    /// Has server `target` copy volume 3 from server `source`.
    private func copy(_ cluster: CopiesFixture, from source: Int, to target: Int) async throws {
        let channels = PeerChannels(loops: .shared)
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        var servers: [RPCServer] = []
        for index in [source, target] {
            let rpc = VolumeRPCService(service: cluster[index].service, channels: channels)
            servers.append(
                try await VolumeRPC.start(
                    rpc, host: "127.0.0.1", port: 0, loops: .shared, logger: logger
                ) { [] })
        }
        let addresses = servers.map {
            PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: $0.port)
        }
        try await channels.call(addresses[1], timeout: .seconds(30)) { client in
            try await client.serverStreaming(
                Pb.volumeCopy,
                .with {
                    $0.volumeID = 3
                    $0.sourceDataNode = addresses[0].long
                }
            ) { responses in for try await _ in responses {} }
        }
        await channels.close()
        for server in servers { await server.shutdown(grace: .seconds(1)) }
    }

    /// Waits until something is so; `false` when that takes too long.
    private func comes(_ condition: () throws -> Bool) async rethrows -> Bool {
        for _ in 0..<1000 {
            if try condition() { return true }
            try? await Task.sleep(nanoseconds: 20_000_000)
        }
        return false
    }

    @Test("What changed before all knew of a new copy reaches it")
    func reaches() async throws {
        let deleted = "3,01637037d6"
        let changed = "3,02637037d6"
        let late = "3,03637037d6"
        try await CopiesFixture.run(3) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            for id in [deleted, changed, late] {
                #expect(try await cluster[1].post("/\(id)", [1]).status == 201)
            }
            try await copy(cluster, from: 0, to: 2)
            // the master has not heard of it
            #expect(try await cluster[1].send("DELETE", "/\(deleted)").status == 202)
            #expect(try await cluster[0].post("/\(changed)", [2]).status == 201)
            #expect(try cluster.stored(2, deleted) != nil)
            cluster.master.set(3, (0...2).map { cluster[$0].service.url })
            #expect(try await comes { try cluster.stored(2, deleted) == nil })
            let now = try cluster.stored(0, changed)
            #expect(try await comes { try cluster.stored(2, changed) == now })
            // the second server still goes by what it heard before
            #expect(try await cluster[1].send("DELETE", "/\(late)").status == 202)
            #expect(try await comes { try cluster.stored(2, late) == nil })
        }
    }

    @Test("A new replica gets hints for what changed until all know it, and then nothing more")
    func recordsHints() throws {
        let ids = (1...4).map { FileID(volume: 3, key: NeedleKey($0), cookie: 9) }
        let start = ContinuousClock.now
        var copied = CopiedVolumes()
        copied.change(ids[0], isLeader: true)
        copied.begin(3, to: "new:1")
        copied.change(ids[0], isLeader: true)
        copied.change(ids[1], isLeader: false)
        copied.change(FileID(volume: 4, key: 1, cookie: 9), isLeader: true)
        // an address that held it before is no replica while it copies
        #expect(copied.takeMissedChanges(["new:1"], of: 3, now: start) == .init())
        copied.end(3, to: "new:1", now: start)
        #expect(copied.takeMissedChanges(["old:1"], of: 3, now: start) == .init())
        #expect(
            copied.takeMissedChanges(["old:1", "new:1"], of: 3, now: start).files == Set(ids[0...1])
        )
        // this server tells it, others may not
        copied.change(ids[2], isLeader: true)
        copied.change(ids[3], isLeader: false)
        let settled = start + CopiedVolumes.settleTime
        #expect(copied.takeMissedChanges(["new:1"], of: 3, now: settled).files == [ids[3]])
        #expect(copied.volumes == [])

        copied.begin(3, to: "new:1")
        for key in 0...CopiedVolumes.fileLimit {
            copied.change(FileID(volume: 3, key: NeedleKey(key), cookie: 9), isLeader: true)
        }
        copied.end(3, to: "new:1", now: start)
        let finding = copied.takeMissedChanges(["new:1"], of: 3, now: start)
        #expect(finding.incomplete == ["new:1"])
        #expect(finding.files.count == CopiedVolumes.fileLimit)
        // one that never comes is not waited for
        copied.begin(3, to: "new:2")
        copied.end(3, to: "new:2", now: start)
        #expect(copied.takeMissedChanges([], of: 3, now: start + CopiedVolumes.waitTime) == .init())
        #expect(copied.volumes == [])
    }
}
