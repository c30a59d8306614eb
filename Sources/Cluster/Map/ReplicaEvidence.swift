internal import Allocation
internal import ReplicaControl

/// What the catalog and the replica files prove about the content of a volume's replicas.
///
/// The gate and status both ask it, so status never calls a replica unneeded that the gate would compare.
struct ReplicaEvidence {
    /// No volume reaches this epoch, so a stored one above it belongs to another authority.
    private static let epochLimit: Epoch = 1 << 40

    let set: ReplicaSet

    init(_ set: ReplicaSet) { self.set = set }

    /// The epoch in a replica's file; `nil` if it has none under this authority.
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

    /// Only a catalog that was restored from a backup is behind a replica.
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
    func provesStale(_ directory: PlaceID, _ replica: ObservedReplica?) -> Bool {
        guard !isCatalogOutdated else { return false }
        if let replica {
            guard let status = replica.status, !status.isOutsideCatalog else { return false }
            // It was a member under other masters, of which this catalog knows nothing.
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

    /// The open replicas that are no members, and that may have changes which the members lack.
    var unproven: [ObservedReplica] {
        self.set.replicas.filter { $0.role != .member }.compactMap(\.observed).filter {
            !provesStale($0)
        }
    }
}

extension ReplicaStatus {
    /// Whether it took changes by itself, or its files came from another directory, so that no role describes it.
    var isOutsideCatalog: Bool { hasUnreplicatedChanges || movedFrom != 0 }

    /// Whether nothing shows that a member's files are those that were last activated in its directory.
    var mayBeForeign: Bool {
        !isWitness && !isEarlierRelease && (movedFrom != 0 || storedEpoch == 0)
    }
}

extension VolumeRow {
    /// Makes the members' activation out of date, so that they are reconfigured.
    mutating func endEpoch() {
        epoch += 1
        memberEpoch = epoch
    }

    /// The directories whose role says that the members have all that they have.
    var formerMembers: [PlaceID] {
        replicas.filter { [.excluded, .redundant, .retired].contains($0.role) }.map(\.directory)
    }

    mutating func unlistFormerMembers() {
        for directory in formerMembers { self[directory] = nil }
    }

    /// Goes on without the members that are missing from `set`.
    ///
    /// Without a witness they and all former members may have changes that the others lack.
    mutating func abandonMissing(of set: ReplicaSet) {
        let hasWitness = mode == .epochs && set.responsive.contains(where: \.isWitness)
        for member in set.missing { self[member.directory] = .excluded }
        if !hasWitness { unlistFormerMembers() }
        stage = .established
        endEpoch()
    }
}
