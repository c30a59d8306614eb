import Allocation
import Cluster
import Model
import ReplicaControl
import Synchronization
import Testing
import Wire

@testable import Master

/// Which replicas and servers the jobs choose.
@Suite(.timeLimit(.minutes(2))) struct JobChoiceTests {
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
}
