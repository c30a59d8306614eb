import Allocation
import Log
import Model
import Locks

/// Creates volumes for assigns that find no writable one, and lets those assigns wait for them.
///
/// A growth creates a batch of volumes in the background for one ``Layout`` (a group of volumes
/// with equal settings). Each layout has at most one growth in flight, shared by its assigns.
///
/// A growth is registered under the lock of ``SharedState``, so none can be added to a leader term
/// that has ended. That lock is always taken before the coordinator's own.
final class GrowthCoordinator: Sendable {
    /// The maximum number of requests that wait for one growth.
    static let waiterLimit = 10_000

    /// The result of waiting for a growth.
    enum Outcome: Sendable, Hashable {
        /// The assign should try again, usually because a volume was created.
        case progressed
        case failed(String)
        case timedOut
    }

    typealias Waiter = CheckedContinuation<Outcome, Never>

    struct Growth {
        var constraint = PlacementConstraint()
        var sparesFullDisks = true
        /// Whether the timeout has passed; further assigns then fail without waiting.
        var isOverdue = false
        var waiters: [Waiter] = []
    }

    /// Identifies a growth; the term keeps a leftover growth from affecting a later leader term.
    private struct Key: Hashable {
        let term: LeaderTerm
        let layout: LayoutKey
    }

    private enum Admission {
        case start(Key)
        case join(hasSameConstraint: Bool)
        case refuse(AssignRefusal)
    }

    private let shared: SharedState
    private let masters: MasterGroup
    private let creator: VolumeCreator
    private let timeout: Duration
    private let logger: Logger
    private let growths = Mutex<[Key: Growth]>([:])

    init(
        shared: SharedState, masters: MasterGroup, creator: VolumeCreator, timeout: Duration,
        logger: Logger
    ) {
        self.shared = shared
        self.masters = masters
        self.creator = creator
        self.timeout = timeout
        self.logger = logger.countingRepeats()
    }

    var inFlight: [Growth] { growths.withLock { Array($0.values) } }

    /// Waits for a new volume of a layout, and starts a growth if none is in flight.
    func awaitVolume(in layout: LayoutKey, for request: AssignRequest) async throws(AssignRefusal)
        -> Outcome
    {
        let plan = shared.withLock { $0.growthPlan(for: layout, request) }
        var admission = Admission.join(hasSameConstraint: true)
        let outcome = await withCheckedContinuation { (waiter: Waiter) in
            // The waiter is registered first, so that it receives even an immediate failure.
            admission = shared.withLock { admit(waiter, plan, $0) }
            switch admission {
            case .start(let key): start(plan, key)
            case .join: break
            case .refuse: waiter.resume(returning: .progressed)
            }
        }
        if case .refuse(let refusal) = admission { throw refusal }
        // The failed growth was started for a request with a different placement constraint, so
        // this request may still succeed.
        if case (.failed, .join(hasSameConstraint: false)) = (outcome, admission) {
            return .progressed
        }
        return outcome
    }

    /// Returns whether ``awaitGrowths(of:)`` would wait.
    func isGrowing(_ collection: String) -> Bool {
        growths.withLock {
            $0.contains { $0.key.layout.collection.isExactly(collection) && !$0.value.isOverdue }
        }
    }

    /// Waits until a collection has no growth in flight, or until one times out.
    func awaitGrowths(of collection: String) async {
        while true {
            let outcome = await withCheckedContinuation { (waiter: Waiter) in
                let isWaiting = growths.withLock { growths in
                    let growth = growths.first {
                        $0.key.layout.collection.isExactly(collection) && !$0.value.isOverdue
                    }
                    guard let key = growth?.key else { return false }
                    growths[key]?.waiters.append(waiter)
                    return true
                }
                if !isWaiting { waiter.resume(returning: .timedOut) }
            }
            guard outcome != .timedOut else { return }
        }
    }

