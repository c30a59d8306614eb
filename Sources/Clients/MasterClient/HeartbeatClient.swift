public import PeerCalls
import RPC
public import Log
public import Model
import Locks
public import ReplicaControl

/// The settings of a ``HeartbeatClient``.
public struct HeartbeatConfiguration: Sendable {
    /// The configured masters.
    public var masters: [PeerAddress]
    /// The cluster id and masters that an earlier run persisted.
    public var memory: ClusterMemory
    /// The id that the operator configured for this volume server, or empty.
    ///
    /// If it is empty, a weed master identifies the server by ``ServerReport/id``, and a SeaweedFS
    /// master by `ip:port`.
    public var id = ""
    /// Time between two heartbeats while nothing changes.
    public var interval = Duration.seconds(5)
    /// Called if all configured masters belong to another cluster, in which case no heartbeats are
    /// sent.
    ///
    /// If `nil`, the client continues with the persisted masters instead.
    public var refuse: (@Sendable (ForeignMaster) -> Void)?
    /// Persists a changed ``memory``; may block, and is never called concurrently.
    public var remember: @Sendable (ClusterMemory) -> Void
    /// Whether ``memory`` is stored everywhere; if not, it is persisted once a leader has confirmed it.
    package var isMemorySaved = true

    /// Creates a configuration.
    public init(
        masters: [PeerAddress], memory: ClusterMemory = ClusterMemory(),
        remember: @escaping @Sendable (ClusterMemory) -> Void = { _ in }
    ) {
        self.masters = masters
        self.memory = memory
        self.remember = remember
    }
}

/// Sends a volume server's heartbeats to the current leader.
///
/// The client finds the leader through any known master and opens a stream to it. The first message
/// has the full volume list, and later ones have the changes. Periodic heartbeats carry a hash of
/// the list for the master to verify, or the full list if the master does not support that.
///
/// When the stream breaks or the leader changes, the client reconnects immediately. It polls during
/// an election, and backs off exponentially while no master responds. A mutex guards all mutable
/// state.
public final class HeartbeatClient: Sendable {
    /// The maximum backoff; jitter shortens each delay by up to half, to spread out reconnects.
    public static let longestPause = Duration.seconds(2)
    /// The initial backoff while no master responds.
    static let firstPause = Duration.milliseconds(100)
    /// The polling interval during an election, which normally takes less than a second.
    static let quickPause = Duration.milliseconds(50)
    /// The number of polls at ``quickPause`` before polling slows down.
    static let quickPollLimit = 100
    /// The polling interval during a prolonged election.
    static let steadyPause = Duration.milliseconds(250)
    /// How long the client waits for some master to name a new leader before it retries a failed
    /// leader.
    static let alternativeLeaderWait = Duration.milliseconds(100)
    /// The interval between checks for a change of leader.
    static let successorPause = Duration.milliseconds(300)
    /// The timeout of each query in a check for a change of leader.
    static let leaderProbeTimeout = Duration.milliseconds(250)
    /// The delay before reconnecting when a master says that this server's directories are already
    /// connected.
    ///
    /// The master may not have noticed yet that this server's previous stream has ended.
    static let duplicatePause = Duration.seconds(2)
    /// The timeout of a query, and the initial timeout of a stream's first heartbeat.
    static let responseTimeout = Duration.seconds(2)
    /// The maximum timeout of a stream's first heartbeat.
    ///
    /// The timeout grows after each expiry, because quick retries would overload a busy new leader.
    static let maxResponseTimeout = Duration.seconds(18)
    /// How long a stream must last to count as a success, which resets the backoff.
    ///
    /// A master that accepts each stream and ends it at once would otherwise cause a busy loop.
    static let steadyStream = Duration.seconds(1)
    /// The number of consecutive shorter streams after which reconnects back off.
    static let shortStreamLimit = 3
    /// The maximum number of masters that are tracked.
    static let masterLimit = 32
    /// The maximum size of an address or id from a master; longer ones are ignored.
    static let nameBytes = 255
    /// The maximum number of consecutive redirects that are followed without a delay.
    static let quickRedirections = 3

    /// The server's registration with a leader, and the settings received from that leader.
    public struct Membership: Sendable, Hashable {
        /// The leader.
        public var master: PeerAddress
        /// The size in bytes above which a volume is full; 0 until the leader sends it.
        public var volumeSizeLimit: UInt64
        /// Where the leader wants metrics to be sent.
        public var metrics: MetricsGateway?
        /// Ids of the directories that the leader drains.
        public var closedDirectories: Set<String> = []
        /// Identifies the leader's catalog, and changes with a cluster recovery; 0 without a
        /// catalog.
        public var catalogAuthority: UInt64 = 0
    }

