import Model
import Synchronization
import Testing
import Wire

@testable import Master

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
            _ = try await core.report(server.report, from: server)
        }
        return (core, servers)
    }

    @Test func onlyVolumesAboveTheThresholdAreCompacted() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0.2, 2: 0.31, 3: 0.9] }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 2)
        #expect(servers[0].calls == ["compact 2", "commit 2", "compact 3", "commit 3"])
        core.shared.withLock {
            #expect($0.topology.volumes[2]?.reason == nil)
            #expect($0.topology.volumes[2]?.isVacuuming == false)
        }
    }

    @Test func volumesThatTakeDeletesAloneAreCompacted() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0.9, 2: 0.9, 3: 0.9] }
        servers[0].change(1) { $0.readOnlyReason = "an operator's mark" }
        servers[0].change(2) {
            $0.readOnlyReason = "the disk is nearly full"
            $0.readOnlyCanDelete = true
        }
        _ = try await core.report(servers[0].report, from: servers[0])
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 2)
        #expect(servers[0].calls == ["compact 2", "commit 2", "compact 3", "commit 3"])
    }

    @Test func copiesOfAVolumeAreCompactedOneAfterTheOther() async throws {
        let (core, servers) = try await cluster("001", servers: 2, volumes: 1...4)
        for server in servers {
            server.state.withLock { $0.garbage = [1: 0.9, 2: 0.9, 3: 0.9, 4: 0.9] }
        }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 4)
        for server in servers {
            #expect(server.calls.count == 8)
            #expect(server.state.withLock { $0.mostRunning } == 1)
        }
    }

    @Test func aFailureIsCleanedUpAndLeftAloneForAWhile() async throws {
        let (core, servers) = try await cluster(volumes: 1...1)
        servers[0].state.withLock {
            $0.garbage = [1: 0.9]
            $0.compactFailure = PeerError(.failed, "disk full")
        }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, isAutomatic: true)).compacted == 0)
        #expect(servers[0].calls == ["compact 1", "cleanup 1"])
        #expect(core.shared.withLock { $0.topology.volumes[1]?.reason } == nil)
        servers[0].state.withLock { $0.compactFailure = nil }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, isAutomatic: true)).compacted == 0)
        #expect(servers[0].calls.count == 2)
        // Whoever asks for it by hand is not made to wait.
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 1)
    }

    @Test func aVolumeThatEndsReadOnlyIsNotWritable() async throws {
        let (core, servers) = try await cluster(volumes: 1...1)
        servers[0].state.withLock {
            $0.garbage = [1: 0.9]
            $0.commitsReadOnly = true
        }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 1)
        #expect(
            core.shared.withLock { $0.topology.volumes[1]?.reason?.description }
                == "read-only on s0:1: read-only after vacuum")
    }

    @Test func whoAsksWaitsForServersThatAreBusyWithAnotherVacuum() async throws {
        let (core, servers) = try await cluster(volumes: 1...2)
        servers[0].state.withLock {
            $0.garbage = [1: 0.9, 2: 0.9]
            $0.compactGate = { await settled { core.vacuumNews.count > 0 } }
        }
        async let first = core.vacuum(VacuumWish(threshold: 0.3, volume: 1))
        await settled { servers[0].calls == ["compact 1"] }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, isAutomatic: true)) == VacuumReport())
        var short = VacuumWish(threshold: 0.3, volume: 2)
        short.patience = .zero
        let busy = await core.vacuum(short)
        #expect(busy.compacted == 0 && busy.busy == [2])
        #expect(
            busy.refusal
                == "not vacuumed: 1 of the volumes (2), because their servers are running another "
                + "vacuum; try again when it ends")
        let second = Task {
            servers[0].state.withLock { $0.compactGate = nil }
            return await core.vacuum(VacuumWish(threshold: 0.3, volume: 2))
        }
        #expect(await first.compacted == 1)
        #expect(await second.value == VacuumReport(compacted: 1))
        #expect(servers[0].calls == ["compact 1", "commit 1", "compact 2", "commit 2"])
    }

    @Test func volumesWithMissingCopiesAreLeftAlone() async throws {
        let (core, servers) = try await cluster("001", servers: 1, volumes: 1...1)
        servers[0].state.withLock { $0.garbage = [1: 0.9] }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 0)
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
            _ = try await core.report(server.report, from: server)
        }
        return (core, servers)
    }

    @Test func nothingIsSwitchedUnlessEveryCopyIsReady() async throws {
        let (core, servers) = try await cluster()
        servers[2].state.withLock { $0.compactFailure = PeerError(.failed, "disk full") }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 0)
        for server in servers { #expect(server.calls == ["compact 1", "cleanup 1"]) }
        core.shared.withLock {
            #expect($0.topology.volumes[1]?.reason == nil)
            #expect($0.topology.servers.values.allSatisfy { !$0.isVacuuming })
            #expect($0.vacuumFailures[1]?.count == 1)
        }
        servers[2].state.withLock { $0.compactFailure = nil }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 1)
        for server in servers { #expect(server.calls.suffix(2) == ["compact 1", "commit 1"]) }
        #expect(core.shared.withLock { $0.vacuumFailures.isEmpty })
    }

    @Test func aCopyWithoutGarbageIsLeftAsItIs() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.garbage = [1: 0] }
        servers[1].state.withLock { $0.garbage = [1: 0.1] }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 1)
        #expect(servers[0].calls.isEmpty)
        #expect(servers[1].calls == ["compact 1", "commit 1"])
    }

    @Test func aCopyThatGoesMeanwhileStopsIt() async throws {
        let (core, servers) = try await cluster()
        servers[0].state.withLock { $0.onCompact = { core.disconnected(servers[2].id) } }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3)).compacted == 0)
        for server in servers { #expect(server.calls == ["compact 1", "cleanup 1"]) }
        #expect(
            core.topology.volumes[1]?.reason?.description
                == "2 of 3 replicas connected: on s0:1, s1:1")
    }

    @Test func onlyWhatIsWishedIsVacuumed() async throws {
        let (core, servers) = try await cluster()
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, volume: 2)).compacted == 0)
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, collection: "x")).compacted == 0)
        core.shared.withLock { $0.isVacuumDisabled = true }
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, isAutomatic: true)).compacted == 0)
        #expect(servers.flatMap(\.calls).isEmpty)
        #expect(await core.vacuum(VacuumWish(threshold: 0.3, volume: 1)).compacted == 1)
    }
}

