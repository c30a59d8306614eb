import Allocation
import Cluster
import Model
import ReplicaControl
import Locks
import Testing
import WireMessages

@testable import Master

/// A leader and volume servers in memory that take directives.
struct ManagedCluster: Sendable {
    let core: MasterCore
    let masters: MemoryCluster
    let servers: [FakeServer]

    /// One server for each rack; the first ones have volume 3, as many as its replication wants.
    init(
        _ racks: String..., replication: String = "000", masters: MemoryCluster = MemoryCluster(),
        change: (inout MasterConfiguration) -> Void = { _ in }
    ) async throws {
        let servers = racks.enumerated().map { FakeServer("s\($0):1", rack: $1) }
        let volume = VolumeInfo(
            id: 3, replication: try ReplicaPlacement(parsing: replication), size: 1000,
            fileCount: 10)
        for server in servers {
            server.state.withLock {
                $0.takesDirectives = true
                $0.others = servers
            }
        }
        for server in servers.prefix(volume.replication.copies) { server.add(volume) }
        try await self.init(servers, masters: masters, change: change)
        await settled { isIdle }
    }

    init(
        _ servers: [FakeServer], masters: MemoryCluster,
        change: (inout MasterConfiguration) -> Void = { _ in }
    ) async throws {
        self.servers = servers
        self.masters = masters
        core = try await makeCore(state: masters, change: change)
        for server in servers { try await core.report(server.report, from: server) }
    }

    /// The same servers under a leader that has only what was committed.
    func afterElection() async throws -> ManagedCluster {
        let next = masters.afterCrash()
        masters.elect(nil)
        return try await ManagedCluster(servers, masters: next)
    }

    var lookup: [String] { core.topology.places(of: 3).map(\.url) }
    var reason: String? { core.topology.volumes[3]?.reason?.description }
    var row: Allocation.VolumeRow? { core.topology.catalog[3] }

    /// Whether volume 3 is in the catalog, active, and without a job.
    var isIdle: Bool {
        core.shared.withLock { shared in
            shared.topology.catalog[3]?.stage == .established
                && shared.leader?.scheduler.isBusy(3) == false
                && ReplicaSet(3, in: shared.topology)?.isActive == true
        }
    }

    func key(_ server: Int) throws -> ServerKey {
        try #require(core.topology.serverKey(servers[server].id))
    }

    func perform(_ request: JobRequest) async throws -> Job {
        try await #require(core.executor).perform(request, for: 3)
    }

