import Allocation
import Erasure
import Log
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Shards
@testable import Replication

/// One life of a volume server: the real ``ReplicaHost`` over real volumes.
///
/// After its death its tasks run to their end, but reach neither the disk nor the network.
final class Server: ReplicaEnvironment, @unchecked Sendable {
    // Only the world's thread uses it.
    private static let inline = WorkerPool(name: "inline", count: 0)

    unowned let machine: Machine
    unowned let world: World
    var isAlive = true
    var frozenUntil: Ticks = 0
    var slowUntil: Ticks = 0
    /// No disk operation that begins before this time ends before it.
    var hungUntil: Ticks = 0
    var volumes: [VolumeID: Volume] = [:]
    var absences: [VolumeID: Absence] = [:]
    /// The volumes that have failed to open because of damage, including those deleted since.
    private(set) var damagedVolumes: Set<VolumeID> = []
    /// What allowed the deletion that a directive is about to make.
    var permits: [VolumeID: Permit] = [:]
    /// What the oracle last read of each volume.
    var readings: [VolumeID: Reading] = [:]
    /// The volumes whose last reconciliation was part of a merge.
    var merging: Set<VolumeID> = []
    private var isStopping = false
    let space = SpaceGate()
    var hasReadOnlyDisk = false
    var connection: Connection?
    private lazy var reporter = Reporter(of: self)
    var isHeartbeatDue = false
    private var isHeartbeatScheduled = false
    private var lastHeartbeat: Ticks = 0
    private var replicaHost: ReplicaHost?
    /// `nil` in a world without erasure coding.
    private(set) var shards: ShardHost?
    private(set) var seaweedFS: UnconvertedHost?
    /// Whether a shard has been deleted since the server last looked at its files.
    var hasUnnoticedLoss = false
    private(set) lazy var outage = DiskOutage(of: self)

    init(_ machine: Machine) {
        self.machine = machine
        world = machine.world
    }

    var name: String { machine.address.host }
    var openVolumes: [Volume] { volumes.values.sorted { $0.id < $1.id } }
    /// Whether a failed sync may have dropped changes that were acknowledged, which no retry undoes.
    var asksForRestart: Bool {
        volumes.values.contains { volume in
            volume.state.withLock { $0.hasLostSync && $0.failedAppend?.isPending != true }
        }
    }

    var host: ReplicaHost {
        if let replicaHost { return replicaHost }
        let host = ReplicaHost(
            self, masters: .unknown, rememberedVersions: world.rememberedVersions)
        host.follow(masterCount: world.masterCount)
        if isAlive { replicaHost = host }
        return host
    }

    private var logger: Logger {
        World.isTelling ? Logger(level: .notice) { [name] in print("    \(name): \($0)") } : .silent
    }

    var engine: VolumeEnvironment { engine(on: machine.disk) }

    func engine(on disk: SimulatedDisk) -> VolumeEnvironment {
        var engine = VolumeEnvironment(
            disk: disk, sync: world.syncMode, committers: Server.inline,
            maintainers: Server.inline,
            logger: logger,
            compactionBytesPerSecond: 0,
            preallocation: Preallocation.Policy(bytes: 1 << 10, groupsBefore: 8),
            space: disk === machine.disk ? space : SpaceGate(),
            onChange: { [weak self] in self?.statusChanged() },
            now: { [machine] in
                machine.world.merges.noteReading(on: machine)
                return machine.wallClock
            })
        guard let shards else { return engine }
        engine.rebaseRules = world.plantedRules
        engine.bases = { [machine] name, encoding in
            machine.world.planted(shards.base(encoding, of: name.id), of: name.id, on: machine)
        }
        return engine
    }

    private func openShards() {
        shards = ShardHost(
            ShardNetwork(server: self),
            geometry: machine.sizes.isEmpty
                ? ShardGeometry(pageSize: 128, blockLimit: 256) : ShardGeometry(),
            objectWriter: TierWriter(partBytes: 256, lanes: 1),
            scrubPeriod: world.scrubsAmongFaults == nil ? 0 : World.scrubPeriod, logger: logger)
        for (number, directory) in machine.directories.enumerated() {
            shards?.open(
                ShardDirectory(
                    number: number, path: directory.path, diskType: directory.diskType,
                    disk: machine.disk))
        }
        seaweedFS = UnconvertedHost(ShardNetwork(server: self), logger: logger)
        seaweedFS?.open(
            machine.directories.enumerated().map {
                UnconvertedDirectory(number: $0, path: $1.path, disk: machine.disk)
            })
        guard world.isFaulty, world.chance(25) else { return }
        for (operation, permit) in machine.shardOperations { handle(operation, permit) { _ in } }
    }

