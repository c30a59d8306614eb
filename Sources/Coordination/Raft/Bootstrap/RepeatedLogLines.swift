/// A status message that is logged repeatedly for as long as its condition lasts.
struct RepeatedLogLine: Sendable, Hashable {
    /// Identifies the condition.
    ///
    /// If only `text` changes, the message keeps its logging schedule.
    var subject: String
    var text: String
    var severity: BootstrapLine.Severity = .warning
    /// The interval between repetitions, or `nil` for the default.
    var interval: Milliseconds?
    var issue: PeerIssue.Kind?
    /// How long the condition must last before the message is shown or logged.
    var hiddenFor: Milliseconds = 0
    var since: Milliseconds = 0
    var loggedAt: Milliseconds?
}

/// The current status messages, and the schedule on which they are logged.
struct RepeatedLogLines: Sendable {
    private(set) var lines: [RepeatedLogLine] = []
    private var shown: [RepeatedLogLine] = []

    /// The lines, as `/cluster/status` shows them.
    var texts: [String] { shown.map(\.text) }

    var issues: [PeerIssue] {
        shown.compactMap { line in line.issue.map { PeerIssue(kind: $0, text: line.text) } }
    }

    /// Replaces the messages, keeping the timers of conditions that persist.
    mutating func update(_ current: [RepeatedLogLine], _ now: Milliseconds) {
        lines = current.map { line in
            var line = line
            let known = lines.first { $0.subject == line.subject }
            line.since = known?.since ?? now
            line.loggedAt = known?.loggedAt
            return line
        }
        shown = lines.filter { $0.hiddenFor == 0 || now >= $0.since + $0.hiddenFor }
    }

    /// Returns the messages to log now, and marks them as logged.
    mutating func due(_ now: Milliseconds, _ settings: BootstrapSettings) -> [BootstrapLine] {
        var due: [BootstrapLine] = []
        for position in lines.indices {
            let line = lines[position]
            let next =
                line.loggedAt.map { $0 + (line.interval ?? settings.lineInterval) }
                ?? line.since + max(settings.lineDelay, line.hiddenFor)
            guard now >= next else { continue }
            lines[position].loggedAt = now
            due.append(BootstrapLine(line.text, line.severity, isWaiting: true))
        }
        return due
    }
}
