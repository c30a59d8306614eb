import Allocation
import BucketMessages
import Buckets
import Model
import Platform

@testable import Cluster
@testable import Needles

/// One random run of three gateways, their clients and their sweeps, on a cluster with faults.
final class BucketRun: @unchecked Sendable {
    // Only the world's thread uses it.
    static let buckets = ["lasting", "passing"].compactMap { BucketName($0) }
    /// The last names share more than one key of the ordered index can hold.
    private static let names =
        (["a", "b/c"] + ["", "y"].map { String(repeating: "x", count: 479) + $0 }).map {
            Array($0.utf8)
        }
    private static let sweepWait = Duration.seconds(30)
    private static let faultTime = 45 * second

    /// The first is for ordinary volumes, and the write path refuses the second for a bucket's.
    private static let foreign: [Disturbance] = [.create, .changeWithoutEpoch]
    /// These can lose acknowledged changes, so most runs go without them.
    private static let destructive: [Disturbance] = [
        .recovery, .restoreWithCatalog, .restoreMembers, .delete, .forget, .accept, .forceRemove,
        .remove, .forceDecode,
        .merge, .clone, .handCopy, .discardShards, .shardDamage, .shardLoss, .tableDamage,
        .foreignDisk,
    ]

    private let world: World
    private let site: BucketSite
    private let traffic: BucketTraffic
    private let rewinds: RewindChecker

    init(seed: UInt64) {
        world = World(seed: seed, hasErasure: seed % 10 == 9)
        site = BucketSite(world, replication: 0)
        traffic = BucketTraffic(world, names: Self.names)
        rewinds = RewindChecker(site)
    }

    func run() -> World {
        try? world.inDirectory { () throws(Violation) in
            try setUp()
            try world.run(for: Self.faultTime)
            world.isFaulty = false
            try world.settle()
            try world.run { traffic.running == 0 }
            // New volumes need servers, and a sweep owes no file that a delayed request stores later.
            world.drain([])
            try world.run(for: 30 * second)
            // A past time has more faults behind it now than during the run.
            for _ in 0..<2 { try world.outcome(of: world.start { try await self.rewind() }) }
            for bucket in Self.buckets { try check(bucket) }
            rewinds.check()
            try world.run(for: millisecond)
        }
        site.sendRequests = {}
        return world
    }

    private func setUp() throws(Violation) {
        let shapes: [(racks: [Int], replication: UInt8)] = [
            ([1], 0), ([3], 0), ([2], 1), ([3], 1), ([4], 1), ([4], 2), ([3, 2], 10),
        ]
        let shape = shapes[world.pick(0...shapes.count - 1)]
        site.replication = ReplicaPlacement(stored: shape.replication)
        world.settings.repairDelay = .seconds(world.pick(2...20))
        world.settings.vacuumInterval = world.chance(40) ? .seconds(12) : nil
        world.settings.vacuumDelay = world.seed % 4 < 2 ? nil : .seconds(20)
        world.settings.auditInterval = world.chance(35) ? .seconds(8) : nil
        world.scrubsAmongFaults = world.chance(50)
        if world.seed % 3 != 0 { world.masterCount = 3 }
        world.addMachines(shape.racks, directories: world.chance(35) ? 2 : 1)
        world.propose(.enableCatalog(authority: world.generator.next() | 1))
        world.elect(after: 0)
        traffic.gateways = SimulatedGateway.nodes.map {
            SimulatedGateway(site, node: $0, sweepWait: Self.sweepWait)
        }
        for bucket in Self.buckets {
            try world.outcome(
                of: world.start {
                    try await BucketLife(self.traffic.client(bucket).bucket).create()
                })
        }
        world.hasOnlyOutages = world.seed % 10 == 8
        world.chooseDisturbances()
        let omitted = Self.foreign + (world.seed % 5 == 0 ? [] : Self.destructive)
        let hasOnlyCrashes = world.seed % 5 == 1 || (shape.replication == 0 && world.chance(70))
        if !world.hasOnlyOutages {
            world.disturbances.removeAll {
                omitted.contains($0) || (hasOnlyCrashes && !Disturbance.crashes.contains($0))
            }
        }
        site.sendRequests = sendRequests
        world.disturbRepeatedly()
        world.sendRequestsRepeatedly()
        disturbGatewaysRepeatedly()
        if world.hasErasure { world.erasure.encodeRepeatedly() }
    }

