import Allocation
import Model
import Platform
import ReplicaControl
import Locks
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// Sequences of faults that once went wrong.
@Suite(.serialized) struct ScriptedTests {
    @Test func theCopyOfAnAbandonedMoveNeverBecomesAMember() {
        World.play(racks: [4]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.breakMove(of: id, from: 0, to: 2)
            try world.perform(.move(from: world.key(0), to: world.key(3)), for: id)
            try world.put(0, in: id, on: 1)
            try world.delete(1, in: id, on: 1)
            let wanted = world.contents(id, on: 1)

            world.elect(after: millisecond)
            try world.run(for: 4 * second)
            world.machines[1].crash()
            world.machines[2].start()
            try world.run(for: 10 * second)
            // It may take the missing member's place, but only after it has caught up.
            let lookup = world.health(of: id)?.set.lookup ?? []
            let served = lookup.map { world.machine(at: $0.server.url).server?.contents(id) }
            try world.expect(
                !served.isEmpty && served.allSatisfy { $0 == wanted }, "current replicas in lookups"
            )
            world.machines[1].start()
            try world.run(for: second)
            try world.waitForOrder(id)
            try world.expect(
                world.servers(with: id).map { $0.contents(id) } == [wanted, wanted],
                "the acknowledged files")
        }
    }

    @Test func theCopyOfABrokenMoveDoesNotBlockADrain() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.breakMove(of: id, from: 0, to: 2)
            // Without its tombstone, the file seems to be only on the copy.
            try world.delete(1, in: id, on: 1)
            let vacuum = try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            try world.expect(vacuum.hasCompacted, "a compaction")

