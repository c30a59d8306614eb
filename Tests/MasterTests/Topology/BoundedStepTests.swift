import Allocation
import Model
import Platform
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Cluster
@testable import Master

/// Tables and steps whose cost does not grow with the cluster.
@Suite struct BoundedStepTests {
    @Test(arguments: 2...7) func watchersHearOfAllVolumesOfAServerThatStops(applied: Int) throws {
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 1000)
        let server = FakeServer("a:1")
        for id in VolumeID(1)...300 { server.add(VolumeInfo(id: id)) }
        topology.report(server.report, from: server)
        while !topology.outdated.isEmpty { topology.updateOutdated() }
        _ = topology.changes.take()
        var finalHeartbeat = Heartbeat(server.report)
        finalHeartbeat.volumes = []
        finalHeartbeat.isStopping = true
        for part in finalHeartbeat.parts(after: topology.server(id: server.id)).prefix(applied) {
            try topology.take(part, from: ServerLink(server))
            // None of them is lost: the server only stops.
            #expect(topology.server(id: server.id)?.removed == [])
        }
        topology.disconnect(server.id)
        while !topology.outdated.isEmpty { topology.updateOutdated() }
        #expect(Set(topology.changes.take().flatMap(\.removed)) == Set(1...300))
    }

    @Test func aServerWhoseHeartbeatWaitsIsNotSilent() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        try await core.report(server.report, from: server)
        func silent() -> [ServerKey] {
            core.change { shared in
                (0..<ServerNode.silenceLimit).flatMap { _ in shared.topology.countSilentSecond() }
            }
        }
        #expect(try await core.withTurn(of: server.id) { silent() }.isEmpty)
        #expect(silent().count == 1)
    }

    @Test func checksSlowDownWhileHeartbeatsWait() {
        let topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 1000)
        var scheduler = Scheduler(
            SchedulerSettings(repairDelay: nil, balanceInterval: nil, vacuumInterval: nil))
        var conditions = Conditions(now: .zero, wallSeconds: 1)
        let step = VolumeID(Scheduler.checkLimit)
        let pause = Scheduler.backlogPause * Scheduler.checkLimit
        scheduler.markDirty(1...1000)
        conditions.hasHeartbeatBacklog = true
        for _ in 0..<3 { #expect(scheduler.next(topology, conditions).wakeAt == pause) }
        #expect(!scheduler.isBusy(step) && scheduler.isBusy(step + 1))
        conditions.now = pause
        conditions.hasHeartbeatBacklog = false
        #expect(scheduler.next(topology, conditions).wakeAt == pause && !scheduler.isBusy(2 * step))
    }

    @Test func aSearchFindsEveryVolumeOfARareServer() {
        var layout = Layout(key: LayoutKey())
        var random = SeededGenerator(seed: 2)
        for id in VolumeID(0)..<1000 {
            let servers = ServerList((300..<307).contains(id) ? [1, 7] : [1, 9])
            layout.setWritable(
                WritableSlot(
                    volume: id, isCrowded: false, remaining: 1, averageFile: 0, servers: servers))
        }
        let found = (0..<100).compactMap { _ in layout.search(random: &random, on: [2, 7, 8]) }
        #expect(Set(found.map { layout.slots[$0].volume }) == Set(300..<307) && found.count == 100)
        #expect(layout.search(random: &random, on: [2, 8]) == nil)
        #expect(layout.search(random: &random, on: []) == nil)
    }

    @Test func assignsForOneOfManyServersUseAllItsVolumes() async throws {
        let core = try await makeCore()
        let topology = Topology(
            acceptedVolumeID: 2000, servers: ["rare:1": 1...3, "common:1": 4...2000])
        var request = try assignRequest()
        request.constraint.node = "rare:1"
        let found = core.shared.withLock { [topology, request] shared in
            let own = exchange(&shared.topology, with: topology)
            defer { shared.topology = own }
            return (0..<100).map { (tick: UInt64) -> VolumeID? in
                let attempt = shared.assign(request, key: 1, time: tick)
                guard case .assigned(let assigned) = attempt else { return nil }
                return assigned.fid.volume
            }
        }
        #expect(Set(found) == [1, 2, 3])
    }

    @Test func aPagedArrayBehavesAsAnArray() {
        var random = Seed("paged array")
        var paged = PagedArray<UInt64>()
        var model = [UInt64]()
        for goal in [600, 255, 257, 0, 256] {
            let copy = paged
            let copied = model
            while model.count < goal {
                model.append(random.next())
                paged.append(model[model.count - 1])
                let index = Int(random.next() % UInt64(model.count))
                paged[index] = UInt64(goal)
                model[index] = UInt64(goal)
            }
            while model.count > goal { #expect(paged.removeLast() == model.removeLast()) }
            #expect(Array(paged) == model && Array(copy) == copied)
        }
    }

    @Test(arguments: [0, 0xFFFF_FFFF, 0x1_0000_0000, 0x500_0000_0003, .max] as [UInt64])
    func aReplicaKeepsNumbersOfAnySize(number: UInt64) {
        var info = VolumeInfo(id: 1)
        var status = ReplicaStatus(openID: number)
        info.size = number
        info.fileCount = number
        info.deleteCount = number ^ 1
        info.deletedByteCount = number
        info.modifiedAtSecond = Int64(bitPattern: number)
        status.epoch = number
        status.scrubbedAt = number ^ 2
        var table = ServerReplicas()
        let replicas = [
            ReportedReplica(info: VolumeInfo(id: 2), status: ReplicaStatus(openID: 1)),
            ReportedReplica(info: info, status: status),
        ]
        for replica in replicas { _ = table.update(replica) }
        #expect(Array(table.values) == replicas)
    }

    @Test func aServerGetsNoMoreVolumesThanItMayReport() throws {
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 1000)
        let server = FakeServer("a:1", slots: ["": 1 << 20])
        server.add(VolumeInfo(id: 1))
        topology.report(server.report, from: server)
        let free = try #require(topology.server(id: server.id)).free("")
        #expect(free == ServerNode.placementLimit - 1 && free < Topology.serverVolumeLimit)
    }
}
