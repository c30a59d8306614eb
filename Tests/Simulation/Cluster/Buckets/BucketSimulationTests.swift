import Replication
import Bytes
import Locks
import Allocation
import BucketMessages
import Buckets
import Cluster
import Model
import ReplicaControl
import Testing

@testable import DiskSupport
@testable import Needles

private let name = Array("object".utf8)
private let content = Array("part".utf8)

/// Gateways on the simulated cluster; `tools/dev/simulate --buckets` chooses other seeds.
@Suite(.serialized) struct BucketSimulationTests {
    @Test func bucketsHold() {
        let outcome = ClusterSimulationTests.runChosen(count: 4, .buckets).1
        #expect(outcome.failures.map(\.seed) == [])
        let counts = outcome.coverage.counts
        // Each seed has two buckets, and exceptions may leave at most a tenth of all unusable.
        if let seeds = counts["seeds"], seeds >= 100 {
            #expect((counts["buckets checked to the end"] ?? 0) > seeds * 18 / 10)
        }
    }

    /// Only every fifth seed has destructive faults, and every tenth erasure coding.
    @Test(arguments: [UInt64(5), 9]) func rarerKindsOfSeedsHold(_ seed: UInt64) {
        #expect(ClusterSimulationTests.run(seed..<seed + 1, .buckets).failures.map(\.seed) == [])
    }

    /// These seeds have found the case that ``BucketExcuseTests`` plays as a script.
    @Test(arguments: [UInt64(1_500_553), 1_700_413])
    func aRewindNeedNotKnowWhatEveryMemberHasLost(_ seed: UInt64) {
        #expect(ClusterSimulationTests.run(seed..<seed + 1, .buckets).failures.map(\.seed) == [])
    }

    // MARK: Repair

