public import Log
import Locks
import Model

/// A thread-safe buffer of the most recent log entries, shown on the status page.
public final class EventLog: Sendable {
    /// The maximum number of entries.
    static let limit = 50
    /// The maximum number of characters per entry.
    static let lineLimit = 500
    /// The number of entries that are not folded away.
    private static let shownLimit = 5

    private let state = Mutex<[Logger.Event]>([])

    /// Creates an empty log.
    public init() {}

    /// Records `event`, unless its level is debug or trace.
    public func add(_ event: Logger.Event) {
        guard event.level >= .info else { return }
        let sentence = EventSentence.text(of: event)
        var text = sentence.prefix(EventLog.lineLimit)
        if text.endIndex < sentence.endIndex {
            // Drop trailing hexadecimal digits. `CookieMask` would not recognize a truncated file
            // id, so the page would reveal part of the id's secret cookie.
            text.removeLast(text.suffix(24).reversed().prefix(while: \.isHexDigit).count)
        }
        let event = Logger.Event(time: event.time, level: event.level, text: String(text))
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
        var body: HTML =
            rows.isEmpty
            ? "<p>No recent events.</p>" : "<ol>\(Array(rows.prefix(Self.shownLimit)))</ol>"
        if case let earlier = Array(rows.dropFirst(Self.shownLimit)), !earlier.isEmpty {
            let warnings = events.dropFirst(Self.shownLimit).count { $0.level >= .warning }
            let remark = warnings > 0 ? ", with \(Quantity.count(warnings, "warning"))" : ""
            body += """
                <details><summary>\(Quantity.count(earlier.count, "earlier event"))\(remark)</summary>\
                <ol>\(earlier)</ol></details>
                """
        }
        return Page.Section(id: "events", title: "Recent events", body: body)
    }
}