    func start() {
        if world.site != nil {
            host.resume(machine.storedSite)
            host.site.noteStored(machine.storedSite)
        }
        if world.hasErasure { openShards() }
        for directory in machine.directories {
            for name in (try? machine.disk.list(directory.path)) ?? [] {
                if name.hasSuffix(VolumePaths.incomingSuffix) {
                    try? machine.disk.remove("\(directory.path)/\(name)")
                }
                guard name.hasSuffix(".dat"),
                    let id = VolumeName(baseName: String(name.dropLast(4)))?.id
                else { continue }
                absences[id] = .opening
                let delay = world.pick(0...(world.chance(10) ? 2000 : 20)) * millisecond
                after(delay) { self.open(id) }
            }
        }
        tick()
        world.scrubRepeatedly(on: self)
    }

    private func open(_ id: VolumeID) {
        if world.plant == .singleMark { try? machine.disk.remove(machine.paths(id).held) }
        do throws(NeedleError) {
            let paths = machine.paths(id)
            serve(
                try Volume.open(
                    paths: paths, environment: engine, diskID: 0,
                    diskType: machine.directory(of: id).diskType
                ).0)
        } catch {
            world.tell("\(name) cannot open volume \(id): \(error)")
            absences[id] = .failed
            let isDamage = OpeningDamage.explains(error, machine.paths(id), on: machine.disk)
            if isDamage, !outage.isFailing { damagedVolumes.insert(id) }
            return statusChanged()
        }
        world.checkRebuild(of: id, on: self)
        world.plantAtOpening(id, on: self)
        guard world.isFaulty, world.chance(25) else { return }
        // What was meant for an earlier life arrives now.
        var delay = 0
        for (directive, permit) in machine.directives where directive.volume == id {
            delay += world.pick(1...6) * millisecond
            after(delay) { self.perform(directive, permit) { _ in } }
        }
    }

    func serve(_ volume: Volume) {
        volumes[volume.id] = volume
        absences[volume.id] = nil
        readings[volume.id] = nil
        world.losses.noteFault(of: volume.id, on: machine)
        if world.oracle.volumes[volume.id]?.rolledBack.contains(machine.directory) == true {
            world.noteLackingKeys(of: volume.id, on: machine)
        }
        world.merges.noteOpening(of: volume, on: self)
        world.touch(volume.id)
        statusChanged()
    }

    /// Takes leave of the leader, and goes on serving until the process ends.
    func announceStop() {
        isStopping = true
        host.stopWaiting()
        connection?.announceStop(reporter.makeReport())
        connection = nil
    }

    func end(closesConnections: Bool) {
        world.tell("\(name) ends")
        outage.end()
        isAlive = false
        machine.endedAt = world.now
        closeIndexes()
        volumes = [:]
        replicaHost = nil
        shards = nil
        seaweedFS = nil
        if closesConnections, let connection,
            world.isOpen(from: machine.number, to: connection.leader.node)
        {
            connection.hangUp()
        }
        connection = nil
        world.oracle.endChanges(of: self)
    }

    func closeIndexes() {
        world.buckets?.noteEnd(of: self)
        for volume in volumes.values {
            volume.compactor.prepared.withLock { $0?.target.index.close() }
            volume.release()
        }
    }

    /// Runs `action` once the process is not frozen; `orElse` if it has died by then.
    func after(_ delay: Ticks, orElse: Action? = nil, _ action: @escaping Action) {
        world.timeline.after(delay) { [self] in
            guard isAlive else { return orElse?() ?? () }
            guard frozenUntil > world.now else { return action() }
            after(min(frozenUntil - world.now, second), orElse: orElse, action)
        }
    }

    /// How long the next disk operation takes.
    var diskTime: Ticks {
        let time =
            world.now < slowUntil ? world.pick(1...2500) * millisecond : world.pick(50...1500)
        return time + max(0, hungUntil - world.now)
    }

    /// What the replica of a volume says of itself.
    func status(_ id: VolumeID) -> ReplicaStatus? {
        volumes[id].flatMap(host.replica).map(host.status)
    }

    // MARK: Heartbeats

