import Allocation
import Model
import ReplicaControl

/// The last step of a reconfiguration, which lets the members accept writes again.
extension Reconfiguration {
    /// Activates `members` if there are enough of them to accept writes.
    ///
    /// `leaving` may include replicas that stay, so only those on other servers go on standby.
    /// `currentFor` is how long the members' content has certainly not been rolled back.
    func activate(
        _ members: [Fenced], leaving: [Fenced], _ row: VolumeRow, in epoch: Epoch,
        currentFor: Duration
    ) async throws(StepError) {
        let urls = members.map(\.replica.server.url)
        // Put leaving replicas on standby first, or they would serve stale reads once writes
        // resume.
        _ = await leaving.filter { !urls.contains($0.replica.server.url) }.inParallel {
            old throws(StepError) in
            try await job.direct(
                old.replica, .standBy(Standby(isMember: false, witnesses: urls)), epoch: epoch,
                timeout: Reconfiguration.fenceTimeout)
        }
        guard members.count >= quorum else { return }
        // A lone replica gets the volume's setting only once a second replica has joined. Until
        // then it keeps its old one, unless it is the last disk's, which has had a second.
        let isLastDisk = members[0].replica.server.isDiskServer && row.encodings.listed.isEmpty
        let loneSetting: ReplicaPlacement? = isLastDisk ? .single : nil
        let setting = row.mode == .single && replication.copies > 1 ? loneSetting : replication
        try await activate(members.map(\.replica), in: epoch) { member in
            Activation(
                mode: row.mode, replication: setting,
                peers: urls.filter { $0 != member.server.url }, goal: row.goal,
                currentFor: currentFor, recordsEveryChange: row.resumption?.awaitsMerge == true)
        }
    }

    private func activate(
        _ members: [ObservedReplica], in epoch: Epoch,
        _ activation: @escaping @Sendable (ObservedReplica) -> Activation
    ) async throws(StepError) {
        let isCompatible = members.contains { activation($0).mode == .compatibility }
        try await awaitLeases(except: members, usesEpochs: !isCompatible)
        let results = await members.inParallel { member throws(StepError) in
            try await job.direct(
                member, .activate(activation(member)), epoch: epoch, timeout: .seconds(5))
        }
        // The membership is already committed, so a move or repair has succeeded even if activation
        // fails. Report the error only if the job's sole purpose is to keep the volume available.
        if job.job.kind.isControl { for result in results { _ = try result.get() } }
        // The job waits for heartbeats to show that each member has left this epoch's fence, or a
        // busy leader would reconfigure the volume again and again. It does not hold up the next
        // reconfiguration once a member has gone, reopened or suspended its changes.
        let areActive = results.allSatisfy { (try? $0.get()) != nil }
        try await job.awaitReport(
            within: areActive ? JobRun.reportTimeout : Reconfiguration.fenceTimeout
        ) { now in
            var isReported = true
            for member in members {
                guard let replica = now.replica(in: member.directory), let status = replica.status,
                    status.openID == member.status?.openID, !replica.server.isSilent,
                    status.epoch != epoch || status.phase != .suspended
                else { return true }
                if status.epoch < epoch || (status.epoch == epoch && status.phase == .fenced) {
                    isReported = false
                }
            }
            return isReported
        }
    }

    /// Waits until no replica that the epoch leaves out has a lease from a leader.
    ///
    /// The epoch is committed, so such a replica gets no further one.
    private func awaitLeases(except members: [ObservedReplica], usesEpochs: Bool)
        async throws(StepError)
    {
        guard job.job.kind != .create else { return }
        let left = try job.environment.withState { scheduler, _, conditions in
            scheduler.leases.end(of: set, except: members.map(\.directory), usesEpochs: usesEpochs)
                - conditions.now
        }
        if left > .zero { try await job.environment.sleep(left) }
    }

    // MARK: Compatibility mode

    /// Changes the membership without a fence, and activates the members in compatibility mode.
    ///
    /// `hasDiverged` also marks the volume in the catalog as having replicas that differ.
    func enterCompatibility(
        applying change: MemberChange, hasDiverged: Bool = false
    ) async throws(StepError) {
        // Only a fence gives a new member the changes that it has missed since its catch-up.
        let needsFence = change.add != nil && job.followsCatchUp
        guard !needsFence, change.retire.isEmpty, change.transition == nil, change.domain == nil
        else {
            throw StepError(.stale, "volume \(id) has entered compatibility mode")
        }
        let added = change.add == nil ? nil : added
        let row = try await job.update { row throws(StepError) in
            try requireSameMembers(row)
            if let added { try requireReadyBases([added], in: row) }
            row.changeMembersWithoutFence(
                adding: added?.directory, dropping: change.drop, replication: change.replication,
                hasDiverged: hasDiverged)
        }
        let members = (set.responsive + [added].compactMap(\.self))
            .filter { $0.isWeed && row[$0.directory] == .member }
        try await activate(members, in: row.epoch) { member in
            // The leader sends the replication setting only if it changes, if the member has an
            // unconfirmed setting from `VolumeConfigure`, or if the member is new.
            let isSet =
                change.replication != nil || member.status?.configured != nil
                || member.directory == added?.directory
            return Activation(
                mode: .compatibility, replication: isSet ? row.replication : nil, peers: [],
                goal: row.encodings.goal)
        }
    }
}
