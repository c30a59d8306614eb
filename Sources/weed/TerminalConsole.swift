internal import ClusterClient

/// Shows the notices and progress of long operations on standard error.
struct TerminalConsole: Console {
    func notice(_ text: String) { Terminal.error("weed: \(Terminal.line(text))") }

    func meter(_ label: String, total: UInt64?, unit: ProgressUnit) -> any ProgressMeter {
        ProgressBar(label, total: total, unit: unit)
    }
}

extension Console where Self == TerminalConsole {
    static var terminal: TerminalConsole { TerminalConsole() }
}
