import Allocation
import Cluster
import Model
import Locks
import Testing
import ReplicaControl

@testable import Master

extension MasterCore {
    /// Vacuums every volume; returns how many were compacted.
    fileprivate func compacted() async throws -> Int {
        try await #require(executor).vacuum(Array(topology.volumes.keys), threshold: 0.3).compacted
    }
}

@Suite struct VacuumTests {
    private func cluster(
        _ copies: String = "000", servers count: Int = 1, volumes: ClosedRange<VolumeID> = 1...3
    ) async throws -> (MasterCore, [FakeServer]) {
        let core = try await makeCore()
        let servers = (0..<count).map { FakeServer("s\($0):1", slots: ["": 20]) }
        for server in servers {
            for id in volumes {
                server.add(
                    VolumeInfo(
                        id: id, replication: try ReplicaPlacement(parsing: copies), size: 5000,
                        fileCount: 10, deleteCount: 5, deletedByteCount: 2500))
            }
            try await core.report(server.report, from: server)
        }
        return (core, servers)
    }

    @Test func onlyVolumesAboveTheThresholdAreCompacted() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0.2, 2: 0.31, 3: 0.9] }
        #expect(try await core.compacted() == 2)
        #expect(servers[0].calls.sorted() == ["commit 2", "commit 3", "compact 2", "compact 3"])
        #expect(core.topology.volumes[2]?.reason == nil)
        let replicas = try #require(core.topology.servers.values.first).volumes
        #expect((1...3).map { replicas[$0]?.info.size } == [5000, 100, 100])
    }

    @Test func volumesThatTakeDeletesAloneAreCompacted() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0.9, 2: 0.9, 3: 0.9] }
        servers[0].change(1) { $0.readOnlyReason = "an operator's mark" }
        servers[0].change(2) {
            $0.readOnlyReason = "the disk is nearly full"
            $0.readOnlyCanDelete = true
        }
        try await core.report(servers[0].report, from: servers[0])
        #expect(try await core.compacted() == 2)
        #expect(servers[0].calls.sorted() == ["commit 2", "commit 3", "compact 2", "compact 3"])
    }

    @Test func copiesOfAVolumeAreCompactedOneAfterTheOther() async throws {
        let (core, servers) = try await cluster("001", servers: 2, volumes: 1...4)
        for server in servers {
            server.state.withLock { $0.garbage = [1: 0.9, 2: 0.9, 3: 0.9, 4: 0.9] }
        }
        #expect(try await core.compacted() == 4)
        for server in servers {
            #expect(server.calls.count == 8)
            #expect(server.state.withLock { $0.mostRunning } == 1)
        }
    }

    @Test func aVolumeTakesNoFilesWhileItIsCompactedAndOthersWaitForItsServer() async throws {
        let (core, servers) = try await cluster(volumes: 1...2)
        let gate = GrowthTests.Gate()
        servers[0].state.withLock {
            $0.garbage = [1: 0.9, 2: 0.9]
            $0.onCompact = { await gate.wait() }
        }
        async let first = core.vacuum(threshold: 0.3, volume: 1)
        await settled { servers[0].calls == ["compact 1"] }
        #expect(core.topology.volumes[1]?.reason == .vacuuming)
        let hurried = try await #require(core.executor).vacuum(
            [2], threshold: 0.3, queueTimeout: .zero)
        #expect(hurried.compacted == 0 && hurried.busy == [2])
        async let second = core.vacuum(threshold: 0.3, volume: 2)
        gate.open()
        #expect(await [first, second] == [nil, nil])
        #expect(servers[0].calls == ["compact 1", "commit 1", "compact 2", "commit 2"])
    }

    @Test func volumesWithMissingCopiesAreLeftAlone() async throws {
        let (core, servers) = try await cluster("001", servers: 1, volumes: 1...1)
        servers[0].state.withLock { $0.garbage = [1: 0.9] }
        #expect(try await core.compacted() == 0)
        #expect(servers[0].calls.isEmpty)
    }
}

@Suite struct VacuumOfCopiesTests {
    private func cluster() async throws -> (MasterCore, [FakeServer]) {
        let core = try await makeCore()
        let servers = (0..<3).map { FakeServer("s\($0):1", slots: ["": 20]) }
        for server in servers {
            server.add(
                VolumeInfo(
                    id: 1, replication: try ReplicaPlacement(parsing: "002"), size: 5000,
                    fileCount: 10, deleteCount: 5, deletedByteCount: 2500))
            server.state.withLock { $0.garbage = [1: 0.5] }
            try await core.report(server.report, from: server)
        }
        return (core, servers)
    }

