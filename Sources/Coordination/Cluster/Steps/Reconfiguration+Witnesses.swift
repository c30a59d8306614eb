import Allocation
import Model
import ReplicaControl

/// Checks why witnesses differ before a reconfiguration overwrites one with another's content.
extension Reconfiguration {
    /// Why fenced witnesses differ.
    enum Verdict: Equatable {
        /// The witnesses are equal, apart from damage, expiry and partially replicated writes.
        case explained
        /// A member accepted a write outside its epoch.
        case unreplicated
        /// The difference has no known cause, so the correct content is unknown.
        case diverged
        /// A partially replicated write cannot be ruled out, for the given reason.
        case unknown(String)
    }

    /// Compares the fenced witnesses, and logs any verdict that aborts the reconfiguration.
    func compareWitnesses(_ members: [Fenced], in epoch: Epoch) async -> Verdict {
        guard set.row.mode == .epochs else { return .explained }
        if members.contains(where: { $0.replica.status?.hasUnreplicatedChanges == true }) {
            job.environment.log(
                .warning, "volume \(id) took a change outside its epoch: comparing its replicas")
            return .unreplicated
        }
        let witnesses = members.filter(\.replica.isWitness)
        guard Set(witnesses.compactMap(\.digest)).count > 1 else { return .explained }
        // A write may have reached only some members. Only the member that coordinated the write
        // knows this, and a restart erases that knowledge. So a partial write can be ruled out only
        // if every member is a witness, that is, has not restarted.
        guard witnesses.count == set.row.members.count else {
            return .unknown("a member that is away or restarted may have left a change unfinished")
        }
        let stored = witnesses.compactMap(\.replica.status).compactMap {
            ReplicaEvidence.storedEpoch($0, authority: set.authority)
        }
        if (stored.max() ?? .max) < set.row.memberEpoch, set.row.members.count < set.wanted {
            return .unknown("a member that was removed may have left a change unfinished")
        }
        let results = await witnesses.inParallel { witness throws(StepError) in
            let peers = witnesses.filter { $0.directory != witness.directory }
                .compactMap { $0.replica.peer(fence: epoch) }
            return try await job.direct(
                witness.replica, .audit(with: peers), epoch: epoch,
                timeout: Reconfiguration.fenceTimeout
            ).files
        }
        if results.contains(where: { ((try? $0.get()) ?? 0) > 0 }) {
            job.reportDivergence(of: set)
            return .diverged
        }
        for case .failure(let error) in results {
            return .unknown("their comparison failed: \(error)")
        }
        return .explained
    }

    func warnOfOverwrite(of members: [Fenced], by source: Fenced, _ reason: String) {
        let urls = members.filter { $0.replica.isWitness && !$0.matches(source) }
            .map(\.replica.server.url).joined(separator: ", ")
        job.environment.log(
            .warning,
            "volume \(id): overwriting the files on \(urls) that differ from "
                + "\(source.replica.server.url); \(reason)")
    }
}
