import Allocation
import Glibc
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master
@testable import Needles
@testable import Replication

/// A broken invariant, by its number in `docs/internals/replication.md`.
struct Violation: Error, CustomStringConvertible {
    var invariant: Int
    var text: String

    var description: String { "invariant \(invariant): \(text)" }
}

/// One run: masters, volume servers, clients, an operator and faults, all from one seed.
final class World: @unchecked Sendable {
    // Only the thread that calls `run` uses it.
    /// Unix microseconds at the start.
    static let origin: Ticks = 1_780_000_000 * second
    static let isTelling = unsafe getenv("SIMULATION_TELL") != nil
    /// Faults go on for ``faultTime``, and until there have been this many events.
    static let leastEvents = 2000

    let seed: UInt64
    let plant: Plant?
    /// Whether the first file of each copied volume arrives with a changed byte.
    var damagesCopies = false
    let hasErasure: Bool
    let root: String
    let timeline: Timeline
    let oracle = Oracle()
    private(set) lazy var losses = LossChecker(self)
    private(set) lazy var merges = MergeLog(self)
    private(set) lazy var shards = ShardChecker(self)
    /// `nil` in a run without an object store.
    var tier: TierOperator?
    /// `nil` in a run without S3 gateways.
    var buckets: BucketSite?
    /// Changes rules and checks what follows from them; `nil` in a run without disk types.
    var rules: RuleOperator?
    /// The site that this world is in a ``MirrorWorld``, whose ledger replaces the oracle.
    weak var site: SimulatedSite?
    var generator: SeededGenerator
    var network = Network()
    var coverage = Coverage()
    var machines: [Machine] = []

    private(set) var syncMode = SyncMode.always
    private(set) var rememberedVersions = 1 << 16
    var settings = SchedulerSettings(
        repairDelay: nil, balanceInterval: nil, vacuumInterval: nil)
    /// The disturbances of this run, each as often as it is likely.
    var disturbances: [Disturbance] = []
    var aim: Aim?
    var takeovers: [VolumeID: Takeover] = [:]
    /// Only processes, machines and the network fail, so no volume may need an operator.
    private(set) var hasOnlyCrashes = false
    /// The only faults are ``Disturbance/outages``, so no ``Excuse`` may apply.
    var hasOnlyOutages = false
    /// The number of masters that the servers know of; from three on, reads by id need a lease.
    var masterCount = 1 {
        didSet {
            for server in machines.compactMap(\.server) {
                server.host.follow(masterCount: masterCount)
            }
        }
    }
    /// The confirmers of release 0.7 have none.
    var hasLeaseTerms = true
    var needsOperator = false
    var lastDisturbance: Ticks = 0
    var isFaulty = true
    /// Whether the servers with one directory are those of `weed server -eachDisk`.
    lazy var hasDiskServers = seed % 4 == 3
    private(set) var isOver = false
    var violation: Violation?
    /// `nil` in scripted runs, which have no scrub.
    var scrubsAmongFaults: Bool?
    /// The flags with which the next leader starts.
    var replicationFlags = ReplicationFlags()
    /// The volumes whose one copy a client or the operator has asked for.
    var singleByChoice: Set<VolumeID> = []
    /// The volume whose members were made to differ.
    var divergedVolume: VolumeID?

    /// What Raft has committed.
    var register = MasterState()
    /// An earlier state, as a master that fell behind has it.
    var earlierRegister = MasterState()
    private(set) var leader: Leader?
    private var leaders: [Leader] = []
    private var election: Timeline.Event?
    private var lastNumber = 0
    /// Volumes to check after this event.
    var touched: [VolumeID] = []

    init(
        seed: UInt64, plant: Plant? = nil, hasErasure: Bool = false, timeline: Timeline = Timeline()
    ) {
        self.timeline = timeline
        self.hasErasure = hasErasure
        self.seed = seed
        self.plant = plant
        generator = SeededGenerator(seed: seed)
        let base = unsafe access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp"
        root = "\(base)/cluster-simulation-\(getpid())-\(UInt64.random(in: .min ... .max))"
    }

