import Allocation
import Model
import Platform
import ReplicaControl
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// The limits of what the leader does by itself, which random runs of ``UnattendedCluster`` do not check.
@Suite(.serialized) struct UnattendedTests {
    @Test func aFullDiskCostsNoReplicaUntilAnOverwriteNeedsThat() {
        World.play(racks: [3], seeds: 1...2, repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            _ = world.machines[2].server?.space.close("the disk is full")
            try world.run(for: 20 * second)
            try world.delete(0, in: id, on: 0)
            try world.expect(world.lookup(id).count == 3, "all members")
            try world.put(1, in: id, on: 0)
            try world.run(for: 20 * second)
            try world.expect(world.lookup(id).map(\.number) == [0, 1], "the writable members")
            try world.expect(world.health(of: id)?.has(.underReplicated) == true, "a report")
            try world.expect(world.machines[2].has(id), "the excluded replica")
        }
    }

    @Test func aVacuumFreesTheFullDiskOfAnExcludedReplica() {
        World.play(racks: [3], seeds: 1...2, repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            _ = world.machines[2].server?.space.close("the disk is full")
            try world.run(for: 10 * second)
            try world.put(4, in: id, on: 0)
            for key in 0...3 { try world.delete(key, in: id, on: 0) }
            try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            try world.wait(for: "free space") { !world.machines[2].has(id) }
            world.makeRoom(on: world.machines[2])
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aDrainedDiskStaysSafeToRemoveDuringAnEncode() {
        World.play(racks: [4], directories: 2, seeds: 1...2, hasErasure: true) { world in
            let id = try world.makeVolume(0, on: [0])
            guard let leader = world.leader else { throw World.Unmet(description: "no leader") }
            let keys = world.machines.dropFirst().map { DrainKey.directory($0.directories[1].name) }
            world.setDrains(keys)
            try world.run(for: 10 * second)
            world.submit(.encode(ShardRatio(data: 2, parity: 2), force: false), id)
            var fewest = keys.count
            try world.wait(for: "the encode") {
                let drains = DrainHealth.all(leader.map, leader.scheduler, leader.conditions)
                fewest = min(fewest, drains.count(where: \.isSafeToRemove))
                return leader.scheduler.ended.contains { $0.kind == .encode && $0.state == .done }
            }
            try world.expect(fewest == keys.count, "finished drains throughout")
        }
    }

    @Test func anEncodeThatUndoesALoweredReplicationRaisesNoAlarm() {
        World.play(racks: [5], seeds: 1...2, hasErasure: true) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            try world.perform(.setReplication(ReplicaPlacement(stored: 1)), for: id)
            try world.wait(for: "two thin replicas") {
                world.lookup(id).count == 2 && world.health(of: id)?.isHealthy == true
            }
            try world.run(for: 10 * second)
            world.submit(.encode(ShardRatio(data: 2, parity: 2), force: false), id)
            var wasHealthy = true
            try world.wait(for: "a third thin replica") {
                if world.health(of: id)?.isHealthy != true { wasHealthy = false }
                return world.lookup(id).count == 3
            }
            try world.expect(wasHealthy, "a healthy volume throughout")
        }
    }

    @Test func aLoneReplicaLeavesAReadOnlyDisk() {
        World.play(racks: [2], seeds: 1...2, repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(0, on: [0])
            OrdinaryEvent.diskTurnsReadOnly.begin(on: world.machines[0])
            try world.run(for: 20 * second)
            try world.put(0, in: id, on: 1)
            try world.expect(world.health(of: id)?.isHealthy == true, "a healthy volume")
        }
    }

    @Test func twoFullDisksOfThreeExcludeNoMember() {
        World.play(racks: [3], seeds: 1...2) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            for number in 1...2 {
                _ = world.machines[number].server?.space.close("the disk is full")
            }
            try world.run(for: 10 * second)
            let began = world.now
            try world.expect(!world.attempt(0, in: id, on: 0), "a refusal")
            try world.expect(world.now < began + 2 * second, "no long wait")
            try world.delete(0, in: id, on: 0)
            try world.expect(world.lookup(id).count == 3, "all members")
        }
    }

    @Test func aReplacedDiskDoesNotShortenTheWaitForAStoppedServer() {
        World.play(racks: [5], seeds: 1...2, repairDelay: .seconds(900)) { world in
            let replaced = try world.makeVolume(1, on: [0, 1])
            let waiting = try world.makeVolume(1, on: [0, 2])
            world.machines[2].stop()
            OrdinaryEvent.diskIsReplaced.begin(on: world.machines[1])
            try world.run(for: 30 * second)
            try world.expect(world.holders(of: replaced).count == 2, "a repair")
            try world.expect(world.holders(of: waiting) == [0], "no repair")
        }
    }

    @Test func anExcludedReplicaRejoinsTheOnlyMemberThatReturns() {
        World.play(racks: [3], seeds: 1...2, repairDelay: .seconds(30)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[0].stop()

            try world.delete(0, in: id, on: 1)
            OrdinaryEvent.powerCut.begin(on: world.machines[2])
            try world.run(for: 60 * second)
            try world.put(1, in: id, on: 1)
            try world.expect(world.contents(id, on: 0)?[0] == .absent, "the delete")
            world.machines[2].start()
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aFaultDuringPlannedWorkIsReported() {
        World.play(racks: [3], seeds: 1...2, hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.submit(.encode(ShardRatio(data: 2, parity: 1), force: false), id)
            try world.wait(for: "the thin replica's copy") { world.steps(of: id).contains("copy") }
            try world.expect(world.health(of: id)?.isHealthy == true, "no alarm")
            world.machines[0].crash()
            try world.wait(for: "the leader to notice") { world.leader?.lookup(id).count == 1 }
            try world.expect(world.health(of: id)?.has(.underReplicated) == true, "an alarm")
        }
    }
}
