import Model
import Needles
import ReplicaControl
import Locks

/// Carries out a `rebase` directive.
///
/// The leader retires an encoding only if no fence reply names it. So a replica must not switch
/// after a newer fence, and a fence must wait for a switch that has begun.
final class ReplicaRebase: Sendable {
    private let replica: Replica
    private let directive: Directive
    private let rebase: Rebase
    private let access: ReplicaAccess
    private let isCancelled = Atomic(false)

    init(
        _ rebase: Rebase, of replica: Replica, _ directive: Directive,
        _ environment: any ReplicaEnvironment
    ) {
        self.rebase = rebase
        self.replica = replica
        self.directive = directive
        access = ReplicaAccess(volume: replica.volume, environment: environment)
    }

    /// Returns the number of files that were given up.
    func run() async throws(StepError) -> UInt64 {
        try checkEpoch()
        if let target = rebase.target, replica.volume.base == target { return 0 }
        let prepared = try await prepare()
        do throws(StepError) {
            try checkEpoch(admits: true)
            defer { replica.leave() }
            return try await access.run { _ in try prepared.commit() }
        } catch {
            try? await access.environment.run(for: directive.volume, isLong: false) {
                prepared.discard()
            }
            throw error
        }
    }

    private func prepare() async throws(StepError) -> PreparedRebase {
        var request = RebaseRequest(to: rebase.target)
        request.undoCutoff = rebase.undoCutoff
        request.acceptsLoss = rebase.acceptsLoss
        if let refusal = request.refusal(for: replica.volume) { throw StepError(.refused, refusal) }
        request.isCancelled = { [self] in
            isCancelled.load(ordering: .relaxed) || !replica.state.withLock { isAllowed(in: $0) }
        }
        // If no peer has an intact table, the base itself is scanned.
        for peer in rebase.tableSources where request.table == nil {
            request.table = try? await table(from: peer)
        }
        do {
            return try await withTaskCancellationHandler { [request] in
                try await access.run(isLong: true) { try $0.prepareRebase(request) }
            } onCancel: {
                isCancelled.store(true, ordering: .relaxed)
            }
        } catch {
            try checkEpoch()
            throw StepError(error)
        }
    }

    private func table(from peer: ReplicaPeer) async throws(StepError) -> ReceivedTable? {
        guard let target = rebase.target else { return nil }
        let spool = try await access.run { try $0.makeSpool() }
        // A row is less than twice as long as the shortest record.
        let limit = 2 * target.baseSize + 4096
        while true {
            let reply = try await access.read(.table(target.id, offset: spool.length), from: peer)
            guard let piece = reply.pieces.first, !piece.bytes.isEmpty, piece.length <= limit else {
                return nil
            }
            try await access.run { _ in try spool.append(bytes: piece.bytes) }
            guard spool.length >= piece.length else { continue }
            return try await access.run(isLong: true) { try ReceivedTable(spool, for: $0) }
        }
    }

    /// Throws if the directive is out of date; with `admits`, fences wait for `Replica.leave`.
    private func checkEpoch(admits: Bool = false) throws(StepError) {
        try replica.state.withLock { state throws(StepError) in
            guard isAllowed(in: state) else { throw state.refusal(directive) }
            if admits { state.admitted += 1 }
        }
    }

    private func isAllowed(in state: Replica.State) -> Bool {
        let status = state.status
        guard status.openID == directive.openID, status.epoch <= directive.epoch else {
            return false
        }
        guard rebase.target != nil else { return status.phase.isServing || rebase.acceptsLoss }
        // In compatibility mode, a write that this replica missed would get a tombstone.
        return status.phase == .single || status.phase == .active
    }
}
