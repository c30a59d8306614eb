import Model
import RPC
import Synchronization
import ReplicaControl
import WireMessages

/// What a master does with calls that only the leader answers while it is not the leader.
extension MasterRPC {
    /// How long a stream waits for a leader, when there is none or a leader term has just ended.
    static let successorTimeout = Duration.milliseconds(500)

    /// Asks the leader in place of the caller; `nil` when this master leads by now.
    ///
    /// A call that was passed on already is not passed on again. A leader that is gone, or does not
    /// lead any more or yet, is followed by the next one for a moment; then the caller hears that it
    /// may try again.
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
                return try await whileItLeads(leader, ask)
            } catch let error as PeerError where error.kind == .unreachable {
                // The wait for another leader begins when the first one fails.
                if failed == nil { start = .now }
                failed = (leader, error)
            }
        }
    }

    /// Asks a leader until another master leads, or none: one whose machine is gone never answers.
    private func whileItLeads<R: Sendable>(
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

    /// Runs a stream for as long as this master leads; `other` is called when it does not, or no more,
    /// with the leader if there is one.
    ///
    /// A leader is known to others before it serves: whoever comes early waits for its term.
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

    /// Whoever leads or is about to: that one has the stream wait, and need not be waited for here.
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
    /// The status another server sees; clients of the original try again when a server is unavailable.
    var rpcErrorCode: RPCError.Code {
        switch self {
        case .overloaded: .resourceExhausted
        case .refused: .failedPrecondition
        case .notLeader, .leadershipLost: .unavailable
        case .storage: .unknown
        }
    }

    /// The text another server sees.
    var rpcErrorMessage: String { description }
}
