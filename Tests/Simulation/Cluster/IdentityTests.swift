import Allocation
import Model
import Platform
import ReplicaControl
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// What operators do with disks and snapshots, and the planted bug that each sequence catches.
@Suite(.serialized) struct IdentityTests {
    @Test func movedFilesTakeTheirMembersPlace() {
        World.play(racks: [1], directories: 2) { world in
            let id = try world.makeVolume(0, on: [0])
            let machine = world.machines[0]
            // Twice, because the second move is followed only if the first one updated the replica file.
            for _ in 0..<2 {
                if machine.directory(of: id).id == machine.directory { machine.moveByHand(id) }
                machine.start()
                try world.waitForHealth(of: id)
                machine.retireSecondDirectory()
                machine.start()
                try world.waitForHealth(of: id)
                try world.put(0, in: id, on: 0)
            }
        }
    }

    @Test func aForeignDiskIsReportedAndKept() {
        World.play(racks: [2], catching: [.successor, .gate]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            OperatorFaults(world: world).insertForeignDisk(with: id, into: world.machines[1])
            world.machines[1].start()
            try world.wait(for: "a report") { world.health(of: id)?.has(.uniqueFiles) == true }
            let job = try world.perform(.remove(world.key(1), .proof, isTool: true), for: id)
            try world.expect(job.failure == .refused, "the delete to be refused")
            try world.followAdvice(for: id)
        }
    }

