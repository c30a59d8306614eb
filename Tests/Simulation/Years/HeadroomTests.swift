import Allocation
import Model
import Platform
import ReplicaControl
import Testing

@testable import Cluster
@testable import Master

/// Automatic jobs near the level at which status warns of a disk.
///
/// With the planted bug, each situation shows that its job would pass that level.
@Suite struct HeadroomTests {
    private static let plants: [Plant?] = [nil, .diskSizeUnknown]

    private func expectHeadroom(in site: ModelSite) {
        #expect(site.cluster.watch.violation?.invariant == site.cluster.plant?.invariants[0])
    }

    @Test(arguments: plants) func aRequestedBalanceStopsInTime(_ plant: Plant?) throws {
        let site = try ModelSite([[("", 80)], [("", 400)]], plant: plant)
        site.cluster.disks[1].temporaryBytes = 400 * gibibyte
        site.wait(5)
        for _ in 0..<60 { try site.upload(1 << 10) }
        site.cluster.disks[1].temporaryBytes = 335 * gibibyte
        site.cluster.withScheduler { scheduler, _, _ in scheduler.requestBalance() }
        site.wait(5)
        expectHeadroom(in: site)
        #expect(!site.cluster.disks[1].replicas.isEmpty)
    }

    @Test(arguments: plants) func aRulesMoveWaitsForRoom(_ plant: Plant?) throws {
        let site = try ModelSite(
            [[("ssd", 400), ("", 400)]], plant: plant,
            rule: [.disk: "ssd", .moveAfter: "1d", .moveTo: "hdd"])
        let volume = try site.upload(8 << 10)
        site.cluster.disks[1].temporaryBytes = 355 * gibibyte
        site.wait(2 * day)
        expectHeadroom(in: site)
        let reason = site.cluster.master.leader?.scheduler.blockedSteps.first?.reason ?? ""
        #expect(reason.contains("at which status warns") == (plant == nil))
        site.cluster.disks[1].temporaryBytes = 0
        site.wait(60)
        #expect(volume.replicas[0].disk.hardware.type == "")
    }

    @Test(arguments: plants) func aMovesSecondReplicaAlsoAvoidsAFillingDisk(_ plant: Plant?) throws
    {
        let both: [(type: String, gibibytes: UInt64)] = [("ssd", 400), ("", 400)]
        let site = try ModelSite(
            [both, both, [("", 400)], [("", 400)]], replication: 1, plant: plant,
            rule: [.disk: "ssd", .moveAfter: "1d", .moveTo: "hdd"])
        let volume = try site.upload(8 << 10)
        for number in [1, 3] { site.cluster.disks[number].temporaryBytes = 355 * gibibyte }
        site.wait(2 * day)
        expectHeadroom(in: site)
        #expect(volume.replicas.map(\.disk.hardware.type) == ["", ""])
    }

    @Test(arguments: plants) func anEncodeUsesOtherDisks(_ plant: Plant?) throws {
        let site = try ModelSite(
            Array(repeating: [("", 400)], count: 4), plant: plant,
            rule: [.encodeAfter: "1d", .shards: "4+2"])
        let volume = try site.upload(8 << 10)
        site.cluster.disks.first { $0.replicas.isEmpty }?.temporaryBytes = 359 * gibibyte
        site.wait(2 * day)
        expectHeadroom(in: site)
        #expect(volume.replicas.map(\.isThin) == [true, true, true])
    }

    @Test func anEncodeStillFreesDisksOfWhichStatusWarnsAlready() throws {
        let site = try ModelSite(
            Array(repeating: [("", 400)], count: 3), replication: 2,
            rule: [.encodeAfter: "1d", .shards: "4+2"])
        let volume = try site.upload(4 << 10)
        for disk in site.cluster.disks { disk.temporaryBytes = 360 * gibibyte }
        site.wait(2 * day)
        #expect(volume.replicas.map(\.isThin) == [true, true, true])
    }

    /// The shards and their reserve take 8 GiB of each disk, and a thin replica's reserve as much.
    @Test(arguments: [(12, false), (20, true)])
    func anEncodeBeginsOnlyWithRoomForItsThinReplicas(room: Int, fits: Bool) throws {
        let site = try ModelSite(Array(repeating: [("", 100)], count: 3), rule: [.shards: "4+2"])
        let volume = try site.upload(8 << 10)
        let disk = try #require(site.cluster.disks.first { $0.replicas[volume.id] == nil })
        disk.temporaryBytes = disk.space.usable - UInt64(room) * gibibyte
        site.wait(5)
        site.cluster.withScheduler {
            _ = try? $0.submit(.encode(nil, force: false), for: volume.id, $1, $2)
        }
        site.wait(5)
        #expect(volume.replicas.map(\.isThin) == (fits ? [true, true, true] : [false]))
    }
}
