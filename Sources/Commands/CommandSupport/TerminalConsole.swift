package import ClusterClient

/// Shows the notices and progress of long operations on standard error.
package struct TerminalConsole: Console {
    package func notice(_ text: String) { Terminal.error("weed: \(Terminal.line(text))") }

    package func meter(_ label: String, total: UInt64?, unit: ProgressUnit) -> any ProgressMeter {
        ProgressBar(label, total: total, unit: unit)
    }
}

extension Console where Self == TerminalConsole {
    package static var terminal: TerminalConsole { TerminalConsole() }
}

extension ComparisonProgress {
    /// Prints differences to standard output, or to standard error if the output format is JSON.
    package convenience init(
        _ name: String = "compare", total: UInt64, format: OutputFormat = .text
    ) {
        self.init(name, total: total, console: .terminal) { text in
            format == .text ? Terminal.out(text) : Terminal.error(text)
        }
    }
}