    struct State {
        var authorityObserver: (@Sendable (UInt64) -> Void)?
        var report: ServerReport?
        /// The role in a mirror that the leader has last named.
        var site = (state: SiteState(), isInDoubt: false)
        var serverCount = 0
        var memory: ClusterMemory
        /// Whether a task is persisting `memory`; that task also picks up later changes.
        var isRemembering = false
        var isMemorySaved: Bool
        var membership: Membership?
        /// The reason why `membership` is `nil`.
        var problem = "not connected to a master yet"
        var wake: AsyncStream<Void>.Continuation?
        /// The master that the stream is connected to.
        ///
        /// It is set before the first response, because the master may call this server at once,
        /// and the access check must then find that master in `masterHosts`.
        var target: PeerAddress?
        var waiters: [UInt64: CheckedContinuation<Void, Never>] = [:]
        var nextWaiter: UInt64 = 0
        var isStopping = false
        var firstResponseTimeout = HeartbeatClient.responseTimeout
        var disconnections: [String: Int] = [:]
        var task: Task<Void, Never>?
    }

    /// The client's settings.
    public let configuration: HeartbeatConfiguration
    let channels: PeerChannels
    let logger: Logger
    /// The logger for what every reconnect would report again.
    let retryLogger: Logger
    let state: Mutex<State>

    /// Creates a client, which stays idle until the first ``update(_:)``.
    public init(
        _ configuration: HeartbeatConfiguration, channels: PeerChannels, logger: Logger
    ) {
        self.configuration = configuration
        self.channels = channels
        self.logger = logger
        retryLogger = logger.countingRepeats()
        state = Mutex(
            State(memory: configuration.memory, isMemorySaved: configuration.isMemorySaved))
    }

    /// Replaces the reported state, and sends any changes immediately.
    public func update(_ report: ServerReport) {
        let wake = state.withLock { state -> AsyncStream<Void>.Continuation? in
            guard !state.isStopping else { return nil }
            state.report = report
            if state.task == nil { state.task = Task { await self.run() } }
            return state.wake
        }
        wake?.yield()
    }

    /// Sets a closure that receives the ``Membership/catalogAuthority`` of every heartbeat
    /// response.
    ///
    /// The closure runs before ``membership`` is updated.
    public func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) {
        state.withLock { $0.authorityObserver = observer }
    }

    /// The current registration; `nil` while no leader accepts heartbeats.
    public var membership: Membership? { state.withLock { $0.membership } }

    /// The reason why ``membership`` is `nil`.
    public var problem: String { state.withLock { $0.problem } }

    var site: (state: SiteState, isInDoubt: Bool) { state.withLock { $0.site } }

    var serverCount: Int { state.withLock { $0.serverCount } }

    /// The cluster's id, recovery number and masters, as last learned.
    public var memory: ClusterMemory { state.withLock { $0.memory } }

    /// Waits up to `limit` for a leader to accept heartbeats.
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

    /// Sends a final heartbeat and stops the client, waiting at most `limit`.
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
            // No stream is open, so there is no master to notify.
            task.cancel()
        }
        let timer = Task {
            try? await Task.sleep(for: limit)
            task.cancel()
        }
        await task.value
        timer.cancel()
    }

    /// Merges a master's cluster information into ``memory``; pass the result to ``remember(_:)``.
    ///
    /// If the information comes from the leader (`isLeading`), `masters` replaces the known
    /// masters. Any other master may have been removed from the cluster and be out of date. Its
    /// list is ignored while a leader accepts heartbeats, and is otherwise added to the known
    /// masters.
    func learn(masters: [String], topologyID: String, recoveryNumber: UInt64 = 0, isLeading: Bool)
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
            if memory.topologyID == topologyID {
                memory.epoch = max(memory.epoch, recoveryNumber)
            }
            guard memory != state.memory || (isLeading && !state.isMemorySaved) else { return nil }
            state.memory = memory
            state.isMemorySaved = true
            guard !state.isRemembering else { return nil }
            state.isRemembering = true
            return memory
        }
    }

    /// Persists `update`, and any changes that are made to ``memory`` meanwhile.
    ///
    /// This blocks on disk I/O, so first resume the callers that wait in ``joined(within:)``.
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

    /// Records that `master` accepted a heartbeat, and resumes the waiters.
    func joined(
        _ master: PeerAddress, volumeSizeLimit: UInt64, metrics: MetricsGateway? = nil,
        closed: Set<String> = [], catalogAuthority: UInt64 = 0
    ) {
        // The observer may ask for a report at once, whose reply must have the new directories.
        let observer = state.withLock { state in
            if volumeSizeLimit > 0 { state.membership?.closedDirectories = closed }
            return state.authorityObserver
        }
        observer?(catalogAuthority)
        let (isNew, waiters) = state.withLock { state in
            let isNew = state.membership?.master != master
            state.firstResponseTimeout = HeartbeatClient.responseTimeout
            // Not every response repeats the settings.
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
        if isNew { retryLogger.info("sending heartbeats to master \(master)") }
    }

    /// How often an established stream has broken, by the master's address.
    package var disconnections: [(key: String, value: Int)] {
        state.withLock { $0.disconnections }.sorted { $0.key < $1.key }
    }

    /// Records that no leader accepts heartbeats.
    func left(_ problem: String) {
        let wasMember = state.withLock { state in
            state.problem = problem
            // A requested stop is not counted or logged as a failure.
            guard let master = state.membership.take()?.master, !state.isStopping else {
                return false
            }
            state.disconnections[master.http, default: 0] += 1
            return true
        }
        if wasMember { retryLogger.warning("heartbeat failed: \(problem)") }
    }
}
