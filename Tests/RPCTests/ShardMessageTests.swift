import MasterClient
import Model
import PeerCalls
import ReplicaControl
import Testing
import WireMessages

@testable import RPC

@Suite(.timeLimit(.minutes(2))) struct ShardMessageTests {
    static let encoding = Encoding(id: .max, ratio: .standard, startedAt: 5)

    private func shard(_ volume: VolumeID) -> ShardStatus {
        var shard = ShardStatus(ShardID(volume: volume, encoding: .max, number: 13))
        shard.collection = "cold"
        shard.diskID = 2
        shard.ratio = .standard
        shard.size = 3
        shard.checksum = 4
        shard.nonce = 5
        shard.isScrubOverdue = true
        return shard
    }

    @Test("Every operation arrives as it was sent, and one with unknown values is refused")
    func operations() throws {
        let name = VolumeName(collection: "cold", id: 3)
        let encoding = Self.encoding
        let places = [ShardLocation(number: 4, server: PeerAddress(host: "::1", port: 80))]
        var operations = [ShardWrite.Source.replica(9), .shards(places)].map {
            ShardOperation.write(
                ShardWrite(
                    volume: name, diskType: "ssd", encoding: encoding, source: $0, targets: places))
        }
        operations += [
            .verify(shard(3).id), .remove(shard(3).id, nonce: 8), .freeze(name, as: 6),
            .locate(shard(0).id), .findObjects(3, encoding, 9, patienceSeconds: 30),
            .describeUpload(3, encoding, 9),
            .extract(
                ShardExtraction(
                    volume: name, diskType: "ssd", encoding: encoding, sources: places,
                    acceptsLoss: true)),
        ]
        for sent in operations {
            #expect(
                try ShardOperation(.init(serializedBytes: sent.message.serializedBytes())) == sent)
        }
        let changes: [(inout VolumeServerPb_ShardOperation) -> Void] = [
            { $0.action = 9 }, { $0.encoding = [] }, { $0.collection = "a/b" },
            { $0.targets[0].number = 32 }, { $0.targets[0].address = "" },
        ]
        for change in changes {
            var message = operations[0].message
            change(&message)
            #expect(throws: StepError.self) { try ShardOperation(message) }
        }
    }

    @Test("Heartbeats carry only the shards that changed, and the checksum of all")
    func heartbeats() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster")
        pair.master.react(
            .member(
                .with {
                    $0.topologyID = "cluster"
                    $0.acceptsDeltas = true
                }))
        var hearing = Hearing(pair.master)
        var current = report([])
        current.level = .current
        for shard in [1, 2, 252].map(shard) { current.shards[shard.id] = shard }
        pair.client.update(current)
        let full = await hearing.heartbeat()
        #expect(full.level == .current && full.shardStatuses == current.shards.all)
        await until { pair.client.membership != nil }

        var damaged = shard(1)
        damaged.isDamaged = true
        damaged.ratio = nil
        current.shards[damaged.id] = damaged
        current.shards[shard(2).id] = nil
        pair.client.update(current)
        let delta = await hearing.heartbeat { !$0.shards.isEmpty }
        #expect(delta.shardStatuses == [damaged] && delta.removedShardIDs == [shard(2).id])
        #expect(delta.replicaDigest == damaged.digest &+ shard(252).digest)
        await pair.end()
    }
}
