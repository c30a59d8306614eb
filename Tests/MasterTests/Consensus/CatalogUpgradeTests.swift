import Allocation
import Cluster
import Model
import ReplicaControl
import Locks
import Testing

@testable import Master
@testable import MasterAPI

/// How a leader turns the catalog on, and takes over a state that has none.
@Suite(.timeLimit(.minutes(2))) struct CatalogUpgradeTests {
    @Test func recoveredMastersAdoptEveryVolumeAgain() async throws {
        let cluster = try await ManagedCluster("a", "a", replication: "001")
        let recovered = cluster.masters.afterCrash()
        cluster.masters.elect(nil)
        recovered.alter(isAnnounced: false) { $0.recoveryNumber = 1 }
        let core = try await makeCore(state: recovered)
        #expect(core.topology.catalog.authority == core.consensus.raftStatus.authority)
        #expect(core.topology.catalog[3]?.stage == .adopting)
    }

    @Test func aStoredReplicaSetDecidesOnceAndIsCleared() async throws {
        let masters = MemoryCluster()
        _ = try await MemoryConsensus(masters, 1).propose(
            .setLegacyMembers(3, [DirectoryID("id-s1:1")]))
        let servers = ["s0:1", "s1:1"].map { FakeServer($0) }
        for server in servers { server.add(VolumeInfo(id: 3, fileCount: 1)) }
        let cluster = try await ManagedCluster(servers, masters: masters)
        #expect(cluster.lookup == ["s1:1"])
        await settled { !masters.state.legacyMembership.know(3) }
        #expect(cluster.lookup == ["s1:1"] && cluster.row?.members == [DirectoryID("id-s1:1")])
    }

    @Test func changesThatComeTogetherShareEntries() async throws {
        let queue = CommitQueue()
        let gate = GrowthTests.Gate()
        final class Counts: Sendable {
            let submitted = Atomic(0)
            let entries = Mutex<[Int]>([])
        }
        let counts = Counts()
        let propose: CommitQueue.Proposal = { changes in
            await gate.wait()
            counts.entries.withLock { $0.append(changes.count) }
            return .success(changes.map { $0 == .drop(7, revision: 0) ? .conflict : .applied })
        }
        let tasks = (1...100 as ClosedRange<VolumeID>).map { id in
            Task {
                counts.submitted.add(1, ordering: .relaxed)
                return try await queue.commit([.drop(id, revision: 0)], through: propose)[0].get()
            }
        }
        await settled { counts.submitted.load(ordering: .relaxed) == 100 }
        gate.open()
        for (index, task) in tasks.enumerated() {
            #expect(try await task.value == (index == 6 ? .conflict : .applied))
        }
        let entries = counts.entries.withLock { $0 }
        #expect(entries.reduce(0, +) == 100 && entries.count < 50)
    }

    @Test func aFollowerKnowsWhatTheDirectoriesOfAServerHeld() async throws {
        let masters = MemoryCluster()
        masters.has([1: "127.0.0.1:9333", 2: "127.0.0.1:9334"])
        let cluster = try await ManagedCluster("a", "a", masters: masters)
        let follower = try makeMember(masters, 2)
        await settled { masters.state.catalog.directories.count == 2 }
        cluster.core.disconnected(cluster.servers[0].id)
        let records = follower.newestCatalog.directoryRecords(of: "s0:1")
        #expect(
            records.map { "\($0.id) \($0.path) \($0.volumes.map(\.id))" } == ["id-s0:1 /data [3]"])
        #expect(follower.newestCatalog.directoryRecords(of: "nobody:1").isEmpty)
    }

    @Test func aNewLeaderWaitsOnlyForTheServersThatTheLastOneHad() async throws {
        let cluster = try await ManagedCluster("a", "a", "a")
        await settled { cluster.masters.state.catalog.directories.count == 3 }
        cluster.core.disconnected(cluster.servers[2].id)
        await settled {
            cluster.masters.state.catalog.directories[DirectoryID("id-s2:1")]?.lastSeen != 0
        }
        let next = try await makeCore(state: cluster.masters.afterCrash())
        for server in cluster.servers.prefix(2) {
            #expect(next.shared.withLock { $0.warmUpSecondsLeft } != nil)
            try await next.report(server.report, from: server)
        }
        #expect(next.shared.withLock { $0.warmUpSecondsLeft } == nil)
    }
}
