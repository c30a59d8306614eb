import Access
import Allocation
import Cluster
import Model
import Pages
import Synchronization
import ReplicaControl

/// A snapshot of the leader's state, which can be evaluated without holding the lock.
struct LeaderView {
    let topology: Topology
    let scheduler: Scheduler
    let conditions: Conditions
    /// Why a volume server of another cluster was rejected; cleared once a valid server connects.
    let foreignClusterRefusal: String?
    /// The rejection messages for servers that claim another server's id or directory.
    let identityConflicts: [String]
    /// The hashes of this master's own token keys.
    let keyHashes: KeyHashes
    /// How many more seconds a new leader waits for known servers to reconnect; `nil` once the wait
    /// is over.
    let secondsLeft: Int?
    /// The addresses of the known servers that have not reconnected.
    let awaited: [String]
    /// The notes about what outside tools have paused.
    let pauses: [HealthIssue]
    let unplacedUploads: UnplacedUploads

    /// Returns `nil` unless this master is the leader.
    init?(_ shared: MasterShared, keyHashes: KeyHashes) {
        guard let leader = shared.leader else { return nil }
        self.keyHashes = keyHashes
        topology = shared.topology
        scheduler = leader.scheduler
        unplacedUploads = leader.unplacedUploads
        conditions = shared.conditions
        pauses = shared.toolPauses.issues(leader.adminLocks, now: AdminLocks.now)
        foreignClusterRefusal = shared.foreignClusterRefusal
        identityConflicts = shared.identityConflicts.reasons(now: .now)
        secondsLeft = leader.warmUp.secondsLeft(now: .now)
        let isWarmingUp = secondsLeft != nil
        // The warm-up does not record servers that report after its end.
        awaited = leader.warmUp.awaitedURLs(in: shared.topology.catalog).filter {
            isWarmingUp || shared.topology.server(at: $0) == nil
        }
    }

    /// Returns a volume's health, or `nil` if neither the catalog nor a server knows the volume.
    func health(of id: VolumeID) -> VolumeHealth? {
        ReplicaSet(includingShards: id, in: topology).map {
            VolumeHealth($0, topology, scheduler, conditions)
        }
    }

    /// Returns the address of a replica's server, even if the server is disconnected.
    func url(of replica: ReplicaSet.Replica) -> String {
        replica.server?.url ?? topology.catalog.directories[replica.directory]?.url ?? ""
    }
}

/// A snapshot of the cluster's health, for `/cluster/report`, the status page and the metrics.
struct ClusterView {
    /// The volume health and drain progress, which only the leader can compute.
    struct LeaderHealth {
        let view: LeaderView
        let health: Health
        let drains: [DrainReport]
        var unconvertedVolumes: [UnconvertedVolume] = []

        /// Returns the number of volumes with an issue, including ``unconvertedVolumes``.
        func count(_ kind: VolumeIssue.Kind) -> Int {
            health.count(kind) + unconvertedVolumes.count { $0.issue == kind }
                + (kind == .lost ? health.absentUnconvertedVolumes.count : 0)
        }
    }

    let masters: MastersView
    let leader: LeaderHealth?
}

extension MasterCore {
    var leaderView: LeaderView? {
        let hashes = KeyHashes(write: policy.writeTokens.hashes, read: policy.readTokens.hashes)
        return shared.withLock { LeaderView($0, keyHashes: hashes) }
    }

    /// Returns a snapshot of the cluster's health, and calls `visit` for each volume with an issue.
    ///
    /// On the leader this is slow, because it evaluates every volume.
    func clusterView(visit: (VolumeHealth) -> Void = { _ in }) -> ClusterView {
        let masters = currentMasters
        guard masters.isOwn, let view = leaderView else {
            return ClusterView(masters: masters, leader: nil)
        }
        let health = Health(view.topology, view.scheduler, view.conditions, visit: visit)
        return ClusterView(
            masters: masters,
            leader: .init(
                view: view, health: health, drains: drainReports(view),
                unconvertedVolumes: UnconvertedVolume.all(in: view.topology)))
    }
}

extension ContinuousClock.Instant {
    /// The whole seconds elapsed since this instant.
    var secondsAgo: Int64 { max(0, (ContinuousClock.now - self).components.seconds) }
}

/// A row of the status page's volume table, with the statistics of the volume's largest replica.
///
/// The row holds no references, so that 100,000 rows are cheap to copy.
struct VolumeTableRow {
    let id: VolumeID
    let size, garbage, files: UInt64
    /// The configured number of replicas.
    let copies: Int

    private init(_ info: VolumeInfo) {
        (id, size, garbage) = (info.id, info.size, info.deletedByteCount)
        (files, copies) = (info.files, info.replication.copies)
    }

    /// Returns one row per volume, sorted by id.
    static func rows(_ topology: Topology) -> [VolumeTableRow] {
        var places: [VolumeID: Int] = [:]
        places.reserveCapacity(topology.volumes.count)
        var rows: [VolumeTableRow] = []
        rows.reserveCapacity(topology.volumes.count)
        for server in topology.servers.values {
            for held in server.volumes.values {
                let row = VolumeTableRow(held.info)
                guard let place = places[row.id] else {
                    places[row.id] = rows.count
                    rows.append(row)
                    continue
                }
                if rows[place].size < row.size { rows[place] = row }
            }
        }
        return rows.sorted { $0.id < $1.id }
    }
}

extension Topology {
    /// Returns the rows whose id equals `search`, or whose collection, server or state contains it.
    func found(_ rows: [VolumeTableRow], by search: String) -> [VolumeTableRow] {
        if search.isEmpty { return rows }
        let wanted = search.lowercased()
        let number = VolumeID(search)
        // A search for volume 3 must not match every server with a 3 in its address.
        let like = servers.values.filter {
            number == nil && $0.names.lowercased().contains(wanted)
        }
        let servers = Set(like.map(\.key))
        let collections = layouts.map { $0.key.collection.lowercased().contains(wanted) }
        // There are few distinct states, so the result for each is cached.
        var states: [String: Bool] = [:]
        func isWanted(_ state: String) -> Bool {
            if let known = states[state] { return known }
            let isFound = state.lowercased().contains(wanted)
            states[state] = isFound
            return isFound
        }
        return rows.filter { row in
            if row.id == number { return true }
            guard let entry = volumes[row.id] else { return false }
            return collections[entry.layout] || entry.lookup.contains(where: servers.contains)
                || isWanted(entry.state)
        }
    }

    func collection(of row: VolumeTableRow) -> String {
        volumes[row.id].map { layouts[$0.layout].key.collection } ?? ""
    }
}

extension VolumeEntry {
    /// A short label for the volume's state.
    var state: String {
        switch reason {
        case nil: "writable"
        case .full: "full"
        case .aged, .lowOnSpace: "closed"
        case .missingReplicas: "under-replicated"
        case .readOnly: "read-only"
        case .staleReplicas: "only stale replicas"
        case .extraReplicas: "over-replicated"
        case .twiceOnServer: "duplicate on a server"
        case .replicasDiffer: "replicas differ"
        case .onTwoDiskTypes: "partly moved"
        case .idNotAccepted: "id too high"
        case .retiring: "pending deletion"
        case .some(let reason): reason.description
        }
    }

    /// The state label as HTML, with the detailed reason if it adds information.
    var shownState: HTML {
        switch reason {
        case nil, .full, .retiring: "\(state)"
        case .some(let reason):
            reason.description == state ? "\(state)" : "\(state)<small>\(reason)</small>"
        }
    }
}
