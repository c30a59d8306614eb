import Allocation
import Model
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Master

@Suite struct GrowthTests {
    /// Answers `true` once, for a waiting task.
    final class Gate: Sendable {
        private let waiting = Mutex<(open: Bool, waiters: [CheckedContinuation<Void, Never>])>(
            (false, []))

        func wait() async {
            await withCheckedContinuation { continuation in
                let isOpen = waiting.withLock { state in
                    if !state.open { state.waiters.append(continuation) }
                    return state.open
                }
                if isOpen { continuation.resume() }
            }
        }

        func open() {
            let waiters = waiting.withLock { state in
                state.open = true
                defer { state.waiters = [] }
                return state.waiters
            }
            for waiter in waiters { waiter.resume() }
        }
    }

    @Test(arguments: [("000", 7), ("001", 6), ("002", 3), ("003", 1)])
    func aFirstAssignMakesVolumes(_ replication: String, _ volumes: Int) async throws {
        let core = try await makeCore()
        let servers = (0..<4).map { FakeServer("s\($0):1", slots: ["": 20]) }
        for server in servers { try await core.report(server.report, from: server) }
        let given = try await core.assign(assignRequest(replication: replication))
        #expect((1...VolumeID(volumes)).contains(given.fid.volume))
        #expect(given.fid.key == 1)
        await settled(core)
        let copies = servers.flatMap { $0.report.volumes }
        #expect(Set(copies.map(\.id)) == Set(1...VolumeID(volumes)))
        #expect(copies.count == volumes * (try ReplicaPlacement(parsing: replication).copies))
    }

    @Test func aClientThatWouldWriteToEveryReplicaIsToldOfOne() async throws {
        let core = try await makeCore()
        let servers = (0..<2).map { FakeServer("s\($0):1", slots: ["": 20]) }
        for server in servers { try await core.report(server.report, from: server) }
        var message = MasterPb_AssignRequest.with { $0.replication = "001" }
        var request = try core.assignRequest(message)
        #expect(MasterPb_AssignResponse(try await core.assign(request)).replicas.count == 1)
        message.expectedDataSize = 4096
        request = try core.assignRequest(message)
        let response = MasterPb_AssignResponse(try await core.assign(request))
        #expect(response.replicas.isEmpty && !response.location.url.isEmpty)
        await settled(core)
    }

    /// Waits until no growth is under way.
    private func settled(_ core: MasterCore) async {
        await MasterTests.settled { core.growths.isEmpty }
    }

