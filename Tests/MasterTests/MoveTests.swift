import Allocation
import Model
import Synchronization
import Testing
import Wire

@testable import Master

/// Volume servers in memory between which a master moves volumes.
final class MovingCluster: Sendable {
    let core: MasterCore
    let state: MemoryCluster
    let servers: [FakeServer]
    /// Called when a copy is there, before its server reports it.
    let onCopy = Mutex<(@Sendable () async throws -> Void)?>(nil)

    init(
        _ servers: [FakeServer], state: MemoryCluster = MemoryCluster(),
        change: (inout MasterConfiguration) -> Void = { _ in }
    ) async throws {
        self.state = state
        self.servers = servers
        core = try await makeCore(state: state) {
            $0.warmUpSeconds = 0
            change(&$0)
        }
        for server in servers { try await report(server) }
    }

    func report(_ server: FakeServer) async throws {
        _ = try await core.report(server.report, from: server)
    }

    private func server(_ address: PeerAddress) throws(PeerError) -> FakeServer {
        guard let found = servers.first(where: { $0.url == address.http }) else {
            throw PeerError(.unreachable, address.http)
        }
        return found
    }

    var peers: PeerSource {
        var peers = PeerSource { _, _, _ in
        } watch: { _, _, _ in
        }
        peers.beginMove = { id, source, target, tell throws(PeerError) in
            let (from, to) = (try self.server(source), try self.server(target))
            guard let volume = from.state.withLock({ $0.volumes[id] }) else {
                throw PeerError(.notFound, "volume \(id)")
            }
            to.state.withLock {
                $0.held[id] = .wait
                $0.space[""]?.free -= volume.size
            }
            to.add(volume)
            tell(volume.size)
            do {
                try await self.onCopy.withLock { $0 }?()
                try await self.report(to)
            } catch {
                throw PeerError(.failed, "\(error)")
            }
            return MovePlace(offset: volume.size, revision: 0)
        }
        peers.followMove = { _, _, _, place in place }
        peers.countLoneFiles = { _ in 0 }
        return peers
    }

    /// Carries out the next move; `false` when there is none.
    func moveNext(now: ContinuousClock.Instant = .now) async throws -> Bool {
        guard let job = core.change({ $0.nextMove(now: now) }) else { return false }
        await core.run(job, peers)
        for server in servers { try await report(server) }
        return true
    }

    func ask(_ id: VolumeID, from source: String = "", to target: String = "") throws {
        let result = core.change { shared -> Result<VolumeMove, MoveRefusal> in
            Result { () throws(MoveRefusal) in
                try shared.ask(for: id, from: source, to: target, now: .now)
            }
        }
        _ = try result.get()
    }

    func shown(_ id: VolumeID) -> [String] { core.topology.places(of: id).map(\.url) }

    var last: VolumeMove? { core.shared.withLock { $0.moves.ended.last } }
}

@Suite struct MoveTests {
    private static func volume(
        _ id: VolumeID = 3, _ replication: String = "000", size: UInt64 = 1000
    ) throws -> VolumeInfo {
        VolumeInfo(
            id: id, replication: try ReplicaPlacement(parsing: replication), size: size,
            fileCount: 10, modifiedAtSecond: 1000)
    }

    private static func servers(_ racks: String...) -> [FakeServer] {
        racks.enumerated().map { FakeServer("s\($0):1", rack: $1) }
    }

