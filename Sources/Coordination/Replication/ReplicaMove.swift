import Model
import Needles
import ReplicaControl
import Locks

/// Carries out a `moveToDirectory` directive.
///
/// To the protocol, the switch is a reopening: the replica gets a new open id, and unless it is the
/// only one, it waits for the leader. Changes that arrive meanwhile wait too.
final class ReplicaMove: Sendable {
    private let host: ReplicaHost
    private let replica: Replica
    private let directive: Directive
    private let isCancelled = Atomic(false)

    private var environment: any ReplicaEnvironment { host.environment }

    init(of replica: Replica, _ directive: Directive, _ host: ReplicaHost) {
        self.replica = replica
        self.directive = directive
        self.host = host
    }

    /// Returns the replica in the target directory.
    func run(to target: DirectoryID) async throws(StepError) -> Replica {
        try ifAllowed { _ in }
        let volume = replica.volume
        let id = directive.volume
        guard DirectoryID(environment.directoryID(of: volume)) != target else { return replica }
        let move = try await environment.run(for: id, isLong: false) { [environment] in
            do {
                return try environment.beginMove(of: volume, to: target)
            } catch {
                throw StepError(.refused, "\(error)")
            }
        }
        let result: Result<Replica, StepError>
        do throws(StepError) {
            try await copy(move)
            result = .success(try await commit(move))
        } catch {
            result = .failure(error)
        }
        do throws(StepError) {
            try await environment.run(for: id, isLong: false) { move.finish() }
        } catch {
            // A stalled directory refuses work, but the volume must not stay claimed for good.
            move.finishLater()
        }
        return try result.get()
    }

    /// Copies the volume's files while it keeps serving, until the task is cancelled or the
    /// directive is out of date.
    private func copy(_ move: VolumeMove) async throws(StepError) {
        do {
            try await withTaskCancellationHandler {
                try await environment.run(for: directive.volume, isLong: true) { [self] in
                    try move.copy {
                        isCancelled.load(ordering: .relaxed) || (try? ifAllowed { _ in }) == nil
                    }
                }
            } onCancel: {
                isCancelled.store(true, ordering: .relaxed)
            }
        } catch {
            try ifAllowed { _ in }
            throw StepError(error)
        }
    }

    /// Waits for the changes that are under way, switches to the copy, and returns the new replica.
    private func commit(_ move: VolumeMove) async throws(StepError) -> Replica {
        try ifAllowed { $0.isSwitching = true }
        defer { replica.change { $0.isSwitching = false } }
        await replica.drain()
        // A fence must wait for a switch that has begun, and then find the replica gone.
        try ifAllowed { $0.admitted += 1 }
        defer {
            host.forgetIfClosed(directive.volume)
            replica.leave()
        }
        let volume = try await environment.run(for: directive.volume, isLong: false) {
            try move.commit()
        }
        guard let moved = host.replica(volume) else {
            throw StepError(NeedleError.closed(volume.id))
        }
        let (old, since) = replica.state.withLock { ($0.status, $0.currentSince) }
        // The new replica takes over what the leader may not have heard of yet.
        moved.change { state in
            state.currentSince = since
            if old.hasUnreplicatedChanges { state.status.hasUnreplicatedChanges = true }
            state.status.configured = state.status.configured ?? old.configured
        }
        return moved
    }

    /// Updates the replica's state, or throws if the directive is out of date.
    private func ifAllowed(_ update: (inout Replica.State) -> Void) throws(StepError) {
        try replica.state.withLock { state throws(StepError) in
            guard state.status.openID == directive.openID, state.status.epoch <= directive.epoch,
                state.status.phase.isServing
            else { throw state.refusal(directive) }
            update(&state)
        }
    }
}
