import Allocation
import Model
import ReplicaControl

/// The audit step (anti-entropy): compares members that should be equal, without pausing writes.
extension JobRun {
    /// Marks the volume as diverged if its members differ for no known reason; changes no replica.
    func audit() async throws(StepError) {
        guard try currentReplicas().isAuditable else { return }
        try await prepare(try currentReplicas().members)
        let set = try currentReplicas()
        do throws(StepError) {
            guard set.isAuditable, try await membersDiffer(set) else { return }
            try await update { row throws(StepError) in
                guard row.mode == .epochs, row.epoch == set.row.epoch else {
                    throw StepError(.stale, "volume \(id) has a newer epoch")
                }
                row.recordDivergence()
            }
        } catch {
            // The epoch changed, and the reconfiguration compares the members anyway.
            if error.kind == .stale { return }
            throw error
        }
        reportDivergence(of: set)
    }

    func reportDivergence(of set: ReplicaSet) {
        environment.log(
            .error,
            "the replicas of volume \(id) on \(set.urls) differ, although none is damaged and no change "
                + "failed; all stay readable: see weed volume merge \(id)")
    }

    private func membersDiffer(_ set: ReplicaSet) async throws(StepError) -> Bool {
        let epoch = set.row.memberEpoch
        var digests = Set<ReplicaDigest?>()
        for result in await set.members.inParallel({ member throws(StepError) in
            try await direct(member, .audit(with: []), epoch: epoch)
        }) {
            digests.insert(try result.get().digest)
        }
        // A digest hashes a whole replica, so it also differs for in-flight writes and for expired
        // or damaged files. Confirm a mismatch key by key.
        guard digests.count > 1 else { return false }
        for member in set.members {
            let peers = set.members.filter { $0.directory != member.directory }.compactMap {
                $0.peer()
            }
            if try await direct(member, .audit(with: peers), epoch: epoch).files > 0 { return true }
        }
        return false
    }
}

extension ReplicaSet {
    /// Whether the volume has several members that are active in one epoch, and so should be equal.
    var isAuditable: Bool {
        isLive && row.mode == .epochs && members.count > 1 && isActive
            && members.allSatisfy { $0.status?.isIncomplete == false && !$0.server.isSilent }
    }
}
