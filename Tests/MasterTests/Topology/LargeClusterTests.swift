import Allocation
import CatalogSupport
import Model
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Cluster
@testable import Master

/// What keeps a leader responsive, and correct, while it has more to do than fits into one step.
@Suite struct LargeClusterTests {
    /// A leader that has only what was committed, and no heartbeat yet.
    private func successor(of cluster: ManagedCluster) async throws -> MasterCore {
        await settled { cluster.masters.state.catalog.directories.count == cluster.servers.count }
        let next = cluster.masters.afterCrash()
        cluster.masters.elect(nil)
        return try await makeCore(state: next) { $0.warmUpSeconds = 3600 }
    }

    private func found(_ core: MasterCore, collection: String = "") -> [String] {
        guard case .found(let places) = core.lookUp(3, collection: collection) else { return [] }
        return places.map { "\($0.url) \($0.publicURL) \($0.grpcPort)" }
    }

    @Test func aNewLeaderNamesTheCatalogsMembersAndAssignsNone() async throws {
        let cluster = try await ManagedCluster("r", "r", "r", replication: "001")
        let core = try await successor(of: cluster)
        #expect(found(core) == ["s0:1 s0:1 18080", "s1:1 s1:1 18080"])
        #expect(found(core, collection: "other").isEmpty)
        let request = try assignRequest(replication: "001")
        try await core.report(cluster.servers[0].report, from: cluster.servers[0])
        #expect(core.assignNow(request) == nil)
        #expect(try core.locations(of: 3) == ["s0:1", "s1:1"])
        try await core.report(cluster.servers[1].report, from: cluster.servers[1])
        #expect(core.assignNow(request)?.fid.volume == 3)
    }

    @Test func theCatalogNamesNoReplicaThatMayBeStale() async throws {
        let cluster = try await ManagedCluster("r", "r", "r", replication: "001")
        let core = try await successor(of: cluster)
        let stored = try #require(core.topology.catalog[3])
        func lookUp(after change: (inout Allocation.VolumeRow) -> Void) -> [String] {
            var row = stored
            change(&row)
            return core.shared.withLock { [row] shared in
                let catalog = shared.topology.catalog
                defer { shared.topology.catalog = catalog }
                shared.topology.catalog.apply(.put(row))
                return shared.places(of: 3).map(\.url)
            }
        }
        for role in CatalogReplica.Role.allCases where role != .member {
            #expect(lookUp { $0.force(role, for: DirectoryID("id-s1:1")) } == ["s0:1"])
        }
        for stage in Allocation.VolumeRow.Stage.allCases where stage != .established {
            #expect(lookUp { $0.force(stage) }.isEmpty)
        }
        // One has a new disk, and the other has lost the volume.
        var wiped = cluster.servers[0].report
        wiped.id = "new"
        wiped.directoryIDs = ["new"]
        wiped.volumes = []
        try await core.take(Heartbeat(wiped), from: ServerLink(cluster.servers[0]))
        #expect(found(core) == ["s1:1 s1:1 18080"])
        cluster.servers[1].state.withLock { $0.volumes = [:] }
        try await core.report(cluster.servers[1].report, from: cluster.servers[1])
        #expect(found(core).isEmpty)
    }

    @Test func anUnlistedReplicaIsNotNamedWhileMembersMayStillReport() async throws {
        let core = try await successor(of: ManagedCluster("r", "r", replication: "001"))
        let copy = FakeServer("copy:1")
        copy.add(VolumeInfo(id: 3, replication: try ReplicaPlacement(parsing: "001"), size: 500))
        try await core.report(copy.report, from: copy)
        #expect(found(core) == ["s0:1 s0:1 18080", "s1:1 s1:1 18080"])
        #expect(core.topology.announcedLocations.locations(of: 3).isEmpty)
        core.change { $0.leader?.warmUp = WarmUp(seconds: 0, now: .now) }
        #expect(found(core) == ["copy:1 copy:1 18080"])
        #expect(core.topology.announcedLocations.locations(of: 3).map(\.url) == ["copy:1"])
    }