    /// Does what ``DirectoryWatch`` does for a store, except that a restart reopens the volumes.
    private func followDisk() {
        switch outage.tick() {
        case nil: break
        case .failed:
            world.tell("\(name) takes its disk out of service")
            world.coverage.count("failed disks")
            for volume in volumes.values { volume.withdraw() }
            closeIndexes()
            volumes = [:]
            for number in machine.directories.indices { shards?.close(directory: number) }
            statusChanged()
        case .recovered:
            machine.crash()
            machine.start()
        }
    }

    private func tick() {
        followDisk()
        guard isAlive else { return }
        if !outage.isFailing, !hasReadOnlyDisk {
            for volume in openVolumes { FailedAppend.tick(volume) }
        }
        for volume in openVolumes where isOver(volume, by: 6) && absences[volume.id] == nil {
            world.tell("\(name) deletes expired volume \(volume.id)")
            world.coverage.count("expired replicas")
            try? remove(volume.id, isForced: false)
            absences[volume.id] = .expired
        }
        if world.chance(10) { for volume in openVolumes { volume.checkpointIfStale() } }
        if world.chance(20) { for volume in openVolumes { host.claim(volume) } }
        shards?.refreshLocations()
        for check in openVolumes.compactMap(TierCheck.init) where check.tick(.init(now: now)) {
            check.run()
        }
        for number in machine.directories.indices { shards?.tick(directory: number) }
        hasUnnoticedLoss = false
        if isHeartbeatDue || connection?.isUsable != true || world.now >= lastHeartbeat + 5 * second
        {
            statusChanged()
        }
        after(second) { self.tick() }
    }

    func isOver(_ volume: Volume, by seconds: UInt64 = 0) -> Bool {
        guard world.oracle.volumes[volume.id]?.ttl != 0, case let info = volume.info else {
            return false
        }
        return !info.ttl.isNone && info.size > 8 && info.modifiedAtSecond > 0
            && wallClock / 1_000_000_000 > UInt64(info.modifiedAtSecond) + info.ttl.seconds
                + seconds
    }

    var shardTable: ShardTable {
        var table = shards?.shards ?? ShardTable()
        for shard in seaweedFS?.frozenShards ?? [] { table[shard.id] = shard }
        if world.plant != nil { for shard in table.all { table[shard.id] = world.planted(shard) } }
        return table
    }

    func statusChanged() {
        guard isAlive, !isHeartbeatScheduled else { return }
        isHeartbeatScheduled = true
        after(world.pick(100...1500)) { self.sendHeartbeat() }
    }

    private func sendHeartbeat() {
        isHeartbeatScheduled = false
        isHeartbeatDue = true
        guard !isStopping else { return }
        if connection?.isUsable != true {
            guard let leader = world.leader,
                world.canCall(from: machine.number, to: leader.node, .rpc)
            else { return }
            connection = Connection(leader, machine)
        }
        guard let connection, world.isOpen(from: machine.number, to: connection.leader.node),
            !world.network.dropsCall(
                from: machine.number, to: connection.leader.node, .rpc, at: world.now)
        else { return }
        isHeartbeatDue = false
        let isDue = world.now >= lastHeartbeat + 5 * second
        if connection.send(reporter.makeReport(), isDue: isDue) { lastHeartbeat = world.now }
    }

    func follow(_ response: Connection.Response) {
        obey(response.site, isInDoubt: response.isSiteInDoubt)
        let authority = response.authority
        host.follow(authority == 0 ? .withoutCatalog : .catalog(authority: authority))
        host.follow(serverCount: response.serverCount)
        reporter.closedDirectories = response.drainedDirectories
        statusChanged()
    }

    private func obey(_ site: SiteState, isInDoubt: Bool) {
        let isNew = site.isNewer(than: host.site.obeyed)
        host.obey(site, isInDoubt: isInDoubt)
        guard isNew else { return }
        after(diskTime) { [self] in
            machine.storedSite = host.site.obeyed
            host.site.noteStored(machine.storedSite)
        }
    }

    // MARK: ReplicaEnvironment

    func volume(_ id: VolumeID) -> Volume? { volumes[id] }

