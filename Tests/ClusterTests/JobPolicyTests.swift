import ReplicaControl
import Testing

@testable import Cluster

@Suite struct JobPolicyTests {
    private func kinds(where test: (JobPolicy) -> Bool) -> Set<JobKind> {
        Set(JobKind.allCases.filter { test($0.policy) })
    }

    @Test func jobsThatMoveOrDeleteDataWaitForTheAdminLock() {
        #expect(
            kinds { $0.adminLock == .waits } == [
                .move, .drain, .balance, .placement, .migrate, .repair, .cleanup, .remove,
                .replication, .encode, .tier, .decode, .convert, .rebuild, .rebase, .retire,
            ])
    }

    @Test func controlJobsAreQuietAndRetriedAtOnce() {
        let control = kinds { $0.role == .control }
        #expect(control == [.record, .reconfigure, .notify])
        #expect(kinds { $0.retry == .immediate } == control)
        #expect(kinds(where: \.isQuiet) == control.union([.create, .vacuum, .heal, .audit]))
    }

    @Test func theListOfMovesNamesItsReasons() {
        let reasons = JobKind.allCases.compactMap(\.policy.moveReason)
        #expect(reasons == ["asked", "drain", "balance"])
        #expect(kinds { $0.role == .move } == [.move, .drain, .balance, .placement, .migrate])
    }

    /// Two kinds with one rank would make the obstacle depend on the order of a dictionary.
    @Test func failuresAreShownAsObstaclesInOneOrder() {
        let byRank = (1...JobKind.allCases.count).map { rank in kinds { $0.obstacleRank == rank } }
        #expect(byRank.allSatisfy { $0.count <= 1 })
        #expect(
            Array(byRank.joined()) == [
                .reconfigure, .repair, .rejoin, .placement, .prepare, .heal, .cleanup, .compare,
                .rebuild, .convert, .rebase, .retire,
            ])
    }
}
