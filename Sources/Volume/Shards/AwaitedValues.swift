import Platform
import Locks

/// Results that a worker thread waits for while event loops, tasks or other threads produce them.
final class AwaitedValues<Value: Sendable>: Sendable {
    private let state: Mutex<(values: [Value?], missing: Int)>
    private let completed = Semaphore()

    init(count: Int = 1) {
        state = Mutex((Array(repeating: nil, count: count), count))
        if count == 0 { completed.signal() }
    }

    /// Supplies a value; call it once for each index.
    func set(_ value: Value, at index: Int = 0) {
        let isLast = state.withLock { state in
            state.values[index] = value
            state.missing -= 1
            return state.missing == 0
        }
        if isLast { completed.signal() }
    }

    /// Blocks for at most `limit`, and returns the values, with `nil` for each late one.
    func wait(_ limit: Duration) -> [Value?] {
        _ = completed.wait(limit)
        return state.withLock { $0.values }
    }
}
