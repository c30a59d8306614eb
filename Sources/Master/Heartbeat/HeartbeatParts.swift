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
        /// All but the volumes; so many are in the complete list that follows.
        case first(listed: Int)
        /// Some volumes, and nothing else.
        case middle
        /// What has gone. The entries of ``Heartbeat/volumes`` have been applied.
        case last(VolumeListIndex?)
    }

    /// Volumes that are applied at a time, in less than a millisecond.
    static let partLimit = 64

    /// Messages that together have the effect of this one.
    func parts(of most: Int = partLimit) -> some Sequence<Heartbeat> {
        let isShort = lists.reduce(0) { $0 + $1.count } <= most
        let index = isShort ? nil : volumes.map { VolumeListIndex($0) }
        func pieces(_ list: [VolumeInfo]) -> [ArraySlice<VolumeInfo>] {
            stride(from: 0, to: list.count, by: most).map { list[$0...].prefix(most) }
        }
        let short = pieces(added)
        let all = short + pieces(changed) + pieces(index?.distinct ?? [])
        return (0..<(isShort ? 1 : all.count + 2)).lazy.map { [self] number in
            guard !isShort else { return self }
            var part = self
            (part.added, part.changed) = ([], [])
            guard number <= all.count else {
                part.part = .last(index)
                return part
            }
            (part.volumes, part.removed, part.absences) = (nil, [], [:])
            (part.shards, part.addedShards, part.removedShards) = (nil, [], [])
            part.part = number == 0 ? .first(listed: volumes?.count ?? 0) : .middle
            if number > short.count {
                part.changed = Array(all[number - 1])
            } else if number > 0 {
                part.added = Array(all[number - 1])
            }
            return part
        }
    }
}