    private func disturbGatewaysRepeatedly() {
        guard world.isFaulty else { return }
        sendRequests()
        // Requests take milliseconds, so a fault at a random moment would miss them.
        world.timeline.after(world.pick(0...25_000)) { [self] in
            let index = world.pick(0...2)
            switch world.pick(1...10) {
            case 1...3:
                traffic.gateways[index].isAlive = false
                traffic.gateways[index] = SimulatedGateway(
                    site, node: traffic.gateways[index].node, sweepWait: Self.sweepWait)
            case 4...5:
                traffic.gateways[index].pausedUntil =
                    world.now + min(world.faultDuration, 8 * second)
            case 6:
                spoilOrderedIndexes()
                traffic.launch {
                    try await self.traffic.client(Self.buckets[0]).check(removesLost: false)
                }
            default:
                guard world.isFaulty, let fault = world.pick(from: world.disturbances),
                    let id = world.pick(from: world.oracle.ids)
                else { break }
                world.disturb(fault, id, on: nil)
            }
        }
        if world.chance(40) { traffic.launch { try await self.rewind() } }
        if world.now < 15 * second {
            // The other gateways rarely live through a whole wait.
            let sweeper = SimulatedGateway(site, node: world.pick(6...7), sweepWait: Self.sweepWait)
            if world.chance(30) {
                traffic.launch { try await GatewayClient(sweeper, Self.buckets[0]).sweep() }
            }
        }
        world.timeline.after(world.pick(500...4000) * millisecond) {
            self.disturbGatewaysRepeatedly()
        }
    }

    /// Rewinds all or a part of the lasting bucket, more often to a recent time.
    private func rewind() async throws {
        let end = min(world.now, Self.faultTime)
        let time = end - world.pick(0...min(end, world.chance(50) ? 5 * second : end))
        let prefix = world.chance(70) ? [] : world.pick(from: Self.names) ?? []
        try await rewinds.rewind(
            traffic.client(Self.buckets[0]), to: time, prefix: prefix,
            isExact: !prefix.isEmpty && world.chance(50))
    }

    /// Deletes a server's ordered indexes, or cuts them short while it is down.
    private func spoilOrderedIndexes() {
        guard let machine = world.pick(from: world.machines) else { return }
        for path in world.oracle.ids.map({ machine.paths($0).orderedIndex })
        where PosixDisk().exists(path) {
            world.coverage.count("spoiled ordered indexes")
            if machine.server == nil {
                try? PosixDisk().open(path, .readWrite).truncate(to: 5000)
            } else {
                try? PosixDisk().remove(path)
            }
        }
    }

    private func sendRequests() { if world.isFaulty { traffic.sendRequests() } }

    /// Once the faults have stopped, a bucket serves every name, takes changes, and is swept clean.
    private func check(_ bucket: BucketName) throws(Violation) {

        let gateway = SimulatedGateway(site, node: world.pick(6...7), sweepWait: Self.sweepWait)
        var failure: (any Error)?
        // Damage that nobody knew of, or a job, may still interrupt a request.
        for _ in 0..<4 {
            let work = world.start {
                if bucket == Self.buckets[1] {
                    try await BucketLife(GatewayClient(gateway, bucket).bucket).create()
                }
                try await GatewayClient(gateway, bucket).list()
                for name in Self.names {
                    var version: NameHistory.Version?
                    do {
                        version = try await GatewayClient(gateway, bucket).get(name)
                    } catch {
                        guard self.site.checker.isLost(name, in: bucket) else { throw error }
                    }
                    try await GatewayClient(gateway, bucket).put(name, if: version)
                }
                try await GatewayClient(gateway, bucket).sweep()
            }
            failure =
                if case .failure(let error) = try world.outcome(of: work) { error } else { nil }
            guard failure != nil else { break }
            try world.settle()
        }
        site.checker.checkHistories(of: bucket)
        guard let failure else {
            world.coverage.count("buckets checked to the end")
            return site.checker.checkSwept(bucket)
        }
        if !site.checker.isUnusable(bucket) {
            site.checker.fail(1, in: bucket, "it does not work after the faults: \(failure)")
        }
    }
}
