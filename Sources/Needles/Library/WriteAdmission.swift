import Locks

/// Admits as many async writes as a volume's queue holds; the others wait in order of arrival.
///
/// A write copies its value only after admission, so waiting writes use little memory.
final class WriteAdmission: Sendable {
    private struct State {
        var count = 0
        var bytes = 0
        var waiting: ArraySlice<(bytes: Int, continuation: CheckedContinuation<Void, Never>)> = []

        /// Reserves capacity for a write if it fits; a write of any size fits an empty queue.
        mutating func admit(_ size: Int) -> Bool {
            let fits =
                count < OperationQueue.maximumCount && bytes + size <= OperationQueue.maximumBytes
            guard fits || count == 0 else { return false }
            count += 1
            bytes += size
            return true
        }
    }

    private let state = Mutex(State())

    /// Waits for queue capacity, which the caller must return with ``leave(_:)``.
    func enter(_ bytes: Int) async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            let isAdmitted = state.withLock { state in
                if state.waiting.isEmpty, state.admit(bytes) { return true }
                state.waiting.append((bytes, continuation))
                return false
            }
            if isAdmitted { continuation.resume() }
        }
    }

    func leave(_ bytes: Int) {
        let admitted = state.withLock { state in
            state.count -= 1
            state.bytes -= bytes
            var admitted: [CheckedContinuation<Void, Never>] = []
            while let next = state.waiting.first, state.admit(next.bytes) {
                admitted.append(next.continuation)
                state.waiting.removeFirst()
            }
            return admitted
        }
        for continuation in admitted { continuation.resume() }
    }
}
