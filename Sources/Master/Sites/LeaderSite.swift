import Allocation
import Cluster
import Log
import Model
import PeerCalls
import Platform
import ReplicaControl
import Locks

/// Gives a ``SiteKeeper`` what it needs from its master: ids, the stored note, and the creation of
/// volumes.
struct LeaderSite: SiteResources {
    let core: MasterCore

    /// Returns the keeper of this site's role once the catalog is ready, or throws on a follower.
    func keeper() async throws(ProposalError) -> SiteKeeper {
        try await core.awaitCatalog()
        let (environment, memory) = core.shared.withLock {
            ($0.leader?.environment, $0.leader?.site)
        }
        guard let environment, let memory else { throw .leadershipLost }
        return SiteKeeper(environment, self, memory)
    }

    /// Returns the planner for arriving volumes once the catalog is ready, or throws on a follower.
    func reception() async throws(ProposalError) -> Reception {
        try await core.awaitCatalog()
        guard let environment = core.shared.withLock({ $0.leader?.environment }) else {
            throw .leadershipLost
        }
        return Reception(environment, defaultReplication: core.defaultReplication)
    }

    /// Adopts the role in a volume server's heartbeat if it is newer.
    ///
    /// After a failure, the next heartbeat tries again.
    func adopt(_ state: SiteState) async {
        guard state.pair != 0,
            core.shared.withLock({ state.isNewer(than: $0.topology.catalog.site.state) })
        else { return }
        do {
            try await keeper().adopt(state)
            core.masters.raftStatusChanged.notifyAll()
        } catch {
            core.refusalLogger.error("cannot record this site's role in its mirror: \(error)")
        }
    }

    var wallClock: UInt64 { WallClock.nanoseconds }

    var usedIDs: UsedIDs {
        let state = core.consensus.state
        return UsedIDs(volume: state.maxVolumeID, key: state.keyCeiling - 1)
    }

    var masters: [PeerAddress] { core.masters.masterAddresses(of: core.raftStatus) }

    var defaultReplication: ReplicaPlacement { core.defaultReplication }

    var note: SiteNote {
        let state = core.consensus.state
        let memory = core.shared.withLock { $0.leader?.site }
        return memory?.note(in: state, decode: SiteNote.init(stored:))
            ?? SiteNote(stored: state[.site])
    }

    func changeNote(_ change: (SiteNote) -> SiteNote) async throws(StepError) {
        do {
            try await core.changeNote(.site) { change(SiteNote(stored: $0)).stored }
        } catch {
            throw StepError(.failed, "cannot store what is known of the other site: \(error.text)")
        }
    }

    func raise(to ids: UsedIDs) async throws(StepError) {
        do {
            try await core.raiseVolumeID(to: min(ids.volume, .max - 1))
            if ids.key > usedIDs.key, ids.key < MasterState.reportedKeyLimit {
                try await core.raiseKeys(through: ids.key)
            }
        } catch {
            throw StepError(.failed, "cannot raise the ids: \(error)")
        }
    }

    func skipVolumeIDs() async throws(StepError) {
        let largest = usedIDs.volume
        let count = VolumeID.random(in: core.configuration.unknownVolumeIDs)
        try await raise(to: UsedIDs(volume: largest + min(count, .max - largest)))
    }

    func createVolume(_ entry: CatalogEntry) async throws(StepError) {
        if let seconds = core.shared.withLock({ $0.warmUpSecondsLeft }) {
            throw StepError(.failed, "\(AssignRefusal.warmingUp(seconds: seconds))")
        }
        let request: RequestedLayout
        do {
            request = try RequestedLayout(
                collection: entry.collection, replication: "", ttl: "", diskType: "")
        } catch {
            throw StepError(.failed, error.description)
        }
        var plan = GrowthPlan(
            layout: core.shared.withLock { $0.topology.uploadLayout(for: request) }, volumes: 1)
        plan.layout.ttl = entry.ttl
        plan.id = entry.volume
        // Names are protected as this site would protect those of a new bucket. For any other
        // volume, the place that the reception has planned is tried first.
        if let bucket = CollectionKind(entry.collection).bucketOfNames {
            plan = BucketRequests(core: core).planForNames(of: bucket)
            plan.id = entry.volume
        } else if let place = try? await reception().place(for: entry.volume),
            !place.avoided.isEmpty || place.diskType != plan.layout.diskType
        {
            var preferred = plan
            preferred.layout.diskType = place.diskType
            preferred.excluded = place.avoided
            preferred.sparesFullDisks = true
            if await core.volumeCreator.grow(preferred, progress: {}).failure == nil { return }
        }
        // Otherwise any disk will do, and one that is nearly full comes last.
        var failure: String?
        for sparesFullDisks in [true, false] {
            plan.sparesFullDisks = sparesFullDisks
            failure = await core.volumeCreator.grow(plan) {}.failure
            if failure == nil { return }
        }
        throw StepError(.refused, failure ?? "")
    }
}
