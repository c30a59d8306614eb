import Locks

/// Prints and counts what a comparison finds, with a progress bar.
package final class ComparisonProgress: Sendable {
    /// The maximum number of differences kept for a JSON result.
    private static let keptLimit = 1000

    private let found = Mutex((files: 0, differences: 0))
    private let collided = Atomic(0)
    private let kept = Mutex<[String]>([])
    private let bar: any ProgressMeter
    private let console: any Console
    private let onDifference: @Sendable (String) -> Void

    /// Starts a progress bar for the command `name`; `total` is the size of all sides in bytes.
    package init(
        _ name: String, total: UInt64, console: any Console,
        onDifference: @escaping @Sendable (String) -> Void
    ) {
        bar = console.meter(name, total: total)
        self.console = console
        self.onDifference = onDifference
    }

    /// The number of files compared, and the number that differ.
    package var counts: (files: Int, differences: Int) { found.withLock { $0 } }

    /// The number of keys whose cookies differ, which indicates unrelated files with the same key.
    package var collisions: Int { collided.load(ordering: .relaxed) }

    func recordCollision() { collided.add(1, ordering: .relaxed) }

    /// The descriptions of the first ``keptLimit`` differences.
    package var firstDifferences: [String] { kept.withLock { $0 } }

    package func advance(_ bytes: UInt64) { bar.advance(bytes) }

    /// Counts files that are equal on both sides.
    func recordEqual(_ files: Int) { found.withLock { $0.files += files } }

    /// Counts and reports a file that differs.
    package func recordDifference(_ text: String) {
        found.withLock { $0 = ($0.files + 1, $0.differences + 1) }
        kept.withLock { if $0.count < ComparisonProgress.keptLimit { $0.append(text) } }
        onDifference(text)
    }

    /// Shows a notice that does not count as a difference.
    package func notice(_ text: String) { console.notice(text) }

    /// Erases the progress bar.
    package func end() { bar.finish() }
}
