import Log
import Raft
import RaftLog
import Sockets
import Locks

/// Connects `RaftCore`, `Bootstrap` and `JoinCoordinator` to the network, storage and the state machine.
///
/// The driver runs on one event loop, in turns. A turn handles the queued events, carries out the
/// resulting actions, and only then publishes the new status to other threads.
final class Driver<State: ReplicatedState>: @unchecked Sendable {
    // `@unchecked`: mutable state is confined to `loop`, except for `inbox`, `shared` and atomics.

    /// An input queued for the next turn.
    enum Event: Sendable {
        case received(PeerConnection, Received)
        case proposal(Proposal)
        case admin(AdminRequest, @Sendable (AdminResponse) -> Void)
        case end(End, @Sendable () -> Void)
        case call(@Sendable (Driver) -> Void)
    }

    /// A stage of shutdown.
    enum End: Sendable {
        case handOver(limit: Milliseconds)
        case close(saving: Bool)
    }

    /// A command and its completion handler.
    struct Proposal: Sendable {
        var command: [UInt8]
        var respond: @Sendable (Result<State.Output, NodeError>) -> Void
    }

    /// A proposal that is in the log and waits to be applied.
    struct Waiting {
        var index: LogIndex
        var term: Term
        var respond: @Sendable (Result<State.Output, NodeError>) -> Void
    }

    /// The command to propose whenever this node becomes leader.
    struct Opening {
        var command: [UInt8]
        var done: @Sendable (Term, Result<State.Output, NodeError>) -> Void
    }

    /// A member, and the address at which this node reaches it.
    typealias Contact = (member: Member, route: String?)

    /// The state shared with other threads.
    struct Shared {
        var leadership: Leadership
        var state: State
        var observers: [@Sendable (Leadership) -> Void] = []
        var stopHandlers: [@Sendable (Int32, String) -> Void] = []
    }

    /// The number of queued events at which network input is refused.
    ///
    /// Raft messages are dropped, since Raft resends them. Any other frame closes its connection.
    static var inboxLimit: Int { 8192 }
    /// The limits on the entries and bytes proposed in one batch.
    static var batchEntries: Int { 128 }
    static var batchBytes: Int { 64 << 10 }
    /// The maximum number of message groups in `held`, where they wait for a log write to finish.
    ///
    /// Further messages are dropped, and Raft resends them.
    static var heldLimit: Int { 8192 }
    /// The maximum number of passes over the pending work in one turn.
    static var roundsPerTurn: Int { 16 }
    /// The time after which a turn yields to timers and connections.
    static var turnLimit: Milliseconds { 20 }

    let loop: Loop
    let storage: any NodeStorage
    let settings: RaftSettings
    let logger: Logger
    let node: NodeID
    /// The boot id, which distinguishes this process from others with the same node id.
    let boot: UInt64
    let support: FormatSupport
    let admits: @Sendable (String) -> Bool
    let isUntouched: (@Sendable (State) -> Bool)?
    let inbox = Inbox<Event>()
    let shared: Mutex<Shared>
    private let connectionNumber = Atomic<UInt64>(0)
    private let origin = ContinuousClock.now

