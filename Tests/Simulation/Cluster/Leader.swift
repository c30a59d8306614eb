import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master

/// One term of a master: the real topology, scheduler and executor.
///
/// Once it is deposed its commits have no effect, but it sends directives until it notices.
final class Leader: ClusterEnvironment, @unchecked Sendable {
    // Only the world's thread uses it.

    /// The largest volume id that counts as committed; the simulated Raft does not allocate ids.
    private static let acceptedVolumeID: VolumeID = 1000
    /// The time without a heartbeat after which a stream is closed.
    private static let reportTimeout = 25 * second

    unowned let world: World
    let node: Int
    let term: Int
    var scheduler: Scheduler
    private(set) var topology: Topology
    var lockHolder: String?
    private(set) lazy var siteMemory = SiteMemory(
        term: world.generator.next(), followsOutage: world.site?.followsOutage(self) ?? false)
    /// What a script has added to the scheduler's clock, to reach a long timeout.
    var skippedTime = Duration.zero
    /// How far a script has set the wall clock ahead, which the master does not trust.
    var clockJump: UInt64 = 0
    private(set) var hasEnded = false
    /// The streams whose servers the topology has, by address.
    private(set) var connections: [Connection] = []
    /// When it last asked for each volume's members to be read.
    private var verifications: [VolumeID: Ticks] = [:]
    /// When it last asked for each shard to be read.
    private(set) var shardVerifications: [ShardID: Ticks] = [:]
    let began: Ticks
    private var stateVersion: UInt64 = 0
    private var waiters: [Completion<Void>] = []
    private var task: Task<Void, Never>?

    init(_ world: World, term: Int, on master: Int? = nil) {
        self.world = world
        self.term = term
        node = master ?? Network.firstMaster + term % 3
        began = world.now
        scheduler = Scheduler(world.settings)
        topology = Topology(
            volumeSizeLimit: world.settings.encodeAfter == nil ? 4096 : 1024, acceptedVolumeID: 0)
        // The instant dates only the locations of an earlier term, and there is none.
        topology.reset(to: world.register, at: .now)
        topology.accept(Self.acceptedVolumeID)
        topology.replicationFlags = world.replicationFlags
        task = world.timeline.spawn { await Executor(self).run() }
        tick()
    }

    /// The topology, as the scheduler sees it.
    var map: some ClusterMap { topology }

    var catalog: Catalog {
        get { topology.catalog }
        set {
            topology.catalog = newValue
            world.rules?.plantStaleRule(in: &topology.catalog)
        }
    }

    var conditions: Conditions {
        let now = world.now
        var conditions = Conditions(
            now: .microseconds(now - began) + skippedTime,
            wallSeconds: UInt64((World.origin + now) / second) + clockJump)
        conditions.untrustedSeconds = clockJump
        conditions.isWarmingUp = now - began < 3 * second
        conditions.lockHolder = lockHolder
        conditions.stateVersion = stateVersion
        return conditions
    }

    func end() {
        guard !hasEnded else { return }
        hasEnded = true
        connections = []
        task?.cancel()
        task = nil
        notifyStateChanged()
    }

    // MARK: The topology

    /// Does the periodic work of a leader term, once a second.
    private func tick() {
        guard !hasEnded else { return }
        for connection in connections where world.now - connection.lastHeard > Self.reportTimeout {
            connection.close()
        }
        for key in topology.countSilentSecond() { _ = topology.noteSilence(of: key) }
        if world.buckets != nil { pingSuspects() }
        topology.advance(to: conditions.wallSeconds)
        topology.endReductions()
        publish()
        for connection in connections { connection.respondIfDue() }
        world.timeline.after(second) { self.tick() }
    }

    /// Does what ``SuspectedServers`` does.
    private func pingSuspects() {
        for server in topology.suspects(beside: scheduler.reconfigurations(conditions)) {
            let key = server.key
            let count = server.heartbeatCount
            guard !world.exchangesPings(node, world.machine(at: server.url)) else {
                if topology.noteAnsweredPing(of: key) != nil { publish(wakesJobs: true) }
                continue
            }
            world.timeline.after(SuspectedServers.pingTimeout.ticks) {
                self.noteMissedPing(of: key, after: count)
            }
        }
    }

    func place(_ plan: GrowthPlan) -> PlannedVolume? {
        topology.place(plan, count: 1, random: &world.generator).volumes.first
    }

    func endCreation(of volume: PlannedVolume, in layout: LayoutKey, by job: Job?) {
        topology.release(volume, of: layout)
        if let job { topology.noteCreation(of: volume, by: job) }
    }

    func beginReduction(of layout: LayoutKey) -> Bool {
        defer { publish() }
        return topology.beginReduction(of: layout)
    }

    func withServers(_ servers: [ConnectedServer], _ body: (inout ServerNode) -> Void) {
        for server in servers { topology.withServer(server.key, body) }
    }