            world.drain([world.machines[2]])
            world.machines[2].start()
            try world.wait(for: "the server to be safe to remove") {
                guard let leader = world.leader, leader.map.server(world.key(2)) != nil else {
                    return false
                }
                return DrainHealth.all(leader.map, leader.scheduler, leader.conditions)
                    .map(\.isSafeToRemove) == [true] && !world.machines[2].has(id)
            }
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 0)?[1] == .absent, "the file to stay deleted")
        }
    }

    @Test func mergingAnUnlistedReplicaResolvesItsOlderVersions() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.copyByHand(id, to: 2)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            try world.perform(.merge(including: world.key(2)), for: id)
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 0) == wanted, "the later version")
        }
    }

    @Test func aRefusedDeleteUpdatesTheCountOfUniqueFiles() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.copyByHand(id, to: 2)
            try world.put(0, in: id, on: 0)
            let job = try world.perform(.remove(world.key(2), .proof, isTool: false), for: id)
            try world.expect(job.failure == .refused, "the delete to be refused")
            try world.expect(
                world.health(of: id)?.has(.uniqueFiles) == true, "a merge to be advised")
        }
    }

    @Test func theOnlySurvivorIsNotBlamedForItsDeadSource() {
        World.play(racks: [3], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let survivor = world.machines[1]
            survivor.takeBackup()
            try world.put(0, in: id, on: 0)
            survivor.backup.map(survivor.restore)
            survivor.start()
            try world.wait(for: "the reconciliation") {
                if case .reconcile = survivor.directives.last?.directive.action {
                    true
                } else {
                    false
                }
            }
            world.machines[0].wipe()
            try world.waitForOrder(id, on: [1, 2])
        }
    }

    @Test func aMemberThatIsConfiguredToOneCopyTakesNoWritesAloneAfterARestart() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.elect(after: 60 * second)
            world.machines[1].server?.configure(id, .single)
            try world.expect(
                world.machines[1].server?.volumes[id]?.replication == .single, "the new setting")
            world.machines[1].stop()
            world.machines[1].start()
            try world.wait(for: "the replica to open") { world.holders(of: id) == [0, 1] }
            try world.expect(try !world.attempt(0, in: id, on: 1), "the write to fail")
        }
    }

    @Test func replicasThatAwaitTheirFingerprintsAreNotHealthy() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.elect(after: 60 * second)
            guard let server = world.machines[0].server else { return }
            let operation = world.oracle.begin(id, key: 0, isDelete: false, on: server)
            server.receiveWithoutEpoch(operation) { _ in world.oracle.end(operation) }
            try world.wait(for: "the change") { operation.hasEffect }
            world.machines[1].stop()
            world.machines[1].loseIndex(of: id)
            world.machines[1].start()
            world.machines[0].stop()
            world.machines[0].start()
            try world.run(for: 3 * second)
            world.recoverMasters()

            var wasHealthy = false
            var hasAwaited = false
            try world.wait(for: "the difference to be merged") {
                guard let health = world.health(of: id) else { return false }
                if world.contents(id, on: 0) == world.contents(id, on: 1) { return true }
                if !hasAwaited, world.steps(of: id).contains("prepare") {
                    world.machines[1].server?.slowUntil = world.now + second
                }
                wasHealthy = wasHealthy || health.isHealthy
                hasAwaited =
                    hasAwaited
                    || (health.compatibilityCause == .fingerprints && health.set.isActive)
                return false
            }
            try world.expect(hasAwaited, "active members without fingerprints")
            try world.expect(!wasHealthy, "no healthy verdict meanwhile")
        }
    }

    @Test func aSingleReplicaWithAGapServesNothingOutdatedUntilThatIsAccepted() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(0, on: [0])
            // Without a full metadata CRC nothing shows that a key is damaged.
            let isOverwriteWithMetaCRC = { (_: Volume.Generation, entry: IndexEntry) in
                entry.offset > 8 && Record.padding(size: entry.size, version: 3) >= 4
            }
            while try world.volume(id, on: 0).locate(1).map(isOverwriteWithMetaCRC) != true {
                try world.put(0, in: id, on: 0)
            }
            guard let (generation, entry) = try world.volume(id, on: 0).locate(1),
                let file = generation.data.file as? SimulatedFile
            else { throw World.Unmet(description: "the file has no record") }
            try world.put(1, in: id, on: 0)
            world.machines[0].stop()
            for place in 0..<RecordHeader.length { file.inode.rot(at: Int(entry.offset) + place) }
            world.machines[0].loseIndex(of: id)

            // Key 2 was written behind the gap, and key 9 never.
            func expectDoubt(_ keys: [NeedleKey], on number: Int, line: Int = #line) throws {
                try world.wait(for: "the volume", line: line) { world.holders(of: id) == [number] }
                let unconfirmed = [1, 2, 3, 9].filter(
                    try world.volume(id, on: number).mayBeOutdated)
                try world.expect(
                    unconfirmed == keys, "doubt about \(keys), not \(unconfirmed)", line: line)
            }
            for _ in 0..<2 {
                world.machines[0].stop()
                world.machines[0].start()
                try expectDoubt([1, 3, 9], on: 0)
            }
            try world.run(for: 2 * second)
            try world.perform(.move(from: nil, to: nil), for: id)
            try expectDoubt([1, 3, 9], on: 1)
            try world.volume(id, on: 1).compact()
            try world.volume(id, on: 1).commitCompaction()
            try expectDoubt([1, 2, 3, 9], on: 1)
            try world.volume(id, on: 1).setReadOnly(nil)
            try expectDoubt([], on: 1)
        }
    }

    @Test func anActiveMemberWithAGapIsRepairedOnceAnotherIsComplete() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let volume = try world.volume(id, on: 1)
            // An index rebuild that meets a gap leaves a serving replica in this state.
            volume.state.withLock { $0.counts.wasRebuiltOverGap = true }
            try world.wait(for: "the repair") { !volume.isIncomplete }
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func aRestoredDiskDoesNotUndoWhatAnIncompleteMemberHasAfterItsGap() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.put(4, in: id, on: 0)
            guard let (generation, entry) = try world.volume(id, on: 1).locate(3),
                let file = generation.data.file as? SimulatedFile
            else { throw World.Unmet(description: "the file has no record") }
            let restored = world.machines[0]
            restored.takeBackup()
            try world.run(for: 10 * second)
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 0)
            let wanted = world.contents(id, on: 1)

            for machine in world.machines { machine.stop() }
            for place in 0..<RecordHeader.length + 4 {
                file.inode.rot(at: Int(entry.offset) + place)
            }
            world.machines[1].loseIndex(of: id)
            restored.backup.map(restored.restore)
            for machine in world.machines { machine.start() }
            try world.wait(for: "the gap") {
                world.machines[1].server?.volumes[id]?.isIncomplete == true
            }
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 0) == wanted, "the acknowledged changes")
        }
    }

    @Test func anOldVersionThatIsDamagedOnARestoredDiskDoesNotWinTheMerge() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let restored = world.machines[0]
            restored.takeBackup()
            world.machines[2].stop()
            for key in 0..<History.keyCount { try world.put(key, in: id, on: 0) }
            let wanted = world.contents(id, on: 1)

            // The only other member is away, and the excluded replica has the old versions intact.
            world.machines[1].stop()
            restored.backup.map(restored.restore)
            restored.start()
            world.machines[2].start()
            try world.wait(for: "the replicas") { world.holders(of: id) == [0, 2] }
            let isDamaged = restored.server.map { world.damage(id, on: $0, isAnywhere: false) }
            try world.expect(isDamaged == true, "damage")
            try world.volume(id, on: 0).verifyRecords()
            try world.run(for: 5 * second)
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.expect(world.contents(id, on: 0) == wanted, "the acknowledged files")
        }
    }

    @Test func aRepairDropsALostMemberThatWasSurplus() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.copyByHand(id, to: 2)
            try world.perform(.join(world.key(2)), for: id)
            try world.expect(world.register.catalog[id]?.members.count == 3, "three members")
            world.machines[0].wipe()
            try world.run(for: 5 * second)
            try world.perform(.repair, for: id)
            try world.waitForOrder(id, on: [1, 2])
        }
    }

    @Test func aMoveReportsWitnessesThatDifferForNoReason() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            guard let server = world.machines[0].server else { return }
            world.divergedVolume = id
            let operation = world.oracle.begin(id, key: 0, isDelete: false, on: server)
            server.apply(operation, to: try world.volume(id, on: 0)) { _ in }
            try world.wait(for: "the change") { operation.hasEffect }
            let before = [0, 1].map { world.contents(id, on: $0) }

            let job = try world.perform(.move(from: world.key(0), to: world.key(2)), for: id)
            try world.expect(job.failure == .refused, "the move to be refused")
            try world.run(for: 5 * second)
            try world.expect(world.health(of: id)?.has(.diverged) == true, "a report")
            try world.expect([0, 1].map { world.contents(id, on: $0) } == before, "both versions")
            world.oracle.end(operation)
            try world.perform(.merge(including: nil), for: id)
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func aWitnessSavesAVersionThatIsOverwrittenForNoKnownCause() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            var versions: [Int] = []
            for number in 0...1 {
                guard let server = world.machines[number].server else { return }
                let operation = world.oracle.begin(id, key: 0, isDelete: false, on: server)
                server.apply(operation, to: try world.volume(id, on: number)) { _ in }
                try world.wait(for: "the change") { operation.hasEffect }
                versions.append(operation.number)
            }
            world.machines[2].stop()
            try world.put(1, in: id, on: 0)
            try world.expect(
                world.contents(id, on: 0) == world.contents(id, on: 1), "equal replicas")
            try world.expect(
                (0...1).count { world.machines[$0].hasSaved(versions[$0], of: id) } == 1,
                "the version that has lost")
        }
    }

    @Test func aRestartedSurvivorIsRepairedOntoALeftoverIfNoServerIsFree() {
        World.play(racks: [3], repairDelay: .seconds(30)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.breakMove(of: id, from: 0, to: 2)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.machines[1].crash()
            world.machines[0].stop()
            world.machines[0].start()
            world.machines[2].start()
            try world.wait(for: "two active members") {
                world.health(of: id).map { $0.set.isWhole && $0.set.isActive } == true
                    && world.register.catalog[id]?[world.machines[2].directory] == .member
            }
            try world.expect(world.contents(id, on: 2) == wanted, "the acknowledged files")
        }
    }

    @Test func aRefusedMergeNamesTheWayOutIfUnlistedReplicasBlockTheRepair() {
        World.play(racks: [3], repairDelay: .seconds(2)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.copyByHand(id, to: 2)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.machines[1].crash()
            try world.run(for: 40 * second)
            let merge = JobRequest.merge(including: world.key(2))
            let refusal = Result { try world.perform(merge, for: id) }
            try world.expect("\(refusal)".contains("weed volume accept \(id)"), "advice")
            try world.perform(.accept(nil), for: id)
            try world.perform(merge, for: id)
            try world.wait(for: "two members") { world.health(of: id)?.set.isWhole == true }
            try world.expect(world.contents(id, on: 2) == wanted, "the acknowledged files")
        }
    }

    @Test func aReplicaThatIsMovedByHandDuringItsAdoptionIsOneMember() {
        World.play(racks: [2], directories: 2) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.recoverMasters()
            try world.wait(for: "the adoption") {
                world.register.catalog[id].map { $0.stage == .adopting && $0.members.count == 2 }
                    == true
            }
            world.machines[1].moveByHand(id)
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.register.catalog[id]?.members.count == 2, "two members")
        }
    }

    @Test(arguments: [false, true]) func newMastersDoNotAdoptAnUnfinishedCopy(hasLog: Bool) {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.breakMove(of: id, from: 0, to: 2)
            try world.put(0, in: id, on: 1)
            let copy = world.machines[2].directory
            world.recoverMasters(from: hasLog ? world.register : MasterState())
            try world.wait(for: "the adoption") { world.register.catalog[id]?.stage == .adopting }
            world.machines[2].start()
            var wasMember = false
            try world.wait(for: "the volume to use epochs beside the copy") {
                let row = world.register.catalog[id]
                wasMember = wasMember || row?[copy] == .member
                return wasMember
                    || (row?.mode == .epochs && world.health(of: id)?.set.replica(in: copy) != nil)
            }
            try world.expect(!wasMember, "the copy to be no member")
        }
    }

    @Test func aForeignVolumeReplacesLostMembersOnlyByAccept() {
        World.play(racks: [3], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].stop()
            world.machines[1].stop()
            world.recoverMasters(from: world.register)
            OperatorFaults(world: world).insertForeignDisk(with: id, into: world.machines[2])
            world.machines[2].start()
            try world.run(for: 60 * second)
            try world.expect(world.register.catalog[id]?.stage == .adopting, "an open adoption")
            try world.expect(world.health(of: id)?.mayBeStale == true, "a warning")
            try world.expect(world.health(of: id)?.isHealthy == false, "no healthy verdict")
        }
    }

    @Test func aReplicaThatNewMastersHaveNotSeenIsGivenUpOnlyByAccept() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].stop()
            world.recoverMasters(from: MasterState())
            try world.run(for: 20 * second)
            let lowering = JobRequest.setReplication(.single)
            for request in [lowering, .merge(including: nil)] {
                let refusal = Result { try world.perform(request, for: id) }
                try world.expect(
                    "\(refusal)".contains("only 1 of the 2 replicas"), "a refusal, not \(refusal)")
            }
            guard let leader = world.leader, let health = world.health(of: id),
                let issue = health.issues.first(where: { $0.kind == .underReplicated })
            else { throw World.Unmet(description: "the absence is not reported") }
            let commands = Remedies(leader.map, leader.scheduler, leader.conditions)
                .commands(for: issue, of: health)
            try world.expect(
                commands == [.accept(nil), lowering], "another remedy than \(commands)")
            for command in commands { try world.perform(command, for: id) }
            world.machines[1].start()
            try world.run(for: 20 * second)
            let set = world.health(of: id)?.set
            try world.expect(set?.wanted == 1 && set?.members.count == 1, "one member")
            try world.expect(set?.unlisted.count == 1, "the other replica to be kept")
        }
    }

    @Test func aVacuumKeepsNewFilesOffAVolumeOnlyWhileItCompacts() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.delete(1, in: id, on: 0)
            for (threshold, compacts) in [(0.99, false), (0, true)] {
                var wasRestricted = false
                try world.perform(.vacuum(threshold: threshold, isAutomatic: false), for: id) {
                    if world.leader?.scheduler.restriction(of: id) != nil { wasRestricted = true }
                }
                try world.expect(wasRestricted == compacts, "a restriction only for a compaction")
            }
        }
    }
}

