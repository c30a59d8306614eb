package import Model

/// One replica's entry in a heartbeat.
package struct ListedReplica: Sendable, Equatable {
    package var info: VolumeInfo
    package var status: ReplicaStatus?
    /// Whether the replica is read-only solely because an operator or a tool marked it.
    package var isMarked: Bool

    package init(info: VolumeInfo, status: ReplicaStatus?, isMarked: Bool = false) {
        self.info = info
        self.status = status
        self.isMarked = isMarked
    }

    /// This entry's hash for ``ReplicaList/digest``, the checksum of the server's whole list.
    ///
    /// The hashed fields and their order are part of the protocol.
    package var digest: UInt64 {
        var hash = WordHash(seed: 1)
        hash.add(info.size, info.fileCount, info.deleteCount)
        hash.add(
            info.deletedByteCount, UInt64(bitPattern: info.modifiedAtSecond), UInt64(info.diskID))
        hash.add(
            UInt64(info.compactRevision), UInt64(info.replication.stored), UInt64(info.version))
        hash.add(UInt64(info.ttl.count), UInt64(info.ttl.unit.rawValue), info.collection.stableHash)
        hash.add(info.diskType.stableHash)
        hash.add(info.readOnlyReason?.stableHash ?? 0)
        hash.add(info.readOnlyCanDelete)
        hash.add(isMarked)
        if let status {
            hash.add(status.openID, status.epoch, UInt64(status.phase.rawValue))
            hash.add(status.isWitness)
            hash.add(status.hasUnreplicatedChanges)
            hash.add(status.hasFingerprints)
            hash.add(status.isIncomplete)
            hash.add(
                UInt64(status.damagedFiles), UInt64(status.hints),
                status.configured.map { UInt64($0.stored) + 1 } ?? 0)
            hash.add(status.standby, status.scrubbedAt, status.isScrubOverdue ? 1 : 0)
            // Masters and servers of release 0.7 compute this hash too, so its inputs must not change.
            if let base = status.base { hash.add(base.id, base.baseSize, status.localSize) }
            if let fault = status.objectFault {
                hash.add(UInt64(fault.code) &+ fault.description.stableHash)
            }
        }
        return hash.finished(with: info.id)
    }
}

extension Absence {
    /// Returns the hash that volume `id`, absent for this reason, adds to ``ReplicaList/digest``.
    package func digest(of id: VolumeID) -> UInt64 {
        var hash = WordHash(seed: 2)
        hash.add(UInt64(rawValue))
        return hash.finished(with: id)
    }
}

extension ShardStatus {
    /// The hash that this shard adds to ``ReplicaList/digest``; the fields are part of the protocol.
    package var digest: UInt64 {
        var hash = WordHash(seed: 3)
        hash.add(id.encoding, UInt64(id.number), collection.stableHash)
        hash.add(UInt64(diskID), UInt64(ratio?.data ?? 0), UInt64(ratio?.parity ?? 0))
        hash.add(size, UInt64(checksum), nonce)
        hash.add(isDamaged)
        hash.add(isScrubOverdue)
        return hash.finished(with: id.volume)
    }
}

/// The changes to a server's replica list since the previous heartbeat.
///
/// The receiver applies `changed` first, then `removed`, then `absences`.
package struct ReplicaDelta: Sendable {
    /// New or changed replicas; each replaces any entry that lists its volume as absent.
    package var changed: [ListedReplica] = []
    /// The volumes that are no longer listed as either present or absent, in ascending order.
    package var removed: [VolumeID] = []
    /// The volumes that are not being served, with their new or changed reasons.
    package var absences: [VolumeID: Absence] = [:]
    /// New or changed shards.
    package var changedShards: [ShardStatus] = []
    package var removedShards: [ShardID] = []
    /// The checksum of the whole list after the changes; see ``ReplicaList/digest``.
    package var digest: UInt64 = 0

    package var count: Int {
        changed.count + removed.count + absences.count + changedShards.count + removedShards.count
    }
}

/// The list of replicas last sent on a heartbeat stream, from which deltas are computed.
///
/// The list also has the shards, and the *absences*: the volumes that the server is not serving,
/// each with a reason.
package struct ReplicaList: Sendable {
    private var replicas: [VolumeID: ListedReplica] = [:]
    private var absences: [VolumeID: Absence] = [:]
    private var shards = ShardTable()
    /// The checksum of the list: the wrapping sum of the hashes of all entries.
    package private(set) var digest: UInt64 = 0

    package init() {}

    /// Replaces the list and returns the changes; `listed` must not repeat a volume.
    package mutating func update(
        to listed: [ListedReplica], absences absent: [VolumeID: Absence],
        shards: ShardTable = ShardTable()
    ) -> ReplicaDelta {
        let removed = Set(replicas.keys).subtracting(listed.map(\.info.id))
        return update(changed: listed, removed: Array(removed), absences: absent, shards: shards)
    }

    /// Updates some replicas, replaces the absences and shards, and returns what has changed.
    package mutating func update(
        changed: [ListedReplica], removed: [VolumeID], absences absent: [VolumeID: Absence],
        shards stored: ShardTable = ShardTable()
    ) -> ReplicaDelta {
        var delta = ReplicaDelta()
        for replica in changed where replicas[replica.info.id] != replica {
            digest &+= replica.digest
            digest &-= replicas.updateValue(replica, forKey: replica.info.id)?.digest ?? 0
            delta.changed.append(replica)
        }
        delta.removed = removed
        for id in removed { digest &-= replicas.removeValue(forKey: id)?.digest ?? 0 }
        let absent = absent.filter { replicas[$0.key] == nil }
        for (id, absence) in absences where absent[id] != absence {
            digest &-= absence.digest(of: id)
            if absent[id] == nil, replicas[id] == nil { delta.removed.append(id) }
        }
        delta.absences = absent.filter { absences[$0.key] != $0.value }
        for (id, absence) in delta.absences { digest &+= absence.digest(of: id) }
        absences = absent
        (delta.changedShards, delta.removedShards) = stored.changes(since: shards)
        for id in delta.changedShards.map(\.id) + delta.removedShards {
            digest &+= stored[id]?.digest ?? 0
            digest &-= shards[id]?.digest ?? 0
        }
        shards = stored
        delta.removed.sort()
        delta.digest = digest
        return delta
    }
}

/// A hash of 64-bit words that is stable across processes and releases.
private struct WordHash {
    private var state: UInt64

    init(seed: UInt64) { state = seed }

    mutating func add(_ word: UInt64) {
        state = (state ^ word) &* 0x9e37_79b9_7f4a_7c15
        state ^= state >> 32
    }

    mutating func add(_ flag: Bool) { add(flag ? 1 : 0) }

    mutating func add(_ first: UInt64, _ second: UInt64, _ third: UInt64) {
        add(first)
        add(second)
        add(third)
    }

    /// Mixes in `id` and returns the hash; the extra round keeps adjacent ids from hashing almost
    /// linearly.
    mutating func finished(with id: VolumeID) -> UInt64 {
        add(UInt64(id))
        add(0)
        return state
    }
}
