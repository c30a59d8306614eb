/// A one-shot or repeating timer, confined to its event loop.
public final class LoopTimer {
    /// The deadline, in nanoseconds on the loop's clock.
    var due: Int64
    /// A sequence number that orders timers with equal deadlines.
    let number: UInt64
    /// The period in nanoseconds, or `nil` for a one-shot timer.
    let interval: Int64?
    private(set) var work: (() -> Void)?

    init(due: Int64, number: UInt64, interval: Int64?, work: @escaping () -> Void) {
        self.due = due
        self.number = number
        self.interval = interval
        self.work = work
    }

    /// Cancels the timer and releases its closure.
    public func cancel() { work = nil }

    func isBefore(_ other: LoopTimer) -> Bool {
        due != other.due ? due < other.due : number < other.number
    }
}

/// A binary min-heap of timers, ordered by deadline.
struct LoopTimerQueue {
    private var heap: [LoopTimer] = []

    /// The earliest deadline.
    var nextDue: Int64? { heap.first?.due }

    mutating func insert(_ timer: LoopTimer) {
        heap.append(timer)
        var index = heap.count - 1
        while index > 0 {
            let parent = (index - 1) / 2
            guard heap[index].isBefore(heap[parent]) else { return }
            heap.swapAt(index, parent)
            index = parent
        }
    }

    /// Removes and returns the earliest timer if it is due by `now`.
    mutating func take(dueBy now: Int64) -> LoopTimer? {
        guard let first = heap.first, first.due <= now else { return nil }
        let last = heap.removeLast()
        if heap.isEmpty { return first }
        heap[0] = last
        var index = 0
        while true {
            var smallest = index
            for child in [2 * index + 1, 2 * index + 2]
            where child < heap.count && heap[child].isBefore(heap[smallest]) {
                smallest = child
            }
            guard smallest != index else { return first }
            heap.swapAt(index, smallest)
            index = smallest
        }
    }

    /// Removes cancelled timers, which would otherwise stay in the heap until their deadlines.
    mutating func dropCancelled() {
        guard heap.contains(where: { $0.work == nil }) else { return }
        let kept = heap.filter { $0.work != nil }
        heap = []
        for timer in kept { insert(timer) }
    }

    var count: Int { heap.count }
}
