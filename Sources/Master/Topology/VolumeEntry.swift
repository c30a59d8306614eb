import Allocation
import Cluster
import Model
import ReplicaControl
import Wire

/// What clients and tools are told of a volume, kept ready so that no request has to judge its replicas.
struct VolumeEntry {
    let id: VolumeID
    /// Index of its layout.
    var layout: Int
    /// The servers that lookups name, in their order.
    var lookup: [ServerKey] = []
    /// The `locations` of a lookup's answer; empty when there are none.
    var locations: [UInt8] = []
    /// Why it takes no new files; `nil` when it does.
    var reason: UnwritableReason?
    /// The servers whose replicas listings for tools leave out.
    var hidden: [ServerKey] = []
    /// It is listed with more replicas than it should have, and they may differ.
    var isDisputed = false
}

extension Topology {
    /// Refreshes volumes, and has the scheduler check them.
    mutating func update(_ ids: [VolumeID]) {
        for id in ids { refresh(id) }
        dirty += ids
    }

    /// Derives a volume's lookup, layout and writability from its replicas, and tells the watchers.
    mutating func refresh(_ id: VolumeID) {
        guard replicaServers[id] != nil || volumes[id] != nil else { return }
        let set = ReplicaSet(id, in: self)
        if let set { settleNewReplicas(of: set) }
        let old = volumes[id]
        guard let set, set.isLive,
            let first = set.members.first ?? set.replicas.first?.observed
        else {
            guard let old else { return }
            let isAway = set.map { $0.isLive && $0.missing.contains { $0.server == nil } } ?? false
            if !isAway { layouts[old.layout].wantFewer() }
            layouts.remove(id, from: old.layout)
            volumes[id] = nil
            return announce(id, from: old.lookup, to: [])
        }
        var key = LayoutKey(first.info)
        key.replication = set.row.replication
        var entry = old ?? VolumeEntry(id: id, layout: layouts.add(id, to: key))
        if layouts[entry.layout].key != key {
            layouts.remove(id, from: entry.layout)
            entry.layout = layouts.add(id, to: key)
        }
        let lookup = set.lookup.map(\.server.key)
        if lookup != entry.lookup || entry.locations.isEmpty {
            announce(id, from: entry.lookup, to: lookup)
            entry.lookup = lookup
            var json = JSONWriter()
            if !lookup.isEmpty { json.locations(places(entry)) }
            entry.locations = json.bytes
        }
        entry.reason = reason(set)
        entry.hidden = set.leftovers.map(\.server.key)
        entry.isDisputed = set.isDisputed
        volumes[id] = entry
        if entry.reason == nil {
            let slot = slot(set)
            layouts[entry.layout].setWritable(slot)
        } else {
            layouts[entry.layout].removeWritable(id)
        }
    }

    /// A replica is new only until it is a member, or it would be admitted again after a job has dropped it.
    private mutating func settleNewReplicas(of set: ReplicaSet) {
        for member in set.members
        where member.isNew && catalog[set.id]?[member.directory] == .member {
            withServer(member.server.key) { $0.withReplica(of: set.id) { $0.isNew = false } }
        }
    }

    private mutating func announce(_ id: VolumeID, from old: [ServerKey], to new: [ServerKey]) {
        for key in new where !old.contains(key) {
            if let location = servers[key]?.location { changes.added([id], at: location) }
        }
        for key in old where !new.contains(key) {
            if let location = servers[key]?.location { changes.removed([id], at: location) }
        }
    }

    /// A writable volume as its layout keeps it.
    private func slot(_ set: ReplicaSet) -> WritableSlot {
        let size = set.members.map(\.info.size).max() ?? 0
        let files = set.members.map(\.info.fileCount).max() ?? 0
        let limit = set.members.reduce(volumeSizeLimit) { limit, member in
            let type = LayoutKey.canonical(member.info.diskType)
            return min(limit, servers[member.server.key]?.preferredVolumeSize(type) ?? .max)
        }
        return WritableSlot(
            volume: set.id,
            remaining: Int64(clamping: limit) - Int64(clamping: min(size, volumeSizeLimit)),
            averageFile: files > 0 ? Int64(clamping: size / files) : 0,
            isCrowded: Double(size) >= Double(limit) * 0.9,
            targets: set.members.compactMap { servers[$0.server.key]?.target })
    }
}

extension ReplicaSet {
    /// Whether a tool that deletes surplus replicas might delete one with files that the others lack.
    fileprivate var isDisputed: Bool {
        let unlisted = unlisted
        guard members.count + unlisted.count > wanted else { return false }
        guard unlisted.isEmpty, !row.hasDiverged, let first = members.first?.info else {
            return true
        }
        return row.mode != .epochs
            && !members.allSatisfy {
                ($0.info.size, $0.info.files, $0.info.modifiedAtSecond)
                    == (first.size, first.files, first.modifiedAtSecond)
            }
    }
}
