/// A line that stands while it is true.
struct StandingLine: Sendable, Hashable {
    /// What it is about: another text about the same replaces it.
    var subject: String
    var text: String
    var severity: BootstrapLine.Severity = .warning
    /// Milliseconds between two times it is said; `nil` for the usual.
    var interval: Milliseconds?
    var issue: PeerIssue.Kind?
    /// It is neither shown nor said before it has been true for this long.
    var hiddenFor: Milliseconds = 0
    var since: Milliseconds = 0
    var saidAt: Milliseconds?
}

/// Lines that are said again and again until they are no longer true.
struct StandingLines: Sendable {
    private(set) var lines: [StandingLine] = []
    private var shown: [StandingLine] = []

    /// The lines, as `/cluster/status` shows them.
    var texts: [String] { shown.map(\.text) }

    var issues: [PeerIssue] {
        shown.compactMap { line in line.issue.map { PeerIssue(kind: $0, text: line.text) } }
    }

    /// These are true now.
    mutating func update(_ current: [StandingLine], _ now: Milliseconds) {
        lines = current.map { line in
            var line = line
            let known = lines.first { $0.subject == line.subject }
            line.since = known?.since ?? now
            line.saidAt = known?.saidAt
            return line
        }
        shown = lines.filter { $0.hiddenFor == 0 || now >= $0.since + $0.hiddenFor }
    }

    /// Those to be said now.
    mutating func due(_ now: Milliseconds, _ settings: BootstrapSettings) -> [BootstrapLine] {
        var due: [BootstrapLine] = []
        for position in lines.indices {
            let line = lines[position]
            let next =
                line.saidAt.map { $0 + (line.interval ?? settings.lineInterval) }
                ?? line.since + max(settings.lineDelay, line.hiddenFor)
            guard now >= next else { continue }
            lines[position].saidAt = now
            due.append(BootstrapLine(line.text, line.severity, isWaiting: true))
        }
        return due
    }
}
