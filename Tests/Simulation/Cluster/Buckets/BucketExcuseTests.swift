import Buckets
import Model
import Testing

private let name = Array("object".utf8)
/// The names volume of a script's bucket.
private let names: VolumeID = 1

/// Losses of names that the guarantees allow, and that random seeds reach only rarely.
@Suite(.serialized) struct BucketExcuseTests {
    /// A clock that is ahead dates the late replica's put after the delete that the others have taken.
    @Test(arguments: [false, true]) func aLateReplicaCanWinByAWrongClock(isAhead: Bool) {
        BucketScript.play(replication: 2) { run in
            let world = run.world
            if isAhead { world.machines[2].clockOffset = 600 * second }
            try run.perform { try await $0.put(name) }
            for number in 0...1 { world.machines[number].takeBackup() }
            // A late replica is merged only if it has a change of its own.
            try run.perform { try await $0.put(Array("other".utf8)) }
            for machine in world.machines { machine.crash() }
            for number in 0...1 { try world.restoreSnapshot(on: number) }
            try world.run(for: 60 * second)
            try run.perform { try await $0.delete(name) }
            world.machines[2].start()
            try world.run(for: 20 * second)
            try world.waitForOrder(names)
            let version = try world.finish { try await run.client().get(name) }
            try world.expect((version != 0) == isAhead, "the delete to lose only by a wrong clock")
            run.site.checker.checkHistories(of: BucketRun.buckets[0])
            try world.expect(
                world.coverage.excusedKeys == (isAhead ? [.mergeByClocks: 1] : [:]),
                "other excuses than \(world.coverage.excusedKeys)")
        }
    }

    /// Every member is put back to a time before an object that was deleted later.
    @Test func aRewindCannotKnowWhatEveryMemberHasLost() {
        BucketScript.play(replication: 2) { run in
            let world = run.world
            try run.perform { try await $0.put(Array("other".utf8)) }
            for machine in world.machines { machine.takeBackup() }
            try run.perform { try await $0.put(name) }
            try world.run(for: 2 * second)
            let time = world.now - second
            try run.perform { try await $0.delete(name) }
            for machine in world.machines { machine.crash() }
            for number in 0...2 { try world.restoreSnapshot(on: number) }
            try world.run(for: 60 * second)
            let outcomes = try world.finish { try await run.rewinds.rewind(run.client(), to: time) }
            try world.expect(outcomes.isEmpty, "the rewind to find nothing")
            run.rewinds.check()
            try world.expect(
                world.coverage.excusedKeys == [.noCurrentMember: 1],
                "other excuses than \(world.coverage.excusedKeys)")
        }
    }
}
