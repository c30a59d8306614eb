import Allocation
import Mirror
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Needles
@testable import Replication

/// One cluster of a mirror, and the faulty link over which the mirror reaches it.
final class SimulatedSite: SiteAccess, @unchecked Sendable {
    // Only the world's thread uses it.

    let name: String
    let world: World
    unowned let mirror: MirrorWorld
    /// The replication of the volumes that the mirror creates here.
    var replication: UInt8 = 0
    /// Until these times, the link drops all messages, holds them back, or drops and delays some.
    var cutUntil: Ticks = 0
    var stallUntil: Ticks = 0
    var noiseUntil: Ticks = 0
    /// Until these times, the site takes no copies of names, or of chunks.
    var refusesNamesUntil: Ticks = 0
    var refusesChunksUntil: Ticks = 0
    /// How long the next copy is under way.
    var nextCopyDelay: Ticks?
    /// The note in the masters' state.
    var note = SiteNote()
    /// When the whole site has last restarted; its first leader follows within a second.
    private var restartedAt: Ticks?
    /// The other site's generation, if that was a primary within reach at the last restart.
    private(set) var successorAtRestart: UInt64?
    private var isAsking = false
    /// When a check has last found the site with another role than fenced.
    var unfencedAt: Ticks = 0
    /// Whether the masters are admitted at the other site.
    var reachesPartner = true
    /// The keys that the mirror has ever stored in the volumes with chunks.
    var copiedChunks: [VolumeID: Set<NeedleKey>] = [:]
    private var services: [Int: (server: Server, intake: CopyIntake, feed: ReplicaFeed)] = [:]

    init(_ name: String, _ world: World, _ mirror: MirrorWorld) {
        self.name = name
        self.world = world
        self.mirror = mirror
        world.site = self
    }

    var plant: MirrorPlant? { mirror.plant }
    var state: SiteState { world.register.catalog.site.state }

    var status: MirrorStatus? {
        world.leader.map {
            $0.siteMemory.status(
                $0.catalog.site, note,
                .init(
                    $0.conditions,
                    wallNanoseconds: LeaderResources(site: self, leader: $0).wallClock))
        }
    }

    var liveVolumes: [VolumeID] {
        world.oracle.ids.filter { world.register.catalog[$0].map { $0.stage != .deleted } ?? false }
    }

    /// The live volumes that belong to no bucket.
    var fileVolumes: [VolumeID] { liveVolumes.filter { world.name(of: $0).collection.isEmpty } }

    /// Returns the servers whose replicas must have every acknowledged change.
    func currentServers(of id: VolumeID) -> [Server] {
        world.servers(with: id).filter {
            world.register.catalog[id]?.members.contains($0.machine.directory) == true
                && $0.status(id)?.isCurrent == true
        }
    }

    func holdsNames(_ id: VolumeID) -> Bool {
        CollectionKind(world.name(of: id).collection).holdsNames
    }

    func holdsChunks(_ id: VolumeID) -> Bool {
        CollectionKind(world.name(of: id).collection).bucketOfData != nil
    }

    func newVolumeID() -> VolumeID {
        let id = world.register.maxVolumeID + 1
        world.propose(.raiseMaxVolumeID(id))
        world.oracle.list(id)
        return id
    }

    func end() { services = [:] }

    // MARK: The role

    /// Restarts all masters and volume servers.
    func restart() {
        let other = mirror.partner(of: self)
        let isKnowable =
            other.state.role == .primary && other.world.leader != nil
            && note.valid(in: state).partner != nil
            && [self, other].allSatisfy { max($0.cutUntil, $0.noiseUntil) <= world.now }
        successorAtRestart = isKnowable ? other.state.generation : nil
        restartedAt = world.now
        world.elect(after: world.pick(100...900) * millisecond)
        for machine in world.machines {
            machine.crash()
            machine.start(after: world.pick(1...900) * millisecond)
        }
        mirror.count("restarts of a site")
    }

    func followsOutage(_ leader: Leader) -> Bool {
        plant != .restartIsAnElection && restartedAt.map { leader.began - $0 < second } == true
    }

