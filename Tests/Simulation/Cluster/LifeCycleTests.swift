import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// The steps by age, where they meet placement, repairs, drains and clocks.
@Suite(.serialized) struct LifeCycleTests {
    private static let ssd = ["ssd"]
    private static let hdd = [""]
    private static let both = ["ssd", ""]

    @Test func aClockThatJumpsAheadMakesNoVolumeDue() {
        World.play(disks: [[Self.both]], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            world.leader?.clockJump = 86_400
            try world.setRule([.moveAfter: "30s", .moveTo: "hdd"])
            try world.run(for: 20 * second)
            try world.expect(world.diskTypes(of: id) == ["ssd"], "no move yet")
            try world.wait(for: "the move") { world.diskTypes(of: id) == [""] }
        }
    }

    @Test func aReplacedDiskGetsItsShardsBackBeforeNewOnes() {
        World.play(
            disks: [[Self.ssd, Self.ssd, Self.ssd]], seeds: 1...1, repairDelay: .seconds(20),
            hasErasure: true
        ) { world in
            let old = try world.makeVolume(0, on: [0])
            let new = try world.makeVolume(0, on: [1])
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: old)
            world.machines[2].wipe()
            world.machines[2].start()
            try world.run(for: 2 * second)
            try world.setRule([.encodeAfter: "1s", .shards: "4+2"])
            try world.run(for: DiskReplacements.shardDelay.ticks - 3 * second)
            try world.expect(world.shards[new].files.isEmpty, "no encode before the repair")
            try world.expect(world.rules?.report(of: new).obstacle != nil, "an obstacle")
            try world.expect(
                world.leader?.scheduler.blockedSteps.map(\.volume) == [new], "a note in the status")
            try world.wait(for: "the encode") { world.shards[new].files.count == 6 }
            try world.expect(world.shards[old].files.count == 6, "the repair")
        }
    }

    @Test func noMemberMovesUnlessAllCanWithinTheirDataCenter() {
        World.play(disks: [[Self.ssd, Self.both], [], [Self.hdd, Self.hdd]], seeds: 1...1) {
            world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            try world.run(for: 20 * second)
            try world.expect(world.diskTypes(of: id) == ["ssd", "ssd"], "no move")
            let obstacle = world.rules?.report(of: id).obstacle ?? ""
            try world.expect(
                obstacle.contains("cannot move to hdd"), "an obstacle, not \(obstacle)")
        }
    }

    @Test func aVolumeChangesItsRackIfOnlyAnotherHasEnoughDisksOfTheType() {
        let racks = [[Self.hdd, Self.hdd, Self.hdd], [Self.both, Self.both, Self.ssd]]
        World.play(disks: racks, seeds: 1...1) { world in
            let id = try world.makeVolume(2, on: [3, 4, 5])
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            try world.wait(for: "the move") { world.holders(of: id) == [0, 1, 2] }
        }
    }

    @Test func aMoveNeverPutsBothMembersIntoOneRack() {
        World.play(disks: [[Self.ssd, Self.hdd], [Self.hdd, Self.ssd]]) { world in
            let id = try world.makeVolume(10, on: [0, 3])
            // Its rank makes the planner choose the target in the other member's rack first.
            world.leader?.scheduler.states[id, default: VolumeSchedulingState()].failedTargets = [
                world.key(1)
            ]
            world.leader?.scheduler.states[id]?.backOffs[.heal] = BackOff.lasting
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            var hasSharedRack = false
            try world.wait(for: "the move") {
                let members =
                    world.register.catalog[id]?.members.compactMap(world.machine(with:)) ?? []
                hasSharedRack = hasSharedRack || Set(members.map(\.location)).count < 2
                return world.holders(of: id) == [1, 2]
            }
            try world.expect(!hasSharedRack, "two racks at all times")
        }
    }

    @Test func aHalfMovedVolumeIsRepairedOnEitherDiskType() {
        let servers = [Self.both, Self.both, Self.ssd, Self.hdd]
        World.play(disks: [servers], seeds: 1...1, repairDelay: .seconds(2)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[0].moveByHand(id)
            world.machines[0].start()
            try world.waitForOrder(id)
            world.machines[2].wipe()
            try world.waitForOrder(id, on: [0, 1, 3])
        }
    }

    @Test func aBlockedMoveKeepsNeitherARepairNorADrainWaiting() {
        let servers = [Self.ssd, Self.ssd, Self.ssd, Self.ssd]
        World.play(disks: [servers], seeds: 1...1, repairDelay: .seconds(2)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.setRule([.moveAfter: "1s", .moveTo: "tape"])
            try world.run(for: 3 * second)
            world.machines[0].wipe()
            world.drain([world.machines[1]])
            try world.waitForOrder(id, on: [2, 3])
        }
    }

    @Test func volumesThatCompeteForOneSlotAreNotLeftHalfMoved() {
        World.play(disks: [[Self.both, Self.both]]) { world in
            let ids = try (0..<3).map { _ in try world.makeVolume(1, on: [0, 1]) }
            world.machines[1].slotLimits[""] = 1
            try world.run(for: 3 * second)
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            try world.run(for: 40 * second)
            let types = ids.map { world.diskTypes(of: $0).joined(separator: "+") }.sorted()
            try world.expect(types == ["+", "ssd+ssd", "ssd+ssd"], "one whole move, not \(types)")
            let obstacles = ids.compactMap { world.rules?.report(of: $0).obstacle }
            try world.expect(
                obstacles.count { $0.contains("no free slot") } == 2, "slots, not \(obstacles)")
        }
    }

    @Test func aDrainDoesNotBeginAMoveThatCannotEnd() {
        World.play(disks: [[Self.ssd, Self.ssd, Self.both]], seeds: 1...1) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            try world.run(for: 3 * second)
            world.drain([world.machines[0]])
            try world.waitForOrder(id, on: [1, 2])
            try world.expect(world.diskTypes(of: id) == ["ssd", "ssd"], "both members on an SSD")
        }
    }

    @Test func theTargetOfAMoveWithinAServerIsNotSafeToRemove() {
        World.play(disks: [[Self.both]]) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.setRule([.moveAfter: "10s", .moveTo: "hdd"])
            try world.wait(for: "the move") {
                world.leader?.scheduler.running[id]?.kind == .migrate
            }
            let leader = try #require(world.leader)
            let target = leader.map.connectedServers[0].directories[1]
            world.setDrains([DrainKey.directory(target.name)])
            func verdicts(_ scheduler: Scheduler) -> [Bool] {
                DrainHealth.all(leader.map, scheduler, leader.conditions).map(\.isSafeToRemove)
            }
            try world.expect(verdicts(leader.scheduler) == [false], "a drain that waits")
            // The planted bug: the drain does not see the running job.
            try world.expect(verdicts(Scheduler(world.settings)) == [true], "no other obstacle")
            world.setDrains([])
        }
    }

    @Test func anOverwriteDoesNotStopAMoveThatHasBegun() {
        World.play(disks: [[Self.both, Self.both]], seeds: 1...1) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].moveByHand(id)
            world.machines[0].start()
            try world.waitForOrder(id)
            try world.setRule([.moveAfter: "1d", .moveTo: "hdd"])
            try world.wait(for: "the second move") { world.diskTypes(of: id) == ["", ""] }
        }
    }

    @Test func theMastersOwnEncodingWaitsForAMove() {
        World.play(disks: [[Self.both, Self.both, Self.both]], seeds: 1...1, hasErasure: true) {
            world in
            let id = try world.makeVolume(0, on: [0])
            try world.setRule([.moveAfter: "40s", .moveTo: "hdd", .shards: "2+1"])
            world.settings.encodeAfter = .seconds(1)
            world.oracle.padding = 1024
            while world.leader?.map.replicas(of: id).contains(where: { $0.info.size >= 1024 })
                != true
            {
                try world.put(0, in: id, on: 0)
            }
            world.elect(after: millisecond)
            try world.wait(for: "the encoding") { world.health(of: id)?.set.isEncoded == true }
            try world.waitForOrder(id)
            try world.expect(world.diskTypes(of: id).allSatisfy(\.isEmpty), "nothing on an SSD")
            try world.expect(
                world.shards.basesInUse(of: id).first?.shardCount == 3, "the rule's ratio")
        }
    }

    @Test func stepsLeaveHalfOfTheSlotsToOtherJobs() {
        World.play(disks: [[Self.both]], seeds: 1...1) { world in
            let ids = try (0..<4).map { _ in try world.makeVolume(0, on: [0]) }
            try world.run(for: 3 * second)
            try world.setRule([.moveAfter: "1s", .moveTo: "hdd"])
            var most = 0
            try world.wait(for: "the moves") {
                most = max(most, world.leader?.scheduler.running.count ?? 0)
                return ids.allSatisfy { world.diskTypes(of: $0) == [""] }
            }
            try world.expect(
                most == Load.transfer.baseLimits.server / 2, "one move at a time, not \(most)")
        }
    }
}

extension BackOff {
    /// A back-off that keeps a volume's scheduling state from being dropped.
    fileprivate static var lasting: BackOff {
        var backOff = BackOff()
        backOff.add(.heal, now: .seconds(3600))
        return backOff
    }
}

extension World {
    fileprivate func setRule(_ fields: [CollectionRule.Field: String]) throws {
        var rule = CollectionRule(name: "")
        for (field, text) in fields { try rule.set(field, to: text) }
        rules?.set(rule)
        try wait(for: "the rule") { register.catalog.rules[""] == rule }
    }

    fileprivate func diskTypes(of id: VolumeID) -> [String] {
        machines.filter { $0.has(id) }.map { $0.directory(of: id).diskType }
    }
}
