import Log
import Raft
import RaftLog
import Sockets
import Synchronization

/// Does what core, bootstrap and join desk decide: connections, storage, state machine, answers.
///
/// Everything happens in turns on one event loop: what came since the last turn is stepped, then
/// what is ready is handed off, with nothing between that another thread could see.
final class Driver<State: ReplicatedState>: @unchecked Sendable {
    // `@unchecked`: constants, `inbox`, `shared` and atomics apart, used on `loop` only.

    /// What a turn begins with.
    enum Event: Sendable {
        case received(PeerConnection, Received)
        case proposal(Proposal)
        case admin(AdminRequest, @Sendable (AdminAnswer) -> Void)
        case end(End, @Sendable () -> Void)
        case call(@Sendable (Driver) -> Void)
    }

    /// A step on the way out.
    enum End: Sendable {
        case handOver(limit: Milliseconds)
        case close(saving: Bool)
    }

    /// A command and whoever waits for its outcome.
    struct Proposal: Sendable {
        var command: [UInt8]
        var answer: @Sendable (Result<State.Output, NodeError>) -> Void
    }

    /// A proposal that has its place in the log.
    struct Waiting {
        var index: LogIndex
        var term: Term
        var answer: @Sendable (Result<State.Output, NodeError>) -> Void
    }

    /// What each term that this node leads begins with.
    struct Opening {
        var command: [UInt8]
        var done: @Sendable (Term, Result<State.Output, NodeError>) -> Void
    }

    /// What other threads read.
    struct Shared {
        var leadership: Leadership
        var state: State
        var observers: [@Sendable (Leadership) -> Void] = []
        var stoppers: [@Sendable (Int32, String) -> Void] = []
    }

    /// What comes beyond this is not taken: raft sends its messages again, and whoever sends others
    /// without waiting for answers is cut off.
    static var inboxLimit: Int { 8192 }
    /// Entries and bytes proposed at once.
    static var batchEntries: Int { 128 }
    static var batchBytes: Int { 64 << 10 }
    /// Groups of messages that wait for the disk; more are dropped, and sent again by Raft.
    static var heldLimit: Int { 8192 }
    /// Batches handed off in one turn.
    static var roundsPerTurn: Int { 16 }
    /// After so long a turn begins no further round, and timers and connections get theirs.
    static var turnLimit: Milliseconds { 20 }

    let loop: Loop
    let storage: any NodeStorage
    let settings: RaftSettings
    let logger: Logger
    let node: NodeID
    /// This process among those that had this directory.
    let boot: UInt64
    let admits: @Sendable (String) -> Bool
    let isUntouched: (@Sendable (State) -> Bool)?
    let inbox = Inbox<Event>()
    let shared: Mutex<Shared>
    private let connectionNumber = Atomic<UInt64>(0)
    private let origin = ContinuousClock.now

    // On `loop` only.
    private(set) lazy var transport: Transport = makeTransport()
    var core: RaftCore?
    var bootstrap: Bootstrap?
    var desk: JoinDesk
    var state = State()
    var applied: LogIndex = 0
    var hasCommands = false
    /// The numbers of batches that are not yet durable.
    var outstanding = Queue<UInt64>()
    /// What leaves when a batch is durable.
    var held = Queue<(number: UInt64, messages: [Message])>()
    var proposals = Queue<Proposal>()
    var opening: Opening?
    /// The last term that began with ``opening``.
    var openedTerm: Term = 0
    var waiting = Queue<Waiting>()
    /// When hosts were last said to be refused.
    var refusals: [String: Milliseconds] = [:]
    /// What to tell others at the end of the turn.
    var answers: [() -> Void] = []
    var status: RaftStatus?
    /// The status bootstrap and desk were told last.
    var toldStatus: RaftStatus?
    var told: Milliseconds = 0
    /// What a leader has to apply before it serves; `nil` until an entry of its own is committed.
    var servesFrom: LogIndex?
    /// Until when a hand-over is taken to be under way.
    var handOverUntil: Milliseconds = 0
    /// Until when proposals wait for a leader to become known.
    var holdUntil: Milliseconds = 0
    /// When those whose entries' fate is unknown are told so.
    var orphanedAt: Milliseconds?
    var disk = DiskWarnings()
    /// Nodes the core was told of, since the last slow tick, that messages to them were dropped.
    var unreached: [NodeID] = []
    var isSaving = false
    var transfers: [SnapshotTransfer] = []
    var assembler = SnapshotAssembler()
    /// A snapshot that is being written, ready to be installed.
    var decoded: (index: LogIndex, state: State)?
    var isStateNew = false
    /// Why it serves no more.
    var stopped: String?
    var isClosed = false
    /// Who leads instead, when this node was shut down: its master still passes requests on.
    var successor: (member: Member, route: String?)?
    var lastTick: Milliseconds = 0
    var lastSlowTick: Milliseconds = 0
    var ticker: LoopTimer?
    /// The leader's process, as far as known.
    var leaderBoot: (node: NodeID, boot: UInt64)?
    /// Those who wait for the desk, by the number it was given.
    var deskClients: [UInt64: DeskClient] = [:]
    var deskNumber: UInt64 = 0
    var settling = false
    /// A hand-over at the end of this node's time.
    var leaving: (until: Milliseconds, done: @Sendable () -> Void)?
    /// Whether it led when that began.
    var hasLed = false

