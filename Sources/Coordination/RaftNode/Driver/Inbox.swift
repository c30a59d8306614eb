import Locks

/// The thread-safe queue of events for ``Driver``, which drains it in passes called turns.
final class Inbox<Event: Sendable>: Sendable {
    /// The result of adding an event.
    enum Outcome {
        /// The event was queued, and the caller must schedule a turn.
        case first
        /// The event was queued, and a turn is already scheduled.
        case queued
        /// The inbox is full or closed.
        case refused
    }

    private struct Contents {
        var events: [Event] = []
        var isScheduled = false
        var isClosed = false
    }

    private let contents = Mutex(Contents())

    /// Adds an event, unless the inbox is closed or already holds `limit` events.
    func put(_ event: Event, limit: Int = .max) -> Outcome {
        contents.withLock { contents in
            guard !contents.isClosed, contents.events.count < limit else { return .refused }
            contents.events.append(event)
            defer { contents.isScheduled = true }
            return contents.isScheduled ? .queued : .first
        }
    }

    /// Closes the inbox and returns the remaining events.
    func close() -> [Event] {
        contents.withLock { contents in
            contents.isClosed = true
            defer { contents.events = [] }
            return contents.events
        }
    }

    /// Removes and returns all events.
    func take() -> [Event] {
        contents.withLock { contents in
            contents.isScheduled = false
            let events = contents.events
            contents.events = []
            return events
        }
    }
}

/// A FIFO queue with amortized constant-time operations.
struct Queue<Element> {
    private var elements: [Element?] = []
    private var head = 0

    var count: Int { elements.count - head }
    var isEmpty: Bool { head == elements.count }
    var first: Element? { isEmpty ? nil : elements[head] }
    var last: Element? { isEmpty ? nil : elements[elements.count - 1] }

    mutating func append(_ element: Element) { elements.append(element) }

    mutating func popFirst() -> Element? {
        guard head < elements.count else { return nil }
        defer {
            elements[head] = nil
            head += 1
            if head == elements.count {
                elements.removeAll(keepingCapacity: head <= 4096)
                head = 0
            } else if head > 1024, head * 2 > elements.count {
                elements.removeFirst(head)
                head = 0
            }
        }
        return elements[head]
    }

    mutating func removeAll() -> [Element] {
        let all = elements[head...].compactMap { $0 }
        elements = []
        head = 0
        return all
    }
}
