import Access
package import Allocation
package import Cluster
import Log
package import Metrics
package import Model
package import Raft
import ReplicaControl
import Locks

// The snapshots and operations through which `MasterAPI` uses a master, without access to its lock
// or its consensus.
extension MasterCore {
    // MARK: Snapshots

    /// The cached view of all masters, with the current Raft log indexes and timings.
    ///
    /// Those values change without a notification, so they are read again here. If the term or
    /// leader has also changed, the cached view is returned as it is, to stay consistent.
    package var currentMasters: MastersView {
        var view = masters.view
        let raftStatus = consensus.raftStatus
        if raftStatus.hasSameRoles(as: view.raftStatus) { view.raftStatus = raftStatus }
        return view
    }

    /// The largest volume id in use, as far as this master knows.
    package var largestVolumeID: VolumeID {
        shared.withLock { $0.leader == nil ? nil : $0.topology.acceptedVolumeID }
            ?? consensus.state.maxVolumeID
    }

    /// A snapshot of the leader's state; `nil` on a follower.
    package var leaderView: LeaderView? {
        let hashes = KeyHashes(write: policy.writeTokens.hashes, read: policy.readTokens.hashes)
        let siteNote = LeaderSite(core: self).note
        let gateways = GatewayRegistry(self).rows
        return shared.withLock {
            LeaderView($0, keyHashes: hashes, siteNote: siteNote, gateways: gateways)
        }
    }

    /// Returns a snapshot of the leader's state, or throws on a follower.
    package func requireLeader() throws(Refusal) -> LeaderView {
        guard let view = leaderView else { throw .lostLeadership }
        return view
    }

    /// Returns the leader's state, or throws while a new leader waits for servers to reconnect.
    ///
    /// Until every server has sent a heartbeat, a healthy volume can appear to be lost.
    package func requireWarmLeader() throws(Refusal) -> LeaderView {
        let view = try requireLeader()
        guard let seconds = view.secondsLeft else { return view }
        throw Refusal(503, "\(AssignRefusal.warmingUp(seconds: seconds))")
    }

    /// A copy of the scheduler; `nil` on a follower.
    package var scheduler: Scheduler? { shared.withLock { $0.leader?.scheduler } }

    package var replicatedState: MasterState { consensus.state }

    /// The catalog as of the last applied command, which a follower has too.
    package var newestCatalog: Catalog { consensus.state.catalog }

    package var raftStatus: ConsensusStatus { consensus.raftStatus }

    package var commitTimes: Durations { consensus.commitTimes }

    /// The problems detected between this master and its peers.
    package var peerIssues: [PeerIssue] { consensus.peerIssues }

    /// The report about its own directory with which this master would answer a leader's poll.
    package var ownReport: FollowerPoll.Report {
        FollowerPoll.Report(address: advertised, directoryProblem: directoryProblem.withLock { $0 })
    }

    package var requestCounts: (assigned: UInt64, lookedUp: UInt64) {
        shared.withLock { ($0.assigned, $0.lookedUp) }
    }

    package var watcherOverflows: EventCounter { shared.withLock { $0.watchers.overflows } }

    /// Returns why there is no room for this many new replicas, or `nil` if there is.
    package func shortage(for replicas: Int, _ diskType: String) -> String? {
        shared.withLock { $0.shortage(for: replicas, diskType) }
    }

    /// Returns whether a layout may get room without an operator, as when a server restarts.
    package func isShortagePassing(in layout: LayoutKey) -> Bool {
        shared.withLock { PassingShortage($0, layout: layout).cause != nil }
    }

    // MARK: Operations

    package func requestBalance() {
        change { shared in
            shared.leader?.scheduler.requestBalance()
            shared.stateVersion += 1
        }
    }

    /// Returns the settings that a request gets under its rule.
    package func layout(for request: RequestedLayout) -> LayoutKey {
        shared.withLock { $0.topology.layout(for: request) }
    }

    /// The setting of new volumes without a rule, as far as this master knows.
    package var defaultReplication: ReplicaPlacement {
        shared.withLock { $0.leader == nil ? nil : $0.topology.defaultReplication }
            ?? configuration.replicationFlags.setting(beside: newestCatalog.replicationChoice)
    }

    /// Commits a largest volume id of at least `id`, in steps of the size that one command allows.
    package func raiseVolumeID(to id: VolumeID) async throws(ProposalError) {
        var known = consensus.state.maxVolumeID
        while known < id {
            known += min(id - known, MasterState.volumeIDJump)
            let result = try await consensus.propose(.raiseMaxVolumeID(known))
            if case .maxVolumeID(let max) = result { change { $0.topology.accept(max) } }
        }
    }

    /// Returns the servers on which a plan would create a volume, without reserving them.
    package func previewPlacement(_ plan: GrowthPlan) throws(Refusal) -> [String] {
        let (nodes, refusal) = shared.withLock { shared -> ([String], String?) in
            let (volumes, refusal) = VolumePlacer(topology: shared.topology, plan: plan)
                .choose(1, random: &shared.picks)
            let keys = volumes.first?.servers ?? []
            return (
                keys.compactMap { shared.topology.server($0)?.address.long },
                refusal.map { "\($0)" }
            )
        }
        if let refusal { throw Refusal(406, refusal) }
        return nodes
    }

    /// Replaces a collection's rule, and returns `false` if another request has changed the rules
    /// meanwhile.
    package func commit(_ new: CollectionRule, replacing old: CollectionRule) async throws(Refusal)
        -> Bool
    {
        guard try await commit(.replaceRule(old, with: new)) else { return false }
        logger.info(
            "the rule of a collection was changed",
            metadata: [
                "collection": "\(new.name.text)", "from": "\(old.flags)", "to": "\(new.flags)",
            ])
        return true
    }

    /// Commits a change of the catalog, and returns whether it was applied.
    package func commit(_ change: CatalogChange) async throws(Refusal) -> Bool {
        guard let environment = shared.withLock({ $0.leader?.environment }) else {
            throw .lostLeadership
        }
        switch await environment.commit([change])[0] {
        case .failure(let error):
            throw Refusal(
                error.kind == .refused ? 406 : 503, error.description, cause: CauseName(error.kind))
        case .success(let outcome): return outcome == .applied
        }
    }
}
