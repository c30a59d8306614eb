import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster
@testable import Needles

/// Sequences in which the tier could lose a file or waste money, and the planted bugs that each catches.
@Suite(.serialized) struct TierTests {
    /// Runs a script on a volume with a replica on each of the first `copies` servers, and reads it at the end.
    private func play(
        servers: Int = 3, copies: Int = 2, catching plants: [Plant] = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (World, TierOperator, VolumeID) throws -> Void
    ) {
        World.play(
            racks: [servers], seeds: 1...1, repairDelay: .seconds(10), hasErasure: true,
            catching: plants, sourceLocation: sourceLocation
        ) { world in
            let tier = TierOperator(world)
            world.tier = tier
            let id = try world.makeVolume(UInt8(copies - 1), on: Array(0..<copies))
            try script(world, tier, id)
            tier.endFaults()
            try world.waitForOrder(id)
            world.readBases(of: id)
            try world.run(for: millisecond)
            try world.expect(
                !world.servers(with: id).contains { $0.contents(id)?.contains(.damaged) != false },
                "every file")
        }
    }

    @Test func tiersHold() {
        let outcome = ClusterSimulationTests.runChosen(count: 10, .tiered).1
        #expect(outcome.failures.map(\.seed) == [])
        if (outcome.coverage.counts["seeds"] ?? 0) >= 10 {
            #expect((outcome.coverage.counts["pruned folders"] ?? 0) > 0)
        }
    }