    // The following properties are accessed only on `loop`.
    private(set) lazy var transport: Transport = makeTransport()
    var core: RaftCore?
    var bootstrap: Bootstrap?
    var joinCoordinator: JoinCoordinator
    var state = State()
    var applied: LogIndex = 0
    var hasCommands = false
    /// The sequence numbers of the log write batches that are not yet durable.
    var outstanding = Queue<UInt64>()
    /// The messages to send once the batch with the given number is durable.
    var held = Queue<(number: UInt64, messages: [Message])>()
    var proposals = Queue<Proposal>()
    var opening: Opening?
    /// The last term in which this node proposed the ``opening`` command.
    var openedTerm: Term = 0
    var waiting = Queue<Waiting>()
    /// When the rejection of each host was last logged.
    var refusals: [String: Milliseconds] = [:]
    /// The completion handlers to call at the end of the turn.
    var responses: [() -> Void] = []
    var status: RaftStatus?
    /// The status last passed to `Bootstrap` and `JoinCoordinator`.
    var propagatedStatus: RaftStatus?
    /// When `propagatedStatus` was last passed on.
    var told: Milliseconds = 0
    /// The log index that a new leader must apply before it serves requests.
    ///
    /// It is `nil` until the leader has committed an entry in its term.
    var servesFrom: LogIndex?
    /// The deadline of the leadership transfer in progress.
    var handOverUntil: Milliseconds = 0
    /// The time until which proposals wait for a new leader to become known.
    var holdUntil: Milliseconds = 0
    /// When to fail the proposals still in `waiting` after a loss of leadership.
    var abandonWaitingAt: Milliseconds?
    var disk = DiskWarnings()
    /// The nodes already reported to the core as unreachable; the list is cleared every 50 ms.
    var unreached: [NodeID] = []
    var isSaving = false
    var transfers: [SnapshotTransfer] = []
    var assembler = SnapshotAssembler()
    /// The decoded state of a snapshot that is still being written.
    var decoded: (index: LogIndex, state: State)?
    var isStateNew = false
    /// The reason why this node stopped serving.
    var stopped: String?
    var isClosed = false
    /// The leader, and the address at which this node reaches it.
    var leaderContact: Contact?
    /// The leader at the time this node shut down; this master keeps forwarding requests to it.
    var successor: Contact?
    /// The latest heartbeat, by which its copy on the leader's other connection is recognized.
    var lastHeartbeat: Message?
    var lastTick: Milliseconds = 0
    var lastSlowTick: Milliseconds = 0
    var lastBootstrapTick: Milliseconds = 0
    var ticker: LoopTimer?
    /// The leader's node id and boot id, if known.
    var leaderBoot: (node: NodeID, boot: UInt64)?
    /// The clients that wait for the result of a membership request, by request id.
    var joinClients: [UInt64: JoinClient] = [:]
    var lastJoinRequestID: UInt64 = 0
    var settling = false
    /// The deadline and completion handler of the leadership transfer before shutdown.
    var leaving: (until: Milliseconds, done: @Sendable () -> Void)?
    /// Whether this node has been leader since shutdown began.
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
        support = FormatSupport(level: State.newestFormatLevel, holdsUpgrade: settings.holdsUpgrade)
        boot = MarkedBootID.make(support, random: .random(in: 0 ... .max))
        joinCoordinator = JoinCoordinator(node: node)
        shared = Mutex(Shared(leadership: Leadership(node: node), state: State()))
    }

    private func makeTransport() -> Transport {
        Transport(
            loop: loop, stallLimit: settings.stallLimit, support: support, logger: logger,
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

    /// Returns a unique connection number.
    func nextNumber() -> UInt64 { connectionNumber.wrappingAdd(1, ordering: .relaxed).newValue }

    // MARK: From any thread

    /// Queues an event for the next turn.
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

    /// Starts the tick timer.
    func start() {
        lastTick = now
        ticker = loop.every(.milliseconds(settings.tick)) { [weak self] in self?.timerFired() }
    }

    /// Handles all queued events, then carries out the resulting work.
    private func turn() {
        let time = now
        var isRoutine = true
        for event in inbox.take() {
            if case .received(_, .message) = event {} else { isRoutine = false }
            handle(event, time)
        }
        settle(time, isRoutine: isRoutine)
    }

    private func handle(_ event: Event, _ time: Milliseconds) {
        switch event {
        case .received(let connection, let received): take(received, from: connection, time)
        case .proposal(let proposal):
            if let refusal { return proposal.respond(.failure(refusal)) }
            proposals.append(proposal)
        case .admin(let request, let response): admin(request, mayForward: true, response)
        case .end(.handOver(let limit), let done): handOver(limit: limit, done)
        case .end(.close(let saving), let done): close(saving: saving, done)
        case .call(let body): body(self)
        }
    }

    /// The error for new proposals if the core is not running.
    var refusal: NodeError? {
        if let stopped { return .stopped(stopped) }
        return core == nil ? .notLeader(leader: nil) : nil
    }

    private func timerFired() {
        guard !isClosed else { return }
        let time = now
        let gap = time - lastTick
        lastTick = time
        if gap > 2 * settings.tick {
            // The tick is late, so this process was stalled. Handle the messages that arrived in
            // the meantime before any timeout fires.
            core?.pause(now: time)
            post(.call { $0.tick() })
        } else {
            let before = lastBootstrapTick
            tick()
            settle(time, isRoutine: lastBootstrapTick == before)
        }
    }

    private func tick() {
        let time = now
        if stopped == nil {
            core?.tick(now: time)
            watchStorage(time)
            if let abandonWaitingAt, time >= abandonWaitingAt {
                abandonWaiting(except: core?.ledTerm)
            }
        }
        guard time - lastSlowTick >= 50 else { return }
        lastSlowTick = time
        unreached = []
        joinCoordinator.tick(now: time)
        if let status {
            updateJoinCoordinator(status, time)
            if time - told >= 1000 { propagatedStatus = nil }
        }
        // A member that knows its leader and waits for nothing has only slow timers, and checking
        // them costs more than all its heartbeats.
        let isSettled = status?.leader != nil && bootstrap?.waiting.isEmpty == true
        guard !isSettled || time - lastBootstrapTick >= 250 else { return }
        lastBootstrapTick = time
        bootstrap?.tick(now: time)
    }

    /// Carries out pending work within the turn's limits, publishes the status and flushes the
    /// connections.
    ///
    /// A routine turn has given `Bootstrap` no input, so the addresses and handshakes are still
    /// current. Such a turn has only passed messages or the time to the core.
    func settle(_ time: Milliseconds, isRoutine: Bool = false) {
        guard !settling else { return }
        settling = true
        defer { settling = false }
        let before = status
        var isRoutine = isRoutine
        for round in 1... {
            let acted = runBootstrap(time)
            let stepped = runCore(time)
            let informed = propagateStatus(time)
            let changed = runJoinCoordinator(time)
            guard acted || stepped || informed || changed else { break }
            if acted || informed || changed { isRoutine = false }
            guard round < Self.roundsPerTurn, now - time < Self.turnLimit else {
                post(.call { _ in })
                break
            }
        }
        continueShutdownTransfer(time)
        let isSteady = stopped == nil && handOverUntil == 0 && responses.isEmpty && !isStateNew
        if !isRoutine { leaderContact = status?.leader.flatMap(contact) }
        if !isRoutine || !isSteady || status != before { publish(time) }
        if !isRoutine { connect() }
        continueTransfers(time)
        transport.flush()
    }

    /// Logs a message from `Bootstrap` or `JoinCoordinator`.
    func say(_ line: BootstrapLine) {
        switch line.severity {
        case .notice: logger.notice("\(line.text)")
        case .warning: logger.warning("\(line.text)")
        case .error: logger.error("\(line.text)")
        }
    }
}
