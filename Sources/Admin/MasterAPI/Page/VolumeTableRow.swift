import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// A row of the status page's volume table, with the statistics of the volume's largest replica.
///
/// The row holds no references, so that 100,000 rows are cheap to copy.
struct VolumeTableRow {
    let id: VolumeID
    let size, garbage, files: UInt64
    /// The configured number of replicas.
    let copies: Int

    private init(_ info: VolumeInfo) {
        id = info.id
        size = info.size
        garbage = info.deletedByteCount
        files = info.files
        copies = info.replication.copies
    }

    /// Returns one row per volume, sorted by id.
    static func rows(_ topology: Topology) -> [VolumeTableRow] {
        var indexes: [VolumeID: Int] = [:]
        indexes.reserveCapacity(topology.volumes.count)
        var rows: [VolumeTableRow] = []
        rows.reserveCapacity(topology.volumes.count)
        for server in topology.servers.values {
            for held in server.volumes.values {
                let row = VolumeTableRow(held.info)
                guard let index = indexes[row.id] else {
                    indexes[row.id] = rows.count
                    rows.append(row)
                    continue
                }
                if rows[index].size < row.size { rows[index] = row }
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
        let matching = servers.values.filter {
            number == nil && $0.names.lowercased().contains(wanted)
        }
        let servers = Set(matching.map(\.key))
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
    /// The state label as HTML, with the detailed reason if it adds information.
    var shownState: HTML {
        switch reason {
        case nil, .full, .retiring: "\(state)"
        case .some(let reason):
            reason.description == state ? "\(state)" : "\(state)<small>\(reason)</small>"
        }
    }
}
