import Allocation
import Model
import ReplicaControl
import Testing

@testable import Master

@Suite struct CommitQueueTests {
    @Test func eachCallerGetsTheOutcomesOfItsOwnChanges() async {
        let queue = CommitQueue()
        let outcome = { @Sendable (id: VolumeID) -> CatalogOutcome in
            id % 3 == 0 ? .conflict : .applied
        }
        await withDiscardingTaskGroup { group in
            for ids in [VolumeID(1)..<2, 2..<60_000, 60_000..<60_005] {
                group.addTask {
                    let results = await queue.commit(ids.map { .drop($0, revision: 1) }) { batch in
                        #expect(batch.count < 50_000, "the long list spans several entries")
                        return .success(
                            batch.map {
                                if case .drop(let id, _) = $0 { outcome(id) } else { .full }
                            })
                    }
                    let areRight = results.map { try? $0.get() } == ids.map(outcome)
                    #expect(areRight, "\(ids)")
                }
            }
        }
    }
}
