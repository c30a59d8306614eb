package import Allocation
package import Model
package import ReplicaControl

/// The replicas of one volume: its catalog row joined with the servers' heartbeats.
///
/// Lookups, assigns, the scheduler and the health report all use this view. A member is a replica
/// that the catalog lists as in sync. A witness is a member that was activated since it was opened,
/// so its disk cannot have been rolled back.
package struct ReplicaSet: ProtocolPeer, Sendable {
    /// A directory that holds the volume, or that the catalog expects to hold it.
    package struct Replica: Sendable {
        package var directory: DirectoryID
        /// The catalog role, or `nil` for an unlisted replica, such as one copied by hand.
        package var role: CatalogReplica.Role?
        /// The reported state, or `nil` unless the replica is open on a connected server.
        package var observed: ObservedReplica?
        /// The directory's server, or `nil` while the directory is disconnected.
        package var server: ConnectedServer?
        package var absence: Absence?

        /// Whether the directory is connected but has no trace of the replica.
        package var hasVanished: Bool { observed == nil && server != nil && absence == nil }
    }

    /// The volume's catalog row, plus any newly discovered members that are not committed yet.
    ///
    /// Its revision is 0 if the volume is not in the catalog yet.
    package let row: VolumeRow
    /// Whether ``row`` differs from the committed row.
    let isProvisional: Bool
    /// The id of the catalog, which replicas add to the epochs that they store.
    let authority: UInt64
    /// The open replicas, sorted by address, followed by the absent ones.
    package let replicas: [Replica]
    /// The members that are open on connected servers, by address.
    package let members: [ObservedReplica]
    /// The copies of the volume's shards on connected servers, of all encodings.
    package let shards: [ObservedShard]
    /// The disk type on which plans place new replicas: the row's, except after ``targeting(_:)``.
    private(set) var diskType: String

    /// Returns `nil` if neither the catalog nor any server knows the volume.
    package init?(_ id: VolumeID, in map: borrowing some ClusterMap) {
        let authority = map.catalog.authority
        let observed = map.replicas(of: id)
        let stored = map.catalog[id]
        let legacy = map.legacyMembership
        guard var row = stored ?? ReplicaSet.firstRow(observed, legacy, authority)
        else {
            return nil
        }
        ReplicaSet.admit(observed, to: &row, legacy)
        var replicas = observed.map {
            Replica(
                directory: $0.directory, role: row[$0.directory], observed: $0, server: $0.server)
        }
        for listed in row.replicas
        where listed.role != .retired
            && !observed.contains(where: { $0.directory == listed.directory })
        {
            let server = map.server(holding: listed.directory)
            let absence: Absence? =
                if let server { map.absence(of: id, on: server.key) } else { nil }
            replicas.append(
                Replica(
                    directory: listed.directory, role: listed.role, server: server,
                    absence: absence))
        }
        self.row = row
        diskType = row.diskType
        self.authority = authority
        self.replicas = replicas
        isProvisional = row != stored
        members = row.stage == .deleted ? [] : observed.filter { row[$0.directory] == .member }
        shards = map.shards(of: id)
    }

    /// Like ``init(_:in:)``, but also describes a volume of which only shards are known.
    package init?(includingShards id: VolumeID, in map: some ClusterMap) {
        guard let set = ReplicaSet(id, in: map) ?? ReplicaSet(shardsOf: id, in: map) else {
            return nil
        }
        self = set
    }

    private init?(shardsOf id: VolumeID, in map: some ClusterMap) {
        let shards = map.shards(of: id)
        let holder = map.unconvertedHolders(of: id).first
        guard let collection = holder?.collection ?? shards.first?.status.collection else {
            return nil
        }
        let diskType = holder?.diskType ?? shards.first?.server.diskTypes.first ?? ""
        let info = VolumeInfo(id: id, collection: collection, diskType: diskType)
        row = VolumeRow(info, stage: .deleted, mode: .single)
        self.diskType = row.diskType
        authority = map.catalog.authority
        isProvisional = false
        replicas = []
        members = []
        self.shards = shards
    }

    /// Whether there is neither a row nor a replica, so that ``row`` is only a stand-in.
    package var hasOnlyShards: Bool { row.revision == 0 && row.stage == .deleted }

    /// Builds the initial row for a volume that servers report but the catalog lacks.
    private static func firstRow(
        _ observed: [ObservedReplica], _ legacyMembership: LegacyMembership, _ authority: UInt64
    )
        -> VolumeRow?
    {
        guard
            let info = observed.map(\.info).max(by: {
                $0.replication.copies < $1.replication.copies
            })
        else { return nil }
        let admitted = observed.filter { isAdoptable($0, among: observed, members: []) }
            .map(\.directory).filter { legacyMembership.include($0, of: info.id) }
        return VolumeRow(
            discovered: info, members: (legacyMembership.members[info.id] ?? []) + admitted,
            epoch: observed.map { ReplicaEvidence.newestEpoch($0, authority: authority) }.max()
                ?? 0,
            goal: observed.first { $0.base == nil && admitted.contains($0.directory) }?.status?.goal
        )
    }

    /// Returns whether an adoption makes a replica a member.
    ///
    /// An unfinished copy lacks the changes since it began, so it counts only if no other replica is known.
    private static func isAdoptable(
        _ replica: ObservedReplica, among observed: [ObservedReplica], members: [DirectoryID]
    ) -> Bool {
        !replica.isUnfinishedCopy || (members.isEmpty && observed.allSatisfy(\.isUnfinishedCopy))
    }

    /// Adds replicas as members in the two cases that need no reconciliation.
    ///
    /// Either the volume is being adopted (first entered in the catalog from heartbeats), or a tool
    /// has created the replica on a server that takes no directives.
    private static func admit(
        _ observed: [ObservedReplica], to row: inout VolumeRow, _ legacyMembership: LegacyMembership
    ) {
        for replica in observed {
            let role = row[replica.directory]
            if row.stage == .adopting, role == nil,
                isAdoptable(replica, among: observed, members: row.members),
                legacyMembership.include(replica.directory, of: row.id)
            {
                row.admit(replica.directory)
            } else if row.stage == .established, role == nil || role == .retired,
                !replica.isWeed, replica.isNew,
                observed.contains(where: { row[$0.directory] == .member })
            {
                row.admit(replica.directory)
            }
        }
    }

    /// Returns the same volume for a plan that places a replica on the given disk type.
    func targeting(_ diskType: String) -> ReplicaSet {
        var set = self
        set.diskType = diskType
        return set
    }

    package var id: VolumeID { row.id }
    var name: VolumeName { VolumeName(collection: row.collection, id: id) }

    package var kind: CollectionKind { CollectionKind(row.collection) }
    /// The number of replicas that the replication setting requires.
    package var wanted: Int { row.replication.copies }
    /// Whether clients may use the replicas; false during creation or conversion, and after deletion.
    package var isLive: Bool { row.stage == .adopting || row.stage == .established }

    /// The members that are not open on a connected server.
    package var missing: [Replica] { replicas.filter { $0.role == .member && $0.observed == nil } }
    /// The absent replicas that the volume is waiting for.
    ///
    /// These are the missing members. If the row lists fewer members than required, disconnected
    /// former members and late replicas are included too.
    package var awaited: [Replica] {
        guard !members.isEmpty, row.members.count < wanted else { return missing }
        let late = (row.resumption?.late ?? []).filter { replica(in: $0) == nil }
        return missing + replicas.filter { $0.role == .excluded && $0.server == nil }
            + late.map { Replica(directory: $0) }
    }

    /// Returns whether the volume has gone on without this replica while it had no witness.
    package func isLate(_ directory: DirectoryID) -> Bool {
        row.resumption?.late.contains(directory) == true
    }

    /// Whether a member's server is disconnected or still opening the replica.
    package var hasUnreportedMember: Bool {
        missing.contains { $0.server == nil || $0.absence == .opening }
    }

    /// Whether the volume has enough members and all of them are connected.
    package var isWhole: Bool { members.count >= wanted && !hasMissing }

    /// Whether the volume is being adopted, and has fewer replicas so far than its setting requires.
    var hasUnseenMembers: Bool { row.stage == .adopting && members.count < wanted }
    /// Whether a replica is absent that may have changes which the connected members lack.
    var lacksMembers: Bool { hasMissing || hasUnseenMembers }

    private var hasMissing: Bool { replicas.contains { $0.role == .member && $0.observed == nil } }

    /// The open replicas that are listed but not members: unfinished copies and former members.
    ///
    /// The leader brings them up to date or deletes them, after ``ReplicaGate`` has checked that no
    /// data would be lost.
    package var leftovers: [ObservedReplica] {
        replicas.filter { [.joining, .excluded, .redundant].contains($0.role) }
            .compactMap(\.observed)
    }

    /// The open replicas that the catalog does not know, or believes to be deleted (retired).
    ///
    /// Only an operator removes these replicas, unless one has nothing of its own and blocks a repair.
    package var unlisted: [ObservedReplica] {
        replicas.filter { $0.role == nil || $0.role == .retired }.compactMap(\.observed)
    }

    package func replica(on server: ServerKey) -> ObservedReplica? {
        replicas.first { $0.observed?.server.key == server }?.observed
    }

    package func replica(in directory: DirectoryID) -> ObservedReplica? {
        replicas.first { $0.directory == directory }?.observed
    }

    /// The bytes that a copy of a member takes.
    var replicaSize: UInt64 { members.map(\.localSize).max() ?? 0 }

    /// The members whose servers are sending heartbeats.
    package var responsive: [ObservedReplica] { members.filter { !$0.server.isSilent } }

    /// The responsive members that can exchange changes with each other.
    package var linked: [ObservedReplica] { responsive.filter { !isUnlinked($0) } }

    /// Returns whether a broken link to a member keeps a replica from taking part in changes.
    func isUnlinked(_ replica: ObservedReplica) -> Bool {
        replica.server.isUnlinked && responsive.contains { replica.server.failsWith($0.server) }
    }

    /// Whether a new epoch would end with its first change, because too few members are ``linked``.
    ///
    /// A restarted member needs an epoch all the same, since it serves no reads of its own before.
    var awaitsLink: Bool {
        row.mode == .epochs && responsive.contains(where: isUnlinked) && linked.count < quorum
            && responsive.allSatisfy(\.isWitness)
    }

    /// The level that every connected member supports.
    package var level: ProtocolLevel { members.reduce(.current) { min($0, $1.level) } }

    /// Whether the volume has or needs several replicas, and is in compatibility mode.
    var replicatesWithoutEpochs: Bool {
        row.mode == .compatibility && max(wanted, members.count) > 1
    }

    /// Whether a fence stops the writes of all members, so that the protocol keeps them equal.
    var canFence: Bool { isWeed && row.mode != .compatibility }

    /// Returns whether ``canFence`` would still hold with a new member.
    func canFence(with newcomer: some ProtocolPeer) -> Bool {
        canFence && newcomer.isWeed
    }

    /// Returns whether a replica will take directives once its server has reported its status.
    func awaitsStatus(of replica: ObservedReplica) -> Bool {
        replica.level < replica.server.level
    }

    /// Whether the responsive members together have every acknowledged change, and so can be the
    /// source for other replicas.
    package var hasSource: Bool {
        let responsive = responsive
        guard row.mode != .compatibility else { return !responsive.isEmpty && missing.isEmpty }
        return responsive.contains(where: \.isWitness)
            || (!responsive.isEmpty && responsive.count == row.members.count)
    }

    /// Whether a member has lost part of its data, and a witness has all of it.
    ///
    /// An active member gets into this state by an index rebuild, or if an operator accepts the
    /// loss on another member only. A reconfiguration repairs it.
    var hasRepairableGap: Bool {
        let hasGap = members.contains { $0.status?.isIncomplete == true && !$0.server.isSilent }
        return hasGap && row.mode == .epochs && responsive.contains(where: \.isWitness)
    }

    /// The number of members required to accept writes.
    ///
    /// A replicated volume needs two, so that one rolled-back disk cannot lose acknowledged writes.
    var quorum: Int { row.mode == .single ? 1 : row.replication.writeQuorum }

    /// Returns whether a member accepts writes in the mode and epoch that the catalog records.
    package func isActive(_ member: ObservedReplica) -> Bool {
        guard let status = member.status else { return row.mode != .epochs }
        // A replica whose files were moved must be activated again, so that it records its new
        // directory.
        guard status.movedFrom == 0 else { return false }
        switch row.mode {
        case .single: return status.phase == .single
        case .compatibility: return status.phase == .compatibility
        case .epochs:
            return status.phase == .active && status.epoch == row.memberEpoch
                && !status.hasUnreplicatedChanges && member.info.replication == row.replication
        }
    }

    /// Whether every member is connected and accepts writes.
    package var isActive: Bool {
        !members.isEmpty && missing.isEmpty && members.allSatisfy(isActive)
    }

    /// Whether all open replicas are active members, so that checking the volume is not urgent.
    package var isUndisturbed: Bool {
        guard row.stage == .established, !isProvisional, !members.isEmpty,
            !members.contains(where: row.isStranded)
        else { return false }
        return members.count == replicas.count { $0.observed != nil }
            && members.allSatisfy { member in
                isActive(member) && !member.isHeld && member.status?.configured == nil
                    && ReplicaEvidence(self).newestEpoch(of: member) <= row.epoch
            }
    }

    /// Whether the connected members are in the racks and data centers that the replication
    /// requires.
    package var isWellPlaced: Bool {
        row.replication.fit(members.map(\.server.location)) == min(members.count, wanted)
    }

    /// Returns the first of `candidates` whose move to `server` leaves the best placement.
    func replaced(by server: ConnectedServer, among candidates: [ObservedReplica])
        -> ObservedReplica
    {
        func fit(without member: ObservedReplica) -> Int {
            let others = members.filter { $0.directory != member.directory }
            return row.replication.fit(others.map(\.server.location) + [server.location])
        }
        return candidates.dropFirst().reduce(candidates[0]) {
            fit(without: $1) > fit(without: $0) ? $1 : $0
        }
    }

    /// The replicas that volume lookups return, with unresponsive servers last.
    ///
    /// If no member is connected, the result falls back to unlisted replicas on servers that take
    /// no directives, as SeaweedFS would. For a replicated volume, the fallback deliberately names
    /// fewer replicas than the replication setting requires, so that the servers reject writes.
    package var lookup: [ObservedReplica] {
        guard isLive else { return [] }
        guard members.isEmpty else {
            let doubtful = members.filter { $0.server.isSilent || $0.server.isUnlinked }
            return doubtful.isEmpty
                ? members
                : members.filter { !$0.server.isSilent && !$0.server.isUnlinked } + doubtful
        }
        // A member that has moved to another disk serves before the catalog has followed it.
        let moved = unlisted.filter { replica in
            missing.contains { $0.directory == replica.formerDirectory }
        }
        guard moved.isEmpty else { return moved }
        let serving = replicas.filter { $0.role == nil }.compactMap(\.observed)
            .filter { !$0.isWeed }
        return Array(
            serving.sorted {
                ($0.info.modifiedAtSecond, $0.info.size) > ($1.info.modifiedAtSecond, $1.info.size)
            }.prefix(max(1, wanted - 1)))
    }

    /// Whether new files may be assigned to the volume.
    ///
    /// A reconfiguration does not prevent assigns, because writes wait for it to finish.
    package var isAssignable: Bool {
        isLive && members.count == wanted && !hasMissing && row.encodings.listed.isEmpty
            && !isEncoded
            && members.allSatisfy { !$0.server.isSilent && ($0.status?.standby ?? 0) == 0 }
            && !members.contains { failingPeer(of: $0) != nil }
    }

    /// Like ``isAssignable``, for a layout that goes on with one replica fewer than its setting asks for.
    package var isAssignableWithOneFewer: Bool {
        let present = linked
        guard let reduced = row.replication.withOneFewer, present.count == reduced.copies,
            row.stage == .established, row.mode == .epochs, row.encodings.listed.isEmpty, !isEncoded
        else { return false }
        return reduced.fit(present.map(\.server.location)) == reduced.copies
            && present.contains(where: \.isWitness)
            && present.allSatisfy { member in
                (member.status?.standby ?? 0) == 0
                    && !present.contains { member.server.peerFailures[$0.server.url] != nil }
            }
    }

    /// Like ``isAssignable``, for a volume whose only replica takes writes until it gets a second.
    package var isAssignableAlone: Bool {
        row.stage == .established && row.mode == .single && row.encodings.listed.isEmpty
            && responsive.count == 1 && (responsive[0].status?.standby ?? 0) == 0
    }

    /// Returns another member that this member's server cannot replicate to, if any.
    package func failingPeer(of member: ObservedReplica) -> ObservedReplica? {
        let failures = member.server.peerFailures
        return failures.isEmpty ? nil : members.first { failures[$0.server.url] != nil }
    }
}
