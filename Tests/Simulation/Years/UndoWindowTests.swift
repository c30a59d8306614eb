import Allocation
import Model
import Platform
import ReplicaControl
import Testing

@testable import Cluster
@testable import Master

/// What automatic jobs do after deletes, with the default delay.
@Suite struct UndoWindowTests {
    private static let servers = Array(repeating: [(type: "", gibibytes: UInt64(400))], count: 3)

    /// Expects that a volume is rewritten when a day has passed, whatever elections there are.
    private func expectRewriteAfterADay(of volume: ModelVolume, in site: ModelSite) {
        let records = volume.replicas[0].records
        for _ in 0..<23 {
            site.cluster.elect()
            site.wait(3600)
        }
        #expect(volume.replicas.allSatisfy { $0.records == records })
        site.wait(3600)
        #expect(volume.replicas.allSatisfy { $0.records < records })
    }

    @Test(arguments: [0.05, 0.5, 1]) func onlyOldGarbageMakesAVacuumDue(_ share: Double) throws {
        let site = try ModelSite(Self.servers, replication: 1)
        let volume = try site.upload(2000)
        site.delete(0.29, in: volume)
        site.wait(2 * day)
        site.delete(share, in: volume)
        expectRewriteAfterADay(of: volume, in: site)
    }

    @Test(arguments: [0.001, 0.5]) func aVacuumForOldGarbageKeepsALaterDelete(_ share: Double)
        throws
    {
        let site = try ModelSite(Self.servers)
        let volume = try site.upload(2000)
        site.delete(0.4, in: volume)
        let live = volume.liveFiles
        site.wait(day - 3600)
        site.delete(share, in: volume)
        site.wait(7200)
        #expect(volume.replicas[0].records == live && volume.liveFiles < live)
        #expect(site.cluster.master.leader?.scheduler.findings.shortenedUndo.isEmpty == true)
    }

    @Test(arguments: [CollectionRule.Field.encodeAfter, .tierAfter])
    func aStepKeepsASmallDelete(_ step: CollectionRule.Field) throws {
        let site = try ModelSite(Self.servers, rule: [step: "2d", .shards: "4+2"])
        let volume = try site.upload(2000)
        site.wait(2 * day - 60)
        site.delete(0.01, in: volume)
        site.wait(3600)
        #expect(volume.replicas.allSatisfy { $0.isThin && $0.records == 2000 })
    }

    @Test func steadyOverwritesTakeBoundedSpace() throws {
        let site = try ModelSite(Self.servers)
        let volume = try site.upload(1000)
        var random = SeededGenerator(seed: 1)
        for _ in 0..<20 * 24 {
            volume.add(100, now: site.cluster.now)
            volume.delete(share: 100 / Double(volume.liveFiles), now: site.cluster.now, &random)
            site.cluster.sendHeartbeats()
            site.wait(3600)
            try #require(volume.replicas[0].records < (volume.liveFiles + 24 * 100) * 100 / 65)
        }
        #expect(volume.liveFiles < 1200)
        #expect(site.cluster.watch.violation == nil && volume.replicas[0].tombstones >= 23 * 100)
    }

    @Test(arguments: [85, 97] as [UInt64]) func onlyALackOfRoomShortensTheDayOldestFirst(
        percent: UInt64
    )
        throws
    {
        let site = try ModelSite([[("", 400)]])
        let disk = site.cluster.disks[0]
        while disk.space.usable > disk.capacity / 100 * (100 - percent) { try site.upload(1000) }
        let volumes = site.cluster.sortedVolumes.sorted { $0.size > $1.size }
        // The first delete is too small to matter, and those before the last make enough room.
        site.delete(0.002, in: volumes[0])
        for volume in volumes[1...4] {
            site.cluster.pass(60)
            site.delete(0.9, in: volume)
        }
        site.wait(60)
        let isShort = percent > 90
        #expect(volumes[0].replicas[0].revision == 0 && volumes[4].replicas[0].revision == 0)
        #expect((volumes[1].replicas[0].tombstones == 0) == isShort && !disk.lacksRoom)
        site.cluster.elect()
        site.wait(60)
        let noted = site.cluster.master.leader?.scheduler.findings.shortenedUndo[volumes[1].id]
        #expect((noted != nil) == isShort)
    }

