import Model

/// A heartbeat's full volume list, indexed and deduplicated outside the master's lock.
struct VolumeListIndex: Sendable {
    private(set) var ids: Set<VolumeID> = []
    /// The first entry of each volume.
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

/// A long heartbeat is applied in parts, so that it does not hold the master's lock for long.
extension Heartbeat {
    enum Part: Sendable {
        case whole
        /// Everything except the volumes; `listed` is the length of the full list, if one follows.
        case first(listed: Int?)
        /// One batch of added, changed or removed volumes.
        case middle
        /// The final part, which follows once all entries of ``Heartbeat/volumes`` are applied.
        case last
    }

    private enum Piece {
        case added(ArraySlice<VolumeInfo>)
        case changed(ArraySlice<VolumeInfo>)
        case unlisted(ArraySlice<VolumeID>)
    }

    /// The maximum number of volumes per part; applying them takes under a millisecond.
    static let partLimit = 64

    /// The length of the full list that this heartbeat contains or begins; `nil` otherwise.
    var listedCount: Int? { if case .first(let count) = part { count } else { volumes?.count } }

    /// Splits the heartbeat into an equivalent sequence of parts.
    ///
    /// `known` is the server's current record, which is needed only for a full list.
    func parts(of most: Int = partLimit, after known: ServerNode?) -> some Sequence<Heartbeat> {
        let index = volumes.map { VolumeListIndex($0) }
        let unlisted = unlistedVolumes(index, known)
        let isShort = lists.reduce(unlisted.count) { $0 + $1.count } <= most
        func cut<Item>(_ list: [Item]) -> [ArraySlice<Item>] {
            stride(from: 0, to: list.count, by: most).map { list[$0...].prefix(most) }
        }
        let gone = Set(removed)
        var pieces: [Piece] = []
        if !isShort {
            pieces = cut(added).map(Piece.added)
            pieces += (cut(changed) + cut(index?.distinct ?? [])).map(Piece.changed)
            pieces += cut(unlisted).map(Piece.unlisted)
        }
        return (0..<(isShort ? 1 : pieces.count + 2)).lazy.map { [self, pieces] number in
            var part = self
            part.listIndex = index
            guard !isShort else { return part }
            (part.added, part.changed, part.removed) = ([], [], [])
            guard number <= pieces.count else {
                part.part = .last
                return part
            }
            (part.volumes, part.listIndex, part.absences) = (nil, nil, [:])
            (part.shards, part.addedShards, part.removedShards) = (nil, [], [])
            part.part = number == 0 ? .first(listed: volumes?.count) : .middle
            switch number == 0 ? nil : pieces[number - 1] {
            case .added(let list): part.added = Array(list)
            case .changed(let list): part.changed = Array(list)
            case .unlisted(let ids):
                // Keep a removal and its reason in one part, or the replica would count as lost.
                part.removed = ids.filter { index != nil || gone.contains($0) }
                for id in ids { part.absences[id] = absences[id] }
            case nil: break
            }
            return part
        }
    }

    /// Returns the volumes that were removed, or whose reason for not being served has changed.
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
