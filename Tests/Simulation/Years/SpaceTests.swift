import Allocation
import Model
import Platform
import ReplicaControl
import Testing

@testable import Cluster
@testable import Master

/// Single situations on the model, for what the random runs do not pin down.
@Suite struct SpaceTests {
    private typealias Site = ModelSite

    private static let moving: KeyValuePairs<CollectionRule.Field, String> = [
        .disk: "ssd", .moveAfter: "10d", .moveTo: "hdd",
    ]

    @Test func aVolumeClosesByItsFirstFileAndStaysClosedThroughAVacuumAndAnElection() throws {
        let site = try Site([[("ssd", 400), ("", 400)]], rule: Self.moving)
        let first = try site.upload(2000)
        site.wait(2 * day - 60)
        #expect(try site.upload(1) === first)
        site.wait(60)
        site.delete(0.9, in: first)
        site.wait(day)
        site.cluster.elect()
        #expect(first.replicas[0].revision == 1)
        #expect(try site.upload(1) !== first)
    }

    @Test func oneFileADayOpensFourVolumesAYear() throws {
        let site = try Site([[("ssd", 400), ("", 400)]], rule: Self.moving)
        for _ in 0..<365 {
            try site.upload(1)
            site.wait(day)
        }
        #expect(site.cluster.volumes.count == 4)
        #expect(site.cluster.disks[1].replicas.count == 3)
    }

    @Test func aBusyCollectionGetsSeveralOpenVolumes() throws {
        let site = try Site([[("", 1000)], [("", 1000)]], ttlDays: 30)
        for _ in 0..<100 {
            try site.upload(1000)
            site.wait(60)
        }
        #expect(site.cluster.master.topology.layouts[0].slots.count >= 5)
    }

    @Test func withoutASlotOneClosedVolumeTakesTheFilesSoThatTheOthersAge() throws {
        let site = try Site([[("", 400)]], slots: .fixed(2), ttlDays: 10)
        let old = try site.upload(2000)
        site.wait(3 * day)
        let young = try site.upload(2000)
        for _ in 0..<3 {
            site.wait(3 * day)
            #expect(try site.upload(1) === young && young !== old)
        }
        #expect(site.cluster.master.topology.serversLackingSlots.count == 1)
    }

    @Test func aVolumeIsFullAtAnEighthOfASmallDiskUnlessNoOtherCanBeCreated() throws {
        for (slots, isReused) in [(Scenario.Slots.usual, false), (.fixed(1), true)] {
            let site = try Site([[("", 80)]], slots: slots)
            let full = try site.upload(10 << 10)
            #expect(site.cluster.master.topology.volumes[full.id]?.state == "full")
            #expect(try (site.upload(1) === full) == isReused)
        }
    }

    @Test func aFillingSSDSendsItsOldestVolumesAhead() throws {
        let site = try Site([[("ssd", 80), ("", 400)]], rule: Self.moving)
        let oldest = try site.upload(10 << 10)
        var isReported = false
        for _ in 0..<20 {
            site.wait(3600)
            if site.cluster.master.leader?.scheduler.earlyMoves.servers.count == 1 {
                isReported = true
            }
            #expect(try site.upload(5 << 10).replicas[0].disk.hardware.type == "ssd")
        }
        #expect(oldest.replicas[0].disk.hardware.type == "")
        #expect(site.cluster.disks[0].replicas.count >= 4)
        #expect(isReported)
    }

    @Test func aSmallVolumeStaysOnAnSSDThatOtherDataFills() throws {
        let site = try Site([[("ssd", 80), ("", 400)]], rule: Self.moving)
        for _ in 0..<6 {
            guard case .assigned(let assigned) = site.cluster.assign(1, for: Site.pinned) else {
                throw Violation(invariant: .room, text: site.cluster.summary)
            }
            site.cluster.volumes[assigned.fid.volume]?.add(10 << 10, now: site.cluster.now)
            site.cluster.sendHeartbeats()
        }
        let first = try site.upload(1)
        let replica = try #require(site.cluster.master.topology.replicas(of: first.id).first)
        try #require(DiskFill.isFilling(under: replica, site.cluster.master.topology))
        site.wait(60)
        #expect(try site.upload(1) === first)
    }

