import Model
import MasterClient
import PeerCalls
import RPC
import Locks
import Testing
import ReplicaControl
import WireMessages

@Suite(.timeLimit(.minutes(2))) struct ForeignMasterTests {
    @Test("A leader is not believed to be of the cluster of the master that named it")
    func wrongLeader() async throws {
        let pair = try await HeartbeatPair(topologyID: "mine")
        pair.master.react(.respond(.with { $0.topologyID = "theirs" }))
        pair.client.update(report([]))
        await until { pair.client.problem.contains("named it as its leader") }
        #expect(pair.client.membership == nil && pair.client.memory.topologyID.isEmpty)
        await pair.end()
    }

    @Test("Configured masters of another cluster are reported")
    func refusedMasters() async throws {
        let found = Mutex<ForeignMaster?>(nil)
        let memory = ClusterMemory(masters: ["127.0.0.1:1"], topologyID: "mine")
        let pair = try await HeartbeatPair(topologyID: "theirs", memory: memory) { master in
            found.withLock { $0 = master }
        }
        pair.client.update(report([]))
        await until { found.withLock { $0 } != nil }
        let expected = ForeignMaster(master: pair.address, cluster: "theirs", own: memory)
        #expect(found.withLock { $0 } == expected)
        #expect(pair.client.membership == nil)
        await pair.end()
    }

    @Test("A server joins masters that have replaced all of its own")
    func newCluster() async throws {
        let pair = try await HeartbeatPair(topologyID: "theirs", isOrphan: true) { _ in
            Issue.record("it is not refused")
        }
        let welcome = MasterPb_HeartbeatResponse.with {
            $0.topologyID = "theirs"
            $0.leader = pair.address.long
            $0.masters = [pair.address.long]
        }
        pair.master.react(.respond(.with { $0.topologyID = "theirs" }), .member(welcome))
        var hearing = Hearing(pair.master)
        pair.client.update(report([VolumeInfo(id: 1)]))
        #expect(await pair.client.joined(within: .seconds(60))?.master == pair.address)
        let first = await hearing.heartbeat()
        #expect(first.topologyID == "mine" && first.isOrphaned && first.volumes.isEmpty)
        let later = await hearing.heartbeat { !$0.volumes.isEmpty }
        #expect(later.topologyID == "theirs" && !later.isOrphaned)
        let memory = ClusterMemory(masters: [pair.address.long], topologyID: "theirs")
        #expect(pair.client.memory == memory)
        await until { pair.remembered.all.last == memory }
        await pair.end()
    }

    @Test(
        "A server follows its masters into another cluster only if it stores nothing",
        arguments: [false, true])
    func emptyServer(hasShard: Bool) async throws {
        let pair = try await HeartbeatPair(topologyID: "theirs", isOrphan: true) { _ in
            Issue.record("it is not refused")
        }
        var hearing = Hearing(pair.master)
        var empty = report([])
        empty.condition.problems = []
        let shard = ShardID(volume: 1, encoding: 1, number: 0)
        if hasShard { empty.shards[shard] = ShardStatus(shard) }
        empty.level = .current
        pair.client.update(empty)
        let first = await hearing.heartbeat()
        #expect((first.topologyID == "mine") == hasShard && first.isOrphaned == hasShard)
        #expect(first.shards.isEmpty)
        await pair.end()
    }

    @Test("A foreign cluster is told whose this server is, one it learns of later is left")
    func foreignCluster() async throws {
        let memory = ClusterMemory(topologyID: "mine")
        let asked = try await HeartbeatPair(topologyID: "theirs", memory: memory)
        var hearing = Hearing(asked.master)
        asked.client.update(report([VolumeInfo(id: 1)]))
        let told = await hearing.heartbeat()
        #expect(told.topologyID == "mine" && told.volumes.isEmpty && told.hasNoVolumes_p)
        await until { asked.client.problem.contains("theirs") }
        #expect(asked.client.membership == nil)
        #expect(asked.client.problem.contains("theirs") && asked.client.problem.contains("mine"))
        await asked.end()

        let later = try await HeartbeatPair(memory: memory)
        later.master.react(.respond(.with { $0.topologyID = "theirs" }))
        later.client.update(report([]))
        await until { later.client.problem.contains("theirs") }
        #expect(later.client.membership == nil)
        #expect(later.client.memory == memory && later.remembered.all.isEmpty)
        await later.end()
    }

    @Test("The masters it was told of go before those of the cluster it was in")
    func toldOfTheOriginal() async throws {
        let other = try await HeartbeatPair(topologyID: "mine")
        let memory = ClusterMemory(masters: [other.address.long], topologyID: "mine")
        for _ in 0..<10 {
            let pair = try await HeartbeatPair(memory: memory)
            pair.client.update(report([]))
            #expect(await pair.client.joined(within: .seconds(60))?.master == pair.address)
            await pair.end()
        }
        await other.end()
    }
}
