import Allocation
import Glibc
import Model
import ReplicaControl
import Locks
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Replicas from the past, which must neither win over current ones nor lose changes of their own.
@Suite(.serialized) struct RestoredDiskTests {
    @Test(arguments: [1, 2])
    func aMemberThatIsLateAfterAPowerCutNeedsNoOperator(others: Int) {
        World.play(racks: [3], repairDelay: .seconds(10)) { world in
            let id = try world.makeVolume(UInt8(others), on: Array(0..<others) + [2])
            for machine in world.machines { machine.cutPower() }
            for number in 0...1 { world.machines[number].start() }
            try world.run(for: 40 * second)
            try world.delete(0, in: id, on: 0)
            try world.put(1, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.machines[2].start()
            try world.waitForOrder(id, on: Array(0...others))
            try world.expect(world.contents(id, on: others) == wanted, "the later changes")
            for machine in world.machines {
                machine.stop()
                machine.start()
                try world.run(for: 5 * second)
            }
            try world.expect(world.register.catalog[id]?.resumption == nil, "no obsolete digest")
        }
    }

    /// After a vacuum, a merge could bring deleted files back, so an operator has to decide.
    ///
    /// Beside two restored members, the overwrite looks like one that failed, and is only saved.
    @Test(arguments: [1, 2], [false, true])
    func aLateMemberKeepsWhatTheRestoredOnesLack(others: Int, isVacuumed: Bool) {
        let plants: [Plant] = isVacuumed ? [.resumption, .lateMerge] : [.resumption]
        World.play(racks: [4], repairDelay: .seconds(30), catching: plants) { world in
            let id = try world.makeVolume(UInt8(others), on: Array(0..<others) + [3])
            for number in 0..<others { world.machines[number].takeBackup() }
            try world.put(0, in: id, on: 0)
            let own = world.contents(id, on: 3)
            for number in world.holders(of: id) { world.machines[number].crash() }
            for number in 0..<others { try world.restoreSnapshot(on: number) }
            try world.run(for: 60 * second)
            try world.delete(1, in: id, on: 0)
            if isVacuumed { try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id) }
            world.elect(after: second)
            world.machines[3].start()
            try world.run(for: 20 * second)
            try world.expect(world.contents(id, on: 0)?[1] == .absent, "the later delete")
            if isVacuumed {
                try world.expect(world.contents(id, on: 3) == own, "the overwrite")
                try world.expect(world.health(of: id)?.has(.uniqueFiles) == true, "its report")
            } else if others == 1 {
                try world.waitForOrder(id)
                try world.expect(world.contents(id, on: 0)?[0] == own?[0], "the merged overwrite")
            } else {
                try world.waitForOrder(id)
                try world.expect(
                    world.machines[3].hasSaved(History.keyCount, of: id), "the saved overwrite")
                try world.expect(
                    world.coverage.excusedKeys[.twoRestoredDisks] == 1, "the documented exception")
            }
        }
    }

    /// The snapshot is taken while the server runs, so only the vacuum's own epoch tells it apart.
    @Test(arguments: [true, false]) func aRestoredMemberDoesNotReviveVacuumedDeletes(hasEpoch: Bool)
    {
        World.play(racks: [2], catching: [hasEpoch ? .outdatedMember : .undatedSnapshot]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            if !hasEpoch { try world.machines[1].disk.remove(world.machines[1].paths(id).replica) }
            world.machines[1].takeBackup()
            try world.delete(0, in: id, on: 0)
            try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            let wanted = world.contents(id, on: 0)
            world.machines[0].cutPower()
            try world.restoreSnapshot(on: 1)
            world.machines[0].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the delete")
            try world.expect(world.machines[1].hasSaved(0, of: id), "the saved file")
        }
    }

