import Allocation
import BucketMessages
import Buckets
import Mirror
import Model
import ReplicaControl
import TestSupport
import Testing

@testable import Cluster
@testable import Needles

private let one = Array("one".utf8)
private let two = Array("two".utf8)
private let lasting = BucketRun.buckets[0]
private let passing = BucketRun.buckets[1]
private let part = Array("A's part".utf8)

/// Gateways on both sites of a mirror; `tools/dev/simulate --mirror-buckets` chooses other seeds.
@Suite(.serialized) struct MirroredBucketTests {
    @Test func mirroredBucketsHold() {
        let outcome = ClusterSimulationTests.runChosen(count: 4, .mirroredBuckets).1
        #expect(outcome.failures.map(\.seed) == [])
        guard (outcome.coverage.counts["seeds"] ?? 0) >= 100 else { return }
        for name in [
            "checked reads of names on a standby", "switchovers among faults", "restarts of a site",
            "names restored after a command", "objects resolved as copied",
            "objects resolved as saved", "followed advice to refill",
        ] {
            #expect((outcome.coverage.counts[name] ?? 0) > 0, "\(name)")
        }
    }

    /// Runs a script on a standby that has the object `one`; each plant must break its invariant.
    private func play(
        catching plants: KeyValuePairs<MirrorPlant, Int>,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (MirrorWorld, MirrorGateways) throws -> Void
    ) {
        MirrorWorld.play(catching: plants, sourceLocation: sourceLocation) { m in
            let s3 = try MirrorGateways.start(in: m)
            try s3.perform(on: m.a) { try await $0.put(one) }
            try m.follow()
            try m.awaitSync()
            try m.run(for: 8 * second)
            try script(m, s3)
            try m.run(for: second)
        }
    }

    @Test func aNameWaitsForItsDataButADeleteDoesNot() {
        play(catching: [.namesOvertakeData: 16]) { m, s3 in
            try m.expect(s3.failure(on: m.b) { try await $0.put(two) } == .standby)
            try m.expect(s3.failure(on: m.b) { try await $0.delete(one) } == .standby)
            m.b.refusesChunksUntil = .max
            for name in [one, two] { try s3.perform(on: m.a) { try await $0.put(name) } }
            try m.run(for: 12 * second)
            try m.expect(s3.perform(on: m.b) { try await $0.get(one) } == 1)
            try m.expect(s3.perform(on: m.b) { try await $0.get(two) } == 0)
            try s3.perform(on: m.a) { try await $0.delete(one) }
            try m.run(for: 2 * second)
            try m.expect(s3.perform(on: m.b) { try await $0.get(one) } == 0)
            m.b.refusesChunksUntil = 0
            try m.awaitSync()
            try m.expect(s3.perform(on: m.b) { try await $0.get(two) } > 0)
        }
    }

    @Test func aStandbyThatLagsVacuumsNoOldVersion() {
        play(catching: [:]) { m, s3 in
            let chunks = StoredBucket(lasting, on: m.b).object(one)?.extents.flatMap(\.chunks) ?? []
            m.b.refusesNamesUntil = .max
            try s3.perform(on: m.a) { try await $0.put(one) }
            try m.run(for: 25 * second)
            guard let leader = m.b.world.leader, let id = chunks.first?.volume else {
                return try m.expect(false)
            }
            let vacuum = JobRequest.vacuum(threshold: 0, isAutomatic: false)
            let job = try? m.perform { try await Executor(leader).perform(vacuum, for: id) }
            try m.expect(job?.state != .done)
            try m.run(for: 5 * second)
            try m.expect(s3.perform(on: m.b) { try await $0.get(one) } == 1)
        }
    }

    @Test func aNameThatKeepsChangingDoesNotHoldTheLag() {
        play(catching: [:]) { m, s3 in
            for _ in 0..<80 {
                try s3.perform(on: m.a) { try await $0.put(one) }
                try m.run(for: 200 * millisecond)
                try m.expect((m.b.status?.lag?.ticks ?? .max) < 8 * second)
            }
        }
    }

    @Test func aNameWhoseDataThePrimaryHasLostIsCopiedAllTheSame() {
        play(catching: [.missingChunkIsAbsent: 9]) { m, s3 in
            m.killProcesses()
            try s3.putAndLoseData(two, on: m.a, in: m)
            m.startProcess()
            try m.awaitSync()
            try m.expect(s3.failure(on: m.b) { try await $0.get(two) } == .failed)
        }
    }

