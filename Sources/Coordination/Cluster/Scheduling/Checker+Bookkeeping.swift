import Allocation
import Model
import Platform
import ReplicaControl

/// Catalog updates that follow directly from heartbeats and timers, without contacting a replica.
///
/// One of them is *adoption*: a volume that the catalog lacks is added, and for a while every
/// reported replica becomes a member.
extension Checker {
    /// How long adoption stays open after enough replicas appeared, so that all servers can report.
    private static var adoptionTime: Duration { .seconds(40) }
    /// How long a replica stays listed as joining after its job has ended.
    ///
    /// The request that creates the replica may still be in flight.
    private static var joiningTime: Duration { .seconds(30) }
    /// How long restarted members that could take changes by themselves wait for the others.
    private static var stallTime: Duration { .seconds(20) }

    /// Returns the catalog change that the volume's row needs, if any.
    mutating func bookkeeping() -> CatalogChange? {
        var row = set.row
        guard !ReplicaEvidence(set).isCatalogOutdated else { return .put(caughtUpRow) }
        followExcludedReplicas(&row)
        unlistForeignReplicas(&row)
        if running == nil {
            endCreation(&row)
            dropVanished(&row)
        }
        if set.isLive {
            recordExternalChanges(&row)
            sidelineOutdatedMembers(&row)
            if hasExpired, !row.encodings.isEmpty {
                // The leader's clock alone must not condemn shards, so a member has to confirm.
                guard set.missing.contains(where: { $0.absence == .expired }) else { return nil }
                // A deleted row stays, and has the shards removed wherever they appear.
                row.delete()
                return .put(row)
            }
            if row.members.isEmpty || hasExpired {
                return row.revision > 0 ? .drop(row.id, revision: row.revision) : nil
            }
            EncodingBookkeeping(set: set, isIdle: running == nil).update(&row)
            if running == nil {
                followReplication(&row)
                ReplicationPolicy(map).review(&row)
                endWaiting(&row)
                listLateCopies(&row)
            }
        }
        return row != set.row || set.isProvisional ? .put(row) : nil
    }

    /// The corrected row for when a replica has a newer epoch than the catalog, as after the
    /// masters were restored from a backup.
    ///
    /// The row gets an epoch above every replica's, and omits the replicas whose roles may have
    /// changed since the backup.
    private var caughtUpRow: VolumeRow {
        let evidence = ReplicaEvidence(self.set)
        let newest = evidence.newestEpoch
        let witnesses = self.set.members.filter(\.isWitness)
        var row = self.set.row
        // A non-member that is ahead may have been a member since, and have changes of its own. A
        // member that is ahead stays a member, unless the row calls the volume deleted.
        for replica in self.set.replicas.compactMap(\.observed)
        where evidence.newestEpoch(of: replica) > row.epoch
            && (row[replica.directory] != .member || row.stage == .deleted)
        {
            row.unlist(replica.directory)
        }
        row.catchUp(past: newest)
        guard self.set.isLive else { return row }
        row.recallGoal(from: self.set.members)
        // Witnesses that have entered compatibility mode since may differ, and have to be compared.
        let witnessesAreCurrent =
            !witnesses.isEmpty
            && witnesses.allSatisfy {
                $0.status?.epoch == newest && $0.status?.phase != .compatibility
            }
        // If another replica has joined since, a member that is behind may have been given up for
        // it, with changes that the witnesses never got.
        let mayBeReplaced =
            self.set.members.contains { evidence.newestEpoch(of: $0) < newest }
            && (self.set.unlisted + self.set.leftovers).contains {
                evidence.newestEpoch(of: $0) > self.set.row.epoch
            }
        if row.mode == .epochs, !self.set.hasUnreportedMember, witnessesAreCurrent, !mayBeReplaced {
            // The members stand, but nothing shows that the other roles still hold.
            for replica in row.replicas where replica.role != .member {
                row.unlist(replica.directory)
            }
        } else {
            row.restartAdoption()
        }
        return row
    }

    /// Keeps outdated replicas from serving, and from ending an adoption that must wait for newer ones.
    ///
    /// Those that the volume needs are members again for the reconfiguration that brings them up to date.
    private mutating func sidelineOutdatedMembers(_ row: inout VolumeRow) {
        guard row.stage == .adopting else { return }
        state.lostEpochs.observe(set)
        let sidelined = set.leftovers.filter { row[$0.directory] == .excluded }
        let all = set.members + sidelined
        let order = state.lostEpochs.order(of: all)
        // Without the epochs, as after an election, the comparison of the members has to decide.
        let outdated = (order?.outdated ?? sidelined.map(\.directory)).sorted()
        let places = set.wanted - (all.count - outdated.count)
        let isEnough = all.count >= set.wanted && (order?.isComplete ?? true)
        let needed = outdated.prefix(isEnough ? max(0, places) : 0)
        let members = Set(row.members)
        for directory in all.map(\.directory) {
            if outdated.contains(directory), !needed.contains(directory) {
                row.recordStale(directory)
            } else if row[directory] == .excluded {
                row.admit(directory)
            }
        }
        if Set(row.members) != members { row.endEpoch() }
    }