    @Test func changesDuringAnUploadAreKept() {
        play(catching: [.tombstone, .fingerprint]) { world, tier, id in
            try world.begin(.tier, for: id, holding: \.findsObjects)
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 1)
            world.release()
            try world.waitForOrder(id)
            try world.expect(world.shards.basesInUse(of: id).count == 2, "two thin replicas")
        }
    }

    @Test(arguments: [
        SimulatedBucket.Fault.outage, .changedUploads, .changedReads, .hiddenObjects, .refusedReads,
    ])
    func aFaultyStoreGetsNoVolume(_ fault: SimulatedBucket.Fault) {
        play { world, tier, id in
            tier.bucket.faults[fault] = .max
            try world.expect(world.perform(.tier, for: id).state == .failed, "a failure")
            try world.expect(world.shards.basesInUse(of: id).isEmpty, "full replicas")
        }
    }

    @Test func everyMemberMustFindTheObjects() {
        play(catching: [.allMembersFind]) { world, tier, id in
            tier.misdirected = (1, .max)
            try world.perform(.tier, for: id)
            try world.expect(world.shards.basesInUse(of: id).isEmpty, "full replicas")
        }
    }

    @Test func noVolumeMovesToAServerWithAnotherBucket() {
        play(servers: 2, copies: 1) { world, tier, id in
            try world.complete(.tier, for: id)
            tier.misdirected = (1, .max)
            try world.expect(
                world.perform(.move(from: nil, to: nil), for: id).state == .failed, "a failure")
            try world.waitForOrder(id, on: [0])
        }
    }

    @Test(arguments: [0, 1]) func theReplicaThatReadsItsObjectsStays(_ reader: Int) {
        play(servers: 2) { world, tier, id in
            try world.complete(.tier, for: id)
            tier.misdirected = (1 - reader, .max)
            try world.perform(.verifyShards, for: id)
            try world.run(for: 2 * second)
            let removal = try? world.perform(
                .remove(world.key(reader), .proof, isTool: true), for: id)
            try world.expect(removal?.state != .done, "a refusal")
            try world.complete(.setReplication(.single), for: id)
            try world.waitForOrder(id, on: [reader])
        }
    }

    @Test func noReplicaIsDeletedWhileObjectsAreMissingUnnoticed() {
        play(servers: 2) { world, tier, id in
            try world.complete(.tier, for: id)
            try world.run(for: 2 * second)
            tier.bucket.faults[.hiddenObjects] = .max
            try world.perform(.setReplication(.single), for: id)
            try world.expect(world.holders(of: id) == [0, 1], "both replicas")
        }
    }

    @Test func aRepeatedRequestReplacesNoObject() {
        play(copies: 1) { world, tier, id in
            try world.begin(.tier, for: id, holding: \.findsObjects)
            try world.put(0, in: id, on: 0)
            tier.bucket.faults[.hiddenObjects] = world.now + 500 * millisecond
            for (operation, permit) in world.machines[0].shardOperations {
                world.machines[0].server?.handle(operation, permit) { _ in }
            }
            try world.run(for: second)
            world.release()
        }
    }

    @Test func anInterruptedUploadCanBePruned() {
        play(catching: [.pendingObjects]) { world, tier, id in
            try world.begin(.tier, for: id, holding: \.findsObjects)
            try world.expect(!tier.bucket.objects.isEmpty, "objects")
            world.elect(after: millisecond)
            world.release()
            try world.run(for: 10 * second)
            tier.prune()
            try world.run(for: second)
            tier.prune()
            try world.expect(tier.bucket.objects.isEmpty, "an empty bucket")
        }
    }

    @Test(arguments: [false, true]) func aWaitingUploadGivesWayToARepair(isRequested: Bool) {
        play { world, _, id in
            try world.begin(.tier, for: id, holding: \.findsObjects)
            world.machines[1].wipe()
            try world.run(for: 2 * second)
            if isRequested { world.submit(.repair, id) }
            try world.run(for: (isRequested ? 5 : 15) * second)
            try world.expect(world.machines[2].has(id), "a new replica")
            world.release()
        }
    }

    @Test func jobsOutlastThrottling() {
        play(catching: [.impatientJob]) { world, tier, id in
            tier.bucket.faults[.throttling] = .max
            try world.complete(.tier, for: id)
            tier.endFaults()
            try world.run(for: 15 * second)
            tier.bucket.faults[.throttling] = .max
            try world.complete(.decode(force: false), for: id)
        }
    }

    @Test(arguments: [SimulatedBucket.Fault.interruptedUploads, .changedReads, .changedUploads])
    func aSecondAttemptReusesTheIntactParts(_ fault: SimulatedBucket.Fault) {
        play { world, tier, id in
            tier.bucket.faults[fault] = .max
            try world.expect(world.perform(.tier, for: id).state == .failed, "a failure")
            tier.endFaults()
            let intact = tier.bucket.objects.filter { tier.bucket.uploads[$0] == $1 }.values
                .joined().count
            try world.delete(1, in: id, on: 1)
            for machine in world.machines { machine.stop() }
            world.elect(after: millisecond)
            for machine in world.machines { machine.start() }
            try world.run(for: 10 * second)
            tier.bucket.uploadedBytes = 0
            try world.complete(.tier, for: id)
            try world.expect(tier.bucket.folders.count == 1, "one folder")
            try world.expect(
                tier.bucket.uploadedBytes + intact == tier.bucket.objects.values.joined().count,
                "only the rest")
        }
    }

    @Test func attemptsAtAChangingVolumeCanAllBePruned() {
        play(copies: 1) { world, tier, id in
            tier.bucket.faults[.refusedReads] = .max
            for _ in 0..<12 {
                try world.perform(.tier, for: id)
                try world.put(0, in: id, on: 0)
                try world.complete(.vacuum(threshold: 0, isAutomatic: false), for: id)
            }
            tier.endFaults()
            try world.complete(.tier, for: id)
            try world.run(for: 5 * second)
            try world.expect(tier.bucket.folders.count == 13, "a folder for each content")
            tier.prune()
            try world.expect(tier.bucket.folders.count == 1, "one folder")
        }
    }

    @Test func aPrunedUploadIsNotResumed() {
        play(catching: [.resumableObjects]) { world, tier, id in
            tier.bucket.faults[.refusedReads] = .max
            try world.perform(.tier, for: id)
            tier.endFaults()
            for _ in 0..<2 {
                try world.run(for: 5 * second)
                tier.prune()
            }
            try world.complete(.tier, for: id)
        }
    }

    @Test func aCheckJudgesByReading() {
        play(catching: [.listingAlone]) { world, tier, id in
            try world.complete(.tier, for: id)
            for fault in [SimulatedBucket.Fault.staleListings, .refusedListings, .refusedReads] {
                tier.bucket.faults = [fault: .max]
                let hasFailed = try world.perform(.verifyShards, for: id).state == .failed
                try world.expect(
                    hasFailed == (fault == .refusedReads), "the verdict of a read, with \(fault)")
            }
        }
    }

    @Test func retiredObjectsStayWhileThePresentOnesAreMissing() {
        play(catching: [.objectStatus]) { world, tier, id in
            for request in [JobRequest.tier, .decode(force: false), .tier] {
                try world.complete(request, for: id)
            }
            tier.bucket.faults[.hiddenObjects] = .max
            try world.perform(.verifyShards, for: id)
            try world.run(for: 2 * second)
            tier.prune()
            try world.expect(
                tier.bucket.folders.count == 2 && world.health(of: id)?.has(.objectsLost) == true,
                "both folders, and an issue")
        }
    }

    @Test func aForcedDecodeGivesUpNothingDuringAnOutage() {
        play(catching: [.storeOutage]) { world, tier, id in
            try world.complete(.tier, for: id)
            tier.bucket.faults[.outage] = .max
            try world.perform(.decode(force: true), for: id)
        }
    }

    @Test func aDecodeCopiesNoChangedRecord() {
        play(copies: 1, catching: [.changedRecord]) { world, tier, id in
            try world.complete(.tier, for: id)
            tier.bucket.objects = tier.bucket.objects.mapValues { $0.map { $0 ^ 1 } }
            try world.perform(.decode(force: false), for: id)
            tier.bucket.objects = tier.bucket.uploads
            world.shards.noteFault()
        }
    }

    @Test func newMastersPruneNothing() {
        play(catching: [.unlistedObjects]) { world, tier, id in
            try world.complete(.tier, for: id)
            for machine in world.machines { machine.stop() }
            world.recoverMasters(from: MasterState())
            try world.run(for: 10 * second)
            tier.prune()
            for machine in world.machines { machine.start() }
        }
    }

    /// The cluster first plays a clone that decodes the volume, and then the source cluster again.
    @Test func aCloneLeavesTheObjectsOfItsSource() {
        play(servers: 1, copies: 1, catching: [.onlyPruneDeletes]) { world, tier, id in
            try world.complete(.tier, for: id)
            world.machines[0].takeBackup()
            try world.complete(.decode(force: false), for: id)
            try world.expect(
                OperatorFaults(world: world).restoreWithCatalog(world.machines[0], second),
                "the source cluster")
            try world.run(for: 10 * second)
            world.readBases(of: id)
        }
    }

    @Test func statusLeadsOutOfASnapshotWhoseObjectsWerePruned() {
        World.play(racks: [3], seeds: 1...1, repairDelay: .seconds(10), hasErasure: true) { world in
            let tier = TierOperator(world)
            world.tier = tier
            let id = try world.makeVolume(1, on: [0, 1])
            try world.complete(.tier, for: id)
            world.machines[0].takeBackup()
            for request in [JobRequest.decode(force: false), .tier] {
                try world.complete(request, for: id)
            }
            try world.run(for: 2 * second)
            tier.prune()
            world.machines[1].wipe()
            try world.restoreSnapshot(on: 0)
            try world.settle()
        }
    }

    @Test func newMastersTakeChangesBesideASnapshotWhoseObjectsWerePruned() {
        World.play(racks: [2], seeds: 1...1, repairDelay: .seconds(10), hasErasure: true) { world in
            let tier = TierOperator(world)
            world.tier = tier
            let id = try world.makeVolume(1, on: [0, 1])
            try world.complete(.tier, for: id)
            world.machines[1].takeBackup()
            try world.complete(.decode(force: false), for: id)
            try world.put(0, in: id, on: 0)
            try world.run(for: 2 * second)
            tier.prune()
            world.recoverMasters(from: MasterState())
            try world.restoreSnapshot(on: 1)
            try world.run(for: 60 * second)
            world.change(1, of: id, on: world.servers(with: id)[0], isDelete: true) { _ in }
            try world.wait(for: "the delete") { world.contents(id, on: 1)?[1] == .absent }
            try world.settle()
        }
    }

    @Test func aStaleReplicaWithLostObjectsStillSuppliesItsLocalFiles() {
        World.play(racks: [2], seeds: 1...1, repairDelay: .seconds(900), hasErasure: true) {
            world in
            let tier = TierOperator(world)
            world.tier = tier
            let id = try world.makeVolume(1, on: [0, 1])
            try world.complete(.tier, for: id)
            try world.put(3, in: id, on: 0)
            let file = world.contents(id, on: 0)?[3]
            world.machines[1].stop()
            try world.run(for: 2 * second)
            for request in [
                JobRequest.accept(nil), .setReplication(.single), .decode(force: false),
                .setReplication(.single), .tier,
            ] {
                try world.perform(request, for: id)
                try world.run(for: 2 * second)
            }
            for key in tier.bucket.objects.keys.sorted() { tier.lose(key) }
            tier.endFaults()
            try world.run(for: 2 * second)
            try world.perform(.decode(force: true), for: id)
            try world.expect(world.contents(id, on: 0)?[3] == .damaged, "a lost file")
            world.machines[1].start()
            try world.wait(for: "its repair") { world.contents(id, on: 0)?[3] == file }
        }
    }

    @Test func aVacuumDownloadsNothing() {
        play(catching: [.tieredVacuum]) { world, tier, id in
            try world.complete(.tier, for: id)
            let before = tier.bucket.downloadedBytes
            for key in 1..<History.keyCount { try world.delete(key, in: id, on: 0) }
            try world.complete(.vacuum(threshold: 0, isAutomatic: false), for: id)
            try world.expect(tier.bucket.downloadedBytes == before, "no download")
        }
    }

    @Test func aVolumeThatWasTieredFromShardsLetsAServerGo() {
        play { world, tier, id in
            try world.complete(.encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            try world.complete(.tier, for: id)
            try world.expect(world.shards[id].files.isEmpty, "no shards")
            world.drain([world.machines[2]])
            try world.waitForOrder(id, on: [0, 1])
        }
    }
}

extension ShardOperation {
    var findsObjects: Bool { if case .findObjects = self { true } else { false } }
}
