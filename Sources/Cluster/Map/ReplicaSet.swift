package import Allocation
package import Model
package import ReplicaControl

/// The replicas of one volume: the catalog's row beside what servers report.
///
/// Lookups, assigns, the scheduler and health all judge a volume by this.
package struct ReplicaSet: Sendable {
    /// One directory that has the volume, or should.
    package struct Replica: Sendable {
        package var directory: PlaceID
        /// `nil` for an unlisted replica, as one copied by hand.
        package var role: CatalogReplica.Role?
        /// `nil` unless it is open on a connected server.
        package var observed: ObservedReplica?
        /// `nil` while its directory is disconnected.
        package var server: ServerFacts?
        package var absence: Absence?

        /// Its directory is connected, and has no trace of it.
        package var hasVanished: Bool { observed == nil && server != nil && absence == nil }
    }

    /// The catalog's row, with what the adoption is about to add; its revision is 0 if there is none yet.
    package let row: VolumeRow
    /// Whether that differs from the catalog.
    let isProvisional: Bool
    /// Whether the catalog is on; otherwise no replica takes directives.
    package let isManaged: Bool
    let authority: UInt64
    /// Observed ones first, by address.
    package let replicas: [Replica]
    /// The members that are open on connected servers, by address.
    package let members: [ObservedReplica]

    /// `nil` if neither the catalog nor any server knows the volume.
    package init?(_ id: VolumeID, in map: some ClusterMap) {
        let (isManaged, authority) = (map.catalog.isEnabled, map.catalog.authority)
        var observed = map.replicas(of: id)
        if !isManaged { for index in observed.indices { observed[index].status = nil } }
        let stored = map.catalog[id]
        guard var row = stored ?? ReplicaSet.firstRow(observed, map.marks, authority) else {
            return nil
        }
        ReplicaSet.admit(observed, to: &row, map.marks)
        var replicas = observed.map {
            Replica(
                directory: $0.directory, role: row[$0.directory], observed: $0, server: $0.server)
        }
        for listed in row.replicas
        where listed.role != .retired
            && !observed.contains(where: { $0.directory == listed.directory })
        {
            let server = map.server(holding: listed.directory)
            replicas.append(
                Replica(
                    directory: listed.directory, role: listed.role, server: server,
                    absence: server.flatMap { map.absence(of: id, on: $0.key) }))
        }
        self.row = row
        self.isManaged = isManaged
        self.authority = authority
        self.replicas = replicas
        isProvisional = row != stored
        members = row.stage == .deleted ? [] : observed.filter { row[$0.directory] == .member }
    }

    /// The row of a volume that servers have and the catalog lacks.
    private static func firstRow(
        _ observed: [ObservedReplica], _ marks: VolumeHolders, _ authority: UInt64
    )
        -> VolumeRow?
    {
        guard
            let info = observed.map(\.info).max(by: {
                $0.replication.copies < $1.replication.copies
            })
        else { return nil }
        var row = VolumeRow(info, stage: .adopting, mode: .compatibility)
        for directory in marks.marks[info.id] ?? [] { row[directory] = .member }
        admit(observed, to: &row, marks)
        row.epoch =
            observed.map { ReplicaEvidence.newestEpoch($0, authority: authority) }.max() ?? 0
        if row.replication.copies == 1, row.members.count == 1 {
            (row.stage, row.mode) = (.established, .single)
        }
        return row
    }

    /// Makes members of the replicas that need no proof: those of a volume that is being adopted, and those that
    /// a tool has made on a server that the leader cannot direct.
    private static func admit(
        _ observed: [ObservedReplica], to row: inout VolumeRow, _ marks: VolumeHolders
    ) {
        for replica in observed {
            let role = row[replica.directory]
            if row.stage == .adopting, role == nil, marks.include(replica.directory, of: row.id) {
                row[replica.directory] = .member
            } else if row.stage == .established, role == nil || role == .retired,
                replica.status == nil, replica.isNew,
                observed.contains(where: { row[$0.directory] == .member })
            {
                row[replica.directory] = .member
                row.mode = .compatibility
            }
        }
    }

    package var id: VolumeID { row.id }
    /// How many replicas it should have.
    package var wanted: Int { row.replication.copies }
    /// Whether clients may use it: it is neither being created nor deleted.
    package var isLive: Bool { row.stage == .adopting || row.stage == .established }

    /// The members that are not open on a connected server.
    package var missing: [Replica] { replicas.filter { $0.role == .member && $0.observed == nil } }
    /// The absent replicas whose return would help: members, and excluded ones while their places are open.
    package var awaited: [Replica] {
        let hasOpenPlace = !members.isEmpty && row.members.count < wanted
        return missing
            + replicas.filter { hasOpenPlace && $0.role == .excluded && $0.server == nil }
    }

    /// Whether a member's server has not said yet if it has the replica.
    package var hasUnreportedMember: Bool {
        missing.contains { $0.server == nil || $0.absence == .opening }
    }

    /// Whether it has all the members it should, and they are connected.
    package var isWhole: Bool { members.count >= wanted && !hasMissing }

    private var hasMissing: Bool { replicas.contains { $0.role == .member && $0.observed == nil } }

    /// Open replicas that jobs have left, and that the leader catches up or deletes if they pass the ``ReplicaGate``.
    package var leftovers: [ObservedReplica] {
        replicas.filter { [.joining, .excluded, .redundant].contains($0.role) }
            .compactMap(\.observed)
    }

    /// Open replicas that only an operator deletes.
    package var unlisted: [ObservedReplica] {
        replicas.filter { $0.role == nil || $0.role == .retired }.compactMap(\.observed)
    }

    package func replica(on server: ServerKey) -> ObservedReplica? {
        replicas.first { $0.observed?.server.key == server }?.observed
    }

    package func replica(in directory: PlaceID) -> ObservedReplica? {
        replicas.first { $0.directory == directory }?.observed
    }

    /// The members that can be expected to answer.
    var responsive: [ObservedReplica] { members.filter { !$0.server.isSilent } }

    /// Whether every connected member can take part in the epoch protocol.
    package var takesDirectives: Bool { isManaged && members.allSatisfy { $0.status != nil } }

    /// Whether the responsive members have every acknowledged change between them.
    package var hasSource: Bool {
        let responsive = responsive
        guard row.mode != .compatibility else { return !responsive.isEmpty && missing.isEmpty }
        return responsive.contains(where: \.isWitness)
            || !responsive.isEmpty && responsive.count == row.members.count
    }

    /// Members that an epoch needs to take changes: with one, a rolled-back disk would lose them.
    var quorum: Int { row.mode == .single ? 1 : min(2, wanted) }

    /// Whether a member takes changes as the catalog says.
    package func isActive(_ member: ObservedReplica) -> Bool {
        guard let status = member.status else { return row.mode != .epochs }
        // Its replica file gets the new directory with an activation.
        guard status.movedFrom == 0 else { return false }
        switch row.mode {
        case .single: return status.phase == .single
        case .compatibility: return status.phase == .compatibility
        case .epochs:
            return status.phase == .active && status.epoch == row.memberEpoch
                && !status.hasUnreplicatedChanges && member.info.replication == row.replication
        }
    }

    /// Whether every member is connected and takes changes.
    package var isActive: Bool {
        !members.isEmpty && missing.isEmpty && members.allSatisfy(isActive)
    }

    /// Whether all its open replicas are active members, so that no client waits for the scheduler's check.
    package var isUndisturbed: Bool {
        guard row.stage == .established, !isProvisional, !members.isEmpty else { return false }
        return members.count == replicas.count { $0.observed != nil }
            && members.allSatisfy { member in
                isActive(member) && !member.isHeld && member.status?.configured == nil
                    && ReplicaEvidence(self).newestEpoch(of: member) <= row.epoch
            }
    }

    /// Whether the members stand where the replication wants them, as far as there are members.
    package var isWellPlaced: Bool {
        row.replication.fit(members.map(\.server.location)) == min(members.count, wanted)
    }

    /// The replicas that lookups name, a silent server last.
    ///
    /// Without a member, unlisted replicas on servers that take no directives are named, as SeaweedFS would name them.
    /// They are one too few, so that they take no replicated changes.
    package var lookup: [ObservedReplica] {
        guard isLive else { return [] }
        guard members.isEmpty else {
            return members.contains(where: \.server.isSilent)
                ? responsive + members.filter(\.server.isSilent) : members
        }
        let serving = replicas.filter { $0.role == nil }.compactMap(\.observed)
            .filter { $0.status == nil }
        return Array(
            serving.sorted {
                ($0.info.modifiedAtSecond, $0.info.size) > ($1.info.modifiedAtSecond, $1.info.size)
            }.prefix(max(1, wanted - 1)))
    }

    /// Whether its replicas allow assigning new files to it.
    ///
    /// A reconfiguration does not count against it: changes wait for that.
    package var isAssignable: Bool {
        isLive && members.count == wanted && !hasMissing
            && members.allSatisfy { !$0.server.isSilent && $0.status?.standby ?? 0 == 0 }
            && !members.contains { failingPeer(of: $0) != nil }
    }

    /// Another member to which a member's server cannot send changes.
    package func failingPeer(of member: ObservedReplica) -> ObservedReplica? {
        let failures = member.server.peerFailures
        return failures.isEmpty ? nil : members.first { failures[$0.server.url] != nil }
    }
}