    var erasure: ErasureDisturbances { ErasureDisturbances(world: self) }
    var now: Ticks { timeline.now }
    /// Long enough for the pause before an expiry to end among faults.
    var faultTime: Ticks { (aim?.step == .pause ? 80 : 40) * second }

    func chance(_ percent: Int) -> Bool { generator.next() % 100 < percent }

    func pick(_ range: ClosedRange<Int>) -> Int {
        range.lowerBound + Int(generator.next() % UInt64(range.upperBound - range.lowerBound + 1))
    }

    func pick<T>(from all: [T]) -> T? { all.isEmpty ? nil : all[pick(0...all.count - 1)] }

    func nextNumber() -> Int {
        lastNumber += 1
        return lastNumber
    }

    func name(of id: VolumeID) -> VolumeName {
        VolumeName(collection: buckets?.collections[id] ?? "", id: id)
    }

    func machine(at url: String) -> Machine { machines[Int(url.utf8.dropFirst().first ?? 48) - 48] }

    func machine(with directory: DirectoryID) -> Machine? {
        machines.first { $0.directories.contains { $0.id == directory } }
    }

    func tell(_ text: @autoclosure () -> String) {
        if World.isTelling, !isOver { print("\(Double(now) / 1e6) \(text())") }
    }

    func fail(_ invariant: Int, _ text: @autoclosure () -> String) {
        guard violation == nil, !isOver else { return }
        violation = Violation(invariant: invariant, text: "at \(Double(now) / 1e6) s, \(text())")
    }

    // MARK: The run

    func run() throws(Violation) {
        try inDirectory { () throws(Violation) in
            setUp()
            try run { now >= faultTime && timeline.events >= World.leastEvents }
            isFaulty = false
            try settle()
            hasOnlyOutages = false
            try divergeOnce()
        }
    }

    /// Runs `body` with a directory for the indexes, and ends the world.
    func inDirectory<Failure>(_ body: () throws(Failure) -> Void) throws(Failure) {
        precondition(unsafe mkdir(root, 0o755) == 0, "cannot create \(root): errno \(errno)")
        defer { tearDown() }
        oracle.now = { [timeline] in timeline.now }
        oracle.onBegin = { [unowned self] in losses.ledger.admit($0) }
        try body()
    }

    func run(until isDone: () -> Bool) throws(Violation) {
        while !isDone(), timeline.step() {
            if timeline.hasSpun { fail(6, "a task spins") }
            checkTouched()
            if let violation { throw violation }
        }
    }

    func run(for duration: Ticks) throws(Violation) {
        let end = now + duration
        timeline.after(duration) {}
        try run { now >= end }
    }

