import Model
import ReplicaControl

/// A replica as its server last reported it.
struct ReportedReplica {
    var info: VolumeInfo
    var status: ReplicaStatus?
    /// It appeared while its server was connected, and is no member yet.
    var isNew = false
}

/// The volumes that a heartbeat has changed.
struct ReplicaChanges {
    /// Those that the scheduler has to check.
    var significant: Set<VolumeID> = []
    /// Those that only grew or shrank.
    var resized: [VolumeID] = []
}

extension ServerNode {
    /// Takes the volumes of a heartbeat.
    ///
    /// The first one of a stream shows what the server has, not what happened while it was connected.
    /// `isManaged` says whether the catalog is on.
    mutating func take(_ beat: Heartbeat, isFirst: Bool, isManaged: Bool) -> ReplicaChanges {
        var changes = ReplicaChanges()
        // The scheduler has long seen the earlier ones.
        if isFirst || removed.count >= Topology.serverVolumeLimit { removed = [] }
        var gone = beat.removed
        for short in beat.added {
            take(merged(short), volumes[short.id]?.status, isFirst: isFirst, &changes)
        }
        for info in beat.changed { take(info, beat.statuses[info.id], isFirst: isFirst, &changes) }
        if let list = beat.volumes {
            gone += replace(list, beat.statuses, isFirst: isFirst, &changes)
        }
        let infersRemoval = !isFirst && !isLeaving && !(takesDirectives && isManaged)
        for id in gone {
            guard let disk = volumes[id].map({ Int($0.info.diskID) }) else { continue }
            if infersRemoval, disk >= disks.count || !disks[disk].isEmpty { removed.insert(id) }
            drop(id)
            changes.significant.insert(id)
        }
        takeAbsences(beat, &changes)
        if beat.volumes != nil { marked = [] }
        marked.subtract(beat.changed.lazy.map(\.id))
        marked.formUnion(beat.markedReadOnly)
        if let now = beat.held, now != held {
            changes.significant.formUnion(now.symmetricDifference(held))
            held = now
        }
        shards.take(beat)
        return changes
    }

    private mutating func take(
        _ info: VolumeInfo, _ status: ReplicaStatus?, isFirst: Bool, _ changes: inout ReplicaChanges
    ) {
        guard let old = volumes[info.id] else {
            let wasOpening = absences.removeValue(forKey: info.id) == .opening
            removed.remove(info.id)
            store(ReportedReplica(info: info, status: status, isNew: !isFirst && !wasOpening))
            changes.significant.insert(info.id)
            return
        }
        guard old.info != info || old.status != status else { return }
        store(ReportedReplica(info: info, status: status, isNew: old.isNew))
        if old.status == status, LayoutKey(old.info) == LayoutKey(info),
            old.info.diskID == info.diskID, old.info.isReadOnly == info.isReadOnly
        {
            changes.resized.append(info.id)
        } else {
            changes.significant.insert(info.id)
        }
    }

    /// Takes a complete list; returns the volumes that it lacks.
    private mutating func replace(
        _ list: [VolumeInfo], _ statuses: [VolumeID: ReplicaStatus], isFirst: Bool,
        _ changes: inout ReplicaChanges
    ) -> [VolumeID] {
        var reported = Set<VolumeID>(minimumCapacity: list.count)
        var found: [VolumeID: [UInt32]] = [:]
        for info in list {
            guard reported.insert(info.id).inserted else {
                let first = volumes[info.id]?.info.diskID ?? 0
                found[info.id, default: [first]].append(info.diskID)
                continue
            }
            take(info, statuses[info.id], isFirst: isFirst, &changes)
        }
        if found != doubles {
            changes.significant.formUnion(found.keys)
            changes.significant.formUnion(doubles.keys)
            doubles = found
        }
        return volumes.count == reported.count ? [] : volumes.keys.filter { !reported.contains($0) }
    }

    private mutating func takeAbsences(_ beat: Heartbeat, _ changes: inout ReplicaChanges) {
        if beat.volumes != nil {
            for id in absences.keys.filter({ beat.absences[$0] == nil }) {
                absences[id] = nil
                changes.significant.insert(id)
            }
        }
        for (id, absence) in beat.absences where volumes[id] == nil && absences[id] != absence {
            guard absences[id] != nil || absences.count < Topology.serverVolumeLimit else {
                continue
            }
            absences[id] = absence
            changes.significant.insert(id)
        }
    }

    /// Whether a replica is read-only only because an operator or a tool marked it.
    func isMarkedReadOnly(_ info: VolumeInfo) -> Bool {
        guard let reason = info.readOnlyReason else { return false }
        guard !takesDirectives else { return marked.contains(info.id) }
        // The first release gives only a reason. SeaweedFS gives none, and marks volumes as a matter of course.
        return reason.hasPrefix("marked read") || reason.hasSuffix(" sets readOnly")
            || reason == "reported read only by its server"
    }

    /// A short message about a volume, with what is known of its size.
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
