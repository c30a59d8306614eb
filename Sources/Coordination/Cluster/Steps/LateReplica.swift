import Allocation
import Model
import ReplicaControl

/// Judges a replica that returns after the volume has resumed without it; see ``Resumption``.
struct LateReplica {
    /// The number of failures after which the replica is left to an operator.
    private static let attemptLimit = 5

    private var job: JobRun
    private let replica: ObservedReplica
    private let set: ReplicaSet
    private let resumption: Resumption

    /// Returns `nil` unless the replica is late, and every member has all changes since it left.
    init?(_ replica: ObservedReplica, in set: ReplicaSet, _ job: JobRun) {
        let failures = try? job.environment.withState { scheduler, _, _ in
            scheduler.states[set.id]?.backOffs[.compare]?.tries
        }
        guard let resumption = set.row.resumption, set.canJudgeLateReplicas,
            set.isLate(replica.directory), ReplicaEvidence(set).hasKnownHistory(replica),
            (failures ?? 0) < Self.attemptLimit
        else { return nil }
        self.job = job
        self.replica = replica
        self.set = set
        self.resumption = resumption
    }

    /// Lists the replica as stale, once its own changes are merged or saved; returns whether it could.
    mutating func settle() async throws(StepError) -> Bool {
        try await job.prepare([replica])
        let reply = try await fence()
        guard !reply.status.isIncomplete, !reply.status.hasUnreplicatedChanges else { return false }
        let epoch = ReplicaEvidence.storedEpoch(reply.status, authority: set.authority) ?? 0
        // The members began their later epoch with every change of this replica.
        let isOutdated = reply.status.hasUsedEpochs && epoch > 0 && epoch < resumption.epoch
        if reply.digest != resumption.digest, !isOutdated {
            guard isComparable(storedEpoch: epoch),
                resumption.hadTwoMembers || resumption.awaitsMerge
            else { return false }
            // A member that went on alone may have been rolled back, and lack acknowledged changes.
            if !resumption.hadTwoMembers { try await merge() }
            try await saveOwnVersions()
        }
        try await job.update { [set, replica] row throws(StepError) in
            guard row.mode == set.row.mode,
                row.resumption?.late.contains(replica.directory) == true,
                Set(row.members) == Set(set.row.members)
            else { throw StepError(.stale, "the members of volume \(set.id) have changed") }
            row.recordStale(replica.directory)
        }
        return true
    }

    /// Returns whether neither side has dropped a tombstone, so that every difference has a record.
    private func isComparable(storedEpoch: Epoch) -> Bool {
        guard let member = set.members.first(where: { resumption.dataFiles.contains($0.dataFile) }),
            set.row.mode == .epochs, set.isActive, replica.status?.damagedFiles == 0,
            !set.row.isStranded(replica),
            !set.hasDoubtfulBase(replica), storedEpoch > 0, storedEpoch >= resumption.epoch
        else { return false }
        // A vacuum begins an epoch, so only a replica with a later one can have had a further vacuum.
        return storedEpoch == resumption.epoch
            || replica.info.compactRevision <= member.info.compactRevision
    }

    /// Gives the members the replica's later changes of the keys that they have not changed since.
    private mutating func merge() async throws(StepError) {
        guard try await hasUniqueFiles() else { return }
        try await job.reconfigureBeforeStep(
            MemberChange(merges: true, mergeSource: replica.server.key, isLateMerge: true))
    }

    /// Makes the replica equal to the members, and saves aside the versions that only it has.
    private func saveOwnVersions() async throws(StepError) {
        guard try await hasUniqueFiles() else { return }
        // The replica may be days behind, so the members take changes while it catches up.
        let mirror = Reconciliation(.mirror, sources: peers, savesDisplaced: true)
        try await job.reconcile(replica, by: mirror, in: fence().status.epoch)
    }

    /// The members as they were at first, so that any request fails if one has been reopened.
    private var peers: [ReplicaPeer] { self.set.members.compactMap { $0.peer() } }

    private func hasUniqueFiles() async throws(StepError) -> Bool {
        try await job.direct(replica, .compare(with: peers)).files > 0
    }

    private func fence() async throws(StepError) -> DirectiveReply {
        let epoch = try await ReplicaGate(job).beginEpoch(for: replica.directory, unlisting: false)
        return try await job.direct(replica, .fence(resetsChanges: false), epoch: epoch)
    }
}

extension ReplicaSet {
    /// Whether the volume has resumed, and every member is known to have all changes since.
    var canJudgeLateReplicas: Bool {
        let awaitsSecond = row.mode == .single && wanted > 1
        guard row.resumption?.digest != nil, row.mode == .epochs || awaitsSecond, missing.isEmpty
        else { return false }
        // A lone member is never activated, or opens without the leader, so only its stored epoch can show that.
        guard members.count >= quorum, !awaitsSecond else {
            return ReplicaEvidence(self).doesMemberVouch
        }
        return isActive && members.allSatisfy(\.isWitness)
    }

    /// Whether a lone member has to resume the volume, so that a late replica can become the second.
    var awaitsResumption: Bool {
        guard let resumption = row.resumption, resumption.digest == nil else { return false }
        return hasSource && resumption.late.contains { replica(in: $0) != nil }
    }
}
