import Allocation
import Model
import RaftSupport

@testable import Raft

/// Masters on simulated disks, clocks and wires; everything follows from the seed.
final class MastersWorld {
    enum Event {
        case deliver(Message)
        case tick(node: Int, boot: Int)
        case committed(node: Int, boot: Int)
        case act(client: Int)
        case giveUp(operation: Int, attempt: Int)
        case fault
        case leaderGone(node: Int, boot: Int, gone: NodeID)
        case unreachable(node: Int, boot: Int, gone: NodeID)
        case ambush(node: Int, boot: Int)
        case heal(cutNumber: Int)
        case restart(node: Int, boot: Int)
        case resume(node: Int, boot: Int)
        /// A whole master looks after its connections and its start.
        case meet(node: Int, boot: Int)
        /// Something happens to a whole master that others never see.
        case mishap
        case later(() -> Void)
    }

    /// How bad the world of a run is.
    struct Weather {
        var dropPermille, duplicatePermille, latePermille, latency, jitter: Int
        var faultPause, diskTime: Int
        /// So many leaders meet with an accident, so soon after their election; so long is a
        /// crashed one down.
        var ambushPermille, ambushDelay, downTime, clientPause: Int

        init(_ dice: inout Dice) {
            dropPermille = dice.pick([0, 0, 10, 50, 200])
            duplicatePermille = dice.pick([0, 10, 100])
            latency = dice.pick([100, 500, 2000])
            jitter = dice.pick([100, 2000, 20_000, 80_000])
            faultPause = dice.pick([100_000, 300_000, 800_000, 2_000_000])
            latePermille = dice.pick([0, 0, 5, 30])
            diskTime = dice.pick([300, 2000, 10_000])
            ambushPermille = dice.pick([0, 500, 900, 1000])
            ambushDelay = dice.pick([1, 3000, 40_000])
            clientPause = dice.pick([30_000, 150_000, 400_000])
            downTime = dice.pick([20_000, 200_000, 1_000_000])
        }
    }

    let seed: UInt64
    /// Whether the masters begin with empty directories and have to find each other; else with a
    /// cluster that is there.
    let isWhole: Bool
    let mutant: DriverMutant?
    var dice: Dice
    var coverage = MastersCoverage()
    /// Microseconds.
    var now: UInt64 = 0
    var events = EventQueue<Event>()
    var masters: [SimulatedMaster] = []
    let weather: Weather
    var slowness: Slowness?
    let settings: RaftSettings
    /// Links that are cut, by sender and receiver.
    var cut: Set<UInt64> = []
    /// Counts the changes of ``cut``.
    var cutNumber = 0
    var history = History()
    var operations: [Operation] = []
    var clients: [Int?]
    var isCalm = false
    /// In the calm: what was committed when a leader first answered; all must get that far.
    var goal: LogIndex?
    /// Clients and leaders ask for nothing of themselves.
    var isQuiet = false
    /// Nodes that the operator wants to see leave, because their disk is gone.
    var lost: [NodeID] = []
    var links: [Link<SimulatedMaster>] = []
    var callers: [Caller] = []
    /// What went wrong where nothing can be thrown.
    var failure: (any Error)?
    /// A number for all that happened; equal for equal seeds.
    private(set) var trace: UInt64 = 0xCBF2_9CE4_8422_2325

    init(seed: UInt64, mutant: DriverMutant? = nil) {
        self.seed = seed
        isWhole = seed.isMultiple(of: 8)
        self.mutant = mutant
        dice = Dice(seed: seed)
        weather = Weather(&dice)
        slowness = Slowness(seed: seed)
        var settings = RaftSettings()
        if mutant == .fixedTimeouts { settings.delayLimit = 0 }
        settings.keptEntries = dice.pick([4, 16, 64, 8192])
        settings.compactionInterval = dice.pick([4, 16, 64])
        settings.keptBytes = dice.pick([1000, settings.keptBytes])
        settings.applyBytes = dice.pick([100, settings.applyBytes])
        settings.tick = UInt64(dice.pick([10, 30, 50]))
        settings.heartbeat = UInt64(dice.pick([50, 100]))
        settings.appendEntries = dice.pick([1, 1, 4, 128])
        settings.appendsInFlight = dice.pick([1, 4, 64])
        self.settings = settings
        clients = Array(repeating: nil, count: 3)
        coverage.runs = 1
        let count = dice.pick([1, 2, 3, 3, 3, 4, 4, 5, 5])
        if isWhole { gather(count) } else { found(count) }
    }

