package import Model

/// All that a heartbeat says of one replica.
package struct ListedReplica: Sendable, Equatable {
    package var info: VolumeInfo
    package var status: ReplicaStatus?
    /// It is read-only only because it was marked.
    package var isMarked: Bool

    package init(info: VolumeInfo, status: ReplicaStatus?, isMarked: Bool = false) {
        self.info = info
        self.status = status
        self.isMarked = isMarked
    }

    /// Its term of a list's digest; the words and their order are part of the protocol.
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
        }
        return hash.finished(with: info.id)
    }
}

extension Absence {
    /// Its term of a list's digest.
    package func digest(of id: VolumeID) -> UInt64 {
        var hash = WordHash(seed: 2)
        hash.add(UInt64(rawValue))
        return hash.finished(with: id)
    }
}

/// What has changed in a server's list, to be applied in the order of the fields.
package struct ReplicaDelta: Sendable {
    /// New or changed replicas; each ends its volume's absence.
    package var changed: [ListedReplica] = []
    /// Volumes whose replica or absence has gone, ascending.
    package var removed: [VolumeID] = []
    /// New or changed absences.
    package var absences: [VolumeID: Absence] = [:]
    /// The digest of the whole list afterwards.
    package var digest: UInt64 = 0

    package var count: Int { changed.count + removed.count + absences.count }
}

/// What a server has told its master on one stream, so that it need only send the differences.
package struct ReplicaList: Sendable {
    private var replicas: [VolumeID: ListedReplica] = [:]
    private var absences: [VolumeID: Absence] = [:]
    /// The wrapping sum over all replicas and absences.
    package private(set) var digest: UInt64 = 0

    package init() {}

    /// Takes the server's present list, in which each volume is once, and returns what has changed.
    package mutating func update(to listed: [ListedReplica], absences absent: [VolumeID: Absence])
        -> ReplicaDelta
    {
        var delta = ReplicaDelta()
        for replica in listed where replicas[replica.info.id] != replica {
            digest &+= replica.digest
            digest &-= replicas.updateValue(replica, forKey: replica.info.id)?.digest ?? 0
            delta.changed.append(replica)
        }
        if replicas.count > listed.count {
            let ids = Set(listed.map(\.info.id))
            delta.removed = replicas.keys.filter { !ids.contains($0) }
            for id in delta.removed { digest &-= replicas.removeValue(forKey: id)?.digest ?? 0 }
        }
        let absent = absent.filter { replicas[$0.key] == nil }
        for (id, absence) in absences where absent[id] != absence {
            digest &-= absence.digest(of: id)
            if absent[id] == nil, replicas[id] == nil { delta.removed.append(id) }
        }
        delta.absences = absent.filter { absences[$0.key] != $0.value }
        for (id, absence) in delta.absences { digest &+= absence.digest(of: id) }
        absences = absent
        delta.removed.sort()
        delta.digest = digest
        return delta
    }
}

/// Hashes 64-bit words, the same in every process and release.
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

    /// A second round after the id, or the terms of neighbouring volumes would be nearly linear.
    mutating func finished(with id: VolumeID) -> UInt64 {
        add(UInt64(id))
        add(0)
        return state
    }
}
