import Testing

@testable import Raft
@testable import RaftNode

@Suite struct RecoveryEpochTests {
    @Test func aJoiningMasterFollowsARecoveryOfItsCluster() async throws {
        try await withCluster(ports: 2) { cluster in
            let master = try await TestMaster.start(
                cluster.directory(0), port: cluster.ports[0], peers: cluster.peers(2))
            cluster.masters = [master]
            let driver = master.node.driver
            let peer = "127.0.0.1:\(cluster.ports[1])"
            for recoveryNumber: UInt64 in [1, 2] {
                let identity = ClusterIdentity(
                    cluster: ClusterID(high: 1, low: 2), recoveryNumber: recoveryNumber)
                driver.post(.call { $0.bootstrap?.join(identity, at: peer) })
                try await within(.seconds(30), "a core in epoch \(recoveryNumber)") {
                    await withCheckedContinuation { (reply: CheckedContinuation<Bool, Never>) in
                        driver.post(
                            .call {
                                reply.resume(returning: $0.core?.recoveryNumber == recoveryNumber)
                            })
                    }
                }
            }
        }
    }
}