    func isInDoubt(under leader: Leader) -> Bool {
        plant != .fenceServesReads
            && leader.siteMemory.standing.isInDoubt(leader.catalog.site, at: leader.conditions.now)
    }

    func refusesReads(under leader: Leader) -> Bool {
        leader.catalog.site.state.role == .fenced && isInDoubt(under: leader)
    }

    /// Repeats the leader's word to a fenced site's servers, as each real heartbeat does.
    func renewFence() {
        guard let leader = world.leader, case let state = leader.catalog.site.state,
            state.role == .fenced
        else { return }
        for server in world.machines.compactMap(\.server) {
            guard server.connection?.leader === leader, server.host.site.obeyed == state,
                world.isOpen(from: leader.node, to: server.machine.number)
            else { continue }
            server.host.obey(state, isInDoubt: isInDoubt(under: leader))
        }
    }

    /// Does what ``PartnerInquiry`` does.
    func askPartner() {
        guard !isAsking, reachesPartner, plant != .restartAsksNobody, let leader = world.leader,
            leader.siteMemory.standing.needsAnswer(leader.catalog.site, at: leader.conditions.now)
        else { return }
        isAsking = true
        _ = mirror.spawn { [self] in
            try? await keeper().review { _ throws(StepError) in
                guard travelTime() != nil else { throw StepError(.unreachable, "the link broke") }
                return try await mirror.partner(of: self).describe()
            }
            isAsking = false
        }
    }

    // MARK: Reads

    /// What a site that is not the primary promises about a read.
    enum ReadPromise {
        /// The read shows every change that was acknowledged before this time.
        case current(asOf: Ticks)
        /// The read fails, because all servers know that the other site has taken over.
        case refusal
    }

    var servesReads: Bool { world.machines.contains { $0.server?.host.servesReads == true } }

    /// The promise for a read that begins now; `nil` on a primary, and while the lag is unknown.
    var readPromise: ReadPromise? {
        switch state.role {
        case .none, .primary: return nil
        case .standby:
            guard mirror.gateways?.checker.hasOneHistory == true, !mirror.ledger.hasSplit
            else { return nil }
            return status?.lag.map { .current(asOf: world.now - $0.ticks) }
        case .fenced:
            guard !world.register.catalog.site.isPlanned else {
                return .current(asOf: world.now - Self.switchoverGrace)
            }
            let isKnown = world.machines.allSatisfy { $0.storedSite == state }
            return isKnown ? .refusal : nil
        }
    }

    /// For how long a site can serve reads after a switchover that it has not seen the end of.
    static let switchoverGrace = 30 * second

    /// Invariants 1 and 14: a read of a name keeps the promise under which it began.
    func checkRead(
        _ version: NameHistory.Version, in history: NameHistory, of bucket: BucketName,
        under promise: ReadPromise?
    ) {
        guard world.violation == nil else { return }
        switch promise {
        case nil: break
        case .refusal:
            if state.role == .fenced { mirror.fail(14, "the fenced site \(name) serves a name") }
        case .current(let time):
            // The simulated leader does not withhold a deleted bucket, which the lag does not cover.
            guard bucket == BucketRun.buckets[0], mirror.gateways?.checker.hasOneHistory == true,
                !mirror.ledger.hasSplit,
                let floor = history.changes.filter({
                    $0.outcome == .acknowledged && $0.ended < time
                })
                .map(\.began).max()
            else { return }
            mirror.count("checked reads of names on a standby")
            if !history.changes.contains(where: {
                $0.new == version && $0.mayHaveEffect && $0.ended >= floor
            }) {
                mirror.fail(
                    1, "site \(name) serves version \(version) as of \(time): \(history.changes)")
            }
        }
    }

    // MARK: The link

    private func travelTime() -> Ticks? {
        let isNoisy = world.now < noiseUntil
        if world.now < cutUntil || (isNoisy && world.chance(10)) { return nil }
        return max(0, stallUntil - world.now) + world.pick(
            5...(isNoisy && world.chance(10) ? 7000 : 60)) * millisecond
    }

