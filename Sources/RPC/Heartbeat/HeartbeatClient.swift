public import Log
public import Model
internal import Synchronization
public import ReplicaControl

/// How a volume server finds its master and reports to it.
public struct HeartbeatConfiguration: Sendable {
    /// The masters it was told of.
    public var masters: [PeerAddress]
    /// What it remembers from earlier.
    public var memory: ClusterMemory
    /// The id it was given; empty for the report's id, and for `ip:port` to masters of the original.
    public var id = ""
    /// Time between two heartbeats while nothing changes.
    public var interval = Duration.seconds(5)
    /// Is called when the masters it was told of are all of another cluster than the one it remembers; then
    /// it reports to nobody.
    ///
    /// `nil`: it goes on with the masters that it remembers.
    public var refuse: (@Sendable (ForeignMaster) -> Void)?
    /// Is called, never twice at once, when there is something new to remember; may block.
    public var remember: @Sendable (ClusterMemory) -> Void

    /// Reports to the masters it was told of and those it remembers.
    public init(
        masters: [PeerAddress], memory: ClusterMemory = ClusterMemory(),
        remember: @escaping @Sendable (ClusterMemory) -> Void = { _ in }
    ) {
        self.masters = masters
        self.memory = memory
        self.remember = remember
    }
}

/// Reports a volume server's state to whichever master leads, for as long as the server runs.
///
/// It finds the leader through any master it knows, sends the whole list first, a delta as soon as
/// a volume changes, and with every pulse a digest of the list, or the whole list if the master checks no
/// digests. When the stream breaks, or the leader
/// names another, or another leads in place of one that no longer answers, it goes on elsewhere at once.
/// While masters answer and have no leader it looks again and again, else with growing pauses.
public final class HeartbeatClient: Sendable {
    /// The longest pause between two attempts; shorter by up to a half, so that servers do not come
    /// all at once.
    public static let longestPause = Duration.seconds(2)
    /// The first pause while no master answers; the next are longer.
    static let firstPause = Duration.milliseconds(100)
    /// The pause while masters answer and name no leader: an election takes less than a second.
    static let quickPause = Duration.milliseconds(50)
    /// Such pauses in a row, before the election takes too long for that.
    static let quickLooks = 100
    /// The pause from then on.
    static let steadyPause = Duration.milliseconds(250)
    /// How long others get to name another leader than the one that has just failed.
    static let otherTime = Duration.milliseconds(100)
    /// Time between two looks whether another master leads.
    static let successorPause = Duration.milliseconds(300)
    /// Time a living master takes to say who leads, at most.
    static let lifeTime = Duration.milliseconds(250)
    /// Pause after a master said that another server has the same directories: it may not have
    /// noticed yet that the last stream is over.
    static let duplicatePause = Duration.seconds(2)
    /// Time a master may take to answer a question or the first report.
    static let responseTimeout = Duration.seconds(2)
    /// The first report's time grows to this: a new leader that is busy with many lists is not helped by more.
    static let maxResponseTimeout = Duration.seconds(18)
    /// Masters that are asked.
    static let masterLimit = 32
    /// Bytes of an address or id that a master sends; longer ones are not kept.
    static let nameBytes = 255
    /// Redirections in a row that are followed without a pause.
    static let quickRedirections = 3

    /// Where it stands with its master.
    public struct Membership: Sendable, Hashable {
        /// The leader.
        public var master: PeerAddress
        /// Bytes above which a volume is full; 0 before the leader told.
        public var volumeSizeLimit: UInt64
        /// Where the leader wants metrics to be sent.
        public var metrics: MetricsGateway?
        /// Ids of the directories that the leader drains.
        public var closedDirectories: Set<String> = []
        /// Identifies the leader's catalog; 0 if it has none.
        public var catalogAuthority: UInt64 = 0
    }

    struct State {
        var authorityObserver: (@Sendable (UInt64) -> Void)?
        var report: ServerReport?
        var memory: ClusterMemory
        /// Somebody tells what is to be remembered, and goes on until there is nothing new.
        var isRemembering = false
        var membership: Membership?
        /// Why there is no membership.
        var problem = "not connected to a master yet"
        var wake: AsyncStream<Void>.Continuation?
        /// Who is reported to, also before it answered: it may ask for volumes at once.
        var target: PeerAddress?
        var waiters: [UInt64: CheckedContinuation<Void, Never>] = [:]
        var nextWaiter: UInt64 = 0
        var isStopping = false
        var firstResponseTimeout = HeartbeatClient.responseTimeout
        var disconnections: [String: Int] = [:]
        var task: Task<Void, Never>?
    }

    /// What it was told at start.
    public let configuration: HeartbeatConfiguration
    let channels: PeerChannels
    let logger: Logger
    let state: Mutex<State>

    /// Does nothing before the first ``update(_:)``.
    public init(
        _ configuration: HeartbeatConfiguration, channels: PeerChannels, logger: Logger
    ) {
        self.configuration = configuration
        self.channels = channels
        self.logger = logger
        state = Mutex(State(memory: configuration.memory))
    }

    /// What is to be reported from here on; what changed is told at once.
    public func update(_ report: ServerReport) {
        let wake = state.withLock { state -> AsyncStream<Void>.Continuation? in
            guard !state.isStopping else { return nil }
            state.report = report
            if state.task == nil { state.task = Task { await self.run() } }
            return state.wake
        }
        wake?.yield()
    }

