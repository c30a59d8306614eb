import Model
import PeerCalls
import RPC
import Raft
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Master

@Suite(.timeLimit(.minutes(2))) struct FollowerRPCTests {
    @Test func aCallDoesNotWaitForALeaderThatIsNoneAnyMore() async throws {
        try await withRemoteMasters { masters in
            let follower = MasterRPC(core: masters.cores[1], peers: RemoteCalls(masters.channels))
            let response = try await follower.forwardToLeader {
                [cluster = masters.cluster] leader in
                cluster.elect(2)
                try await Task.sleep(for: .seconds(3600))
                return leader
            }
            #expect(response == nil, "this master leads by now")
        }
    }

    @Test func lookupsGoOnWhileNobodyLeads() async throws {
        try await withRemoteMasters { masters in
            let places = zip(masters.ports, masters.remotes).map { "127.0.0.1:\($0).\($1.port)" }
            masters.cluster.has([1: places[0], 2: places[1]])
            let follower = masters.cores[1]
            @Sendable func heard(_ id: VolumeID) -> Int {
                follower.shared.withLock { $0.topology.previousLocations.locations(of: id).count }
            }
            let following = Task { [channels = masters.channels] in
                await follower.followLocations(RemoteLocations(channels: channels))
            }
            defer { following.cancel() }
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 3))
            server.add(VolumeInfo(id: 4))
            try await masters.cores[0].report(server.report, from: server)
            await settled { heard(3) == 1 }
            server.state.withLock { $0.volumes[4] = nil }
            try await masters.cores[0].report(server.report, from: server)
            await settled { heard(4) == 0 }
            masters.cluster.elect(nil)
            // The master that led, and the one that listened.
            for (index, port) in masters.ports.enumerated() {
                let found = try await http(port, "GET", "/dir/lookup?volumeId=3")
                #expect(found.status == 200 && found.body.contains(#""url":"127.0.0.1:8080""#))
                let sent = try await http(port, "GET", "/3,01")
                #expect(sent.status == 308)
                #expect(sent.headers["location"] == "http://127.0.0.1:8080/3,01")
                #expect(try await http(port, "GET", "/dir/lookup?volumeId=4").status == 503)
                let response = try await masters.call(index) {
                    try await $0.unary(
                        MasterPb_Seaweed.lookupVolume, .with { $0.volumeOrFileIds = ["3,01", "4"] })
                }.volumeIDLocations
                #expect(response.map(\.locations.count) == [1, 0])
            }
            // A new leader knows no more until servers report to it.
            masters.cluster.elect(2)
            #expect(try await http(masters.ports[1], "GET", "/dir/lookup?volumeId=3").status == 200)
            #expect(try await http(masters.ports[1], "GET", "/dir/lookup?volumeId=4").status == 503)
        }
    }

    @Test func otherMastersTellWhereVolumesAre() async throws {
        try await withRemoteMasters { masters in
            let places = zip(masters.ports, masters.remotes).map { "127.0.0.1:\($0).\($1.port)" }
            masters.cluster.has([1: places[0], 2: places[1]])
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 3))
            try await masters.cores[0].report(server.report, from: server)
            let peers = RemoteLocations(channels: masters.channels)
            func finds(_ core: MasterCore, _ id: VolumeID) -> Bool {
                if case .found = core.lookUp(id) { true } else { false }
            }

            // one that waits for others, and has been told of a master of another cluster
            let cluster = MemoryCluster()
            cluster.has([:])
            cluster.elect(nil)
            let waiting = try makeMember(cluster, 1) { $0.peers = .list([places[0]]) }
            let first = Task { await waiting.recallLocations(peers) }
            defer { first.cancel() }
            await settled { finds(waiting, 3) }
            cluster.has([1: "127.0.0.1:9333"])
            cluster.elect(1)
            #expect(finds(waiting, 3))
            guard case .warmingUp = waiting.lookUp(4) else {
                Issue.record("its server may report volume 4")
                return
            }

            // a new leader that did not listen to the last one
            let second = Task { [core = masters.cores[1]] in await core.recallLocations(peers) }
            defer { second.cancel() }
            #expect(!finds(masters.cores[1], 3))
            masters.cluster.elect(2)
            await settled { finds(masters.cores[1], 3) }
        }
    }

    @Test func aMasterThatEndsTakesNoVolumesAlong() {
        let server = ServerLocation(url: "a:1", publicURL: "a:1", dataCenter: "", grpcPort: 0)
        let changes = PendingRemovals()
        let start = ContinuousClock.now
        let both = LocationChange(server: server, added: [1, 2], removed: [3])
        #expect(changes.take(both, now: start) == LocationChange(server: server, added: [1, 2]))
        #expect(changes.settle(now: start + .seconds(2)).isEmpty)
        #expect(
            changes.settle(now: start + .seconds(3)) == [
                LocationChange(server: server, removed: [3])
            ])
        // it was away for a moment
        _ = changes.take(LocationChange(server: server, removed: [1]), now: start)
        _ = changes.take(LocationChange(server: server, added: [1]), now: start)
        #expect(changes.settle(now: start + .seconds(9)).isEmpty)
    }

    @Test func callsOverGRPCFindTheLeader() async throws {
        try await withRemoteMasters { masters in
            let server = FakeServer("127.0.0.1:8080")
            try await masters.cores[0].report(server.report, from: server)
            // Assigned beforehand: the fake is not reached over gRPC.
            _ = try await masters.cores[0].assign(assignRequest())
            let leader = masters.cores[0].longAddress
            let known = try await masters.call(1) {
                try await $0.unary(MasterPb_Seaweed.getMasterConfiguration, .init())
            }
            #expect(known.masters.count == 2 && known.topologyID == "a-topology")
            #expect(known.leader.hasPrefix("127.0.0.1:\(masters.ports[0])."))
            await #expect(throws: PeerError.self) {
                try await masters.call(1) {
                    try await $0.unary(MasterPb_Seaweed.collectionList, .init())
                }
            }
            let address = PeerAddress(
                host: "127.0.0.1", port: masters.ports[1], grpcPort: masters.remotes[1].port)
            let first = try await masters.channels.stream(address) { client in
                try await client.bidirectional(
                    MasterPb_Seaweed.keepConnected, requests: { try await $0.write(.init()) },
                    responses: { response in
                        var told: [String] = []
                        for try await message in response {
                            told.append(message.volumeLocation.leader)
                        }
                        return told
                    })
            }
            #expect(first.count == 1)
            #expect(first.first?.hasPrefix("127.0.0.1:\(masters.ports[0]).") == true)
            #expect(leader.hasPrefix("127.0.0.1:\(masters.ports[0])."))
        }
    }

    @Test(arguments: [false, true])
    func aHeartbeatStreamIsSentToTheNextLeader(_ leadsAlready: Bool) async throws {
        try await withRemoteMasters { masters in
            let address = PeerAddress(
                host: "127.0.0.1", port: masters.ports[0], grpcPort: masters.remotes[0].port)
            let cluster = masters.cluster
            let leaders = try await masters.channels.stream(address) { client in
                try await client.bidirectional(
                    MasterPb_Seaweed.sendHeartbeat,
                    requests: { writer in
                        try await writer.write(
                            .with {
                                $0.ip = "127.0.0.1"
                                $0.port = 8080
                                $0.hasNoVolumes_p = true
                                $0.maxVolumeCounts = ["": 8]
                            })
                        try await Task.sleep(for: .seconds(20))
                    },
                    responses: { response in
                        var told: [String] = []
                        for try await message in response {
                            told.append(message.leader)
                            guard told.count == 1 else { continue }
                            if leadsAlready {
                                cluster.elect(2)
                            } else {
                                cluster.elect(nil, isHandover: true, successor: 2)
                            }
                        }
                        return told
                    })
            }
            #expect(leaders.count == 2)
            #expect(leaders.last?.hasPrefix("127.0.0.1:\(masters.ports[1]).") == true)
        }
    }

    @Test func aVolumeServerThatComesEarlyIsTakenWhenTheReignBegins() async throws {
        try await withRemoteMasters { masters in
            masters.cluster.elect(2, serves: false)
            async let greeting = masters.call(1) { client in
                try await client.bidirectional(
                    MasterPb_Seaweed.sendHeartbeat,
                    requests: { writer in
                        try await writer.write(
                            .with {
                                $0.ip = "127.0.0.1"
                                $0.port = 8080
                                $0.hasNoVolumes_p = true
                                $0.maxVolumeCounts = ["": 8]
                            })
                    },
                    responses: { response in
                        for try await message in response { return message.leader }
                        return ""
                    })
            }
            await settled { masters.cores[1].masters.raftStatusChanged.count > 0 }
            masters.cluster.serve()
            let leader = try await greeting
            #expect(leader.hasPrefix("127.0.0.1:\(masters.ports[1])."))
        }
    }

    @Test func aCallIsPassedOnUntilALeaderServes() async throws {
        try await withRemoteMasters { masters in
            let rpc = MasterRPC(core: masters.cores[1], peers: RemoteCalls(masters.channels))
            let asked = Mutex(0)
            let response = try await rpc.forwardToLeader { leader in
                let count = asked.withLock { count in
                    count += 1
                    return count
                }
                // What a master answers that was elected and has committed nothing yet.
                guard count > 1 else {
                    throw PeerError(RPCError(ProposalError.notLeader(cause: "")), from: leader)
                }
                return count
            }
            #expect(response == 2)
            // Callers try again when a server is unavailable, and only then.
            masters.cluster.elect(nil)
            for index in 0..<2 {
                let refusal = await #expect(throws: PeerError.self) {
                    try await masters.call(index) {
                        _ = try await $0.unary(MasterPb_Seaweed.assign, .init())
                    }
                }
                #expect(refusal?.kind == .unreachable)
            }
        }
    }

    @Test func toolsOfTheOriginalSeeAndChangeTheMembers() async throws {
        try await withRemoteMasters { masters in
            let shown = try await masters.call(1) {
                try await $0.unary(MasterPb_Seaweed.raftListClusterServers, .init())
            }.clusterServers
            #expect(shown.count == 2 && shown.allSatisfy { $0.suffrage == "Voter" })
            #expect(shown.filter(\.isLeader).count == 1)
            for request in [
                MasterPb_RaftAddServerRequest(), .with { $0.id = "127.0.0.1:1" },
            ] {
                await #expect(throws: PeerError.self) {
                    try await masters.call(0) {
                        _ = try await $0.unary(MasterPb_Seaweed.raftAddServer, request)
                    }
                }
            }
            #expect(masters.cluster.added.isEmpty)
            _ = try await masters.call(0) {
                try await $0.unary(
                    MasterPb_Seaweed.raftAddServer, .with { $0.address = "127.0.0.1:19335" })
            }
            #expect(masters.cluster.added == ["127.0.0.1:9335"])
            await #expect(throws: PeerError.self) {
                try await masters.call(1) {
                    _ = try await $0.unary(MasterPb_Seaweed.raftRemoveServer, .init())
                }
            }
            let moved = try await masters.call(0) {
                try await $0.unary(MasterPb_Seaweed.raftLeadershipTransfer, .init())
            }
            #expect(moved.newLeader.hasPrefix("127.0.0.1:\(masters.ports[1])."))
            let gone = "127.0.0.1:\(masters.ports[0]).\(masters.ports[0] + 10_000)"
            _ = try await masters.call(1) {
                try await $0.unary(MasterPb_Seaweed.raftRemoveServer, .with { $0.id = gone })
            }
            #expect(masters.cluster.removed == [1])
        }
    }
}