    @Test func uploadsGoToTheOtherDiskTypeUntilTheSSDHasRoomAgain() throws {
        let site = try Site([[("ssd", 80), ("", 400)]], rule: Self.moving)
        site.cluster.disks[0].temporaryBytes = 79 * gibibyte
        site.wait(5)
        #expect(try site.upload(1).replicas[0].disk.hardware.type == "")
        site.cluster.disks[0].temporaryBytes = 0
        site.wait(5)
        #expect(try site.upload(1).replicas[0].disk.hardware.type == "ssd")
        let topology = site.cluster.master.topology
        #expect(topology.collections.divertedCollections(now: topology.now).map(\.text) == ["c"])
    }

    @Test func aLackOfSlotsOnTheOtherDiskTypeIsReported() throws {
        let site = try Site([[("ssd", 80), ("", 400)]], slots: .fixed(1), rule: Self.moving)
        site.cluster.disks[0].temporaryBytes = 79 * gibibyte
        site.wait(5)
        try site.upload(30_000)
        site.wait(3600)
        #expect(throws: Violation.self) { try site.upload(1) }
        #expect(site.cluster.master.topology.serversLackingSlots.map(\.diskType) == [""])
    }

    @Test func shardsOnTwoDisksTakeASlotOnEach() throws {
        let site = try Site(
            Array(repeating: [("", 80), ("", 80)], count: 3), slots: .fixed(4),
            rule: [.encodeAfter: "1d", .shards: "4+2"])
        try site.upload(10 << 10)
        site.wait(2 * day)
        #expect(site.cluster.servers.contains { $0.disks.allSatisfy { !$0.shards.isEmpty } })
        #expect(
            site.cluster.master.topology.free("")
                == site.cluster.disks.reduce(0) { $0 + $1.freeSlots })
    }

    @Test func freeSpaceOnTooFewServersIsReported() throws {
        let site = try Site([[("", 80)], [("", 80)], [("", 400)]], replication: 1)
        for disk in site.cluster.disks.prefix(2) { disk.temporaryBytes = 80 * gibibyte }
        site.wait(5)
        #expect(site.cluster.master.topology.serversLackingPartners.isEmpty)
        #expect(throws: Violation.self) { try site.upload(1) }
        #expect(
            site.cluster.master.topology.serversLackingPartners.map(\.server.url) == ["s2:8080"])
    }

    @Test func aBlockedStepIsListedWithItsCause() throws {
        let site = try Site([[("ssd", 400), ("", 10)]], rule: Self.moving)
        try site.upload(8 << 10)
        site.wait(11 * day)
        let blocked = try #require(site.cluster.master.leader?.scheduler.blockedSteps.first)
        #expect(
            blocked.reason.contains("too little free space") && !blocked.reason.contains("add one"))
    }

    @Test func aMovedVolumeIsDeletedOnceItHasStayedEmpty() throws {
        let site = try Site([[("ssd", 400), ("", 400)]], rule: Self.moving)
        let volume = try site.upload(2000)
        site.wait(11 * day)
        site.delete(1, in: volume)
        for _ in 0..<2 { site.wait(9 * day) }
        #expect(site.cluster.volumes.count == 1)
        site.wait(2 * day)
        #expect(site.cluster.volumes.isEmpty)
    }

    @Test func aVolumeThatIsDatedInTheFutureStillMoves() throws {
        let site = try Site([[("ssd", 400), ("", 400)]], rule: Self.moving)
        let volume = try site.upload(1)
        volume.add(1, now: site.cluster.now + 400 * day)
        for (days, type) in [(0, "ssd"), (9, "ssd"), (2, "")] {
            site.wait(UInt64(days) * day + 5)
            #expect(volume.replicas[0].disk.hardware.type == type)
        }
    }

    @Test func aVolumeThatIsAboutToExpireIsNotRewritten() throws {
        let site = try Site([[("", 400)]], ttlDays: 10)
        let volume = try site.upload(2000)
        site.wait(8 * day)
        site.delete(0.5, in: volume)
        site.wait(day + 900)
        #expect(volume.replicas[0].revision == 0)
    }

    @Test func aFillingDiskIsVacuumedBelowTheUsualThreshold() throws {
        for (gibibytes, revision) in [(400, 0), (80, 1)] {
            let site = try Site([[("", UInt64(gibibytes))]])
            let volumes = try (0..<6).map { _ in try site.upload(10 << 10) }
            site.delete(0.15, in: volumes[0])
            site.wait(900)
            #expect(volumes[0].replicas[0].revision == 0)
            site.wait(day + 900)
            #expect(volumes[0].replicas[0].revision == revision)
        }
    }

    @Test func noMoveLeavesADiskWithoutRoomToVacuum() throws {
        let site = try Site([[("", 400)], [("", 30)]])
        site.cluster.disks[1].temporaryBytes = 30 * gibibyte
        site.wait(5)
        let volume = try site.upload(20 << 10)
        site.cluster.disks[1].temporaryBytes = 0
        site.wait(5)
        let plan = site.cluster.withScheduler { scheduler, map, conditions in
            try? scheduler.preview(.move(from: nil, to: nil), for: volume.id, map, conditions)
        }
        #expect(plan == nil)
    }

    @Test(arguments: [0.8, 1]) func encodedVolumesAreVacuumedOnFullDisks(_ share: Double) throws {
        let site = try Site(
            Array(repeating: [("", 200)], count: 3), replication: 1,
            rule: [.encodeAfter: "1d", .shards: "4+2"])
        let volume = try site.upload(20 << 10)
        site.wait(2 * day)
        try #require(volume.replicas.allSatisfy { $0.isThin })
        site.delete(share, in: volume)
        // A volume without files needs no room, so its disks may be fuller than the floor allows.
        for disk in site.cluster.disks {
            disk.temporaryBytes = share == 1 ? disk.space.free - (1 << 20) : disk.space.usable + 1
        }
        let before = site.cluster.disks.map(\.space.free)
        site.wait(900)
        #expect(zip(before, site.cluster.disks).allSatisfy { $1.space.free > $0 + 7 * gibibyte })
    }

    @Test(arguments: ["never", "1d"]) func theTierFreesDisksThatHaveNoRoomToCompact(
        _ encodeAfter: String
    ) throws {
        let site = try Site(
            Array(repeating: [("", 200)], count: 3), replication: 1,
            rule: [.encodeAfter: encodeAfter, .shards: "4+2", .tierAfter: "5d"])
        let volume = try site.upload(20 << 10)
        site.wait(2 * day)
        for disk in site.cluster.disks { disk.temporaryBytes = disk.space.usable + 1 }
        let copies = volume.replicas.count
        site.delete(0.05, in: volume)
        site.wait(6 * day)
        #expect(volume.replicas.map(\.isThin) == Array(repeating: true, count: copies))
        #expect(site.cluster.disks.allSatisfy { $0.shards.isEmpty })
    }

    @Test func anOperatorMovesAllReplicasToAnotherDiskType() throws {
        let site = try Site(Array(repeating: [("ssd", 400), ("", 400)], count: 2), replication: 1)
        let volume = try site.upload(1)
        site.cluster.withScheduler {
            _ = try? $0.submit(.changeDiskType("ssd"), for: volume.id, $1, $2)
        }
        site.wait(5)
        #expect(volume.replicas.map(\.disk.hardware.type) == ["ssd", "ssd"])
    }
}