    private func setUp() {
        // Odd seeds have one to three servers, which leave no room for most kinds of step.
        var isSmall = plant == nil && seed % 2 == 1
        if rules != nil {
            isSmall = false
        } else if hasErasure {
            aim = Aim(seed: seed, inErasure: true)
            isSmall = aim == nil && chance(40)
        } else if plant == nil, !isSmall {
            aim = Aim(seed: seed / 2, inErasure: false)
        }
        hasOnlyCrashes = plant == nil && aim == nil && chance(25)
        hasOnlyOutages = plant == nil && rules == nil && !hasErasure && seed % 8 == 5
        if plant == nil, !hasOnlyCrashes, chance(15), !hasOnlyOutages { syncMode = .none }
        if seed % 7 != 0 { masterCount = 3 }
        if chance(40) { rememberedVersions = pick(1...3) }
        settings.repairDelay = chance(15) ? nil : .seconds(pick(2...20))
        if hasOnlyCrashes { settings.repairDelay = .seconds(900) }
        settings.balanceInterval = chance(15) ? .seconds(15) : nil
        settings.vacuumInterval = chance(25) ? .seconds(12) : nil
        settings.vacuumDelay = seed % 4 < 2 ? nil : .seconds(20)
        if seed / 2 % 4 == 2 { settings.eagerSweepLimit = 0 }
        beginUpkeep()
        let hasSecondCenter = plant == nil && chance(hasErasure ? 15 : 35)
        let small = [[1], [2], [2], [1, 1], [3], [3], [2, 1]][pick(0...6)]
        if let rules {
            rules.begin()
        } else {
            addMachines(
                isSmall
                    ? small : hasSecondCenter ? [3, 3, 3] : [3, pick(hasErasure ? 1...3 : 3...4)],
                directories: plant == nil && chance(35) ? 2 : 1)
        }
        propose(.enableCatalog(authority: generator.next() | 1))
        elect(after: 0)
        for _ in 0..<3 { timeline.after(400 * millisecond) { self.createVolume() } }
        chooseDisturbances()
        timeline.after(second) {
            self.disturbRepeatedly()
            self.sendRequestsRepeatedly()
            self.checkRepeatedly()
            self.provokeRepeatedly()
        }
        guard hasErasure else { return }
        if rules == nil, chance(25) { timeline.after(2 * second) { self.erasure.addTakeover() } }
        if let tier { timeline.after(2 * second) { tier.actRepeatedly() } }
        settings.encodeRatio = erasure.anyRatio
        if chance(25) { settings.encodeAfter = .seconds(1) }
        // Volumes that are always encoded would never be due for a step.
        guard rules == nil else { return }
        timeline.after(pick(3...10) * second) { self.erasure.encodeRepeatedly() }
    }

    /// Starts this many servers in each rack: `a` and `b` of the data center `one`, then `c` of `two`.
    func addMachines(_ counts: [Int], directories: Int = 1) {
        let diskTypes = Array(repeating: "", count: directories)
        addMachines(withDisks: counts.map { Array(repeating: diskTypes, count: $0) })
    }

    /// Like ``addMachines(_:directories:)``, with the disk types of each server in each rack.
    func addMachines(withDisks racks: [[[String]]]) {
        for (servers, rack) in zip(racks, ["a", "b", "c"]) {
            let location = Location(dataCenter: rack == "c" ? "two" : "one", rack: rack)
            for diskTypes in servers {
                machines.append(
                    Machine(self, number: machines.count, location: location, diskTypes: diskTypes))
                machines.last?.isDiskServer = hasDiskServers && diskTypes.count == 1
            }
        }
        for machine in machines { machine.start() }
    }

    /// Ends all masters and servers.
    func stop() {
        isOver = true
        isFaulty = false
        election?.action = nil
        for leader in leaders { leader.end() }
        for machine in machines { machine.crash() }
    }

    /// Lets every task end, or it would keep its memory.
    private func tearDown() {
        if violation != nil, World.isTelling { for id in oracle.ids { print(describe(id)) } }
        coverage.count("seeds")
        coverage.count("events", timeline.events)
        stop()
        while timeline.step() {}
        leader = nil
        leaders = []
        network = Network()
        World.removeTree(root)
    }

    // MARK: Raft, as one register

    private var proposalCount = 0

    /// Applies a command as every master would, from its bytes in the log.
    @discardableResult
    func propose(_ command: MasterCommand) -> MasterResult? {
        // Masters read both formats at any time, so every other command has the old one if it fits.
        proposalCount += 1
        let isNew = proposalCount.isMultiple(of: 2) || command.hasChoice
        let bytes = isNew ? command.encoded : MasterState().encode(command)
        guard let decoded = try? MasterCommand(decoding: bytes), decoded == command else {
            fail(2, "a command does not survive its encoding: \(command)")
            return nil
        }
        return register.apply(decoded)
    }

    var commitTime: Ticks {
        now < network.delayUntil && chance(20) ? pick(1...1500) * millisecond : pick(300...3000)
    }