    /// Keeps the role of a replica that was excluded while it changed its directory.
    private func followExcludedReplicas(_ row: inout VolumeRow) {
        guard row.mode == .epochs, row.stage == .established else { return }
        for replica in set.unlisted {
            guard let old = replica.formerDirectory, row[old] == .excluded else { continue }
            row.followMove(from: old, to: replica.directory)
        }
    }

    /// Removes *foreign* replicas from the row, so that they become unlisted replicas.
    ///
    /// A replica is foreign if it accepted unreplicated changes, if its data file was swapped for
    /// another, or if it has a deleted volume's id but another collection. The catalog must record
    /// this now, because a restart or a later directive can end the replica's own report of it.
    private func unlistForeignReplicas(_ row: inout VolumeRow) {
        for replica in set.replicas {
            guard let observed = replica.observed else { continue }
            var isForeign = false
            if row.stage == .deleted {
                // A server that was disconnected may have another volume with the deleted one's id.
                isForeign = running == nil && !observed.info.collection.isExactly(row.collection)
            } else if row.stage == .established, replica.role != .member {
                let hasCurrentReport = observed.status.map(state.isOutdated) == false
                isForeign = hasCurrentReport && row.isUnreliable(about: observed)
            }
            if isForeign { row.unlist(replica.directory) }
        }
        // Unlist a member whose files may have changes of their own, so that they are not overwritten.
        guard row.mode == .epochs, row.stage == .established else { return }
        let foreignReplicas = set.members.filter {
            // Changes that the replica still remembers make a reconfiguration compare the members.
            hasFilesOfAnotherServer($0)
                || (state.isBackFromBeingAlone($0) && $0.status?.hasUnreplicatedChanges == false)
        }
        guard !foreignReplicas.isEmpty, foreignReplicas.count < row.members.count else { return }
        for foreignReplica in foreignReplicas { row.unlist(foreignReplica.directory) }
        row.endEpoch()
    }

    private func hasFilesOfAnotherServer(_ replica: ObservedReplica) -> Bool {
        guard let status = replica.status, status.movedFrom != 0, !status.isWitness else {
            return false
        }
        return map.catalog.directories[DirectoryID(bits: status.movedFrom)]?.url
            != replica.server.url
    }

    /// Resolves an interrupted creation: deletes the volume, or adopts it if it already has files.
    private func endCreation(_ row: inout VolumeRow) {
        guard row.stage == .creating else { return }
        if set.replicas.contains(where: { ($0.observed?.info.fileCount ?? 0) > 0 }) {
            row.restartAdoption()
            for replica in set.leftovers { row.admit(replica.directory) }
        } else {
            row.abandonCreation()
        }
    }

    /// Lists for deletion the copies that a delayed request made in place of a retired replica.
    ///
    /// A tool's copy looks the same until it asks to join, so each gets ``joiningTime`` for that.
    private mutating func listLateCopies(_ row: inout VolumeRow) {
        let evidence = ReplicaEvidence(set)
        // A lone member that has never had an epoch cannot vouch, but has no predecessor either.
        let isCurrent = evidence.doesMemberVouch || (row.mode == .single && row.memberEpoch == 0)
        let late = set.unlisted.filter {
            $0.isHeld && $0.status?.wasActive == false && row[$0.directory] == .retired
                && isCurrent && evidence.hasKnownHistory($0)
        }
        state.lateCopySince = late.isEmpty ? nil : state.lateCopySince ?? now
        guard let since = state.lateCopySince,
            state.hasReached(since + Checker.joiningTime, now: now)
        else { return }
        row.expectCopy(in: late.map(\.directory))
    }

    private mutating func dropVanished(_ row: inout VolumeRow) {
        let gone = set.replicas.filter { $0.hasVanished || $0.absence == .removed }
        let hasJoining = gone.contains { $0.role == .joining }
        state.abandonedSince = hasJoining ? state.abandonedSince ?? now : nil
        for replica in gone {
            if replica.role == .joining {
                let due = (state.abandonedSince ?? now) + Checker.joiningTime
                if state.hasReached(due, now: now) { row.retire(replica.directory) }
            } else if replica.role != .member || row.stage == .deleted {
                row.retire(replica.directory)
            }
        }
    }