    /// A cluster of so many voters, each with entry 1.
    private func found(_ count: Int) {
        let ids = (0..<count).map { _ in dice.next() | 1 }
        let cluster = ClusterID(using: &dice)
        let genesis = Genesis(
            identity: ClusterIdentity(cluster: cluster),
            membership: Membership(
                ids.map { Member(id: $0, role: .voter, address: "m\($0 % 1000):1") }))
        let image = LogImage(hardState: HardState(term: 1), entries: [genesis.entry])
        for id in ids {
            masters.append(SimulatedMaster(id: id, image: image, dice: &dice))
        }
    }

    func note(_ values: UInt64...) {
        for value in values { trace = (trace ^ value) &* 0x100_0000_01B3 }
    }

    /// Prints what a master does, if that is asked for.
    func tell(_ node: Int, _ what: @autoclosure () -> String) {
        guard MastersWorld.isTelling else { return }
        print("\(now / 1000) ms: \(masters[node].id) \(what())")
    }

    private static let isTelling = MastersSimulationTests.number("SIMULATION_TELL") == 1

    func index(of id: NodeID) -> Int? { masters.firstIndex { $0.id == id } }

    // MARK: Running

    /// Runs the whole life: trouble, then calm in which everything must come right.
    func run(steps: Int = 4000) throws {
        // what is to happen later holds on to this world
        defer { events = EventQueue() }
        if isWhole { open() } else { for node in masters.indices { try start(node) } }
        for client in clients.indices { events.add(.act(client: client), at: 1000) }
        events.add(.fault, at: UInt64(weather.faultPause))
        for _ in 0..<steps { try step() }
        try calm()
    }

    func step() throws {
        guard let (time, event) = events.next() else {
            throw MastersViolation("nothing happens any more")
        }
        now = time
        try happen(event)
        if let failure { throw failure }
    }

    private func happen(_ event: Event) throws {
        switch event {
        case .deliver(let message): try deliver(message)
        case .tick(let node, let boot): try tick(node, boot)
        case .committed(let node, let boot): try committed(node, boot)
        case .act(let client): try act(client)
        case .giveUp(let operation, let attempt): giveUp(operation, attempt)
        case .fault: try fault()
        case .leaderGone(let node, let boot, let gone):
            guard masters[node].process?.boot == boot, !masters[node].isPaused else { return }
            coverage.leaderGone += 1
            masters[node].process?.core.leaderGone(gone, now: masters[node].clock(now))
            try pump(node)
        case .unreachable(let node, let boot, let gone):
            guard masters[node].process?.boot == boot, !masters[node].isPaused else { return }
            coverage.unreachable += 1
            masters[node].process?.core.unreachable(gone)
            try pump(node)
        case .ambush(let node, let boot): try ambush(node, boot)
        case .heal(let number): if number == cutNumber { heal() }
        case .restart(let node, let boot):
            if !isCalm, masters[node].boots == boot { try start(node) }
        case .resume(let node, let boot):
            if masters[node].isRunning, masters[node].boots == boot { try resume(node) }
        case .meet(let node, let boot): try meet(node, boot)
        case .mishap: try mishap()
        case .later(let run): run()
        }
    }

    // MARK: Processes

    func start(_ node: Int) throws {
        let master = masters[node]
        guard !master.isRunning, !master.isDead else { return }
        master.boots += 1
        master.isPaused = false
        master.inbox = []
        if isWhole { try wake(node) } else { try startCore(node) }
    }

    func startCore(_ node: Int) throws {
        let master = masters[node]
        master.lastTick = 0
        let image = master.store.durable
        let core = try RaftCore(
            id: master.id, image: image,
            recoveryNumber: master.store.stored.identity?.recoveryNumber ?? 0,
            settings: settings, seed: dice.next(), now: master.clock(now))
        let state = try image.snapshot.map { try MasterState(decoding: $0.state) } ?? MasterState()
        master.process = SimulatedMaster.Process(
            boot: master.boots, core: core, state: state, applied: image.snapshot?.index ?? 0,
            knownCommit: core.commit)
        note(1, master.id, UInt64(master.boots), now)
        events.add(.tick(node: node, boot: master.boots), at: now + UInt64(dice.below(10_000)))
        try pump(node)
    }

    /// The process dies; `keeping` whether the commit that runs gets to the disk, else by chance.
    func crash(_ node: Int, keeping: Bool? = nil) throws {
        let master = masters[node]
        guard master.isRunning else { return }
        coverage.crashes += 1
        let keeps = keeping ?? dice.oneIn(2)
        if master.store.isCommitting {
            if keeps { coverage.inFlightKept += 1 } else { coverage.inFlightLost += 1 }
        }
        try master.store.crash(keepsInFlight: keeps, mutant?.store)
        note(2, master.id, now)
        endCore(node)
        if isWhole { leave(master) }
        if !isCalm, !dice.oneIn(10) {
            let delay = 1000 + dice.below(weather.downTime)
            events.add(.restart(node: node, boot: master.boots), at: now + UInt64(delay))
        }
        for other in masters.indices where other != node && masters[other].isRunning {
            guard !isCut(masters[other].id, master.id), dice.oneIn(2),
                let boot = masters[other].process?.boot
            else { continue }
            events.add(
                .leaderGone(node: other, boot: boot, gone: master.id),
                at: now + UInt64(1000 + dice.below(20_000)))
        }
    }