    /// `nil` if the leader does not learn the outcome.
    func commit(_ proposed: CatalogChange, by leader: Leader) -> CatalogOutcome? {
        guard !leader.hasEnded else { return nil }
        guard let change = planted(proposed, by: leader) else { return nil }
        rules?.check(change, by: leader)
        checkChoices(before: change, by: leader)
        guard case .catalogChanged(let outcomes) = propose(.changeCatalog([change])) else {
            return nil
        }
        if let id = change.volume {
            tell(
                "leader \(leader.term) commits: \(outcomes[0]), \(register.catalog[id]?.text(self) ?? "no \(id)")"
            )
            noteCommit(of: id)
            losses.noteCommit(of: id, by: leader)
        }
        if chance(5) { earlierRegister = register }
        leader.catalog = register.catalog
        return outcomes[0]
    }

    /// Deposes the leader, which notices that after `lingering`, and has another one begin after `delay`.
    func elect(after delay: Ticks, lingering: Ticks = 0, on master: Int? = nil) {
        if let old = leader {
            tell("leader \(old.term) is deposed")
            timeline.after(lingering) { old.end() }
        }
        leader = nil
        election?.action = nil
        election = timeline.after(delay) { [self] in
            let new = Leader(self, term: leaders.count, on: master)
            tell("leader \(new.term) begins")
            leader = new
            leaders.append(new)
            for server in machines.compactMap(\.server) {
                server.after(pick(1...300) * millisecond) { [self] in
                    if server.connection?.leader !== new, chance(70) { server.connection = nil }
                    server.statusChanged()
                }
            }
        }
    }

    /// The masters start from a snapshot of their disk, and cannot tell.
    func restoreMasters(_ state: MasterState, after delay: Ticks) {
        for leader in leaders { leader.end() }
        register = state
        earlierRegister = state
        oracle.isCatalogRestored = true
        for id in oracle.ids { buckets?.losses.note(.adoption, for: id) }
        losses.noteRestoredCatalog()
        for id in oracle.ids { noteCommit(of: id) }
        elect(after: delay)
    }

    /// The masters start over from an outdated log, or from none.
    func recoverMasters(from log: MasterState? = nil) {
        for leader in leaders { leader.end() }
        register = log ?? (chance(25) ? MasterState() : chance(50) ? earlierRegister : register)
        let recovered = register.catalog
        for id in oracle.ids where recovered[id].map(folded) != oracle.volumes[id]?.row {
            buckets?.losses.note(.adoption, for: id)
        }
        propose(.enableCatalog(authority: generator.next() | 1))
        plantRecovery(from: recovered)
        for id in oracle.ids { noteCommit(of: id) }
        elect(after: pick(100...3000) * millisecond)
    }
}

extension VolumeRow {
    /// Returns the row with other replicas, whether or not a transition leads there.
    func with(_ replicas: [CatalogReplica]) -> VolumeRow {
        var row = VolumeRow(
            id: id, collection: collection, replication: replication, ttl: ttl, diskType: diskType,
            stage: stage, mode: mode, epoch: epoch, memberEpoch: memberEpoch,
            isResizing: isResizing, hasDiverged: hasDiverged, replicas: replicas)
        row.revision = revision
        row.encodings = encodings
        row.resumption = resumption
        row.keepsOneCopy = keepsOneCopy
        return row
    }

    func text(_ world: World) -> String {
        let roles = replicas.map {
            "\(world.machine(with: $0.directory)?.address.host ?? "gone") \($0.role)"
        }
        let listed = encodings.listed.map {
            "\($0.encoding.id.short) \($0.encoding.ratio?.description ?? "objects") \($0.isReady ? "ready" : "pending")"
        }
        let late = (resumption?.late ?? []).map {
            "\(world.machine(with: $0)?.address.host ?? "gone") late"
        }
        let parts = roles + late + listed + encodings.retired.map { "\($0.short) retired" }
        return "volume \(id) \(replication) \(stage) \(mode) epoch \(memberEpoch)/\(epoch) "
            + (hasDiverged ? "diverged " : "") + (isResizing ? "resizing " : "")
            + parts.joined(separator: ", ")
    }
}
