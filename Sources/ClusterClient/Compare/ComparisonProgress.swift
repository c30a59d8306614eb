internal import Synchronization

/// Prints and counts what a comparison finds, with a progress bar.
package final class ComparisonProgress: Sendable {
    /// Differences that are kept for a JSON result.
    private static let keptLimit = 1000

    private let found = Mutex((files: 0, differences: 0))
    private let collided = Atomic(0)
    private let kept = Mutex<[String]>([])
    private let bar: any ProgressMeter
    private let console: any Console
    private let onDifference: @Sendable (String) -> Void

    /// Of so many bytes on all sides; `name` is that of the command.
    package init(
        _ name: String, total: UInt64, console: any Console,
        onDifference: @escaping @Sendable (String) -> Void
    ) {
        bar = console.meter(name, total: total)
        (self.console, self.onDifference) = (console, onDifference)
    }

    /// Files compared, and how many of them are not the same.
    package var counts: (files: Int, differences: Int) { found.withLock { $0 } }

    /// Keys under which the sides have different files, not versions of one: their cookies differ.
    package var collisions: Int { collided.load(ordering: .relaxed) }

    /// Counts one of ``collisions``.
    func collide() { collided.add(1, ordering: .relaxed) }

    /// The first differences.
    package var firstDifferences: [String] { kept.withLock { $0 } }

    /// Another part is done.
    package func advance(_ bytes: UInt64) { bar.advance(bytes) }

    /// Files were compared that are the same.
    func compared(_ files: Int) { found.withLock { $0.files += files } }

    /// A file was compared that is not the same.
    package func differs(_ text: String) {
        found.withLock { $0 = ($0.files + 1, $0.differences + 1) }
        kept.withLock { if $0.count < ComparisonProgress.keptLimit { $0.append(text) } }
        onDifference(text)
    }

    /// Something to know beside the files.
    func say(_ text: String) { console.notice(text) }

    /// Erases the progress bar.
    package func end() { bar.finish() }
}
