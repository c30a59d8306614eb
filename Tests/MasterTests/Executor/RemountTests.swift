import Allocation
import Cluster
import Locks
import Model
import ReplicaControl
import Testing

@testable import Master

/// SeaweedFS unmounts a volume to change its setting, and reports both steps after its reply.
@Suite(.timeLimit(.minutes(2))) struct RemountTests {
    @Test func aChangeOfTheSettingEndsOnlyWithTheMount() async throws {
        let servers = [FakeServer("a:1"), FakeServer("b:1")]
        for server in servers {
            server.add(VolumeInfo(id: 3, replication: ReplicaPlacement(stored: 1), size: 1000))
            server.update {
                $0.delaysMount = true
                $0.others = servers
            }
        }
        let cluster = try await ManagedCluster(servers, masters: MemoryCluster())
        await settled { cluster.row?.members.count == 2 }
        let job = Task {
            let job = try await cluster.perform(.setReplication(.single))
            return (state: job.state, lookup: cluster.lookup)
        }
        await settled { servers.allSatisfy(\.ids.isEmpty) }
        // A job that does not wait for the mount ends in this time.
        try await Task.sleep(for: .milliseconds(200))
        let kept = try #require(servers.first { !$0.calls.contains("delete 3") })
        kept.update { $0.open(VolumeInfo(id: 3, size: 1000)) }
        let end = try await job.value
        #expect(end.state == .done && end.lookup == [kept.url])
        #expect(cluster.row?.members.count == 1)
    }
}
