import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// The conversion of SeaweedFS's shards.
@Suite(.serialized) struct ConversionTests {
    @Test func aDeleteThatOneHolderKnowsIsKept() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true, catching: [.journals]) { world in
            let id = try world.takeOver().id
            let job = try world.perform(
                .encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            try world.expect(job.state == .done, "success, not \(job.error)")
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.expect(world.shards.basesInUse(of: id).count == 3, "thin members")
        }
    }

    @Test(arguments: [RemovalRule.proof, .force])
    func theReplicaOfAnInterruptedConversionIsDeletedOnlyByForce(_ rule: RemovalRule) {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            let id = try world.takeOver().id
            world.submit(.decode(force: false), id)
            try world.wait(for: "a replica") { !world.holders(of: id).isEmpty }
            let builder = world.holders(of: id)[0]
            // Without one holder, the shards cannot replace the replica, and the conversion waits.
            let absent = world.machines[(builder + 1) % 3]
            world.elect(after: millisecond)
            absent.stop()
            try world.run(for: 5 * second)
            try world.expect(world.register.catalog[id]?.stage == .converting, "a conversion")

            do {
                try world.perform(.remove(world.key(builder), rule, isTool: false), for: id)
            } catch let refusal as Obstacle {
                try world.expect(refusal.description.contains("is being converted"), "the reason")
            }
            try world.expect(world.holders(of: id).isEmpty == (rule == .force), "no other deletion")
            absent.start()
            try world.waitForOrder(id)
        }
    }

    /// All servers lose power and the leader changes, just after a step has begun.
    @Test(arguments: [
        "seal", "extract", "plan", "copy", "catchUp", "reconfigure", "verify", "removeShards",
    ])
    func anInterruptedConversionEndsWithoutAnOperator(at step: String) {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            let takeover = try world.takeOver()
            let id = takeover.id
            try world.expect(takeover.delete(0, on: world.machines[0]), "a delete")
            world.submit(.decode(force: false), id)
            try world.wait(for: "the step") {
                world.leader?.scheduler.running[id]?.step?.name == step
                    && world.register.catalog[id] != nil
            }
            for machine in world.machines {
                machine.die(within: 5 * millisecond) {
                    machine.cutPower()
                    machine.start(after: second)
                }
            }
            try world.run(for: 5 * millisecond)
            world.elect(after: millisecond)
            try world.run(for: 2 * second)
            for machine in world.machines { takeover.delete(2, on: machine) }
            try world.waitForOrder(id)
            let contents = world.servers(with: id).compactMap { $0.contents(id) }
            try world.expect(contents.count == 2, "two replicas")
            let kept = [0, 1, 3, 4].map { contents[0][$0] }
            try world.expect(
                kept == [.absent, .absent, .file(3), .file(4)], "the files and deletes")
        }
    }
}

extension World {
    fileprivate func takeOver() throws -> Takeover {
        guard let takeover = erasure.addTakeover() else { throw Unmet(description: "no server") }
        try run(for: second)
        return takeover
    }
}