    /// Nobody is answered any more.
    func endCore(_ node: Int) {
        let waiting = masters[node].process?.waiting ?? []
        masters[node].process = nil
        for one in waiting { lose(one.operation) }
    }

    func tick(_ node: Int, _ boot: Int) throws {
        let master = masters[node]
        guard master.process?.boot == boot else { return }
        let interval = settings.tick * 1_000_000 / master.clockPermille
        events.add(.tick(node: node, boot: boot), at: now + interval)
        guard !master.isPaused else { return }
        let time = master.clock(now)
        if isWhole, master.lastTick > 0, time > master.lastTick + 2 * settings.tick {
            master.process?.core.pause(now: time)
        }
        master.lastTick = time
        master.process?.core.tick(now: time)
        try pump(node)
        try serve(node)
    }

    func resume(_ node: Int) throws {
        let master = masters[node]
        guard master.isPaused else { return }
        master.isPaused = false
        guard master.isRunning else { return }
        master.process?.core.pause(now: master.clock(now))
        if dice.oneIn(2) {
            // somebody asks before it has read what came meanwhile
            try takeKeys(node)
            try askForVolumes(node)
        }
        let inbox = master.inbox
        master.inbox = []
        for message in inbox { try receive(message, node) }
        if master.store.isIdle { return }
        // the disk went on meanwhile
        try finishCommit(node)
    }

    // MARK: Wires

    private func link(_ from: NodeID, _ to: NodeID) -> UInt64 { from &* 31 &+ to }

    func isCut(_ from: NodeID, _ to: NodeID) -> Bool { cut.contains(link(from, to)) }

    func cutLink(_ from: NodeID, _ to: NodeID) { cut.insert(link(from, to)) }

    func heal() {
        cut = []
        cutNumber += 1
    }

    func send(_ messages: [Message]) throws {
        for message in messages {
            try checkClaims(of: message)
            if message.body.isSnapshot { coverage.snapshotsSent += 1 }
            if case .removed = message.body { coverage.removedTold += 1 }
            let way = isWhole ? way(from: message.from, to: message.to) : nil
            guard !isCut(message.from, message.to), !isWhole || way != nil,
                isCalm || !dice.permille(weather.dropPermille)
            else {
                noteLoss(of: message)
                continue
            }
            let latency = weather.latency + extraLatency(message)
            if let way {
                let delay = latency + dice.below(isCalm ? 500 : weather.jitter)
                way.lastAt = max(way.lastAt, (now + UInt64(delay)) / 1000 + 1)
                events.add(.deliver(message), at: way.lastAt * 1000)
                continue
            }
            let copies = !isCalm && dice.permille(weather.duplicatePermille) ? 2 : 1
            for _ in 0..<copies {
                // Each reordering costs a slow follower a write; one connection has none.
                let jitter = isCalm ? (slowness == nil ? 500 : 1) : weather.jitter
                let isLate = !isCalm && dice.permille(weather.latePermille)
                let delay = latency + dice.below(isLate ? 2_000_000 : jitter)
                events.add(.deliver(message), at: now + UInt64(delay))
            }
        }
    }

    /// The driver notices some of what got lost.
    private func noteLoss(of message: Message) {
        guard !isCalm, dice.oneIn(8), let node = index(of: message.from),
            let process = masters[node].process
        else { return }
        let delay = UInt64(1000 + dice.below(30_000))
        events.add(
            .unreachable(node: node, boot: process.boot, gone: message.to), at: now + delay)
    }

    private func deliver(_ message: Message) throws {
        guard let node = index(of: message.to), masters[node].isRunning,
            !isCut(message.from, message.to)
        else { return }
        if masters[node].isPaused {
            masters[node].inbox.append(message)
        } else {
            try receive(message, node)
        }
    }

    private func receive(_ message: Message, _ node: Int) throws {
        note(3, message.from, message.to, message.term, now)
        let time = masters[node].clock(now)
        if let core = masters[node].process?.core, core.role == .preCandidate,
            message.term < core.term, message.body.isHeartbeat
        {
            coverage.stuckPreCandidates += 1
        }
        try masters[node].process?.core.receive(message, now: time)
        try pump(node)
    }
}

extension Message.Body {
    var isSnapshot: Bool {
        if case .snapshot = self { true } else { false }
    }

    var isHeartbeat: Bool {
        if case .heartbeat = self { true } else { false }
    }
}