    @Test func aVolumeGoesToAnotherServer() async throws {
        let servers = MoveTests.servers("a", "a")
        servers[0].add(try MoveTests.volume())
        let cluster = try await MovingCluster(servers)
        cluster.onCopy.withLock { $0 = { #expect(cluster.shown(3) == ["s0:1"]) } }
        try cluster.ask(3)
        #expect(throws: MoveRefusal.self) { try cluster.ask(3) }
        #expect(try await cluster.moveNext())
        #expect(cluster.shown(3) == ["s1:1"] && cluster.core.topology.volumes[3]?.reason == nil)
        #expect(servers[0].calls == ["wait 3", "seal 3", "delete 3"])
        #expect(servers[1].calls == ["resume 3"])
        #expect(cluster.last?.state == .done)
        // nothing is left that the masters have to remember
        #expect(!cluster.core.consensus.state.holders.know(3))
        #expect(cluster.core.topology.servers.values.allSatisfy { $0.pending.isEmpty })
        cluster.core.topology.checkInvariants()
        #expect(try await !cluster.moveNext())
    }

    @Test func aReplicaWithGapsLeavesAndAnotherIsCopied() async throws {
        let servers = MoveTests.servers("a", "a", "a")
        for server in servers.prefix(2) { server.add(try MoveTests.volume(3, "001")) }
        let cluster = try await MovingCluster(servers)
        var peers = cluster.peers
        let begin = peers.beginMove
        peers.hasGaps = { _, server in server.http == "s0:1" }
        peers.beginMove = { id, source, target, tell throws(PeerError) in
            #expect(source.http == "s1:1")
            return try await begin(id, source, target, tell)
        }
        peers.followMove = { _, source, _, place in
            #expect(source.http == "s1:1")
            return place
        }
        try cluster.ask(3, from: "s0:1")
        await cluster.core.run(try #require(cluster.core.change { $0.nextMove(now: .now) }), peers)
        #expect(cluster.last?.state == .done)
        #expect(Set(cluster.shown(3)) == ["s1:1", "s2:1"])
    }

    @Test func aCopyGoesWhereItsReplicationWantsIt() async throws {
        let servers = MoveTests.servers("a", "a", "b", "a")
        for server in servers.prefix(2) { server.add(try MoveTests.volume(3, "001")) }
        let cluster = try await MovingCluster(servers)
        #expect(throws: MoveRefusal.self) { try cluster.ask(3) }
        #expect(throws: MoveRefusal.self) { try cluster.ask(3, from: "s0:1", to: "s2:1") }
        #expect(throws: MoveRefusal.self) { try cluster.ask(3, from: "s0:1", to: "s1:1") }
        try cluster.ask(3, from: "s0:1")
        #expect(try await cluster.moveNext())
        #expect(cluster.shown(3) == ["s1:1", "s3:1"])
        #expect(servers[1].calls == ["wait 3", "resume 3"])
        #expect(cluster.core.topology.volumes[3]?.reason == nil)
    }

    @Test func nothingIsMovedWhileTheShellHasTheLock() async throws {
        let servers = MoveTests.servers("a", "a")
        servers[0].add(try MoveTests.volume())
        let cluster = try await MovingCluster(servers)
        try cluster.ask(3)
        cluster.core.shared.withLock { shared in
            _ = try? shared.adminLocks.lease(
                "admin", token: 0, time: 0, client: "shell", message: "", now: AdminLocks.now,
                random: &shared.picks)
        }
        #expect(try await !cluster.moveNext())
        #expect(
            cluster.core.shared.withLock { $0.moves.waiting.first?.error }
                == "shell holds the admin lock")
        cluster.core.shared.withLock { $0.adminLocks = AdminLocks() }
        #expect(try await cluster.moveNext())
    }

    @Test func changesUnderWayOnlyDelayTheSwitch() async throws {
        let servers = MoveTests.servers("a", "a")
        servers[0].add(try MoveTests.volume())
        let cluster = try await MovingCluster(servers)
        servers[0].state.withLock { $0.holdFailures[.wait] = PeerError(.failed, "uploads") }
        try cluster.ask(3)
        #expect(try await cluster.moveNext())
        #expect(servers[0].calls == ["wait 3", "resume 3", "wait 3", "seal 3", "delete 3"])
        #expect(cluster.shown(3) == ["s1:1"])
    }

    @Test func aFailureLeavesTheVolumeWhereItWas() async throws {
        let servers = MoveTests.servers("a", "a")
        servers[0].add(try MoveTests.volume())
        let cluster = try await MovingCluster(servers)
        servers[0].state.withLock { $0.holdFailures[.seal] = PeerError(.refused, "disk full") }
        try cluster.ask(3)
        #expect(try await cluster.moveNext())
        #expect(cluster.last?.state == .failed && cluster.last?.error.contains("disk full") == true)
        #expect(servers[0].calls == ["wait 3", "seal 3", "resume 3"])
        #expect(servers[1].calls == ["delete 3"])
        #expect(cluster.shown(3) == ["s0:1"] && cluster.core.topology.volumes[3]?.reason == nil)
        #expect(cluster.core.topology.servers.values.allSatisfy { $0.pending.isEmpty })
    }

    /// The next leader ends what the last one began, whether the masters had agreed on the switch or not.
    @Test(arguments: [MemoryCluster.Fault.before, .after])
    func aLeaderIsLostInTheSwitch(_ fault: MemoryCluster.Fault) async throws {
        let servers = MoveTests.servers("a", "a")
        servers[0].add(try MoveTests.volume())
        let state = MemoryCluster()
        let cluster = try await MovingCluster(servers, state: state)
        try cluster.ask(3)
        servers[0].state.withLock { $0.onSeal = { state.failNext(fault) } }
        #expect(try await cluster.moveNext())
        // neither copy is deleted, and nothing changes either
        #expect(servers.map { $0.calls } == [["wait 3", "seal 3"], []])
        let next = try await MovingCluster(servers, state: state.afterCrash())
        await next.core.settleHeld(next.peers)
        let (kept, gone) = fault == .before ? (0, 1) : (1, 0)
        #expect(next.shown(3) == [servers[kept].url])
        #expect(servers[kept].calls.last == "resume 3")
        #expect(servers[gone].calls.last == "delete 3")
        #expect(servers[gone].state.withLock { $0.volumes.isEmpty })
        next.core.topology.checkInvariants()
    }
}
