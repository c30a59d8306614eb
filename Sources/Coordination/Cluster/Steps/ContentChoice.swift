import Allocation
import Model
import ReplicaControl

/// Decides which content a volume has in its next epoch: a witness's, or a merge of its replicas.
///
/// A witness is a member that can prove that it has every acknowledged change. The choice is made
/// among the fenced replicas, which have stopped taking changes for the reconfiguration.
struct ContentChoice {
    typealias Fence = Reconfiguration.Fence
    typealias Fenced = Reconfiguration.Fenced
    /// The replica that has the content of the new epoch, and whether a merge has changed it.
    typealias Content = (source: Fenced, isMerged: Bool)

    let job: JobRun
    let set: ReplicaSet
    let change: MemberChange

    /// Returns whether a fenced member is a witness whose content is authoritative.
    func hasWitness(_ fenced: [Fenced]) -> Bool {
        set.row.mode == .epochs && !change.merges
            && fenced.contains { set.row[$0.directory] == .member && $0.replica.isWitness }
    }

    /// Returns the best witness, or merges the members if there is none.
    func choose(_ fence: Fence) async throws(StepError) -> Content {
        let ahead = fence.members.filter(isAheadOfCatalog)
        let witnesses = (ahead.isEmpty ? fence.members : ahead).filter(\.replica.isWitness)
        guard set.row.mode == .epochs,
            let best = witnesses.map(\.replica.sourceRank.damagedFiles).min()
        else {
            return try await merge(fence)
        }
        var candidates = witnesses.filter { $0.replica.sourceRank.damagedFiles == best }
        let hasFailed = try job.environment.withState { scheduler, _, _ in
            scheduler.states[set.id]?.errors[.reconfigure] != nil
        }
        // A read-only witness that stays is preferred, so that a write it refused is undone on the
        // others. If it leaves, the write must remain, because its coordinator is about to repeat it.
        let readOnly = candidates.filter(\.replica.info.isReadOnly)
        let staying = readOnly.filter { !change.drop.contains($0.directory) }
        if !hasFailed, !staying.isEmpty {
            candidates = staying
        } else if !hasFailed, readOnly.count < candidates.count {
            candidates.removeAll(where: \.replica.info.isReadOnly)
        }
        // The others cannot read from a member that leaves because of a broken link.
        if !hasFailed, !candidates.allSatisfy({ set.isUnlinked($0.replica) }) {
            candidates.removeAll { set.isUnlinked($0.replica) }
        }
        // A change may have failed for lack of room on one member. With another's content, that member
        // is excluded, instead of failing every retry.
        if !hasFailed, candidates.count > 2,
            set.members.contains(where: { $0.status?.phase == .suspended })
        {
            let free = try job.environment.withState { [candidates] _, map, _ in
                candidates.map { map.space(under: $0.replica)?.freeBytes ?? 0 }
            }
            candidates = zip(candidates, free).filter { $1 == free.max() }.map(\.0)
        }
        // The first attempt takes the first witness, because a merge writes to that one. Undoing an
        // interrupted merge would give the old versions new append times, with which they would win
        // the next merge. Retries rotate, so that an unreachable witness is not chosen every time.
        return (candidates[hasFailed ? Int(fence.epoch % UInt64(candidates.count)) : 0], false)
    }

    /// Returns for how long the chosen content is known to have been current, and so never rolled
    /// back.
    func currentTime(of content: Content) -> Duration {
        // Outside epochs, a replica that an operator has just accepted may not have heard that it
        // was excluded, so its time does not count. In epochs, a replica that has moved to another
        // directory is not active yet, but has never stopped serving, so its time does.
        let isContinued =
            set.row.mode == .epochs || set.members.allSatisfy { $0.status?.phase == .single }
        return isContinued && !content.isMerged && content.source.replica.isWitness
            ? content.source.currentFor : .zero
    }

    /// Merges the other replicas into the best member, and returns that member.
    ///
    /// `outdated` are the members whose ``LostEpochs`` show that they have nothing to add.
    func merge(_ fence: Fence, without outdated: Set<DirectoryID> = []) async throws(StepError)
        -> Content
    {
        // Beside a witness, only a member that is ahead of the catalog can have anything to add.
        var members = fence.members.filter { !outdated.contains($0.directory) }
        if hasWitness(members) {
            members = members.filter(\.replica.isWitness) + members.filter(isAheadOfCatalog)
        }
        // An outdated member would bring back the files whose deletes the others have compacted.
        let evidence = ReplicaEvidence(set)
        let all = members.map(\.replica)
        members.removeAll { evidence.isOutdated($0.replica, beside: all) }
        // Incomplete members count fully only if there are no others.
        let areAllIncomplete = members.allSatisfy(\.isIncomplete)
        let trusted = members.filter { areAllIncomplete || !$0.isIncomplete }
        guard let best = trusted.min(by: { $0.replica.sourceRank < $1.replica.sourceRank }) else {
            throw StepError(.unreachable, "no member of volume \(set.id) has answered")
        }
        let outsider = fence.replicas.filter { $0.replica.server.key == change.mergeSource }
        let content = try await merge(trusted + outsider, into: (best, false), .merge, fence.epoch)
        guard !areAllIncomplete else { return content }
        // Complete members may have been restored from snapshots and lack the latest changes, so
        // the later changes of the incomplete members are merged too.
        return try await merge(
            members.filter(\.isIncomplete), into: content, .mergeLater, fence.epoch)
    }

    /// Merges a late replica into the member that went on without it, whose changes since then win.
    func mergeLateReplica(_ fence: Fence) async throws(StepError) -> Content {
        guard let resumption = set.row.resumption, resumption.awaitsMerge,
            let member = fence.members.first(where: {
                resumption.dataFiles.contains($0.replica.dataFile) && $0.replica.isWitness
            })
        else { throw StepError(.stale, "the members of volume \(set.id) have changed") }
        let late = fence.replicas.filter { $0.replica.server.key == change.mergeSource }
        return try await merge(
            late, into: (member, false), .merge, fence.epoch, keepsOwnFrom: resumption.end)
    }

    /// Returns the content after a merge with `others`, which is skipped if they all equal it.
    private func merge(
        _ others: [Fenced], into content: Content, _ rule: Reconciliation.Rule, _ epoch: Epoch,
        keepsOwnFrom: UInt64? = nil
    ) async throws(StepError) -> Content {
        var base = content.source
        let sources = others.filter { $0.directory != base.directory }
        guard sources.contains(where: { $0.digest != base.digest }) else { return content }
        let plan = Reconciliation(
            rule, sources: sources.compactMap { $0.replica.peer(fence: epoch) },
            savesDisplaced: true, keepsOwnFrom: keepsOwnFrom)
        try await job.reconcile(base.replica, by: plan, in: epoch)
        base.digest = try await job.direct(base.replica, .fence(resetsChanges: false), epoch: epoch)
            .digest
        return (base, true)
    }

    /// Returns whether a member has stored an epoch whose commit is not in the catalog.
    ///
    /// Usually that commit failed. But the catalog may be a backup from just before it, and a
    /// witness that has not stored the epoch may then have been excluded, and have missed writes.
    private func isAheadOfCatalog(_ member: Fenced) -> Bool {
        guard let status = member.replica.status, !status.isIncomplete else { return false }
        return (ReplicaEvidence.storedEpoch(status, authority: set.authority) ?? 0)
            > set.row.memberEpoch
    }
}
