import Model
import RPC
import Locks
import ReplicaControl
import WireMessages

/// Forwards or redirects leader-only calls while this master is a follower.
extension MasterRPC {
    /// How long a streaming call waits for a leader to become known before the call fails.
    static let successorTimeout = Duration.milliseconds(500)

    /// Forwards a call to the leader, or returns `nil` if this master has become the leader.
    ///
    /// An already forwarded call is rejected. If the leader is unreachable or not serving, the call
    /// is retried on the next leader for a short time, and then fails with a retryable error.
    func forwardToLeader<R: Sendable>(
        _ ask: @escaping @Sendable (PeerAddress) async throws -> R
    ) async throws -> R? {
        guard !ForwardedCall.isMarked else { throw noLeader }
        var start = ContinuousClock.now
        var failed: (leader: PeerAddress, error: PeerError)?
        while true {
            let left = core.masters.timeLeftForLeader(since: start)
            let pause = failed == nil ? left : min(left, MasterGroup.leaderPause)
            let leader = await core.masters.leader(within: pause, otherThan: failed?.leader)
            if core.isLeading { return nil }
            guard let leader, failed == nil || left > .zero else {
                if left > .zero { continue }
                throw failed?.error ?? noLeader
            }
            do {
                return try await callUntilLeaderChanges(leader, ask)
            } catch let error as PeerError where error.kind == .unreachable {
                // The wait for another leader begins when the first one fails.
                if failed == nil { start = .now }
                failed = (leader, error)
            }
        }
    }

    /// Calls `leader`, and cancels the call on a change of leader: a dead host never responds.
    private func callUntilLeaderChanges<R: Sendable>(
        _ leader: PeerAddress, _ ask: @escaping @Sendable (PeerAddress) async throws -> R
    ) async throws -> R {
        try await withThrowingTaskGroup(of: R?.self) { group in
            group.addTask { try await ask(leader) }
            group.addTask {
                while core.leader == leader, !Task.isCancelled {
                    await core.masters.raftStatusChanged.wait(within: nil) { core.leader != leader }
                }
                return nil
            }
            defer { group.cancelAll() }
            guard let response = try await group.next() ?? nil else {
                throw PeerError(.unreachable, "\(leader.http) is no longer the leader")
            }
            return response
        }
    }

    /// Runs the stream handler `body` for as long as this master is the leader.
    ///
    /// If this master is not the leader or loses leadership, `other` receives the leader's address.
    /// A stream that arrives just after this master won an election waits until the master is ready
    /// to serve as leader.
    func whileLeading(
        _ body: @escaping @Sendable () async throws -> Void,
        otherwise other: @escaping @Sendable (PeerAddress) async throws -> Void
    ) async throws {
        let leader = try await nextLeader()
        guard let term = core.shared.withLock({ $0.leader?.term }) else {
            return try await other(core.masters.shown(leader))
        }
        let isOver = try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                do {
                    try await body()
                } catch HeartbeatRefusal.notLeader, ProposalError.notLeader,
                    ProposalError.leadershipLost
                {
                    return true
                }
                return !core.isCurrent(term) && !Task.isCancelled
            }
            group.addTask {
                await core.waitForEnd(of: term)
                return !Task.isCancelled
            }
            defer { group.cancelAll() }
            return try await group.next() ?? false
        }
        if isOver { try await other(core.masters.shown(nextLeader())) }
    }

    /// Returns the leader, or the target of a leadership transfer in progress.
    ///
    /// The target keeps new streams waiting until it is ready, so clients can be sent there early.
    private func nextLeader() async throws -> PeerAddress {
        guard
            let leader = await core.masters.leader(
                within: MasterRPC.successorTimeout + core.extraWait, orSuccessor: true)
        else { throw noLeader }
        return leader
    }

    private var noLeader: ProposalError { .notLeader(cause: core.whyNotLeader) }
}

extension ProposalError: RPCErrorConvertible {
    /// The gRPC status code; SeaweedFS clients retry on `unavailable`.
    var rpcErrorCode: RPCError.Code {
        switch self {
        case .overloaded: .resourceExhausted
        case .refused: .failedPrecondition
        case .notLeader, .leadershipLost: .unavailable
        case .storage: .unknown
        }
    }

    var rpcErrorMessage: String { description }
}
