import Allocation
import Model
import ReplicaControl

extension ObservedReplica {
    /// The encoding that a thin replica reads from.
    var base: Encoding? { status?.base }

    /// The bytes that the replica takes on its own disk.
    package var localSize: UInt64 { base == nil ? info.size : status?.localSize ?? 0 }

    var failsToReadObjects: Bool { (status?.objectFault ?? .unchecked) != .unchecked }

    /// The share of the volume that a vacuum would drop, or move from the appendix into shards.
    var reclaimableShare: Double {
        info.reclaimableShare(on: base, hasDamage: status?.damagedFiles != 0)
    }

    /// The bytes that a compacted full replica would take.
    var liveSize: UInt64 { info.size - min(info.deletedByteCount, info.size) }
}

extension VolumeRow {
    /// Returns whether a replica is *stranded*: the row does not keep the shards of its base.
    ///
    /// That happens to a disk that is restored from before a vacuum. Such a replica must be neither
    /// a source nor a member.
    func isStranded(_ replica: ObservedReplica) -> Bool {
        replica.base.map { encodings[$0.id]?.isReady != true } ?? false
    }

    /// Takes over the strongest goal that thin members have stored, after the masters lost theirs.
    mutating func recallGoal(from members: [ObservedReplica]) {
        let goals = members.filter { $0.base != nil }.compactMap(\.status?.goal)
        guard let goal = goals.max(by: { $0.domain < $1.domain }),
            encodings.goal.map({ $0.domain < goal.domain }) ?? true
        else { return }
        encodings.domain = goal.domain
        encodings.plainReplication = goal.plainReplication
    }

    /// Forgets the encodings that `members` do not use, so that their shards become unlisted.
    ///
    /// A replica that is given up without proof may have files in them that the members lack.
    mutating func forgetEncodings(unusedBy members: [ObservedReplica]) {
        encodings.listed.removeAll { entry in
            entry.isReady && !members.contains { $0.base?.id == entry.encoding.id }
        }
    }
}

/// Which of a volume's encodings are in use.
extension ReplicaSet {
    /// Whether the volume depends on the object store.
    package var isTiered: Bool {
        members.isEmpty
            ? row.encodings.listed.contains { $0.isReady && $0.encoding.kind == .objects }
            : members.contains { $0.status?.base?.kind == .objects }
    }

    /// Whether the volume depends on a base, in shards or in the object store.
    package var isEncoded: Bool {
        members.isEmpty
            ? row.encodings.listed.contains(where: \.isReady)
            : members.contains { $0.status?.base != nil }
    }

    /// Whether all members are serving, and the protocol keeps them equal.
    var isSettled: Bool {
        canFence && isActive && !members.contains { $0.server.isSilent || row.isStranded($0) }
    }

    /// Whether all members are thin, so that a copy is small and needs no volume slot.
    var isThin: Bool { !members.isEmpty && members.allSatisfy { $0.base != nil } }

    /// Returns whether a member has stored the volume's ``ProtectionGoal``, if it can.
    func hasStoredGoal(_ member: ObservedReplica) -> Bool {
        guard let goal = row.encodings.goal, member.isWeed else { return true }
        return member.status?.goal == goal
    }

    /// Whether the volume is encoded, and its setting was never raised or asks for one member.
    var needsRaisedReplication: Bool {
        isEncoded && !isTiered && (row.encodings.plainReplication == nil || wanted == 1)
    }

    /// The ready encodings that members use, oldest first; all if no member is connected.
    package var bases: [Base] {
        row.encodings.listed.filter { entry in
            entry.isReady
                && (members.isEmpty || members.contains { $0.base?.id == entry.encoding.id })
        }.map { Base($0.encoding, in: self) }
    }

    /// The encoding that all members should use: the newest of ``bases``, if possible a readable one.
    package var base: Base? {
        let bases = bases
        return bases.last { !$0.isLost } ?? bases.last
    }

    /// The shards of those ``bases`` that have some.
    package var shardSets: [ShardSet] { bases.compactMap(\.shards) }

    /// The shards that neither the row nor an open replica names.
    ///
    /// Only an operator deletes them.
    package var unlistedShards: [ObservedShard] {
        shards.filter { shard in
            row.encodings[shard.encoding] == nil && !row.encodings.retired.contains(shard.encoding)
                && !replicas.contains { $0.observed?.base?.id == shard.encoding }
        }
    }