@Suite struct DeletedCollectionTests {
    @Test func serversThatWereAwayDeleteTheirVolumesWhenTheyAreBack() async throws {
        let core = try await makeCore()
        let (here, away) = (FakeServer("a:1", slots: ["": 20]), FakeServer("b:1"))
        here.add(VolumeInfo(id: 1, collection: "pics"))
        for id in 2...3 { away.add(VolumeInfo(id: VolumeID(id), collection: "pics", fileCount: 9)) }
        away.add(VolumeInfo(id: 4))
        for server in [here, away] { _ = try await core.report(server.report, from: server) }
        // One that stops says that it has nothing, and goes.
        var farewell = away.report
        farewell.volumes = []
        _ = try await core.report(farewell, from: away)
        core.disconnected(away.id)
        #expect(try await core.deleteCollection("pics"))
        #expect(try await !core.deleteCollection("pics"))
        // The same name once more, on the server that is back, too.
        let fresh = try await core.assign(wish("pics")).fid.volume
        #expect(fresh > 4)
        away.add(VolumeInfo(id: fresh + 20, collection: "pics"))
        _ = try await core.report(away.report, from: away)
        await settled { away.calls == ["delete 2", "delete 3"] }
        await settled { core.topology.volumes[3] == nil }
        _ = try await core.report(away.report, from: away)
        #expect(core.topology.volumes[4]?.reason == nil)
        #expect(core.topology.volumes[fresh + 20]?.reason == nil)
        #expect(core.topology.volumes[fresh] != nil)
        #expect(away.calls.count == 2)
        core.topology.checkInvariants()
    }
}

