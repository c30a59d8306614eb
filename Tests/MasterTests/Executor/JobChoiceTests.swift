import Allocation
import Cluster
import Model
import ReplicaControl
import Locks
import Testing

@testable import Master

/// Which replicas and servers the jobs choose.
@Suite(.timeLimit(.minutes(2))) struct JobChoiceTests {
    @Test func aRepairTriesAnotherServerAfterAFailedCopy() async throws {
        let cluster = try await ManagedCluster("a", "a", "a", "a", replication: "001")
        cluster.servers[2].state.withLock { $0.copyFailure = PeerError(.failed, "disk missing") }
        cluster.core.disconnected(cluster.servers[1].id)
        #expect(try await cluster.perform(.repair).error == "s2:1: disk missing")
        #expect(try await cluster.perform(.repair).state == .done)
        #expect(cluster.lookup == ["s0:1", "s3:1"])
    }

    @Test func aSurplusIsDeletedWhileTheVolumeIsBeingAdopted() async throws {
        let servers = (0..<3).map { FakeServer("s\($0):1") }
        let replication = try ReplicaPlacement(parsing: "001")
        for server in servers {
            server.state.withLock { $0.others = servers }
            server.add(VolumeInfo(id: 3, replication: replication, size: 1000, fileCount: 10))
        }
        let cluster = try await ManagedCluster(servers, masters: MemoryCluster())
        await settled { cluster.row?.members.count == 3 }
        #expect(try await cluster.perform(.setReplication(replication)).error == "")
        #expect(servers.count { $0.ids == [3] } == 2 && cluster.lookup.count == 2)
    }

    @Test func aVolumeWithAStaleReplicaIsNotForgotten() async throws {
        let cluster = try await ManagedCluster("a", "a")
        cluster.servers[1].add(VolumeInfo(id: 3, size: 500, fileCount: 5))
        try await cluster.core.report(cluster.servers[1].report, from: cluster.servers[1])
        await settled { cluster.isIdle }
        cluster.core.disconnected(cluster.servers[0].id)
        let refusal = await #expect(throws: Obstacle.self) { try await cluster.perform(.forget) }
        #expect(refusal?.description.contains("s1:1") == true)
        #expect(cluster.row?.members == [DirectoryID("id-s0:1")])
    }
}
