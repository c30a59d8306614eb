import Locks
import Model
import Needles
import ReplicaControl

/// Lets a replica answer reads by id only with proof that it is current: as a witness with a lease.
///
/// With fewer than three masters, the survivor of a dead machine may have nobody to ask, so this
/// applies only from three on. Volumes that have one copy, or use no epochs, need no proof either.
struct ReadProof: Sendable {
    private static let retryDelay = Duration.milliseconds(200)

    let host: ReplicaHost
    let replica: Replica

    /// Returns the rule for a replica whose `standing` says nothing about leases.
    ///
    /// The result is ``ReadRule/pending`` if the replica has to ask for one.
    func rule(for standing: ReadRule) -> ReadRule {
        guard case .local = standing else { return withoutGuess(standing) }
        let needsLease = replica.readsNeedLease.load(ordering: .sequentiallyConsistent)
        return !needsLease || host.leases.hasLease(replica) ? .local : .pending
    }

    /// Asks for a lease, and calls `completion` with the rule, or with `nil` if it is worth another try.
    func awaitLease(until deadline: Duration, _ completion: @escaping @Sendable (ReadRule?) -> Void)
    {
        host.leases.renew(replica) { isCovered in
            guard !isCovered else { return completion(.local) }
            guard host.environment.now >= deadline || host.hasLeft else {
                return host.environment.after(Self.retryDelay) { completion(nil) }
            }
            let (peers, epoch) = replica.state.withLock { ($0.peers, $0.stampEpoch) }
            completion(.unproven(peers, epoch: epoch))
        }
    }

    /// Replaces a rule that would fall back on a replica which may be stale.
    private func withoutGuess(_ standing: ReadRule) -> ReadRule {
        guard let file = replica.volume.replicaFile, file.hasUsedEpochs,
            replica.volume.replication.copies > 1
        else { return standing }
        switch standing {
        case .unconfirmed: return .unproven([], epoch: file.epoch)
        case .remembered(let members, let epoch): return .unproven(members, epoch: epoch)
        case .witnesses(let witnesses, _): return .witnesses(witnesses, isMember: false)
        case .local, .pending, .unproven: return standing
        }
    }
}