    @Test(arguments: [CollectionRule.Field.encodeAfter, .tierAfter], [false, true])
    func stepsAndTheirVacuumsWait(_ step: CollectionRule.Field, isTaken: Bool) throws {
        let site = try ModelSite(Self.servers, rule: [step: "2d", .shards: "4+2"])
        let volume = try site.upload(2000)
        site.wait(isTaken ? 3 * day : 2 * day - 60)
        try #require(volume.replicas[0].isThin == isTaken)
        site.delete(isTaken ? 1 : 0.2, in: volume)
        expectRewriteAfterADay(of: volume, in: site)
    }

    @Test func theLastFilesOfATieredVolumeAreKept() throws {
        let site = try ModelSite(Self.servers, rule: [.tierAfter: "1d"])
        let volume = try site.upload(2000)
        site.wait(2 * day)
        site.delete(0.97, in: volume)
        site.wait(2 * day)
        site.delete(1, in: volume)
        expectRewriteAfterADay(of: volume, in: site)
    }

    @Test func aWaitingStepSaysWhy() throws {
        let site = try ModelSite(Self.servers, rule: [.tierAfter: "1h"])
        site.delete(0.2, in: try site.upload(2000))
        site.wait(7200)
        let blocked = try #require(site.cluster.master.leader?.scheduler.blockedSteps.first)
        #expect(blocked.reason.contains("-vacuumDelaySeconds"))
    }

    @Test func aVolumeWhoseFilesAreAllSoonDeletedIsVacuumedWithinAWeek() throws {
        let site = try ModelSite(Self.servers)
        let volume = try site.upload(1)
        for _ in 0..<7 * 24 {
            volume.add(10, now: site.cluster.now)
            site.delete(1, in: volume)
            site.wait(3600)
        }
        #expect(volume.replicas[0].revision > 0)
    }

    @Test func aRequestedVacuumDoesNotWait() throws {
        let site = try ModelSite(Self.servers)
        let volume = try site.upload(2000)
        site.delete(0.5, in: volume)
        site.cluster.withScheduler {
            _ = try? $0.submit(.vacuum(threshold: 0.3, isAutomatic: false), for: volume.id, $1, $2)
        }
        site.wait(5)
        #expect(volume.replicas[0].revision == 1)
    }

    @Test func aServerThatDatesNoDeletesIsVacuumedAtOnce() throws {
        let site = try ModelSite(Self.servers, plant: .deletesUndated)
        let volume = try site.upload(2000)
        site.delete(0.5, in: volume)
        site.wait(900)
        #expect(volume.replicas[0].revision == 1)
    }

    @Test func aFullVolumeDoesNotWaitOnceUploadsLackASlot() throws {
        let site = try ModelSite([[("", 400)]], slots: .fixed(1))
        let volume = try site.upload(30_000)
        site.delete(0.5, in: volume)
        site.wait(900)
        #expect(throws: Violation.self) { try site.upload(1) }
        site.wait(5)
        #expect(try site.upload(1) === volume)
    }

    @Test func aVolumeThatWouldStayFullKeepsItsDeletes() throws {
        let site = try ModelSite([[("", 400)]], slots: .fixed(1))
        let volume = try site.upload(60_000)
        site.delete(0.4, in: volume)
        #expect(throws: Violation.self) { try site.upload(1) }
        site.wait(5)
        #expect(volume.replicas[0].revision == 0)
    }

    @Test func aLeaderWhoseClockHasJumpedKeepsWaiting() throws {
        let site = try ModelSite(Self.servers)
        site.delete(0.5, in: try site.upload(2000))
        for (doubt, count) in [(2 * day, 0), (0, 1)] {
            let due = site.cluster.withScheduler { scheduler, map, conditions in
                var later = conditions
                later.wallSeconds += 2 * day
                later.untrustedSeconds = doubt
                return scheduler.vacuumCandidates(from: 0, map, later).ids
            }
            #expect(due.count == count)
        }
    }

    @Test func anElectionDoesNotRestartTheIntervalOfTheVacuum() {
        var settings = MasterConfiguration(directory: "").schedulerSettings
        #expect(settings.firstVacuum == settings.vacuumInterval)
        settings.uptimeAtElection = .seconds(3600)
        #expect(settings.firstVacuum == .seconds(60))
        settings.vacuumDelay = nil
        #expect(settings.firstVacuum == settings.vacuumInterval)
    }
}
