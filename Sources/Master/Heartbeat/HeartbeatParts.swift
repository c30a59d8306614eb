import Model

/// A heartbeat's full volume list, indexed and deduplicated outside the master's lock.
struct VolumeListIndex: Sendable {
    private(set) var ids: Set<VolumeID> = []
    /// The list without duplicates: a volume that is listed more than once keeps its first entry.
    private(set) var distinct: [VolumeInfo]
    /// The volumes listed more than once, with the indexes of their directories.
    private(set) var duplicateVolumes: [VolumeID: [UInt32]] = [:]

    init(_ list: [VolumeInfo]) {
        ids = Set(list.map(\.id))
        distinct = list
        guard ids.count < list.count else { return }
        distinct = []
        for info in list {
            if duplicateVolumes[info.id] == nil { distinct.append(info) }
            duplicateVolumes[info.id, default: []].append(info.diskID)
        }
        duplicateVolumes = duplicateVolumes.filter { $0.value.count > 1 }
    }
}

/// Splits a long heartbeat into parts, so that the master can release its lock between them.
extension Heartbeat {
    enum Part: Sendable {
        case whole
        /// The first part, with the server-wide fields but no volumes, erasure-coded shards or
        /// ``Heartbeat/absences``.
        ///
        /// `listed` is the length of the original heartbeat's full volume list, or `nil` for a
        /// delta.
        case first(listed: Int?)
        /// One batch of added, changed or removed volumes or shards.
        case middle
        /// The final part, with the full volume list, SeaweedFS's shards and
        /// ``Heartbeat/absences``.
        ///
        /// The middle parts have already applied the individual volumes.
        case last
    }

    private enum Piece {
        case shards(ArraySlice<ShardUpdate>)
        case added(ArraySlice<VolumeInfo>)
        case changed(ArraySlice<VolumeInfo>)
        case unlisted(ArraySlice<VolumeID>)
    }

    /// The maximum number of volumes per part; applying them takes under a millisecond.
    static let partLimit = 64

    /// The number of volumes in the server's full volume list, or `nil` for a delta or a middle
    /// part.
    ///
    /// The first part of a split heartbeat has this count although it does not carry the list.
    var listedCount: Int? { if case .first(let count) = part { count } else { volumes?.count } }

    /// Splits the heartbeat into an equivalent sequence of parts that each apply up to `most`
    /// volumes.
    ///
    /// `known` is the master's current state of the server. A full volume list is compared with
    /// `known` to find the volumes that have disappeared. A delta does not need it.
    func parts(of most: Int = partLimit, after known: ServerNode?) -> some Sequence<Heartbeat> {
        let index = volumes.map { VolumeListIndex($0) }
        let unlisted = unlistedVolumes(index, known)
        let updates = shardUpdates(after: known?.shards.volumes ?? [])
        let isShort = lists.reduce(unlisted.count + updates.count) { $0 + $1.count } <= most
        let gone = Set(removed)
        var pieces: [Piece] = []
        if !isShort {
            pieces = updates.batches(of: most).map(Piece.shards)
            pieces += added.batches(of: most).map(Piece.added)
            pieces += changed.batches(of: most).map(Piece.changed)
            pieces += (index?.distinct ?? []).batches(of: most).map(Piece.changed)
            pieces += unlisted.batches(of: most).map(Piece.unlisted)
        }
        return (0..<(isShort ? 1 : pieces.count + 2)).lazy.map { [self, pieces] number in
            var part = self
            part.listIndex = index
            guard !isShort else { return part }
            part.added = []
            part.changed = []
            part.removed = []
            part.shards = []
            guard number <= pieces.count else {
                part.part = .last
                return part
            }
            part.volumes = nil
            part.listIndex = nil
            part.absences = [:]
            part.ecShards = nil
            part.addedEcShards = []
            part.removedEcShards = []
            part.part = number == 0 ? .first(listed: volumes?.count) : .middle
            switch number == 0 ? nil : pieces[number - 1] {
            case .shards(let list): part.shards = Array(list)
            case .added(let list): part.added = Array(list)
            case .changed(let list): part.changed = Array(list)
            case .unlisted(let ids):
                // Put a removed volume in the same part as its entry in `absences`, which says why
                // the server stopped serving it. Without that entry, the master would count the
                // replica as lost.
                part.removed = ids.filter { index != nil || gone.contains($0) }
                for id in ids { part.absences[id] = absences[id] }
            case nil: break
            }
            return part
        }
    }

    /// Returns the ids of the volumes that the server does not serve and whose state the master
    /// must update.
    ///
    /// A volume is included if the server stopped serving it, or if its entry in ``absences`` was
    /// added, changed or removed. This is unrelated to unlisted replicas, which the catalog does
    /// not know.
    private func unlistedVolumes(_ index: VolumeListIndex?, _ known: ServerNode?) -> [VolumeID] {
        var ids = Set(removed)
        guard let index else { return ids.union(absences.keys).sorted() }
        ids.formUnion(absences.lazy.filter { known?.absences[$0.key] != $0.value }.map(\.key))
        if let known {
            ids.formUnion(known.volumes.keys.lazy.filter { !index.ids.contains($0) })
            ids.formUnion(known.absences.keys.lazy.filter { absences[$0] == nil })
        }
        return ids.subtracting(index.ids).sorted()
    }
}
