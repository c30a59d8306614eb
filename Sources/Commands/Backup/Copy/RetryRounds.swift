import ClusterClient
import Model

/// Decides when a run tries its unreachable volumes again.
///
/// They wait until all others are saved, so that a dead server delays the run only once. There is
/// always one more round, because a leader that is stopping may report running servers as gone.
struct RetryRounds {
    private let options: BackupOptions
    private let console: any Console
    private var waiting: [VolumeID] = []
    /// When the patience ends; `nil` until every volume has been tried once.
    private var deadline: ContinuousClock.Instant?

    init(_ options: BackupOptions, console: any Console) {
        self.options = options
        self.console = console
    }

    /// Adds a volume to the next round, or returns `false` if the time is up.
    mutating func add(_ id: VolumeID) -> Bool {
        if let deadline, ContinuousClock.now >= deadline { return false }
        waiting.append(id)
        return true
    }

    /// Waits for the next round, and returns its volumes; returns none at once if none is left.
    mutating func next() async throws -> [VolumeID] {
        guard !waiting.isEmpty else { return [] }
        if deadline == nil, let seconds = options.patience?.components.seconds, seconds > 0 {
            console.notice(
                "waiting up to \(seconds) s for the servers of volume \(waiting.listed(8))")
        }
        deadline = deadline ?? ContinuousClock.now + (options.patience ?? .zero)
        try await Task.sleep(for: options.roundPause)
        return exchange(&waiting, with: [])
    }
}
