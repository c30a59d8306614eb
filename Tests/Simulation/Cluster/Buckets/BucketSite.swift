import Platform
import Allocation
import BucketMessages
import Locks
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Cluster
@testable import Master
@testable import Needles
@testable import Replication

/// What a simulated cluster does for gateways: the leader's answers, and a ``BucketHost`` on each server.
final class BucketSite: @unchecked Sendable {
    // Only the world's thread uses it.
    unowned let world: World
    let plant: BucketPlant?
    private(set) lazy var checker = BucketChecker(self)
    /// The checker of what clients are told, which the two sites of a mirror share.
    var clientChecker: BucketChecker { world.site?.mirror.world.buckets?.checker ?? checker }
    private(set) lazy var losses = BucketLosses(self)
    var replication: ReplicaPlacement
    /// Sends a few requests, when a job's step is under way.
    var sendRequests: () -> Void = {}
    /// Lets a script delay or alter what a coordinator sends to another member.
    var relay: ((BucketChange, _ send: @escaping MemberCall, @escaping MemberReply) -> Void)?
    /// The real placement, for a run in which requests must succeed; the others also place badly.
    var growth: SimulatedGrowth?
    /// Whether reads show a change that their server is still coordinating, as in release 0.7.
    var showsRunningChanges = false
    var collections: [VolumeID: String] = [:]
    private var hosts: [ObjectIdentifier: BucketHost] = [:]
    private var grownAt: Ticks = 0
    private var deleting: [BucketName: Int] = [:]
    /// The keys below belong to the ordinary clients.
    static let firstKey: NeedleKey = 100
    private var nextKey = firstKey

    typealias MemberReply = @Sendable (ChangeOutcome<Void>) -> Void
    typealias MemberCall = @Sendable (@escaping MemberReply) -> Void

    init(_ world: World, replication: UInt8, plant: BucketPlant? = nil) {
        self.world = world
        self.plant = plant
        self.replication = ReplicaPlacement(stored: replication)
        world.buckets = self
    }

    // MARK: Servers

    private func host(on server: Server) -> BucketHost {
        let host =
            hosts[ObjectIdentifier(server)]
            ?? BucketHost(server.host, server) {
                server.engine.trustedTime
            } spawn: { [timeline = world.timeline] in
                timeline.spawn($0)
            }
        hosts[ObjectIdentifier(server)] = host
        return host
    }

    private func prepare(_ id: VolumeID, on server: Server) {
        guard let volume = server.volumes[id] else { return }
        losses.inspect(volume, on: server)
        if plant == .unsettledRead || showsRunningChanges {
            server.host.replica(volume)?.state.withLock { state in
                for key in state.unsettled.runningKeys { state.unsettled.endCoordinating(key) }
            }
        }
    }

    /// Serves a read for a gateway in the server's own process.
    func answerAtOnce(_ request: HostRequest, on server: Server) -> HostReply? {
        guard server.isAlive else { return nil }
        prepare(request.volume, on: server)
        return host(on: server).answerAtOnce(world.site?.plant?.rewrite(request) ?? request)
    }

    func perform(_ request: HostRequest, on server: Server) async throws(BucketError) -> HostReply {
        guard server.isAlive else { throw BucketError(.unknown, "killed") }
        let host = host(on: server)
        let began = world.now
        let request = world.site?.plant?.rewrite(request) ?? request
        prepare(request.volume, on: server)
        return try await host.perform(request) { [self] change, volume in
            checker.noteSubmission(of: change, to: volume)
            if let site = world.site, change.content == nil, !volume.kind.holdsNames {
                site.mirror.gateways?.checker.checkDeletion(of: change.id, by: request, on: site)
            }
            let own = GatewayChange(
                change: change, site: self, server: server, volume: volume, began: began)
            let outcome = try? await world.timeline.suspend(
                timeout: 100 * second, isCancellable: false
            ) {
                (respond: @escaping Completion<ChangeOutcome<ChangeReceipt>>) in
                server.host.submit(own, to: volume) { admission in
                    admission.end()
                    respond(.success(.failure(.busy("compatibility mode"))))
                } completion: {
                    respond(.success($0))
                }
            }
            if case .success = outcome {
                losses.noteAcknowledged(change, in: volume, appliedAt: own.appliedAt.value)
            }
            return outcome ?? .failure(.busy("killed"))
        }
    }

