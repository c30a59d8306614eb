internal import Allocation
internal import Model
internal import ReplicaControl

/// Brings a row in line with facts that need no proof.
extension Checker {
    /// How long a volume stays open to further replicas once it has enough: every server has reported by then.
    private static var adoptionTime: Duration { .seconds(40) }
    /// How long the request for a replica may be on its way after its job has ended.
    private static var joiningTime: Duration { .seconds(30) }

    /// The write that the volume's row needs, if any.
    mutating func bookkeeping() -> CatalogChange? {
        var row = set.row
        guard !ReplicaEvidence(set).isCatalogOutdated else { return .put(caughtUpRow) }
        unlistStrangers(&row)
        if running == nil {
            endCreation(&row)
            dropVanished(&row)
        }
        if set.isLive {
            followTools(&row)
            if row.members.isEmpty || hasExpired {
                return row.revision > 0 ? .drop(row.id, revision: row.revision) : nil
            }
            if running == nil {
                followReplication(&row)
                endWaiting(&row)
            }
        }
        return row != set.row || set.isProvisional ? .put(row) : nil
    }

    /// The row of a catalog that was restored from a backup, without the roles that may have changed since.
    private var caughtUpRow: VolumeRow {
        let evidence = ReplicaEvidence(self.set)
        let (newest, witnesses) = (evidence.newestEpoch, self.set.members.filter(\.isWitness))
        var row = self.set.row
        for replica in self.set.replicas.compactMap(\.observed)
        where evidence.newestEpoch(of: replica) > row.epoch
            && (row[replica.directory] != .member || row.stage == .deleted)
        {
            row[replica.directory] = nil
        }
        (row.epoch, row.memberEpoch) = (newest + 1, newest + 1)
        guard self.set.isLive else { return row }
        if row.mode == .epochs, !self.set.hasUnreportedMember, !witnesses.isEmpty,
            witnesses.allSatisfy({ $0.status?.epoch == newest })
        {
            row.replicas.removeAll { $0.role != .member }
        } else {
            row.restartAdoption()
        }
        return row
    }

    /// Ends the role of a replica that has taken changes by itself, or is another one than the row means.
    ///
    /// The replica forgets both when it restarts or is notified, and the catalog does not.
    private func unlistStrangers(_ row: inout VolumeRow) {
        for replica in set.replicas {
            guard let observed = replica.observed else { continue }
            // A deleted volume may have been given to another collection while its server was away.
            let isStranger =
                row.stage == .deleted
                ? running == nil && !observed.info.collection.isExactly(row.collection)
                : row.stage == .established && replica.role != .member
                    && observed.status.map { $0.isOutsideCatalog && !note.isOutdated($0) } == true
            if isStranger { row[replica.directory] = nil }
        }
        // The other members would overwrite files that were put into a member's directory from elsewhere.
        guard row.mode == .epochs, row.stage == .established else { return }
        let strangers = set.members.filter(hasFilesOfAnotherServer)
        guard !strangers.isEmpty, strangers.count < row.members.count else { return }
        for stranger in strangers { row[stranger.directory] = nil }
        row.endEpoch()
    }

    private func hasFilesOfAnotherServer(_ replica: ObservedReplica) -> Bool {
        guard let status = replica.status, status.movedFrom != 0, !status.isWitness else {
            return false
        }
        return map.catalog.directories[PlaceID(bits: status.movedFrom)]?.url != replica.server.url
    }

    /// A creation that lost its job has handed out no file id, so what it made can go.
    private func endCreation(_ row: inout VolumeRow) {
        guard row.stage == .creating else { return }
        if set.replicas.contains(where: { $0.observed?.info.fileCount ?? 0 > 0 }) {
            row.restartAdoption()
            for replica in set.leftovers { row[replica.directory] = .member }
        } else {
            row.stage = .deleted
        }
    }

    private mutating func dropVanished(_ row: inout VolumeRow) {
        let gone = set.replicas.filter { $0.hasVanished || $0.absence == .removed }
        let hasJoining = gone.contains { $0.role == .joining }
        note.abandonedSince = hasJoining ? note.abandonedSince ?? now : nil
        for replica in gone {
            if replica.role == .joining {
                let due = (note.abandonedSince ?? now) + Checker.joiningTime
                if note.hasReached(due, now: now) { row[replica.directory] = .retired }
            } else if replica.role != .member || row.stage == .deleted {
                row[replica.directory] = .retired
            }
        }
    }