    /// Whether an unlisted replica is a missing member whose files were moved within its server.
    private func isSuccessor(_ replica: ObservedReplica, of member: ReplicaSet.Replica) -> Bool {
        let url = member.server?.url ?? map.catalog.directories[member.directory]?.url
        guard url == replica.server.url else { return false }
        if let status = replica.status { return status.movedFrom == member.directory.bits }
        // SeaweedFS does not report where a replica came from. Assume a move only if the member's
        // directory is still connected on the same server.
        return member.server?.key == replica.server.key
    }

    /// Records changes that tools and operators made without going through the leader.
    private func recordExternalChanges(_ row: inout VolumeRow) {
        for member in set.missing {
            let successor = set.unlisted.first { replica in
                if case .remove(replica.directory, _) = running?.step { return false }
                return row[replica.directory] != .member && isSuccessor(replica, of: member)
            }
            if let successor {
                row.followMove(from: member.directory, to: successor.directory)
            } else if set.members.contains(where: { $0.server.key == member.server?.key }) {
                // Adoption has already admitted the replica under its new directory.
                row.unlist(member.directory)
            } else if member.absence == .removed, running == nil {
                row.unlist(member.directory)
            }
        }
        // An operator may have renamed the volume's files to another collection.
        if set.missing.isEmpty, let name = set.members.first?.info.collection,
            set.members.allSatisfy({ $0.info.collection.isExactly(name) })
        {
            row.collection = name
        }
        // A tool or the life cycle may have moved the volume to another disk type.
        let types = Set(set.members.map(\.diskType))
        if types.count == 1, let type = types.first { row.diskType = type }
        if row.mode == .epochs, !row.hasMembers(of: set.row) { row.endEpoch() }
        row.settleLoneMember(canFence: set.isWeed)
    }

    /// Whether every member has expired or has been disconnected for longer than the TTL.
    private var hasExpired: Bool {
        guard !set.row.ttl.isNone, set.members.isEmpty else { return false }
        return set.missing.allSatisfy { member in
            if member.server != nil { return member.absence == .expired }
            guard let seen = map.catalog.directories[member.directory]?.lastSeen, seen > 0 else {
                return false
            }
            let expiry = VolumeExpiry(ttl: set.row.ttl.seconds, lastWrite: seen)
            return expiry?.isOver(planner.conditions.trustedTime) == true
        }
    }

    /// Records a replication setting that a tool has configured directly on the replicas.
    private func followReplication(_ row: inout VolumeRow) {
        var setting = set.members.compactMap(\.status?.configured).first
        if setting == nil, row.mode != .epochs, !set.isWeed, set.missing.isEmpty,
            let first = set.members.first?.info.replication,
            set.members.allSatisfy({ $0.info.replication == first })
        {
            setting = first
        }
        // The next activation undoes a setting that is refused.
        if let setting { try? ToolRules(set: set).configure(&row, as: setting) }
        row.endResizingIfComplete()
    }

    /// Completes an adoption and drops missing members, once their timeouts have passed.
    private mutating func endWaiting(_ row: inout VolumeRow) {
        if row.stage == .adopting {
            state.completeSince = set.isWhole ? state.completeSince ?? now : nil
            if let since = state.completeSince,
                state.hasReached(since + Checker.adoptionTime, now: now)
            {
                row.completeAdoption(without: LegacyEvidence.stale(in: set).map(\.directory))
            } else if !set.members.isEmpty, !ReplicaEvidence(set).mayMembersBeStale, isOverdue() {
                row.completeAdoption()
            }
        } else {
            state.completeSince = nil
        }
        // A missing member does not block writes if the connected members are known to be current,
        // so it is kept until the volume is fully replicated without it. A missing member that does
        // block writes is dropped as soon as enough members remain to accept writes.
        let enough = row.mode == .compatibility || set.hasSource ? set.wanted : set.quorum
        if !set.missing.isEmpty, set.responsive.count(where: { !row.isStranded($0) }) >= enough,
            isOverdue() || hasStalledTooLong()
        {
            row.abandonMissing(of: set)
        }
    }

    /// Whether changes wait for a missing member, although a ``Resumption`` would need no operator.
    ///
    /// The shards of an interrupted encode would need one, since only the missing member may use them.
    var isStalled: Bool {
        guard set.row.mode == .epochs, !set.isWhole, !set.hasSource, !set.missing.isEmpty,
            set.isWeed,
            set.bases.count == set.row.encodings.listed.count(where: \.isReady)
        else { return false }
        let intact = set.responsive.count { $0.status?.isIncomplete == false }
        return intact >= max(2, set.quorum)
    }

    private mutating func hasStalledTooLong() -> Bool {
        guard let since = state.stalledSince else { return false }
        return lostDisks.explainWait
            || (state.hasReached(since + Checker.stallTime, now: now) && !awaitsLateMember())
    }
}
