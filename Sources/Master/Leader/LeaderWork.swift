import Allocation
package import Cluster
import Log
import Model
import Platform
import Locks

/// The background tasks that run for the duration of a leader term.
extension MasterCore {
    /// The pause after a failure to enable the catalog or to raise the format.
    private static let retryPause = Duration.milliseconds(100)
    /// The interval in seconds between checks for a shortage of writable volumes.
    private static let growthSeconds = 5

    /// The executor that accepts job requests; `nil` unless this master is the leader.
    package var executor: Executor? { shared.executor }

    /// Runs the background tasks until the end of the term cancels them.
    func lead(_ term: LeaderTerm) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.schedule(term) }
            group.addTask { await self.clearLegacyMembership(term) }
            group.addTask { await self.updateOutdatedVolumes() }
            group.addTask { await self.trimMemory() }
            group.addTask { await LostMasters(core: self).watch(term) }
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

    /// Waits until the leader has enabled the catalog, and has started its scheduler.
    ///
    /// Heartbeat responses carry the catalog's id. A volume server that got none would take the
    /// masters for SeaweedFS's, and stop using epochs.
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
        await enableCatalog()
        async let _ = raiseFormat()
        await execute(term)
    }

    /// Moves the state to the newest format as soon as all masters agree.
    private func raiseFormat() async {
        while !Task.isCancelled, consensus.state.format < .newest {
            guard consensus.raftStatus.mayRaiseFormat else {
                await masters.raftStatusChanged.wait(within: nil) {
                    consensus.raftStatus.mayRaiseFormat
                }
                continue
            }
            if (try? await consensus.propose(.raiseFormat(.newest))) == nil {
                try? await Task.sleep(for: MasterCore.retryPause)
            } else {
                logger.info(
                    "the masters' state has a new format, which earlier releases cannot read",
                    metadata: ["level": "\(StateFormat.newest.rawValue)"])
            }
        }
        change {
            if $0.leader != nil { $0.topology.catalog.raiseFormat(to: consensus.state.format) }
        }
    }

    /// Enables the catalog, and retries until that is committed or the task is cancelled.
    ///
    /// After a `weed raft recover`, the same command records the recovery in an existing catalog,
    /// which cannot be trusted until then.
    private func enableCatalog() async {
        while !Task.isCancelled {
            let authority = consensus.raftStatus.authority
            if consensus.state.catalog.authority == authority { return }
            if consensus.raftStatus.recoveryNumber > 0 { LostMasters(core: self).begin() }
            let result = try? await consensus.propose(.enableCatalog(authority: authority))
            if result == .catalogEnabled {
                logger.info("the volume catalog is on")
            } else {
                try? await Task.sleep(for: MasterCore.retryPause)
            }
        }
    }

    /// Runs a new scheduler and its jobs until the task is cancelled.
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
        stateVersion += 1
    }
}
