import Allocation
package import Cluster
package import Model
package import Pages
import Platform
package import ReplicaControl

/// A snapshot of the leader's state, which can be evaluated without holding the lock.
package struct LeaderView {
    package let topology: Topology
    package let scheduler: Scheduler
    package let conditions: Conditions
    /// Why a volume server of another cluster was rejected; cleared once a valid server connects.
    package let foreignClusterRefusal: String?
    /// The rejection messages for servers that claim another server's id or directory.
    package let identityConflicts: [String]
    /// The rejection messages for servers whose release is too old.
    package let tooOldServers: [String]
    /// The hashes of this master's own token keys.
    package let keyHashes: KeyHashes
    /// How many more seconds a new leader waits for known servers to reconnect; `nil` once the wait
    /// is over.
    package let secondsLeft: Int?
    /// The addresses of the known servers that have not reconnected.
    package let awaited: [String]
    /// The notes about automatic work that outside tools, such as SeaweedFS's shell, have paused.
    package let pauses: [HealthIssue]
    package let evidence: ClientEvidence
    package let buckets: BucketNotes
    package let gateways: [Gateways.Row]
    package let history: ClusterHistory
    /// The state of the mirror; `nil` without one.
    package let mirror: MirrorStatus?

    /// Returns `nil` unless this master is the leader.
    init?(
        _ shared: MasterShared, keyHashes: KeyHashes, siteNote: SiteNote, gateways: [Gateways.Row]
    ) {
        guard let leader = shared.leader else { return nil }
        self.keyHashes = keyHashes
        topology = shared.topology
        scheduler = leader.scheduler
        evidence = leader.evidence
        buckets = leader.buckets
        self.gateways = gateways
        history = shared.history
        conditions = shared.conditions
        let site = leader.site.status(
            topology.catalog.site, siteNote,
            .init(conditions, wallNanoseconds: WallClock.nanoseconds))
        mirror = site.state.role == .none ? nil : site
        pauses = shared.toolPauses.issues(leader.adminLocks, now: AdminLocks.now)
        foreignClusterRefusal = shared.foreignClusterRefusal
        identityConflicts = shared.rejectedServers.reasons(for: .identityConflict, now: .now)
        tooOldServers = shared.rejectedServers.reasons(for: .oldRelease, now: .now)
        secondsLeft = leader.warmUp.secondsLeft(now: .now)
        let isWarmingUp = secondsLeft != nil
        // The warm-up does not record servers that report after its end.
        awaited = leader.warmUp.awaitedURLs(in: shared.topology.catalog).filter {
            isWarmingUp || shared.topology.server(at: $0) == nil
        }
    }

    /// Returns a volume's health, or `nil` if neither the catalog nor a server knows the volume.
    package func health(of id: VolumeID) -> VolumeHealth? {
        ReplicaSet(includingShards: id, in: topology).map {
            VolumeHealth($0, topology, scheduler, conditions)
        }
    }

    /// Returns the connected volume server with this name.
    package func server(named name: String) throws(Refusal) -> ConnectedServer {
        guard let server = topology.server(named: name).flatMap({ topology.server($0.key) }) else {
            throw Refusal(
                400,
                "volume server \"\(name)\" is not connected: use the address shown in /dir/status")
        }
        return server
    }

    /// Returns the address of a replica's server, even if the server is disconnected.
    package func url(of replica: ReplicaSet.Replica) -> String {
        replica.server?.url ?? topology.catalog.directories[replica.directory]?.url ?? ""
    }
}
