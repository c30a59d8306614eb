import Model
import Needles
import ReplicaControl
import Synchronization
import Testing

@testable import Volume

@Suite struct UndeletedReplicaTests {
    @Test func aFailedDeletionIsReportedUntilTheReplicaIsMountedAgain() async throws {
        let disk = StallingDisk()
        try await CopiesFixture.run(1, { $0.store.disk = disk }) { cluster in
            let service = cluster[0].service
            try await cluster.makeVolume(3, on: [0], replication: 0)
            disk.refusesRemoval.store(true, ordering: .relaxed)
            #expect(throws: NeedleError.self) { try service.store.deleteReplica(3) }
            disk.refusesRemoval.store(false, ordering: .relaxed)
            let problems = service.makeReport().condition.problems
            #expect(problems.map(\.kind) == [.undeleted] && problems.first?.volumes == [3])
            try service.store.mount(3)
            #expect(service.makeReport().condition.problems.isEmpty)
        }
    }
}