    @Test func aRestartedPrimaryServesNoObjectBeforeItKnowsItsRole() {
        play(catching: [:]) { m, s3 in
            m.killProcesses()
            try m.force(m.b)
            try s3.perform(on: m.b) { try await $0.delete(one) }
            m.b.stallUntil = m.world.now + 4 * second
            m.a.restart()
            try m.run(for: 2 * second)
            try m.expect(s3.failure(on: m.a) { try await $0.get(one) } != nil)
            try m.wait(for: "the fence") { m.a.state.role == .fenced }
        }
    }

    @Test func aFencedSiteServesNoObject() {
        play(catching: [.fenceServesReads: 14]) { m, s3 in
            try m.takeOver()
            try s3.perform(on: m.b) { try await $0.delete(one) }
            m.a.cutUntil = 0
            try m.wait(for: "the fence") { m.a.state.role == .fenced }
            try m.run(for: 2 * second)
            let get = try s3.failure(on: m.a) { try await $0.get(one) }
            let list = try s3.failure(on: m.a) { try await $0.list() }
            try m.expect(get == .notCurrent && list == .notCurrent)
            try m.comeBack()
        }
    }

    @Test func aStandbyDropsADeletedBucketBeforeItCopiesItsSuccessor() {
        play(catching: [.bucketsAreOrdinary: 9]) { m, s3 in
            try s3.replacePassingBucket(on: m.a)
            try m.run(for: 3 * second)
            let version = try s3.perform(on: m.b, in: passing) { try await $0.get(two) }
            if version == 0 { m.fail(9, "the standby still serves the deleted bucket") }
        }
    }

    @Test func aSwitchoverWaitsForNamesAndChunks() {
        play(catching: [.dataLooksCopied: 6]) { m, s3 in
            m.b.refusesChunksUntil = m.world.now + 3 * second
            try s3.perform(on: m.a) { try await $0.put(two) }
            try m.perform { try await m.switchover(to: m.b) }
            try s3.perform(on: m.b) { try await $0.get(two) }
            s3.checker.endHistory()
        }
    }

    @Test func aTakeoverLeavesAnObjectInItsOldVersionUntilTheWayBack() {
        play(catching: [.takeoverKeepsUploads: 11]) { m, s3 in
            try s3.beginUpload(of: one, on: m.a)
            try m.awaitSync()
            m.b.refusesChunksUntil = .max
            try s3.perform(on: m.a) { try await $0.put(one) }
            try m.takeOver()
            try m.expect(s3.lost.isEmpty && s3.perform(on: m.b) { try await $0.get(one) } == 1)
            try m.comeBack()
            try m.expect(s3.lost.isEmpty && s3.perform(on: m.b) { try await $0.get(one) } == 2)
        }
    }

    @Test func aRepairedNameYieldsToTheOverwriteThatDeletedItsChunks() {
        play(catching: [.repairIsAChange: 12, .takeoverSkipsCheck: 11]) { m, s3 in
            m.b.refusesNamesUntil = .max
            try s3.perform(on: m.a) { try await $0.put(one) }
            try m.takeOver()
            try m.expect(s3.perform(on: m.b) { try await $0.get(one) } == 1)
            try m.comeBack()
            try m.expect(s3.perform(on: m.b) { try await $0.get(one) } == 2)
        }
    }

    @Test func noSweepTakesTheChunksOfANameThatHasYetToComeBack() {
        play(catching: [.sweepsBeforeResolve: 13]) { m, s3 in
            m.b.refusesNamesUntil = .max
            try s3.perform(on: m.a) { try await $0.put(two) }
            try m.takeOver()
            try m.expect(s3.failure(on: m.b) { try await $0.sweep() } == .standby)
            try m.comeBack()
        }
    }

    @Test(arguments: [Resolver.Choice.keep, .keepUploads])
    func theWayBackSavesALosingObjectAndCopiesNoUpload(_ choice: Resolver.Choice) {
        play(catching: [.bucketsAreOrdinary: 12]) { m, s3 in
            try m.takeOver()
            try s3.beginUpload(of: two, on: m.a)
            for site in m.sites { try s3.perform(on: site) { try await $0.put(one) } }
            try s3.perform(on: m.a) { try await $0.put(two) }
            try m.comeBack(choice)
            try m.expect(m.world.coverage.counts["objects resolved as saved"] == 1)
        }
    }