    func noteMissedPing(of key: ServerKey, after heartbeatCount: UInt64) {
        guard !hasEnded, topology.noteMissedPing(of: key, after: heartbeatCount) != nil else {
            return
        }
        world.coverage.count("missed pings")
        publish(wakesJobs: true)
    }

    /// Asks the rivals of a new stream whether they are alive; returns whether it may go on.
    func admit(_ new: Connection, as server: ServerIdentity, on link: ServerLink) -> Bool {
        let links = topology.rivals(of: server, on: link.connection).map(\.link.connection)
        let rivals = connections.filter { $0.link.map { links.contains($0.connection) } == true }
        guard !rivals.contains(where: { $0.sender?.isAlive == true }) else { return false }
        for rival in rivals { rival.close() }
        connections.append(new)
        connections.sort { $0.machine.number < $1.machine.number }
        return true
    }

    /// Applies a heartbeat or a part of one, and returns the key of its server.
    func take(_ heartbeat: Heartbeat, from link: ServerLink) -> ServerKey? {
        do {
            try topology.take(heartbeat, from: link)
        } catch {
            world.fail(6, "the leader refuses a heartbeat: \(error)")
        }
        publish(wakesJobs: heartbeat.wakesJobs)
        return topology.serverKey(heartbeat.server.id)
    }

    /// Removes the server of a stream that has ended.
    func remove(_ connection: Connection) {
        connections.removeAll { $0 === connection }
        guard let link = connection.link else { return }
        _ = topology.disconnect(connection: link.connection)
        publish(wakesJobs: true)
    }

    func setDrained(_ drains: [DirectoryID]) {
        topology.setDrained(drains)
        publish(wakesJobs: true)
        for connection in connections { connection.respondIfDue() }
    }

    /// Updates the topology after a change that ``catalog`` already has.
    func noteCommitted(_ change: CatalogChange) {
        let before = change.volume.flatMap { topology.volumes[$0] }
        topology.noteCommitted([change])
        if world.plant == .staleEntry, let before {
            topology.volumes[before.id]?.lookup = before.lookup
        }
        publish(wakesJobs: true)
        guard case .replaceSite = change else { return }
        for connection in connections { connection.respondIfDue() }
    }

    /// Does what follows every change of a real master's state.
    private func publish(wakesJobs: Bool = false) {
        topology.isWarmingUp = conditions.isWarmingUp
        if world.plant == .unplannedWork { scheduler.plannedWork = [:] }
        while !topology.outdated.isEmpty { topology.updateOutdated() }
        // No simulated client subscribes to locations.
        _ = topology.changes.take()
        if scheduler.exchangeChanges(with: &topology) || wakesJobs { notifyStateChanged() }
    }

    // MARK: What servers have reported

    /// The streams whose servers have reported an open replica of a volume.
    func connections(with id: VolumeID) -> [Connection] {
        connections.filter { $0.key.map { topology.replicaServers[id]?.contains($0) } == true }
    }

    /// The streams of the servers that a lookup names.
    func lookup(_ id: VolumeID) -> [Connection] {
        topology.volumes[id]?.lookup.compactMap { key in connections.first { $0.key == key } } ?? []
    }

    func status(of id: VolumeID, on key: ServerKey) -> ReplicaStatus? {
        topology.servers[key]?.volumes[id]?.status
    }

    func shards(of id: VolumeID, on key: ServerKey) -> Set<ShardStatus> {
        Set(topology.shardIndex[id].filter { $0.server == key }.map(\.status))
    }

    // MARK: ClusterEnvironment

    func newEncoding(_ ratio: ShardRatio?) -> Encoding {
        let error = world.oracle.haveClocksStepped ? Oracle.clockError : 0
        let time = World.origin + world.now + world.pick(-error...error)
        return Encoding(
            id: world.generator.next() | 1, ratio: ratio, startedAt: UInt64(time) * 1000)
    }

    private func requireTerm() throws(StepError) {
        if hasEnded { throw StepError(.cancelled, "this master leads no more") }
    }

    func withState<R: Sendable>(
        _ body: (inout Scheduler, any ClusterMap, Conditions) -> R
    ) throws(StepError) -> R {
        try requireTerm()
        defer {
            publish()
            world.rules?.checkJobs(of: self)
        }
        return body(&scheduler, topology, conditions)
    }

    func waitForStateChange(after stateVersion: UInt64, within limit: Duration) async {
        guard stateVersion == self.stateVersion, !hasEnded else { return }
        try? await world.timeline.suspend(timeout: limit.ticks) { waiters.append($0) }
    }

    func notifyStateChanged() {
        stateVersion += 1
        for waiter in waiters { waiter(.success(())) }
        waiters = []
    }

    func confirmLeadership() async throws(StepError) {
        try? await world.timeline.suspend(timeout: world.commitTime) {
            (_: @escaping Completion<Void>) in
        }
        guard world.leader === self || world.buckets?.plant == .deposedLeader else {
            throw StepError(.cancelled, "this master leads no more")
        }
    }

    func commit(_ changes: [CatalogChange]) async -> [Result<CatalogOutcome, StepError>] {
        await changes.inParallel { change throws(StepError) in try await self.commit(change) }
    }

