import Allocation
import Erasure
import Model
import Platform
import ReplicaControl
import Locks
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// Sequences in which erasure coding could lose a file, and the planted bugs that each catches.
@Suite(.serialized) struct EncodingTests {
    private static let encode = JobRequest.encode(ShardRatio(data: 2, parity: 1), force: false)
    private static let vacuum = JobRequest.vacuum(threshold: 0, isAutomatic: false)

    /// Runs a script on volume 1, which has a replica on each of the first `copies` servers.
    private func play(
        servers: Int = 3, copies: Int = 1, catching plants: [Plant] = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (World, VolumeID) throws -> Void
    ) {
        World.play(
            racks: [servers], seeds: 1...1, repairDelay: .seconds(10), hasErasure: true,
            catching: plants, sourceLocation: sourceLocation
        ) { world in
            let id = try world.makeVolume(UInt8(copies - 1), on: Array(0..<copies))
            try script(world, id)
            try world.run(for: second)
            try world.waitForOrder(id)
            world.readBases(of: id)
            try world.run(for: millisecond)
        }
    }

    @Test func changesDuringAnEncodeAreKept() {
        play(copies: 2, catching: [.tombstone, .fingerprint]) { world, id in
            try world.begin(Self.encode, for: id, holding: \.isVerification)
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 1)
            try world.finishEncode(of: id)
        }
    }

    @Test func serversThatRestartWithoutALeaderReadTheirShards() {
        play { world, id in
            try world.complete(Self.encode, for: id)
            try world.run(for: 3 * second)
            let before = try (0..<History.keyCount).map { try world.get($0, in: id, on: 0) }
            world.elect(after: 100 * second)
            for machine in world.machines { machine.cutPower() }
            for machine in world.machines { machine.start() }
            try world.run(for: 10 * second)
            for number in 0..<3 {
                let after = try before.indices.map { try world.get($0, in: id, on: number) }
                try world.expect(after == before, "the files, not \(after)")
            }
            try world.expect(world.leader == nil, "no leader yet")
        }
    }

    @Test func aFileThatIsStoredAgainDuringAnEncodeWinsAMergeAgainstItsDelete() {
        play(copies: 3, catching: [.appendTime]) { world, id in
            try world.begin(Self.encode, for: id, holding: \.isVerification)
            try world.delete(0, in: id, on: 0)
            // Only a snapshot from release 0.4 takes part in a merge despite its older epoch.
            try world.volume(id, on: 2).updateReplicaFile { file in
                file?.hasUsedEpochs = false
                return true
            }
            world.machines[2].takeBackup()
            try world.run(for: millisecond)
            let file = Restoration(number: 0, content: world.oracle.operations[0].content)
            world.change(
                0, of: id, on: world.servers(with: id)[0], isDelete: false, restoring: file
            ) { _ in }
            try world.run(for: second)
            try world.finishEncode(of: id)
            for machine in world.machines { machine.stop() }
            try world.restoreSnapshot(on: 2)
            for machine in world.machines { machine.start() }
        }
    }

    @Test func aRecordThatIsMisreadIntoTheShardsStaysInTheTail() {
        play(catching: [.tableScan]) { world, id in
            try world.begin(Self.encode, for: id) { _ in true }
            guard let (generation, entry) = try world.volume(id, on: 0).locate(2),
                let file = generation.data.file as? SimulatedFile
            else { throw World.Unmet(description: "the file has no record") }
            let place = Int(entry.offset) + RecordHeader.length + 4
            file.inode.rot(at: place)
            world.release()
            try world.wait(for: "the shards") { !world.shards[id].files.isEmpty }
            file.inode.rot(at: place)
            try world.finishEncode(of: id)
        }
    }

    @Test func aShardThatIsDamagedAsItIsWrittenFailsTheEncode() {
        play(catching: [.shardVerification]) { world, id in
            world.submit(Self.encode, id)
            try world.wait(for: "the shards") { !world.shards[id].files.isEmpty }
            world.erasure.damage(try world.shard(2, of: id), at: ShardHeader.length)
            try world.expectUndoneEncode(of: id)
        }
    }

    @Test func aFullDiskFailsTheEncode() {
        play { world, id in
            try world.begin(Self.encode, for: id) { _ in true }
            world.machines[2].disk.state.withLock { $0.isFull = true }
            world.release()
            try world.expectUndoneEncode(of: id)
        }
    }

    @Test func shardsOfARepeatedRequestAreNotMixedWithTheFirst() {
        play(catching: [.shardChecksum]) { world, id in
            world.submit(Self.encode, id)
            try world.wait(for: "the shards") { !world.shards[id].files.isEmpty }
            let shard = try world.shard(0, of: id)
            // The leader verifies the shards once it has heard of all.
            shard.machine.server?.connection?.lastDelivery = world.now + 6 * second
            world.erasure.lose(shard)
            try world.put(0, in: id, on: 0)
            try world.run(for: 2 * second)
            let (write, permit) = world.machines[0].shardOperations[0]
            world.machines[0].server?.handle(write, permit) { _ in }
            try world.wait(for: "another shard") { world.shards[id].files.count == 3 }
            try world.expectUndoneEncode(of: id)
        }
    }

    @Test func twoLeadersDoNotEachRemoveTheCopyThatTheOtherKeeps() {
        play(servers: 4, catching: [.shardToken]) { world, id in
            try world.complete(Self.encode, for: id)
            let shard = try world.shard(0, of: id)
            var copies: [Machine] {
                world.shards[id].files.filter { $0.id == shard.id }.map(\.machine)
            }
            world.network.holds = \.isRemoval
            world.drain([shard.machine])
            try world.wait(for: "the removal") { !world.network.held.isEmpty }
            world.network.holds = { _ in false }
            world.elect(after: millisecond)
            world.drain(copies.filter { $0 !== shard.machine })
            try world.wait(for: "the other removal") { copies.count == 1 }
            world.drain([])
            world.release()
        }
    }

    @Test func aBaseThatCannotBeReachedIsNotDamaged() {
        play(catching: [.unreachableBase]) { world, id in
            try world.complete(Self.encode, for: id)
            for machine in world.machines[1...] { machine.stop() }
            for key in 0..<History.keyCount {
                world.read(key, of: id, on: world.servers(with: id)[0])
            }
            try world.run(for: second)
            try world.expect(world.coverage.counts["reads without a base"] != nil, "a failed read")
            try world.expect(world.health(of: id)?.has(.shardsLost) == true, "a report")
            for machine in world.machines { machine.start() }
        }
    }

    @Test func aForcedDecodeGivesUpNoFileOfAHolderThatRestarts() {
        play(catching: [.departedHolder]) { world, id in
            try world.complete(Self.encode, for: id)
            let wanted = world.contents(id, on: 0)
            world.machines[2].stop()
            try world.run(for: second)
            world.submit(.decode(force: true), id)
            world.machines[0].server?.frozenUntil = world.now + 500 * millisecond
            try world.wait(for: "the rebase") { world.steps(of: id).contains("rebase") }
            world.machines[1].stop()
            try world.run(for: 3 * second)
            if world.contents(id, on: 0) != wanted { world.fail(11, "files were given up") }
            for machine in world.machines { machine.start() }
        }
    }

    @Test func membersThatCannotReconcileWaitForAForcedDecode() {
        play { world, id in
            try world.complete(Self.encode, for: id)
            // Only the shards could undo this unfinished delete.
            world.network.block(from: 1, to: 0, until: world.now + 100 * millisecond)
            if let server = world.machines[1].server {
                world.change(0, of: id, on: server, isDelete: true) { _ in }
            }
            try world.wait(for: "the delete") {
                [1, 2].allSatisfy { world.contents(id, on: $0)?[0] == .absent }
            }
            world.machines[1].stop()
            world.machines[1].start()
            for file in world.shards[id].files { world.erasure.lose(file) }
            try world.wait(for: "a failed reconciliation") {
                world.leader?.scheduler.states[id]?.errors[.reconfigure] != nil
            }
            world.submit(.decode(force: true), id)
            try world.wait(for: "the rebase") { world.steps(of: id).contains("rebase") }
            let epoch = world.register.catalog[id]?.epoch
            world.machines[1].server?.frozenUntil = world.now + 2 * second
            try world.run(for: 1500 * millisecond)
            try world.expect(world.steps(of: id).contains("rebase"), "the job to run")
            try world.expect(world.register.catalog[id]?.epoch == epoch, "no new epoch")
            try world.wait(for: "full replicas") { world.shards.basesInUse(of: id).isEmpty }
        }
    }

    @Test func aForcedDecodeReportsNoLossBesideAnIntactFullReplica() {
        play(copies: 2) { world, id in
            let wanted = world.contents(id, on: 0)
            world.submit(Self.encode, id)
            try world.wait(for: "one thin member") { world.shards.basesInUse(of: id).count == 1 }
            for file in world.shards[id].files { world.erasure.lose(file) }
            world.elect(after: second)
            try world.wait(for: "the leader") { world.leader?.conditions.isWarmingUp == false }
            let job = try world.perform(.decode(force: true), for: id)
            try world.expect(job.lostFiles == 0, "no loss, not \(job.lostFiles) files")
            try world.waitForOrder(id)
            try world.expect(world.servers(with: id).first?.contents(id) == wanted, "the files")
        }
    }

    @Test(arguments: [false, true])
    func aReplicaOnARetiredBaseHealsTheMemberBeforeItIsDeleted(losesShards: Bool) {
        play { world, id in
            try world.complete(Self.encode, for: id)
            for key in 0..<History.keyCount { try world.put(key, in: id, on: 0) }
            let wanted = world.contents(id, on: 0)
            world.submit(.decode(force: false), id)
            try world.wait(for: "the commit") { world.register.catalog[id]?.members.count == 1 }
            world.elect(after: 3 * second)
            for file in world.shards[id].files where losesShards { world.erasure.lose(file) }
            guard let member = world.soundMembers(of: id).first?.server,
                world.damage(id, on: member, isAnywhere: false)
            else { throw World.Unmet(description: "no member was damaged") }
            try world.waitForOrder(id)
            try world.expect(member.contents(id) == wanted, "the files")
        }
    }

    @Test func anEncodeIsUndoneAfterAFailedMoveAndARestart() {
        play { world, id in
            world.submit(.move(from: nil, to: nil), id)
            try world.wait(for: "the copy") { world.steps(of: id).contains("catchUp") }
            world.elect(after: millisecond)
            world.machines[0].stop()
            world.machines[0].start()
            try world.waitForOrder(id, on: [0])
            world.submit(Self.encode, id)
            try world.wait(for: "the encoding") {
                world.register.catalog[id]?.encodings.listed.first?.isReady == true
            }
            world.elect(after: millisecond)
            try world.expectUndoneEncode(of: id)
        }
    }

    @Test func anEncodeIsUndoneAfterTwoOutages() {
        play(copies: 2) { world, id in
            var row: VolumeRow? { world.register.catalog[id] }
            func restartMembers() {
                for machine in world.soundMembers(of: id) {
                    machine.crash()
                    machine.start(after: second)
                }
            }
            try world.complete(.move(from: world.key(0), to: nil), for: id)
            world.submit(Self.encode, id)
            try world.wait(for: "the encoding") { row?.encodings.listed.first?.isReady == true }
            let epoch = row?.memberEpoch
            restartMembers()
            try world.wait(for: "a new epoch") { row?.memberEpoch != epoch }
            restartMembers()
            try world.waitForOrder(id)
            try world.expect(world.shards[id].files.isEmpty, "a plain volume")
        }
    }

    /// An election leaves a ready encoding without a user, and a rebase on its way to the member.
    @Test(arguments: [Plant.fenceReply, .rebaseEpoch])
    func aLateRebaseEitherStopsTheRetirementOrIsRefused(_ plant: Plant) {
        play(catching: [plant]) { world, id in
            var encodings: VolumeEncodings? { world.register.catalog[id]?.encodings }
            world.submit(Self.encode, id)
            try world.wait(for: "the encoding") { encodings?.listed.first?.isReady == true }
            let server = world.servers(with: id)[0]
            let isBeforeFence = plant == .fenceReply
            let rebase = Directive(
                volume: id, openID: server.status(id)?.openID ?? 0,
                epoch: server.status(id)?.epoch ?? 0,
                action: .rebase(Rebase(to: encodings?.listed.first?.encoding)))
            world.network.holds = \.isRemoval
            world.elect(after: millisecond)
            try world.wait(for: "the retirement") { world.steps(of: id) == ["verify"] }
            if isBeforeFence { world.leader?.lockHolder = "a tool" }
            try world.run(for: 2 * second)
            server.connection?.lastDelivery = world.now + 5 * second
            server.perform(rebase, nil) { _ in }
            try world.run(for: 2 * second)
            world.leader?.lockHolder = nil
            world.release()
            try world.waitForOrder(id)
            try world.expect(world.shards[id].files.isEmpty != isBeforeFence, "shards only in use")
        }
    }

    @Test func aReplicaFromBeforeAVacuumIsCopiedAnew() {
        play(catching: [.retiredBase]) { world, id in
            try world.complete(Self.encode, for: id)
            try world.delete(0, in: id, on: 0)
            world.machines[2].takeBackup()
            try world.complete(Self.vacuum, for: id)
            try world.restoreSnapshot(on: 2)
        }
    }

    @Test func retiredShardsAreKeptWhenAllServersAreRestoredFromBeforeAVacuum() {
        play { world, id in
            try world.complete(Self.encode, for: id)
            try world.delete(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            for machine in world.machines { machine.takeBackup() }
            try world.complete(Self.vacuum, for: id)
            for machine in world.machines { machine.stop() }
            for number in 0..<3 {
                try world.restoreSnapshot(on: number)
                try world.run(for: 2 * second)
            }
            try world.waitForOrder(id)
            try world.expect(world.contents(id, on: 0) == wanted, "the files")
        }
    }

    @Test func aNewerReplicaOnRetiredShardsIsMergedOnceTheirHoldersAreBack() {
        play(servers: 6, copies: 3) { world, id in
            for machine in world.machines[...1] { machine.takeBackup() }
            try world.put(0, in: id, on: 0)
            try world.complete(Self.encode, for: id)
            try world.delete(1, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            for machine in world.machines[2...] { machine.takeBackup() }
            try world.complete(Self.vacuum, for: id)
            for machine in world.machines { machine.stop() }
            for number in 0..<4 { try world.restoreSnapshot(on: number) }
            try world.wait(for: "a report") { world.health(of: id)?.has(.uniqueFiles) == true }
            let merge = try world.perform(.merge(including: world.key(2)), for: id)
            try world.expect(merge.state == .failed, "a failed merge")
            for _ in 0..<3 {
                try world.run(for: 5 * second)
                world.assist(id)
            }
            for number in 4..<6 { try world.restoreSnapshot(on: number) }
            try world.followAdvice(for: id)
            try world.expect(world.contents(id, on: 0) == wanted, "the newer file")
        }
    }

    @Test func aServerIsNotForgottenWhileAVolumeCannotBeReadWithoutItsShards() {
        play(servers: 6, copies: 3) { world, id in
            try world.complete(Self.encode, for: id)
            for machine in world.machines[4...] { machine.stop() }
            try world.wait(for: "a report") { world.health(of: id)?.has(.shardsLost) == true }
            let leader = try #require(world.leader)
            let refusal = Box("")
            world.timeline.spawn {
                do {
                    try await Executor(leader).forgetServer("s5:8080")
                } catch {
                    refusal.value = "\(error)"
                }
            }
            try world.wait(for: "a refusal") { refusal.value.hasPrefix("s5:8080 may have shards") }
            for machine in world.machines { machine.start() }
        }
    }

    @Test func aVolumeThatWasLoweredToItsLastMemberGetsMembersAgain() {
        play { world, id in
            try world.complete(.encode(ShardRatio(data: 1, parity: 2), force: false), for: id)
            for machine in world.machines[1...] { machine.stop() }
            try world.run(for: 3 * second)
            try world.perform(.accept(nil), for: id)
            try world.perform(.setReplication(ReplicaPlacement(stored: 0)), for: id)
            try world.expect(world.health(of: id)?.has(.encoding) == true, "a report")
            for machine in world.machines[1...] {
                machine.wipe()
                machine.start()
            }
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aStrongerRatioAddsMembers() {
        play(servers: 5) { world, id in
            try world.complete(Self.encode, for: id)
            try world.complete(.encode(ShardRatio(data: 2, parity: 3), force: false), for: id)
            try world.expect(world.holders(of: id).count == 4, "members that survive three losses")
        }
    }

    @Test func aNewLeaderAddsTheMembersForAStrongerRatio() {
        play(servers: 5) { world, id in
            let ratio = ShardRatio(data: 2, parity: 3)
            try world.complete(Self.encode, for: id)
            world.submit(.encode(ratio, force: false), id)
            try world.wait(for: "the first member on the new shards") {
                world.shards.basesInUse(of: id).contains { $0.ratio == ratio }
            }
            world.elect(after: millisecond)
            try world.wait(for: "a fourth member") { world.holders(of: id).count == 4 }
        }
    }

    @Test func thePolicyWaitsAfterADecodeEvenUnderANewLeader() {
        play { world, id in
            var isEncoded: Bool { world.health(of: id)?.set.isEncoded == true }
            world.settings.encodeAfter = .seconds(20)
            world.settings.encodeRatio = try #require(ShardRatio(data: 2, parity: 1))
            // Every seventh write is large, and two of those fill the volume.
            for key in 0..<2 {
                repeat {
                    try world.put(key, in: id, on: 0)
                } while try (world.volume(id, on: 0).locate(NeedleKey(key + 1))?.1.size ?? 0) < 600
            }
            world.elect(after: millisecond)
            try world.wait(for: "the policy") { isEncoded }
            try world.waitForOrder(id)
            try world.complete(.decode(force: false), for: id)
            world.elect(after: millisecond)
            try world.run(for: 10 * second)
            try world.expect(!isEncoded, "a plain volume")
            try world.wait(for: "the policy") { isEncoded }
        }
    }

    @Test func aStoppedEncodeIsUndone() {
        play { world, id in
            try world.begin(Self.encode, for: id, holding: \.isVerification)
            let leader = try #require(world.leader)
            let job = try #require(leader.scheduler.running[id])
            _ = try leader.scheduler.stop(job.id, leader.conditions)
            try world.wait(for: "the stop") { world.endedJobs(.encode).first?.state == .stopped }
            world.release()
            try world.expectUndoneEncode(of: id)
        }
    }

    @Test func aRebuildInterruptsAVacuum() {
        play(servers: 4) { world, id in
            try world.complete(Self.encode, for: id)
            try world.delete(0, in: id, on: 0)
            let holder = try world.shard(0, of: id).machine
            try world.begin(Self.vacuum, for: id, holding: \.isVerification)
            holder.wipe()
            try world.wait(for: "the stop") { world.endedJobs(.vacuum).first?.state == .stopped }
            world.release()
        }
    }

    @Test func theVolumeThatCannotLoseAnotherServerIsRebuiltFirst() {
        play(servers: 4) { world, id in
            let urgent = try world.makeVolume(0, on: [0])
            try world.complete(.encode(ShardRatio(data: 2, parity: 2), force: false), for: id)
            try world.complete(Self.encode, for: urgent)
            world.leader?.lockHolder = "a tool"
            for volume in [id, urgent] {
                world.erasure.damage(try world.shard(0, of: volume), at: ShardHeader.length)
                try world.perform(.verifyShards, for: volume)
            }
            try world.run(for: 3 * second)
            world.leader?.lockHolder = nil
            try world.wait(for: "the rebuilds") { world.endedJobs(.rebuild).count == 2 }
            try world.expect(world.endedJobs(.rebuild)[0].volume == urgent, "the urgent one first")
        }
    }

    @Test func aReplicaFromBeforeAVacuumIsKeptWhileTheNewBaseIsLost() {
        play { world, id in
            try world.complete(Self.encode, for: id)
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)?[0]
            world.machines[2].takeBackup()
            try world.complete(.vacuum(threshold: 0, isAutomatic: false), for: id)
            for file in world.shards[id].files { world.erasure.lose(file) }
            try world.restoreSnapshot(on: 2)
            try world.run(for: 10 * second)
            try world.expect(world.contents(id, on: 2)?[0] == wanted, "the old replica to stay")
            for key in 1..<History.keyCount { try world.delete(key, in: id, on: 0) }
            try world.perform(.decode(force: true), for: id)
            try world.waitForOrder(id)
            try world.expect(world.servers(with: id).first?.contents(id)?[0] == wanted, "the file")
        }
    }

    @Test func aRecoveryVoidsARetirementThatNeverCommitted() {
        play(catching: [.recoveredRetirement]) { world, id in
            try world.complete(Self.encode, for: id)
            var log = world.register
            guard var row = log.catalog[id] else { throw World.Unmet(description: "no row") }
            row.encodings.retire(row.encodings.listed.map(\.encoding.id))
            _ = log.apply(.changeCatalog([.put(row)]))
            world.recoverMasters(from: log)
        }
    }

    @Test func aMemberThatIsGivenUpKeepsItsBase() {
        play(servers: 6, copies: 3, catching: [.acceptedLoss]) { world, id in
            world.machines[0].takeBackup()
            try world.put(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            try world.complete(Self.encode, for: id)
            for machine in world.machines[1...2] { machine.stop() }
            try world.restoreSnapshot(on: 0)
            try world.run(for: 3 * second)
            try world.perform(.accept(nil), for: id)
            try world.run(for: 3 * second)
            for machine in world.machines { machine.start() }
            try world.followAdvice(for: id)
            try world.expect(world.servers(with: id).first?.contents(id) == wanted, "the file")
        }
    }

    @Test func lostServersAndDamagedParityAreRepairedAndADecodeKeepsDeletes() {
        play(servers: 5) { world, id in
            try world.complete(Self.encode, for: id)
            try world.delete(0, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            for number in 0..<2 {
                try world.shard(number, of: id).machine.wipe()
                try world.waitForOrder(id)
            }
            world.erasure.damage(try world.shard(2, of: id), at: ShardHeader.length)
            try world.complete(.verifyShards, for: id)
            world.erasure.damage(try world.shard(0, of: id), at: ShardHeader.length + 100)
            try world.complete(.decode(force: false), for: id)
            try world.expect(
                world.servers(with: id).map { $0.contents(id) } == [wanted], "the files")
        }
    }
}

extension ShardOperation {
    fileprivate var isVerification: Bool { if case .verify = self { true } else { false } }
    fileprivate var isRemoval: Bool { if case .remove = self { true } else { false } }
}

extension World {
    /// Submits a request, and runs until the network holds back one of its shard operations.
    func begin(
        _ request: JobRequest, for id: VolumeID, line: Int = #line,
        holding: @escaping (ShardOperation) -> Bool
    ) throws {
        network.holds = holding
        submit(request, id)
        try wait(for: "a shard operation", line: line) { !network.held.isEmpty }
    }

    /// Returns the leader's ended jobs of one kind, in the order in which they began.
    fileprivate func endedJobs(_ kind: Job.Kind) -> [Job] {
        (leader?.scheduler.ended ?? []).filter { $0.kind == kind }.sorted { $0.id < $1.id }
    }

    func release() {
        network.holds = { _ in false }
        for deliver in exchange(&network.held, with: []) { deliver() }
    }

    func complete(_ request: JobRequest, for id: VolumeID, line: Int = #line) throws {
        let job = try perform(request, for: id, line: line)
        try expect(job.state == .done, "success, not \(job.error)", line: line)
        try waitForOrder(id, line: line)
    }

    fileprivate func finishEncode(of id: VolumeID, line: Int = #line) throws {
        release()
        try waitForOrder(id, line: line)
        try expect(shards.basesInUse(of: id).count == 3, "three thin members", line: line)
    }

    fileprivate func expectUndoneEncode(of id: VolumeID, line: Int = #line) throws {
        try waitForOrder(id, on: [0], line: line)
        try expect(shards[id].files.isEmpty, "a plain volume", line: line)
    }

    fileprivate func shard(_ number: Int, of id: VolumeID) throws -> ShardCensus.File {
        guard let file = shards[id].files.first(where: { $0.id.number == number }) else {
            throw Unmet(description: "volume \(id) has no shard \(number)")
        }
        return file
    }
}
