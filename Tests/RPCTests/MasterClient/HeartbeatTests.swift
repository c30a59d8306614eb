import Log
import PeerCalls
import Sockets
import Model
import MasterClient
import RPC
import Synchronization
import Testing
import ReplicaControl
import WireMessages

@Suite(.timeLimit(.minutes(2))) struct HeartbeatTests {
    @Test("A key that no master gave out does not hide the largest of the others")
    func foreignKey() async throws {
        let pair = try await HeartbeatPair()
        var hearing = Hearing(pair.master)
        pair.client.update(
            report([
                VolumeInfo(id: 1, maxKey: 77), VolumeInfo(id: 2, maxKey: .max),
                VolumeInfo(id: 3, maxKey: 1 << 63),
            ]))
        #expect(await hearing.heartbeat().maxFileKey == 77)
        await pair.end()
    }

    @Test("The first report is the whole list, then deltas tell what came and went")
    func fullThenDeltas() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster-1")
        pair.master.react(
            .member(
                .with {
                    $0.volumeSizeLimit = 123
                    $0.topologyID = "cluster-1"
                    $0.masters = ["10.0.0.1:9333", "10.0.0.2:9333.5000"]
                }))
        var hearing = Hearing(pair.master)
        let one = VolumeInfo(id: 1, collection: "c", maxKey: 77)
        let two = VolumeInfo(id: 2, ttl: TimeToLive(minutes: 3), maxKey: 5)
        pair.client.update(report([one]))
        let first = await hearing.heartbeat()
        #expect(first.ip == "10.0.0.7" && first.port == 8080 && first.grpcPort == 18080)
        #expect(first.publicURL == "files.example:80" && first.id == "uuid-1")
        #expect(first.dataCenter == "dc1" && first.rack == "r1")
        #expect(first.maxVolumeCounts == ["": 8] && first.maxFileKey == 77)
        #expect(first.diskTags.map(\.diskID) == [0, 1])
        #expect(first.diskTags.map(\.maxVolumeCount) == [3, 5])
        #expect(first.volumes.map { VolumeInfo($0).collection } == ["c"])
        #expect(!first.hasNoVolumes_p && first.hasNoEcShards_p && !first.hasVolumeDigest)
        #expect(first.locationUuids == ["uuid-1"] && first.hasState)
        #expect(first.reportedProblems.texts == ["/d": "full"])
        #expect(first.topologyID == "cluster-1", "a master of another cluster does not take it")

        let membership = await pair.client.joined(within: .seconds(20))
        #expect(membership?.master == pair.address && membership?.volumeSizeLimit == 123)
        let memory = ClusterMemory(
            masters: ["10.0.0.1:9333", "10.0.0.2:9333.5000"], topologyID: "cluster-1")
        #expect(pair.client.memory == memory)
        await until { !pair.remembered.all.isEmpty }
        #expect(pair.remembered.all == [memory])

        pair.client.update(report([one, two]))
        let came = await hearing.heartbeat()
        #expect(came.newVolumes.map(\.id) == [2] && came.newVolumes.first?.ttl == 3 * 256 + 1)
        #expect(came.deletedVolumes.isEmpty && came.volumes.isEmpty && !came.hasNoVolumes_p)
        #expect(came.ip == "10.0.0.7" && came.id == "uuid-1")
        pair.client.update(report([two]))
        let went = await hearing.heartbeat()
        #expect(went.newVolumes.isEmpty && went.deletedVolumes.map(\.id) == [1])

        var full = two
        full.readOnlyReason = "disk"
        pair.client.update(report([full]))
        let changed = await hearing.heartbeat()
        #expect(changed.volumes.map(\.readOnly) == [true] && changed.topologyID == "cluster-1")
        #expect(changed.volumes.first?.readOnlyReason == "disk")
        pair.client.update(report([full], maxVolumes: 9))
        let counts = await hearing.heartbeat()
        #expect(counts.maxVolumeCounts == ["": 9])
        await pair.end()
    }

    @Test("A volume that comes with files is told with their number")
    func copied() async throws {
        let pair = try await HeartbeatPair()
        var hearing = Hearing(pair.master)
        pair.client.update(report([VolumeInfo(id: 1)]))
        _ = await hearing.heartbeat()
        pair.client.update(report([VolumeInfo(id: 1), VolumeInfo(id: 2, fileCount: 7)]))
        #expect(await hearing.heartbeat().volumes.map(\.fileCount) == [0, 7])
        await pair.end()
    }

    @Test("Every pulse tells the whole list; an empty one says so")
    func intervals() async throws {
        let pair = try await HeartbeatPair(interval: .milliseconds(100))
        var hearing = Hearing(pair.master)
        pair.client.update(report([]))
        for _ in 0..<3 {
            let heartbeat = await hearing.heartbeat()
            #expect(
                heartbeat.hasNoVolumes_p && heartbeat.volumes.isEmpty
                    && heartbeat.maxVolumeCounts == ["": 8])
        }
        await pair.end()
    }

    @Test("A master that accepts deltas gets digests, and the list only when it asks")
    func digests() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster-1", interval: .milliseconds(50))
        let accepts = MasterPb_HeartbeatResponse.with { $0.acceptsDeltas = true }
        var asks = accepts
        asks.resendFullVolumeList = true
        pair.master.react(.updates(Array(repeating: accepts, count: 59) + [asks]))
        var hearing = Hearing(pair.master)
        var listed = report([VolumeInfo(id: 1)])
        listed.level = .current
        pair.client.update(listed)
        let first = await hearing.heartbeat()
        let interval = await hearing.heartbeat { $0.volumes.isEmpty }
        #expect(interval.replicaDigest == first.replicaDigest && interval.hasReplicaDigest)
        #expect(!interval.hasNoVolumes_p && interval.maxVolumeCounts == ["": 8])
        listed.volumes[0].size = 99
        pair.client.update(listed)
        let grown = await hearing.heartbeat { $0.replicaDigest != first.replicaDigest }
        #expect(grown.volumes.isEmpty && grown.changedVolumes.map(\.size) == [99])
        // The sixtieth message is answered with a request for the list.
        #expect(await hearing.heartbeat { !$0.volumes.isEmpty }.volumes.map(\.size) == [99])
        await pair.end()
    }

    @Test("To SeaweedFS, which names no cluster, the id is ip:port unless one was given")
    func ids() async throws {
        for (id, expected) in [("", ""), ("node-7", "node-7")] {
            let pair = try await HeartbeatPair(id: id)
            var hearing = Hearing(pair.master)
            pair.client.update(report([]))
            #expect(await hearing.heartbeat().id == expected)
            await pair.end()
        }
    }

    @Test("Stopping tells the master that nothing is here any more")
    func finalHeartbeat() async throws {
        let pair = try await HeartbeatPair()
        var hearing = Hearing(pair.master)
        pair.client.update(report([VolumeInfo(id: 1)]))
        _ = await pair.client.joined(within: .seconds(20))
        await pair.client.stop(within: .seconds(20))
        let last = await hearing.heartbeat { $0.hasNoVolumes_p }
        #expect(last.ip == "10.0.0.7" && last.volumes.isEmpty)
        await hearing.closed()
        #expect(pair.client.membership == nil)
        await pair.end()
    }

    @Test("It goes where a master says the leader is, and comes back when told to")
    func redirection() async throws {
        let pair = try await HeartbeatPair()
        let other = ScriptedMaster()
        let otherServer = try await Quiet.serve(other)
        let otherAddress = Quiet.address(otherServer.port, port: 9334)
        other.lead(otherAddress.long)
        pair.master.react(.respond(.with { $0.leader = otherAddress.long }))
        pair.client.update(report([VolumeInfo(id: 4)]))
        var hearing = Hearing(other)
        let heartbeat = await hearing.heartbeat()
        #expect(heartbeat.volumes.map(\.id) == [4])
        #expect(await pair.client.joined(within: .seconds(20))?.master == otherAddress)
        await pair.end()
        await otherServer.shutdown(grace: .seconds(1))
    }

    @Test("Two masters that name each other do not keep it running in circles")
    func circles() async throws {
        let pair = try await HeartbeatPair()
        let other = ScriptedMaster()
        let otherServer = try await Quiet.serve(other)
        let otherAddress = Quiet.address(otherServer.port, port: 9334)
        other.react(.respond(.with { $0.leader = pair.address.long }))
        pair.master.react(.respond(.with { $0.leader = otherAddress.long }))
        pair.client.update(report([]))
        let streams = { pair.master.streams.current + other.streams.current }
        await until { streams() > 2 }
        let before = streams()
        #expect(await pair.client.joined(within: .seconds(1)) == nil)
        #expect(streams() - before < 40, "\(streams() - before) streams in a second")
        await pair.end()
        await otherServer.shutdown(grace: .seconds(1))
    }

    @Test("A master that comes back gets the whole list again without being asked for")
    func comesBack() async throws {
        let pair = try await HeartbeatPair()
        pair.client.update(report([VolumeInfo(id: 1)]))
        _ = await pair.client.joined(within: .seconds(20))
        await pair.server.shutdown(grace: .milliseconds(10))
        await until { pair.client.membership == nil }
        #expect(!pair.client.problem.isEmpty)

        let next = ScriptedMaster()
        next.lead(pair.address.long)
        let server = try await Quiet.serve(next, port: pair.server.port)
        var hearing = Hearing(next)
        let heartbeat = await hearing.heartbeat()
        #expect(heartbeat.volumes.map(\.id) == [1])
        await pair.end()
        await server.shutdown(grace: .seconds(1))
    }

    @Test(
        "Masters that it hears of while it reports are remembered, and found when the leader goes")
    func newMasters() async throws {
        let pair = try await HeartbeatPair()
        let other = ScriptedMaster()
        let otherServer = try await Quiet.serve(other)
        let otherAddress = Quiet.address(otherServer.port, port: 9334)
        other.lead(pair.address.long)
        let masters = [pair.address.long, otherAddress.long].sorted()
        pair.master.react(
            .updates([.with { $0.masters = [pair.address.long] }, .with { $0.masters = masters }]))
        pair.client.update(report([]))
        await until { pair.remembered.all.last?.masters == [pair.address.long] }
        pair.client.update(report([VolumeInfo(id: 1)]))
        await until { pair.remembered.all.last?.masters == masters }

        other.lead(otherAddress.long)
        await pair.server.shutdown(grace: .milliseconds(10))
        await until { pair.client.membership?.master == otherAddress }
        await pair.end()
        await otherServer.shutdown(grace: .seconds(1))
    }

    @Test("What others say of the masters adds to what the leader said, and only without a leader")
    func staleMasters() async throws {
        let pair = try await HeartbeatPair()
        let removed = ScriptedMaster()
        let removedServer = try await Quiet.serve(removed)
        let removedAddress = Quiet.address(removedServer.port, port: 9334)
        let masters = [pair.address.long, removedAddress.long].sorted()
        removed.lead(pair.address.long, masters: ["10.9.9.9:9333"])
        pair.master.react(.member(.with { $0.masters = masters }))
        pair.client.update(report([]))
        await until { pair.client.memory.masters == masters }
        let before = removed.questions.current
        await until { removed.questions.current > before + 2 }
        #expect(pair.client.memory.masters == masters)

        removed.lead("", masters: ["10.9.9.9:9333"])
        await pair.server.shutdown(grace: .milliseconds(10))
        await until { pair.client.memory.masters == (masters + ["10.9.9.9:9333"]).sorted() }
        await pair.end()
        await removedServer.shutdown(grace: .seconds(1))
    }

    @Test("Masters that a recovery left behind are not told anything")
    func olderEpoch() async throws {
        let memory = ClusterMemory(topologyID: "mine", epoch: 1)
        let behind = try await HeartbeatPair(topologyID: "mine", memory: memory)
        behind.client.update(report([]))
        await until { behind.client.problem.contains("is in stale epoch 0") }
        #expect(behind.client.membership == nil && behind.master.streams.current == 0)
        await behind.end()

        let ahead = try await HeartbeatPair(memory: memory)
        ahead.master.react(
            .member(
                .with {
                    $0.topologyID = "mine"
                    $0.topologyEpoch = 2
                }))
        ahead.client.update(report([]))
        #expect(await ahead.client.joined(within: .seconds(20)) != nil)
        await until { !ahead.remembered.all.isEmpty }
        #expect(ahead.remembered.all.last?.epoch == 2)
        await ahead.end()
    }

    @Test("When the same directories are served elsewhere it says so and tries again, slowly")
    func duplicates() async throws {
        let pair = try await HeartbeatPair()
        pair.master.react(
            .refuse(.with { $0.duplicatedUuids = ["uuid-1"] }, "duplicate UUIDs found"),
            .member(.with { $0.volumeSizeLimit = 5 }))
        pair.client.update(report([]))
        await until { pair.client.problem.contains("uuid-1") }
        #expect(pair.master.streams.current == 1)
        #expect(await pair.client.joined(within: .seconds(20))?.volumeSizeLimit == 5)
        await pair.end()
    }

    @Test("The right master is found through any one that answers, also a remembered one")
    func remembered() async throws {
        let pair = try await HeartbeatPair()
        let nowhere = PeerAddress(host: "127.0.0.1", port: 1, grpcPort: 1)
        let client = HeartbeatClient(
            HeartbeatConfiguration(
                masters: [nowhere],
                memory: ClusterMemory(masters: ["no address", "127.0.0.2:1", pair.address.long])),
            channels: pair.channels, logger: .silent)
        #expect(client.masterHosts == ["127.0.0.1", "127.0.0.2"])
        client.update(report([]))
        #expect(await client.joined(within: .seconds(20))?.master == pair.address)
        await client.stop(within: .seconds(5))
        await pair.end()
    }

    @Test("A master that takes the stream and says nothing is given up")
    func silent() async throws {
        let pair = try await HeartbeatPair()
        pair.master.react(.silent, .member(.init()))
        pair.client.update(report([]))
        #expect(await pair.client.joined(within: .seconds(30)) != nil)
        #expect(pair.master.streams.current == 2)
        await pair.end()
    }

    /// Tries again as a volume server does: a busy machine may not answer in the time of one try.
    private static func patiently<R>(_ body: () async throws -> R) async throws -> R {
        for _ in 0..<10 {
            if let result = try? await body() { return result }
        }
        return try await body()
    }

    @Test("A leader that does not know the call for a lease grants none")
    func unknownLeaseCall() async throws {
        let pair = try await HeartbeatPair()
        pair.master.react(.member(.init()))
        let remote = RemoteMaster(
            HeartbeatConfiguration(masters: [pair.address]), channels: pair.channels,
            logger: .silent)
        _ = try await Self.patiently { try await remote.report(report([])) }
        let request = LeaseRequest(volume: 7, directory: DirectoryID(bits: 1), authority: 1)
        #expect(await remote.requestLease(request) == nil)
        await remote.disconnected("uuid-1")
        await pair.end()
    }

    @Test("Reports wait for a leader, and fail with a reason")
    func remoteMaster() async throws {
        let pair = try await HeartbeatPair()
        pair.master.react(.member(.with { $0.volumeSizeLimit = 9 }))
        let remote = RemoteMaster(
            HeartbeatConfiguration(masters: [pair.address]), channels: pair.channels,
            logger: .silent)
        let reply = try await Self.patiently { try await remote.report(report([])) }
        #expect(reply.volumeSizeLimit == 9 && reply.masters == [pair.address.http])
        let places = try await Self.patiently { try await remote.locations(of: 7) }
        #expect(places == ["10.0.0.9:8080"])
        #expect(try await Self.patiently { try await remote.locations(of: 8) }.isEmpty)
        await remote.disconnected("uuid-1")
        // a follower knows as well
        #expect(try await Self.patiently { try await remote.locations(of: 7) } == places)

        let nowhere = PeerAddress(host: "127.0.0.1", port: 1, grpcPort: 1)
        let lost = RemoteMaster(
            HeartbeatConfiguration(masters: [nowhere]), channels: pair.channels,
            logger: .silent)
        let error = await #expect(throws: PeerError.self) {
            try await lost.report(report([]))
        }
        #expect(error?.kind == .unreachable)
        #expect(error?.description.contains("127.0.0.1:1") == true)
        await #expect(throws: PeerError.self) { try await lost.locations(of: 7) }
        await lost.disconnected("uuid-1")
        await pair.end()
    }
}
