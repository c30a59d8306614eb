import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// The leader obeys `RowInvariant`, whose rules `ClusterTests` checks one by one.
@Suite struct IllegalRowTests {
    @Test func theLeaderDoesNotProposeAnIllegalRow() {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            guard let leader = world.leader, let old = leader.catalog[id] else {
                throw World.Unmet(description: "no row")
            }
            world.timeline.spawn {
                _ = await leader.propose([(old.id, .put(old.with([old.replicas[0]])))])
            }
            try? world.run(for: second)
            try world.expect(world.violation?.invariant == 2, "the report of a bug")
            world.violation = nil
            try world.run(for: second)
            try world.expect(world.register.catalog[id] == old, "an unchanged row")
        }
    }
}
