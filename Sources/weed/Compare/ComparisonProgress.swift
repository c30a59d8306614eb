internal import Synchronization

/// Prints what a comparison finds, and shows on a terminal how far it is.
final class ComparisonProgress: Sendable {
    private struct State {
        var done: UInt64 = 0
        var files = 0
        var differences = 0
        var isShown = false
        var shownAt = ContinuousClock.now
    }

    private let state = Mutex(State())
    private let began = ContinuousClock.now
    private let name: String
    private let total: UInt64
    private let isDrawn: Bool
    private let format: OutputFormat

    /// The pause between two drawings.
    private static let pause = Duration.milliseconds(200)

    /// Of so many bytes on all sides; `name` is that of the command.
    ///
    /// Beside JSON, differences go to standard error.
    init(
        _ name: String = "compare", total: UInt64, format: OutputFormat = .text,
        isDrawn: Bool = Terminal.errorIsTerminal
    ) {
        self.name = name
        self.total = total
        self.format = format
        self.isDrawn = isDrawn
    }

    /// Files compared, and how many of them are not the same.
    var counts: (files: Int, differences: Int) { state.withLock { ($0.files, $0.differences) } }

    /// Another part is done.
    func advance(_ bytes: UInt64) {
        state.withLock { state in
            state.done += bytes
            draw(&state)
        }
    }

    /// Files were compared that are the same.
    func compared(_ files: Int) { state.withLock { $0.files += files } }

    /// A file was compared that is not the same.
    func differs(_ text: String) {
        state.withLock { state in
            state.files += 1
            state.differences += 1
            clear(&state)
            format == .text ? Terminal.out(text) : Terminal.error(text)
        }
    }

    /// Something to know beside the files.
    func say(_ text: String) {
        state.withLock { state in
            clear(&state)
            Terminal.error("weed: \(text)")
        }
    }

    /// Takes the line from the terminal.
    func end() { state.withLock { clear(&$0) } }

    private func clear(_ state: inout State) {
        if state.isShown { Terminal.draw("\r\u{1b}[K") }
        state.isShown = false
    }

    private func draw(_ state: inout State) {
        let now = ContinuousClock.now
        guard isDrawn, now - state.shownAt >= ComparisonProgress.pause else { return }
        state.shownAt = now
        state.isShown = true
        let seconds = (now - began) / .seconds(1)
        Terminal.draw(
            "\r\(name) \(ComparisonProgress.line(state.done, of: total, after: seconds))\u{1b}[K")
    }

    /// How far it is, and how long it will take at this pace.
    static func line(_ done: UInt64, of total: UInt64, after seconds: Double) -> String {
        let share = total == 0 ? 1 : min(1, Double(done) / Double(total))
        let left = share > 0 ? seconds / share - seconds : 0
        let time =
            switch left {
            case ..<90: "\(Int(left)) s"
            case ..<5400: "\(Int(left / 60)) min"
            default: "\(Int(left / 3600)) h"
            }
        return
            "\(ProgressBar.text(share))  \(done >> 20) of \(total >> 20) MB, \(time) left"
    }
}

/// A bar of a progress line.
enum ProgressBar {
    private static let width = 30

    /// The bar for a share from 0 to 1, and the share in percent.
    static func text(_ share: Double) -> String {
        let filled = Int(share * Double(width))
        let bar = String(repeating: "=", count: filled)
        return "[\(bar)\(String(repeating: " ", count: width - filled))] \(Int(share * 100))%"
    }
}
