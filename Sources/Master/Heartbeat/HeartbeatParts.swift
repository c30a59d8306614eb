import Model

/// A complete list of volumes, prepared outside the master's lock.
struct VolumeListIndex: Sendable {
    private(set) var ids: Set<VolumeID> = []
    /// The first entry of each volume.
    private(set) var distinct: [VolumeInfo]
    /// Volumes that it has more than once, with the numbers of their directories.
    private(set) var doubles: [VolumeID: [UInt32]] = [:]

    init(_ list: [VolumeInfo]) {
        ids = Set(list.map(\.id))
        distinct = list
        guard ids.count < list.count else { return }
        distinct = []
        for info in list {
            if doubles[info.id] == nil { distinct.append(info) }
            doubles[info.id, default: []].append(info.diskID)
        }
        doubles = doubles.filter { $0.value.count > 1 }
    }
}

/// A long message is applied in parts, so that no request waits for all of it.
extension Heartbeat {
    enum Part: Sendable {
        case whole
        /// All but the volumes; so many are in the complete list that follows, if one does.
        case first(listed: Int?)
        /// Some volumes that came, changed or went, and nothing else.
        case middle
        /// The rest. The entries of ``Heartbeat/volumes`` have been applied.
        case last
    }

    private enum Piece {
        case added(ArraySlice<VolumeInfo>)
        case changed(ArraySlice<VolumeInfo>)
        case unlisted(ArraySlice<VolumeID>)
    }

    /// Volumes that are applied at a time, in less than a millisecond.
    static let partLimit = 64

    /// How many volumes the complete list has that this message is, or begins.
    var listedCount: Int? { if case .first(let count) = part { count } else { volumes?.count } }

    /// Messages that together have the effect of this one on `known`, which only a complete list needs.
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
                // Together: a replica that went without its reason would count as lost.
                part.removed = ids.filter { index != nil || gone.contains($0) }
                for id in ids { part.absences[id] = absences[id] }
            case nil: break
            }
            return part
        }
    }

    /// The volumes that go, or whose absence is new or over.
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
