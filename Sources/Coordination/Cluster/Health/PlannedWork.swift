import Allocation
import Model
import ReplicaControl

/// Decides which of a volume's issues are only stages of its jobs, and so raise no alarm.
///
/// This applies from the start of a job on a healthy volume until a job fails or none is left. No
/// issue is a stage if the files have fewer copies than before, and than their plain replication asks for.
struct PlannedWork {
    let set: ReplicaSet
    let state: VolumeSchedulingState?
    let job: Job?
    let catalog: Catalog
    /// The number of members with which the volume was healthy.
    let formerMembers: Int

    /// The number of members with which a volume that is getting more is as safe as it must be.
    private var sufficientCopies: Int {
        let set = self.set
        guard set.row.isResizing else { return set.wanted }
        if let bucket = set.kind.bucketOfNames {
            let need = NamesProtection(of: bucket, in: catalog, defaultReplication: .single)
            return min(need.storedCopies, set.wanted)
        }
        guard set.isEncoded, !set.isTiered, let plain = set.row.encodings.plainReplication else {
            return set.wanted
        }
        // An operator may have chosen fewer thin replicas than the plain volume had.
        return min(plain.copies, formerMembers)
    }

    func explains(_ issue: VolumeIssue) -> Bool {
        guard set.awaited.allSatisfy({ $0.directory == switchedReplica?.formerDirectory }) else {
            return false
        }
        let replica = issue.directory.flatMap(set.replica(in:))
        let plain = set.row.encodings.plainReplication ?? set.row.replication
        switch issue.kind {
        case .inactive, .settingsDiffer: return replica.map(isBetweenEpochs) == true
        case .unreplicatedChanges: return replica?.status.map { state?.isOutdated($0) } == true
        case .onlyStale: return switchedReplica != nil
        case .underReplicated:
            return set.members.count + (switchedReplica == nil ? 0 : 1) >= sufficientCopies
        case .encoding, .underProtected: return true
        case .misplaced: return set.protection.survivesLoss(of: FailureDomain(plain))
        case .uncompared:
            // The heartbeat that proves the job's former member stale may still be on its way.
            let isListed = set.leftovers.contains { $0 === replica }
            return replica === switchedReplica || (isListed && job?.isReconfiguring == true)
        default: return false
        }
    }

    /// The member that the job has just put on another disk, until the catalog follows it there.
    private var switchedReplica: ObservedReplica? {
        guard case .moveToDirectory(let old, let new) = job?.step, set.row[old] == .member,
            let replica = set.replica(in: new), replica.formerDirectory == old
        else { return nil }
        return replica
    }

    /// Returns whether a member pauses for the job's own reconfiguration, and has not restarted.
    private func isBetweenEpochs(_ member: ObservedReplica) -> Bool {
        guard let status = member.status, !ReplicaEvidence(set).isCatalogOutdated else {
            return false
        }
        switch job?.step {
        case .reconfigure: return status.isWitness || status.phase != .inactive
        case .moveToDirectory(_, let new): return status.isWitness || member.directory == new
        default: return false
        }
    }
}
