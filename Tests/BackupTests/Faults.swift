import ClusterClient
import Locks

/// A defect in what a backup relies on, which the sequences have to notice.
enum PlantedBug: String, CaseIterable {
    case pruningIgnoresReaders
    case dataIsNotSynced
    case unavailableVolumesAreLeftOut
    case metadataIsNotCompared
    case restoreSendsTheBackupsTTL
    case deletesAreNotListed
}

/// Counts the steps of one command, and stops it at one of them as a kill would.
///
/// A stopped command cannot clean up: from then on every change of the disk and every request fails.
final class Steps: Sendable {
    struct Stopped: Error {}

    private struct State {
        var taken = 0
        var stop: (@Sendable () -> Void)?
    }

    private let limit: Int
    private let state = Mutex(State())

    init(limit: Int = .max) { self.limit = limit }

    var taken: Int { state.withLock { $0.taken } }
    var hasStopped: Bool { taken > limit }

    /// Counts a step; `false` if the command must not take it.
    func take() -> Bool {
        let (taken, stop) = state.withLock { state in
            state.taken += 1
            return (state.taken, state.stop)
        }
        if taken > limit { stop?() }
        return taken <= limit
    }

    /// Runs a command, which is cancelled when it stops so that it does not wait between retries.
    func run<Value: Sendable>(
        _ command: @escaping @Sendable () async throws -> Value
    ) async -> Result<Value, any Error> {
        let task = Task { try await command() }
        state.withLock { $0.stop = { task.cancel() } }
        let result = await task.result
        return hasStopped ? .failure(Stopped()) : result
    }
}

/// Collects what a command says.
final class RecordingConsole: Console, ProgressMeter {
    private let lines = Mutex<[String]>([])
    private let failures = Mutex<[String]>([])

    var text: String { lines.withLock { $0.joined(separator: "\n") } }
    var errors: [String] { failures.withLock { $0 } }

    @Sendable func report(_ volume: UInt32, _ result: Result<String, ClientFailure>) {
        switch result {
        case .success(let text): notice("volume \(volume): \(text)")
        case .failure(let error):
            notice("volume \(volume): \(error)")
            failures.withLock { $0.append("volume \(volume): \(error)") }
        }
    }

    func notice(_ text: String) { lines.withLock { $0.append(text) } }
    func meter(_ label: String, total: UInt64?, unit: ProgressUnit) -> any ProgressMeter { self }
    func advance(_ amount: UInt64) {}
    func addToTotal(_ amount: UInt64) {}
    func update(done: UInt64, total: UInt64?) {}
    func note(_ text: String) {}
    func finish() {}
}
