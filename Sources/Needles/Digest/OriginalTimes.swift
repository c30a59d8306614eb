import Model
import Locks

/// The original times of the changes that one open volume has copied from other replicas.
///
/// A copied record gets a new append time, because tails and backups rely on ascending times. If a
/// merge ranked the copy by that time, it would win against a change that is in fact later.
package final class OriginalTimes: Sendable {
    /// The most keys that all volumes of the process remember together.
    private static let limit = 500_000
    /// The number of keys that all volumes of the process remember now.
    private static let count = Atomic(0)

    /// The append times of each key's copied record and of its original.
    private let times = Mutex<[NeedleKey: (copy: UInt64, original: UInt64)]>([:])

    deinit { Self.count.subtract(times.withLock { $0.count }, ordering: .relaxed) }

    /// Remembers that a key's newest record is a copy of one that was appended at `original`.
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
