import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster

/// What one heartbeat says.
struct Report: Equatable {
    struct Entry: Equatable {
        var info: VolumeInfo
        var status: ReplicaStatus
        var isHeld: Bool
        var directory: DirectoryID
    }

    var replicas: [VolumeID: Entry] = [:]
    var absences: [VolumeID: Absence] = [:]
    var shards = ShardTable()
    /// A bit for each shard in SeaweedFS's format.
    var unconvertedShards: [VolumeID: UInt32] = [:]
    var isFull = false
    var hasFailedDisk = false
    var rooms: [DirectoryRoom] = []
    var peerFailures: [String: String] = [:]
}

/// The stream of heartbeats from one server to one leader.
final class Connection: @unchecked Sendable {
    // Only the world's thread uses it.
    let leader: Leader
    unowned let machine: Machine
    let key: ServerKey
    private let directories: [Machine.Directory]
    private(set) var facts: ConnectedServer
    var report = Report() {
        didSet {
            guard report.shards != oldValue.shards else { return }
            let all = report.shards.all
            shards = Dictionary(grouping: all) { $0.id.volume }
            shardBytes = all.reduce(0) { $0 + $1.size }
        }
    }
    /// The reported shards and their total size, which the scheduler asks for all the time.
    private(set) var shards: [VolumeID: [ShardStatus]] = [:]
    private(set) var shardBytes: UInt64 = 0
    var lists: HeartbeatLists
    /// Replicas that appeared after the first heartbeat.
    var new: Set<VolumeID> = []
    var lastHeard: Ticks?
    var isClosed = false
    /// No later message arrives before this time.
    var lastDelivery: Ticks = 0

    init(_ leader: Leader, _ machine: Machine, key: ServerKey) {
        self.leader = leader
        self.machine = machine
        self.key = key
        lists = HeartbeatLists(seed: machine.world.seed &* 1000 &+ UInt64(key))
        directories = machine.directories
        facts = Connection.facts(machine, key, directories, isSilent: false, Report())
    }

    var isUsable: Bool { !isClosed && !leader.hasEnded }

    func setSilent(_ isSilent: Bool) {
        facts = Connection.facts(machine, key, directories, isSilent: isSilent, report)
    }

    private static func facts(
        _ machine: Machine, _ key: ServerKey, _ directories: [Machine.Directory], isSilent: Bool,
        _ report: Report
    ) -> ConnectedServer {
        ConnectedServer(
            key: key, id: directories[0].name, address: machine.address, location: machine.location,
            host: machine.world.plant == .host ? "" : machine.hostID,
            directories: report.hasFailedDisk ? [] : directories.map { ($0.name, $0.path) },
            diskTypes: machine.diskTypes,
            level: machine.world.plant == .ownDisks ? .shards : .current,
            isSilent: isSilent, peerFailures: report.peerFailures, hasObjectStore: true)
    }

    /// Messages may be late, but keep their order.
    func deliver(_ action: @escaping Action) {
        let world = machine.world
        let delay = world.latency(from: machine.number, to: leader.node) ?? 200 * millisecond
        lastDelivery = max(lastDelivery, world.now + delay)
        world.timeline.after(lastDelivery - world.now, action)
    }
}

/// One term of a master: the real scheduler and executor over what heartbeats have said.
///
/// Once it is deposed its commits have no effect, but it sends directives until it notices.
final class Leader: ClusterEnvironment, ClusterMap, @unchecked Sendable {
    // Only the world's thread uses it.
    unowned let world: World
    let node: Int
    let term: Int
    var scheduler: Scheduler
    var catalog: Catalog { didSet { world.rules?.plantStaleRule(in: &catalog) } }
    var legacyMembership: LegacyMembership
    var lockHolder: String?
    private(set) lazy var siteMemory = SiteMemory(term: world.generator.next())
    /// What a script has added to the scheduler's clock, to reach a long timeout.
    var skippedTime = Duration.zero
    /// How far a script has set the wall clock ahead, which the master does not trust.
    var clockJump: UInt64 = 0
    private(set) var hasEnded = false
    /// By address.
    private(set) var connections: [Connection] = []
    /// When it last asked for each volume's members to be read.
    private var verifications: [VolumeID: Ticks] = [:]
    /// When it last asked for each shard to be read.
    private(set) var shardVerifications: [ShardID: Ticks] = [:]
    let began: Ticks
    private var stateVersion: UInt64 = 0
    private var waiters: [Completion<Void>] = []
    private var task: Task<Void, Never>?

