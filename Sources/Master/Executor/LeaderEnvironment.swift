import Allocation
import Cluster
import Log
import Model
import Platform
import ReplicaControl
import Locks

/// Connects the jobs of one scheduler to the master's state, Raft, and the volume servers.
final class LeaderEnvironment: ClusterEnvironment {
    static let ended = StepError(.cancelled, "this master lost leadership")
    static let stopped = StepError(.cancelled, "stopped")

    private let shared: SharedState
    private let consensus: any Consensus
    private let intake: IntakeQueue
    private let logger: Logger
    private let commits = CommitQueue()
    private let leadership = LeadershipCheck()
    private let directives = DirectiveQueue()

    init(shared: SharedState, consensus: any Consensus, intake: IntakeQueue, logger: Logger) {
        self.shared = shared
        self.consensus = consensus
        self.intake = intake
        self.logger = logger
    }

    /// Runs `body` on the master's state under its lock; throws if the leader term has ended or
    /// this environment's scheduler was replaced.
    func change<R: Sendable>(_ body: (inout MasterShared) -> R) throws(StepError) -> R {
        let result = shared.change { $0.leader?.environment === self ? R?.some(body(&$0)) : nil }
        guard let result else { throw LeaderEnvironment.ended }
        return result
    }

    func withState<R: Sendable>(
        _ body: (inout Scheduler, any ClusterMap, Conditions) -> R
    ) throws(StepError) -> R {
        let hasBacklog = intake.hasBacklog
        return try change { shared in
            var conditions = shared.conditions
            conditions.hasHeartbeatBacklog = hasBacklog
            // Move the leader state out, so that mutating the scheduler does not copy it.
            guard var leader = shared.leader.take() else { preconditionFailure("no leader") }
            let result = body(&leader.scheduler, shared.topology, conditions)
            shared.leader = consume leader
            return result
        }
    }

    func waitForStateChange(after stateVersion: UInt64, within limit: Duration) async {
        await shared.stateChanged.wait(within: limit) {
            shared.withLock { $0.stateVersion != stateVersion }
        }
    }

    func sleep(_ duration: Duration) async throws(StepError) {
        guard (try? await Task.sleep(for: duration)) != nil else { throw LeaderEnvironment.stopped }
        try change { _ in }
    }

    var siteMemory: SiteMemory {
        get throws(StepError) {
            guard let memory = try change({ $0.leader?.site }) else {
                throw LeaderEnvironment.ended
            }
            return memory
        }
    }

    func notifyStateChanged() { shared.change { $0.stateVersion += 1 } }

    func commit(_ changes: [CatalogChange]) async -> [Result<CatalogOutcome, StepError>] {
        guard !changes.isEmpty else { return [] }
        if Task.isCancelled { return changes.map { _ in .failure(LeaderEnvironment.stopped) } }
        let refusals = changes.map(refusal)
        let readable = zip(changes, refusals).compactMap { $1 == nil ? $0 : nil }
        var results = await commits.commit(readable) { [self] in await propose($0) }[...]
        return refusals.map { $0.map { .failure($0) } ?? results.removeFirst() }
    }

    func confirmLeadership() async throws(StepError) {
        // This command changes nothing.
        let isLeading = await leadership.passes { [consensus] in
            (try? await consensus.propose(.raiseKeyCeiling(0))) != nil
        }
        guard isLeading else { throw LeaderEnvironment.ended }
    }

    /// Refuses a change unless every master can decode it, because one that cannot would stop.
    private func refusal(of change: CatalogChange) -> StepError? {
        let decoded = try? MasterCommand(decoding: MasterCommand.changeCatalog([change]).encoded)
        return decoded == nil ? StepError(.failed, "the encoding has impossible sizes") : nil
    }

    func newEncoding(_ ratio: ShardRatio?) -> Encoding {
        Encoding(id: .random(in: 1...(.max)), ratio: ratio, startedAt: WallClock.nanoseconds)
    }

    private func propose(_ changes: [CatalogChange]) async -> Result<[CatalogOutcome], StepError> {
        guard (try? change { _ in true }) != nil else { return .failure(LeaderEnvironment.ended) }
        let result: Result<[CatalogOutcome], StepError>
        do throws(ProposalError) {
            switch try await consensus.propose(.changeCatalog(changes)) {
            case .catalogChanged(let outcomes) where outcomes.count == changes.count:
                result = .success(outcomes)
            case let other:
                result = .failure(StepError(.failed, "unexpected Raft result: \(other)"))
            }
        } catch {
            result = .failure(StepError(.failed, "cannot commit to the catalog: \(error)"))
        }
        // Reload the catalog even after a failure or a change of term, since the entry may still
        // have been committed.
        var isCurrent = true
        for (number, batch) in changes.batches(of: Topology.refreshLimit).enumerated() {
            if number > 0 { await Task.yield() }
            isCurrent = shared.change { shared in
                guard shared.leader != nil else { return false }
                shared.topology.catalog = consensus.state.catalog
                shared.noteCommitted(Array(batch))
                return shared.leader?.environment === self
            }
        }
        return isCurrent ? result : .failure(LeaderEnvironment.ended)
    }

    func perform(
        _ directive: Directive, on server: ConnectedServer, timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> DirectiveReply {
        let peer = try await link(to: server, within: timeout).peer
        return try await directives.perform(
            directive, on: server.key, peer, timeout: timeout, progress: progress)
    }

    /// Waits until a server can accept directives, and returns the link to it.
    ///
    /// A server rejects directives until a heartbeat response has told it the catalog's id,
    /// ``Catalog/authority``.
    func link(to server: ConnectedServer, within timeout: Duration) async throws(StepError)
        -> ServerLink
    {
        let deadline = ContinuousClock.now + timeout
        while !Task.isCancelled {
            let (link, isTold, stateVersion) = try change { shared in
                let node = shared.topology.servers[server.key]
                return (
                    node?.link, node?.sentAuthority == shared.topology.catalog.authority,
                    shared.stateVersion
                )
            }
            guard let link else { throw StepError(.unreachable, "it has disconnected") }
            if isTold { return link }
            let left = deadline - .now
            guard left > .zero else { throw StepError(.unreachable, "it is not responding") }
            await waitForStateChange(after: stateVersion, within: left)
        }
        throw LeaderEnvironment.stopped
    }

    func log(_ level: ClusterLogLevel, _ message: String) {
        switch level {
        case .debug: logger.debug("\(message)")
        case .info: logger.info("\(message)")
        case .warning: logger.warning("\(message)")
        case .error, .bug: logger.error("\(message)")
        }
    }
}

extension MasterShared {
    /// Refreshes the volumes affected by committed catalog changes, and wakes waiting jobs.
    mutating func noteCommitted(_ changes: [CatalogChange]) {
        for id in changes.compactMap(\.volume) where topology.legacyMembership.know(id) {
            leader?.pendingLegacyUpdates.insert(id)
        }
        topology.noteCommitted(changes)
        stateVersion += 1
    }
}

extension StepError {
    /// Converts the error of a call; in a cancelled task, every error counts as a cancellation.
    init(_ error: PeerError) {
        let kind: Kind =
            switch error.kind {
            case .notFound: .notFound
            case .refused: .refused
            case .failed: .failed
            case .unreachable: .unreachable
            }
        self = Task.isCancelled ? LeaderEnvironment.stopped : StepError(kind, error.description)
    }
}