    @Test func freeSlotsLimitGrowth() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1", slots: ["": 3])
        try await core.report(server.report, from: server)
        // the first ones leave room for others
        for collection in ["", "pics", "docs"] {
            _ = try await core.assign(assignRequest(collection))
        }
        await settled(core)
        #expect(server.report.volumes.map(\.id) == [1, 2, 3])
        let refusal = AssignRefusal.noFreeSlots(
            LayoutKey(collection: "logs"), why: "s:1 has 3 of 3 hdd volumes (the limit of its -max)"
        )
        await #expect(throws: refusal) { try await core.assign(assignRequest("logs")) }
        #expect(
            refusal.description
                == "failed to find writable volumes for collection:logs replication:000 ttl: "
                + "error: No writable volumes and no free volumes left for "
                + "{collection:logs replication:000 ttl: disk:hdd}: s:1 has 3 of 3 hdd volumes (the limit of its -max)"
        )
        #expect(core.shared.withLock { $0.topology.shownLayouts.count } == 3)
    }

    @Test func aGrowthTakesAQuarterOfTheRoom() {
        let one = [100, 28, 8, 1].map { GrowthRule.volumes(copies: 1, free: $0) }
        let two = [100, 16, 1].map { GrowthRule.volumes(copies: 2, free: $0) }
        #expect(one == [7, 7, 2, 1] && two == [6, 2, 1])
        var free = 100
        var collections = 0
        while free > 0 {
            free -= GrowthRule.volumes(copies: 1, free: free, others: collections)
            collections += 1
        }
        #expect(collections >= 40)
    }

    @Test func aDeletedCollectionStaysDeleted() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1", slots: ["": 30])
        try await core.report(server.report, from: server)
        // the others of its volumes are still being made when it is deleted
        _ = try await core.assign(assignRequest("pics"))
        #expect(try await core.deleteCollection("pics"))
        #expect(core.growths.isEmpty)
        #expect(server.report.volumes.isEmpty)
        _ = try await core.assign(assignRequest("docs"))
        await settled(core)
        let made = server.report.volumes
        // all but one of these are deleted by hand
        for volume in made.dropFirst() { try await server.deleteVolume(volume.id) }
        try await core.report(server.report, from: server)
        let start = ContinuousClock.now
        for seconds in [0, 31, 62, 93] {
            core.tick(now: start + .seconds(seconds))
            _ = try await core.assign(assignRequest("docs"))
        }
        await settled(core)
        #expect(server.report.volumes.map(\.id) == [made[0].id])
    }

    @Test func withoutServersThereAreNoFreeSlots() async throws {
        let core = try await makeCore()
        await #expect(
            throws: AssignRefusal.noFreeSlots(LayoutKey(), why: "no volume server is connected")
        ) { try await core.assign(assignRequest()) }
    }

    @Test func concurrentAssignsShareOneGrowth() async throws {
        let gate = Gate()
        let core = try await makeCore()
        let server = FakeServer("s:1", slots: ["": 50]) { _ in await gate.wait() }
        try await core.report(server.report, from: server)
        let given = try await withThrowingTaskGroup(of: FileID.self) { group in
            for _ in 0..<200 { group.addTask { try await core.assign(assignRequest()).fid } }
            await MasterTests.settled { core.growths.first?.waiters.count == 200 }
            gate.open()
            return try await group.reduce(into: [FileID]()) { $0.append($1) }
        }
        await settled(core)
        #expect(Set(given.map(\.key)) == Set(1...200))
        #expect(server.report.volumes.count == 7)
    }

    @Test func failedGrowthLeavesNothingBehind() async throws {
        let core = try await makeCore()
        let good = FakeServer("a:1")
        let bad = FakeServer("b:1")
        bad.state.withLock { $0.refusal = PeerError(.failed, "disk full") }
        try await core.report(good.report, from: good)
        try await core.report(bad.report, from: bad)
        do {
            _ = try await core.assign(assignRequest(replication: "001"))
            Issue.record("an assign without volumes was answered")
        } catch let AssignRefusal.growing(_, why) {
            #expect(why?.hasSuffix(" on b:1: disk full") == true, "\(why ?? "")")
        }
        await MasterTests.settled { good.ids.isEmpty }
        core.shared.withLock {
            #expect($0.topology.shownLayouts.isEmpty)
            #expect($0.topology.free("") == 16)
        }
        #expect(core.growths.isEmpty)
        // The first round tries two volumes, and each of the two later rounds only one.
        let usedUp = core.topology.acceptedVolumeID
        #expect(usedUp == 4)
        // The server recovers, and with it the cluster.
        bad.state.withLock { $0.refusal = nil }
        let given = try await core.assign(assignRequest(replication: "001"))
        #expect(given.fid.volume > usedUp)
    }

    @Test func placementThatCannotBeSaysSo() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1")
        try await core.report(server.report, from: server)
        do {
            _ = try await core.assign(assignRequest(replication: "010"))
            Issue.record("placed where there is one rack")
        } catch {
            #expect(
                "\(error)" == "no writable volumes for "
                    + "{collection: replication:010 ttl: disk:hdd}: replication 010 needs 2 racks in one "
                    + "data center, but the cluster has 1 volume server in 1 rack and 1 data center. "
                    + "Choose another replication, or add volume servers with a suitable -dataCenter and -rack"
            )
        }
    }

    @Test func growsWhereItIsAskedFor() async throws {
        let core = try await makeCore()
        let here = FakeServer("a:1", dataCenter: "here")
        let there = FakeServer("b:1", dataCenter: "there")
        try await core.report(here.report, from: here)
        try await core.report(there.report, from: there)
        #expect(try await core.assign(assignRequest(dataCenter: "here")).target.url == "a:1")
        await settled(core)
        #expect(there.report.volumes.isEmpty)
        #expect(try await core.assign(assignRequest(dataCenter: "there")).target.url == "b:1")
        await settled(core)
        for _ in 0..<20 {
            #expect(core.assignNow(try assignRequest(dataCenter: "there"))?.target.url == "b:1")
        }
        await #expect(throws: AssignRefusal.self) {
            try await core.assign(assignRequest(dataCenter: "nowhere"))
        }
    }

    @Test func crowdedVolumesGetCompanyInTheBackground() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1", slots: ["": 20])
        server.add(VolumeInfo(id: 1))
        try await core.report(server.report, from: server)
        _ = try #require(core.assignNow(assignRequest()))
        await settled(core)
        #expect(server.report.volumes.count == 1)
        server.change(1) { $0.size = 990_000 }
        try await core.report(server.report, from: server)
        #expect(core.assignNow(try assignRequest())?.fid.volume == 1)
        await settled(core)
        #expect(server.report.volumes.count == 5)
    }

    @Test func aLayoutThatLostHalfItsVolumesGetsMoreAfterAWhile() async throws {
        let core = try await makeCore()
        let one = FakeServer("a:1", slots: ["": 7])
        let two = FakeServer("b:1", slots: ["": 9])
        for id in 1...6 { one.add(VolumeInfo(id: VolumeID(id))) }
        two.add(VolumeInfo(id: 7))
        try await core.report(one.report, from: one)
        try await core.report(two.report, from: two)
        await MasterTests.settled { core.topology.catalog.volumeCount == 7 }
        core.disconnected(one.id)
        _ = try #require(core.assignNow(assignRequest()))
        let now = ContinuousClock.now
        core.tick(now: now)
        core.tick(now: now + .seconds(29))
        await settled(core)
        #expect(two.report.volumes.count == 1)
        core.tick(now: now + .seconds(31))
        await settled(core)
        #expect(two.report.volumes.count == 7)
    }

    @Test func largeRequestsGetKeysOfTheirOwn() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1")
        try await core.report(server.report, from: server)
        let large = try await core.assign(assignRequest(count: 50_000))
        let next = try await core.assign(assignRequest(count: 1))
        #expect(large.fid.key == KeyWindows.smallest + 1)
        #expect(next.fid.key == 1)
    }

    @Test func warmUpHoldsGrowthBackUntilKnownServersAreBack() async throws {
        let memory = MemoryCluster()
        let first = try await makeCore(state: memory)
        let server = FakeServer("s:1")
        try await first.report(server.report, from: server)
        _ = try await first.assign(assignRequest())
        await settled(first)
        await MasterTests.settled { !memory.state.catalog.directories.isEmpty }
        let second = try await makeCore(state: memory.afterCrash())
        do {
            _ = try await second.assign(assignRequest())
            Issue.record("answered before its volumes were known")
        } catch let AssignRefusal.warmingUp(seconds) {
            #expect((1...16).contains(seconds))
        }
        #expect(try second.locations(of: 1) == ["s:1"])
        if case .warmingUp = second.lookUp(9) {} else { Issue.record("a miss, not a wait") }
        try await second.report(server.report, from: server)
        _ = try #require(second.assignNow(assignRequest()))
        #expect(second.shared.withLock { $0.topology.acceptedVolumeID } == 2)
    }

    @Test func warmUpEndsWhenAwaitedServersReported() {
        let now = ContinuousClock.now
        var warmUp = WarmUp(
            seconds: 15, awaited: ["a:1": [], "b:1": [DirectoryID("disk")]], now: now)
        #expect(warmUp.secondsLeft(now: now + .milliseconds(14_500)) == 1)
        _ = warmUp.reported(ServerIdentity(id: "a", url: "a:1"), now: now)
        #expect(warmUp.secondsLeft(now: now) != nil)
        _ = warmUp.reported(
            ServerIdentity(id: "b", url: "moved:1", directories: ["disk"]), now: now)
        #expect(warmUp.secondsLeft(now: now) == nil)
        var late = WarmUp(seconds: 15, awaited: ["a:1": []], now: now)
        #expect(late.expire(now: now) == false)
        #expect(late.expire(now: now + .seconds(15)) == true)
        #expect(late.expire(now: now + .seconds(16)) == false)
        #expect(WarmUp(seconds: 15, awaited: nil, now: now).secondsLeft(now: now) == 16)
    }

    @Test func reportedIDsAndKeysAreInTheLogBeforeTheyCount() async throws {
        let memory = MemoryCluster()
        let core = try await makeCore(state: memory)
        let server = FakeServer("s:1")
        server.add(VolumeInfo(id: 40, maxKey: 77_000))
        server.add(VolumeInfo(id: 41, maxKey: .max))
        server.add(VolumeInfo(id: 40 + (1 << 21)))
        try await core.report(server.report, from: server)
        let kept = memory.state
        #expect(kept.maxVolumeID == 41)
        #expect(kept.keyCeiling > 77_000)
        let given = try await core.assign(assignRequest())
        #expect(given.fid.key > 77_000)
        #expect(given.fid.volume <= 41)
    }

    @Test func aPlaceWithoutRoomFailsNobodyWhoWantsNone() async throws {
        let core = try await makeCore()
        let failing = FakeServer("a:1", rack: "r1") { _ in
            await MasterTests.settled {
                core.growths.first?.waiters.count == 2
            }
        }
        failing.state.withLock { $0.refusal = PeerError(.failed, "disk full") }
        let other = FakeServer("b:1", rack: "r2")
        try await core.report(failing.report, from: failing)
        try await core.report(other.report, from: other)
        var placed = try assignRequest()
        placed.constraint.rack = "r1"
        let there = Task { [placed] in try await core.assign(placed) }
        await MasterTests.settled { !core.growths.isEmpty }
        #expect(try await core.assign(assignRequest()).target.url == "b:1")
        await #expect(throws: AssignRefusal.self) { try await there.value }
    }
}