    init(_ world: World, term: Int) {
        self.world = world
        self.term = term
        node = Network.firstMaster + term % 3
        began = world.now
        scheduler = Scheduler(world.settings)
        catalog = world.register.catalog
        legacyMembership = world.register.legacyMembership
        task = world.timeline.spawn { await Executor(self).run() }
        tick()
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

    // MARK: Heartbeats

    private func tick() {
        guard !hasEnded else { return }
        for connection in connections {
            let silence = world.now - (connection.lastHeard ?? 0)
            if silence > 25 * second {
                disconnect(connection)
            } else if silence > 15 * second, !connection.facts.isSilent {
                connection.setSilent(true)
                markDirty(connection)
            }
        }
        world.timeline.after(second) { self.tick() }
    }

    /// Returns whether the connection is open.
    func receive(_ message: Heartbeat, over connection: Connection) -> Bool {
        guard connection.isUsable else { return false }
        let report = connection.report.applying(message)
        if !world.isInSync(report, after: message) {
            connection.lists.told = nil
            connection.machine.server?.statusChanged()
        }
        let before = connection.report
        let isFirst = connection.lastHeard == nil
        if isFirst {
            let earlier = connections.first { $0.machine === connection.machine }
            if let earlier, earlier.key > connection.key { return false }
            earlier.map(disconnect)
            connections.append(connection)
            connections.sort { $0.machine.number < $1.machine.number }
        }
        connection.report = report
        connection.lastHeard = world.now
        if before.hasFailedDisk != report.hasFailedDisk {
            connection.setSilent(false)
            markDirty(world.oracle.ids)
        }
        if isFirst || connection.facts.isSilent || before.peerFailures != report.peerFailures {
            connection.setSilent(false)
            markDirty(connection)
            return true
        }
        let changed = world.oracle.ids.filter {
            before.replicas[$0] != report.replicas[$0] || before.absences[$0] != report.absences[$0]
                || before.unconvertedShards[$0] != report.unconvertedShards[$0]
        }
        for id in changed where before.replicas[id] == nil && before.absences[id] == nil {
            connection.new.insert(id)
        }
        let shards = report.shards.changes(since: before.shards)
        let shardVolumes = Set((shards.changed.map(\.id) + shards.removed).map(\.volume))
        guard !changed.isEmpty || !shardVolumes.isEmpty else { return true }
        markDirty(shardVolumes.union(changed).sorted())
        notifyStateChanged()
        return true
    }

    func disconnect(_ connection: Connection) {
        guard connection.isUsable else { return }
        connection.isClosed = true
        connections.removeAll { $0 === connection }
        markDirty(connection)
    }

    private func markDirty(_ connection: Connection) {
        let report = connection.report
        markDirty(
            Set(report.replicas.keys).union(report.absences.keys).union(
                report.unconvertedShards.keys
            )
            .union(connection.shards.keys).sorted())
        notifyStateChanged()
    }

    private func markDirty(_ ids: [VolumeID]) {
        let isDeferring = scheduler.isAwaitingSweep
        scheduler.markDirty(
            ids.filter { !isDeferring || ReplicaSet($0, in: self)?.isUndisturbed != true })
    }

    // MARK: ClusterMap

    var acceptedVolumeID: VolumeID { 1000 }
    var volumeSizeLimit: UInt64 { world.settings.encodeAfter == nil ? 4096 : 1024 }
    var connectedServers: [ConnectedServer] { connections.map(\.facts).sorted { $0.key < $1.key } }

    private func connection(_ key: ServerKey) -> Connection? { connections.first { $0.key == key } }

    func server(_ key: ServerKey) -> ConnectedServer? { connection(key)?.facts }

    func server(holding directory: DirectoryID) -> ConnectedServer? {
        connections.first { $0.facts.directories.contains { $0.id == directory } }?.facts
    }

    func capacity(of server: ServerKey, diskType: String) -> Capacity {
        var capacity = Capacity()
        guard let connection = connection(server), connection.facts.diskTypes.contains(diskType)
        else { return capacity }
        let report = connection.report
        capacity.isClosed = isDrained(connection.facts)
        capacity.maxVolumes = 24
        capacity.freeVolumes = report.isFull || capacity.isClosed ? 0 : 24 - report.replicas.count
        capacity.usedBytes = report.replicas.values.reduce(0) {
            $0 + ($1.status.base == nil ? $1.info.size : $1.status.localSize)
        }
        capacity.usedBytes += connection.shardBytes
        capacity.freeBytes = report.isFull ? 0 : (1 << 24) - capacity.usedBytes
        if !connection.machine.sizes.isEmpty {
            capacity.freeBytes = report.rooms.reduce(0) { $0 + $1.freeBytes }
        }
        return capacity
    }

    func disks(of server: ServerKey, diskType: String) -> [DiskRoom] {
        guard let connection = connection(server) else { return [] }
        let report = connection.report
        return zip(connection.facts.directories, report.rooms).compactMap { directory, room in
            guard connection.machine.directories[Int(room.fileSystem)].diskType == diskType else {
                return nil
            }
            let replicas = report.replicas.values.filter { $0.directory == directory.id }
                .map { $0.status.base == nil ? $0.info.size : $0.status.localSize }
            let shards = connection.shards.values.joined().filter { $0.diskID == room.fileSystem }
                .map(\.size)
            return DiskRoom(
                directory.id, room,
                freeSlots: (connection.machine.slotLimits[diskType] ?? 24) - replicas.count,
                usedBytes: (replicas + shards).reduce(0, +))
        }
    }

    func replicas(of id: VolumeID) -> [ObservedReplica] {
        connections.compactMap { connection in
            guard let entry = connection.report.replicas[id], !connection.report.hasFailedDisk
            else { return nil }
            return ObservedReplica(
                server: connection.facts, directory: entry.directory,
                info: entry.info, status: entry.status, isNew: connection.new.contains(id),
                isHeld: entry.isHeld)
        }
    }

    func volumes(on server: ServerKey) -> [VolumeID] {
        connection(server)?.report.replicas.keys.sorted() ?? []
    }

    func absence(of id: VolumeID, on server: ServerKey) -> Absence? {
        connection(server)?.report.absences[id]
    }

    func shards(of id: VolumeID) -> [ObservedShard] {
        guard world.hasErasure else { return [] }
        var found: [ObservedShard] = []
        for connection in connections {
            guard let shards = connection.shards[id], !connection.report.hasFailedDisk else {
                continue
            }
            let server = connection.facts
            found += shards.map {
                ObservedShard(
                    server: server, directory: server.directories[Int($0.diskID)].id, status: $0)
            }
        }
        return found
    }

    func unconvertedHolders(of id: VolumeID) -> [UnconvertedHolder] {
        connections.compactMap { connection in
            connection.report.unconvertedShards[id].map {
                UnconvertedHolder(
                    server: connection.facts, numbers: $0, collection: "", diskType: "",
                    shardSize: 0)
            }
        }
    }

    func shardVolumes(on server: ServerKey) -> [VolumeID] {
        connection(server)?.shards.keys.sorted() ?? []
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
            _ = scheduler.takeRestrictionChanges()
            world.rules?.checkJobs(of: self)
        }
        return body(&scheduler, self, conditions)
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
                scheduler.markDirty([change.volume].compactMap(\.self))
                notifyStateChanged()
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
                from: node, to: machine,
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
        return try await world.timeline.suspend(timeout: 60 * second) {
            (respond: @escaping Completion<CallResult>) in
            world.request(
                from: node, to: machine, mayRepeat: false, { $0.handle(call, permit, $1) }, respond)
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
                    from: node, to: machine,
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
        var isForced = catalog[id]?.stage == .deleted || !catalog.isEnabled
        if case .remove(_, let rule, let isTool) = scheduler.running[id]?.request {
            isForced = isForced || rule == .force || isTool && catalog[id]?.members.count ?? 0 <= 1
        }
        // A replica that cannot be opened cannot be compared, so this command needs `-yes`.
        if case .discard = scheduler.running[id]?.request { isForced = true }
        return Permit(
            isForced: isForced, verifiedAt: verifications[id], authority: catalog.authority)
    }
}

extension CatalogChange {
    var volume: VolumeID? {
        switch self {
        case .put(let row): row.id
        case .drop(let id, _): id
        case .putDirectory, .dropDirectory, .replaceRule, .replaceSite: nil
        }
    }
}

extension ServerOperation {
    var volume: VolumeID {
        switch self {
        case .create(let info, _, _): info.id
        case .shards(let operation): operation.volume
        case .countUniqueFiles(let comparison): comparison.volume.id
        case .copy(let id, _, _, _), .delete(let id, _), .configure(let id, _), .resume(let id),
            .measureGarbage(let id), .compact(let id),
            .commitCompaction(let id), .discardCompaction(let id):
            id
        }
    }
}
