import Locks
package import Model
package import Needles
import ReplicaControl

/// Decides where a server's replicas serve clients' reads, from their standing and their leases.
package struct ReadRouter: Sendable {
    let host: ReplicaHost

    /// Returns where to serve a client's read.
    package func rule(of volume: Volume) -> ReadRule {
        readingReplica(volume).map { rule(of: $0, standing: standing(of: $0).rule) } ?? .unconfirmed
    }

    /// Returns the rule without regard to leases, which suffices for a change, since that has an epoch.
    package func standing(of volume: Volume) -> ReadRule {
        readingReplica(volume).map { standing(of: $0).rule } ?? .unconfirmed
    }

    private func rule(of replica: Replica, standing: ReadRule) -> ReadRule {
        host.hasThreeMasters
            ? ReadProof(host: host, replica: replica).rule(for: standing) : standing
    }

    /// Returns the replica that answers reads, which is the successor's once the volume was replaced.
    func readingReplica(_ volume: Volume) -> Replica? {
        host.replica(volume) ?? volume.successor.flatMap(host.replica)
    }

    /// Calls `completion`, on any thread, with the rule once it is no longer ``ReadRule/pending``.
    package func awaitRule(
        of volume: Volume, _ completion: @escaping @Sendable (ReadRule) -> Void
    ) {
        awaitRule(of: volume, leaseDeadline: nil, completion)
    }

    private func awaitRule(
        of volume: Volume, leaseDeadline: Duration?,
        _ completion: @escaping @Sendable (ReadRule) -> Void
    ) {
        guard let replica = readingReplica(volume) else {
            return completion(.unconfirmed)
        }
        let (known, generation) = standing(of: replica)
        guard known != .pending else {
            let deadline = replica.openedAt + ReplicaHost.readTimeout
            let waits = host.wait(for: replica, since: generation, until: deadline) {
                awaitRule(of: volume, leaseDeadline: leaseDeadline, completion)
            }
            if !waits { completion(rule(of: replica, standing: Self.ruleWithoutLeader(volume))) }
            return
        }
        let found = rule(of: replica, standing: known)
        guard found == .pending else { return completion(found) }
        let deadline = leaseDeadline ?? replica.lease.deadline(at: host.environment.now)
        ReadProof(host: host, replica: replica).awaitLease(until: deadline) { result in
            if let result { return completion(result) }
            awaitRule(of: volume, leaseDeadline: deadline, completion)
        }
    }

    /// Returns the next step of a read that has not found `key` in the local replica.
    package func step(
        afterMissing key: NeedleKey, in volume: Volume, isConfirmed: Bool, mayForward: Bool
    ) -> ReadStep {
        let isUnprotected = volume.replication.copies > 1 && host.members(of: volume) == nil
        // An index that cannot be read does not prove that the replica has ever had the key.
        let mayHaveMissedWrite = isUnprotected && !((try? volume.isKnown(key)) ?? false)
        return .afterLocalMiss(
            isConfirmed: isConfirmed, mayHaveMissedWrite: mayHaveMissedWrite,
            mayForward: mayForward)
    }

    /// Returns the next step of a read that has failed in the local replica.
    package func step(afterErrorIn volume: Volume, mayForward: Bool) -> ReadStep {
        var others = host.members(of: volume).map(ReadDetour.Peers.known)
        if others == nil, volume.replication.copies > 1 { others = .lookedUp }
        return .afterLocalError(others: others, mayForward: mayForward)
    }

    /// Returns the rule without regard to leases, and the state's generation, whose change ends a pending one.
    func standing(of replica: Replica) -> (rule: ReadRule, generation: UInt64) {
        let hasLeft = host.hasLeft
        let (known, generation) = replica.state.withLock {
            (Self.ruleFromLeader($0, hasLeft: hasLeft), $0.generation)
        }
        if let known { return (known, generation) }
        let awaitsLeader =
            !hasLeft && host.environment.now < replica.openedAt + ReplicaHost.readTimeout
        return (awaitsLeader ? .pending : Self.ruleWithoutLeader(replica.volume), generation)
    }

    /// Returns the read rule that follows from the leader's directives, or `nil` if none does.
    ///
    /// A server that `hasLeft` the cluster no longer hears whether its replicas are excluded.
    private static func ruleFromLeader(_ state: Replica.State, hasLeft: Bool) -> ReadRule? {
        if state.isUnmanaged || state.status.isWitness || state.status.phase.isServing {
            guard hasLeft, let members = state.otherMembers else { return .local }
            return .remembered(members, epoch: state.stampEpoch)
        }
        guard let standby = state.standby else { return nil }
        if standby.isMember, standby.witnesses.isEmpty {
            return hasLeft ? nil : standby.servesReads ? .local : .unconfirmed
        }
        return .witnesses(standby.witnesses, isMember: standby.isMember)
    }

    /// Returns the read rule for an inactive replica that does not hear from a leader.
    ///
    /// The replica may have lost its membership, so reads try its last known peers first.
    private static func ruleWithoutLeader(_ volume: Volume) -> ReadRule {
        guard let file = volume.replicaFile, !file.peers.isEmpty else { return .unconfirmed }
        return .remembered(file.peers, epoch: file.epoch)
    }
}
