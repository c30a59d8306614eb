import Allocation
import Mirror
import Model
import ReplicaControl
import Synchronization
import TestSupport
import Testing

@testable import Cluster

/// Two clusters and their mirror; `tools/dev/simulate --mirror` chooses other seeds.
@Suite(.serialized) struct MirrorSimulationTests {
    @Test func mirrorsHold() {
        let outcome = ClusterSimulationTests.runChosen(count: 24, .mirrored).1
        #expect(outcome.failures.map(\.seed) == [])
        // The checker's exceptions, and the disputes without a rollback, are at most half as frequent.
        let mean = 0.01 * Double(outcome.coverage.counts["seeds"] ?? 0)
        for name in [
            "late copies of deleted files", "late copies of lost files", "copies of undone writes",
            "copies from before an upload", "needless disputes",
        ] {
            #expect(
                (outcome.coverage.counts[name] ?? 0) <= Int(mean + 3 * mean.squareRoot()) + 1,
                "\(name)")
        }
        guard (outcome.coverage.counts["seeds"] ?? 0) >= 24 else { return }
        for name in [
            "copied deletes", "switchovers among faults", "disputes after a rollback",
            "resolved as copied", "followed advice to resolve", "followed advice to refill",
        ] {
            #expect((outcome.coverage.counts[name] ?? 0) > 0, "\(name)")
        }
    }

    /// Runs a script on a standby that has three files of volume 1; each plant must break its invariant.
    private func play(
        replication: UInt8 = 0, ttl: TimeToLive = .none,
        catching plants: KeyValuePairs<MirrorPlant, Int>,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (MirrorWorld, [FileID]) throws -> Void
    ) {
        MirrorWorld.play(catching: plants, sourceLocation: sourceLocation) { m in
            try m.perform { try await m.createVolume(on: m.a, replication, ttl: ttl) }
            let files = try (0..<3).map { _ in try m.upload(to: m.a) }
            try m.follow()
            try m.awaitSync()
            try m.run(for: 12 * second)
            try script(m, files)
        }
    }

    @Test func aRestoredPrimaryDestroysNothing() {
        play(catching: [
            .absenceAlwaysDeletes: 2, .continuitySurvivesRestart: 2, .otherCookieReplaces: 2,
        ]) { m, files in
            let restore = m.snapshot(m.a)
            let lost = try [m.upload(to: m.a), m.upload(to: m.a)]
            try m.change(files[0], on: m.a)
            try m.awaitSync()
            m.a.cutUntil = m.world.now + 6 * second
            restore()
            try m.run(for: 5 * second)
            try m.expect(m.upload(to: m.a).key == lost[0].key)
            try m.expect(
                !m.awaitSync(allowingDispute: true) && m.b.status?.findings.disputedFiles == 3)
            try m.resolve(m.b)
            try m.awaitSync()
            try m.expect(m.hasLastVersion(of: lost[1]) && m.hasLastVersion(of: files[0]))
        }
    }

    @Test func aVacuumedDeleteArrivesAfterAMove() {
        play(catching: [.absenceNeverDeletes: 6, .continuityLostInMove: 6, .deleteTakesChunks: 2]) {
            m, files in
            m.killProcesses()
            try m.deleteAndVacuum(files[0], on: m.a)
            try m.job(.move(from: m.a.world.key(0), to: m.a.world.key(1)))
            m.startProcess()
            try m.awaitSync()
        }
    }

    @Test func anAutomaticVacuumKeepsTheDeletesThatTheStandbyLacks() {
        play(catching: [:]) { m, files in
            let vacuum = JobRequest.vacuum(threshold: 0, isAutomatic: true)
            m.killProcesses()
            for file in files.prefix(2) { try m.change(file, on: m.a, isDelete: true) }
            try m.run(for: 6 * second)
            try m.job(vacuum)
            let compactions = m.a.world.coverage.counts["compactions"] ?? 0
            // After the crash, a delete without its tombstone would be a dispute.
            m.a.world.machines[0].crash()
            m.a.world.machines[0].start()
            m.startProcess()
            try m.awaitSync()
            try m.run(for: 12 * second)
            try m.job(vacuum)
            try m.expect(m.a.world.coverage.counts["compactions"] == compactions + 1)
        }
    }

    @Test func aDisputeHoldsTheLag() {
        play(catching: [.syncPassesDispute: 1]) { m, files in
            m.killProcesses()
            try m.deleteAndVacuum(files[0], on: m.a)
            m.a.world.machines[0].crash()
            m.a.world.machines[0].start()
            m.startProcess()
            try m.expect(!m.awaitSync(allowingDispute: true))
            try m.resolve(m.b, .discard)
            try m.awaitSync()
        }
    }

    @Test func anAcceptedStaleReplicaDestroysNothing() {
        play(replication: 2, catching: [.continuitySurvivesAccept: 2]) { m, _ in
            try m.leaveOnlyAStaleReplica { try m.awaitSync() }
            m.ledger.versions.last?.isLost = true
            try m.job(.accept(m.a.world.key(2)))
            try m.job(.setReplication(.single))
            try m.expect(!m.awaitSync(allowingDispute: true))
        }
    }

    @Test func aStaleReplicaHoldsTheLag() {
        play(replication: 2, catching: [.excludedSource: 1, .syncPassesUnavailable: 1]) { m, _ in
            m.killProcesses()
            try m.leaveOnlyAStaleReplica {}
            m.startProcess()
            try m.run(for: 20 * second)
            try m.expect(m.b.status?.findings.problems.map(\.kind) == [.unavailable])
        }
    }

    @Test func theLagHoldsUnderSteadyUploads() {
        play(catching: [.syncedAtEndOfRound: 1]) { m, _ in
            for _ in 0..<20 {
                try m.upload(to: m.a)
                try m.run(for: 1100 * millisecond)
                try m.expect((m.b.status?.lag?.ticks ?? .max) < 3 * second)
            }
        }
    }

    @Test func aForgottenVolumeStaysAndCanBeGivenBack() {
        play(catching: [.missingRowIsDeleted: 2]) { m, files in
            for version in m.ledger.versions { version.isLost = true }
            m.a.world.machines[0].wipe()
            try m.run(for: 2 * second)
            try m.job(.forget)
            try m.run(for: 8 * second)
            try m.expect(!m.awaitSync(allowingDispute: true))
            try m.resolve(m.b)
            try m.awaitSync()
            try m.expect(files.allSatisfy(m.hasLastVersion))
        }
    }

    @Test(arguments: [false, true])
    func aStandbyThatGivesUpAVolumeWithoutAProcessClaimsNoLag(_ isDeleted: Bool) {
        play(catching: [:]) { m, _ in
            m.killProcesses()
            // The primary cannot learn of the loss without a process.
            m.ledger.hasSplit = true
            if !isDeleted { m.b.world.machines[m.b.world.holders(of: 1)[0]].wipe() }
            try m.run(for: 2 * second)
            m.b.world.submit(isDeleted ? .delete : .forget, 1)
            try m.run(for: second)
            try m.expect(m.b.status.map { $0.lag == nil } == true)
            m.b.world.elect(after: millisecond)
            try m.run(for: 20 * second)
            try m.expect(m.b.status.map { $0.lag == nil } == true)
            m.startProcess()
            try m.awaitSync()
        }
    }

    @Test(arguments: [false, true]) func aStandbyThatLostFilesClaimsNoLag(_ isRolledBack: Bool) {
        play(catching: [.lagSurvivesLoss: 1]) { m, _ in
            let machine = m.b.world.machines[m.b.world.holders(of: 1)[0]]
            machine.takeBackup()
            let file = try m.upload(to: m.a)
            try m.run(for: 10 * second)
            // No lag can be true between the loss and the round that sees it.
            m.ledger.hasSplit = true
            m.b.nextCopyDelay = 30 * second
            if isRolledBack {
                machine.backup.map(machine.restore)
            } else {
                m.b.world.submit(.delete, 1)
            }
            machine.start()
            try m.run(for: 5 * second)
            m.ledger.hasSplit = false
            m.b.world.elect(after: 0)
            try m.run(for: 5 * second)
            try m.force(m.b)
            try m.resolve(m.a)
            try m.awaitSync()
            try m.expect(m.hasLastVersion(of: file))
        }
    }

    @Test func aServerThatMissedTheSwitchoverAcknowledgesNothing() {
        play(replication: 1, catching: [.onlyCoordinatorChecks: 3]) { m, files in
            let cluster = m.a.world
            for node in Network.firstMaster..<Network.nodes {
                cluster.network.block(from: 0, to: node, until: .max)
                cluster.network.block(from: node, to: 0, until: .max)
            }
            try m.perform { try await m.switchover(to: m.b) }
            try m.run(for: 2 * second)
            m.send(files[0], to: m.a, server: cluster.machines[0].server)
            try m.run(for: 5 * second)
        }
    }

    @Test func aSwitchoverWaitsForAdmittedChanges() {
        play(catching: [.fenceBeforeDrain: 3]) { m, files in
            let version = m.send(files[0], to: m.a, diskTime: 5 * second)
            try m.perform { try await m.switchover(to: m.b) }
            try m.run(for: 6 * second)
            try m.expect(version?.acknowledgedAt != nil)
        }
    }

    @Test func aLateCopyUndoesNoNewerOne() {
        play(catching: [.unconditionalCopy: 2, .conditionAfterFetch: 2]) { m, files in
            m.b.nextCopyDelay = 20 * second
            try m.change(files[0], on: m.a)
            try m.wait(for: "a copy") { m.b.nextCopyDelay == nil }
            m.killProcesses()
            try m.change(files[0], on: m.a)
            m.startProcess()
            try m.run(for: 25 * second)
        }
    }

    @Test func twoForcedSitesAssignDifferentKeys() {
        play(catching: [.sameKeyBands: 4]) { m, _ in
            m.killProcesses()
            let command = m.spawn { try? await m.switchover(to: m.b) }
            try m.wait(for: "the fence") { m.a.state.role == .fenced }
            command.cancel()
            for site in m.sites { try m.force(site) }
            let files = try m.sites.map(m.upload)
            m.startProcess()
            try m.resolve(m.b)
            try m.awaitSync()
            try m.expect(files.allSatisfy(m.hasLastVersion))
        }
    }

    @Test func theWayBackKeepsUnshippedFilesAndRevivesNone() {
        play(catching: [.followsWithoutResolve: 2, .resolveIgnoresSync: 5]) { m, files in
            m.a.cutUntil = .max
            try m.force(m.b)
            let unshipped = try m.upload(to: m.a)
            for site in m.sites { try m.change(files[1], on: site) }
            try m.deleteAndVacuum(files[0], on: m.b)
            m.a.cutUntil = 0
            try m.run(for: 10 * second)
            try m.resolve(m.a)
            try m.awaitSync()
            try m.expect(m.hasLastVersion(of: unshipped) && m.hasLastVersion(of: files[1]))
        }
    }

    @Test func theAdvisedWayBackDeletesAndRevivesNothing() {
        play(catching: [
            .adviceAppliesDeletes: 7, .vacuumKeepsTombstones: 7, .promotionForgetsKeys: 7,
        ]) { m, files in
            // A volume that cannot be copied holds the lag, while the other one's files arrive.
            m.b.replication = 3
            let blocked = try m.perform { try await m.createVolume(on: m.a, 0) }
            try m.change(try #require(m.assign(in: blocked, on: m.a)), on: m.a)
            try m.run(for: 8 * second)
            let copied = try m.upload(to: m.a)
            try m.run(for: 2 * second)
            m.a.cutUntil = .max
            m.b.replication = 0
            let unshipped = try m.upload(to: m.a)
            try m.change(files[0], on: m.a, isDelete: true)
            try m.force(m.b)
            try m.deleteAndVacuum(copied, on: m.b)
            m.a.cutUntil = 0
            try m.run(for: 10 * second)
            try MirrorOperator(m).followStatus(of: m.a)
            try m.awaitSync()
            try m.expect(m.hasLastVersion(of: unshipped))
            try m.expect(m.world.coverage.counts["resolved as uncertain"] == 1)
            try m.expect(m.world.coverage.counts["resolved as unapplied"] == 1)
        }
    }

    @Test func theAdvisedWayBackCopiesAnUploadThatALaterOneHasPassed() {
        play(catching: [:]) { m, _ in
            let slow = try #require(m.assign(in: 1, on: m.a))
            try m.upload(to: m.a)
            try m.awaitSync()
            m.a.cutUntil = .max
            try m.change(slow, on: m.a)
            try m.force(m.b)
            m.a.cutUntil = 0
            try m.run(for: 10 * second)
            try MirrorOperator(m).followStatus(of: m.a)
            try m.awaitSync()
            try m.expect(m.hasLastVersion(of: slow))
        }
    }

    @Test func aRepeatedWayBackRevivesNothingThatTheFirstHasCopied() {
        play(catching: [:]) { m, _ in
            m.a.cutUntil = .max
            let unshipped = try m.upload(to: m.a)
            try m.force(m.b)
            m.a.cutUntil = 0
            try m.run(for: 10 * second)
            // A site stays fenced after a run for some of its volumes.
            try m.resolve(m.a, .keepUploads, volumes: [1])
            try m.deleteAndVacuum(unshipped, on: m.b)
            try MirrorOperator(m).followStatus(of: m.a)
            try m.awaitSync()
        }
    }

    @Test func aFencedSiteServesNoFile() {
        play(catching: [.fenceServesReads: 14]) { m, files in
            try m.force(m.b)
            try m.change(files[0], on: m.b, isDelete: true)
            try m.wait(for: "the fence") { m.a.state.role == .fenced }
            try m.run(for: 3 * second)
            try m.resolve(m.a)
            try m.awaitSync()
            try m.expect(m.a.servesReads)
        }
    }

    @Test(arguments: [false, true]) func readsGoOnOnlyWhileASwitchoverLasts(isCut: Bool) {
        play(catching: [.fenceServesReads: 14]) { m, files in
            m.killProcesses()
            let command = m.spawn { try? await m.switchover(to: m.b) }
            try m.wait(for: "the fence") { m.a.state.role == .fenced }
            command.cancel()
            for _ in 0..<12 {
                try m.run(for: second)
                try m.expect(m.a.servesReads)
            }
            if isCut { m.a.cutUntil = .max }
            try m.force(m.b)
            try m.change(files[0], on: m.b, isDelete: true)
            try m.run(for: (isCut ? 12 : 5) * second)
            try m.expect(!m.a.servesReads || m.plant != nil)
            try m.run(for: 30 * second)
        }
    }

    @Test func aRestartedPrimaryLearnsOfATakeoverBeforeItTakesAChange() {
        play(catching: [.restartIsAnElection: 15, .restartAsksNobody: 15]) { m, files in
            m.killProcesses()
            try m.force(m.b)
            m.b.stallUntil = m.world.now + 4 * second
            m.a.restart()
            for _ in 0..<24 {
                try m.run(for: 500 * millisecond)
                m.send(files[0], to: m.a)
            }
            try m.expect(m.a.state.role == .fenced)
        }
    }

    @Test(arguments: [false, true]) func aPrimaryHoldsChangesOnlyAfterARestart(isRestart: Bool) {
        play(catching: [:]) { m, files in
            m.killProcesses()
            m.b.cutUntil = .max
            let began = m.world.now
            if isRestart { m.a.restart() } else { m.a.world.elect(after: millisecond) }
            try m.run(for: 2 * second)
            try m.expect(m.a.status?.isUnconfirmed == isRestart)
            try m.change(files[0], on: m.a)
            let seconds = (m.world.now - began) / second
            try m.expect(isRestart ? (7..<10).contains(seconds) : seconds == 2)
            try m.run(for: 10 * second)
            try m.expect(m.a.status?.isUnconfirmed == true)
            m.b.cutUntil = 0
            try m.run(for: 4 * second)
            try m.expect(m.a.status?.isUnconfirmed == false)
        }
    }

    @Test func aMirrorProcessConfirmsAPrimaryThatCannotAsk() {
        MirrorWorld.play(catching: [:], sourceLocation: #_sourceLocation) { m in
            try m.perform { try await m.createVolume(on: m.a, 0) }
            let file = try m.upload(to: m.a)
            try m.follow()
            try m.awaitSync()
            m.a.reachesPartner = false
            let began = m.world.now
            m.a.restart()
            try m.run(for: 2 * second)
            try m.change(file, on: m.a)
            try m.expect(m.world.now - began < 6 * second && m.a.status?.isUnconfirmed == false)
        }
    }

    @Test func aRefillBringsBackNoDeletedVolume() {
        play(catching: [.refillIgnoresDeletion: 7]) { m, files in
            let doomed = try m.perform { try await m.createVolume(on: m.a, 0) }
            try m.change(try #require(m.assign(in: doomed, on: m.a)), on: m.a)
            try m.perform { try await m.createVolume(on: m.a, 0) }
            try m.awaitSync()
            m.killProcesses()
            m.ledger.deletedVolumes.insert(doomed)
            try m.expect(m.a.world.submit(.delete, doomed))
            try m.run(for: 10 * second)
            try m.loseDisks(of: m.a) { m.world.timeline.after(5 * second) { m.startProcess() } }
            try m.expect(files.allSatisfy(m.hasLastVersion))
        }
    }

    @Test func aSecondRefillRevivesNoVacuumedFile() {
        play(catching: [.vacuumKeepsTombstones: 7]) { m, files in
            m.killProcesses()
            m.ledger.hasSplit = true
            for machine in m.a.world.machines {
                machine.wipe()
                machine.start()
            }
            try m.run(for: 4 * second)
            try MirrorOperator(m).followRefill(of: [1], on: m.a)
            try m.run(for: 4 * second)
            try m.change(files[0], on: m.a, isDelete: true)
            try m.run(for: 6 * second)
            for machine in m.a.world.machines { _ = m.a.world.command(.vacuum, 1, machine) }
            try m.wait(for: "a compaction") { m.a.world.coverage.counts["compactions"] != nil }
            try m.run(for: second)
            try MirrorOperator(m).followRefill(of: [1], on: m.a)
            if m.ledger.contents(of: files[0], on: m.a).contains(where: { $0 != nil }) {
                m.fail(7, "a deleted file is back")
            }
        }
    }

    @Test func aLateReportKeepsTheNoteOfAPromotion() {
        var before = SiteState()
        before.pair = 1
        before.generation = 2
        var after = before
        after.generation = 3
        let promoted = SiteNote().updated(in: after) { $0.largestKey = 7 }
        #expect(promoted.updated(in: before) { $0.findings.damagedFiles = 1 } == promoted)
        #expect(promoted.updated(in: after) { $0.findings.damagedFiles = 1 }.largestKey == 7)
    }

    @Test func aDeletedVolumeReturnsOnlyIfItIsNamed() {
        play(catching: [:]) { m, files in
            // A process would end the time for which the standby keeps the volume.
            m.killProcesses()
            m.ledger.deletedVolumes.insert(1)
            try m.expect(m.a.world.submit(.delete, 1))
            try m.run(for: 10 * second)
            try m.resolve(m.b)
            try m.expect(!m.a.fileVolumes.contains(1) && m.b.fileVolumes.contains(1))
            try m.resolve(m.b, volumes: [1])
            m.startProcess()
            try m.awaitSync()
            try m.expect(m.a.fileVolumes.contains(1) && files.allSatisfy(m.hasLastVersion))
        }
    }

    @Test func aStandbyRemembersDeletedVolumesWithoutItsPrimary() {
        play(catching: [:]) { m, _ in
            m.ledger.deletedVolumes.insert(1)
            try m.expect(m.a.world.submit(.delete, 1))
            try m.run(for: 2 * second)
            m.a.cutUntil = .max
            m.killProcesses()
            m.b.world.elect(after: millisecond)
            m.startProcess()
            try m.run(for: 20 * second)
            try m.expect(m.b.status?.findings.deletedVolumes == [1])
            try m.expect(m.b.status?.partner?.masterList == "A:9333")
        }
    }

    @Test func aSlowStandbyDisputesNoOverwriteOfAFileWithATTL() {
        play(ttl: TimeToLive(minutes: 600), catching: [:]) { m, files in
            for machine in m.b.world.machines { machine.clockOffset = -120 * second }
            try m.change(files[0], on: m.a)
            try m.awaitSync()
            m.killProcesses()
            m.a.world.machines[0].crash()
            m.a.world.machines[0].start()
            try m.run(for: 5 * second)
            try m.change(files[0], on: m.a)
            m.startProcess()
            try m.expect(m.awaitSync(allowingDispute: true))
        }
    }

    @Test func aLateCopyExpiresWithItsOriginal() {
        play(ttl: TimeToLive(minutes: 60), catching: [.copyRestartsTTL: 1]) { m, _ in
            m.a.cutUntil = m.world.now + 5 * second
            try m.upload(to: m.a)
            try m.awaitSync()
        }
    }
}

extension MirrorWorld {
    /// Runs a script, which must pass, and once for each plant, which must break its invariant.
    static func play(
        catching plants: KeyValuePairs<MirrorPlant, Int>, sourceLocation: SourceLocation,
        _ script: @escaping @Sendable (MirrorWorld) throws -> Void
    ) {
        for (plant, invariant) in [(nil, nil)]
            + plants.map({ (Optional($0.key), Optional($0.value)) })
        {
            let violation = Box<Violation?>(nil)
            // The world runs tasks, and the test's own thread is inside one already.
            BackgroundThread {
                violation.value = MirrorWorld(seed: 1, plant: plant).play(script).violation
            }.join()
            let text =
                "\(plant.map { "planted bug \($0)" } ?? "no bug"): \(violation.value?.description ?? "no violation")"
            if plant != nil { print(text.prefix(200)) }
            #expect(
                violation.value?.invariant == invariant, "\(text)", sourceLocation: sourceLocation)
        }
    }

    func expect(_ isMet: Bool, line: Int = #line) throws {
        guard isMet else {
            throw World.Unmet(description: "line \(line): \(sites.compactMap(\.status))")
        }
    }

    fileprivate func hasLastVersion(of file: FileID) -> Bool {
        sites.allSatisfy {
            ledger.contents(of: file, on: $0).contains { $0 === ledger.histories[file]?.last }
        }
    }

    fileprivate func change(_ file: FileID, on site: SimulatedSite, isDelete: Bool = false) throws {
        let version = send(file, to: site, isDelete: isDelete)
        try wait(for: "an answer") { version?.hasEnded != false }
        try expect(version?.acknowledgedAt != nil)
    }

    @discardableResult
    fileprivate func upload(to site: SimulatedSite) throws -> FileID {
        guard let file = assign(in: 1, on: site) else {
            throw World.Unmet(description: "site \(site.name) assigns no id")
        }
        try change(file, on: site)
        return file
    }

    fileprivate func job(_ request: JobRequest) throws {
        guard let leader = a.world.leader else { return try expect(false) }
        try expect(perform { try await Executor(leader).perform(request, for: 1) }.failure == nil)
    }

    fileprivate func deleteAndVacuum(_ file: FileID, on site: SimulatedSite) throws {
        try change(file, on: site, isDelete: true)
        try run(for: 6 * second)
        _ = site.world.command(.vacuum, 1, site.world.machines[0])
        try wait(for: "a compaction") { site.world.coverage.counts["compactions"] != nil }
        try run(for: second)
    }

    /// Makes an upload that the third replica misses, and then leaves only that replica running.
    fileprivate func leaveOnlyAStaleReplica(after step: () throws -> Void) throws {
        let machines = a.world.machines
        machines[2].crash()
        try upload(to: a)
        try step()
        for machine in machines.prefix(2) { machine.crash() }
        machines[2].start()
        try run(for: 5 * second)
    }
}
