package import ClusterClient
import Dispatch
import Model
import Locks

/// A progress line on standard error: amount done, rate and time left.
///
/// The line is drawn only on a terminal, five times a second. `Terminal` and `StandardOutput` erase
/// it before they print. All methods are thread-safe.
package final class ProgressBar: ProgressMeter {
    /// The values shown in the progress line.
    package struct Snapshot {
        package var label: String
        package var unit = ProgressUnit.bytes
        package var done: UInt64 = 0
        /// The total amount, or `nil` while it is unknown.
        package var total: UInt64?
        /// The rate in units per second, or `nil` until there are two samples.
        package var rate: Double?
        package var note = ""
    }

    private struct State {
        var shown: Snapshot
        var samples: [(at: ContinuousClock.Instant, done: UInt64)] = []
        var isFinished = false
    }

    private static let intervalMilliseconds = 200
    /// The number of samples that the rate is averaged over, which covers ten seconds.
    private static let window = 50
    private static let queue = DispatchQueue(label: "weed.progress")

    private let state: Mutex<State>

    /// Starts a bar, which is shown until `finish()` is called or the bar is deallocated.
    package init(_ label: String, total: UInt64? = nil, unit: ProgressUnit = .bytes) {
        state = Mutex(State(shown: Snapshot(label: label, unit: unit, total: total)))
        if Terminal.showsStatus { schedule() }
    }

    deinit { finish() }

    package func advance(_ amount: UInt64 = 1) { state.withLock { $0.shown.done &+= amount } }

    package func addToTotal(_ amount: UInt64) {
        state.withLock { $0.shown.total = ($0.shown.total ?? 0) &+ amount }
    }

    package func update(done: UInt64, total: UInt64?) {
        state.withLock {
            $0.shown.done = done
            $0.shown.total = total
        }
    }

    /// Sets the text at the end of the line.
    package func note(_ text: String) { state.withLock { $0.shown.note = text } }

    /// Erases the line and stops drawing.
    package func finish() {
        state.withLock { state in
            if !state.isFinished { Terminal.showStatus(nil) }
            state.isFinished = true
        }
    }

    private func schedule() {
        let next = DispatchTime.now() + .milliseconds(ProgressBar.intervalMilliseconds)
        ProgressBar.queue.asyncAfter(deadline: next) { [weak self] in
            if let self, self.draw() { self.schedule() }
        }
    }

    /// Draws the line, or returns `false` after `finish()`, which takes the same lock.
    private func draw() -> Bool {
        state.withLock { state in
            guard !state.isFinished else { return false }
            let now = ContinuousClock.now
            let done = state.shown.done
            state.samples.removeAll { $0.done > done }
            state.shown.rate = state.samples.first.map {
                Double(done - $0.done) / max((now - $0.at) / .seconds(1), 0.001)
            }
            state.samples = state.samples.suffix(ProgressBar.window - 1) + [(now, done)]
            Terminal.showStatus(state.shown.line(columns: Terminal.statusColumns))
            return true
        }
    }
}

extension ProgressBar.Snapshot {
    /// Renders the line, truncated to fewer than `columns` characters.
    package func line(columns: Int) -> String {
        var facts: [String] = []
        if let amount { facts.append(amount) }
        if let rate, let speed = speed(rate) { facts.append(speed) }
        if let total, let rate, rate > 0, done < total {
            let seconds = min((Double(total - done) / rate).rounded(.up), 1e9)
            facts.append("\(Quantity.time(Int64(seconds))) left")
        }
        if !note.isEmpty { facts.append(note) }
        var line = label
        if let total {
            let share = total == 0 ? 1 : min(1, Double(done) / Double(total))
            let width = min(30, columns / 6)
            let filled = Int(share * Double(width))
            line += " [\(String(repeating: "=", count: filled))"
            line += "\(String(repeating: " ", count: width - filled))] \(Int(share * 100))%"
        }
        line += "  " + facts.joined(separator: ", ")
        return String(Terminal.line(line).prefix(max(0, columns - 1)))
    }

    private var amount: String? {
        switch unit {
        case .bytes: Quantity.size(done) + (total.map { " of \(Quantity.size($0))" } ?? "")
        case .items(let name): "\(done)\(total.map { " of \($0)" } ?? "") \(name)"
        case .share: nil
        }
    }

    private func speed(_ rate: Double) -> String? {
        let rounded = UInt64(min(rate, 1e18).rounded())
        return switch unit {
        case .bytes: "\(Quantity.size(rounded))/s"
        case .items: rate > 0 && rate < 1 ? "\(Int((rate * 60).rounded()))/min" : "\(rounded)/s"
        case .share: nil
        }
    }
}