    /// Whether an unlisted replica is a missing member whose files were moved within its server.
    private func isSuccessor(_ replica: ObservedReplica, of member: ReplicaSet.Replica) -> Bool {
        let url = member.server?.url ?? map.catalog.directories[member.directory]?.url
        guard url == replica.server.url else { return false }
        if let status = replica.status, !status.isEarlierRelease {
            return status.movedFrom == member.directory.bits
        }
        // Without a replica file, only a server that has lost the member in the same step can have moved it.
        return member.server?.key == replica.server.key
    }

    /// Follows what tools and operators did where the leader could not be asked.
    private func followTools(_ row: inout VolumeRow) {
        for member in set.missing {
            let successor = set.unlisted.first { replica in
                if case .remove(replica.directory, _) = running?.step { return false }
                return row[replica.directory] != .member && isSuccessor(replica, of: member)
            }
            if let successor {
                (row[member.directory], row[successor.directory]) = (nil, .member)
            } else if set.members.contains(where: { $0.server.key == member.server?.key }) {
                // An adoption has admitted its successor already.
                row[member.directory] = nil
            } else if member.absence == .removed, running == nil {
                row[member.directory] = nil
            }
        }
        // An operator has renamed its files.
        if set.missing.isEmpty, let name = set.members.first?.info.collection,
            set.members.allSatisfy({ $0.info.collection.isExactly(name) })
        {
            row.collection = name
        }
        // A tool has moved it to another tier.
        let types = Set(set.members.map { DiskTypeName.inner($0.info.diskType) })
        if types.count == 1, let type = types.first { row.diskType = type }
        if row.members != set.row.members, row.mode == .epochs { row.endEpoch() }
        if row.mode == .compatibility, row.stage == .established, row.members.count == 1 {
            row.hasDiverged = false
            if row.replication.copies == 1, !set.takesDirectives {
                row.mode = .single
                row.unlistFormerMembers()
            }
        }
    }

    /// Whether its TTL has run out on every member, or must have while that was away.
    private var hasExpired: Bool {
        guard !set.row.ttl.isNone, set.members.isEmpty else { return false }
        return set.missing.allSatisfy { member in
            if member.server != nil { return member.absence == .expired }
            guard let seen = map.catalog.directories[member.directory]?.lastSeen, seen > 0 else {
                return false
            }
            return planner.conditions.wallSeconds > seen + set.row.ttl.seconds
        }
    }

    /// Takes over a replication that a tool has set on the replicas.
    private func followReplication(_ row: inout VolumeRow) {
        var setting = set.members.compactMap(\.status?.configured).first
        if setting == nil, row.mode != .epochs, !set.takesDirectives, set.missing.isEmpty,
            let first = set.members.first?.info.replication,
            set.members.allSatisfy({ $0.info.replication == first })
        {
            setting = first
        }
        if let setting, setting != row.replication {
            row.isResizing = setting.copies > row.replication.copies
            row.replication = setting
            if row.mode == .single { row.mode = .compatibility }
        }
        if row.members.count >= row.replication.copies { row.isResizing = false }
    }

    /// Ends an adoption, or the wait for a member without which no content can be chosen.
    private mutating func endWaiting(_ row: inout VolumeRow) {
        if row.stage == .adopting {
            note.completeSince = set.isWhole ? note.completeSince ?? now : nil
            if let since = note.completeSince,
                note.hasReached(since + Checker.adoptionTime, now: now)
            {
                for stale in LegacyEvidence.stale(in: set) { row[stale.directory] = nil }
                row.stage = .established
            } else if !set.members.isEmpty, isOverdue() {
                row.stage = .established
            }
        } else {
            note.completeSince = nil
        }
        // With a source, a repair replaces the missing member, unless the volume has enough without it.
        let enough = row.mode == .compatibility || set.hasSource ? set.wanted : set.quorum
        if !set.missing.isEmpty, set.responsive.count >= enough, isOverdue() {
            row.abandonMissing(of: set)
        }
    }
}