    init(
        loop: Loop, storage: any NodeStorage, settings: RaftSettings, logger: Logger,
        admits: @escaping @Sendable (String) -> Bool, isUntouched: (@Sendable (State) -> Bool)?
    ) {
        self.loop = loop
        self.storage = storage
        self.settings = settings
        self.logger = logger
        self.admits = admits
        self.isUntouched = isUntouched
        node = storage.log.nodeID
        boot = FormatSupport(level: State.newestFormatLevel, holdsUpgrade: settings.holdsUpgrade)
            .boot(random: .random(in: 0 ... .max))
        desk = JoinDesk(node: node)
        shared = Mutex(Shared(leadership: Leadership(node: node), state: State()))
    }

    private func makeTransport() -> Transport {
        Transport(
            loop: loop, stallLimit: settings.stallLimit, logger: logger,
            actions: Transport.Actions(
                deliver: { [weak self] in self?.deliver($0, $1) },
                post: { [weak self] body in self?.post(.call { body($0.transport) }) },
                unreachable: { [unowned self] in unreachable($0, $1) },
                gone: { [unowned self] in gone($0) },
                nextNumber: { [weak self] in self?.nextNumber() ?? 0 }))
    }

    /// Milliseconds since this driver was made; never 0.
    var now: Milliseconds {
        let elapsed = ContinuousClock.now - origin
        return Milliseconds(max(0, elapsed / .milliseconds(1))) + 1
    }

    /// The measured delays and the timeouts in effect.
    var timing: RaftTiming { core?.timing ?? RaftTiming() }

    /// A number for a connection.
    func nextNumber() -> UInt64 { connectionNumber.wrappingAdd(1, ordering: .relaxed).newValue }

    // MARK: From any thread

    /// Adds to the next turn.
    func post(_ event: Event) {
        switch inbox.put(event) {
        case .first: loop.execute { self.turn() }
        case .queued: break
        case .refused: refuse(event)
        }
    }

    func deliver(_ connection: PeerConnection, _ received: Received) {
        let event = Event.received(connection, received)
        switch received {
        case .opened, .refused, .closed: return post(event)
        case .message, .snapshotPart, .greeting, .frame: break
        }
        switch inbox.put(event, limit: Self.inboxLimit) {
        case .first: loop.execute { self.turn() }
        case .queued: break
        case .refused:
            if case .message = received { return }
            connection.close()
        }
    }

    // MARK: Turns

    /// Starts the clock.
    func start() {
        lastTick = now
        ticker = loop.every(.milliseconds(settings.tick)) { [weak self] in self?.clockStruck() }
    }

    /// Everything that came is stepped, then everything that is ready handed off.
    private func turn() {
        let time = now
        for event in inbox.take() { handle(event, time) }
        settle(time)
    }

    private func handle(_ event: Event, _ time: Milliseconds) {
        switch event {
        case .received(let connection, let received): take(received, from: connection, time)
        case .proposal(let proposal):
            if let refusal { return proposal.answer(.failure(refusal)) }
            proposals.append(proposal)
        case .admin(let request, let answer): admin(request, mayForward: true, answer)
        case .end(.handOver(let limit), let done): handOver(limit: limit, done)
        case .end(.close(let saving), let done): close(saving: saving, done)
        case .call(let body): body(self)
        }
    }

    /// Why nothing can be asked of this node now.
    var refusal: NodeError? {
        if let stopped { return .stopped(stopped) }
        return core == nil ? .notLeader(leader: nil) : nil
    }

    private func clockStruck() {
        guard !isClosed else { return }
        let time = now
        let gap = time - lastTick
        lastTick = time
        if gap > 2 * settings.tick {
            // What came in the meantime is older than the time that has passed: it goes first.
            core?.pause(now: time)
            post(.call { $0.tick() })
        } else {
            tick()
            settle(time)
        }
    }

    private func tick() {
        let time = now
        if stopped == nil {
            core?.tick(now: time)
            watchStorage(time)
            if let orphanedAt, time >= orphanedAt { abandonWaiting() }
        }
        guard time - lastSlowTick >= 50 else { return }
        lastSlowTick = time
        unreached = []
        bootstrap?.tick(now: time)
        desk.tick(now: time)
        if let status {
            tellDesk(status, time)
            if time - told >= 1000 { toldStatus = nil }
        }
    }

    /// Hands off until nothing is left to do, publishes, writes.
    func settle(_ time: Milliseconds) {
        guard !settling else { return }
        settling = true
        defer { settling = false }
        for round in 1... {
            let acted = runBootstrap(time)
            let stepped = runCore(time)
            let informed = tellStatus(time)
            let changed = runDesk(time)
            guard acted || stepped || informed || changed else { break }
            guard round < Self.roundsPerTurn, now - time < Self.turnLimit else {
                post(.call { _ in })
                break
            }
        }
        seeOff(time)
        publish(time)
        connect()
        continueTransfers(time)
        transport.flush()
    }

    /// Logs a line of bootstrap or desk.
    func say(_ line: BootstrapLine) {
        switch line.severity {
        case .notice: logger.notice("\(line.text)")
        case .warning: logger.warning("\(line.text)")
        case .error: logger.error("\(line.text)")
        }
    }
}
