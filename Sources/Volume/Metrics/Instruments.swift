import HTTPClient
package import Metrics
import Needles
import Platform
import Replication
package import Locks

/// A volume server's metrics for writes, replication, vacuum and scrubs.
///
/// Writes are timed only once metrics are enabled.
package final class Instruments: Sendable {
    /// The latency and in-flight count of one stage of a write.
    package final class Stage: Sendable {
        package let durations = SharedDurations()
        package let inFlight = Atomic(0)

        fileprivate func begin() -> Stopwatch {
            inFlight.add(1, ordering: .relaxed)
            return Stopwatch()
        }

        fileprivate func end(_ start: Stopwatch) {
            inFlight.subtract(1, ordering: .relaxed)
            durations.add(nanoseconds: start.nanoseconds)
        }
    }

    /// The outcomes and latency of one vacuum step: compact or commit.
    package final class VacuumStep: Sendable {
        let outcomes = EventCounter("success", starting: ["true"], ["false"])
        let durations = SharedDurations()

        package func measure(_ work: () throws -> Void) throws {
            let result = durations.measure { Result(catching: work) }
            outcomes.add((try? result.get()) == nil ? "false" : "true")
            try result.get()
        }
    }

    let isEnabled = Atomic(false)
    package let localWrites = Stage()
    package let replicatedWrites = Stage()
    package let replicatedDeletes = Stage()
    package let compactions = VacuumStep()
    package let commits = VacuumStep()
    package let handlers = EventCounter(
        "type", starting: ["errorWriteToLocalDisk"], ["errorWriteToReplicas"], ["proxyReadRequest"])
    let replications = EventCounter(
        "operation", "result", starting: ["write", "success"], ["write", "failure"],
        ["delete", "success"], ["delete", "failure"])
    let replicaFailures = EventCounter(
        "operation", "reason", starting: ["write", "server_error"], ["delete", "server_error"])
    /// A histogram: element `n` counts the writes and deletes that were sent to `n` other replicas.
    let targets = Mutex<[UInt64]>([])
    /// Volumes in which `ScrubVolume` found damage.
    package let scrubFailures = EventCounter("mode", starting: ["FULL"])
    /// When a `ScrubVolume` call last ended, in Unix seconds, by scrub mode.
    private let scrubTimes = Mutex<[String: UInt64]>([:])

    package var lastScrubs: [String: UInt64] { scrubTimes.withLock { $0 } }

    package func noteScrub(mode: String, at time: UInt64) {
        scrubTimes.withLock { $0[mode] = time }
    }

    /// Starts timing a stage, and returns the start time, or `nil` if metrics are disabled.
    func begin(_ stage: Stage) -> Stopwatch? {
        isEnabled.load(ordering: .relaxed) ? stage.begin() : nil
    }

    func endLocalWrite<Value>(
        _ start: Stopwatch?, _ result: Result<Value, NeedleError>
    ) {
        guard let start else { return }
        localWrites.end(start)
        if case .failure(let error) = result, !error.isRefusal {
            handlers.add("errorWriteToLocalDisk")
        }
    }

    func replication(of mutation: Mutation) -> Stage {
        mutation.isPut ? replicatedWrites : replicatedDeletes
    }

    /// Records a finished replication; a change that was rejected locally is not counted.
    func endReplication(
        of mutation: Mutation, _ start: Stopwatch, targets count: Int,
        _ outcome: Mutation.Outcome
    ) {
        replication(of: mutation).end(start)
        let hasFailed =
            switch outcome {
            case .failure(.replicas), .failure(.busy): true
            default: false
            }
        if case .check = mutation.kind { return }
        guard hasFailed || count > 0 else { return }
        replications.add(mutation.isPut ? "write" : "delete", hasFailed ? "failure" : "success")
        if hasFailed, mutation.isPut { handlers.add("errorWriteToReplicas") }
        guard count > 0 else { return }
        targets.withLock { targets in
            while targets.count <= count { targets.append(0) }
            targets[count] += 1
        }
    }

    /// Counts one replica's response to a change, if it is a failure.
    func noteReply(_ result: Result<ClientResponse, ClientError>, isPut: Bool) {
        let status = (try? result.get())?.status ?? 0
        if isPut, status == 0 || status >= 400 { EventCounter.uploadErrors.add(String(status)) }
        let reason: String? =
            switch result {
            case .success: status >= 500 ? "server_error" : nil
            case .failure(.timedOut): "timeout"
            case .failure(.connect): "connection_refused"
            case .failure(.cancelled): "context_cancelled"
            case .failure: "server_error"
            }
        if let reason { replicaFailures.add(isPut ? "write" : "delete", reason) }
    }

    package func write(to text: inout MetricsText) {
        let prefix = "SeaweedFS_volumeServer_"
        text.counter(prefix + "replication_operations_total", "Changes of replicated volumes.") {
            $0.add(replications)
        }
        text.counter(prefix + "replication_failures_total", "Failed requests to other replicas.") {
            $0.add(replicaFailures)
        }
        text.histogram(prefix + "replication_seconds", "Time until all replicas have a change.") {
            $0.add(["operation": "write"], replicatedWrites.durations.value)
            $0.add(["operation": "delete"], replicatedDeletes.durations.value)
        }
        text.histogram(prefix + "replication_targets", "Other replicas that a change went to.") {
            $0.add(counts: targets.withLock { $0 }, upTo: 5)
        }
        text.counter(prefix + "vacuuming_compact_count", "Compactions.") {
            $0.add(compactions.outcomes)
        }
        text.counter(prefix + "vacuuming_commit_count", "Switches to a compacted data file.") {
            $0.add(commits.outcomes)
        }
        text.histogram(prefix + "vacuuming_seconds", "Duration of the steps of a vacuum.") {
            $0.add(["type": "compact"], compactions.durations.value)
            $0.add(["type": "commit"], commits.durations.value)
        }
    }
}

extension Mutation {
    /// Applies the change to the local replica, and times it if it is a put.
    func apply(
        to volume: Volume, isRepeated: Bool = false, measuredBy instruments: Instruments,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        guard isPut, let start = instruments.begin(instruments.localWrites) else {
            return apply(to: volume, isRepeated: isRepeated, completion)
        }
        apply(to: volume, isRepeated: isRepeated) { result in
            instruments.endLocalWrite(start, result)
            completion(result)
        }
    }
}
