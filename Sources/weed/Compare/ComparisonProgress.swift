internal import Synchronization

/// Prints and counts what a comparison finds, with a progress bar.
final class ComparisonProgress: Sendable {
    /// Differences that are kept for a JSON result.
    private static let keptLimit = 1000

    private let found = Mutex((files: 0, differences: 0))
    private let collided = Atomic(0)
    private let kept = Mutex<[String]>([])
    private let bar: ProgressBar
    private let format: OutputFormat

    /// Of so many bytes on all sides; `name` is that of the command.
    ///
    /// Beside JSON, differences go to standard error.
    init(_ name: String = "compare", total: UInt64, format: OutputFormat = .text) {
        bar = ProgressBar(name, total: total)
        self.format = format
    }

    /// Files compared, and how many of them are not the same.
    var counts: (files: Int, differences: Int) { found.withLock { $0 } }

    /// Keys under which the sides have different files, not versions of one: their cookies differ.
    var collisions: Int { collided.load(ordering: .relaxed) }

    /// Counts one of ``collisions``.
    func collide() { collided.add(1, ordering: .relaxed) }

    /// The first differences.
    var firstDifferences: [String] { kept.withLock { $0 } }

    /// Another part is done.
    func advance(_ bytes: UInt64) { bar.advance(bytes) }

    /// Files were compared that are the same.
    func compared(_ files: Int) { found.withLock { $0.files += files } }

    /// A file was compared that is not the same.
    func differs(_ text: String) {
        found.withLock { $0 = ($0.files + 1, $0.differences + 1) }
        kept.withLock { if $0.count < ComparisonProgress.keptLimit { $0.append(text) } }
        format == .text ? Terminal.out(text) : Terminal.error(text)
    }

    /// Something to know beside the files.
    func say(_ text: String) { Terminal.error("weed: \(text)") }

    /// Erases the progress bar.
    func end() { bar.finish() }
}