    @Test func anUndeletedObjectOutlivesTheLateDeleteOfItsChunks() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            let delete = try run.start(before: { if case .deleteFiles = $0 { true } else { false } }
            ) { try await $0.delete(name) }
            try run.perform { try await $0.undelete(name, as: 1) }
            try run.expect(delete, toEndAs: nil)
            try run.world.run(for: second)
            try run.perform { try await $0.get(name) }
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    @Test func anUndeleteReplacesNoNewerObject() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            try run.perform { try await $0.delete(name) }
            let undelete = try run.start(before: { $0.installs(.object) }) {
                try await $0.undelete(name, as: 1)
            }
            try run.perform { try await $0.put(name) }
            try run.expect(undelete, toEndAs: .conflict)
            try run.perform { try await $0.get(name) }
            try run.world.run(for: second)
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    @Test(arguments: [false, true]) func aCheckRemovesTheObjectsInABadSector(ofNames: Bool) {
        BucketScript.play(replication: 0) { run in
            try run.perform { client in
                for number in 0..<200 {
                    _ = try await BucketObject(Array("\(number)".utf8), in: client.bucket).put(
                        MemorySource([1, 2, 3] + repeatElement(0, count: 29)),
                        metadata: ObjectMetadata()
                    ) { _ in }
                }
            }
            let volumes = run.world.register.catalog.buckets[BucketRun.buckets[0]]
            let id = try #require((ofNames ? volumes.names : volumes.data).min())
            let volume = try #require(run.world.servers(with: id).first?.volumes[id])
            try volume.checkpoint()
            let file = try #require(
                volume.state.withLock { $0.generation.data.file } as? SimulatedFile)
            file.inode.badRange.withLock { $0 = 4096..<8192 }
            _ = try volume.verifyRecords()
            let lost = volume.damagedKeys.count
            try run.perform { try await $0.check() }
            let left = try run.world.finish {
                try await BucketLife(run.client().bucket).usage().objects
            }
            try run.world.expect(
                lost > 0 && left == 200 - lost && volume.damagedKeys.isEmpty,
                "\(lost) objects to go, and not \(200 - left)")
        }
    }

    @Test func aCheckRemovesNoNameWhoseDataIsOutOfReach() {
        BucketScript.play(catching: [.outageAsLoss]) { run in
            try run.perform { try await $0.put(name) }
            let check = try run.start(isPlanted: true) {
                $0.request.reachesData = false
                try await $0.check()
            }
            try run.expect(check, toEndAs: .unavailable)
            try run.perform { try await $0.get(name) }
        }
    }

    // MARK: Expiry

    @Test func aGatewayWithAWrongDateExpiresNothingEarly() {
        BucketScript.play(catching: [.expiryByGatewayClock, .datedBySlowGateway]) { run in
            try run.perform { try await $0.put(name) }
            try run.perform(isPlanted: true) { try await $0.expire(after: 30) }
            try run.perform { try await $0.get(name) }
        }
    }

    @Test func neitherTagsNorACatchUpNorAnUndeleteRenewsAnAge() {
        BucketScript.play(replication: 2) { run in
            let deleted = Array("deleted".utf8)
            try run.perform { try await $0.put(name) }
            run.world.machines[0].crash()
            try run.perform { try await $0.put(deleted) }
            try run.perform { try await $0.put(Array("missed".utf8)) }
            _ = try run.beginUpload(of: name)
            try run.perform { try await $0.delete(deleted) }
            try run.world.run(for: 100 * second)
            run.world.machines[0].start()
            try run.world.run(for: 30 * second)
            try run.perform { try await BucketObject(name, in: $0.bucket).setTags("a=b") }
            try run.perform { try await $0.undelete(deleted, as: 2) }
            let removed = try run.world.finish { try await run.client().expire(after: 100) }
            try run.world.expect(removed == 4, "three objects and the upload, not \(removed)")
        }
    }

    @Test func anExpiryKeepsAVersionThatIsStoredMeanwhile() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            try run.world.run(for: 40 * second)
            let expiry = try run.start(after: { if case .readOlder = $0 { true } else { false } }) {
                try await $0.expire(after: 30)
            }
            try run.world.expect(expiry.client.request.isHeld, "the object to be due")
            try run.perform { try await $0.put(name) }
            try run.expect(expiry, toEndAs: nil)
            try run.perform { try await $0.get(name) }
            _ = try run.beginUpload(of: name)
            try run.world.run(for: 40 * second)
            let removed = try run.world.finish { try await run.client().expire(after: 30) }
            try run.world.expect(removed == 2, "the object and the upload to expire")
            try run.world.run(for: second)
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    // MARK: Outcomes

    @Test func membersAgreeAfterAWriteThatOnlyItsDuplicateHasStored() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            let id = try #require(
                run.world.register.catalog.buckets[BucketRun.buckets[0]].data.min())
            let members = run.world.servers(with: id)
            let write = HostRequest(
                .writeFile(50, cookie: 1, ByteBuffer(bytes: content)), in: id,
                of: BucketRun.buckets[0])
            run.site.relay = { _, send, reply in send { _ in reply(.failure(.wrongEpoch(id))) } }
            members[0].volumes[id]?.setReadOnly("a full disk")
            try run.world.outcome(
                of: run.world.start { try await run.site.perform(write, on: members[0]) })
            try run.world.expect(
                members[1].volumes[id]?.isLive(50) == true, "the duplicate to be applied")
            members[0].volumes[id]?.setReadOnly(nil)
            try run.world.run(for: 5 * second)
            try run.world.expect(
                Set(members.map { try $0.volumes[id]?.isLive(50) }).count == 1, "equal members")
        }
    }

    @Test func aCreateThatIsRepeatedAfterADeleteIsUnknown() {
        BucketScript.play(catching: [.repeatedCreate, .unknownAsRefused]) { run in
            let release = run.holdReplication(arrives: true)
            let put = try run.start(isPlanted: true) { try await $0.put(name) }
            try run.perform(avoiding: 0) { try await $0.delete(name) }
            release()
            try run.expect(put, toEndAs: .unknown)
        }
    }

    /// The coordinator dies after it has stored the record, which has reached the others or not.
    @Test(arguments: [false, true], [false, true])
    func aPutOutlivesItsCoordinatorUnlessItsCreationLeftNoTrace(overwrites: Bool, arrives: Bool) {
        BucketScript.play(replication: 2) { run in
            if overwrites { try run.perform { try await $0.put(name) } }
            _ = run.holdReplication(arrives: arrives)
            let put = try run.start { try await $0.put(name) }
            try run.world.run(for: 500 * millisecond)
            run.world.machines[0].crash()
            let succeeds = overwrites || arrives
            try run.expect(put, toEndAs: succeeds ? nil : .unknown)
            run.world.machines[0].start()
            try run.world.run(for: 20 * second)
            let version = try run.world.finish { try await run.client().get(name) }
            guard succeeds else { return }
            try run.world.expect(version == (overwrites ? 2 : 1), "the put's version")
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    /// The name is absent again, as before the put, but its chunks have been deleted meanwhile.
    @Test func aCreationIsNotRepeatedAfterItsCoordinatorHasDied() {
        BucketScript.play(replication: 2, catching: [.creationRepeatedByGateway]) { run in
            _ = run.holdReplication(arrives: true)
            let put = try run.start(after: { $0.installs(.object) }, isPlanted: true) {
                try await $0.put(name)
            }
            run.world.machines[0].crash()
            try run.perform { try await $0.delete(name) }
            try run.world.run(for: 20 * second)
            try run.expect(put, toEndAs: .unknown)
        }
    }

    @Test func aPutAvoidsACoordinatorThatHasJustLostPower() {
        BucketScript.play(replication: 2) { run in
            let bucket = run.client().bucket
            try run.perform { try await $0.put(Array("first".utf8)) }
            try run.world.finish { _ = try await BucketLife(bucket).creationTime() }
            run.world.machines[0].cutPower()
            try run.world.run(for: 100 * millisecond)
            // The beginning of an upload is a creation that no read or chunk precedes.
            _ = try run.beginUpload(of: name)
        }
    }

    @Test func aRepeatedDeleteThatFindsNothingIsUnknown() {
        BucketScript.play(catching: [.unknownAsDeleted]) { run in
            try run.perform { try await $0.put(name) }
            let release = run.holdReplication()
            let delete = try run.start(isPlanted: true) { try await $0.delete(name, if: 1) }
            try run.perform(avoiding: 0) { try await $0.delete(name, if: 1) }
            release()
            try run.expect(delete, toEndAs: .unknown)
        }
    }

    @Test func aDeleteDoesNotRelyOnOneThatMayBeUndone() {
        BucketScript.play(catching: [.unconfirmed]) { run in
            run.site.showsRunningChanges = true
            try run.perform { try await $0.put(name) }
            _ = run.holdReplication()
            _ = try run.start { try await $0.delete(name) }
            let second = try run.start(isPlanted: true) { try await $0.delete(name) }
            run.world.machines[0].crash()
            try run.finish(second)
            try run.perform { try await $0.get(name) }
        }
    }

    @Test(arguments: [UInt8(0), 1])
    func aPowerCutUndoesNoAcknowledgedChange(replication: UInt8) {
        BucketScript.play(replication: replication) { run in
            for round in 0..<8 {
                try run.world.finish { [client = run.client()] in
                    if round % 3 == 2 {
                        try await client.delete(name)
                    } else {
                        try await client.put(name)
                    }
                }
                for machine in run.world.machines { machine.cutPower() }
                for machine in run.world.machines { machine.start() }
                try run.world.run(for: 5 * second)
                try run.perform { try await $0.get(name) }
                try run.perform { try await $0.list() }
            }
        }
    }

    /// Two servers need no lease, which the leader would refuse in compatibility mode.
    @Test func aStaleReplicaDeniesNoNameWhileNewMastersCompareIt() {
        BucketScript.play(machines: 2) { run in
            let world = run.world
            let stale = world.machines[0]
            stale.takeBackup()
            try run.perform { try await $0.put(name) }
            world.machines[1].stop()
            stale.backup.map(stale.restore)
            world.recoverMasters(from: MasterState())
            stale.start()
            try world.wait(for: "the adoption") { stale.server?.status(1)?.phase == .compatibility }
            world.machines[1].start()
            let server = try #require(stale.server)
            let read = HostRequest(.read(RecordKey.object(name)), in: 1, of: BucketRun.buckets[0])
            try world.wait(for: "the fence") { server.status(1)?.phase == .fenced }
            while server.status(1)?.phase == .fenced {
                let reply = try? world.finish { try await run.site.perform(read, on: server) }
                try world.expect(reply?.records.isEmpty != true, "the object or an error")
                try world.run(for: millisecond)
            }
        }
    }

    @Test func anAcceptedReplicaServesNamesWithoutASecondOne() {
        BucketScript.play(machines: 2) { run in
            let world = run.world
            try run.perform { try await $0.put(name) }
            for machine in world.machines { machine.stop() }
            world.recoverMasters(from: MasterState())
            world.machines[0].start()
            try world.run(for: 30 * second)
            for id: VolumeID in [1, 2] { try world.perform(.accept(nil), for: id) }
            try world.run(for: 30 * second)
            try run.perform { try await $0.get(name) }
        }
    }

    @Test func aNameThatIsDamagedEverywhereIsNotAbsent() {
        BucketScript.play(replication: 0) { run in
            try run.perform { try await $0.put(name) }
            let volume = try run.world.volume(1, on: run.world.holders(of: 1)[0])
            let (generation, entry) = try #require(try volume.locate(RecordKey.object(name)))
            (generation.data.file as? SimulatedFile)?.inode.rot(at: Int(entry.offset) + 30)
            try run.expect(run.start { try await $0.get(name) }, toEndAs: .failed)
            try run.expect(run.start { try await $0.list() }, toEndAs: .failed)
            try run.expect(run.start { try await $0.sweep() }, toEndAs: .unavailable)
        }
    }

    @Test func aBucketIsNotDeletedBesideAnAcknowledgedPut() {
        BucketScript.play(catching: [.noSeal]) { run in
            // The deletion looks twice at each of the three members.
            let deletion = try run.start(after: \.isScan, isPlanted: true) {
                try await BucketLife($0.bucket).delete()
            }
            try run.hold(
                deletion, after: { [request = deletion.client.request] _ in request.scans == 6 })
            try run.expect(run.start { try await $0.put(name) }, toEndAs: .noBucket)
            try run.finish(deletion)
        }
    }

    // MARK: Uploads

    @Test func anAbortCannotTakeTheChunksOfACompletion() {
        BucketScript.play(catching: [.unclosedUpload, .abortWhenClosed]) { run in
            let id = try run.beginUpload(of: name)
            try run.perform { try await $0.putPart(of: id) }
            let completion = try run.start(before: { $0.installs(.object) }, isPlanted: true) {
                try await $0.complete(id)
            }
            try run.expect(
                run.start(isPlanted: true) { try await $0.upload(id, of: name).abort() },
                toEndAs: .noUpload)
            try run.expect(completion, toEndAs: nil)
            try run.perform { try await $0.complete(id) }
        }
    }

    // MARK: Sweeps

    @Test func aSweepWaitsForARunningPut() {
        BucketScript.play(catching: [.noWait]) { run in
            let (put, sweep) = try run.sweep { try await $0.put(name) }
            try run.expect(put, toEndAs: nil)
            try run.expect(sweep, toEndAs: nil)
        }
    }

    @Test func aPutThatOutlastsASweepInstallsNothing() {
        BucketScript.play(catching: [.frozenGateway, .noDeletion]) { run in
            let (put, sweep) = try run.sweep { try await $0.put(name) }
            if run.site.plant == .frozenGateway {
                try run.hold(put, before: { $0.installs(.object) })
            }
            try run.expect(sweep, toEndAs: nil)
            if run.site.plant != .frozenGateway {
                run.site.checker.checkSwept(BucketRun.buckets[0])
            }
            try run.expect(put, toEndAs: .tooSlow)
        }
    }

    @Test func aSweepKeepsWhatOnlySomeMembersName() {
        BucketScript.play(catching: [.oneMember]) { run in
            let (put, sweep) = try run.sweep { try await $0.put(name) }
            try run.finish(put)
            try run.hold(sweep, before: \.isScan)
            _ = run.holdReplication()
            _ = try run.start { try await $0.delete(name) }
            try run.expect(sweep, toEndAs: nil)
        }
    }

    @Test func aSweepKeepsAReplacedPartThatACompletionHasRead() {
        BucketScript.play(catching: [.forgottenPart]) { run in
            let (id, sweep) = try run.sweepBesidePart()
            let completion = try run.start(after: \.isScan) { try await $0.complete(id) }
            try run.perform(isPlanted: true) { try await $0.putPart(of: id) }
            try run.expect(sweep, toEndAs: nil)
            try run.expect(completion, toEndAs: nil)
        }
    }

    @Test func aSweepKeepsAPartThatBecomesAnObjectMeanwhile() {
        BucketScript.play(replication: 0, catching: [.objectsFirst]) { run in
            let (id, sweep) = try run.sweepBesidePart()
            try run.hold(sweep, after: { $0.scans(through: .max) })
            try run.perform { try await $0.complete(id) }
            try run.expect(sweep, toEndAs: nil)
        }
    }

    @Test func aSweepKeepsAnUploadThatWasClosedWhileItWaited() {
        BucketScript.play(catching: [.closedMeanwhile]) { run in
            let (id, sweep) = try run.sweepBesidePart()
            let completion = try run.start(after: { $0.installs(.closedUpload) }) {
                try await $0.complete(id)
            }
            try run.expect(sweep, toEndAs: nil)
            try run.expect(completion, toEndAs: nil)
        }
    }

    @Test func aSweepOutlastsACompletionWhosePartWasUndone() {
        BucketScript.play(catching: [.shortWait]) { run in
            run.site.showsRunningChanges = true
            let id = try run.beginUpload(of: name)
            let (part, sweep) = try run.sweep { try await $0.putPart(of: id) }
            try run.world.run(for: 40 * second)
            _ = run.holdReplication()
            part.client.request.holdsAfter = nil
            try run.world.run(for: second)
            let completion = try run.start(after: \.isScan) { try await $0.complete(id) }
            run.world.machines[0].crash()
            run.world.machines[0].start(after: second)
            try run.world.run(for: 45 * second)
            try run.expect(completion, toEndAs: nil)
            try run.expect(sweep, toEndAs: nil)
        }
    }

    @Test func aSweepDeletesNothingWhileAnObjectLacksItsData() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            for number in run.world.holders(of: 2) {
                try run.world.volume(2, on: number).reconcile([.delete(100)])
            }
            try run.expect(run.start { try await $0.sweep() }, toEndAs: .failed)
        }
    }
}

extension GatewayClient {
    fileprivate func putPart(of id: UploadID) async throws {
        _ = try await upload(id, of: name).put(part: 1, MemorySource(content))
    }
    fileprivate func complete(_ id: UploadID) async throws {
        try await complete(id, of: name, parts: [content])
    }
}

extension BucketScript {
    /// Has a sweep note the file of a request that is held before it installs its record.
    fileprivate func sweep(beside work: @escaping Work) throws -> (request: Running, sweep: Running)
    {
        (try start(after: \.isFileWrite, work), try start(isPlanted: true) { try await $0.sweep() })
    }

    /// Returns an upload whose part a sweep has noted, and that sweep, held after its wait.
    fileprivate func sweepBesidePart() throws -> (UploadID, Running) {
        let id = try beginUpload(of: name)
        let (part, sweep) = try sweep { try await $0.putPart(of: id) }
        try expect(part, toEndAs: nil)
        try hold(sweep, before: \.isScan)
        return (id, sweep)
    }
}
