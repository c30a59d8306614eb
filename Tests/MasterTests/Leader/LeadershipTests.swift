import Allocation
import Cluster
import Model
import Platform
import Raft
import Sockets
import Locks
import Testing
import ReplicaControl

@testable import Master

/// What a master does when it begins and ceases to lead.
@Suite struct LeadershipTests {
    private func pair() throws -> (MemoryCluster, MasterCore, MasterCore) {
        let cluster = MemoryCluster()
        cluster.has([1: "127.0.0.1:9333", 2: "127.0.0.1:9334"])
        return (cluster, try makeMember(cluster, 1), try makeMember(cluster, 2))
    }

    @Test func onlyTheLeaderAnswersAndItsWindowsDieWithItsTerm() async throws {
        let (cluster, one, two) = try pair()
        let server = FakeServer("s:1")
        var keys: [NeedleKey] = []
        var taken: NeedleKey = 0
        for core in [one, two, one, two] {
            cluster.elect(core === one ? 1 : 2)
            let other = core === one ? two : one
            #expect(core.isLeading && !other.isLeading)
            try await core.report(server.report, from: server)
            for _ in 0..<3 {
                let key = try await core.assign(assignRequest()).fid.key
                // Whatever was reserved before, used or not, stays with the term before.
                #expect(key >= taken)
                keys.append(key)
            }
            #expect(other.assignNow(try assignRequest()) == nil)
            await #expect(
                throws: AssignRefusal.notLeader(
                    cause: "the leader is 127.0.0.1:\(core === one ? 9333 : 9334)")
            ) {
                _ = try await other.assign(assignRequest())
            }
            await settled { core.remainingKeys > 0 }
            taken = cluster.state.keyCeiling
        }
        #expect(Set(keys).count == keys.count)
    }

    @Test func aTermBeginsWithKeysAtHand() async throws {
        let (cluster, one, two) = try pair()
        await settled { one.remainingKeys > 0 }
        try await one.awaitCatalog()
        // The first leader raises the format in the background, which is a commit too.
        await settled { cluster.state.format == .newest }
        let before = (ceiling: cluster.state.keyCeiling, commits: cluster.commitCount)
        cluster.elect(2)
        let first = two.shared.withLock { shared in
            #expect(shared.leader?.keys.remaining == KeyWindows.smallest)
            return shared.leader?.keys.take(1)
        }
        #expect(first == before.ceiling)
        #expect(cluster.commitCount == before.commits, "they came with the term")
    }

    @Test func aReservationOfAnEarlierTermIsNotUsed() async throws {
        let (cluster, one, two) = try pair()
        cluster.elect(1)
        await settled { one.remainingKeys > 0 }
        let before = one.shared.withLock { $0.keyCeiling }
        cluster.elect(2)
        #expect(one.remainingKeys == 0)
        await settled { two.remainingKeys > 0 }
        cluster.elect(1)
        await settled { one.remainingKeys > 0 }
        let key = one.shared.withLock { $0.leader?.keys.take(1) }
        #expect(try #require(key) >= before + KeyWindows.smallest)
    }

    @Test func aNewLeaderKnowsNoServersAndWaitsForThem() async throws {
        let (cluster, one, two) = try pair()
        let server = FakeServer("s:1")
        try await one.report(server.report, from: server)
        let given = try await one.assign(assignRequest())
        await settled { one.growths.isEmpty && !cluster.state.catalog.directories.isEmpty }
        cluster.elect(2)
        try await two.awaitCatalog()
        #expect(one.topology.servers.isEmpty && one.topology.volumes.isEmpty)
        #expect(try two.locations(of: given.fid.volume) == ["s:1"])
        if case .warmingUp = two.lookUp(99) {} else { Issue.record("a miss") }
        // An assign waits for the server and is answered as soon as it has reported.
        async let waiting = two.assign(assignRequest())
        try await two.report(server.report, from: server)
        let next = try await waiting
        #expect(next.target.url == "s:1" && next.fid.volume <= given.fid.volume + 6)
        #expect(two.shared.withLock { $0.topology.acceptedVolumeID } == cluster.state.maxVolumeID)
        // Nothing was made on the way.
        #expect(cluster.state.maxVolumeID == 2)
    }

    @Test func whereThereNeverWasAVolumeNothingIsWaitedFor() async throws {
        let (cluster, _, two) = try pair()
        cluster.elect(2)
        if case .missing = two.lookUp(1) {} else { Issue.record("a wait for nothing") }
    }

    /// A volume server changes a file only when it is told of all copies.
    @Test func aNewLeaderNamesCopiesWhoseServersHaveNotReportedYet() async throws {
        let (cluster, one, two) = try pair()
        let servers = [FakeServer("a:1"), FakeServer("b:1")]
        for server in servers { try await one.report(server.report, from: server) }
        let id = try await one.assign(assignRequest(replication: "001")).fid.volume
        await settled { one.growths.isEmpty && cluster.state.catalog.directories.count == 2 }
        two.shared.withLock { shared in
            for change in one.topology.allLocations {
                shared.topology.previousLocations.take(change)
            }
        }
        cluster.elect(2)
        try await two.report(servers[0].report, from: servers[0])
        #expect(try two.locations(of: id).sorted() == ["a:1", "b:1"])
        // A reader is sent to a server that is there.
        guard case .found(let places) = two.lookUp(id) else { Issue.record("a miss"); return }
        #expect(places.map(\.url) == ["a:1"])
        // One that was here and is gone is not waited for.
        try await two.report(servers[1].report, from: servers[1])
        two.disconnected(servers[1].report.id)
        #expect(try two.locations(of: id) == ["a:1"])
        // What a server says itself counts more than what was said of it.
        servers[1].state.withLock { $0.volumes[id] = nil }
        try await two.report(servers[1].report, from: servers[1])
        #expect(try two.locations(of: id) == ["a:1"])
    }

    @Test func aMasterThatHasJustStartedWaitsForWordOfALeader() throws {
        let cluster = MemoryCluster()
        cluster.has([1: "127.0.0.1:9333", 2: "127.0.0.1:9334"])
        cluster.elect(nil)
        let core = try makeMember(cluster, 1)
        let began = ContinuousClock.now
        let left = core.masters.timeLeftForLeader(since: began)
        #expect(
            left > MasterGroup.leaderTimeout || ContinuousClock.now - began > .milliseconds(500))
        cluster.elect(2)
        cluster.elect(nil)
        #expect(core.masters.timeLeftForLeader(since: .now) <= MasterGroup.leaderTimeout)
    }

    @Test func unrelatedChangesDoNotEndTheWaitForALeader() async throws {
        let (cluster, one, _) = try pair()
        try await one.awaitCatalog()
        cluster.elect(nil)
        async let leader = one.masters.leader(within: .seconds(60))
        async let successor = one.masters.leader(within: .seconds(60), orSuccessor: true)
        for members in [3, 4] as [NodeID] {
            await settled { one.masters.raftStatusChanged.count == 2 }
            cluster.has([1: "127.0.0.1:9333", 2: "127.0.0.1:9334", members: "127.0.0.1:9335"])
        }
        await settled { one.masters.raftStatusChanged.count == 2 }
        cluster.elect(nil, isHandover: true, successor: 2)
        #expect(await successor?.http == "127.0.0.1:9334")
        await settled { one.masters.raftStatusChanged.count == 1 }
        cluster.elect(2)
        #expect(await leader?.http == "127.0.0.1:9334")
    }

    @Test func whoWaitsForVolumesIsToldThatLeadershipIsLost() async throws {
        let (cluster, one, two) = try pair()
        let entered = Mutex(false)
        let server = FakeServer("s:1") { _ in
            entered.withLock { $0 = true }
            try? await Task.sleep(for: .seconds(10))
        }
        try await one.report(server.report, from: server)
        let waiting = Task { try await one.assign(assignRequest()) }
        await settled { entered.withLock { $0 } }
        cluster.elect(2)
        let began = ContinuousClock.now
        await #expect(throws: AssignRefusal.self) { try await waiting.value }
        #expect(ContinuousClock.now - began < .seconds(5))
        #expect(one.growths.isEmpty)
        #expect(two.isLeading)
    }

    @Test func aReportToAMasterThatDoesNotLeadIsRefused() async throws {
        let (_, _, two) = try pair()
        let server = FakeServer("s:1")
        do {
            try await two.report(server.report, from: server)
            Issue.record("taken")
        } catch {
            #expect("\(error)".contains("Not current leader"))
        }
    }

    @Test func membersAreKnownByEveryAddressThatTheirNameHasByNow() async throws {
        let cluster = MemoryCluster()
        cluster.has([1: "127.0.0.1:9333", 2: "two:9333", 3: "10.0.0.3:9333"])
        let asked = Mutex(0)
        let resolver = Resolver { _ in
            let count = asked.withLock { asked in
                asked += 1
                return asked
            }
            return count == 1 ? .failure(.noSuchHost) : .success(["10.0.0.2", "fd00::2"])
        }
        let core = MasterCore(
            configuration: MasterConfiguration(directory: "/nowhere"),
            consensus: MemoryConsensus(cluster, 1), hostTable: HostTable(resolver: resolver),
            logger: silent)
        core.start()
        await settled { asked.withLock { $0 } == 1 }
        #expect(core.masters.isMemberHost("10.0.0.3"))
        // An unknown caller causes a new lookup of the name.
        await settled { core.masters.isMemberHost("fd00::2") }
        #expect(core.masters.isMemberHost("10.0.0.2") && core.masters.isMemberHost("10.0.0.3"))
        #expect(!core.masters.isMemberHost("10.0.0.4"))
        #expect(asked.withLock { $0 } < 5)
    }

    @Test func aRememberedMasterMayConnectOnlyUntilThisOneHasJoined() {
        var configuration = MasterConfiguration(directory: "/nowhere")
        configuration.remembered = .init(id: "own", recoveryNumber: 0, addresses: ["10.0.0.2:9333"])
        let core = MasterCore(
            configuration: configuration, consensus: MemoryConsensus(MemoryCluster(), 1),
            logger: silent)
        var status = ConsensusStatus()
        status.node = 1
        core.masters.update(status, isOwn: false)
        #expect(core.masters.isMemberHost("10.0.0.2") && !core.masters.isMemberHost("10.0.0.3"))
        status.membership = Membership([Member(id: 1, role: .voter, address: "10.0.0.1:9333")])
        core.masters.update(status, isOwn: false)
        #expect(!core.masters.isMemberHost("10.0.0.2"))
    }

    @Test func membersAreTrustedByIdAndAddress() throws {
        let (_, one, _) = try pair()
        #expect(one.masters.isMember("0000000000000002", at: "127.0.0.1"))
        #expect(!one.masters.isMember("0000000000000002", at: "10.0.0.1"))
        #expect(!one.masters.isMember("0000000000000003", at: "127.0.0.1"))
        #expect(!one.masters.isMember("0000000000000001", at: "127.0.0.1"))
        #expect(!one.masters.isMember("yes", at: "127.0.0.1"))
    }
}
