import Locks
import Model
package import Needles
import ReplicaControl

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
            replica.lease.cover(environment) { completion in
                let members = replica.state.withLock { $0.peers }
                LeaseRound.run(
                    request(of: replica), members: members,
                    needed: neededConfirmations(of: members.count), environment, completion)
            } _: {
                continuation.resume(returning: $0)
            }
        }
    }

    /// Returns whether ``cover(_:)`` would succeed without asking another server.
    package func isCovered(_ volume: Volume) -> Bool {
        host.replica(volume).map(isCovered) ?? false
    }

    private func isCovered(_ replica: Replica) -> Bool {
        replica.lease.isFresh(at: environment.now) || !needsLease(replica)
    }

    /// Returns whether the leader, asked after this call, has the replica as a member of a live volume.
    package func isConfirmedByLeader(_ volume: Volume) async -> Bool {
        guard let replica = host.replica(volume) else { return false }
        return await withCheckedContinuation { continuation in
            environment.requestLease(fromLeader: request(of: replica)) {
                continuation.resume(returning: $0)
            }
        }
    }

    /// Answers the request of the member at `peer`.
    ///
    /// A witness confirms even while it is fenced, suspended or full, which all keep changes from going on.
    package func confirm(_ peer: String, in volume: Volume) -> Bool {
        let environment = environment
        return host.replica(volume)?.state.withLock { state in
            state.status.isWitness && state.promises.confirm(peer, now: environment.now)
        } ?? false
    }

    /// Returns whether other replicas could go on without this one.
    ///
    /// A single replica is fenced before it gets a second. Of two servers, neither can go on alone.
    private func needsLease(_ replica: Replica) -> Bool {
        let hasThirdServer = serverCount > 2
        return replica.state.withLock { state in
            !state.isUnmanaged && state.status.phase != .single
                && (hasThirdServer || state.peers.count > 1)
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
        let end = replica.state.withLock {
            $0.promises.end(except: activation.peers, copies: copies)
        }
        // A timer may count from a cached time, and so fire a little early.
        while case let left = end - environment.now, left > .zero {
            await withCheckedContinuation { continuation in
                environment.after(left) { continuation.resume() }
            }
        }
    }
}