    @Test func theWarmUpEndsWhenServersHaveTakenEachOthersAddresses() {
        let now = ContinuousClock.now
        var warmUp = WarmUp(
            seconds: 15, awaited: ["a:1": [DirectoryID("a")], "b:1": [DirectoryID("b")]], now: now)
        _ = warmUp.reported(ServerIdentity(id: "a", url: "b:1", directories: ["a"]), now: now)
        #expect(warmUp.awaitedURLs == ["b:1"])
        _ = warmUp.reported(ServerIdentity(id: "b", url: "c:1", directories: ["b"]), now: now)
        #expect(warmUp.awaitedURLs.isEmpty && warmUp.secondsLeft(now: now) == nil)
    }

    @Test func aForgottenServerIsNoLongerAwaited() {
        let warmUp = WarmUp(
            seconds: 15, awaited: ["forgotten:1": [DirectoryID("a")], "remembered:1": []], now: .now
        )
        #expect(warmUp.awaitedURLs(in: Catalog()) == ["remembered:1"])
    }

    @Test func theWarmUpLastsWhileAwaitedServersKeepComing() {
        let start = ContinuousClock.now
        var warmUp = WarmUp(seconds: 15, awaited: ["a:1": [], "b:1": [], "c:1": []], now: start)
        _ = warmUp.reported(ServerIdentity(id: "a", url: "a:1"), now: start + .seconds(14))
        _ = warmUp.reported(ServerIdentity(id: "x", url: "x:1"), now: start + .seconds(16))
        #expect(warmUp.secondsLeft(now: start + .seconds(16)) != nil)
        #expect(warmUp.secondsLeft(now: start + .seconds(17)) == nil)
        _ = warmUp.reported(ServerIdentity(id: "b", url: "b:1"), now: start + .seconds(18))
        #expect(warmUp.secondsLeft(now: start + .seconds(18)) == nil)
    }

    private func largeTopology() -> Topology {
        var topology = Topology(
            acceptedVolumeID: 1000, servers: ["a:1": 1...300, "b:1": 301...600])
        topology.adopt()
        return topology
    }