    /// Starts to create `count` volumes in the background, ahead of demand; 0 selects the default
    /// number.
    ///
    /// Does nothing if the layout has a growth in flight, the leader is still warming up, or no
    /// volume slot is free.
    func growAhead(_ layout: LayoutKey, count: Int) {
        let key = shared.withLock { state -> Key? in
            if let index = state.topology.layouts.find(layout) {
                state.topology.layouts[index].isGrowthPaused = true
            }
            guard let term = state.leader?.term else { return nil }
            let key = Key(term: term, layout: layout)
            guard growths.withLock({ $0[key] == nil }), state.warmUpSecondsLeft == nil,
                state.topology.free(layout.diskType) > 0
            else { return nil }
            growths.withLock { $0[key] = Growth() }
            return key
        }
        guard let key else { return }
        start(shared.withLock { $0.growthPlan(aheadFor: layout, count: count) }, key)
    }

    /// Forgets the growths of a term that has ended, and fails their waiters.
    func endTerm(_ term: LeaderTerm) {
        for key in growths.withLock({ Array($0.keys) }) where key.term == term {
            resumeWaiters(of: key, with: .failed("this master lost leadership")) { $0 = nil }
        }
    }

    /// Adds `waiter` to the layout's growth, and registers a new growth if there is none.
    private func admit(_ waiter: Waiter, _ plan: GrowthPlan, _ state: MasterShared) -> Admission {
        guard let term = state.leader?.term else {
            return .refuse(.notLeader(cause: masters.whyNotLeader))
        }
        let key = Key(term: term, layout: plan.layout)
        let joined = growths.withLock { growths -> Admission? in
            guard let growth = growths[key] else { return nil }
            if growth.isOverdue { return .refuse(.growing(plan.layout, why: nil)) }
            guard growth.waiters.count < Self.waiterLimit else {
                return .refuse(.overloaded(limit: Self.waiterLimit))
            }
            growths[key]?.waiters.append(waiter)
            return .join(
                hasSameConstraint: growth.constraint == plan.constraint
                    && growth.sparesFullDisks == plan.sparesFullDisks)
        }
        if let joined { return joined }
        if state.uploadDelay != nil {
            return .refuse(.warmingUp(seconds: state.warmUpSecondsLeft ?? 1))
        }
        if state.topology.lacksSlots(for: plan) {
            if let cause = PassingShortage(state, layout: plan.layout).cause {
                return .refuse(.unavailable(plan.layout, why: cause))
            }
            return .refuse(.noFreeSlots(plan.layout, why: state.whyFull(plan.layout.diskType)))
        }
        growths.withLock {
            $0[key] = Growth(
                constraint: plan.constraint, sparesFullDisks: plan.sparesFullDisks,
                waiters: [waiter])
        }
        return .start(key)
    }

    /// Runs a registered growth in the background.
    private func start(_ plan: GrowthPlan, _ key: Key) {
        let timer = Task {
            guard (try? await Task.sleep(for: timeout)) != nil,
                (try? await Task.sleep(for: creator.consensus.raftStatus.extraWait)) != nil
            else { return }
            resumeWaiters(of: key, with: .timedOut) { $0?.isOverdue = true }
        }
        Task {
            let report = await creator.grow(plan) { resumeWaiters(of: key, with: .progressed) }
            timer.cancel()
            if let failure = report.failure {
                logger.warning(
                    "volume growth failed",
                    metadata: [
                        "layout": "\(plan.layout)", "created": "\(report.volumes)",
                        "wanted": "\(plan.volumes)", "error": "\(failure)",
                    ])
            }
            let outcome: Outcome =
                report.volumes > 0
                ? .progressed : .failed(report.failure ?? "no volume was created")
            resumeWaiters(of: key, with: outcome) { $0 = nil }
        }
    }

    /// Resumes a growth's waiters with `outcome`.
    ///
    /// `update` changes or removes the growth, atomically with the removal of the waiters.
    private func resumeWaiters(
        of key: Key, with outcome: Outcome, update: (inout Growth?) -> Void = { _ in }
    ) {
        let waiters = growths.withLock { growths in
            let waiters = growths[key]?.waiters ?? []
            growths[key]?.waiters = []
            update(&growths[key])
            return waiters
        }
        for waiter in waiters { waiter.resume(returning: outcome) }
    }
}
