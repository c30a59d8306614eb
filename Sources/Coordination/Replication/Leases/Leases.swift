import Locks
import Model
package import Needles
package import ReplicaControl

/// Gets leases for the replicas of one server, and confirms those of other servers.
package struct Leases: Sendable {
    let host: ReplicaHost

    private var environment: any ReplicaEnvironment { host.environment }
    private var serverCount: Int { host.serverCount.load(ordering: .relaxed) }

    /// Returns whether a witness is certain to have every change that was acknowledged before this call.
    package func cover(_ volume: Volume) async -> Bool {
        guard let replica = host.replica(volume) else { return false }
        if isCovered(replica) { return true }
        return await withCheckedContinuation { continuation in
            renew(replica) { continuation.resume(returning: $0) }
        }
    }

    /// Returns whether ``cover(_:)`` would succeed without waiting for another server.
    package func isCovered(_ volume: Volume) -> Bool {
        host.replica(volume).map(isCovered) ?? false
    }

    private func isCovered(_ replica: Replica) -> Bool { !needsLease(replica) || hasLease(replica) }

    /// Returns whether a replica has a lease now; in its second half, this renews it in the background.
    func hasLease(_ replica: Replica) -> Bool {
        let now = environment.now
        return replica.lease.isFresh(at: now) || hasExtendedLease(replica, at: now)
    }

    /// Counts what the renewals of other volumes have gained, and begins one if that is due.
    @inline(never)
    private func hasExtendedLease(_ replica: Replica, at now: Duration) -> Bool {
        let (members, terms) = replica.state.withLock { ($0.peers, $0.leaseTerms) }
        func extended(by grantor: Grants.Grantor) -> Duration {
            host.grants.end(of: terms[grantor], from: grantor)
        }
        let byMembers = members.map { extended(by: .member($0)) }.sorted(by: >)
            .dropFirst(neededConfirmations(of: members.count) - 1).first
        let byLeader = extended(by: .leader(request(of: replica).directory))
        guard now < replica.lease.extend(to: max(byMembers ?? .zero, byLeader)) else {
            return false
        }
        if !replica.lease.isFresh(at: now), host.grants.beginRenewal(with: members) {
            ask(for: replica) { [host] isConfirmed in
                if isConfirmed { replica.lease.extend(to: now + LeaseRequest.leaseTime) }
                host.grants.endRenewal(with: members)
            }
        }
        return true
    }

    /// Tells `completion` whether a request that arrives now is covered, once the replica has asked.
    func renew(_ replica: Replica, _ completion: @escaping @Sendable (Bool) -> Void) {
        replica.lease.cover(environment, renewal: { ask(for: replica, $0) }, completion)
    }

    private func ask(for replica: Replica, _ completion: @escaping @Sendable (Bool) -> Void) {
        let members = replica.state.withLock { $0.peers }
        let end = environment.now + LeaseRequest.leaseTime
        let note: LeaseRound.Note = { [host] grant, grantor in
            host.grants.note(grant, from: grantor, until: end)
            replica.state.withLock { $0.leaseTerms[grantor] = grant.term }
        }
        LeaseRound.run(
            request(of: replica), members: members, needed: neededConfirmations(of: members.count),
            environment, note: note, completion)
    }

    /// Returns whether the leader, asked after this call, has the replica as a member of a live volume.
    package func isConfirmedByLeader(_ volume: Volume) async -> Bool {
        guard let replica = host.replica(volume) else { return false }
        return await withCheckedContinuation { continuation in
            environment.requestLease(fromLeader: request(of: replica)) {
                continuation.resume(returning: $0 != nil)
            }
        }
    }

    /// Answers the request of the member at `peer`.
    ///
    /// A witness confirms even while it is fenced, suspended or full, which all keep changes from going on.
    package func confirm(_ peer: String, in volume: Volume) -> LeaseGrant? {
        guard let replica = host.replica(volume) else { return nil }
        let environment = environment
        return replica.state.withLock { state in
            state.status.isWitness ? state.promises.confirm(peer, environment) : nil
        }
    }

    /// Returns whether other replicas of names could go on without this one.
    ///
    /// A single replica is fenced before it gets a second. Of two servers, neither can go on until a
    /// third joins, so they do without leases if the death of one may be that of the masters.
    private func needsLease(_ replica: Replica) -> Bool {
        let hasThirdMachine = serverCount > 2 || host.hasThreeMasters
        return replica.state.withLock { state in
            !state.isUnmanaged && state.status.phase != .single
                && (hasThirdMachine || state.peers.count > 1)
        }
    }

    /// Returns how many of the other members must confirm, so that no later epoch lacks all of these.
    ///
    /// An epoch needs two members. Among three servers, any two include one of them. A fourth server
    /// lets any single member go on with a new replica.
    private func neededConfirmations(of others: Int) -> Int {
        max(1, serverCount > 3 ? others : others - 1)
    }

    private func request(of replica: Replica) -> LeaseRequest {
        LeaseRequest(
            volume: replica.volume.id,
            directory: DirectoryID(environment.directoryID(of: replica.volume)),
            authority: replica.state.withLock { $0.authority })
    }

    /// Stops confirming the members that an activation leaves out, and waits until their leases have ended.
    func awaitEnd(of replica: Replica, before activation: Activation) async {
        let copies = (activation.replication ?? replica.volume.replication).copies
        // Reads of files in compatibility mode can be stale anyway, so a restart costs them no wait.
        let inherits = activation.mode != .compatibility || replica.volume.kind.holdsNames
        let end = replica.state.withLock {
            inherits
                ? $0.promises.end(except: activation.peers, copies: copies)
                : $0.promises.revoke(except: activation.peers)
        }
        // A timer may count from a cached time, and so fire a little early.
        while case let left = end - environment.now, left > .zero {
            await withCheckedContinuation { continuation in
                environment.after(left) { continuation.resume() }
            }
        }
    }
}
