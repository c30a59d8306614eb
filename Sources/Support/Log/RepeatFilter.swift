import Locks

/// Counts the repeats of log lines, so that a retry loop cannot flood the log.
final class RepeatFilter: Sendable {
    /// The minimum time between two copies of a line.
    static let interval = Duration.seconds(60)
    /// The maximum number of different lines that are counted; further ones are always written.
    private static let limit = 256

    struct Line: Hashable {
        let level: Logger.Level
        let message: String
        let metadata: Logger.Metadata
    }

    private let lines = Mutex<[Line: (writtenAt: ContinuousClock.Instant, repeats: Int)]>([:])

    /// Returns how often a line was left out since it was last written, or `nil` to leave it out.
    func admit(_ line: Line, now: ContinuousClock.Instant = .now) -> Int? {
        lines.withLock { lines in
            let last = lines[line]
            if let last, now - last.writtenAt < RepeatFilter.interval {
                lines[line]?.repeats += 1
                return nil
            }
            if lines.count >= RepeatFilter.limit {
                lines = lines.filter { now - $0.value.writtenAt < RepeatFilter.interval }
            }
            if lines.count < RepeatFilter.limit { lines[line] = (now, 0) }
            return last?.repeats ?? 0
        }
    }

    /// Forgets all lines, and returns those that have repeats that were not written.
    func reset() -> [(line: Line, repeats: Int)] {
        lines.withLock { exchange(&$0, with: [:]) }
            .filter { $0.value.repeats > 0 }
            .sorted { $0.value.writtenAt < $1.value.writtenAt }
            .map { ($0.key, $0.value.repeats) }
    }
}