    func commit(_ change: CatalogChange) async throws(StepError) -> CatalogOutcome {
        try requireTerm()
        if let id = change.volume {
            // A job that copies begins with a commit.
            if let job = scheduler.running[id], job.begunAt == conditions.now {
                world.checkRoute(of: job, self)
            }
            world.disturbJob(of: id, on: nil)
        }
        return try await world.timeline.suspend { (respond: @escaping Completion<CatalogOutcome>) in
            world.timeline.after(world.commitTime) { [self] in
                guard let outcome = world.commit(change, by: self) else {
                    world.timeline.after(world.pick(1...3000) * millisecond) {
                        respond(.failure(StepError(.cancelled, "this master leads no more")))
                    }
                    return
                }
                noteCommitted(change)
                world.timeline.after(world.pick(0...500)) { respond(.success(outcome)) }
            }
        }
    }

    func perform(
        _ directive: Directive, on server: ConnectedServer, timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> DirectiveReply {
        try requireTerm()
        let machine = world.machine(at: server.url)
        let id = directive.volume
        if case .heal(_, readsAll: true) = directive.action { verifications[id] = world.now }
        if case .rebase(let rebase) = directive.action, let target = rebase.target {
            world.shards.checkVerified(target, of: id, by: self)
        }
        let permit = directive.action == .remove ? permit(id) : nil
        world.disturbJob(of: id, on: machine)
        let task = Box<Task<Void, Never>?>(nil)
        // A server may notice that the caller has gone.
        defer { if world.chance(50) { task.value?.cancel() } }
        return try await world.timeline.suspend(timeout: timeout.ticks) {
            (respond: @escaping Completion<DirectiveReply>) in
            world.request(
                from: node, to: machine, port: .rpc,
                { server, reply in
                    machine.directives = machine.directives.suffix(11) + [(directive, permit)]
                    task.value = server.perform(directive, permit, reply)
                }, respond)
        }
    }

    func call(
        _ call: ServerOperation, on server: ConnectedServer,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> CallResult {
        try requireTerm()
        if case .shards(let operation) = call {
            return try await perform(operation, on: world.machine(at: server.url))
        }
        let machine = world.machine(at: server.url)
        let permit = permit(call.volume)
        world.disturbJob(of: call.volume, on: machine)
        var timeout = 60 * second
        if world.buckets != nil, case .create(_, _, let limit) = call { timeout = limit.ticks }
        return try await world.timeline.suspend(timeout: timeout) {
            (respond: @escaping Completion<CallResult>) in
            world.request(
                from: node, to: machine, port: .rpc, mayRepeat: false,
                { $0.handle(call, permit, $1) }, respond)
        }
    }

    private func perform(_ operation: ShardOperation, on machine: Machine)
        async throws(StepError) -> CallResult
    {
        let id = operation.volume
        let step = scheduler.running[id]?.step
        var permit = permit(id)
        permit.isForced = permit.isForced || step == .erasure(.removeUnlisted)
        permit.verifiedAt = nil
        if case .erasure(.removeCopy(let shard, _, _)) = step {
            permit.verifiedAt = shardVerifications[shard] ?? .max
        }
        if case .verify(let shard) = operation { shardVerifications[shard] = world.now }
        world.disturbJob(of: id, on: machine)
        return try await world.timeline.suspend(timeout: 60 * second) {
            [permit] (respond: @escaping Completion<CallResult>) in
            world.send(operation) { [world, node] in
                world.request(
                    from: node, to: machine, port: .rpc,
                    { server, reply in
                        machine.shardOperations =
                            machine.shardOperations.suffix(5) + [(operation, permit)]
                        server.handle(operation, permit, reply)
                    }, respond)
            }
        }
    }

    func log(_ level: ClusterLogLevel, _ message: String) {
        world.tell("leader \(term): \(message)")
        if level == .bug, world.plant == nil { world.fail(2, message) }
    }

    /// What this leader has to show for deleting a replica of a volume now.
    private func permit(_ id: VolumeID) -> Permit {
        var isForced = catalog[id]?.stage == .deleted
        if case .remove(_, let rule, let isTool) = scheduler.running[id]?.request {
            isForced =
                isForced || rule == .force || (isTool && (catalog[id]?.members.count ?? 0) <= 1)
        }
        // A replica that cannot be opened cannot be compared, so this command needs `-yes`.
        if case .discard = scheduler.running[id]?.request { isForced = true }
        return Permit(
            isForced: isForced, verifiedAt: verifications[id], authority: catalog.authority)
    }
}

extension ServerOperation {
    var volume: VolumeID {
        switch self {
        case .create(let info, _, _): info.id
        case .shards(let operation): operation.volume
        case .countUniqueFiles(let comparison): comparison.volume.id
        case .copy(let id, _, _, _), .delete(let id, _), .configure(let id, _),
            .measureGarbage(let id), .compact(let id, _),
            .commitCompaction(let id), .discardCompaction(let id):
            id
        }
    }
}
