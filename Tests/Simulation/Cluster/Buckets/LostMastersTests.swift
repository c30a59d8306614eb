import Allocation
import BucketMessages
import Buckets
import Model
import Testing

@testable import Master

/// What new masters say of a bucket while its only server is away.
@Suite(.serialized) struct LostMastersTests {
    /// Without the wait, which is the planted bug, the leader denies a bucket that exists.
    @Test(arguments: [true, false]) func aBucketWhoseServerIsAwayIsNotDenied(waits: Bool) {
        BucketScript.play(replication: 0) { run in
            let world = run.world
            let bucket = BucketRun.buckets[0]
            func answer() -> BucketError.Kind? {
                guard let leader = world.leader else { return .unavailable }
                let directory = BucketDirectory(
                    topology: leader.topology, isWarmingUp: false, awaitsLostServers: waits)
                do throws(BucketError) { _ = try directory.find(bucket) } catch {
                    return error.kind
                }
                return nil
            }
            let away = world.register.catalog.buckets[bucket].names.flatMap(world.holders)
            for number in away { world.machines[number].stop() }
            world.recoverMasters(from: MasterState())
            try world.run(for: 30 * second)
            try world.expect(answer() == (waits ? .notCurrent : .noBucket), "an error")
            for number in away { world.machines[number].start() }
            try world.wait(for: "the bucket") { answer() == nil }
            try world.run(for: 10 * second)
            try run.perform { try await BucketLife($0.bucket).delete() }
            try world.wait(for: "the deleted bucket to be denied") { answer() == .noBucket }
        }
    }
}
