import Model
import Testing

@testable import Cluster
@testable import Needles

@Suite struct DamagedCopyTests {
    @Test func aByteThatChangesInTransitIsRepaired() {
        World.play(racks: [2], seeds: 1...1, catching: [.receiptScan]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.damagesCopies = true
            try world.perform(.setReplication(.init(stored: 1)), for: id)
            try world.wait(for: "a second member") { world.lookup(id).count == 2 }
            try world.expect(
                world.contents(id, on: 1) == world.contents(id, on: 0), "equal replicas")
        }
    }
}