    func obsoleteShards(_ state: VolumeSchedulingState?) -> [ObservedShard] {
        let retired = shards.filter {
            row.encodings.retired.contains($0.encoding) && !$0.server.isSilent
        }
        let obsolete = retired.isEmpty ? [] : obsoleteEncodings(state)
        return retired.filter { obsolete.contains($0.encoding) }
    }

    /// Returns the retired encodings whose shards or objects can be deleted now.
    ///
    /// After servers were restored from snapshots, retired shards may be all that is left. They are
    /// therefore kept until the members show that the volume can be read without them.
    func obsoleteEncodings(_ state: VolumeSchedulingState?) -> [EncodingID] {
        let retired = row.encodings.retired
        guard isLive, !retired.isEmpty else { return retired }
        guard hasSource, !members.contains(where: row.isStranded), bases.allSatisfy(\.isReadable)
        else { return [] }
        return retired.filter { !isUsedByOutsider($0, state) }
    }

    /// Returns whether a non-member that may have changes of its own reads from an encoding.
    func isUsedByOutsider(_ encoding: EncodingID, _ state: VolumeSchedulingState?) -> Bool {
        ReplicaEvidence(self).unproven.contains {
            $0.base?.id == encoding && state?.uniqueFiles(in: $0.directory, of: self) != 0
        }
    }

    /// Returns whether a part of a replica's base may be unreadable, and no rebuild will change that.
    func hasDoubtfulBase(_ replica: ObservedReplica) -> Bool {
        guard let base = replica.base, !members.contains(where: { $0.base?.id == base.id }) else {
            return false
        }
        return Base(base, in: self).isDoubtful
    }

    /// Returns whether a replica's base cannot be read, and no rebuild will change that.
    func hasAbandonedBase(_ replica: ObservedReplica) -> Bool {
        guard let base = replica.base, !members.contains(where: { $0.base?.id == base.id }) else {
            return false
        }
        return row.encodings.retired.contains(base.id) || Base(base, in: self).isLost
    }
}

/// The updates of a row's encodings that follow from heartbeats alone.
struct EncodingBookkeeping {
    let set: ReplicaSet
    /// Whether the volume has no job, which might be writing shards.
    let isIdle: Bool

    func update(_ row: inout VolumeRow) {
        guard !row.encodings.isEmpty || set.isEncoded else { return }
        let members = set.members.filter { row[$0.directory] == .member }
        admitBases(of: members, to: &row)
        excludeStranded(members, from: &row)
        if row.encodings.goal == nil || row.stage == .adopting {
            row.recallGoal(from: members.filter { !row.isStranded($0) })
        }
        // No replica was told to use a pending encoding, so it needs no fence. The members must
        // confirm that, because the row may come from a backup.
        guard isIdle, set.missing.isEmpty, set.isWeed else { return }
        let unfinished = row.encodings.listed.filter {
            !$0.isReady && $0.encoding.kind != .seaweedFS
        }
        row.encodings.retire(unfinished.map(\.encoding.id))
    }

    /// Lists the base of a stranded member if the row is outdated, or if there is no other member.
    private func admitBases(of members: [ObservedReplica], to row: inout VolumeRow) {
        let stranded = members.filter(row.isStranded)
        let admitted = stranded.compactMap { member -> Encoding? in
            guard let base = member.base else { return nil }
            let hasNoChoice = stranded.count == row.members.count
            guard !row.encodings.retired.contains(base.id) else {
                return hasNoChoice && !isLagging(member, row) ? base : nil
            }
            let isTrusted = row.mode != .epochs || member.status?.isWitness == true
            return hasNoChoice || isTrusted || row.encodings[base.id] != nil ? base : nil
        }
        for base in admitted.sorted(by: { $0.startedAt < $1.startedAt }) {
            row.encodings.list(base, isReady: true)
        }
    }

    /// Returns whether a member's heartbeat may predate the fence that retired its base.
    private func isLagging(_ member: ObservedReplica, _ row: VolumeRow) -> Bool {
        member.status.map { $0.phase == .active && $0.epoch < row.memberEpoch } ?? false
    }

    private func excludeStranded(_ members: [ObservedReplica], from row: inout VolumeRow) {
        let stranded = members.filter(row.isStranded)
        guard stranded.count < members.count else { return }
        let hasWitness = members.contains { $0.isWitness && !row.isStranded($0) }
        for member in stranded where !isLagging(member, row) {
            let isOlder = row.encodings.retired.contains { $0 == member.base?.id }
            row.expel(member.directory, isStale: isOlder || hasWitness || row.stage == .adopting)
        }
    }
}