    func directoryID(of volume: Volume) -> String { machine.directory(of: volume.id).name }

    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void) {
        guard isAlive else { return }
        guard world.buckets == nil || world.answersPing(of: machine.number, world.machine(at: peer))
        else { return after(100 * millisecond) { completion("it answers no ping") } }
        world.request(
            from: machine.number, to: world.machine(at: peer), mayRepeat: false,
            { [machine] (server, reply: @escaping Completion<Bool>) in
                reply(.success(server.machine.hasWrongKey == machine.hasWrongKey))
            }
        ) { [self] result in
            after(0) { completion((try? result.get()) == true ? nil : "refused") }
        }
    }

    func probe(
        _ peer: String, in id: VolumeID, key: NeedleKey, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        guard isAlive else { return }
        guard world.buckets?.plant != .noBarrier else { return completion(.success(())) }
        askMember(peer, of: id, completion) { member, reply in
            guard let volume = member.volumes[id] else {
                return reply(.success(.failure(.wrongEpoch(id))))
            }
            member.host.receive(key, stamp, in: volume) { done in
                done(.success(ChangeReceipt()))
            } _: { result in
                reply(.success(Server.memberReply(for: result, in: id)))
            }
        }
    }

    func requestLease(
        on id: VolumeID, from peer: String, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) { LeaseCall(from: self, completion).ask(world.machine(at: peer), about: id) }

    func requestLease(
        fromLeader request: LeaseRequest, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) { LeaseCall(from: self, completion).askLeader(request) }

    func beginMove(of volume: Volume, to directory: DirectoryID) throws -> VolumeMove {
        guard let slot = machine.directories.firstIndex(where: { $0.id == directory }),
            case let room = machine.room(in: slot), room.isOpen,
            room.usableBytes >= volume.ownDataBytes
        else { throw NeedleError.diskFull("no room for volume \(volume.id)") }
        let paths = VolumePaths(
            directory: machine.directories[slot].path, indexDirectory: machine.indexes,
            name: volume.paths.name)
        let owner = VolumeMove.Owner(didSwitch: { [self, id = volume.id] result in
            world.coverage.count("moves between disks")
            volumes[id] = try? result.get()
            readings[id] = nil
            if let moved = volumes[id] {
                world.merges.noteOpening(of: moved, on: self)
            } else {
                absences[id] = .failed
            }
            world.touch(id)
            statusChanged()
        })
        return try VolumeMove(
            volume, from: machine.directory(of: volume.id).id,
            to: VolumeMove.Target(
                id: directory, paths: paths, environment: engine,
                diskType: machine.directories[slot].diskType), owner: owner)
    }

    func delete(_ id: VolumeID) throws {
        world.checkDeletion(of: id, on: self, permits[id])
        try remove(id, isForced: permits[id]?.isForced == true)
    }

    func remove(_ id: VolumeID, isForced: Bool) throws(NeedleError) {
        world.losses.checkRemoval(of: id, on: self, isForced: isForced)
        let volume = volumes.removeValue(forKey: id)
        volume?.discardCompaction()
        volume?.close()
        absences[id] = .failed
        defer {
            world.touch(id)
            statusChanged()
        }
        try machine.paths(id).removeFiles(machine.disk)
        absences[id] = nil
    }

    func hints(of id: VolumeID) -> Int { 0 }

    func dropHints(of id: VolumeID) {}

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        try await world.timeline.suspend(isCancellable: false) {
            (respond: @escaping Completion<R>) in
            let delay =
                diskTime + (isLong && world.chance(10) ? world.pick(1...800) * millisecond : 0)
            after(delay, orElse: { respond(.failure(StepError(.cancelled, "killed"))) }) { [self] in
                let rebase = RebaseCheck(id, on: self)
                respond(Result { try work() }.mapError { StepError($0) })
                rebase?.finish()
                for volume in volumes.values where readings[volume.id]?.isCurrent(volume) != true {
                    world.touch(volume.id)
                }
            }
        }
    }

    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {
        after(delay.ticks, orElse: work, work)
    }

    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    {
        guard isAlive else { throw StepError(.cancelled, "killed") }
        let peer = world.machine(at: address.http)
        let reply = try await world.timeline.suspend(timeout: 30 * second) {
            (respond: @escaping Completion<PeerReadReply>) in
            world.request(
                from: machine.number, to: peer, port: .rpc,
                { [world] server, reply in
                    let host = server.host
                    let read = world.planted(read, at: server)
                    world.timeline.spawn {
                        do throws(StepError) {
                            reply(.success(try await host.read(read)))
                        } catch {
                            reply(.failure(error))
                        }
                    }
                }
            ) { [self] result in
                after(0, orElse: { respond(result) }) { respond(result) }
            }
        }
        return world.planted(reply)
    }

    var now: Duration { .microseconds(world.now) }
    var wallClock: UInt64 { machine.wallClock }

    func random() -> UInt64 { world.generator.next() }
}
