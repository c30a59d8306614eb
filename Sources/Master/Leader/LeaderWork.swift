import Allocation
package import Cluster
import Log
import Model
import Platform
import Locks

/// The background tasks that run for the duration of a leader term.
extension MasterCore {
    /// How long a new leader waits to hear whether all masters support the catalog.
    private static let supportTimeout = Duration.milliseconds(250)
    /// The pause after a failure to turn the catalog on.
    private static let enablingPause = Duration.milliseconds(100)
    /// The interval in seconds between checks for a shortage of writable volumes.
    private static let growthSeconds = 5

    /// The executor that accepts job requests; `nil` unless this master is the leader.
    package var executor: Executor? { shared.executor }

    /// Runs the background tasks until the end of the term cancels them.
    func lead(_ term: LeaderTerm) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.schedule(term) }
            group.addTask { await self.syncLegacyMembership(term) }
            group.addTask { await self.updateOutdatedVolumes() }
            group.addTask { await self.trimMemory() }
            group.addTask { await SuspectedServers(core: self).watch() }
            var seconds = 0
            // Each iteration adds one "second" to every server's time without a heartbeat. The real
            // interval is 1 s by default, and scales with the heartbeat timeout, so that a server
            // counts as unresponsive after half of that timeout.
            let step = configuration.reportTimeout / (2 * ServerNode.silenceLimit)
            while (try? await Task.sleep(for: step)) != nil {
                // Release the lock after each server, because a network partition can silence many
                // servers at once.
                for key in change({ $0.topology.countSilentSecond() }) {
                    guard let url = change({ $0.topology.noteSilence(of: key) }) else { continue }
                    logger.warning("volume server is not responding", metadata: ["url": "\(url)"])
                    await Task.yield()
                }
                let references = shared.withLock { ClusterClocks.references(in: $0.topology) }
                clock.update { $0.hear(references) }
                change { $0.topology.advance(to: WallClock.seconds) }
                seconds += 1
                if seconds.isMultiple(of: MasterCore.growthSeconds) { tick(now: .now) }
            }
        }
    }

    private func updateOutdatedVolumes() async {
        func hasWork() -> Bool { shared.withLock { !$0.topology.outdated.isEmpty } }
        while !Task.isCancelled {
            if hasWork() {
                change { $0.topology.updateOutdated() }
                await Task.yield()
            } else {
                await shared.stateChanged.wait(within: nil, unless: hasWork)
            }
        }
    }

    /// Returns free heap memory to the system once the servers have reconnected, and then
    /// periodically.
    private func trimMemory() async {
        repeat {
            guard (try? await Task.sleep(for: .seconds(1))) != nil else { return }
        } while shared.withLock({ $0.warmUpSecondsLeft != nil })
        repeat {
            await ListingExecutor.run { MemoryUse.trimHeap() }
        } while (try? await Task.sleep(for: .seconds(300))) != nil
    }

    /// Ends the ``WarmUp`` if it has timed out, and creates volumes for layouts with too few
    /// writable ones.
    func tick(now: ContinuousClock.Instant) {
        let (wanting, isLate) = shared.withLock { shared in
            let isLate = shared.leader?.warmUp.expire(now: now) ?? false
            shared.topology.endFallbacks()
            let disks = ClusterHistory.disks(in: shared.topology)
            let jobs = shared.leader?.scheduler.running.values.map(\.kind) ?? []
            shared.history.sample(disks, jobs: jobs, at: now)
            return (shared.layoutsToGrow(now: now), isLate)
        }
        if isLate {
            let missing = shared.withLock { $0.leader?.warmUp.awaitedURLs ?? [] }
            logger.warning(
                "timed out waiting for previously known volume servers to reconnect",
                metadata: ["servers": "\(missing.listed())"])
        }
        for (layout, count) in wanting { growth.growAhead(layout, count: count) }
    }

    /// Waits until the leader has determined whether the catalog is on, that is, stored in Raft.
    ///
    /// The catalog stays off until every master supports it. Heartbeat responses say whether it is
    /// on, and a premature "off" would make a volume server stop using epochs.
    func awaitCatalog() async throws(ProposalError) {
        func state() -> Bool? {
            shared.withLock { $0.leader?.term == nil ? nil : $0.leader?.environment != nil }
        }
        while let isSettled = state(), !Task.isCancelled {
            if isSettled { return }
            await masters.raftStatusChanged.wait(within: nil) {
                shared.withLock { $0.leader == nil || $0.leader?.environment != nil }
            }
        }
        throw .notLeader(cause: whyNotLeader)
    }

    private func schedule(_ term: LeaderTerm) async {
        let timeout = configuration.holdsUpgrade ? .zero : MasterCore.supportTimeout + extraWait
        // If the catalog is already on, wait without a timeout: after a `weed raft recover`, it
        // cannot be trusted until `enableCatalog` has recorded the recovery in it.
        if await !enableCatalog(within: consensus.state.catalog.isEnabled ? nil : timeout) {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.execute(term) }
                _ = await enableCatalog(within: nil)
                group.cancelAll()
            }
        }
        await execute(term)
    }

    /// Turns the catalog on as soon as every master supports it; returns whether it is on.
    private func enableCatalog(within timeout: Duration?) async -> Bool {
        let deadline = timeout.map { ContinuousClock.now + $0 }
        while !Task.isCancelled {
            let raftStatus = consensus.raftStatus
            if consensus.state.catalog.authority == raftStatus.authority { return true }
            if raftStatus.supportsCatalog {
                let command = MasterCommand.enableCatalog(authority: raftStatus.authority)
                if (try? await consensus.propose(command)) == .catalogEnabled {
                    logger.info("the volume catalog is on")
                } else {
                    try? await Task.sleep(for: MasterCore.enablingPause)
                }
                continue
            }
            let left = deadline.map { $0 - .now } ?? .seconds(1)
            guard left > .zero else { break }
            await masters.raftStatusChanged.wait(within: left) {
                consensus.raftStatus.supportsCatalog
            }
        }
        return false
    }

    /// Runs a new scheduler and its jobs until the task is cancelled.
    ///
    /// The scheduler starts from the catalog in the Raft state, which is empty while the catalog is
    /// off.
    private func execute(_ term: LeaderTerm) async {
        guard !Task.isCancelled else { return }
        let environment = LeaderEnvironment(
            shared: shared, consensus: consensus, intake: intake, logger: logger)
        let isCurrent = change { shared in
            guard shared.leader?.term == term else { return false }
            shared.startExecutor(environment, consensus.state, configuration)
            return true
        }
        guard isCurrent else { return }
        masters.raftStatusChanged.notifyAll()
        await Executor(environment).run()
    }
}

extension MasterShared {
    fileprivate mutating func startExecutor(
        _ environment: LeaderEnvironment, _ state: MasterState,
        _ configuration: MasterConfiguration
    ) {
        var settings = configuration.schedulerSettings
        settings.uptimeAtElection = .now - startedAt
        leader?.scheduler = Scheduler(settings)
        leader?.environment = environment
        let marked = Set(topology.legacyMembership.members.keys).union(
            topology.legacyMembership.expected.keys)
        leader?.pendingLegacyUpdates = marked.filter { state.catalog[$0] != nil }
        topology.catalog = state.catalog
        topology.restrictions = [:]
        topology.updateSoon(topology.replicaServers.keys)
        stateVersion += 1
    }
}