extension World {
    func health(of id: VolumeID) -> VolumeHealth? {
        guard let leader, let set = ReplicaSet(includingShards: id, in: leader.map) else {
            return nil
        }
        return VolumeHealth(set, leader.map, leader.scheduler, leader.conditions)
    }

    func volume(_ id: VolumeID, on number: Int) throws -> Volume {
        guard let volume = machines[number].server?.volumes[id] else {
            throw Unmet(description: "volume \(id) is not open on s\(number)")
        }
        return volume
    }

    /// Kills the target of a move once it has the copy.
    fileprivate func breakMove(of id: VolumeID, from source: Int, to target: Int) throws {
        let job = try perform(.move(from: key(source), to: key(target)), for: id) {
            if steps(of: id).contains("catchUp") { machines[target].crash() }
        }
        try expect(job.state == .failed && machines[target].has(id), "an abandoned copy")
        try waitForActivity(of: id)
    }

    private func waitForActivity(of id: VolumeID) throws {
        try wait(for: "active members") { health(of: id)?.set.isActive == true }
    }

    /// Makes an unlisted replica, and waits until the leader has found it equal to the members.
    fileprivate func copyByHand(_ id: VolumeID, to target: Int) throws {
        machines[target].server?.copy(id, from: machines[0], isHeld: false) { _ in }
        try wait(for: "a comparison") {
            leader?.scheduler.states[id]?.comparisons[machines[target].directory]?.uniqueFiles == 0
        }
    }
}
