import Allocation
import Model
import ReplicaControl

/// Switches one member to another base.
struct Rebasing {
    /// How often the directive is sent, since each reconfiguration voids it.
    private static let tries = 3

    let job: JobRun
    let directory: DirectoryID
    /// The new base; `nil` makes the member a full replica without garbage.
    let target: EncodingID?
    var acceptsLoss = false

    func run() async throws(StepError) {
        for remaining in (0..<Rebasing.tries).reversed() {
            do throws(StepError) {
                return try await attempt()
            } catch {
                guard error.kind == .stale, remaining > 0 else { throw error }
                try await job.environment.sleep(.milliseconds(200))
            }
        }
    }

    private func attempt() async throws(StepError) {
        var set = try job.currentReplicas()
        if !acceptsLoss { set = try await job.awaitActiveMembers() }
        guard let member = set.members.first(where: { $0.directory == directory }),
            let status = member.status, !set.isProvisional
        else { throw StepError(.stale, "the members of volume \(set.id) have changed") }
        var rebase = Rebase(to: nil, acceptsLoss: acceptsLoss)
        rebase.undoCutoff = job.job.undoCutoff
        if let target {
            guard member.base?.id != target else { return }
            let base = try BaseRun(job).ready(target, in: set)
            // The member checks objects itself, and waits for a store that another member has found busy.
            guard base.shards == nil ? !base.isDoubtful : base.isComplete else {
                throw StepError(
                    .failed,
                    base.fault?.reason.description
                        ?? "volume \(set.id) lost a shard after it was verified")
            }
            rebase.target = base.encoding
            rebase.tableSources = set.members.filter { $0.base?.id == target }.compactMap {
                $0.peer()
            }
            // A deposed leader may see a replica that was reopened after the fence which retired
            // the target. This commit proves that the row is current now that the open id is known.
            try await job.record(.put(set.row))
        } else if member.base == nil {
            let garbage = try await job.call(.measureGarbage(set.id), on: member.server).garbage
            guard garbage > 0 else { return }
        }
        let reply = try await job.direct(
            member, .rebase(rebase), epoch: max(set.row.memberEpoch, status.epoch))
        // An intact full member supplies the files that the shards could not.
        let canHeal = set.responsive.contains {
            $0.base == nil && $0.isWitness && $0.status?.damagedFiles == 0
        }
        if acceptsLoss, !canHeal { job.reportLoss(of: reply.files, on: member.server) }
        let isShown = try await job.awaitReport { now in
            now.replica(in: directory).map { $0.base?.id == target } ?? false
        }
        guard !isShown else { return }
        throw StepError(.unreachable, "\(member.server.url) did not report its rewritten replica")
    }
}
