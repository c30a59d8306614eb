import Model
import ReplicaControl
import Synchronization

/// Runs the work on volumes beside the rounds, one task for each volume, and keeps the results.
final class VolumeTasks: Sendable {
    enum Outcome: Sendable {
        /// The volume was created or deleted.
        case changedCatalog
        /// The standby has the changes from before this time, besides the progress's remainder.
        case followed(VolumeProgress, upTo: Duration)
        /// This many files have not expired, in a volume that only the standby has.
        case counted(UInt64)
    }

    /// The maximum number of tasks, and of those that scan an index or change the catalog.
    private static let limit = 64, heavyLimit = 8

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

    /// Returns the result of a task that ended before `time`, so that a round from then shows its effect.
    func takeResult(of id: VolumeID, before time: Duration) -> Result<Outcome, StepError>? {
        state.withLock {
            $0.finished[id]?.at ?? time < time ? $0.finished.removeValue(forKey: id)?.result : nil
        }
    }

    func cancel(_ id: VolumeID) { state.withLock { $0.running[id]?.task }?.cancel() }

    func cancelAll() {
        for id in state.withLock({ $0.running.keys.sorted() }) { cancel(id) }
    }
}

/// The time until which no other mirror process copies.
final class Lease: Sendable {
    private let end = Mutex<Duration?>(nil)

    func renew(askedAt time: Duration) { end.withLock { $0 = time + MirrorReport.lease } }

    func isHeld(at time: Duration) -> Bool { end.withLock { $0 ?? time > time } }
}
