import Buckets
import Model
import Testing

private let name = Array("object".utf8)

/// Losses of names that the guarantees allow, and that random seeds reach only rarely.
@Suite(.serialized) struct BucketExcuseTests {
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
