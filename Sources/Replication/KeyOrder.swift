internal import Model
internal import Synchronization

/// A needle, whatever its cookie.
struct KeyRef: Hashable, Sendable {
    let volume: VolumeID
    let key: NeedleKey
}

/// Lets the changes of one key run one after the other, in the order in which they came.
final class KeyQueues: Sendable {
    /// Changes that may wait for one key.
    static let limit = 1024

    private let waiting = Mutex<[KeyRef: [@Sendable () -> Void]]>([:])

    /// Calls `start` now or when the earlier ones have left; `false` if too many wait.
    func enter(_ ref: KeyRef, _ start: @escaping @Sendable () -> Void) -> Bool {
        let ahead = waiting.withLock { waiting -> Int in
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

    /// Whether a change of a key has its turn.
    func contains(_ ref: KeyRef) -> Bool { waiting.withLock { $0[ref] != nil } }

    /// Ends a turn.
    ///
    /// The next one starts from the environment, or a run of quick failures would fill the stack.
    func leave(_ ref: KeyRef, _ environment: any ReplicaEnvironment) {
        let next = waiting.withLock { waiting -> (@Sendable () -> Void)? in
            guard var queue = waiting.removeValue(forKey: ref), !queue.isEmpty else { return nil }
            let next = queue.removeFirst()
            waiting[ref] = queue
            return next
        }
        if let next { environment.after(.zero, next) }
    }
}

/// The newest version of each recently changed key, so that a late change never replaces a newer one.
///
/// Correctness needs no clock. What is evicted raises a floor below which every change is refused, and a refused
/// change is sent again with a higher version. The wall clock only makes that rare.
struct VersionTable {
    /// Versions from here on are not believed: they would soon overflow.
    static let versionLimit: UInt64 = 1 << 63

    /// Keys in each of the two generations.
    let limit: Int
    private var recent: [KeyRef: UInt64] = [:]
    private var earlier: [KeyRef: UInt64] = [:]
    private var highestEarlier: UInt64 = 0
    private var floor: UInt64 = 0
    private var highest: UInt64 = 0

    init(limit: Int) { self.limit = limit }

    /// A version above all that this server has seen.
    mutating func next(wallClock: UInt64) -> UInt64 {
        highest = max(min(wallClock, VersionTable.versionLimit / 2), highest + 1)
        return highest
    }

    /// Another member has seen this version.
    mutating func learn(_ version: UInt64) {
        if version < VersionTable.versionLimit { highest = max(highest, version) }
    }

    /// Notes the version of a change that is about to be made; if it comes too late, returns one to exceed.
    mutating func accept(_ version: UInt64, of ref: KeyRef) -> UInt64? {
        guard version < VersionTable.versionLimit, version > recent[ref] ?? earlier[ref] ?? floor
        else { return highest }
        if recent.count >= limit {
            (floor, highestEarlier) = (highestEarlier, highest)
            swap(&earlier, &recent)
            recent.removeAll(keepingCapacity: true)
        }
        recent[ref] = version
        highest = max(highest, version)
        return nil
    }
}
