import Access
import Cluster
import Model
import Pages
import PeerCalls
import RPC
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Master
@testable import MasterAPI

/// What a master does with streams of volume servers, and who may change it.
@Suite(.timeLimit(.minutes(2))) struct RPCStreamTests {
    private let rpc = RPCTests()

    /// Reports once, then says nothing; every answer goes to `heard`, which says whether more are wanted.
    private func reportOnce(
        _ server: FakeServer, _ channels: PeerChannels, _ address: PeerAddress,
        change: (inout MasterPb_Heartbeat) -> Void = { _ in },
        _ heard: @escaping @Sendable (MasterPb_HeartbeatResponse) async throws -> Bool
    ) async throws {
        let (messages, send) = AsyncStream.makeStream(of: MasterPb_Heartbeat.self)
        var first = rpc.full(server)
        change(&first)
        send.yield(first)
        try await channels.stream(address) { client in
            try await client.bidirectional(
                MasterPb_Seaweed.sendHeartbeat,
                requests: { writer in
                    for await message in messages { try await writer.write(message) }
                },
                responses: { response in
                    for try await reply in response where try await !heard(reply) {
                        send.finish()
                    }
                })
        }
    }

    @Test func serversHearOfMastersThatJoinLater() async throws {
        let cluster = MemoryCluster()
        let server = FakeServer("127.0.0.1:8081")
        try await rpc.withMaster([server], cluster: cluster) { _, channels, address in
            let responses = Mutex<[MasterPb_HeartbeatResponse]>([])
            try await reportOnce(server, channels, address) { response in
                let count = responses.withLock { responses in
                    responses.append(response)
                    return responses.count
                }
                if count == 1 { cluster.has([1: "127.0.0.1:9333", 2: "127.0.0.1:9334"]) }
                return count < 2
            }
            let heard = responses.withLock { $0 }
            #expect(heard.map(\.masters.count) == [1, 2])
            // Nothing in it sends anybody elsewhere or changes a limit.
            #expect(heard.last?.leader == "" && heard.last?.volumeSizeLimit == 1 << 20)
        }
    }

    @Test func aDigestThatDiffersIsAnsweredWithARequestForTheList() async throws {
        let server = FakeServer("127.0.0.1:8081")
        try await rpc.withMaster([server]) { _, channels, address in
            var delta = rpc.full(server)
            delta.hasNoVolumes_p = false
            delta.replicaDigest = 0
            var wrong = delta
            wrong.replicaDigest = 1
            let messages = [rpc.full(server), delta, wrong, wrong, rpc.full(server), delta, wrong]
            let responses = try await channels.stream(address) { client in
                try await client.bidirectional(
                    MasterPb_Seaweed.sendHeartbeat,
                    requests: { for message in messages { try await $0.write(message) } },
                    responses: {
                        try await $0.reduce(into: [MasterPb_HeartbeatResponse]()) { $0.append($1) }
                    })
            }
            #expect(responses.map(\.resendFullVolumeList) == [false, true, true])
            // SeaweedFS servers would send their own digest, which is not checked.
            #expect(responses.allSatisfy { $0.acceptsDeltas && !$0.volumeDigestSupported })
        }
    }

    @Test func theFirstResponseNamesTheCatalog() async throws {
        let server = FakeServer("127.0.0.1:8081")
        try await rpc.withMaster([server]) { core, channels, address in
            let authorities = Mutex<[UInt64]>([])
            try await reportOnce(server, channels, address) { response in
                authorities.withLock { $0.append(response.catalogAuthority) }
                return false
            }
            #expect(authorities.withLock { $0 } == [core.consensus.raftStatus.authority])
        }
    }

    /// The servers of levels 1 and 2 send no number, which reads as 0.
    @Test(arguments: [0, 3, 4, 5] as [UInt32])
    func aServerThatIsTooOldIsRefusedUntilItIsUpgraded(level: UInt32) async throws {
        let server = FakeServer("127.0.0.1:8081")
        server.add(VolumeInfo(id: 3))
        try await rpc.withMaster([server]) { core, channels, address in
            func report(level: UInt32) async throws {
                try await reportOnce(server, channels, address) { message in
                    message.takesDirectives = true
                    message.protocolLevel = level
                } _: { _ in
                    #expect(core.topology.server(at: server.url)?.level == .current)
                    return false
                }
            }
            func issue() -> HealthIssue? {
                HealthIssues(core: core).all(ClusterView.of(core)).first {
                    $0.title == "Volume servers of an old release cannot join"
                }
            }
            let reason =
                "127.0.0.1:8081 runs a release that is too old for this master: stop that server, "
                + "install the master's release, and start it again"
            let error = await #expect(throws: (any Error).self) { try await report(level: level) }
            #expect(error.map { "\($0)".contains(reason) } == true)
            #expect(core.topology.servers.isEmpty && core.topology.volumes[3] == nil)
            #expect(issue()?.reasons == [reason] && issue()?.effect == .attention)
            // A level that only a later release knows is accepted too.
            for level: UInt32 in [6, 7] { try await report(level: level) }
            #expect(issue() == nil)
        }
    }

    @Test func aServerThatFallsSilentIsGone() async throws {
        let server = FakeServer("127.0.0.1:8081")
        server.add(VolumeInfo(id: 3))
        try await rpc.withMaster(
            [server], change: { $0.reportTimeout = .milliseconds(300) }
        ) { core, channels, address in
            do {
                try await reportOnce(server, channels, address) { _ in
                    #expect(core.topology.volumes[3] != nil)
                    return true
                }
                Issue.record("the stream ended without a reason")
            } catch {
                #expect("\(error)".contains("no heartbeat for 0.3 seconds"))
            }
            await settled { core.topology.servers.isEmpty }
        }
    }

    private func shards(_ id: UInt32, _ bits: UInt32) -> MasterPb_VolumeEcShardInformationMessage {
        .with {
            $0.id = id
            $0.collection = "cold"
            $0.ecIndexBits = bits
            $0.shardSizes = (0..<bits.nonzeroBitCount).map { Int64(100 + $0) }
        }
    }

    @Test func shardsOfErasureCodedVolumesAreFound() async throws {
        let server = FakeServer("127.0.0.1:8081")
        try await rpc.withMaster([server]) { core, channels, address in
            let watching = try #require(core.watch(ClientIdentity(type: "client", address: "c")))
            @Sendable func holders() async throws -> [UInt32] {
                let shards = try await rpc.call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.lookupEcVolume, .with { $0.volumeID = 7 })
                }.shardIDLocations
                #expect(shards.map(\.shardID) == Array(0..<32))
                return shards.filter { !$0.locations.isEmpty }.map { shard in
                    #expect(shard.locations.map(\.url) == ["127.0.0.1:8081"])
                    return shard.shardID
                }
            }
            _ = try await rpc.connected(server, channels, address) { send in
                send.yield(.with { $0.ecShards = [shards(7, 0b1011), shards(8, 1)] })
                await settled { core.topology.unconvertedServers.count == 2 }
                #expect(try await holders() == [0, 1, 3])
                // Its id is in use.
                #expect(core.topology.acceptedVolumeID == 8)
                let found = try await rpc.call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.lookupVolume, .with { $0.volumeOrFileIds = ["7"] })
                }
                #expect(found.volumeIDLocations[0].locations.map(\.url) == ["127.0.0.1:8081"])
                send.yield(
                    .with {
                        $0.newEcShards = [shards(7, 0b10000)]
                        $0.deletedEcShards = [shards(7, 0b1), shards(8, 1)]
                    })
                await settled { core.topology.unconvertedServers.count == 1 }
                #expect(try await holders() == [1, 3, 4])
                let listed = core.topology.listing(VolumeFilter(.init())).topologyInfo
                    .dataCenterInfos[0].rackInfos[0].dataNodeInfos[0].diskInfos[""]
                #expect(listed?.ecShardInfos.map(\.shardSizes) == [[101, 102, 100]])
                #expect(listed?.freeVolumeCount == 7)
                // A report of volumes says nothing of shards.
                send.yield(rpc.full(server))
                send.yield(.with { $0.hasNoEcShards_p = true })
                await settled { core.topology.unconvertedServers.isEmpty }
            }
            core.shared.withLock { $0.watchers.leaveAll() }
            var told: [[VolumeID]] = []
            for await event in watching.rest {
                guard case .locations(let change) = event, change.areShards else { continue }
                told.append(change.added + change.removed)
            }
            #expect(told == [[7, 8], [8], [7]])
            await #expect(throws: PeerError.self) { _ = try await holders() }
        }
    }

    @Test func whoMayNotUseTheGuardedPathsMayNotChangeAnythingHereEither() async throws {
        let near = FakeServer("127.0.0.1:8081")
        let far = FakeServer("127.0.0.1:8082")
        for (id, server) in [near, far].enumerated() {
            server.add(VolumeInfo(id: VolumeID(id + 1), collection: "pics"))
        }
        try await rpc.withMaster(
            [near, far], change: { $0.restrict(to: "10.1.2.3") { $0.enforces = true } }
        ) { core, channels, address in
            @Sendable func refusal(
                _ ask: @Sendable (RPCClient) async throws -> Void
            ) async throws -> RPCError.Code? {
                try await rpc.call(channels, address) { client in
                    do {
                        try await ask(client)
                        return nil
                    } catch let error as RPCError {
                        return error.code
                    }
                }
            }
            let refusals = [
                try await refusal {
                    _ = try await $0.unary(
                        MasterPb_Seaweed.collectionDelete, .with { $0.name = "pics" })
                },
                try await refusal { _ = try await $0.unary(MasterPb_Seaweed.volumeGrow, .init()) },
                try await refusal {
                    _ = try await $0.unary(MasterPb_Seaweed.vacuumVolume, .init())
                },
                try await refusal {
                    _ = try await $0.unary(MasterPb_Seaweed.disableVacuum, .init())
                },
                try await refusal {
                    _ = try await $0.unary(MasterPb_Seaweed.enableVacuum, .init())
                },
            ]
            #expect(refusals.allSatisfy { $0 == .permissionDenied })
            // A server speaks for its own copies from where it reports; for others it does not.
            try await core.report(far.report, from: far)
            _ = try await rpc.connected(near, channels, address) { _ in
                for (port, id, expected) in [
                    (8081, 1, nil), (8082, 2, .permissionDenied),
                ] as [(UInt32, VolumeID, RPCError.Code?)] {
                    let found = try await refusal {
                        _ = try await $0.unary(
                            MasterPb_Seaweed.volumeMarkReadonly,
                            .with {
                                $0.ip = "127.0.0.1"
                                $0.port = port
                                $0.volumeID = id
                                $0.isReadonly = true
                            })
                    }
                    #expect(found == expected)
                }
                #expect(core.topology.volumes[1]?.reason != nil)
                #expect(core.topology.volumes[2]?.reason == nil)
            }
        }
    }
}
