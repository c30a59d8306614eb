import Allocation
import Model
import ReplicaControl

/// What is left to do after an encode, a vacuum, a decode or a conversion, in the order of the work.
///
/// It follows from the row and from heartbeats, so it is the same for the job and for a later leader.
enum EncodingProgress {
    /// The replication setting does not suit the shards.
    case needsSetting(MemberChange)
    /// Some members do not use the newest encoding yet.
    case needsRebase(EncodingID, [DirectoryID])
    /// No member uses shards any more, but the row is still that of an encoded volume.
    case needsDecode
    /// The row lists encodings that no replica uses.
    case needsRetirement([EncodingID])
    /// Nothing is left, or nothing can be done before members or shards are repaired.
    case idle
}

/// Determines a volume's ``EncodingProgress``, and plans the job that advances it.
struct EncodingDriver<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var row: VolumeRow { self.set.row }

    /// Returns the next job, passing over the kinds of job that are not due.
    func nextJob(where isDue: (Job.Kind) -> Bool = { _ in true }) -> Job? {
        job(for: progress(isDue))
    }

    /// Plans to switch the members that stay to the newest encoding, before a tool deletes one.
    func rebasing(without leaving: DirectoryID) -> Job? {
        pendingRebase(without: leaving).flatMap(job)
    }

    private func progress(_ isDue: (Job.Kind) -> Bool) -> EncodingProgress {
        guard set.isSettled else { return .idle }
        let change = pendingSetting()
        if let change, isDue(.replication) { return .needsSetting(change) }
        if let rebase = pendingRebase(without: nil), isDue(.rebase) { return rebase }
        guard change == nil, isDue(.retire) else { return .idle }
        // A thin replica without its shards must not rejoin first, or it would need another forced decode.
        let isReady = set.isWhole || set.leftovers.contains(where: set.hasAbandonedBase)
        if isReady, !set.isEncoded, row.encodings.plainReplication != nil { return .needsDecode }
        guard set.isWhole else { return .idle }
        let unused = row.encodings.listed.map(\.encoding.id).filter { id in
            !set.members.contains { $0.base?.id == id }
                && !set.isUsedByOutsider(id, planner.scheduler.states[set.id])
        }
        return unused.isEmpty || !set.bases.allSatisfy(\.isComplete)
            ? .idle : .needsRetirement(unused)
    }

    private func pendingSetting() -> MemberChange? {
        guard let base = set.base?.shards, base.isComplete else { return nil }
        var change = MemberChange()
        if row.encodings.plainReplication == nil {
            // Masters that were lost may have known a larger domain than this row does.
            let asked = FailureDomain(row.replication)
            let protection = base.protection
            let survived = FailureDomain.allCases.last {
                $0 <= asked && protection.survivesLoss(of: $0)
            }
            change.transition = .toEncoded
            change.domain = max(row.encodings.domain, survived ?? .server)
        }
        let placement = ShardPlacement(base, change.domain ?? row.encodings.domain)
        change.replication = ThinReplicaPlanner(planner: planner, set: set).setting(for: placement)
        return change.transition != nil || change.replication != row.replication ? change : nil
    }

    private func pendingRebase(without leaving: DirectoryID?) -> EncodingProgress? {
        guard let base = set.base else { return nil }
        let behind = set.members.filter {
            $0.base?.id != base.encoding.id && $0.isWeed
                && $0.status?.isIncomplete == false && $0.directory != leaving
        }
        guard !behind.isEmpty, set.isWhole, base.isComplete,
            base.shards?.protection.survivesLoss(of: row.encodings.domain) != false,
            (try? planner.preconditions(of: set).requireRebasable()) != nil
        else { return nil }
        return .needsRebase(base.encoding.id, behind.map(\.directory))
    }

    private func job(for progress: EncodingProgress) -> Job? {
        switch progress {
        case .idle: return nil
        case .needsSetting(let change): return Job(.replication, set, [.reconfigure(change)])
        case .needsRebase(let id, let members):
            let steps = [.verify(id)] + members.map { ErasureStep.rebase($0, .existing(id)) }
            return Job(.rebase, set, [.prepare] + steps.map(Step.erasure), load: .compaction)
        case .needsDecode:
            var job = try? DecodingPlanner(planner: planner, set: set).decode(force: false)
            job?.kind = .retire
            return job
        case .needsRetirement(let ids):
            let steps: [Step] =
                [.verify(without: [])] + set.bases.map { .erasure(.verify($0.encoding.id)) }
                + [.reconfigure(MemberChange(retire: ids)), .erasure(.removeRetired)]
            return Job(.retire, set, steps, load: .scan)
        }
    }
}
