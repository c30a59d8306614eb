import Cluster
package import Model
package import ReplicaControl

/// A replica as its server last reported it.
package struct ReportedReplica: Equatable {
    package internal(set) var info: VolumeInfo
    package internal(set) var status: ReplicaStatus?
    /// Whether the replica appeared while its server was connected and is not yet a member.
    var isNew = false
    /// Whether the replica is read-only solely because an operator or a tool marked it so.
    var isMarked = false

    package var isThin: Bool { status?.base != nil }
    package var takesSlot: Bool { ReplicaNeeds.takesSlot(in: info.collection, isThin: isThin) }
    /// The bytes that the replica takes on its own server.
    var localSize: UInt64 { isThin ? status?.localSize ?? 0 : info.size }

    var listed: ListedReplica { ListedReplica(info: info, status: status, isMarked: isMarked) }
}

/// The volumes that a heartbeat has changed.
struct ReplicaChanges {
    /// The volumes that the scheduler must check.
    var significant: Set<VolumeID> = []
    /// The volumes with minor changes, such as their size, which the scheduler need not check.
    var resized: [VolumeID] = []
}

extension ServerNode {
    /// Applies the volumes of a heartbeat, and returns which of them changed.
    ///
    /// The first heartbeat of a stream (`isFirst`) is a baseline, so its replicas count as neither
    /// new nor removed.
    mutating func take(_ heartbeat: Heartbeat, isFirst: Bool) -> ReplicaChanges {
        let isFirst = isFirst || isLoading
        switch heartbeat.part {
        case .first(let count): beginList(of: count ?? 0, isFirst: isFirst)
        case .whole, .last: isLoading = false
        case .middle: break
        }
        var changes = ReplicaChanges()
        // Clear `removed` to bound its size. The scheduler has already seen the older removals.
        if isFirst || removed.count >= Topology.serverVolumeLimit { removed = [] }
        var gone = heartbeat.removed
        func listed(_ info: VolumeInfo) -> ReportedReplica {
            ReportedReplica(
                info: info, status: heartbeat.statuses[info.id],
                isMarked: heartbeat.markedReadOnly.contains(info.id))
        }
        for short in heartbeat.added {
            var replica = volumes[short.id] ?? ReportedReplica(info: short)
            replica.info = merged(short)
            take(replica, isFirst: isFirst, &changes)
        }
        for info in heartbeat.changed { take(listed(info), isFirst: isFirst, &changes) }
        if let list = heartbeat.volumes {
            let index = heartbeat.listIndex ?? VolumeListIndex(list)
            // If the heartbeat was split into parts, earlier parts have applied the list's entries.
            if case .whole = heartbeat.part {
                for info in index.distinct { take(listed(info), isFirst: isFirst, &changes) }
            }
            gone += endList(index, &changes)
        }
        // weed reports removals explicitly, so only SeaweedFS's are inferred from an absence.
        let infersRemoval = !isFirst && !isLeaving && !isWeed
        for id in gone {
            if setAbsence(nil, of: id) != nil { changes.significant.insert(id) }
            guard let disk = volumes[id].map({ Int($0.info.diskID) }) else { continue }
            if infersRemoval, disk >= disks.count || !disks[disk].isEmpty { removed.insert(id) }
            drop(id)
            changes.significant.insert(id)
        }
        takeAbsences(heartbeat, &changes)
        unconvertedShards.take(heartbeat)
        return changes
    }

    private mutating func take(
        _ reported: ReportedReplica, isFirst: Bool, _ changes: inout ReplicaChanges
    ) {
        var replica = reported
        let info = reported.info
        guard let old = volumes[info.id] else {
            let wasOpening = setAbsence(nil, of: info.id) == .opening
            removed.remove(info.id)
            replica.isNew = !isFirst && !wasOpening
            store(replica)
            changes.significant.insert(info.id)
            return
        }
        replica.isNew = old.isNew
        guard old != replica else { return }
        store(replica)
        replica.status?.localSize = old.status?.localSize ?? 0
        replica.status?.history = old.status?.history ?? ReplicaHistory()
        if old.status == replica.status, LayoutKey(old.info) == LayoutKey(info),
            old.info.diskID == info.diskID, old.info.isReadOnly == info.isReadOnly
        {
            changes.resized.append(info.id)
        } else {
            changes.significant.insert(info.id)
        }
    }

    /// Finishes applying a full volume list, and returns the known volumes missing from it.
    private mutating func endList(_ list: VolumeListIndex, _ changes: inout ReplicaChanges)
        -> [VolumeID]
    {
        if list.duplicateVolumes != duplicateVolumes {
            changes.significant.formUnion(list.duplicateVolumes.keys)
            changes.significant.formUnion(duplicateVolumes.keys)
            duplicateVolumes = list.duplicateVolumes
        }
        return volumes.count == list.ids.count ? [] : volumes.keys.filter { !list.ids.contains($0) }
    }

    private mutating func takeAbsences(_ heartbeat: Heartbeat, _ changes: inout ReplicaChanges) {
        if heartbeat.volumes != nil {
            for id in absences.keys.filter({ heartbeat.absences[$0] == nil }) {
                setAbsence(nil, of: id)
                changes.significant.insert(id)
            }
        }
        for (id, absence) in heartbeat.absences
        where !volumes.contains(id) && absences[id] != absence {
            guard absences[id] != nil || absences.count < Topology.serverVolumeLimit else {
                continue
            }
            setAbsence(absence, of: id)
            changes.significant.insert(id)
        }
    }

    /// Returns whether a replica is read-only solely because an operator or a tool marked it so.
    func isMarkedReadOnly(_ replica: ReportedReplica) -> Bool {
        guard let reason = replica.info.readOnlyReason else { return false }
        guard !isWeed else { return replica.isMarked }
        return LegacyError.isReadOnlyMark(reason)
    }

    /// Merges a short volume message, which has no sizes, with the last reported values.
    private func merged(_ short: VolumeInfo) -> VolumeInfo {
        guard var info = volumes[short.id]?.info, info.collection.isExactly(short.collection) else {
            return short
        }
        info.replication = short.replication
        info.ttl = short.ttl
        info.diskType = short.diskType
        info.diskID = short.diskID
        info.version = short.version
        info.readOnlyReason = short.readOnlyReason
        info.readOnlyCanDelete = short.readOnlyCanDelete
        return info
    }
}
