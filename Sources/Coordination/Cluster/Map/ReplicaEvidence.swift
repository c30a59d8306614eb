import Allocation
import Model
import ReplicaControl

/// Decides, without reading files, whether a non-member replica is provably stale.
///
/// A replica is stale if the members have every change that it acknowledged. The evidence is its
/// role in the catalog and the epochs that replicas store on disk. ``ReplicaGate``, which guards
/// deletions, and the health report share this test so that they agree.
struct ReplicaEvidence {
    let set: ReplicaSet

    init(_ set: ReplicaSet) { self.set = set }

    /// Returns the epoch that a replica stored on disk, or `nil` if it has none from this catalog.
    ///
    /// Replicas store the sum of the epoch and the catalog's id, `authority`. Subtracting the id of
    /// a different catalog gives an implausibly large epoch.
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

    /// Whether a replica has a newer epoch than the catalog, as after restoring the masters' state.
    var isCatalogOutdated: Bool { newestEpoch > self.set.row.epoch }

    /// The newest epoch that an intact, responsive member has stored, or 0.
    var newestStoredEpoch: Epoch {
        self.set.responsive.compactMap(\.status).filter { !$0.isIncomplete }
            .compactMap { Self.storedEpoch($0, authority: self.set.authority) }.max() ?? 0
    }

    /// Whether a connected member *vouches*: it has every change that former members acknowledged.
    var doesMemberVouch: Bool { self.set.members.contains { $0.status.map(vouches) == true } }

    func vouches(_ status: ReplicaStatus) -> Bool {
        guard set.row.mode != .compatibility, !status.isIncomplete else { return false }
        let stored = ReplicaEvidence.storedEpoch(status, authority: set.authority)
        return status.isWitness || stored.map { $0 >= set.row.memberEpoch } == true
    }

    /// Returns whether a restarted member has stored an older epoch than an intact other member.
    ///
    /// The other one began its epoch with every earlier change, and this one has taken none since.
    /// A member without any epoch counts as older, because it may be a snapshot from before its first.
    func isOutdated(_ member: ObservedReplica, beside others: [ObservedReplica]) -> Bool {
        guard set.row.mode == .epochs, let status = member.status, !status.isWitness else {
            return false
        }
        let stored = status.hasUsedEpochs ? Self.storedEpoch(status, authority: set.authority) : nil
        guard let own = status.storedEpoch == 0 ? 0 : stored else { return false }
        return others.compactMap(\.status).contains {
            !$0.isIncomplete && (Self.storedEpoch($0, authority: set.authority) ?? 0) > own
        }
    }

    /// Whether the volume is being adopted, and its unseen members may have gone on without these.
    ///
    /// That takes epochs: under SeaweedFS's protocol, changes fail while a replica is away. But
    /// replicas with a lower setting than the missing members' may never have been their peers.
    var mayMembersBeStale: Bool {
        guard self.set.hasUnseenMembers else { return false }
        let present = self.set.members
        let areStrangers =
            !present.isEmpty && !self.set.missing.isEmpty
            && present.allSatisfy { $0.info.replication.copies < self.set.wanted }
        return areStrangers
            || present.compactMap(\.status).contains {
                $0.hasUsedEpochs
                    || ($0.storedEpoch != 0
                        && Self.storedEpoch($0, authority: self.set.authority) == nil)
            }
    }

    /// Returns whether the members provably have every change that this replica acknowledged.
    ///
    /// `replica` is `nil` if the replica in `directory` is not open.
    func provesStale(_ directory: DirectoryID, _ replica: ObservedReplica?) -> Bool {
        guard !isCatalogOutdated else { return false }
        if let replica, !hasKnownHistory(replica) { return false }
        switch set.row[directory] {
        case nil, .member: return false
        case .joining: return replica?.status?.wasActive != true
        case .excluded, .redundant, .retired: return doesMemberVouch
        }
    }

    /// Returns whether a replica has taken changes only as a member under this catalog.
    func hasKnownHistory(_ replica: ObservedReplica) -> Bool {
        guard let status = replica.status, !set.row.isUnreliable(about: replica) else {
            return false
        }
        return status.storedEpoch == 0 || Self.storedEpoch(status, authority: set.authority) != nil
    }

    func provesStale(_ replica: ObservedReplica) -> Bool { provesStale(replica.directory, replica) }

    /// The open non-member replicas that may have changes which the members lack.
    var unproven: [ObservedReplica] {
        self.set.replicas.filter { $0.role != .member }.compactMap(\.observed).filter {
            !provesStale($0)
        }
    }
}

extension ObservedReplica {
    /// The directory of the same server from which the replica has just been moved, if any.
    var formerDirectory: DirectoryID? {
        server.directories.first { $0.id.bits == status?.movedFrom }?.id
    }

    /// Whether the replica was copied in order to join, and has never been brought up to date for that.
    var isUnfinishedCopy: Bool {
        isHeld && status.map { !$0.wasActive && $0.storedEpoch == 0 } == true
    }

    /// Whether the replica has opened as its volume's only one, which needs no leader to take changes.
    ///
    /// It may have taken some before its last restart, and it does not remember those.
    var hasOpenedAlone: Bool { status.map { $0.phase == .single && !$0.isWitness } ?? false }

    /// A number that names the replica's data file until its next compaction.
    var dataFile: UInt64 { Resumption.dataFile(in: directory, revision: info.compactRevision) }

    /// Whether a member's files may have been swapped for others since its last activation.
    var mayBeForeign: Bool {
        guard let status else { return false }
        return !status.isWitness && (status.movedFrom != 0 || status.storedEpoch == 0)
    }
}

extension Resumption {
    fileprivate init(abandoningMissingOf set: ReplicaSet) {
        let evidence = ReplicaEvidence(set)
        // Former members lose their roles now, but their older epochs still prove them stale.
        let stale = set.replicas.filter {
            [.excluded, .redundant].contains($0.role)
                && evidence.provesStale($0.directory, $0.observed)
        }
        let intact = set.responsive.filter { $0.status?.isIncomplete == false }
        self.init(
            late: (set.missing + stale).map(\.directory), epoch: evidence.newestStoredEpoch,
            dataFiles: intact.map(\.dataFile), end: intact.count == 1 ? intact[0].info.size : nil)
    }
}

extension VolumeRow {
    /// Returns whether a replica's role proves nothing, because it may have unreplicated
    /// changes, or its files came from another directory in a move that the row has not followed.
    func isUnreliable(about replica: ObservedReplica) -> Bool {
        guard let status = replica.status else { return false }
        let isFollowed =
            self[replica.directory] == .excluded
            && replica.formerDirectory.flatMap { self[$0] } == .retired
        return status.hasUnreplicatedChanges || replica.hasOpenedAlone
            || (status.movedFrom != 0 && !isFollowed)
    }

    /// Drops the missing members; only a witness shows that the others have all their changes.
    mutating func abandonMissing(of set: ReplicaSet) {
        let hasWitness = mode == .epochs && set.responsive.contains(where: \.isWitness)
        abandon(set.missing.map(\.directory), othersAreCurrent: hasWitness)
        guard !hasWitness else { return }
        forgetEncodings(unusedBy: set.members)
        if mode == .epochs, !set.missing.isEmpty {
            resumption = Resumption(abandoningMissingOf: set)
        }
    }

    /// Makes a replica the only member, and its base the only ready encoding.
    mutating func accept(_ replica: ObservedReplica, as setting: ReplicaPlacement? = nil) {
        accept(replica.directory, replication: setting ?? replication)
        forgetEncodings(unusedBy: [replica])
        if let base = replica.base { encodings.list(base, isReady: true) }
    }
}