    func noteEnd(of server: Server) {
        hosts.removeValue(forKey: ObjectIdentifier(server))?.indexes.close()
    }

    // MARK: The leader

    func perform(_ request: LeaderRequest, by leader: Leader) async throws(BucketError)
        -> LeaderReply
    {
        var directory: BucketDirectory {
            BucketDirectory(
                topology: leader.topology, isWarmingUp: leader.conditions.isWarmingUp,
                isFenced: world.site?.refusesReads(under: leader) ?? false)
        }
        guard let bucket = request.bucket else {
            return request.action == .list ? try directory.list() : directory.locate(request.volume)
        }
        if leader === world.leader, (try? directory.list()) != nil {
            losses.inspect(leader.catalog.buckets[bucket], of: bucket)
        }
        let data = LayoutKey(collection: bucket.dataCollection, replication: replication)
        if request.action == .create, try directory.needsCreation(bucket) {
            try await create(firstOf: directory.plans(forNames: bucket, beside: data), by: leader)
        }
        var reply = try directory.find(bucket, expected: request.volume)
        if [.assign, .delete].contains(request.action),
            let reason = leader.catalog.site.state.refusal()
        {
            throw BucketError(.standby, reason)
        }
        switch request.action {
        case .list, .report, .askGateways, .sample, .locate, .find, .create, .preview: break
        case .describe: return try directory.describe(bucket, names: request.volume)
        case .survey where world.site?.plant == .sweepsBeforeResolve:
            return try directory.describe(bucket, names: request.volume)
        case .survey:
            return try directory.survey(
                bucket, names: request.volume, leader.scheduler, leader.conditions)
        case .delete: try await delete(bucket, names: reply.volume, by: leader)
        case .assign:
            guard deleting[bucket] != leader.term else {
                throw BucketError(.unavailable, "it is being deleted")
            }
            let id =
                if let growth { try await growth.volume(in: data, by: leader) } else {
                    try await anyVolume(in: data, of: bucket, by: leader)
                }
            reply = directory.locate(id)
            if world.site != nil {
                guard case .keys(let keys) = world.propose(.reserveKeys(count: request.count))
                else {
                    throw BucketError(.unavailable, "no keys were reserved")
                }
                nextKey = keys.lowerBound
            }
            reply.key = exchange(&nextKey, with: nextKey + request.count)
            reply.cookie = UInt32(truncatingIfNeeded: world.generator.next())
        }
        return reply
    }

    /// Returns one of a bucket's few data volumes, whatever its size.
    private func anyVolume(in data: LayoutKey, of bucket: BucketName, by leader: Leader)
        async throws(BucketError) -> VolumeID
    {
        let all = leader.catalog.buckets[bucket].data.sorted()
        if world.site != nil, all.count < 3, world.chance(4), !isCreating(in: bucket, by: leader) {
            try await create(firstOf: plans(for: data, by: leader), by: leader)
        }
        if let id = world.pick(from: assignable(all, of: data, by: leader)) { return id }
        // A new volume takes files only after its heartbeat, for which a real leader waits too.
        let mayGrow = !world.isFaulty && world.now > grownAt + 3 * second
        if all.count < 3 || mayGrow, !isCreating(in: bucket, by: leader) {
            grownAt = world.now
            try await create(firstOf: plans(for: data, by: leader), by: leader)
        }
        throw BucketError(.unavailable, "no volume is writable")
    }

