internal import ClusterClient
internal import Model
internal import Synchronization

/// A progress bar for one job per volume, which also shows the step of the first running job.
final class JobProgress: Sendable {
    private let bar: ProgressBar
    private let steps = Mutex<[VolumeID: String]>([:])

    init(_ label: String, volumes: Int) {
        bar = ProgressBar(label, total: UInt64(volumes), unit: .items("volumes"))
    }

    func update(_ job: ListedJob) { show(job.progress, of: job.volume, idle: job.error ?? "") }

    /// Counts a volume as finished, whatever the result of its job.
    func end(_ id: VolumeID) {
        bar.advance()
        show(nil, of: id, idle: "")
    }

    func finish() { bar.finish() }

    private func show(_ step: String?, of id: VolumeID, idle: String) {
        let first = steps.withLock { steps in
            steps[id] = step
            return steps.min { $0.key < $1.key }
        }
        bar.note(first.map { "volume \($0.key): \($0.value)" } ?? idle)
    }
}