    @Test func nothingIsSwitchedUnlessEveryCopyIsReady() async throws {
        let (core, servers) = try await cluster()
        servers[2].state.withLock { $0.compactFailure = PeerError(.failed, "disk full") }
        #expect(try await core.compacted() == 0)
        for server in servers { #expect(server.calls == ["compact 1", "cleanup 1"]) }
        #expect(core.topology.volumes[1]?.reason == nil)
        servers[2].state.withLock { $0.compactFailure = nil }
        #expect(try await core.compacted() == 1)
        for server in servers { #expect(server.calls.suffix(2) == ["compact 1", "commit 1"]) }
    }

    @Test func aCopyWithoutGarbageIsLeftAsItIs() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0] }
        servers[1].state.withLock { $0.garbage = [1: 0.1] }
        #expect(try await core.compacted() == 1)
        #expect(servers[0].calls.isEmpty)
        #expect(servers[1].calls == ["compact 1", "commit 1"])
    }

    @Test func aCopyThatGoesMeanwhileStopsIt() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.onCompact = { core.disconnected(servers[2].id) } }
        #expect(try await core.compacted() == 0)
        for server in servers.prefix(2) { #expect(server.calls == ["compact 1", "cleanup 1"]) }
        #expect(
            core.topology.volumes[1]?.reason?.description
                == "2 of 3 replicas connected: on s0:1, s1:1")
    }

    @Test func onlyWhatIsWishedIsVacuumed() async throws {
        let (core, servers) = try await cluster()
        #expect(await core.vacuum(threshold: 0.3, volume: 2) == nil)
        #expect(await core.vacuum(threshold: 0.3, collection: "x") == nil)
        #expect(servers.flatMap(\.calls).isEmpty)
        core.shared.withLock {
            $0.toolPauses.setVacuum(isDisabled: true, forWorker: false, by: "", now: 0)
        }
        #expect(await core.vacuum(threshold: 0.3, volume: 1) == nil)
        #expect(servers[0].calls == ["compact 1", "commit 1"])
    }
}

@Suite struct DeletedCollectionTests {
    @Test func serversThatWereAwayDeleteTheirVolumesWhenTheyAreBack() async throws {
        let core = try await makeCore()
        let here = FakeServer("a:1", slots: ["": 20])
        let away = FakeServer("b:1")
        here.add(VolumeInfo(id: 1, collection: "pics"))
        for id in 2...3 { away.add(VolumeInfo(id: VolumeID(id), collection: "pics", fileCount: 9)) }
        away.add(VolumeInfo(id: 4))
        for server in [here, away] { try await core.report(server.report, from: server) }
        await settled { core.topology.catalog.volumeCount == 4 }
        // One that stops says that it has nothing, and goes.
        var finalHeartbeat = away.report
        finalHeartbeat.volumes = []
        finalHeartbeat.directorySlots = []
        try await core.report(finalHeartbeat, from: away)
        core.disconnected(away.id)
        #expect(try await core.deleteCollection("pics"))
        #expect(try await !core.deleteCollection("pics"))
        // The same name once more, on the server that is back, too.
        let fresh = try await core.assign(assignRequest("pics")).fid.volume
        #expect(fresh > 4)
        await settled { core.growths.isEmpty }
        away.add(VolumeInfo(id: fresh + 20, collection: "pics"))
        try await core.report(away.report, from: away)
        #expect(core.topology.volumes[3] == nil)
        await settled { away.calls.sorted() == ["delete 2", "delete 3"] }
        try await core.report(away.report, from: away)
        #expect(core.topology.volumes[4]?.reason == nil)
        #expect(core.topology.volumes[fresh + 20]?.reason == nil)
        #expect(core.topology.volumes[fresh] != nil)
        #expect(away.calls.count == 2)
        core.topology.checkInvariants()
    }

    /// The server's own id follows from the first directory that it can use.
    @Test(arguments: [["", "b"], ["a", ""]])
    func directoriesThatWereAwayLoseTheirsWhenTheyAreBack(_ usable: [String]) async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        for id in 2...3 {
            server.add(VolumeInfo(id: VolumeID(id), collection: "pics", fileCount: 9))
        }
        var whole = server.report
        whole.directoryIDs = ["a", "b"]
        whole.volumes[1].diskID = 1
        try await core.report(whole, from: server)
        await settled { core.topology.catalog.volumeCount == 2 }
        core.disconnected(server.id)
        var part = whole
        part.directoryIDs = usable
        part.volumes.remove(at: usable[0].isEmpty ? 0 : 1)
        if usable[0].isEmpty { part.id = "of b" }
        try await core.report(part, from: server)
        server.state.withLock { $0.heartbeat = nil }
        async let isDeleted = core.deleteCollection("pics")
        await settled { server.calls == ["delete \(part.volumes[0].id)"] }
        whole.volumes.removeAll { $0.id == part.volumes[0].id }
        part.volumes = []
        try await core.report(part, from: server)
        #expect(try await isDeleted)
        core.disconnected(part.id)
        try await core.report(whole, from: server)
        await settled { server.ids.isEmpty }
    }
}
