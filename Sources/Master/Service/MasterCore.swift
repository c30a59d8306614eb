import Access
import Allocation
import Log
import Model
import Pages
import Platform
import Raft
import Sockets
import Synchronization

/// What the answers of a master are made from; behind one lock that is held for short steps only.
struct MasterShared {
    /// `nil` while this master does not lead; the topology is empty then.
    var leader: LeaderState?
    /// The number of the last leader term.
    var lastLeaderTerm: UInt64 = 0
    /// Grows with every heartbeat, commit and term: what was missing before may be there now.
    var news: UInt64 = 0
    var topology: Topology
    /// That of a term that has ended, until it is freed: a large one would hold up Raft's thread.
    var discarded: Topology?
    /// What the last term that this master led began with.
    var firstKeys: (term: Term, keys: Range<NeedleKey>)?
    /// The first key in no window, as far as known here.
    var keyCeiling: UInt64 = 1
    var picks: SeededGenerator
    var cookies = CookieSource()
    /// Servers whose largest key was too large to count.
    var oddKeyServers: Set<String> = []
    /// Why a volume server of another cluster was refused, as long as none of this one has come.
    var foreigner: String?
    var identityConflicts = IdentityConflicts()
    /// Volumes whose id was too far above the others to count.
    var oddVolumes: Set<VolumeID> = []
    /// Vacuum does nothing by itself.
    var isVacuumDisabled = false
    var watchers = Watchers()
    /// New lock rings are told soon.
    var isRingScheduled = false
    var assigned: UInt64 = 0
    var lookedUp: UInt64 = 0
}

/// The master without its network side.
final class MasterCore: Sendable {
    let configuration: MasterConfiguration
    let consensus: any Consensus
    let logger: Logger
    /// A master of the original had its directory.
    let isSuccessor: Bool
    /// What the log said last.
    let events: EventLog
    let counters = MasterCounters()
    let shared: Mutex<MasterShared>
    /// Whether it leads; what is asked for with every request.
    let leading = Atomic(false)
    let masters: MasterGroup
    let streams = StreamCounter()
    /// Tells that a heartbeat was taken.
    let heartbeatNews = Broadcast()
    /// Tells that ``MasterShared/news`` has grown.
    let clusterNews = Broadcast()
    let intake = IntakeQueue()
    /// Where files are read, which blocks.
    let lane: WorkerPool?
    /// Callers that lacked a permission which earlier releases did not require.
    let unlistedCallers = UnlistedCallers()
    let followerReloads = FollowerReloads()

    /// A master that follows `consensus` from ``start()`` on.
    init(
        configuration: MasterConfiguration, consensus: any Consensus,
        lane: WorkerPool? = nil,
        hostTable: HostTable = HostTable(),
        events: EventLog = EventLog(), logger: Logger
    ) {
        self.configuration = configuration
        self.consensus = consensus
        self.logger = logger
        self.events = events
        isSuccessor =
            !configuration.hasVolumeServer && OriginalState.isThere(in: configuration.directory)
        self.lane = lane
        let topology = Topology(
            volumeSizeLimit: configuration.volumeSizeLimit, acceptedVolumeID: 0)
        var system = SystemRandomNumberGenerator()
        shared = Mutex(
            MasterShared(
                topology: topology,
                picks: SeededGenerator(seed: configuration.seed ?? system.next())))
        masters = MasterGroup(
            configuration: configuration, consensus: consensus, hostTable: hostTable,
            leaderChanges: counters.leaderChanges, logger: logger)
    }

    // Shorthands for the most used properties of `masters`.
    var topologyID: String { masters.topologyID }
    var leader: PeerAddress? { masters.leader }
    var whyNotLeader: String { masters.whyNotLeader }
    var ownAddress: PeerAddress { masters.ownAddress }
    var advertised: String { masters.advertised }

    /// Changes what is known, and tells the scheduler, those who wait for news, and the watchers.
    ///
    /// Watchers are told while the lock is held, so that all hear it in the order it happened.
    func change<T>(_ body: (inout MasterShared) throws(Never) -> sending T) -> sending T {
        var hasNews = false
        defer { if hasNews { clusterNews.tellSoon() } }
        return shared.withLock { shared in
            let (news, wasCurrent) = (shared.news, shared.topology.outdated.isEmpty)
            let result = body(&shared)
            shared.publish()
            // Only once: waiters read the state through here, and would keep waking each other.
            if wasCurrent, !shared.topology.outdated.isEmpty { shared.news += 1 }
            hasNews = shared.news != news
            return result
        }
    }

    /// What is known of servers and volumes now.
    ///
    /// A copy, so that writing all of it as text does not hold the lock.
    var topology: Topology { shared.withLock { $0.topology } }

    // MARK: Needle keys

    /// Fetches a window in the background.
    func refillKeys() {
        if let term = shared.withLock({ $0.leader?.term }) { refillKeys(term) }
    }

    /// Fetches a window for a leader term, in the background.
    func refillKeys(_ term: LeaderTerm) {
        Task {
            do {
                try await fetchKeys(term)
            } catch {
                guard isCurrent(term) else { return }
                logger.error("cannot reserve needle keys", metadata: ["error": "\(error)"])
            }
        }
    }

    private func fetchKeys(_ term: LeaderTerm) async throws(ProposalError) {
        let count = shared.withLock { $0.leader?.keys.refillCount(now: .now) }
        guard let count else { return }
        let window: Result<Range<NeedleKey>, ProposalError>
        do {
            window = .success(try await reserveKeys(count))
        } catch {
            window = .failure(error)
        }
        shared.withLock { shared in
            // A window belongs to the term it was reserved in.
            guard shared.leader?.term == term else { return }
            shared.leader?.keys.finishRefill(try? window.get())
        }
        _ = try window.get()
    }

    /// Takes keys from the log, past the windows.
    func reserveKeys(_ count: UInt64) async throws(ProposalError) -> Range<NeedleKey> {
        switch try await consensus.propose(.reserveKeys(count: count)) {
        case .keys(let window):
            shared.withLock { $0.keyCeiling = max($0.keyCeiling, window.upperBound) }
            return window
        case .refused(let refusal): throw .storage("\(refusal)")
        default: throw .storage("unexpected Raft result for a key reservation")
        }
    }
}
