import Model
import Locks

/// Identifies a needle by volume and key, ignoring its cookie.
struct KeyRef: Hashable, Sendable {
    let volume: VolumeID
    let key: NeedleKey

    /// Hashes one word instead of two, because each change looks up its key several times.
    func hash(into hasher: inout Hasher) { hasher.combine(key ^ UInt64(volume) << 32) }
}

/// Per-key locks that run the changes of each key in FIFO order.
final class KeyQueues: Sendable {
    /// The maximum number of changes that wait for one key.
    static let limit = 1024

    private let waiting = Striped<[KeyRef: [@Sendable () -> Void]]>([:])

    /// Locks a key and calls `start`, now or after the earlier changes; returns `false` if the
    /// queue is full.
    func enter(_ ref: KeyRef, _ start: @escaping @Sendable () -> Void) -> Bool {
        let ahead = waiting.withLock(for: ref.key) { waiting -> Int in
            guard let index = waiting.index(forKey: ref) else {
                waiting[ref] = []
                return 0
            }
            let count = waiting.values[index].count + 1
            if count <= KeyQueues.limit { waiting.values[index].append(start) }
            return count
        }
        if ahead == 0 { start() }
        return ahead <= KeyQueues.limit
    }

    func contains(_ ref: KeyRef) -> Bool { waiting.withLock(for: ref.key) { $0[ref] != nil } }

    /// Unlocks a key.
    ///
    /// The next change starts asynchronously, because a run of immediate failures would overflow
    /// the stack.
    func leave(_ ref: KeyRef, _ environment: any ReplicaEnvironment) {
        let next = waiting.withLock(for: ref.key) { waiting -> (@Sendable () -> Void)? in
            guard var queue = waiting.removeValue(forKey: ref), !queue.isEmpty else { return nil }
            let next = queue.removeFirst()
            waiting[ref] = queue
            return next
        }
        if let next { environment.after(.zero, next) }
    }
}

/// The newest version of each recently changed key, so a late change never replaces a newer one.
///
/// The table is bounded, and no evicted version exceeds `floor`. A change of a key that is not in
/// the table therefore needs a version above `floor`.
///
/// A refused change is retried with a higher version. Versions follow the wall clock only to make
/// retries rare; correctness does not depend on the clock.
struct VersionTable {
    /// Versions at or above this limit are rejected, because they could soon overflow.
    static let versionLimit: UInt64 = 1 << 63

    /// The maximum number of keys in `recent`.
    ///
    /// When `recent` is full, the keys in `earlier` are evicted and `recent` becomes `earlier`.
    let limit: Int
    private var recent: [KeyRef: UInt64] = [:]
    private var earlier: [KeyRef: UInt64] = [:]
    private var highestEarlier: UInt64 = 0
    private var floor: UInt64 = 0
    private var highest: UInt64 = 0

    init(limit: Int) { self.limit = limit }

    /// Returns a version higher than any that this server has seen.
    mutating func next(wallClock: UInt64) -> UInt64 {
        highest = max(min(wallClock, VersionTable.versionLimit / 2), highest + 1)
        return highest
    }

    /// Records a version that another member has reported.
    mutating func learn(_ version: UInt64) {
        if version < VersionTable.versionLimit { highest = max(highest, version) }
    }

    /// Records the version of a change and returns `nil`; if the change is stale, returns the
    /// version that a retry must exceed.
    mutating func accept(_ version: UInt64, of ref: KeyRef) -> UInt64? {
        guard version < VersionTable.versionLimit else { return highest }
        let latest = recent[ref] ?? earlier[ref] ?? floor
        guard version > latest else { return highest }
        if recent.count >= limit {
            floor = highestEarlier
            highestEarlier = highest
            swap(&earlier, &recent)
            recent.removeAll(keepingCapacity: true)
        }
        recent[ref] = version
        highest = max(highest, version)
        return nil
    }
}
