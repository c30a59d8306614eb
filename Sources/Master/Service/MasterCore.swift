import Access
import Allocation
package import Log
package import Model
package import Pages
package import Platform
import Raft
import RaftLog
import Sockets
import Locks

/// The master's state and logic, which the HTTP and gRPC handlers share.
package final class MasterCore: Sendable {
    package let configuration: MasterConfiguration
    let consensus: any Consensus
    package let logger: Logger
    /// Whether this master took over the directory of a SeaweedFS master.
    let isSuccessor: Bool
    /// When this master first ran in the directory of a SeaweedFS master, as `Timestamp.utcText` writes it.
    let takeoverTime: String?
    /// The recent log messages, for the status page.
    package let events: EventLog
    package let counters = MasterCounters()
    package let misdirectedServers = MisdirectedServers()
    let shared: SharedState
    /// Whether this master is the leader; atomic because every request reads it.
    let leading = Atomic(false)
    package let masters: MasterGroup
    let streams = StreamCounter()
    let httpListings = ListingSlots()
    let rpcListings = ListingSlots()
    /// Notified when a heartbeat has been applied, and when a leader term ends.
    let heartbeatApplied = Broadcast()
    package let volumeCreator: VolumeCreator
    let growth: GrowthCoordinator
    let intake = IntakeQueue()
    /// The thread for blocking file reads.
    let lane: WorkerPool?
    /// The recent gRPC callers that tried to join, assign or lock without permission.
    ///
    /// They are reported as a health issue.
    let unlistedCallers = UnlistedCallers()
    package let followers = FollowerPoll()
    /// What is wrong with this master's directory, as of the last check.
    let directoryProblem = Mutex<String?>(nil)
    /// The logger for refusals, which volume servers provoke again with every retry.
    let refusalLogger: Logger

    /// Creates a master, which begins to observe `consensus` when ``start()`` is called.
    init(
        configuration: MasterConfiguration, consensus: any Consensus,
        lane: WorkerPool? = nil,
        hostTable: HostTable = HostTable(),
        events: EventLog = EventLog(), logger: Logger
    ) {
        self.configuration = configuration
        self.consensus = consensus
        self.logger = logger
        refusalLogger = logger.countingRepeats()
        self.events = events
        let isTakeover = SeaweedFSMasterState.isThere(in: configuration.directory)
        isSuccessor = !configuration.hasVolumeServer && isTakeover
        takeoverTime = isTakeover ? RaftOffline.created(configuration.directory + "/raft") : nil
        self.lane = lane
        let topology = Topology(
            volumeSizeLimit: configuration.volumeSizeLimit, acceptedVolumeID: 0)
        var system = SystemRandomNumberGenerator()
        shared = SharedState(
            MasterShared(
                topology: topology,
                picks: SeededGenerator(seed: configuration.seed ?? system.next()),
                hasVolumeServer: configuration.hasVolumeServer))
        masters = MasterGroup(
            configuration: configuration, consensus: consensus, hostTable: hostTable,
            leaderChanges: counters.leaderChanges, logger: logger)
        volumeCreator = VolumeCreator(
            configuration: configuration, shared: shared, consensus: consensus,
            creations: counters.volumeCreations, logger: logger)
        growth = GrowthCoordinator(
            shared: shared, masters: masters, creator: volumeCreator,
            timeout: configuration.growthTimeout, logger: logger)
    }

    // Shorthands for the most used properties of `masters`.
    package var topologyID: String { masters.topologyID }
    package var leader: PeerAddress? { masters.leader }
    package var whyNotLeader: String { masters.whyNotLeader }
    package var ownAddress: PeerAddress { masters.ownAddress }
    package var advertised: String { masters.advertised }

    /// The owner of this master's trust in its clock.
    package var clock: TrustedClock { shared.withLock { $0.clock } }

    /// A shorthand for ``SharedState/change(_:)``.
    func change<T>(_ body: (inout MasterShared) throws(Never) -> sending T) -> sending T {
        shared.change(body)
    }

    /// A snapshot of the topology, so that long listings do not hold the lock.
    package var topology: Topology { shared.withLock { $0.topology } }

    /// Returns a snapshot of the topology, or throws unless this master leads.
    ///
    /// The check is part of the snapshot, because a deposed leader's topology is empty.
    package func leaderTopology() throws(ProposalError) -> Topology {
        let snapshot: Topology? = shared.withLock { $0.leader?.term == nil ? nil : $0.topology }
        guard let snapshot else { throw .notLeader(cause: whyNotLeader) }
        return snapshot
    }

    // MARK: Needle keys

    /// Starts `refillKeys(_:)` for the current leader term; does nothing on a follower.
    func refillKeys() {
        if let term = shared.withLock({ $0.leader?.term }) { refillKeys(term) }
    }

    /// Reserves another range of needle keys for `term` in the background.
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
            // A key range may be used only in the term in which it was reserved.
            guard shared.leader?.term == term else { return }
            shared.leader?.keys.finishRefill(try? window.get())
        }
        _ = try window.get()
    }

    /// Commits that no later reservation includes `key` or a smaller one, unless that holds already.
    func raiseKeyCeiling(above key: NeedleKey) async throws(ProposalError) {
        guard key >= shared.withLock({ $0.keyCeiling }),
            case .keyCeiling(let ceiling) = try await consensus.propose(.raiseKeyCeiling(key))
        else { return }
        shared.withLock { $0.keyCeiling = max($0.keyCeiling, ceiling) }
    }

    /// Reserves `count` keys through Raft, above all earlier reservations and all skipped keys.
    func reserveKeys(_ count: UInt64) async throws(ProposalError) -> Range<NeedleKey> {
        try await raiseKeyCeiling(above: shared.withLock { $0.leader?.keys.maxReportedKey ?? 0 })
        switch try await consensus.propose(.reserveKeys(count: count)) {
        case .keys(let window):
            shared.withLock { $0.keyCeiling = max($0.keyCeiling, window.upperBound) }
            return window
        case .refused(let refusal): throw .storage("\(refusal)")
        default: throw .storage("unexpected Raft result for a key reservation")
        }
    }
}
