import Allocation
import BucketMessages
import Buckets
import Model
import ReplicaControl

/// The S3 gateways of both sites with their clients, and the checks with which the mirror's commands end.
final class MirrorGateways: @unchecked Sendable {
    // Only the world's thread uses it.
    private static let names = (0..<8).map { Array("name-\($0)".utf8) }
    private static let sweepWait = Duration.seconds(30)

    let checker: MirroredBucketChecker
    /// The names that the last check has reported as lost.
    private(set) var lost: Set<BucketChecker.Name> = []
    private unowned let mirror: MirrorWorld
    private let traffic: [BucketTraffic]

    private init(_ mirror: MirrorWorld) {
        self.mirror = mirror
        checker = MirroredBucketChecker(mirror)
        traffic = mirror.sites.map { site in
            let buckets = BucketSite(site.world, replication: site.replication)
            let traffic = BucketTraffic(site.world, names: Self.names)
            traffic.gateways = SimulatedGateway.nodes.map {
                SimulatedGateway(buckets, node: $0, sweepWait: Self.sweepWait)
            }
            return traffic
        }
    }

    /// Gives both sites gateways, and creates the buckets on the first primary.
    @discardableResult
    static func start(in mirror: MirrorWorld) throws -> MirrorGateways {
        let gateways = MirrorGateways(mirror)
        mirror.gateways = gateways
        for bucket in BucketRun.buckets {
            try gateways.perform(on: mirror.a, in: bucket) {
                try await BucketLife($0.bucket).create()
            }
        }
        return gateways
    }

    private var world: World { mirror.world }
    var isIdle: Bool { traffic.allSatisfy { $0.running == 0 } }

    private func traffic(of site: SimulatedSite) -> BucketTraffic {
        traffic[site === mirror.a ? 0 : 1]
    }

    @discardableResult
    func perform<R: Sendable>(
        on site: SimulatedSite, in bucket: BucketName = BucketRun.buckets[0],
        _ work: @escaping @Sendable (GatewayClient) async throws -> R
    ) throws -> R {
        let client = traffic(of: site).client(bucket)
        return try mirror.perform { try await work(client) }
    }

    // MARK: Random runs

    func sendRequests() {
        // The second site must stay empty until it follows.
        for site in mirror.sites where site === mirror.a || site.state.role != .none {
            let traffic = traffic(of: site)
            if world.chance(site.state.role.servesClients ? 60 : 10) { traffic.sendRequests() }
            let client = traffic.client(BucketRun.buckets[0])
            if world.chance(1), world.chance(50) { traffic.launch { try await client.sweep() } }
            guard !site.state.role.servesClients, traffic.running < 4, world.chance(30) else {
                continue
            }
            if site.state.role == .standby, world.chance(3) {
                holdBackCopies(to: site, for: world.pick(1...4) * second)
            }
            let name = Self.names[world.pick(0...Self.names.count - 1)]
            traffic.launch { [world] in
                do { try await client.get(name) } catch {
                    world.coverage.count("failed gets on a standby")
                }
            }
        }
    }

    /// Lets either names or chunks get ahead of the others.
    func holdBackCopies(to site: SimulatedSite, for duration: Ticks) {
        if world.chance(50) {
            site.refusesNamesUntil = world.now + duration
        } else {
            site.refusesChunksUntil = world.now + duration
        }
    }

    /// Checks that the primary serves every name, takes changes, and is swept clean.
    func finish(on site: SimulatedSite) throws {
        guard let buckets = site.world.buckets else { return }
        checker.checkEquality()
        let sweeper = SimulatedGateway(buckets, sweepWait: .seconds(3))
        let bucket = BucketRun.buckets[0]
        // After `resolve -discard`, a bucket that had not reached the standby is gone.
        guard
            checker.hasOneHistory
                || StoredBucket(bucket, on: site).record(RecordKey.descriptor) != nil
        else { return }
        try repeating(on: site) {
            try self.perform(on: site) { try await $0.list() }
            for name in Self.names { try self.perform(on: site) { try await $0.get(name) } }
            try self.perform(on: site) { try await $0.put(Self.names[0]) }
            try self.mirror.run(for: second)
            try self.mirror.perform { try await GatewayClient(sweeper, bucket).sweep() }
        }
        // A takeover can leave chunks without their marker, which no sweep then takes for the bucket's.
        if checker.hasOneHistory { buckets.checker.checkSwept(bucket) }
        checker.endHistory()
        checker.checkData(on: site, except: [], invariant: 13)
        mirror.count("mirrored buckets checked to the end")
        try mirror.run(for: millisecond)
    }

    // MARK: The ends of commands

    func endTakeover(on site: SimulatedSite) throws {
        // The other names stay as the old primary has left them, so that they come back unopposed.
        traffic(of: site).names = Array(Self.names.prefix(4))
        if site.plant != .takeoverSkipsCheck {
            try check(site, droppingUploadsBefore: site.plant == .takeoverKeepsUploads ? nil : .max)
        }
        checker.checkData(on: site, except: lost, invariant: 11)
        checker.checkUploads(on: site)
    }

    func endResolution(on site: SimulatedSite, promotedAt: UInt64?) throws {
        try check(site, droppingUploadsBefore: promotedAt)
        checker.checkData(on: site, except: lost, invariant: 11)
        if !lost.isEmpty { try check(site, removesLost: true) }
    }

    func endRefill(on site: SimulatedSite) throws {
        try check(site)
        checker.checkData(on: site, except: [], invariant: 10)
    }

    private func check(
        _ site: SimulatedSite, droppingUploadsBefore time: UInt64? = nil, removesLost: Bool = false
    ) throws {
        try repeating(on: site) { [self] in
            lost = []
            for name in BucketRun.buckets {
                try perform(on: site, in: name) { [self] client in
                    let repair = BucketRepair(client.bucket, isDryRun: false) {
                        [self] object, outcome in
                        mirror.count("names \(outcome) after a command")
                        if outcome.isLost { lost.insert(.init(bucket: name, name: object ?? [])) }
                    }
                    do {
                        if let time { _ = try await repair.dropUploads(begunBefore: time) }
                        _ = try await repair.check(removesLost: removesLost)
                    } catch let error as BucketError
                        where [.noBucket, .failed, .notCurrent].contains(error.kind)
                    {
                        // The bucket is gone, or its descriptor has not arrived, so it serves no name.
                        let stored = StoredBucket(name, on: site)
                        guard stored.record(RecordKey.descriptor) == nil else { throw error }
                        lost.formUnion(Self.names.map { .init(bucket: name, name: $0) })
                    }
                }
            }
        }
    }

    /// Repeats what a fault or a job has interrupted, as an operator would.
    private func repeating(on site: SimulatedSite, _ work: () throws -> Void) throws {
        for _ in 0..<8 {
            do { return try work() } catch is BucketError { try mirror.run(for: 5 * second) }
        }
        try work()
    }
}
