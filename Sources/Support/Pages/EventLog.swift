public import Log
import Locks

/// A thread-safe buffer of the most recent log entries, shown on the status page.
public final class EventLog: Sendable {
    /// The maximum number of entries.
    static let limit = 50
    /// The maximum number of characters per entry.
    static let lineLimit = 500

    private let state = Mutex<[Logger.Event]>([])

    /// Creates an empty log.
    public init() {}

    /// Records `event`, unless its level is debug or trace.
    public func add(_ event: Logger.Event) {
        guard event.level >= .info else { return }
        var event = event
        var text = event.text.prefix(EventLog.lineLimit)
        if text.endIndex < event.text.endIndex {
            // Drop trailing hexadecimal digits. `CookieMask` would not recognize a truncated file
            // id, so the page would reveal part of the id's secret cookie.
            text.removeLast(text.suffix(24).reversed().prefix(while: \.isHexDigit).count)
        }
        event.text = String(text)
        state.withLock { events in
            if events.count == EventLog.limit { events.removeFirst() }
            events.append(event)
        }
    }

    /// The page section that lists the entries, newest first.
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
