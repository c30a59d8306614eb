public import Log
internal import Synchronization

/// What the log said last, for the page.
public final class EventLog: Sendable {
    /// Lines kept.
    static let limit = 50
    /// Characters kept of each.
    static let lineLimit = 500

    private let state = Mutex<[Logger.Event]>([])

    /// Knows of nothing yet.
    public init() {}

    /// Takes a line, unless only those look for it who search for a fault.
    public func add(_ event: Logger.Event) {
        guard event.level >= .info else { return }
        var event = event
        var text = event.text.prefix(EventLog.lineLimit)
        if text.endIndex < event.text.endIndex {
            // A file id that is cut short would not be recognized, and would show part of its cookie.
            text.removeLast(text.suffix(24).reversed().prefix(while: \.isHexDigit).count)
        }
        event.text = String(text)
        state.withLock { events in
            if events.count == EventLog.limit { events.removeFirst() }
            events.append(event)
        }
    }

    /// The section of a page that tells of them, newest first.
    public var section: Page.Section {
        let events = state.withLock { $0 }.reversed()
        let rows = events.map { event -> HTML in
            let mark: HTML = event.level >= .warning ? #" class="loud""# : ""
            return
                "<li\(mark)><time>\(event.time.prefix(19))</time> <span>\(event.text)</span></li>"
        }
        return Page.Section(
            id: "events", title: "Recent events",
            body: rows.isEmpty ? "<p>No recent events.</p>" : "<ol>\(rows)</ol>")
    }
}