    @Test(arguments: [false, true]) func theWayBackKeepsTwoBucketsOfOneNameApart(onBoth: Bool) {
        // The leader refuses a second names volume, so the planted bug never gets back.
        play(catching: [.bucketsAreOrdinary: 6]) { m, s3 in
            try m.takeOver()
            for site in onBoth ? m.sites : [m.a] { try s3.replacePassingBucket(on: site) }
            try m.comeBack()
            try m.expect(m.world.coverage.counts["objects resolved as saved"] == 1)
            s3.checker.checkEquality()
        }
    }

    @Test func theWayBackBringsANewBucket() {
        play(catching: [:]) { m, s3 in
            try s3.perform(on: m.a, in: passing) { try await BucketLife($0.bucket).delete() }
            try m.run(for: 8 * second)
            m.killProcesses()
            try s3.perform(on: m.a, in: passing) { try await BucketLife($0.bucket).create() }
            try s3.perform(on: m.a, in: passing) { try await $0.put(two) }
            try m.takeOver()
            m.startProcess()
            try m.comeBack()
            try m.expect(s3.perform(on: m.b, in: passing) { try await $0.get(two) } > 0)
        }
    }

    @Test func anAbortOfARevivedUploadKeepsTheChunksOfItsObject() {
        play(catching: [:]) { m, s3 in
            let id = try s3.beginUpload(of: two, on: m.a)
            let records = StoredBucket(lasting, on: m.a).records(in: RecordKey.uploads)
            try s3.perform(on: m.a) { try await $0.complete(id, of: two, parts: [part]) }
            try m.run(for: second)
            // The site gets the upload's records back, as if their deletes had not been copied.
            let names = try #require(StoredBucket(lasting, on: m.a).nameMembers.first)
            for (index, record) in records.enumerated() {
                let change = HostRequest(
                    .change(RecordKey.upload(id) + NeedleKey(index), expected: nil, new: record),
                    in: names.volume.id, of: lasting)
                let server = names.server
                try m.perform { try await m.a.world.buckets?.perform(change, on: server) }
            }
            try s3.perform(on: m.a) { try await $0.upload(id, of: two).abort() }
        }
    }
}

extension MirrorWorld {
    /// Lets the copies of two seconds arrive, and then forces the standby behind a cut link.
    fileprivate func takeOver() throws {
        try run(for: 2 * second)
        a.cutUntil = .max
        try run(for: 2 * second)
        try force(b)
    }

    fileprivate func comeBack(_ choice: Resolver.Choice = .keepUploads) throws {
        a.cutUntil = 0
        b.refusesNamesUntil = 0
        b.refusesChunksUntil = 0
        try wait(for: "the fence") { a.state.role == .fenced }
        try resolve(a, choice)
        try awaitSync()
    }
}

extension MirrorGateways {
    fileprivate func failure(
        on site: SimulatedSite, _ work: @escaping @Sendable (GatewayClient) async throws -> Void
    ) throws -> BucketError.Kind? {
        do { try perform(on: site, work) } catch let error as BucketError { return error.kind }
        return nil
    }

    @discardableResult
    fileprivate func beginUpload(of name: [UInt8], on site: SimulatedSite) throws -> UploadID {
        try perform(on: site) {
            let upload = try await MultipartUpload.begin(
                BucketObject(name, in: $0.bucket), metadata: ObjectMetadata())
            _ = try await upload.put(part: 1, MemorySource(part))
            return upload.id
        }
    }

    /// Stores an object, and deletes its chunks behind the gateway's back.
    fileprivate func putAndLoseData(_ name: [UInt8], on site: SimulatedSite, in mirror: MirrorWorld)
        throws
    {
        try perform(on: site) { try await $0.put(name) }
        let bucket = StoredBucket(lasting, on: site)
        for chunk in bucket.object(name)?.extents.flatMap(\.chunks) ?? [] {
            for member in bucket.members(of: chunk.volume) {
                member.volume.delete(chunk.key, cookie: chunk.cookie) { _ in }
            }
        }
        try mirror.run(for: second)
    }

    fileprivate func replacePassingBucket(on site: SimulatedSite) throws {
        try perform(on: site, in: passing) { try await BucketLife($0.bucket).delete() }
        try perform(on: site, in: passing) { try await BucketLife($0.bucket).create() }
        try perform(on: site, in: passing) { try await $0.put(two) }
    }
}
