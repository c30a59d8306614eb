import Model
import Pages
import Synchronization
import Wire

/// What a master knows of the cluster at one moment.
///
/// A copy, so that a page can be made of it while others go on changing it.
struct ClusterView {
    var masters: MastersView
    var topology: Topology
    /// Why a volume server of another cluster was refused, as long as none of this one has come.
    var foreigner: String?
    /// Seconds that this leader waits for servers that were there before; `nil` when it does not.
    var secondsLeft: Int?
    /// Ids of those that have not come.
    var awaited: Set<String> = []
    /// Who keeps the master from changing volumes by itself.
    var lockHolders: [String] = []
    /// Volumes that get a copy just now.
    var repaired: Set<VolumeID> = []
    /// Volumes that go to other servers, wait for it, or went there lately.
    var moves: [VolumeMove] = []
    /// Servers and directories that volumes leave.
    var drains: [DrainReport] = []
}

extension MasterCore {
    /// What this master knows now.
    var clusterView: ClusterView {
        let view = currentMasters
        return shared.withLock { shared in
            ClusterView(
                masters: view, topology: shared.topology, foreigner: shared.foreigner,
                secondsLeft: shared.warmUp.secondsLeft(now: .now),
                awaited: shared.warmUp.awaited ?? [],
                lockHolders: shared.adminLocks.clients(now: AdminLocks.now),
                repaired: Set(shared.repairs.running.keys), moves: shared.moves.all,
                drains: shared.drainReports(.now))
        }
    }
}

extension ContinuousClock.Instant {
    /// Whole seconds that have gone by since then.
    var secondsAgo: Int64 { max(0, (ContinuousClock.now - self).components.seconds) }
}

/// A volume in numbers, as its largest copy has them.
///
/// Without references: there may be 100,000, and what is known of each takes long to copy.
struct VolumeRow {
    let id: VolumeID
    let size, garbage, files: UInt64
    /// How many copies there should be.
    let copies: Int

    private init(_ info: VolumeInfo) {
        (id, size, garbage) = (info.id, info.size, info.deletedByteCount)
        (files, copies) = (info.files, info.replication.copies)
    }

    /// Every volume, by number.
    static func rows(_ topology: Topology) -> [VolumeRow] {
        var places: [VolumeID: Int] = [:]
        places.reserveCapacity(topology.volumes.count)
        var rows: [VolumeRow] = []
        rows.reserveCapacity(topology.volumes.count)
        for server in topology.servers.values {
            for held in server.volumes.values {
                let row = VolumeRow(held.info)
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
    func found(_ rows: [VolumeRow], by search: String) -> [VolumeRow] {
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
            return collections[entry.layout] || entry.holders.contains(where: servers.contains)
                || isWanted(entry.state)
        }
    }

    /// The collection of a volume.
    func collection(of row: VolumeRow) -> String {
        volumes[row.id].map { layouts[$0.layout].key.collection } ?? ""
    }
}

extension VolumeEntry {
    /// What it does, in a few words.
    var state: String {
        switch reason {
        case nil: "writable"
        case .full: "full"
        case .missingCopies: "under-replicated"
        case .readOnly: "read-only"
        case .oldCopies: "only stale replicas"
        case .extraCopies: "over-replicated"
        case .twiceOnServer: "duplicate on a server"
        case .copiesDiffer: "replicas differ"
        case .idNotAccepted: "id too high"
        case .moving: "moving"
        case .retiring: "pending deletion"
        case .some(let reason): reason.description
        }
    }

    /// The same with what else there is to say.
    var shownState: HTML {
        switch reason {
        case nil, .full, .moving, .retiring: "\(state)"
        case .some(let reason):
            reason.description == state ? "\(state)" : "\(state)<small>\(reason)</small>"
        }
    }
}