    /// Runs `body` at the far end, even if its caller has given up by then.
    private func call<R: Sendable>(
        on server: PeerAddress? = nil, timeout: Ticks = 5 * second, delay: Ticks? = nil,
        _ body: @escaping @Sendable () async throws -> R
    ) async throws(StepError) -> R {
        try await world.timeline.suspend(timeout: timeout) { (respond: @escaping Completion<R>) in
            let lose = { @Sendable [self] in
                _ = world.timeline.after(world.pick(1...1500) * millisecond) {
                    respond(.failure(StepError(.unreachable, "the link broke")))
                }
            }
            let serve = { @Sendable [self] in
                _ = world.timeline.spawn { [self] in
                    let result: Result<R, StepError>
                    do { result = .success(try await body()) } catch {
                        result = .failure(StepError(error))
                    }
                    guard let time = travelTime() else { return lose() }
                    world.timeline.after(time) { respond(result) }
                }
            }
            guard let time = delay ?? travelTime() else { return lose() }
            world.timeline.after(time) { [self] in
                guard let server else { return serve() }
                guard let running = world.machine(at: server.http).server else { return lose() }
                running.after(0, orElse: lose, serve)
            }
        }
    }

    private func keeper() throws -> SiteKeeper {
        guard let leader = world.leader, !leader.hasEnded else {
            throw StepError(.unreachable, "no leader")
        }
        return SiteKeeper(leader, LeaderResources(site: self, leader: leader), leader.siteMemory)
    }

    private func service(_ address: PeerAddress) throws -> (
        server: Server, intake: CopyIntake, feed: ReplicaFeed
    ) {
        guard let server = world.machine(at: address.http).server else {
            throw StepError(.unreachable, "no server")
        }
        if let known = services[server.machine.number], known.server === server { return known }
        let intake = CopyIntake(server.host) { [unowned self] copy, volume in
            await SiteChange(.copy(plant?.rewrite(copy, at: server) ?? copy), self, server, volume)
                .submit()
        }
        let made = (
            server, intake, ReplicaFeed(server.host, intake) { [world] in Set(world.oracle.ids) }
        )
        services[server.machine.number] = made
        return made
    }

    // MARK: SiteAccess

    func describe(after cursor: ChangeCursor?, reporting report: MirrorReport?)
        async throws(StepError) -> SiteOverview
    {
        try await call { [self] in
            var report = report
            plant?.rewrite(&report, at: self)
            var overview = try await keeper().describe(after: cursor, taking: report)
            plant?.rewrite(&overview, at: self)
            return overview
        }
    }

    func change(_ request: SiteRequest) async throws(StepError) {
        try await call(timeout: 30 * second) { [self] in
            world.tell("site \(name) is asked to \(request.change)")
            if case .deleteVolume(let id) = request.change, request.expected == state {
                mirror.ledger.checkDeletion(of: id, on: self)
            }
            if case .promote(_, isPlanned: false) = request.change {
                mirror.gateways?.checker.willPromote(self)
            }
            try await keeper().perform(request)
        }
    }

    private func reception() throws -> Reception {
        guard let leader = world.leader, !leader.hasEnded else {
            throw StepError(.unreachable, "no leader")
        }
        return Reception(leader, defaultReplication: .init(stored: replication))
    }

    func forecastRoom(for volumes: [ArrivingVolume]) async throws(StepError) -> RoomForecast {
        try await call { [self] in try reception().forecast(volumes) }
    }

    func admit(_ request: ArrivalRequest) async throws(StepError) -> ArrivalReply {
        try await call { [self] in
            var request = request
            if plant == .holdIsIgnored { request.held = [] }
            var reply = try reception().admit(request)
            if plant == .admitsEveryVolume { reply.count = request.wanted.count }
            return reply
        }
    }

    func backdate(_ request: Backdating, on server: PeerAddress) async throws(StepError) {
        try await call(on: server) { [self] in
            guard plant != .ageIsLost else { return }
            let service = try service(server)
            try await service.intake.take(request)
            service.server.statusChanged()
        }
    }

    func listChanges(on server: PeerAddress, after cursor: ChangeCursor?) async throws(StepError)
        -> ServerChanges
    {
        try await call(on: server) { [self] in
            var changes = try service(server).feed.changes(after: cursor)
            for index in changes.replicas.entries.indices {
                plant?.rewrite(&changes.replicas.entries[index], at: self)
            }
            return changes
        }
    }