@Suite struct EmptyVolumeTests {
    @Test func volumesThatStayEmptyForTheirTimeAreDeletedEverywhere() async throws {
        let core = try await makeCore()
        let servers = (0..<2).map { FakeServer("s\($0):1") }
        let ttl = try TimeToLive(parsing: "1h")
        let two = try ReplicaPlacement(parsing: "001")
        for server in servers {
            server.add(VolumeInfo(id: 1, replication: two, ttl: ttl))
            server.add(VolumeInfo(id: 2, replication: two))
            server.add(VolumeInfo(id: 3, replication: two, ttl: ttl, size: 99, fileCount: 1))
            _ = try await core.report(server.report, from: server)
        }
        let now = ContinuousClock.now
        await core.deleteEmptyVolumes(now: now)
        await core.deleteEmptyVolumes(now: now + .seconds(3599))
        #expect(core.topology.volumes[1]?.reason == nil)
        await core.deleteEmptyVolumes(now: now + .seconds(3600))
        #expect(core.topology.volumes[1]?.reason == .retiring)
        await core.deleteEmptyVolumes(now: now + .seconds(3659))
        #expect(servers[0].calls.isEmpty)
        await core.deleteEmptyVolumes(now: now + .seconds(3660))
        for server in servers { #expect(server.calls == ["delete 1"]) }
        #expect(core.topology.volumes.keys.sorted() == [2, 3])
        core.topology.checkInvariants()
    }

    @Test func aFileThatArrivesMeanwhileSavesTheVolume() async throws {
        let core = try await makeCore()
        let server = FakeServer("s:1")
        server.add(VolumeInfo(id: 1, ttl: try TimeToLive(parsing: "1h")))
        _ = try await core.report(server.report, from: server)
        let now = ContinuousClock.now
        await core.deleteEmptyVolumes(now: now)
        await core.deleteEmptyVolumes(now: now + .seconds(3600))
        #expect(core.topology.volumes[1]?.reason == .retiring)
        server.change(1) { $0.fileCount = 1 }
        _ = try await core.report(server.report, from: server)
        await core.deleteEmptyVolumes(now: now + .seconds(7300))
        #expect(core.topology.volumes[1]?.reason == nil)
        #expect(server.calls.isEmpty)
    }

    @Test func aFileThatNoReportHasShownYetSavesTheVolumeEverywhere() async throws {
        let core = try await makeCore()
        let servers = (0..<2).map { FakeServer("s\($0):1") }
        for server in servers {
            server.add(
                VolumeInfo(
                    id: 1, replication: try ReplicaPlacement(parsing: "001"),
                    ttl: try TimeToLive(parsing: "1h")))
            _ = try await core.report(server.report, from: server)
        }
        let now = ContinuousClock.now
        await core.deleteEmptyVolumes(now: now)
        await core.deleteEmptyVolumes(now: now + .seconds(3600))
        for server in servers { server.change(1) { $0.fileCount = 1 } }
        await core.deleteEmptyVolumes(now: now + .seconds(3660))
        #expect(servers.map(\.calls) == [["keep 1"], []])
        #expect(core.topology.volumes[1]?.holders.count == 2)
    }

    /// The server's own id follows from the first directory that it can use.
    @Test(arguments: [["b"], ["a"]])
    func directoriesThatWereAwayLoseTheirsWhenTheyAreBack(_ usable: [String]) async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        for id in 2...3 {
            server.add(VolumeInfo(id: VolumeID(id), collection: "pics", fileCount: 9))
        }
        var whole = server.report
        whole.directoryIDs = ["a", "b"]
        _ = try await core.report(whole, from: server)
        core.disconnected(server.id)
        var part = whole
        part.directoryIDs = usable
        part.volumes.removeLast()
        if usable == ["b"] { part.id = "of b" }
        _ = try await core.report(part, from: server)
        #expect(try await core.deleteCollection("pics"))
        #expect(server.calls == ["deleteCollection pics"])
        core.disconnected(part.id)
        server.add(whole.volumes[1])
        _ = try await core.report(whole, from: server)
        await settled { server.calls.last == "delete 3" }
        await settled { core.topology.volumes[3] == nil }
    }
}
