import Allocation
import Model
import ReplicaControl
import Synchronization
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Disks that fail under a running server, wholly or in one place.
@Suite(.serialized) struct FailingDiskTests {
    @Test(arguments: [SimulatedDisk.Outage.reads, .allCalls, .gone])
    func anIdleDeadDiskIsRepairedAndCleanedUpWhenItReturns(_ kind: SimulatedDisk.Outage) {
        World.play(racks: [3], seeds: 1...1, repairDelay: .seconds(5), catching: [.idleProbe]) {
            world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].server?.outage.begin(kind)
            try world.run(for: 20 * second)
            try world.expect(world.lookup(id).map(\.number) == [1, 2], "a repair")
            try world.expect(world.machines[0].has(id), "the files on the failed disk")
            try world.put(0, in: id, on: 1)
            world.machines[0].server?.outage.end()
            try world.waitForOrder(id, on: [1, 2])
        }
    }

    /// The leader undoes a partial change from the member that refused it, which cannot be read.
    @Test(arguments: [SimulatedDisk.Outage.reads, .allCalls, .gone], [false, true])
    func aChangeThatMeetsADyingDiskDamagesNoOtherReplica(
        _ kind: SimulatedDisk.Outage, isDelete: Bool
    ) {
        World.play(racks: [3], seeds: 1...2, repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].server?.outage.begin(kind)
            _ = try world.attempt(0, in: id, on: 1, isDelete: isDelete)
            try world.wait(for: "a repair") { world.lookup(id).map(\.number) == [1, 2] }
            try world.expect(world.contents(id, on: 2)?.contains(.damaged) == false, "no damage")
        }
    }

    @Test func theShardsOfADeadDiskAreRebuilt() {
        World.play(racks: [4], seeds: 1...1, repairDelay: .seconds(5), hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: true), for: id)
            try world.waitForOrder(id)
            let holder = world.shards[id].files[0].machine
            holder.server?.outage.begin(.allCalls)
            try world.run(for: 40 * second)
            let others = world.shards[id].files.filter { $0.machine !== holder && $0.intact != nil }
            try world.expect(Set(others.map(\.id.number)).count == 3, "a rebuild")
            holder.server?.outage.end()
            try world.waitForOrder(id)
        }
    }

    @Test func shardsOnDyingDisksMakeNoFileDamaged() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: true), for: id)
            try world.waitForOrder(id)
            for number in [1, 2] { world.machines[number].server?.outage.begin(.reads) }
            for key in 0..<History.keyCount { _ = try world.get(key, in: id, on: 0) }
            try world.expect(world.volume(id, on: 0).damagedKeys.isEmpty, "no damage")
        }
    }

    @Test func aMergeFailsIfTheMembersCannotReadTheirShards() {
        World.play(racks: [4], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[3].receiveFiles(of: id, from: world.machines[0])
            try world.run(for: second)
            for key in 0..<History.keyCount { try world.put(key, in: id, on: 0) }
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: true), for: id)
            for file in world.shards[id].files.prefix(2) { world.erasure.lose(file) }
            world.machines[3].start()
            try world.run(for: 5 * second)
            let job = try world.perform(.merge(including: world.key(3)), for: id)
            try world.expect(job.failure == .refused, "a failure")
        }
    }

    @Test func aNewLeaderAwaitsTheShardsOfAReplicaThatCanRepairLostFiles() {
        World.play(racks: [5], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            try world.perform(.encode(ShardRatio(data: 4, parity: 1), force: true), for: id)
            try world.waitForOrder(id)
            world.machines[2].stop()
            try world.put(0, in: id, on: 0)
            for number in 3...4 { world.machines[number].stop() }
            try world.run(for: second)
            try world.perform(.decode(force: true), for: id)
            try world.expect(world.contents(id, on: 0)?.contains(.damaged) == true, "lost files")
            world.machines[2].start()
            world.elect(after: millisecond)
            try world.run(for: second)
            let job = try world.perform(.remove(world.key(2), .proof, isTool: false), for: id)
            try world.expect(job.failure == .refused && world.machines[2].has(id), "a refusal")
        }
    }

    @Test func theAdviceRemovesExpiredShardsWhoseReplicasAndMastersAreLost() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(1, ttl: TimeToLive(minutes: 1), on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 2, parity: 1), force: true), for: id)
            try world.waitForOrder(id)
            world.elect(after: 100 * second)
            try world.run(for: 90 * second)
            for machine in world.machines { machine.crash() }
            world.recoverMasters(from: MasterState())
            for machine in world.machines { machine.start() }
            try world.expect(!world.shards[id].files.isEmpty, "shards")
            try world.run(for: 30 * second)
            let leader = try #require(world.leader)
            var note = VolumeSchedulingState()
            note.expiredEncodings = [world.shards[id].files[0].id.encoding &+ 1]
            leader.scheduler.states[id] = note
            let health = try #require(world.health(of: id))
            let remedies = Remedies(leader.map, leader.scheduler, leader.conditions)
            try world.expect(
                health.issues.flatMap { remedies.commands(for: $0, of: health) } == [
                    .decode(force: true)
                ],
                "a decode, because only another encoding is known to have expired")
            try world.followAdvice(for: id)
        }
    }

    /// Makes the sector unreadable in which the first server has the end of key 1 and the start of key 2.
    private static func spoilSector(of id: VolumeID, in world: World) throws {
        let isSpoiled = world.machines[0].server?.outage.spoilSector(of: 2, in: id)
        try world.expect(isSpoiled == true, "a bad sector")
    }

    @Test func aSingleReplicaWithABadSectorCanMove() {
        World.play(racks: [2], seeds: 1...1) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [0])
            try world.delete(4, in: id, on: 0)
            try Self.spoilSector(of: id, in: world)
            let job = try world.perform(.move(from: nil, to: nil), for: id)
            try world.expect(job.state == .done, "a move, not \(job.error)")
            let wanted: [Content] = [.file(0), .damaged, .damaged, .file(3), .absent]
            try world.expect(world.contents(id, on: 1) == wanted, "the readable files")
        }
    }

    @Test func aSingleReplicaWhoseLastRecordBeginsInABadSectorCanMoveTwice() {
        World.play(racks: [2], seeds: 1...1) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [0])
            let isSpoiled = world.machines[0].server?.outage.spoilSector(of: 4, in: id)
            try world.expect(isSpoiled == true, "a bad sector")
            for target in [1, 0] {
                let job = try world.perform(.move(from: nil, to: nil), for: id)
                try world.expect(job.state == .done, "a move, not \(job.error)")
                try world.waitForOrder(id, on: [target])
                let wanted: [Content] = [.file(0), .file(1), .file(2), .damaged, .damaged]
                try world.expect(world.contents(id, on: target) == wanted, "the readable files")
            }
        }
    }

    @Test func aForcedDecodeGivesUpFilesInABadSector() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [0])
            try world.complete(.encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            for key in 1...3 { try world.put(key, in: id, on: 0) }
            for machine in world.machines.dropFirst() { machine.wipe() }
            try Self.spoilSector(of: id, in: world)
            let wanted = world.contents(id, on: 0)
            try world.run(for: 5 * second)
            try world.perform(.decode(force: true), for: id)
            try world.expect(world.machines[0].server?.volumes[id]?.base == nil, "a full replica")
            try world.expect(world.contents(id, on: 0) == wanted, "the readable files")
        }
    }

    /// The older version has no valid metadata CRC, like a record that SeaweedFS wrote.
    @Test func verificationFindsAnOverwriteInABadSector() {
        World.play(racks: [1], seeds: 1...1) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [0])
            let (generation, next) = try #require(
                try world.machines[0].server?.volumes[id]?.locate(4))
            for key in 1...3 { try world.put(key, in: id, on: 0) }
            (generation.data.file as? SimulatedFile)?.inode.rot(at: Int(next.offset) - 1)
            try Self.spoilSector(of: id, in: world)
            let found = try world.machines[0].server?.volumes[id]?.verifyRecords()
            try world.expect(found?.keys.sorted() == [2, 3], "both damaged files")
        }
    }

    @Test func aMergeReplacesFilesInABadSector() {
        World.play(racks: [2], seeds: 1...1) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [1])
            world.machines[0].receiveFiles(of: id, from: world.machines[1])
            world.machines[0].start()
            for key in [1, 2] { try world.put(key, in: id, on: 1) }
            try world.run(for: 5 * second)
            try Self.spoilSector(of: id, in: world)
            try world.perform(.merge(including: world.key(0)), for: id)
            try world.waitForOrder(id, on: [1])
        }
    }

    @Test func aFileInABadSectorIsRepairedAndItsReplicaCanBeCopied() {
        World.play(racks: [3], seeds: 1...1, repairDelay: .seconds(5)) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(1, on: [0, 1])
            let wanted = world.contents(id, on: 0)
            try Self.spoilSector(of: id, in: world)
            for key in [1, 2] {
                let reply = try world.get(key, in: id, on: 0)
                try world.expect(
                    reply == wanted.map { .found($0[key]) }, "the other replica's file")
            }
            try world.run(for: 10 * second)
            world.machines[1].wipe()
            try world.waitForOrder(id, on: [0, 2])
            try world.expect(world.contents(id, on: 2) == wanted, "all files")
        }
    }
}
