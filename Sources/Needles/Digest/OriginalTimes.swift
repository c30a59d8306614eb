import Model
import Synchronization

/// The original times of the changes that one open volume has copied from other replicas.
///
/// A copy gets a new append time, because tails and backups rely on their order. By that time, it
/// would win the next merge against a change that is in fact later.
package final class OriginalTimes: Sendable {
    /// The number of keys in the whole process beyond which no more are remembered.
    private static let limit = 500_000
    private static let count = Atomic(0)

    private let times = Mutex<[NeedleKey: (copy: UInt64, original: UInt64)]>([:])

    deinit { Self.count.subtract(times.withLock { $0.count }, ordering: .relaxed) }

    /// Remembers that a key's newest record is the copy of one from `original`.
    package func note(_ copy: KeyState, from original: UInt64) {
        guard Self.count.load(ordering: .relaxed) < Self.limit else { return }
        let old = times.withLock { $0.updateValue((copy.appendTime, original), forKey: copy.key) }
        if old == nil { Self.count.add(1, ordering: .relaxed) }
    }

    /// Returns the time by which a merge ranks a key's newest record.
    package func time(of state: KeyState) -> UInt64 {
        guard let known = times.withLock({ $0[state.key] }), known.copy == state.appendTime else {
            return state.appendTime
        }
        return known.original
    }
}