    /// Returns the volumes with all their replicas, or else those that the fallback allows.
    private func assignable(_ ids: [VolumeID], of layout: LayoutKey, by leader: Leader)
        -> [VolumeID]
    {
        let sets = ids.compactMap { ReplicaSet($0, in: leader.map) }
        let whole = sets.filter(\.isAssignable)
        guard whole.isEmpty, reducedPlacement(of: layout, by: leader) != nil else {
            return whole.map(\.id)
        }
        let reduced = sets.filter(\.isAssignableWithOneFewer)
        if !reduced.isEmpty { world.coverage.count("assigns with a replica fewer") }
        return reduced.map(\.id)
    }

    private func reducedPlacement(of layout: LayoutKey, by leader: Leader) -> ReplicaPlacement? {
        let reduced = ReducedPlacement(topology: leader.topology, layout: layout).placement
        if reduced != nil { checkReduction(of: layout, by: leader) }
        return reduced
    }

    /// Fails if the leader knows of no reason why a layout should go with one replica fewer.
    func checkReduction(of layout: LayoutKey, by leader: Leader) {
        let open = leader.topology.servers.values.filter { server in
            server.free("") > 0 && server.diskRooms("").contains(where: \.space.isOpen)
                && server.brokenLink == nil && server.creationFailure == nil
        }
        guard layout.replication.fits(on: open) else { return }
        world.fail(111, "\(layout) goes without a replica for which a server has room")
    }

    private func isCreating(in bucket: BucketName, by leader: Leader) -> Bool {
        (leader.scheduler.waiting + leader.scheduler.running.values).contains {
            $0.kind == .create && collections[$0.volume] == bucket.dataCollection
        }
    }

    private func plans(for layout: LayoutKey, by leader: Leader) -> [GrowthPlan] {
        let full = GrowthPlan(layout: layout, volumes: 1)
        guard let placement = reducedPlacement(of: layout, by: leader) else { return [full] }
        var reduced = full
        reduced.placement = placement
        return [full, reduced]
    }

    private func create(firstOf plans: [GrowthPlan], by leader: Leader) async throws(BucketError) {
        if let growth { return try await growth.create(firstOf: plans, by: leader) }
        for plan in plans
        where plan.layout.diskType.isEmpty && (world.oracle.ids.count < 20 || !world.isFaulty) {
            let layout = plan.layout
            guard
                let servers = world.chooseServers(
                    for: plan.placement, among: leader, areResponsive: true)
            else { continue }
            leader.withServers(servers) { $0.reserve("") }
            defer { leader.withServers(servers) { $0.release("") } }
            let id = world.site?.newVolumeID() ?? world.oracle.addVolume(ttl: .none)
            collections[id] = layout.collection
            let info = VolumeInfo(
                id: id, collection: layout.collection, replication: layout.replication)
            try await run(
                .create(info, on: servers.map(\.key), preallocate: 0, timeout: .seconds(5)), id,
                leader)
            world.oracle.volumes[id]?.isPublished = true
            return
        }
        throw BucketError(.unavailable, "too few servers are connected")
    }

    private func delete(_ bucket: BucketName, names: VolumeID, by leader: Leader)
        async throws(BucketError)
    {
        guard deleting[bucket] != leader.term, !isCreating(in: bucket, by: leader) else {
            throw BucketError(.unavailable, "the bucket is busy")
        }
        deleting[bucket] = leader.term
        defer { if deleting[bucket] == leader.term { deleting[bucket] = nil } }
        if leader === world.leader { clientChecker.noteDeletion(of: bucket) }
        for id in leader.catalog.buckets[bucket].data.sorted() + [names] {
            try await run(.delete, id, leader)
        }
    }

    private func run(_ request: JobRequest, _ id: VolumeID, _ leader: Leader)
        async throws(BucketError)
    {
        let job = try? await Executor(leader).perform(request, for: id, queueTimeout: .seconds(5))
        guard job?.state == .done else {
            throw BucketError(.unavailable, job?.error ?? "the job did not run")
        }
    }
}
