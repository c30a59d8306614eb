internal import Allocation
internal import ReplicaControl

/// Decides from the catalog and the stored epochs whether a non-member replica is provably stale.
///
/// A replica is stale if the members have every change that it acknowledged. ``ReplicaGate`` and
/// the health report share this test, so status never calls a replica unneeded that the gate would
/// first have to compare.
struct ReplicaEvidence {
    let set: ReplicaSet

    init(_ set: ReplicaSet) { self.set = set }

    /// Returns the epoch in the replica file, or `nil` if none was stored under this authority.
    static func storedEpoch(_ status: ReplicaStatus, authority: UInt64) -> Epoch? {
        let epoch = status.storedEpoch &- authority
        return status.storedEpoch != 0 && epoch < epochLimit ? epoch : nil
    }

    /// The newest epoch that a replica has seen or stored.
    static func newestEpoch(_ replica: ObservedReplica, authority: UInt64) -> Epoch {
        replica.status.map { max($0.epoch, storedEpoch($0, authority: authority) ?? 0) } ?? 0
    }

    func newestEpoch(of replica: ObservedReplica) -> Epoch {
        ReplicaEvidence.newestEpoch(replica, authority: set.authority)
    }

    /// The newest epoch that any open replica knows.
    var newestEpoch: Epoch {
        self.set.replicas.lazy.compactMap(\.observed).map(newestEpoch).max() ?? 0
    }

    /// Whether a replica has a newer epoch than the catalog, which implies a restored catalog.
    var isCatalogOutdated: Bool { newestEpoch > self.set.row.epoch }

    /// Whether a connected member has every change that former members have acknowledged.
    var doesMemberVouch: Bool { self.set.members.contains { $0.status.map(vouches) == true } }

    /// Whether a member with this status has every change that former members have acknowledged.
    func vouches(_ status: ReplicaStatus) -> Bool {
        guard set.row.mode != .compatibility, !status.isIncomplete else { return false }
        let stored = ReplicaEvidence.storedEpoch(status, authority: set.authority)
        return status.isWitness || stored.map { $0 >= set.row.memberEpoch } == true
    }

    /// Whether the members are known to have every change that the replica in a directory has acknowledged.
    ///
    /// `replica` is `nil` for one that its server cannot open.
    func provesStale(_ directory: DirectoryID, _ replica: ObservedReplica?) -> Bool {
        guard !isCatalogOutdated else { return false }
        if let replica {
            guard let status = replica.status, !status.isOutsideCatalog else { return false }
            // An epoch from another authority means a history that this catalog does not know.
            let stored = ReplicaEvidence.storedEpoch(status, authority: set.authority)
            guard status.storedEpoch == 0 || stored != nil else { return false }
        }
        switch set.row[directory] {
        case nil, .member: return false
        case .joining: return replica?.status?.wasActive != true
        case .excluded, .redundant, .retired: return doesMemberVouch
        }
    }

    func provesStale(_ replica: ObservedReplica) -> Bool { provesStale(replica.directory, replica) }

    /// The open non-member replicas that may have changes which the members lack.
    var unproven: [ObservedReplica] {
        self.set.replicas.filter { $0.role != .member }.compactMap(\.observed).filter {
            !provesStale($0)
        }
    }
}

extension ReplicaStatus {
    /// Whether the replica's catalog role is unreliable, because it accepted unreplicated changes
    /// or its files came from another directory.
    var isOutsideCatalog: Bool { hasUnreplicatedChanges || movedFrom != 0 }

    /// Whether a member's files may have been swapped for others since its last activation.
    var mayBeForeign: Bool {
        !isWitness && !isEarlierRelease && (movedFrom != 0 || storedEpoch == 0)
    }
}

extension VolumeRow {
    /// Invalidates the members' current epoch, which triggers a reconfiguration.
    mutating func endEpoch() {
        epoch += 1
        memberEpoch = epoch
    }

    /// The directories of former members, whose changes the current members are presumed to have.
    var formerMembers: [DirectoryID] {
        replicas.filter { [.excluded, .redundant, .retired].contains($0.role) }.map(\.directory)
    }

    mutating func unlistFormerMembers() {
        for directory in formerMembers { self[directory] = nil }
    }

    /// Drops the missing members, so that the volume can continue without them.
    ///
    /// If no witness remains, they and all former members become unlisted, because they may have
    /// changes that the remaining members lack.
    mutating func abandonMissing(of set: ReplicaSet) {
        let hasWitness = mode == .epochs && set.responsive.contains(where: \.isWitness)
        for member in set.missing { self[member.directory] = .excluded }
        if !hasWitness { unlistFormerMembers() }
        stage = .established
        endEpoch()
    }
}