    func read(_ read: PeerRead, from server: PeerAddress) async throws(StepError) -> PeerReadReply {
        try await call(on: server, timeout: 300 * second) { [self] in
            let server = try service(server).server
            if case .states(let keys) = read.query, let volume = server.volumes[read.volume] {
                mirror.ledger.noteStates(of: keys, in: volume, on: server, of: name)
            }
            var reply = try await server.host.read(read)
            plant?.rewrite(&reply, to: read, at: server)
            return reply
        }
    }

    func copy(_ request: CopyRequest, to server: PeerAddress) async throws(StepError)
        -> [CopyRequest.Outcome]
    {
        do {
            return try await call(on: server, timeout: 300 * second, delay: nextCopyDelay.take()) {
                [self] in
                let service = try service(server)
                let id = request.volume
                if world.now
                    < (holdsNames(id)
                        ? refusesNamesUntil : holdsChunks(id) ? refusesChunksUntil : 0)
                {
                    throw StepError(.unreachable, "the link broke")
                }
                mirror.gateways?.checker.checkCopy(request, to: self)
                return try await service.intake.take(
                    plant?.rewrite(request, at: service.server) ?? request)
            }
        } catch {
            mirror.ledger.noteAbandoned(request)
            throw error
        }
    }
}

/// Stands in for a master's ids and its placement of volumes.
struct LeaderResources: SiteResources {
    let site: SimulatedSite
    let leader: Leader

    private var world: World { site.world }
    var wallClock: UInt64 {
        UInt64(World.origin + world.now + world.machines[0].clockOffset) * 1000
    }
    var usedIDs: UsedIDs {
        UsedIDs(volume: world.register.maxVolumeID, key: world.register.keyCeiling - 1)
    }

    var masters: [PeerAddress] { [PeerAddress(host: site.name, port: 9333)] }
    var defaultReplication: ReplicaPlacement { ReplicaPlacement(stored: site.replication) }
    var note: SiteNote { site.note }

    func changeNote(_ change: (SiteNote) -> SiteNote) async throws(StepError) {
        guard leader === world.leader else { throw StepError(.failed, "this master leads no more") }
        site.note = change(site.note)
    }

    func raise(to ids: UsedIDs) async throws(StepError) {
        guard leader === world.leader else { throw StepError(.failed, "this master leads no more") }
        if ids.volume > usedIDs.volume { world.propose(.raiseMaxVolumeID(ids.volume)) }
        if ids.key > usedIDs.key { world.propose(.raiseKeyCeiling(ids.key)) }
    }

    /// Skips so few that both sites sometimes create one id.
    func skipVolumeIDs() async throws(StepError) {
        try await raise(to: UsedIDs(volume: usedIDs.volume + VolumeID(world.pick(0...5))))
    }

    func createVolume(_ entry: CatalogEntry) async throws(StepError) {
        let collection = String(entry.collection.trimmingPrefix(MirrorPlant.disguise))
        let isRaised = CollectionKind(collection).holdsNames && site.replication == 1
        try await create(
            entry.volume, in: collection, ttl: entry.ttl,
            replication: isRaised ? 2 : site.replication,
            among: leader.map.connectedServers.shuffled(using: &world.generator))
    }

    func create(
        _ id: VolumeID, in collection: String = "", ttl: TimeToLive, replication: UInt8,
        among servers: [ConnectedServer]
    ) async throws(StepError) {
        let info = VolumeInfo(
            id: id, collection: collection, replication: .init(stored: replication), ttl: ttl,
            diskType: "")
        let chosen = servers.filter { !leader.map.volumes(on: $0.key).contains(id) }.prefix(
            info.replication.copies)
        guard chosen.count == info.replication.copies else {
            throw StepError(.refused, "too few servers")
        }
        world.oracle.list(id)
        if (world.register.catalog[id]?.stage ?? .deleted) == .deleted {
            world.buckets?.collections[id] = collection
        }
        let job = try? await Executor(leader).perform(
            .create(info, on: chosen.map(\.key), preallocate: 0, timeout: .seconds(5)), for: id)
        guard let job, job.failure == nil else {
            throw StepError(.refused, "volume \(id) was not created")
        }
    }
}