    /// Has `observer` called with the catalog authority of every response of a leader, before anything else
    /// learns of that response.
    public func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) {
        state.withLock { $0.authorityObserver = observer }
    }

    /// The leader that takes the reports; `nil` while there is none.
    public var membership: Membership? { state.withLock { $0.membership } }

    /// Why there is no membership.
    public var problem: String { state.withLock { $0.problem } }

    /// What is remembered.
    public var memory: ClusterMemory { state.withLock { $0.memory } }

    /// Waits until a leader takes the reports, at most so long.
    public func joined(within limit: Duration) async -> Membership? {
        let id = state.withLock { state in
            state.nextWaiter += 1
            return state.nextWaiter
        }
        await withCheckedContinuation { continuation in
            let isOver = state.withLock { state in
                if state.membership != nil || state.isStopping { return true }
                state.waiters[id] = continuation
                return false
            }
            guard !isOver else { return continuation.resume() }
            Task {
                try? await Task.sleep(for: limit)
                self.state.withLock { $0.waiters.removeValue(forKey: id) }?.resume()
            }
        }
        return membership
    }

    /// Tells the master that this server goes, waits until it was told, at most so long, and ends.
    public func stop(within limit: Duration) async {
        let (task, wake, waiters) = state.withLock { state in
            state.isStopping = true
            state.authorityObserver = nil
            defer { state.waiters = [:] }
            return (state.task, state.wake, state.waiters.values)
        }
        for waiter in waiters { waiter.resume() }
        guard let task else { return }
        if let wake {
            wake.yield()
        } else {
            // it looks for a master: nobody has to be told
            task.cancel()
        }
        let timer = Task {
            try? await Task.sleep(for: limit)
            task.cancel()
        }
        await task.value
        timer.cancel()
    }

    /// Notes what a master said of its cluster; returns what ``remember(_:)`` is to be given.
    ///
    /// Whoever takes the reports, `isLeading`, knows who the masters are. What others say is of use only
    /// while nobody does, and then beside what is known: one that was removed may still name the masters
    /// of its time.
    func learn(masters: [String], topologyID: String, epoch: UInt64 = 0, isLeading: Bool)
        -> ClusterMemory?
    {
        state.withLock { state -> ClusterMemory? in
            var memory = state.memory
            var heard = masters.filter {
                $0.utf8.count <= HeartbeatClient.nameBytes && PeerAddress($0) != nil
            }
            if !isLeading {
                heard = state.membership == nil ? heard + memory.masters : []
            }
            if !heard.isEmpty {
                var seen: Set<PeerAddress> = []
                memory.masters = heard.filter {
                    PeerAddress($0).map { seen.insert($0).inserted } == true
                }
                .prefix(HeartbeatClient.masterLimit).sorted()
            }
            if memory.topologyID.isEmpty, topologyID.utf8.count <= HeartbeatClient.nameBytes {
                memory.topologyID = topologyID
            }
            if memory.topologyID == topologyID { memory.epoch = max(memory.epoch, epoch) }
            guard memory != state.memory else { return nil }
            state.memory = memory
            guard !state.isRemembering else { return nil }
            state.isRemembering = true
            return memory
        }
    }

    /// Tells what is known of the cluster to be remembered, until nothing is newer.
    ///
    /// That waits for the disk, so it comes after all that is waited for.
    func remember(_ update: ClusterMemory?) {
        var new = update
        while let told = new {
            configuration.remember(told)
            new = state.withLock { state in
                state.isRemembering = state.memory != told
                return state.isRemembering ? state.memory : nil
            }
        }
    }

    /// The master answered: reports are taken.
    func joined(
        _ master: PeerAddress, volumeSizeLimit: UInt64, metrics: MetricsGateway? = nil,
        closed: Set<String> = [], catalogAuthority: UInt64 = 0
    ) {
        state.withLock { $0.authorityObserver }?(catalogAuthority)
        let (isNew, waiters) = state.withLock { state in
            let isNew = state.membership?.master != master
            state.firstResponseTimeout = HeartbeatClient.responseTimeout
            // only the first answer tells it
            if isNew || volumeSizeLimit > 0 {
                state.membership = Membership(
                    master: master, volumeSizeLimit: volumeSizeLimit, metrics: metrics,
                    closedDirectories: closed)
            }
            state.membership?.catalogAuthority = catalogAuthority
            defer { state.waiters = [:] }
            return (isNew, state.waiters.values)
        }
        for waiter in waiters { waiter.resume() }
        if isNew { logger.info("sending heartbeats to master \(master)") }
    }

    /// How often an established stream has broken, by the master's address.
    package var disconnections: [(key: String, value: Int)] {
        state.withLock { $0.disconnections }.sorted { $0.key < $1.key }
    }

    /// Reports are no longer taken.
    func left(_ problem: String) {
        let wasMember = state.withLock { state in
            state.problem = problem
            // a stop is no news to whoever asked for it
            guard let master = state.membership.take()?.master, !state.isStopping else {
                return false
            }
            state.disconnections[master.http, default: 0] += 1
            return true
        }
        if wasMember { logger.warning("heartbeat failed: \(problem)") }
    }
}