    @Test func foreignFilesInAMembersDirectoryAreReportedAndKept() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            OperatorFaults(world: world).replaceWithForeignFiles(id, on: world.machines[1])
            world.machines[1].start()
            try world.wait(for: "a report") { world.health(of: id)?.has(.uniqueFiles) == true }
            try world.followAdvice(for: id)
        }
    }

    @Test func anExcludedReplicaWithTheOnlyCopyIsKept() {
        World.play(racks: [3], repairDelay: .seconds(5), catching: [.gate]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let wanted = try world.excludeLastServer(of: id, afterSnapshotOf: [1])
            world.machines[0].wipe()
            try world.restoreSnapshot(on: 1)
            world.machines[2].start()
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 1)?[0] == wanted, "the acknowledged file")
        }
    }

    @Test(arguments: [VolumeMode.compatibility, .single])
    func aPowerCutDoesNotMakeAReactivatedReplicaLookStale(_ mode: VolumeMode) {
        World.play(racks: [2], seeds: 1...8) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let machine = world.machines[0]
            guard let server = machine.server, let old = server.status(id)?.storedEpoch, old != 0
            else { throw World.Unmet(description: "no stored epoch") }
            try ReplicaRecorder(world.volume(id, on: 0), server).activate(
                Activation(mode: mode, replication: nil, peers: []), epoch: old &+ 1)
            machine.cutPower()
            machine.start()
            try world.wait(for: "the replica to open") { machine.server?.volumes[id] != nil }
            let stored = try world.volume(id, on: 0).replicaFile?.epoch
            try world.expect(stored == old &+ 1, "the epoch of the activation")
        }
    }

    @Test func rolesEndWhenNoMemberVouches() {
        World.play(racks: [3], catching: [.roles]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let wanted = try world.excludeLastServer(of: id, afterSnapshotOf: [0, 1])
            for number in [0, 1] { try world.restoreSnapshot(on: number) }
            try world.wait(for: "the restored members") {
                world.health(of: id)?.set.isActive == true
            }
            try world.run(for: 2 * second)
            world.machines[2].start()
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 0)?[0] == wanted, "the acknowledged file")
        }
    }

    @Test func aDeleteCountsAsAChangeAndKeepsVacuumOff() {
        World.play(racks: [3], repairDelay: .seconds(2), catching: [.uniqueDeletes]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.put(1, in: id, on: 0)
            world.machines[0].takeBackup()
            try world.delete(0, in: id, on: 0)
            world.machines[1].stop()
            try world.restoreSnapshot(on: 0)
            try world.waitForHealth(of: id)
            // Until the first vacuum, the leader would merge the late replica by itself.
            try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            world.machines[1].start()
            try world.wait(for: "a report") { world.health(of: id)?.has(.uniqueFiles) == true }
            let vacuum = try? world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            try world.expect((vacuum?.failure ?? .refused) == .refused, "the vacuum to be refused")
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 0)?[0] == .absent, "the delete")
        }
    }

    /// The target's replica file is all that shows the move, whether it is read before the first commit or after many.
    @Test(arguments: [false, true]) func aRestoredCatalogKeepsTheTargetOfALaterMove(isLate: Bool) {
        World.play(racks: [2], catching: [.outdatedCatalog]) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.perform(.move(from: nil, to: nil), for: id) {
                if world.steps(of: id) == ["catchUp"], world.machines[0].backup == nil {
                    world.machines[0].takeBackup()
                }
            }
            try world.put(0, in: id, on: 1)
            let wanted = world.contents(id, on: 1)
            world.machines[1].stop()
            let isRestored = OperatorFaults(world: world).restoreWithCatalog(
                world.machines[0], second)
            try world.expect(isRestored, "a snapshot")
            for _ in 0..<(isLate ? 8 : 0) {
                try world.run(for: 4 * second)
                try world.perform(.merge(including: nil), for: id)
            }
            world.machines[1].start()
            try world.followAdvice(for: id)
            try world.expect(
                world.servers(with: id).map { $0.contents(id) } == [wanted], "the file")
        }
    }

    @Test func aRestoredCatalogFollowsItsWitnesses() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let before = world.register
            _ = try world.excludeLastServer(of: id, afterSnapshotOf: [])
            world.restoreMasters(before, after: second)
            world.machines[2].start()
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    /// The backup has the new epoch, so no replica shows that it is outdated.
    @Test(arguments: [[0], [0, 1]])
    func aCatalogFromTheMiddleOfAnExclusionDoesNotTrustTheExcluded(restarted: [Int]) {
        World.play(racks: [3], seeds: 1...1) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let epoch = world.register.catalog[id]?.epoch
            for node in 0..<Network.nodes {
                world.network.block(from: node, to: 2, until: world.now + 60 * second)
            }
            world.machines[0].server?.suspend(id)
            try world.wait(for: "a new epoch") { world.register.catalog[id]?.epoch != epoch }
            let backup = world.register
            try world.wait(for: "the exclusion") { world.register.catalog[id]?.members.count == 2 }
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.restoreMasters(backup, after: 3 * second)
            world.network = Network()
            for number in restarted {
                world.machines[number].stop()
                world.machines[number].start()
            }
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.expect(world.contents(id, on: 2) == wanted, "the file")
        }
    }

    @Test func aReplicaThatIsNoMemberTakesNoChanges() {
        World.play(racks: [2], catching: [.notice]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.machines[0].stop()
            world.machines[1].receiveFiles(of: id, from: world.machines[0])
            world.machines[1].start()
            try world.run(for: 5 * second)
            try world.expect(world.lookup(id).isEmpty, "no lookup")
            try world.expect(try !world.attempt(0, in: id, on: 1), "a refusal")

            world.elect(after: 60 * second)
            world.machines[1].cutPower()
            world.machines[1].start()
            try world.run(for: 3 * second)
            try world.expect(try !world.attempt(0, in: id, on: 1), "a refusal without masters")
        }
    }

    @Test func anExcludedReplicaPassesReadsOnWithoutMasters() {
        World.play(racks: [3], catching: [.rememberedPeers]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            _ = try world.excludeLastServer(of: id, afterSnapshotOf: [])
            world.elect(after: 60 * second)
            world.machines[2].start()
            try world.run(for: 3 * second)
            let rule = Box<ReadRule?>(nil)
            world.machines[2].server?.host.reads.awaitRule(of: try world.volume(id, on: 2)) {
                rule.value = $0
            }
            try world.wait(for: "a rule") { rule.value != nil }
            let epoch = try world.volume(id, on: 2).replicaFile?.epoch ?? 0
            try world.expect(
                rule.value == .remembered(["s0:8080", "s1:8080"], epoch: epoch), "the members")
        }
    }

    @Test func anExcludedReplicaRefusesReadsAfterAllHaveRestartedWithoutMasters() {
        World.play(racks: [3], catching: [.newerEpoch]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            _ = try world.excludeLastServer(of: id, afterSnapshotOf: [])
            let current = world.contents(id, on: 0).map { ClientRead.Reply.found($0[1]) }
            world.elect(after: 60 * second)
            for machine in world.machines { machine.stop() }
            for machine in world.machines { machine.start() }
            try world.run(for: 3 * second)
            try world.expect(try world.get(1, in: id, on: 2) == .miss(503), "a refusal")
            try world.expect(try world.get(1, in: id, on: 0) == current, "the file on a member")
        }
    }

    @Test func aServerThatHasLeftTheClusterPassesReadsOn() {
        World.play(racks: [3], catching: [.leaving]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            if world.plant != .leaving { world.machines[2].server?.host.leaveCluster() }
            for master in Network.firstMaster..<Network.nodes {
                world.network.block(from: 2, to: master, until: world.now + 600 * second)
                world.network.block(from: master, to: 2, until: world.now + 600 * second)
            }
            world.machines[1].stop()
            world.machines[1].start()
            try world.wait(for: "the exclusion") { world.register.catalog[id]?.members.count == 2 }
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 0)
            let current = world.contents(id, on: 0).map { ClientRead.Reply.found($0[0]) }
            try world.expect(try world.get(0, in: id, on: 2) == current, "the new file")
            try world.expect(try world.get(1, in: id, on: 2) == .miss(404), "no deleted file")
        }
    }

    @Test func aWrongTokenKeyIsAFaultUntilItIsCorrected() {
        World.play(racks: [2], catching: [.peerHealth]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].stop()
            world.machines[1].wrongKey = (world.now, .max)
            world.machines[1].start()
            // No client has to fail first.
            try world.wait(for: "a report") { world.health(of: id)?.has(.peerFailure) == true }
            try world.expect(world.health(of: id)?.set.isAssignable == false, "no assigns")
            world.machines[1].wrongKey.until = 0
            try world.waitForHealth(of: id)
            try world.put(0, in: id, on: 0)
        }
    }

    @Test(arguments: [false, true]) func aChangeThatIsCertainToFailChangesNothing(isDelete: Bool) {
        World.play(racks: [2], catching: [.probe]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let before = world.contents(id, on: 0)
            world.machines[1].stop()
            try world.run(for: 2 * second)
            try world.expect(try !world.attempt(0, in: id, on: 0, isDelete: isDelete), "a refusal")
            try world.expect(world.contents(id, on: 0) == before, "no effect")
        }
    }

    @Test func aMemberThatWasGivenUpBesideAWitnessRejoins() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].crash()
            try world.expect(try !world.attempt(0, in: id, on: 0), "a failed overwrite")
            let job = try world.perform(.accept(nil), for: id)
            try world.expect(job.remark.contains("second replica"), "a warning")
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func aRepairEndsTheAdoptionOfAVolumeThatNeverUsedEpochs() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].stop()
            try world.machines[1].disk.remove(world.machines[1].paths(id).replica)
            world.machines[1].start()
            world.machines[0].wipe()
            world.machines[0].start()
            var empty = MasterState()
            _ = empty.apply(.enableCatalog(authority: 1 << 50))
            world.restoreMasters(empty, after: second)
            try world.run(for: 6 * second)
            let job = try world.perform(.repair, for: id)
            try world.expect(job.state == .done, "a repair, not \(job.error)")
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test(arguments: [false, true]) func theAdviceEndsTheLossOfOneOfTwoServers(isRestarted: Bool) {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].wipe()
            if isRestarted {
                world.machines[0].stop()
                world.machines[0].start()
            }
            try world.followAdvice(for: id)
            try world.put(0, in: id, on: 0)
        }
    }

    /// The members lose power between the commit that excludes the third replica and their activation.
    @Test func aPowerCutDuringAnExclusionNeedsNoOperator() {
        World.play(racks: [3], catching: [.storeEpoch]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[2].stop()
            world.machines[0].server?.suspend(id)
            try world.wait(for: "the exclusion") { world.register.catalog[id]?.members.count == 2 }
            for machine in world.machines.prefix(2) {
                machine.cutPower()
                machine.start()
            }
            try world.run(for: 30 * second)
            try world.put(0, in: id, on: 0)
            // A new leader has nothing but the stored epochs to go by.
            world.elect(after: millisecond)
            world.machines[2].start()
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func anOutageAfterAMoveBetweenDisksNeedsNoOperator() {
        World.play(racks: [3], directories: 2) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            _ = try world.excludeLastServer(of: id, afterSnapshotOf: [])
            world.machines[1].crash()
            world.machines[0].moveByHand(id)
            for machine in world.machines.prefix(2) { machine.start() }
            try world.run(for: 10 * second)
            try world.put(0, in: id, on: 0)
            world.machines[2].start()
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aNewReplicaThatDiesBeforeItsCommitNeedsNoOperator() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            let target = world.machines[2]
            world.submit(.move(from: world.key(0), to: world.key(2)), id)
            try world.wait(for: "the stored epoch") {
                (target.server?.status(id)?.storedEpoch ?? 0) != 0
            }
            target.cutPower()
            world.elect(after: second)
            try world.waitForHealth(of: id)
            try world.put(0, in: id, on: 0)
            target.start()
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func aMemberThatRestartsBeforeTheSourceOfAMoveIsDeletedNeedsNoOperator() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.submit(.move(from: nil, to: nil), id)
            try world.wait(for: "the removal") { world.steps(of: id) == ["remove"] }
            world.machines[1].stop()
            try world.run(for: 3 * second)
            world.elect(after: 10 * second)
            world.machines[1].start()
            try world.run(for: second)
            try world.put(0, in: id, on: 1)
            try world.waitForOrder(id, on: [1])
        }
    }

    /// With its data, its checksum and the index gone, nothing tells healing which version the member had.
    @Test func aStaleReplicaStaysWhileItHasTheOnlyIntactCopyOfAFile() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(0, on: [0])
            world.submit(.move(from: nil, to: nil), id)
            try world.wait(for: "the verification") { world.steps(of: id) == ["verify"] }
            let volume = try world.volume(id, on: 1)
            let member = world.machines[1]
            try volume.checkpoint()
            guard let (generation, entry) = try volume.locate(1),
                let file = generation.data.file as? SimulatedFile
            else { throw World.Unmet(description: "the file has no record") }
            for place in [4, Int(entry.size)] {
                file.inode.rot(at: Int(entry.offset) + RecordHeader.length + place)
            }
            world.oracle.volumes[id]?.keys[0].damagedAt = world.now
            member.crash()
            member.loseIndex(of: id)
            member.start()
            try world.run(for: 60 * second)
            try world.expect(world.contents(id, on: 1)?[0] == .damaged, "no repair")
            try world.expect(world.health(of: id)?.has(.uniqueFiles) == true, "a report")
        }
    }
}

extension World {
    fileprivate func waitForHealth(of id: VolumeID, line: Int = #line) throws {
        try run(for: 3 * second)
        try wait(for: "health", line: line) { health(of: id)?.isHealthy == true }
    }

    /// Runs the commands that status prints until the volume is in order on the servers that are up.
    func followAdvice(for id: VolumeID, line: Int = #line) throws {
        for _ in 0..<20 {
            try run(for: 5 * second)
            if problem(of: id) == nil { return }
            assist(id)
        }
        try expect(false, "the advice to work, but \(problem(of: id) ?? "")", line: line)
    }

    /// Takes snapshots, overwrites key 0 on three members, and then excludes the third; returns that file.
    fileprivate func excludeLastServer(of id: VolumeID, afterSnapshotOf numbers: [Int]) throws
        -> Content?
    {
        for number in numbers { machines[number].takeBackup() }
        try put(0, in: id, on: 0)
        machines[2].stop()
        try put(1, in: id, on: 0)
        return contents(id, on: 0)?[0]
    }

    func restoreSnapshot(on number: Int) throws {
        guard let backup = machines[number].backup else { throw Unmet(description: "no snapshot") }
        machines[number].restore(backup)
        machines[number].start()
    }
}
