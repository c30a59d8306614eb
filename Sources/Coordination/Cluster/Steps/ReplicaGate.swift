import Allocation
import Model
import ReplicaControl

/// The safety check that precedes every overwrite or deletion of a non-member replica.
///
/// A replica passes if it is *stale*, meaning that the members have all of its changes. The gate
/// proves this from the replica's role in the catalog or, failing that, by comparing files. Only a
/// forced deletion bypasses the gate.
///
/// The role of a former member is proof only if a current member *vouches*, that is, is known to
/// have every change that former members acknowledged.
struct ReplicaGate {
    let job: JobRun

    private var id: VolumeID { job.id }

    init(_ job: JobRun) { self.job = job }

    /// Fences the replica in `directory`, and throws if it has changes that the members lack.
    ///
    /// A fenced replica that fails the check is left unlisted. With `toDelete`, even a replica that
    /// the catalog proves stale is compared if it has a file that is damaged on every member.
    ///
    /// - Returns: The epoch of the fence. It is `nil` if the replica cannot be fenced, because it
    ///   is not open or its server does not support directives.
    @discardableResult
    func pass(_ directory: DirectoryID, toDelete: Bool) async throws(StepError) -> Epoch? {
        let set = try job.currentReplicas()
        guard set.row[directory] != .member, !ReplicaEvidence(set).isCatalogOutdated else {
            throw StepError(.stale, "the members of volume \(id) have changed")
        }
        guard var replica = set.replica(in: directory) else {
            guard ReplicaEvidence(set).provesStale(directory, nil) else {
                throw StepError(
                    .refused, "the replica of volume \(id) is not open, so it cannot be compared")
            }
            return nil
        }
        guard replica.isWeed else {
            // This server does not support directives, so a comparison must read every file. Skip
            // the comparison if this job has already made one at the replica's current size.
            if job.comparedSizes[directory] != replica.info.size {
                try await requireNothingUnique(on: replica)
            }
            return nil
        }
        // After the fence, nothing shows any more that the replica has been alone.
        let state = try job.environment.withState { [id] scheduler, _, _ in scheduler.states[id] }
        var epoch = try await beginEpoch(
            for: directory,
            unlisting: (state ?? VolumeSchedulingState()).isBackFromBeingAlone(replica))
        let reply = try await job.direct(replica, .fence(resetsChanges: false), epoch: epoch)
        replica = replica.replacing(status: reply.status)
        if set.row.formerMembers.contains(directory) { try await awaitVerdictOfMembers() }
        let now = try job.currentReplicas()
        if ReplicaEvidence(now).provesStale(replica) {
            guard toDelete else { return epoch }
            guard try await hasOnlyIntactCopy(replica, in: now) else {
                try await saveOtherVersions(on: replica, in: now, epoch)
                return epoch
            }
        }
        try requireMember(in: now)

        // The second fence clears the replica's unreplicated-changes flag. Unlist the replica
        // first, or the catalog could then wrongly prove it stale.
        epoch = try await beginEpoch(for: directory, unlisting: true)
        try await job.direct(replica, .fence(resetsChanges: true), epoch: epoch)
        try await requireNothingUnique(on: replica)
        guard !toDelete else { return epoch }
        // Record that the replica passed. After an interrupted catch-up, a second comparison could
        // mistake the copied files for unique changes.
        try await job.update { row throws(StepError) in
            guard row.members == set.row.members else {
                throw StepError(.stale, "the members of volume \(id) have changed")
            }
            row.recordStale(directory)
        }
        return epoch
    }

    /// Waits for a heartbeat in which a member vouches, so that no replica is unlisted needlessly.
    ///
    /// Returns at once if no member will ever vouch. Throws if the members do not report in time.
    private func awaitVerdictOfMembers() async throws(StepError) {
        let set = try job.currentReplicas()
        if ReplicaEvidence(set).doesMemberVouch { return }
        if try await hasLostProof(set) { return }
        guard set.hasSource, try await job.awaitReport({ ReplicaEvidence($0).doesMemberVouch })
        else {
            throw StepError(.unreachable, "the members of volume \(id) have not reported yet")
        }
    }

    private func requireMember(in set: ReplicaSet) throws(StepError) {
        guard set.members.isEmpty else { return }
        throw StepError(.unreachable, "no member of volume \(id) is connected")
    }