    @Test func aReconciledMemberDoesNotLoseToALaterSnapshot() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            for number in [1, 0] {
                world.machines[number].takeBackup()
                world.machines[0].server?.suspend(id)
                try world.run(for: second)
                try world.put(0, in: id, on: 0)
            }
            let wanted = world.contents(id, on: 0)
            let epoch = world.register.catalog[id]?.memberEpoch
            try world.restoreSnapshot(on: 1)
            try world.wait(for: "the commit") { world.register.catalog[id]?.memberEpoch != epoch }
            world.machines[1].stop()
            try world.restoreSnapshot(on: 0)
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 0) == wanted, "the last overwrite")
        }
    }

    @Test func anUnfinishedCopyOutlivesTheRollbackOfItsSource() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.machines[0].takeBackup()
            for number in [1, 0] {
                try world.perform(.move(from: nil, to: world.key(number)), for: id)
                try world.waitForOrder(id, on: [number])
            }
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            _ = try? world.perform(.move(from: nil, to: world.key(2)), for: id) {
                guard world.holders(of: id) == [0, 2] else { return }
                for number in [0, 2] { world.machines[number].stop() }
            }
            try world.restoreSnapshot(on: 0)
            try world.run(for: 2 * second)
            _ = try? world.perform(.setReplication(.init(stored: 1)), for: id)
            world.machines[2].start()
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 0) == wanted, "the overwrite")
        }
    }

    @Test(arguments: [false, true])
    func aPowerCutDoesNotMakeAMemberLoseToARestoredOne(isOfEarlierRelease: Bool) {
        World.play(racks: [2], seeds: 1...6) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let old = try world.volume(id, on: 0).replicaFile
            try world.volume(id, on: 0).updateReplicaFile { _ in true }
            world.machines[0].server?.suspend(id)
            try world.run(for: second)
            world.machines[1].takeBackup()
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            if isOfEarlierRelease {
                try world.volume(id, on: 0).updateReplicaFile { file in
                    file = old
                    file?.hasUsedEpochs = false
                    return true
                }
            }
            world.machines[0].cutPower()
            try world.restoreSnapshot(on: 1)
            world.machines[0].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the overwrite")
        }
    }

    @Test(arguments: [JobRequest.move(from: nil, to: nil), .setReplication(.init(stored: 1))])
    func aRestoredSingleReplicaKeepsItsWritesOverARestart(after request: JobRequest) {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.machines[0].takeBackup()
            try world.perform(request, for: id)
            try world.waitForOrder(id)
            world.elect(after: 10 * second)
            try world.restoreSnapshot(on: 0)
            try world.run(for: 3 * second)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.machines[0].stop()
            world.machines[0].start()
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 1) == wanted, "the overwrite")
        }
    }

    /// The member's old epoch would make it lose to a snapshot that lacks the change.
    @Test(arguments: [false, true])
    func aMemberAcknowledgesNothingWithoutItsEpochOnDisk(atSync: Bool) {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let disk = world.machines[0].disk
            if !atSync { disk.state.withLock { $0.failNextWrite = EIO } }
            world.machines[0].server?.suspend(id)
            try world.run(for: second)
            if atSync { disk.state.withLock { $0.failNextSync = EIO } }
            let isAcknowledged = try world.attempt(0, in: id, on: 0)
            guard !atSync else { return try world.expect(!isAcknowledged, "the write to fail") }
            let volume = try #require(world.machines[0].server?.volumes[id])
            let stored = ReplicaFile(reading: volume.paths, on: disk, lastAppend: .max)
            try world.expect(isAcknowledged && stored == volume.replicaFile, "the epoch on disk")
        }
    }

    /// The first merge appends its version later than the second replica took the newest one.
    @Test(arguments: [false, true], [[2, 3], [3, 2]])
    func theNewestVersionWinsOverSeveralMerges(isOlderADelete: Bool, order: [Int]) {
        World.play(racks: [4], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            for number in [2, 3] {
                world.machines[number].receiveFiles(of: id, from: world.machines[0])
            }
            try world.run(for: second)
            try world.perform(.setReplication(.init(stored: 1)), for: id)
            try world.run(for: second)
            world.elect(after: 10 * second)
            for number in [2, 3] { world.machines[number].start() }
            try world.run(for: 3 * second)
            try world.expect(
                try world.attempt(0, in: id, on: 2, isDelete: isOlderADelete), "a change")
            try world.put(0, in: id, on: 3)
            let wanted = world.contents(id, on: 3)
            for number in order {
                try world.run(for: 20 * second)
                try world.perform(.merge(including: world.key(number)), for: id)
            }
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the last overwrite")
        }
    }

    @Test func aLoneReplicaThatIsRestoredDuringItsMoveKeepsItsLaterChanges() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.machines[0].takeBackup()
            world.submit(.move(from: nil, to: world.key(1)), id)
            try world.wait(for: "the last step before the commit") {
                world.machines[1].directives.last?.directive.action == .storeEpoch
            }
            world.machines[1].server?.frozenUntil = world.now + 8 * second
            try world.restoreSnapshot(on: 0)
            try world.run(for: 3 * second)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            try world.run(for: 20 * second)
            try world.expect(world.health(of: id)?.isHealthy == false, "a report")
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 1) == wanted, "the overwrite")
        }
    }

    @Test func aRestoredCatalogKeepsAMemberThatWasGivenUpSince() {
        World.play(racks: [3], seeds: 1...3) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].takeBackup()
            try world.put(0, in: id, on: 0)
            let catalog = world.register
            let wanted = world.contents(id, on: 0)
            world.machines[0].stop()
            try world.restoreSnapshot(on: 1)
            try world.run(for: 5 * second)
            try world.perform(.repair, for: id)
            world.restoreMasters(catalog, after: 5 * second)
            world.machines[0].start()
            try world.followAdvice(for: id)
            try world.expect(world.servers(with: id)[0].contents(id) == wanted, "the overwrite")
        }
    }

    @Test func aRestoredCatalogComparesMembersThatHaveDivergedSince() {
        World.play(racks: [3], seeds: 1...3) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].takeBackup()
            try world.put(0, in: id, on: 0)
            let catalog = world.register
            world.machines[0].stop()
            try world.restoreSnapshot(on: 1)
            try world.run(for: 5 * second)
            try world.perform(.repair, for: id)
            world.restoreMasters(catalog, after: 5 * second)
            world.machines[0].start()
            let hasDiverged = { world.register.catalog[id]?.hasDiverged == true }
            try world.wait(for: "the first comparison", hasDiverged)
            try world.run(for: second)
            // Only the members' mode now shows that the backup is outdated.
            world.machines[2].stop()
            world.restoreMasters(catalog, after: 5 * second)
            try world.wait(for: "a new epoch") {
                world.register.catalog[id]?.epoch != catalog.catalog[id]?.epoch
            }
            try world.expect(world.register.catalog[id]?.stage == .adopting, "an adoption")
            try world.wait(for: "the second comparison", hasDiverged)
        }
    }

    @Test func aRepairedFileLosesAMergeToALaterVersion() {
        World.play(racks: [3], seeds: 1...1) { world in
            world.oracle.padding = 10_000
            let id = try world.makeVolume(0, on: [0])
            world.machines[2].receiveFiles(of: id, from: world.machines[0])
            try world.run(for: second)
            try world.perform(.setReplication(.init(stored: 1)), for: id)
            try world.wait(for: "a second member") { world.lookup(id).count == 2 }
            try world.run(for: second)
            world.elect(after: 10 * second)
            world.machines[2].start()
            try world.run(for: 3 * second)
            try world.put(2, in: id, on: 2)
            let wanted = world.contents(id, on: 2)
            let isSpoiled = world.machines[0].server?.outage.spoilSector(of: 2, in: id)
            try world.expect(isSpoiled == true, "a bad sector")
            for key in [1, 2] { _ = try world.get(key, in: id, on: 0) }
            try world.wait(for: "a repair") { world.contents(id, on: 0)?[2] == .file(2) }
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 0) == wanted, "the overwrite")
        }
    }

    @Test(arguments: [false, true])
    func newMastersCopyAPossiblyStaleReplicaOnlyOnRequest(doOthersReturn: Bool) {
        World.play(racks: [5], seeds: 1...1, repairDelay: .seconds(8)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[2].stop()
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            for machine in world.machines.prefix(2) { machine.stop() }
            world.recoverMasters(from: MasterState())
            world.machines[2].start()
            try world.run(for: 20 * second)
            _ = try? world.perform(.repair, for: id)
            try world.expect(world.holders(of: id) == [2], "no copy")
            if doOthersReturn { for machine in world.machines { machine.start() } }
            for machine in world.machines where machine.server == nil { machine.wipe() }
            try world.followAdvice(for: id)
            try world.expect(
                (world.contents(id, on: 2) == wanted) == doOthersReturn, "the newest files left")
        }
    }
}
