import Allocation
import Cluster
import Model
import Platform
import ReplicaControl
import Locks
import Testing

@testable import Master

@Suite struct TopologyTests {
    static let limit: UInt64 = 1 << 20

    private func topology() -> Topology {
        Topology(volumeSizeLimit: TopologyTests.limit, acceptedVolumeID: 1000)
    }

    private func reason(_ topology: Topology, _ id: VolumeID) -> String? {
        topology.volumes[id]?.reason?.description
    }

    private func isWritable(_ topology: Topology, _ id: VolumeID) -> Bool {
        guard let entry = topology.volumes[id] else { return false }
        return topology.layouts[entry.layout].isWritable(id)
    }

    @Test func volumesLeaveAndComeBackByThemselves() {
        var topology = topology()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 3))
        topology.report(server.report, from: server)
        #expect(isWritable(topology, 3))

        server.change(3) { $0.size = TopologyTests.limit }
        topology.report(server.report, from: server)
        #expect(!isWritable(topology, 3))
        #expect(reason(topology, 3) == "full: 1048576 bytes, the limit is 1048576")

        server.change(3) {
            $0.size = TopologyTests.limit - 1
            $0.readOnlyReason = "disk failed"
        }
        topology.report(server.report, from: server)
        #expect(reason(topology, 3) == "read-only on a:1: disk failed")

        server.change(3) { $0.readOnlyReason = nil }
        topology.report(server.report, from: server)
        #expect(isWritable(topology, 3))
        #expect(topology.layouts[0].crowded == 1)

        topology.restrictions[3] = .vacuum
        topology.refresh(3)
        #expect(reason(topology, 3) == "being vacuumed")
        topology.restrictions[3] = nil
        topology.refresh(3)
        #expect(isWritable(topology, 3))
        topology.checkInvariants()
    }

    @Test func copiesMustBeConnected() throws {
        var topology = topology()
        let volume = VolumeInfo(id: 3, replication: try ReplicaPlacement(parsing: "001"))
        let one = FakeServer("a:1")
        let two = FakeServer("b:1")
        one.add(volume)
        two.add(volume)
        topology.report(one.report, from: one)
        #expect(reason(topology, 3) == "1 of 2 replicas connected: on a:1")
        topology.report(two.report, from: two)
        #expect(isWritable(topology, 3))
        #expect(
            topology.targets(topology.layouts[0].slots[0].servers).map(\.url) == ["a:1", "b:1"])
        topology.disconnect(one.id)
        #expect(reason(topology, 3) == "1 of 2 replicas connected: on b:1")
        two.change(3) { $0.collection = "x" }
        topology.report(two.report, from: two)
        topology.report(one.report, from: one)
        #expect(
            reason(topology, 3)
                == "replicas differ: {collection: replication:001 ttl: disk:hdd} on a:1, but "
                + "{collection:x replication:001 ttl: disk:hdd} on b:1")
        topology.disconnect(one.id)
        topology.disconnect(two.id)
        #expect(topology.volumes.isEmpty)
        #expect(topology.shownLayouts.isEmpty)
        topology.checkInvariants()
    }

    @Test func anUnlistedReplicaIsNamedOnlyWithoutAMember() {
        var topology = topology()
        let member = FakeServer("a:1")
        let other = FakeServer("b:1")
        member.add(VolumeInfo(id: 3, fileCount: 9))
        other.add(VolumeInfo(id: 3, fileCount: 70))
        topology.report(member.report, from: member)
        topology.adopt()
        _ = topology.changes.take()
        topology.report(other.report, from: other)
        #expect(topology.places(of: 3).map(\.url) == ["a:1"] && isWritable(topology, 3))
        #expect(topology.changes.list.isEmpty)
        #expect(topology.allLocations.first { $0.server.url == "b:1" }?.added == [])
        topology.disconnect(member.id)
        #expect(topology.places(of: 3).map(\.url) == ["b:1"])
        #expect(reason(topology, 3)?.hasPrefix("only stale replicas are connected, on b:1") == true)
        topology.report(member.report, from: member)
        #expect(topology.places(of: 3).map(\.url) == ["a:1"])
        topology.checkInvariants()
    }

    @Test func aSilentServerGetsNoFilesAndIsNamedLast() throws {
        var topology = topology()
        let servers = [FakeServer("a:1"), FakeServer("b:1")]
        for server in servers {
            server.add(VolumeInfo(id: 3, replication: try ReplicaPlacement(parsing: "001")))
            topology.report(server.report, from: server)
        }
        for second in 1...ServerNode.silenceLimit {
            #expect(isWritable(topology, 3))
            topology.report(servers[1].report, from: servers[1])
            let silent = topology.countSilentSecond().compactMap { topology.noteSilence(of: $0) }
            #expect(silent == (second == ServerNode.silenceLimit ? ["a:1"] : []))
        }
        #expect(reason(topology, 3) == "a:1 is not responding" && topology.free("") == 7)
        #expect(topology.places(of: 3).map(\.url) == ["b:1", "a:1"])
        topology.report(servers[0].report, from: servers[0])
        #expect(isWritable(topology, 3) && topology.places(of: 3).map(\.url) == ["a:1", "b:1"])
    }

    @Test func growingMakesNoVolumeDirty() {
        var topology = topology()
        let server = FakeServer("a:1")
        server.state.withLock { $0.takesDirectives = true }
        for id in 1...4 { server.add(VolumeInfo(id: VolumeID(id))) }
        topology.report(server.report, from: server)
        topology.dirty = []
        server.change(1) { $0.size = 5000 }
        server.change(2) { $0.readOnlyReason = "marked" }
        server.state.withLock {
            $0.statuses[3]?.damagedFiles = 1
            $0.volumes[4] = nil
            $0.absences[4] = .unmounted
        }
        topology.report(server.report, from: server)
        #expect(topology.dirty == [2, 3, 4])
    }

    /// What a server that gives no reasons means by leaving a volume out.
    @Test(arguments: [
        ("deleted", Absence?.some(.removed)), ("stopping", nil), ("restarted", nil),
        ("directory failed", nil), ("managed", nil),
    ])
    func onlyADeletionCountsAsRemoved(_ event: String, _ absence: Absence?) throws {
        var topology = topology()
        topology.catalog.enable(authority: 1)
        let server = FakeServer("a:1")
        server.state.withLock { $0.takesDirectives = event == "managed" }
        server.add(VolumeInfo(id: 3))
        topology.report(server.report, from: server)
        var heartbeat = Heartbeat(server.report)
        heartbeat.volumes = []
        heartbeat.isStopping = event == "stopping"
        if event == "directory failed" { heartbeat.server.disks = [""] }
        try topology.take(
            heartbeat, from: ServerLink(connection: event == "restarted" ? 1 : 0, peer: server))
        let key = try #require(topology.serverKey(server.id))
        #expect(topology.absence(of: 3, on: key) == absence)
        #expect(topology.connectedServers.isEmpty == (event == "stopping"))
    }

    @Test func aReplicaIsNewUntilItIsAMemberUnlessItCameWithItsServer() {
        var topology = topology()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 1))
        var first = server.report
        first.absences = [2: .opening]
        topology.report(first, from: server)
        for id in 2...3 { server.add(VolumeInfo(id: VolumeID(id))) }
        topology.report(server.report, from: server)
        #expect((1...3).flatMap { topology.replicas(of: $0) }.map(\.isNew) == [false, false, true])
        topology.adopt()
        #expect(topology.replicas(of: 3).map(\.isNew) == [false])
    }

    @Test func aReplicaThatReturnsBeforeItsRemovalIsCommittedIsAdmittedAgain() throws {
        var topology = topology()
        topology.catalog.enable(authority: 1)
        let servers = [FakeServer("a:1"), FakeServer("b:1")]
        for server in servers {
            server.state.withLock { $0.takesDirectives = false }
            server.add(VolumeInfo(id: 1, replication: ReplicaPlacement(stored: 1)))
            topology.report(server.report, from: server)
        }
        topology.adopt()
        var heartbeat = Heartbeat(servers[1].report)
        heartbeat.volumes = []
        try topology.take(heartbeat, from: ServerLink(connection: 0, peer: servers[1]))
        let set = try #require(ReplicaSet(1, in: topology))
        var row = set.row
        row.completeAdoption(without: [try #require(set.missing.first).directory])

        topology.report(servers[1].report, from: servers[1])
        topology.catalog.apply(.put(row))
        topology.update([1])
        #expect(ReplicaSet(1, in: topology)?.members.count == 2)
        topology.adopt()
        #expect(topology.replicas(of: 1).map(\.isNew) == [false, false])
    }

    @Test func aSmallDiskGetsSeveralSmallerVolumes() {
        var topology = Topology(volumeSizeLimit: 30 << 30, acceptedVolumeID: 10)
        let server = FakeServer("a:1")
        server.state.withLock { $0.space = ["": DiskSpace(total: 2 << 30, free: 1 << 30)] }
        for (size, wantsRoom) in [(UInt64(100 << 20), false), (240 << 20, true)] {
            server.add(VolumeInfo(id: 1, size: size))
            topology.report(server.report, from: server)
            #expect(topology.layouts[0].writables == [1])
            #expect(topology.layouts[0].wantsRoom == wantsRoom)
        }
        server.add(VolumeInfo(id: 1, size: 256 << 20))
        topology.report(server.report, from: server)
        #expect(topology.layouts[0].writables == [])
    }

    @Test func aVolumeAboveTheAcceptedIDsTakesNoFiles() {
        var topology = topology()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 2000))
        topology.report(server.report, from: server)
        #expect(reason(topology, 2000) == "its id is too far above the cluster's largest volume id")
        topology.accept(2000)
        #expect(isWritable(topology, 2000))
    }

    @Test func aNewServerAtAnAddressReplacesTheOldOne() {
        var topology = topology()
        let old = FakeServer("a:1")
        old.add(VolumeInfo(id: 1))
        topology.report(old.report, from: old)
        var report = old.report
        report.id = "another"
        report.volumes = [VolumeInfo(id: 2)]
        topology.report(report, from: old)
        #expect(topology.servers.count == 1)
        #expect(topology.volumes.keys.sorted() == [2])
    }

    @Test func aMovedServerIsFoundAtItsNewAddress() {
        var topology = topology()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 1))
        topology.report(server.report, from: server)
        var report = server.report
        report.url = "b:2"
        report.publicURL = "b.example:2"
        topology.report(report, from: server)
        let targets = topology.targets(topology.volumes[1]?.lookup ?? ServerList())
        let locations = String(decoding: targets.flatMap(\.location), as: UTF8.self)
        #expect(
            locations == #"{"url":"b:2","publicUrl":"b.example:2","#
                + #""dataCenter":"DefaultDataCenter","grpcPort":18080}"#)
        #expect(topology.targets(topology.layouts[0].slots[0].servers).map(\.url) == ["b:2"])
    }

    @Test func freeSlotsCountWhatIsBeingMadeAndAreNeverNegative() {
        var topology = topology()
        let server = FakeServer("a:1", slots: ["hdd": 2, "ssd": 1])
        topology.report(server.report, from: server)
        let key = topology.serverKey(server.id) ?? 0
        #expect(topology.free("") == 2)
        #expect(topology.free("ssd") == 1)
        #expect(topology.free("nvme") == 0)
        topology.withServer(key) { $0.reserve("") }
        #expect(topology.free("") == 1)
        for id in 1...4 { server.add(VolumeInfo(id: VolumeID(id))) }
        topology.report(server.report, from: server)
        #expect(topology.free("") == 0)
        #expect(topology.slots.free == 1)
        #expect(
            topology.servers[key]?.whyFull("")
                == "a:1 has 4 of 2 hdd volumes and 1 being created (the limit of its -max)")
        #expect(topology.servers[key]?.whyFull("nvme") == "a:1 has no nvme disk")
    }

    @Test func diskTypesDoNotDependOnCase() {
        var topology = topology()
        let server = FakeServer("a:1", slots: ["HDD": 2, "SSD": 3])
        server.add(VolumeInfo(id: 1, diskType: "Ssd"))
        topology.report(server.report, from: server)
        #expect(topology.free(LayoutKey(diskType: "ssD").diskType) == 2)
        #expect(topology.free(LayoutKey(diskType: "Hdd").diskType) == 2)
        #expect(topology.layouts.map(\.key) == [LayoutKey(diskType: "ssd")])
        topology.checkInvariants()
    }

    /// A server of SeaweedFS names no cluster; its 0 changes nothing.
    @Test(arguments: [(UInt64(1), "", 8), (1, "x", 0)])
    func aServerOfOursWithoutRoomIsBelieved(
        connection: ConnectionID, topologyID: String, free: Int
    ) throws {
        var topology = topology()
        let server = FakeServer("a:1")
        for slots in [8, 0] {
            var heartbeat = Heartbeat(server.report)
            heartbeat.topologyID = topologyID
            heartbeat.maxVolumes = ["": slots]
            heartbeat.condition?.problems =
                slots == 0 ? [.init(.unwritable, in: "/d", "disk full")] : []
            try topology.take(
                heartbeat, from: ServerLink(connection: connection, peer: server))
        }
        #expect(topology.free("") == free)
        let key = try #require(topology.serverKey(server.id))
        #expect(
            topology.servers[key]?.whyFull("")
                == "a:1 has 0 of \(free) hdd volumes, /d: disk full")
    }

    @Test func randomReportsKeepThePartsInAgreement() throws {
        var system = SystemRandomNumberGenerator()
        let seed = system.next()
        var random = SeededGenerator(seed: seed)
        var topology = topology()
        let servers = (0..<5).map { FakeServer("s\($0):1", rack: "r\($0 % 2)") }
        let placements = try ["000", "001", "010"].map(ReplicaPlacement.init(parsing:))
        for _ in 0..<3000 {
            guard let server = servers.randomElement(using: &random),
                let placement = placements.randomElement(using: &random)
            else { return }
            let id = VolumeID.random(in: 1...20, using: &random)
            switch Int.random(in: 0..<8, using: &random) {
            case 0: topology.disconnect(server.id)
            case 1: server.state.withLock { $0.volumes[id] = nil }
            case 2: server.change(id) { $0.size = .random(in: 0...(2 << 20), using: &random) }
            case 3:
                let isReadOnly = Bool.random(using: &random)
                server.change(id) { $0.readOnlyReason = isReadOnly ? "x" : nil }
            case 4: topology.adopt()
            case 5:
                topology.restrictions[id] = Bool.random(using: &random) ? .vacuum : nil
                topology.refresh(id)
            default:
                server.add(
                    VolumeInfo(
                        id: id, collection: Bool.random(using: &random) ? "" : "c",
                        replication: placement))
            }
            if Bool.random(using: &random) { topology.report(server.report, from: server) }
            topology.checkInvariants()
        }
        for server in servers { topology.disconnect(server.id) }
        #expect(topology.volumes.isEmpty, "seed \(seed)")
        #expect(topology.shownLayouts.isEmpty, "seed \(seed)")
    }
}
