import Access
import Allocation
import Cluster
import Model
import Pages
import Synchronization
import ReplicaControl

/// A copy of what the leader knows, so that it can be judged while others go on changing it.
struct LeaderView {
    let topology: Topology
    let scheduler: Scheduler
    let conditions: Conditions
    /// Why a volume server of another cluster was refused, as long as none of this one has come.
    let foreignClusterRefusal: String?
    /// Why servers are being rejected that claim another one's id or directory.
    let identityConflicts: [String]
    /// The mark of the key with which this master signs write tokens; 0 for none.
    let keyMark: UInt32
    /// Seconds that this leader waits for servers that were there before; `nil` when it does not.
    let secondsLeft: Int?
    /// The addresses of those that have not come.
    let awaited: [String]

    /// `nil` unless this master leads.
    init?(_ shared: MasterShared, keyMark: UInt32) {
        guard let leader = shared.leader else { return nil }
        self.keyMark = keyMark
        topology = shared.topology
        scheduler = leader.scheduler
        conditions = shared.conditions
        foreignClusterRefusal = shared.foreignClusterRefusal
        identityConflicts = shared.identityConflicts.reasons(now: .now)
        secondsLeft = leader.warmUp.secondsLeft(now: .now)
        awaited = leader.warmUp.awaitedURLs
    }

    /// `nil` if neither the catalog nor a server knows the volume.
    func health(of id: VolumeID) -> VolumeHealth? {
        ReplicaSet(id, in: topology).map { VolumeHealth($0, topology, scheduler, conditions) }
    }

    /// The address of a replica's server, also while that is disconnected.
    func url(of replica: ReplicaSet.Replica) -> String {
        replica.server?.url ?? topology.catalog.directories[replica.directory]?.url ?? ""
    }
}

/// The cluster's health at one moment, from which the report, the page and the metrics are made.
struct ClusterView {
    /// What only the leader knows.
    struct Judged {
        let view: LeaderView
        let health: Health
        let drains: [DrainReport]
    }

    let masters: MastersView
    let leader: Judged?
}

extension MasterCore {
    var leaderView: LeaderView? {
        let mark = policy.writeTokens.marks[0]
        return shared.withLock { LeaderView($0, keyMark: mark) }
    }

    /// Judges every volume, which takes a while; `visit` sees those with an issue.
    func clusterView(visit: (VolumeHealth) -> Void = { _ in }) -> ClusterView {
        let masters = currentMasters
        guard masters.isOwn, let view = leaderView else {
            return ClusterView(masters: masters, leader: nil)
        }
        let health = Health(view.topology, view.scheduler, view.conditions, visit: visit)
        return ClusterView(
            masters: masters, leader: .init(view: view, health: health, drains: drainReports(view)))
    }
}

extension ContinuousClock.Instant {
    /// Whole seconds that have gone by since then.
    var secondsAgo: Int64 { max(0, (ContinuousClock.now - self).components.seconds) }
}

/// A volume in numbers, as its largest copy has them.
///
/// Without references: there may be 100,000, and what is known of each takes long to copy.
struct ShownVolume {
    let id: VolumeID
    let size, garbage, files: UInt64
    /// How many copies there should be.
    let copies: Int

    private init(_ info: VolumeInfo) {
        (id, size, garbage) = (info.id, info.size, info.deletedByteCount)
        (files, copies) = (info.files, info.replication.copies)
    }

    /// Every volume, by number.
    static func rows(_ topology: Topology) -> [ShownVolume] {
        var places: [VolumeID: Int] = [:]
        places.reserveCapacity(topology.volumes.count)
        var rows: [ShownVolume] = []
        rows.reserveCapacity(topology.volumes.count)
        for server in topology.servers.values {
            for held in server.volumes.values {
                let row = ShownVolume(held.info)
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
    /// Those volumes that `search` finds: a number, or a part of a collection, a server or a state.
    func found(_ rows: [ShownVolume], by search: String) -> [ShownVolume] {
        if search.isEmpty { return rows }
        let wanted = search.lowercased()
        let number = VolumeID(search)
        // whoever looks for volume 3 does not mean all servers with a 3 in their address
        let like = servers.values.filter {
            number == nil && $0.names.lowercased().contains(wanted)
        }
        let servers = Set(like.map(\.key))
        let collections = layouts.map { $0.key.collection.lowercased().contains(wanted) }
        // many volumes have few states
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

    /// The collection of a volume.
    func collection(of row: ShownVolume) -> String {
        volumes[row.id].map { layouts[$0.layout].key.collection } ?? ""
    }
}

extension VolumeEntry {
    /// What it does, in a few words.
    var state: String {
        switch reason {
        case nil: "writable"
        case .full: "full"
        case .missingReplicas: "under-replicated"
        case .readOnly: "read-only"
        case .staleReplicas: "only stale replicas"
        case .extraReplicas: "over-replicated"
        case .twiceOnServer: "duplicate on a server"
        case .replicasDiffer: "replicas differ"
        case .idNotAccepted: "id too high"
        case .retiring: "pending deletion"
        case .some(let reason): reason.description
        }
    }

    /// The same with what else there is to say.
    var shownState: HTML {
        switch reason {
        case nil, .full, .retiring: "\(state)"
        case .some(let reason):
            reason.description == state ? "\(state)" : "\(state)<small>\(reason)</small>"
        }
    }
}
