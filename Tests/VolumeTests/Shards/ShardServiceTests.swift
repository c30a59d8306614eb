import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Shards
import Testing
import WireMessages

@testable import Volume

@Suite(.timeLimit(.minutes(3))) struct ShardServiceTests {
    private typealias Methods = VolumeServerPb_Shards
    private let file = "3,01637037d6"

    @Test(
        "Shards are reported and shown, survive a restart, and go by token or with their collection"
    )
    func lifeCycle() async throws {
        try await ShardFixture.run { fixture in
            try await fixture.put(file, bytes: 20_000)
            let cluster = fixture.cluster
            let encoding = try await fixture.writeShards()
            let shard = try #require(cluster[1].service.makeReport().shards.all.first)
            #expect(shard.checksum == encoding.checksums[0])
            let status = try await cluster[1].send("GET", "/status").text
            #expect(status.contains(#""Shards":[{"Id":3,"Collection":"cold""#))
            #expect(
                try await cluster[1].send("GET", "/ui/index.html").text.contains(
                    Encoding.name(of: 7)))

            let verified = try await fixture.peer(1).perform(.verify(shard.id)) { _ in }.shards[0]
            let error = await #expect(throws: StepError.self) {
                try await fixture.peer(1).perform(.remove(shard.id, nonce: shard.nonce)) { _ in }
            }
            #expect(error?.kind == .stale && fixture.shardFiles(1).count == 1)
            _ = try await fixture.peer(1).perform(.remove(shard.id, nonce: verified.nonce)) { _ in }
            try await fixture.peer(2).deleteCollection("cold")
            #expect(fixture.shardFiles(1).isEmpty && fixture.shardFiles(2).isEmpty)

            try await fixture.peer(3).deleteCollection("other")
            await cluster.stop(3)
            try await cluster.restart(3)
            #expect(cluster[3].service.makeReport().shards.all.map(\.id.number) == [2])
        }
    }

    @Test("A target that refuses its shard, or is down, fails the write")
    func failingTarget() async throws {
        try await ShardFixture.run { fixture in
            try await fixture.put(file, bytes: 20_000)
            try fixture.cluster[2].service.serverState.change(to: .with { $0.maintenance = true })
            let refusal = await #expect(throws: StepError.self) { try await fixture.writeShards() }
            #expect(refusal?.description.contains("maintenance mode") == true)
            #expect(fixture.shardFiles(2).isEmpty)
            await fixture.disconnect(2)
            let failure = await #expect(throws: StepError.self) { try await fixture.writeShards() }
            #expect(failure?.kind == .unreachable)
        }
    }

    @Test("A shard that is cut short or abandoned leaves nothing behind")
    func brokenStream() async throws {
        try await ShardFixture.run { fixture in
            try await fixture.put(file, bytes: 20_000)
            let encoding = try await fixture.writeShards()
            let upload = ShardUpload(
                volume: VolumeName(collection: "cold", id: 3), diskType: "", number: 0,
                encoding: encoding, isFirst: false)
            let sink = RemoteShardSink(upload, to: fixture.peer(0).address, over: fixture.channels)
            try await fixture.cluster.until { !fixture.shardFiles(0).isEmpty }
            sink.cancel()
            try await fixture.cluster.until { fixture.shardFiles(0).isEmpty }
            let response = try await fixture.channels.stream(fixture.peer(0).address) { client in
                try await client.clientStreaming(Methods.receiveShard) { writer in
                    try await writer.write(.init(upload))
                    try await writer.write(.with { $0.encoding = encoding.bytes })
                }
            }
            #expect(response.hasErrorKind)
            try await fixture.cluster.until { fixture.shardFiles(0).isEmpty }
        }
    }

    @Test("Reads of one server share a call, in which each has its own outcome")
    func batches() async throws {
        try await ShardFixture.run { fixture in
            try await fixture.put(file, bytes: 20_000)
            let encoding = try await fixture.writeShards()
            let server = fixture.peer(1).address
            let batches = ShardReadBatch.grouping(
                [(1, 1), (0, 2), (0, 62)].map {
                    ShardFetch(
                        server: server,
                        read: ShardRead(
                            volume: 3, encoding: encoding, number: $0, firstPage: 0, pageCount: $1))
                })
            try #require(batches.map(\.positions) == [[0, 1], [2]])
            var request = batches[0].request
            let response = try await fixture.channels.call(
                server, timeout: .seconds(60), Methods.readShards, request)
            #expect(
                response.pages.map(\.count) == [0, 8200] && response.failures.map(\.index) == [0])
            request.runs[0].pageCount = 63
            #expect(throws: RPCError.self) { try request.reads() }
            request.runs[0].pageCount = 1
            request.runs[0].firstPage = .max
            #expect(throws: RPCError.self) { try request.reads() }
        }
    }

    @Test("A rebuild obeys the maintenance rate of the holders, and a client's read does not")
    func holderRate() async throws {
        try await ShardFixture.run {
            $0.store.maintenanceBytesPerSecond = 10_000_000
        } _: { fixture in
            let content = try await fixture.put(file, bytes: 20_000)
            let encoding = try await fixture.encode()
            let budget = fixture.cluster[1].service.store.maintenance
            let write = ShardWrite(
                volume: VolumeName(collection: "cold", id: 3), diskType: "", encoding: encoding,
                source: .shards([ShardLocation(number: 0, server: fixture.peer(1).address)]),
                targets: [ShardLocation(number: 0, server: fixture.peer(0).address)])
            _ = budget.charge(served: 10_000_000_000)
            let began = ContinuousClock.now
            #expect(try await fixture.cluster[0].send("GET", "/\(file)").body == content)
            #expect(ContinuousClock.now - began < .seconds(5))
            _ = try await fixture.peer(0).perform(.write(write)) { _ in }
            #expect(ContinuousClock.now - began >= .seconds(5))
        }
    }

    @Test("A caller that is not admitted reads no pages, not even on the fast path")
    func permission() async throws {
        var encoding = Encoding(id: 7, ratio: .standard, startedAt: 1)
        encoding.baseSize = 8
        encoding.blockSize = 4096
        encoding.pageSize = 4096
        encoding.checksums = Array(repeating: 0, count: 14)
        let request = VolumeServerPb_ReadShardsRequest.with { $0.encoding = encoding.bytes }
        try await VolumeRPCTests.run(whiteList: ["192.0.2.1"]) { remote in
            let status = await remote.status { try await $0.unary(Methods.readShards, request) }
            #expect(status?.code == .permissionDenied)
        }
    }

    @Test("Ten shards of 10+4 take one slot, and eleven take two")
    func slots() {
        var slots = ShardSlots()
        var table = ShardTable()
        for number in 0...10 {
            var shard = ShardStatus(ShardID(volume: 3, encoding: 7, number: number))
            shard.ratio = .standard
            shard.diskID = 1
            shard.size = 100
            table[shard.id] = shard
            let usage = slots.update(to: table)
            #expect(usage.mapValues(\.slots) == [1: number < 10 ? 1 : 2])
            #expect(usage[1]?.largestSet == UInt64(100 * (number + 1)))
        }
        #expect(slots.update(to: table).isEmpty)
        #expect(slots.update(to: ShardTable()).mapValues(\.slots) == [1: 0])
    }
}
