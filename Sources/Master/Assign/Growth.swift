import Log
import Model
import Synchronization
import Wire

/// Volumes being made for a layout, and the requests that wait for one of them.
struct GrowthInFlight {
    /// Where they are made.
    var whereabouts = PlacementConstraint()
    /// It has taken longer than requests wait.
    var isOverdue = false
    var waiters: [CheckedContinuation<GrowthOutcome, Never>] = []
}

/// What waiting for volumes gave.
enum GrowthOutcome: Sendable, Hashable {
    /// At least one volume was made since.
    case progressed
    case failed(String)
    case timedOut
}

/// A wish for volumes.
struct GrowthPlan: Sendable {
    var layout: LayoutKey
    var whereabouts = PlacementConstraint()
    var volumes: Int
    var preallocate: UInt64 = 0
    /// The size that each volume has from the start, as one does that is restored.
    var bytes: UInt64 = 0
    /// The servers, as `host:port`, that must not get a replica.
    var excluded: Set<String> = []
}

/// What making volumes gave.
struct GrowthReport: Sendable {
    /// Volumes made.
    var volumes = 0
    /// Copies of volumes made.
    var copies = 0
    /// Why there are not more.
    var failure: String?
}

extension Layout {
    /// Whether every writable volume is nearly full and nobody has tried to make more just now.
    var wantsRoom: Bool { roomy == 0 && !isGrowthPaused }
}

extension MasterShared {
    /// Layouts in use whose roomy volumes have for long been fewer than half of what they once
    /// were, with how many to make.
    mutating func layoutsWanting(now: ContinuousClock.Instant) -> [(LayoutKey, Int)] {
        var wanting: [(LayoutKey, Int)] = []
        for index in topology.layouts.indices {
            topology.layouts[index].isGrowthPaused = false
            let layout = topology.layouts[index]
            guard layout.isUsed, layout.roomy * 2 < layout.bestRoomy else {
                topology.layouts[index].fewSince = nil
                continue
            }
            let since = layout.fewSince ?? now
            topology.layouts[index].fewSince = since
            guard now - since >= MasterCore.fewVolumesGrace else { continue }
            topology.layouts[index].fewSince = nil
            topology.layouts[index].isUsed = false
            topology.layouts[index].bestRoomy = layout.roomy
            wanting.append((layout.key, layout.bestRoomy - layout.roomy))
        }
        return wanting
    }
}

extension MasterCore {
    /// Requests that may wait for the volumes of one layout.
    static let growthWaiters = 10_000
    /// How long a layout may have few volumes before more are made: its servers may be restarting.
    static let fewVolumesGrace = Duration.seconds(30)

    private enum Step {
        case start(LeaderTerm)
        /// Volumes are being made, in the same place or another.
        case join(isSamePlace: Bool)
        case refuse(AssignRefusal)
    }

    /// Waits for a volume for a request: one being made already, or one made for it.
    func awaitGrowth(_ request: AssignRequest) async throws(AssignRefusal) -> GrowthOutcome {
        let plan = GrowthPlan(
            layout: request.layout, whereabouts: request.whereabouts,
            volumes: request.volumes > 0 ? request.volumes : usualGrowth(request.layout),
            preallocate: request.preallocate)
        // Entered before anything is made: what fails at once has somebody to tell why.
        var step = Step.join(isSamePlace: true)
        let outcome = await withCheckedContinuation { waiter in
            step = shared.withLock { enter(plan, waiter, in: &$0) }
            switch step {
            case .start(let term): startGrowth(plan, term)
            case .join: break
            case .refuse: waiter.resume(returning: .progressed)
            }
        }
        if case .refuse(let refusal) = step { throw refusal }
        // That another place is full says nothing of this one.
        if case (.failed, .join(isSamePlace: false)) = (outcome, step) { return .progressed }
        return outcome
    }

    /// Waits until no volumes of a collection are being made, or that takes longer than requests wait.
    func awaitGrowths(of collection: String) async {
        while true {
            let outcome = await withCheckedContinuation {
                (waiter: CheckedContinuation<GrowthOutcome, Never>) in
                let isWaiting = shared.withLock { shared in
                    let growth = shared.leader?.growths.first {
                        $0.key.collection.isExactly(collection) && !$0.value.isOverdue
                    }
                    guard let layout = growth?.key else { return false }
                    shared.leader?.growths[layout]?.waiters.append(waiter)
                    return true
                }
                if !isWaiting { waiter.resume(returning: .timedOut) }
            }
            guard outcome != .timedOut else { return }
        }
    }

