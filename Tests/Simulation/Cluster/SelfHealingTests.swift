import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster
@testable import Needles

/// Faults after which the leader does what status once asked an operator to do.
@Suite(.serialized) struct SelfHealingTests {
    @Test(arguments: [false, true], [false, true])
    func newMastersMergeAnInterruptedChange(hasLog: Bool, isDelete: Bool) {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let wanted = try world.interruptChange(of: id, isDelete: isDelete)
            world.recoverMasters(from: hasLog ? world.register : MasterState())
            // The first server is activated alone, which overwrites its stored epoch.
            try world.run(for: 10 * second)
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the change on both replicas")
        }
    }

    @Test func newMastersTakeNothingFromAnOutdatedReplica() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[2].stop()
            try world.delete(0, in: id, on: 0)
            try world.put(1, in: id, on: 0)
            // Without the tombstone, only the epochs show that the deleted file must not return.
            for number in 0...1 {
                try world.machines[number].server?.volumes[id]?.compact()
                try world.machines[number].server?.volumes[id]?.commitCompaction()
            }
            let wanted = world.contents(id, on: 0)
            world.machines[1].stop()
            world.recoverMasters(from: MasterState())
            world.machines[2].start()
            try world.run(for: 20 * second)
            try world.expect(world.lookup(id).map(\.number) == [0], "only the current replica")
            let reply = try world.get(0, in: id, on: 2)
            try world.expect([.found(.absent), .miss(404)].contains(reply), "no deleted file")
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.expect(world.contents(id, on: 2) == wanted, "the current files")
        }
    }

    @Test(arguments: [[0, 1], [0, 2], [1, 2]]) func newMastersWaitForTheReplicasThatWentOn(
        first: [Int]
    ) {
        World.play(racks: [4], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            for number in 0...1 {
                world.machines[number].stop()
                try world.wait(for: "a repair") {
                    world.lookup(id).count == 2 && world.health(of: id)?.isHealthy == true
                }
                try world.run(for: 10 * second)
                try world.delete(number, in: id, on: world.holders(of: id)[0])
            }
            let wanted = world.contents(id, on: 2)
            for number in 2...3 { world.machines[number].stop() }
            world.recoverMasters(from: MasterState())
            for number in first { world.machines[number].start() }
            try world.run(for: 60 * second)
            try world.expect(world.health(of: id)?.isHealthy == false, "no healthy verdict")
            for machine in world.machines { machine.start() }
            try world.wait(for: "the current replicas to use epochs") {
                world.register.catalog[id]?.mode == .epochs
                    && world.lookup(id).map(\.number) == [2, 3]
            }
            try world.expect(world.contents(id, on: 3) == wanted, "the current files")
        }
    }

    @Test func newMastersKeepTheFilesOfAReplicaThatWasGivenUp() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            try world.delete(0, in: id, on: 0)
            world.machines[0].takeBackup()
            try world.put(0, in: id, on: 0)
            let latest = world.contents(id, on: 1)
            world.machines[1].stop()
            world.machines[0].backup.map(world.machines[0].restore)
            world.machines[2].wipe()
            for number in [0, 2] { world.machines[number].start() }
            try world.run(for: 10 * second)
            try world.perform(.accept(nil), for: id)
            try world.wait(for: "a second replica") {
                world.holders(of: id) == [0, 2]
                    && world.servers(with: id).allSatisfy { $0.status(id)?.phase == .active }
            }
            for number in [0, 2] { world.machines[number].stop() }
            world.recoverMasters(from: MasterState())
            for machine in world.machines { machine.start() }
            try world.run(for: 120 * second)
            try world.expect(world.contents(id, on: 1) == latest, "the replica with the upload")
            try world.expect(world.health(of: id)?.isHealthy == false, "no healthy verdict")
        }
    }

    @Test func newMastersLeaveKnownDifferencesToAnOperator() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            guard let server = world.machines[0].server else { return }
            let operation = world.oracle.begin(id, key: 0, isDelete: false, on: server)
            server.receiveWithoutEpoch(operation) { _ in world.oracle.end(operation) }
            try world.wait(for: "the finding") { world.health(of: id)?.has(.diverged) == true }
            try world.run(for: 5 * second)
            for machine in world.machines {
                machine.stop()
                machine.start()
            }
            world.recoverMasters(from: MasterState())
            try world.run(for: 60 * second)
            try world.expect(world.health(of: id)?.has(.diverged) == true, "the same finding")
        }
    }

    @Test(arguments: [2, 3])
    func aReplicaWithoutItsFirstBlockIsReplacedAfterTheRepairDelay(servers: Int) {
        World.play(racks: [servers], repairDelay: .seconds(30), catching: [.unopenableDamage]) {
            world in
            let id = try world.makeVolume(1, on: [0, 1])
            OrdinaryEvent.firstBlocksAreLost.begin(on: world.machines[1])
            try world.run(for: 20 * second)
            try world.expect(
                world.machines[1].server?.absences[id] == .failed, "the damaged replica")
            try world.waitForOrder(id)
            try world.put(0, in: id, on: 0)
        }
    }

    @Test(arguments: [false, true]) func oneForcedDecodeIncludesAReplicaThatReturns(isStale: Bool) {
        World.play(racks: [3], hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            try world.waitForOrder(id, on: [0, 1, 2])
            world.machines[2].stop()
            if isStale { try world.put(0, in: id, on: 0) }
            for number in 1...2 { world.loseShards(of: id, on: number) }
            try world.run(for: 20 * second)
            try world.perform(.decode(force: true), for: id) {
                guard world.machines[2].server == nil, world.steps(of: id).contains("rebase") else {
                    return
                }
                world.machines[2].start()
            }
            try world.run(for: 30 * second)
            let set = world.health(of: id)?.set
            try world.expect(set?.isEncoded == false && set?.isWhole == true, "a plain volume")
        }
    }

    @Test(arguments: [false, true]) func lostShardsDoNotPreventAMergeAfterARestart(isDelete: Bool) {
        World.play(racks: [3], hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            try world.waitForOrder(id, on: [0, 1, 2])
            _ = try world.interruptChange(of: id, isDelete: isDelete)
            try world.run(for: 10 * millisecond)
            for machine in world.machines { machine.stop() }
            for number in 1...2 { world.loseShards(of: id, on: number) }
            for machine in world.machines { machine.start() }
            try world.run(for: 30 * second)
            try world.expect(
                world.lookup(id).count == 3 && world.health(of: id)?.set.isActive == true,
                "three members")
        }
    }

    @Test func aForcedDecodeKeepsShardsThatReturnBeforeItsEnd() {
        World.play(racks: [4], hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 3, parity: 1), force: false), for: id)
            try world.waitForOrder(id)
            let members = world.holders(of: id)
            guard let absent = (0..<4).first(where: { !members.contains($0) }) else { return }
            world.machines[absent].stop()
            world.loseShards(of: id, on: members[0])
            try world.run(for: 20 * second)
            let job = try world.perform(.decode(force: true), for: id) {
                guard world.machines[absent].server == nil, world.steps(of: id).contains("verify")
                else { return }
                world.machines[absent].start()
                // The job must last until the leader has heard of the shard.
                for number in members {
                    world.machines[number].server?.frozenUntil = world.now + second
                }
            }
            try world.run(for: 30 * second)
            try world.expect(job.state == .done && job.lostFiles > 0, "files that were given up")
            try world.expect(world.health(of: id)?.set.unlistedShards.count == 3, "all shards")
        }
    }

    @Test func aDiskThatReturnsDisplacesItsStandIn() {
        World.play(racks: [2]) { world in
            let machine = world.machines[1]
            machine.removeDisk()
            machine.start()
            try world.run(for: 10 * second)
            let standIn = machine.directory
            machine.returnDisk()
            machine.start()
            try world.run(for: 10 * second)
            let rows = world.register.catalog.directories
            try world.expect(rows[standIn]?.replacedAt != nil, "no wait for the empty directory")
            try world.expect(rows[machine.directory]?.replacedAt == nil, "the disk to count again")
        }
    }

    /// A standby repeats a creation with the same id, because the primary has chosen it.
    @Test func aLateReplicaOfARepeatedCreationIsDeleted() {
        World.play(racks: [3]) { world in
            let id = world.oracle.addVolume(ttl: .none)
            let info = VolumeInfo(
                id: id, collection: "", replication: ReplicaPlacement(stored: 1), ttl: .none,
                diskType: "")
            func create(on numbers: [Int]) throws {
                let request = JobRequest.create(
                    info, on: numbers.map(world.key), preallocate: 0, timeout: .seconds(5))
                try world.expect(world.submit(request, id), "the creation to be accepted")
            }
            world.machines[1].server?.frozenUntil = world.now + 15 * second
            try create(on: [0, 1])
            try world.wait(for: "the creation to be given up") {
                world.register.catalog[id]?.stage == .deleted && world.holders(of: id).isEmpty
            }
            try world.run(for: second)
            try create(on: [0, 2])
            try world.wait(for: "the late replica") { world.holders(of: id) == [0, 1, 2] }
            try world.waitForOrder(id, on: [0, 2])
        }
    }

    @Test func anUnopenableReplicaStaysWhileTheOtherOneIsDamaged() {
        World.play(racks: [2], repairDelay: .seconds(5), catching: [.verification]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            OrdinaryEvent.firstBlocksAreLost.begin(on: world.machines[1])
            let isSpoiled = world.machines[0].server.map {
                world.damage(id, on: $0, isAnywhere: false)
            }
            try world.expect(isSpoiled == true, "a damaged file")
            try world.run(for: 60 * second)
            try world.expect(
                world.machines[1].server?.absences[id] == .failed, "the replica to be kept")
        }
    }
}

extension World {
    fileprivate func loseShards(of id: VolumeID, on number: Int) {
        for file in erasure.files(of: id) where file.machine === machines[number] {
            erasure.lose(file)
        }
    }

    /// Kills the second server after only the first has applied a change, whose result it returns.
    fileprivate func interruptChange(of id: VolumeID, isDelete: Bool) throws -> [Content]? {
        let before = contents(id, on: 0)
        guard let server = machines[0].server else { return nil }
        machines[1].server?.frozenUntil = now + 60 * second
        change(0, of: id, on: server, isDelete: isDelete) { _ in }
        try wait(for: "the change") { contents(id, on: 0) != before }
        machines[1].crash()
        return contents(id, on: 0)
    }
}
