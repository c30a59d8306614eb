import Model
import ReplicaControl
import Locks

/// Runs at most one background task for each volume, and keeps its result for a later round.
final class VolumeTasks: Sendable {
    enum Outcome: Sendable {
        /// The volume was created or deleted.
        case changedCatalog
        /// The standby has the changes from before this time, except those in the progress's
        /// remainder; the time is `nil` while names of an unknown age wait for their chunks.
        case followed(VolumeProgress, upTo: Duration?)
        /// A volume that only the standby has contains this many files that have not expired.
        case counted(UInt64)
    }

    /// The maximum number of tasks.
    private static let limit = 64
    /// The maximum number of tasks that scan an index or change the catalog.
    private static let heavyLimit = 8

    private struct State {
        var running: [VolumeID: (task: Task<Void, Never>?, isHeavy: Bool)] = [:]
        var heavy = 0
        var finished: [VolumeID: (result: Result<Outcome, StepError>, at: Duration)] = [:]
    }

    private let environment: any MirrorEnvironment
    private let state = Mutex(State())

    init(_ environment: any MirrorEnvironment) { self.environment = environment }

    /// Starts a task and returns `true`, unless too many run.
    func start(
        _ id: VolumeID, isHeavy: Bool,
        _ work: @escaping @Sendable () async throws(StepError) -> Outcome
    ) -> Bool {
        let hasRoom = state.withLock { state in
            precondition(
                state.running[id] == nil && state.finished[id] == nil, "volume \(id) has two tasks")
            guard state.running.count < Self.limit, !isHeavy || state.heavy < Self.heavyLimit else {
                return false
            }
            state.running[id] = (nil, isHeavy)
            if isHeavy { state.heavy += 1 }
            return true
        }
        guard hasRoom else { return false }
        let task = environment.spawn { [self] in
            let result: Result<Outcome, StepError>
            do throws(StepError) { result = .success(try await work()) } catch {
                result = .failure(error)
            }
            state.withLock { state in
                if state.running.removeValue(forKey: id)?.isHeavy == true { state.heavy -= 1 }
                state.finished[id] = (result, environment.now)
            }
        }
        state.withLock { $0.running[id]?.task = task }
        return true
    }

    /// Removes and returns the result of a task that ended before `time`.
    ///
    /// A later result waits, because a round that began at `time` may not have seen the task's
    /// effect.
    func takeResult(of id: VolumeID, before time: Duration) -> Result<Outcome, StepError>? {
        state.withLock { state in
            guard let finished = state.finished[id], finished.at < time else { return nil }
            state.finished[id] = nil
            return finished.result
        }
    }

    func cancel(_ id: VolumeID) { state.withLock { $0.running[id]?.task }?.cancel() }

    func cancelAll() {
        for id in state.withLock({ $0.running.keys.sorted() }) { cancel(id) }
    }
}

/// The mirror process's own view of its lease, during which no other process copies.
final class Lease: Sendable {
    private let end = Mutex<Duration?>(nil)

    /// Extends the lease from the time at which the leader was asked, so that it ends no later than
    /// the leader's.
    func renew(askedAt time: Duration) { end.withLock { $0 = time + MirrorReport.lease } }

    func isHeld(at time: Duration) -> Bool { end.withLock { $0 }.map { $0 > time } ?? false }
}