    /// Lets a request wait for its layout's growth, or says why it cannot.
    private func enter(
        _ plan: GrowthPlan, _ waiter: CheckedContinuation<GrowthOutcome, Never>,
        in shared: inout MasterShared
    ) -> Step {
        guard let term = shared.leader?.term else {
            return .refuse(.notLeader(cause: whyNotLeader))
        }
        if let growth = shared.leader?.growths[plan.layout] {
            if growth.isOverdue { return .refuse(.growing(plan.layout, why: nil)) }
            guard growth.waiters.count < MasterCore.growthWaiters else {
                return .refuse(.overloaded(limit: MasterCore.growthWaiters))
            }
            shared.leader?.growths[plan.layout]?.waiters.append(waiter)
            return .join(isSamePlace: growth.whereabouts == plan.whereabouts)
        }
        if let seconds = shared.warmUpSecondsLeft {
            return .refuse(.warmingUp(seconds: seconds))
        }
        if shared.topology.free(plan.layout.diskType) == 0 {
            return .refuse(.noFreeSlots(plan.layout, why: shared.whyFull(plan.layout.diskType)))
        }
        shared.leader?.growths[plan.layout] = GrowthInFlight(
            whereabouts: plan.whereabouts, waiters: [waiter])
        return .start(term)
    }

    /// Makes volumes in the background, unless some are being made.
    ///
    /// `count` 0 makes as many as for a layout without any.
    func growAhead(_ layout: LayoutKey, count: Int) {
        let term = shared.withLock { shared -> LeaderTerm? in
            if let index = shared.topology.layouts.find(layout) {
                shared.topology.layouts[index].isGrowthPaused = true
            }
            guard shared.leader?.growths[layout] == nil,
                shared.warmUpSecondsLeft == nil,
                shared.topology.free(layout.diskType) > 0
            else { return nil }
            shared.leader?.growths[layout] = GrowthInFlight()
            return shared.leader?.term
        }
        guard let term else { return }
        startGrowth(
            GrowthPlan(layout: layout, volumes: count > 0 ? count : usualGrowth(layout)), term)
    }

    /// How many volumes are made at once for a layout when nobody says.
    private func usualGrowth(_ layout: LayoutKey) -> Int {
        let (free, others) = shared.withLock { shared in
            let topology = shared.topology
            let others = topology.layouts.count { $0.volumeCount > 0 && $0.key != layout }
            return (topology.free(layout.diskType), others)
        }
        return GrowthRule.volumes(copies: layout.replication.copies, free: free, others: others)
    }

    /// Runs a growth that is already entered in `growths`.
    private func startGrowth(_ plan: GrowthPlan, _ term: LeaderTerm) {
        let overdue = Task {
            guard (try? await Task.sleep(for: configuration.growthTimeout)) != nil,
                (try? await Task.sleep(for: extraWait)) != nil
            else { return }
            wake(plan.layout, term, .timedOut) { $0.leader?.growths[plan.layout]?.isOverdue = true }
        }
        Task {
            let report = await grow(plan) { wake(plan.layout, term, .progressed) { _ in } }
            overdue.cancel()
            if let failure = report.failure {
                logger.warning(
                    "volume growth failed",
                    metadata: [
                        "layout": "\(plan.layout)", "created": "\(report.volumes)",
                        "wanted": "\(plan.volumes)", "error": "\(failure)",
                    ])
            }
            let outcome: GrowthOutcome =
                report.volumes > 0
                ? .progressed : .failed(report.failure ?? "no volume was created")
            wake(plan.layout, term, outcome) { $0.leader?.growths[plan.layout] = nil }
        }
    }

    /// Answers every request that waits for a layout, after `change`.
    ///
    /// A growth of an earlier term has nobody who waits.
    private func wake(
        _ layout: LayoutKey, _ term: LeaderTerm, _ outcome: GrowthOutcome,
        _ change: (inout MasterShared) -> Void
    ) {
        let waiters = shared.withLock {
            shared -> [CheckedContinuation<GrowthOutcome, Never>] in
            guard shared.leader?.term == term, let growth = shared.leader?.growths[layout] else {
                return []
            }
            let waiters = growth.waiters
            shared.leader?.growths[layout]?.waiters = []
            change(&shared)
            return waiters
        }
        for waiter in waiters { waiter.resume(returning: outcome) }
    }
}

extension MasterShared {
    /// Servers named in an error.
    private static let namedServers = 20

    /// Why there is no room for so many volumes of a disk type; `nil` when there is.
    func shortage(for wanted: Int, _ diskType: String) -> String? {
        let free = topology.free(diskType)
        guard free < wanted else { return nil }
        return "only \(free) volumes left, not enough for \(wanted): \(whyFull(diskType))"
    }

    /// Why no server takes another volume of a disk type.
    func whyFull(_ diskType: String) -> String {
        // Sorting thousands would hold up other requests, and only a few are named.
        let servers =
            topology.servers.count > MasterShared.namedServers
            ? topology.servers.values : topology.sortedServers
        if servers.isEmpty {
            return "no volume server is connected" + (foreigner.map { "; \($0)" } ?? "")
        }
        return servers.lazy.map { $0.whyFull(diskType) }
            .listed(MasterShared.namedServers, separator: "; ")
    }
}