    func drainMarks(_ server: Int, place: Int = 0) throws -> [DirectoryID] {
        let topology = core.topology
        return topology.drainTargets(try #require(topology.servers[try key(server)]))[place].keys
    }

    /// The servers that tools see with volume 3, and its replication there.
    var listed: [String] {
        core.topology.listing(VolumeFilter(.init())).topologyInfo.dataCenterInfos
            .flatMap(\.rackInfos).flatMap(\.dataNodeInfos).flatMap { server in
                server.diskInfos.values.flatMap(\.volumeInfos).filter { $0.id == 3 }.map {
                    "\(server.id) \(ReplicaPlacement(stored: UInt8($0.replicaPlacement)))"
                }
            }
    }
}

/// Jobs from the heartbeats that cause them to the calls that they make.
@Suite(.timeLimit(.minutes(2))) struct JobTests {
    @Test func aMovedVolumeIsFoundAtItsSourceUntilItsTargetIsAMember() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].state.withLock { $0.onCopy = { #expect(cluster.lookup == ["s0:1"]) } }
        #expect(try await cluster.perform(.move(from: nil, to: nil)).state == .done)
        #expect(cluster.lookup == ["s1:1"] && cluster.reason == nil)
        #expect(cluster.servers.map(\.calls) == [["delete 3"], ["copy 3 from s0:1"]])
        #expect(cluster.masters.state.catalog[3]?.members == [DirectoryID("id-s1:1")])
        cluster.core.topology.checkInvariants()
    }

    @Test func aFailedMoveLeavesTheVolumeWhereItWas() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].state.withLock { $0.copyFailure = PeerError(.failed, "disk full") }
        let job = try await cluster.perform(.move(from: nil, to: nil))
        #expect(job.state == .failed && job.error == "s1:1: disk full")
        #expect(cluster.lookup == ["s0:1"] && cluster.reason == nil)
        #expect(cluster.servers[0].calls.isEmpty)
    }

    @Test func theNextLeaderDeletesWhatAnInterruptedMoveLeft() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].state.withLock { $0.onCopy = { cluster.masters.elect(nil) } }
        await #expect(throws: Obstacle.self) {
            try await cluster.perform(.move(from: nil, to: nil))
        }
        await settled { cluster.servers[1].ids == [3] }
        let next = try await cluster.afterElection()
        #expect(next.lookup == ["s0:1"] && next.listed == ["s0:1 000"])
        await settled { next.servers.map(\.ids) == [[3], []] }
    }

    @Test func nothingIsMovedWhileAToolHoldsTheAdminLock() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.core.shared.withLock { shared in
            _ = try? shared.leader?.adminLocks.lease(
                "shell", token: 0, time: 0, client: "shell", message: "", now: AdminLocks.now)
        }
        _ = try #require(cluster.core.executor).submit(.move(from: nil, to: nil), for: 3)
        await settled {
            cluster.core.shared.withLock { $0.leader?.scheduler.waiting.first?.error }
                == "shell holds the admin lock"
        }
        #expect(cluster.servers[1].calls.isEmpty)
        cluster.core.shared.withLock { $0.leader?.adminLocks = AdminLocks() }
        await settled { cluster.lookup == ["s1:1"] }
    }

    @Test func aLostReplicaIsReplacedAndNotUsedWhenItReturns() async throws {
        let cluster = try await ManagedCluster("a", "a", "b", "a", replication: "001") {
            $0.repairAfterSeconds = 1
        }
        cluster.core.disconnected(cluster.servers[1].id)
        #expect(cluster.reason == "1 of 2 replicas connected: on s0:1")
        // In the other rack it would not be where 001 wants it.
        await settled { cluster.lookup == ["s0:1", "s3:1"] && cluster.isIdle }
        let next = try await cluster.afterElection()
        #expect(next.lookup == ["s0:1", "s3:1"] && next.listed == ["s0:1 001", "s3:1 001"])
        await settled { cluster.servers[1].ids.isEmpty }
    }

    @Test func aDrainGoesOnUnderTheNextLeader() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].state.withLock { $0.copyFailure = PeerError(.failed, "disk full") }
        try await cluster.core.setDrained(try cluster.drainMarks(0), true)
        await settled { !cluster.servers[1].calls.isEmpty }
        cluster.masters.elect(nil)
        cluster.servers[1].state.withLock { $0.copyFailure = nil }
        let next = try await cluster.afterElection()
        await settled { next.servers.map(\.ids) == [[], [3]] }
        #expect(next.core.topology.server(at: "s0:1")?.free("") == 0)
        try await next.core.setDrained(try next.drainMarks(0), false)
        #expect(next.core.topology.server(at: "s0:1")?.free("") == 8)
    }

    @Test func drainsThatBeginTogetherAreAllCommitted() async throws {
        let cluster = try await ManagedCluster("a", "a", "a", "a")
        let marks = try (1...3).map { try cluster.drainMarks($0, place: 1) }
        await withThrowingTaskGroup(of: Void.self) { group in
            for one in marks { group.addTask { try await cluster.core.setDrained(one, true) } }
        }
        #expect(
            cluster.masters.state.drains
                == marks.joined().sorted())
        #expect(cluster.core.topology.drainedDirectories(of: "id-s1:1") == ["id-s1:1"])
    }

    @Test func aDrainedServerStaysDrainedWithoutItsFirstDirectory() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1", slots: ["": 4, "ssd": 4])
        try await core.report(server.report, from: server)
        let node = try #require(core.topology.server(at: "s:1"))
        try await core.setDrained(core.topology.drainTargets(node)[0].keys, true)
        core.disconnected(server.id)
        var rest = server.report
        rest.directoryIDs.removeFirst()
        rest.id = rest.directoryIDs[0]
        try await core.report(rest, from: server)
        #expect(core.topology.slots.free == 0)
    }

    @Test func balancingGivesAnEmptyServerItsShare() async throws {
        let cluster = try await ManagedCluster("a", "a")
        for server in cluster.servers {
            server.update { $0.space = ["": DiskSpace(total: 1 << 40, free: 1 << 30)] }
        }
        for id in 4...6 {
            cluster.servers[0].add(VolumeInfo(id: VolumeID(id), size: 1000, fileCount: 10))
        }
        try await cluster.core.report(cluster.servers[0].report, from: cluster.servers[0])
        await settled { cluster.core.topology.catalog.volumeCount == 4 }
        cluster.core.change { shared in
            shared.leader?.scheduler.requestBalance()
            shared.stateVersion += 1
        }
        await settled {
            cluster.core.shared.withLock { $0.leader?.scheduler.balance.isRunning == false }
        }
        let errors = cluster.core.shared.withLock { $0.leader?.scheduler.jobs.map(\.error) }
        #expect(
            cluster.servers.map(\.ids.count) == [2, 2] && errors == ["", ""], "\(errors ?? [])")
    }

    @Test func aToolCopiesAReplicaAndDeletesTheFirst() async throws {
        let cluster = try await ManagedCluster("a", "a")
        func change(_ kind: ReplicaChange.Kind, on url: String) -> ReplicaChange {
            ReplicaChange(kind, volume: 3, url: url, directoryID: "id-\(url)")
        }
        // The request may come before the heartbeat.
        async let joined: Void = cluster.core.changeReplica(change(.join, on: "s1:1"))
        await settled { cluster.core.heartbeatApplied.count == 1 }
        cluster.servers[1].state.withLock {
            $0.open(VolumeInfo(id: 3, size: 1000, fileCount: 10), isJoining: true)
        }
        try await cluster.core.report(cluster.servers[1].report, from: cluster.servers[1])
        try await joined
        #expect(cluster.listed == ["s0:1 000", "s1:1 000"])
        try await cluster.core.changeReplica(change(.remove, on: "s0:1"))
        #expect(cluster.lookup == ["s1:1"] && cluster.servers[0].ids.isEmpty)
        await #expect {
            try await cluster.core.changeReplica(change(.remove, on: "s0:1"))
        } throws: {
            ($0 as? PeerError)?.kind == .notFound
        }
    }

    /// Of too many replicas SeaweedFS's tools delete the smallest, and one that they are not told of when they
    /// make another in its place.
    @Test func toolsFindNoSurplusWhereAReplicaMayDiffer() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].add(VolumeInfo(id: 3, size: 5000, fileCount: 70))
        try await cluster.core.report(cluster.servers[1].report, from: cluster.servers[1])
        #expect(cluster.lookup == ["s0:1"] && cluster.reason == nil)
        #expect(cluster.listed == ["s0:1 001", "s1:1 001"])
        await #expect(throws: PeerError.self) {
            try await cluster.core.changeReplica(
                ReplicaChange(.remove, volume: 3, url: "s1:1", directoryID: "id-s1:1"))
        }
        #expect(cluster.servers[1].ids == [3])
    }

    @Test func aVolumeThatStaysEmptyForItsTTLIsRetired() throws {
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 10)
        let server = FakeServer("s:1")
        let ttl = try TimeToLive(parsing: "1h")
        server.add(VolumeInfo(id: 1, ttl: ttl))
        server.add(VolumeInfo(id: 2))
        server.add(VolumeInfo(id: 3, ttl: ttl, size: 99, fileCount: 1))
        topology.report(server.report, from: server)
        topology.adopt()
        var scheduler = Scheduler(MasterConfiguration(directory: "").schedulerSettings)
        let started = [0, 3599, 3600].map { seconds in
            scheduler.next(topology, Conditions(now: .seconds(seconds), wallSeconds: 1)).jobs
                .map { "\($0.kind) \($0.volume)" }
        }
        #expect(started == [[], [], ["expire 1"]])
        topology.restrictions[1] = scheduler.restriction(of: 1)
        topology.refresh(1)
        #expect(topology.volumes[1]?.reason == .retiring)
    }
}