    @Test func aServerThatHasGoneIsNotNamedWhileItsVolumesAreBeingRefreshed() async throws {
        let core = try await makeCore()
        let large = largeTopology()
        let request = try assignRequest()
        core.shared.withLock { shared in
            let own = shared.topology
            defer { shared.topology = own }
            shared.topology = large
            shared.topology.disconnect("id-a:1")
            #expect(!shared.topology.outdated.isEmpty)
            #expect(shared.topology.places(of: 300).isEmpty)
            let health = Health(
                shared.topology, Scheduler(core.configuration.schedulerSettings), shared.conditions)
            #expect(health.count(.lost) == 300 && health.volumeCount == 600)
            for _ in 0..<2000 {
                guard case .assigned(let assigned) = shared.assign(request, key: 1) else {
                    Issue.record("no file id")
                    break
                }
                #expect(assigned.target.url == "b:1")
            }
            while !shared.topology.outdated.isEmpty { shared.topology.updateOutdated() }
            shared.topology.checkInvariants()
            #expect(
                shared.topology.volumes.count == 300 && shared.topology.replicaServers.count == 300)
        }
    }

    @Test func aLeaderRefreshesAllVolumesOfALargeServerThatHasGone() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        for id in VolumeID(1)...300 { server.add(VolumeInfo(id: id)) }
        try await core.report(server.report, from: server)
        core.shared.withLock { shared in
            shared.topology.disconnect(server.id)
            shared.publish()
            let stateVersion = shared.stateVersion
            shared.publish()
            #expect(!shared.topology.outdated.isEmpty && shared.stateVersion == stateVersion)
        }
        try await core.report(server.report, from: server)
        core.disconnected(server.id)
        await settled { core.topology.volumes.isEmpty && core.topology.outdated.isEmpty }
    }

    /// Server 1 has a former replica, server 2 the member that is late, and server 3 is empty.
    @Test(arguments: [(1, Job.Kind.rejoin), (3, .repair)])
    func aMemberThatReportsLateKeepsItsPlace(early: Int, replacement: Job.Kind) async throws {
        let cluster = try await ManagedCluster("r", "r", "r", replication: "001") {
            $0.repairAfterSeconds = 1
        }
        await settled { cluster.masters.state.catalog.directories.count == 3 }
        cluster.core.disconnected(cluster.servers[1].id)
        await settled { cluster.lookup == ["s0:1", "s2:1"] && cluster.isIdle }
        let core = try await successor(of: cluster)
        let spare = FakeServer("s3:1", rack: "r")
        spare.state.withLock { $0.takesDirectives = true }
        for server in [cluster.servers[0], (cluster.servers + [spare])[early]] {
            try await core.report(server.report, from: server)
        }
        func jobs(isWarmingUp: Bool) -> [Job.Kind] {
            var scheduler = Scheduler(
                SchedulerSettings(
                    repairDelay: .seconds(1), balanceInterval: nil, vacuumInterval: nil))
            var kinds = [Job.Kind]()
            var conditions = Conditions(now: .zero, wallSeconds: 1)
            conditions.isWarmingUp = isWarmingUp
            while conditions.now < .seconds(5) {
                let next = scheduler.next(core.topology, conditions)
                for job in next.jobs where job.kind.isControl {
                    scheduler.finish(job, nil, conditions)
                }
                kinds += next.jobs.map(\.kind).filter { !$0.isControl }
                conditions.now = next.wakeAt
            }
            return kinds
        }
        #expect(jobs(isWarmingUp: true) == [])
        #expect(jobs(isWarmingUp: false) == [replacement])
    }

    @Test func theSweepChecksEveryRowAfterTheWarmUp() {
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 1000)
        topology.catalog = largeTopology().catalog
        var settings = SchedulerSettings(
            repairDelay: nil, balanceInterval: nil, vacuumInterval: nil)
        settings.eagerSweepLimit = 100
        var scheduler = Scheduler(settings)
        var conditions = Conditions(now: .zero, wallSeconds: 1)
        func run(for time: Duration) {
            let end = conditions.now + time
            while conditions.now < end {
                conditions.now = scheduler.next(topology, conditions).wakeAt
            }
        }
        conditions.isWarmingUp = true
        run(for: .seconds(1))
        #expect(scheduler.isAwaitingSweep && scheduler.states.count == Scheduler.patrolLimit)
        conditions.isWarmingUp = false
        run(for: .milliseconds(500))
        #expect(!scheduler.isAwaitingSweep && scheduler.states.count == 600)
    }

    @Test func tablesAndTimersBehaveAsTheirModels() {
        var random = Seed("volume tables")
        var table = VolumeTable<UInt64>()
        var model = [VolumeID: UInt64]()
        var timers = TimerQueue()
        var times = [Duration]()
        for _ in 0..<3000 {
            let id =
                [0, 100, VolumeID.max - 69][Int(random.next() % 3)] + VolumeID(random.next() % 70)
            let value = random.next() % 2 == 0 ? random.next() : nil
            #expect(table[id] == model[id])
            table[id] = value
            model[id] = value
            times.append(.seconds(random.next() % 500))
            timers.add(id, at: times[times.count - 1])
        }
        #expect(table.keys == model.keys.sorted() && table.count == model.count)
        #expect(table.values.sorted() == model.values.sorted())
        var due: [Duration] = []
        while let timer = timers.popDue(now: .seconds(400)) { due.append(timer.at) }
        #expect(due == times.filter { $0 <= .seconds(400) }.sorted())
        for keys in [[], [0], [3, 1, 2], [1, 2, 3, 4], [Int(UInt32.max)]] {
            #expect(Array(ServerList(keys)) == keys)
        }
    }

    @Test func connectedServersGoFirstThenTheNewestAndNoneThatGaveUp() async throws {
        let queue = IntakeQueue()
        let (order, turns) = AsyncStream.makeStream(of: Int.self)
        var tasks: [Task<Void, any Error>] = []
        try await queue.withTurn(isNewServer: true) {
            for (number, isNew) in [true, false, true, false, true].enumerated() {
                tasks.append(
                    Task {
                        try await queue.withTurn(isNewServer: isNew) {
                            _ = turns.yield(number)
                        }
                    })
                await settled { queue.count == number + 1 }
            }
            tasks[2].cancel()
            await settled { queue.count == 4 }
        }
        for task in tasks { _ = await task.result }
        turns.finish()
        #expect(await order.reduce(into: [Int]()) { $0.append($1) } == [1, 4, 3, 0])
    }
}