    /// Returns whether it is certain that no member will vouch, so that waiting is pointless.
    func hasLostProof(_ set: ReplicaSet) async throws(StepError) -> Bool {
        let evidence = ReplicaEvidence(set)
        guard set.row.mode != .compatibility else { return true }
        guard set.hasSource, !evidence.doesMemberVouch else { return false }
        for member in set.responsive where member.isWeed {
            if evidence.vouches(try await job.direct(member, .prepare).status) { return false }
        }
        return true
    }

    /// Returns whether a stale replica has a file that is damaged beyond healing on every member.
    private func hasOnlyIntactCopy(_ replica: ObservedReplica, in set: ReplicaSet)
        async throws(StepError) -> Bool
    {
        try requireMember(in: set)
        let members = set.members
        guard set.areAllMembersDamaged else { return false }
        try await job.prepare(members + [replica])
        let peers = members.compactMap { $0.peer() }
        return try await job.direct(replica, .compare(with: peers, onlyUnhealed: true)).files > 0
    }

    /// Saves aside the files in which a stale replica differs, if every member has damaged ones.
    ///
    /// The members' version of such a file may stem from a write that failed. The replica then has
    /// the last intact copy of the acknowledged one.
    private func saveOtherVersions(on replica: ObservedReplica, in set: ReplicaSet, _ epoch: Epoch)
        async throws(StepError)
    {
        guard set.areAllMembersDamaged else { return }
        let mirror = Reconciliation(
            .mirror, sources: set.members.compactMap { $0.peer() }, savesDisplaced: true)
        do throws(StepError) {
            try await job.reconcile(replica, by: mirror, in: epoch)
        } catch {
            // A replica without its base cannot read every file, and would never be deleted.
            guard error.kind == .failed, set.hasDoubtfulBase(replica) else { throw error }
        }
    }

    /// Begins an epoch in which to fence the non-member in `directory`.
    func beginEpoch(for directory: DirectoryID, unlisting: Bool) async throws(StepError)
        -> Epoch
    {
        try await job.update { row throws(StepError) in
            guard row[directory] != .member else {
                throw StepError(.stale, "the members of volume \(id) have changed")
            }
            row.beginEpoch()
            // Do not unlist while the volume is being adopted into the catalog, because adoption
            // makes every unlisted replica a member. Roles prove nothing at that stage anyway.
            if unlisting, row.stage != .adopting { row.unlist(directory) }
        }.epoch
    }

    private func requireNothingUnique(on replica: ObservedReplica) async throws(StepError) {
        let set = try job.currentReplicas()
        try requireMember(in: set)
        try await requireNothingUnique(on: replica, beside: set.members, set)
    }

    /// Throws if `replica` has a file or a delete that no replica in `others` has.
    func requireNothingUnique(
        on replica: ObservedReplica, beside others: [ObservedReplica], _ set: ReplicaSet
    ) async throws(StepError) {
        let count = try await compare(replica, with: others, set, isThorough: true)
        guard count > 0 else { return }
        let isMember = set.row[replica.directory] == .member
        throw StepError(
            .refused,
            "\(count) of the files and deletes of volume \(id) \(count == 1 ? "is" : "are") only on "
                + "\(replica.server.url): see weed "
                + "volume merge \(isMember ? "" : "-node=\(replica.server.url.shellWord) ")\(id)")
    }

    /// Counts the files and deletes unique to `replica`, and caches the count for health reports.
    ///
    /// If a server has no fingerprints (per-file hashes), files are compared by size, and with
    /// `isThorough` also by checksum.
    func compare(
        _ replica: ObservedReplica, with others: [ObservedReplica], _ set: ReplicaSet,
        isThorough: Bool
    ) async throws(StepError) -> UInt64 {
        let count: UInt64
        if (others + [replica]).allSatisfy(\.isWeed) {
            try await job.prepare(others + [replica])
            count = try await job.direct(replica, .compare(with: others.compactMap { $0.peer() }))
                .files
        } else {
            let audit = LegacyComparison(
                volume: set.name,
                others: others.map(\.server.address),
                isMember: set.row[replica.directory] == .member,
                isThorough: isThorough)
            count = try await job.call(.countUniqueFiles(audit), on: replica.server).files
        }
        job.updateState {
            $0.comparisons[replica.directory] = Comparison(uniqueFiles: count, of: replica, in: set)
        }
        return count
    }
}

extension ReplicaSet {
    fileprivate var areAllMembersDamaged: Bool {
        members.allSatisfy { ($0.status?.damagedFiles ?? 0) > 0 }
    }
}
