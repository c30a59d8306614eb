import Model
import ReplicaControl

/// Decides when ``ReplicaPrefetch`` looks up each replicated volume.
///
/// There is one queue for each delay, so each queue is in the order in which its volumes are due.
struct LookupSchedule {
    typealias Instant = ContinuousClock.Instant

    /// The maximum number of volumes in one lookup.
    static let batchLimit = 256
    /// The delay before each batch, which lets the other replicas of a new volume register.
    static let pause = Duration.milliseconds(500)
    /// The delay of each queue, which doubles while the master returns too few replicas.
    ///
    /// The last queue refreshes the remaining volumes, because their other replicas may move.
    private static let delays: [Duration] =
        [Duration.zero] + (0...10).map { (step: Int) in pause * (1 << step) } + [.seconds(600)]
    private static let refreshQueue = delays.count - 1
    /// The minimum time between two batches of refreshes, which bounds the work of an idle server.
    private static let refreshPause = Duration.seconds(10)

    private var replicas = ReplicaTable()
    /// The number of consecutive incomplete lookups of each volume that is queued or taken.
    private var failures: [VolumeID: Int] = [:]
    private var queues = [ArraySlice<(id: VolumeID, dueAt: Instant)>](
        repeating: [], count: LookupSchedule.delays.count)
    private var nextRefresh: Instant?

    /// Queues the replicated volumes that are new in `current`.
    mutating func update(_ current: ReplicaTable, now: Instant) {
        for info in current.changes(since: replicas).changed.map(\.info)
        where info.replication.copies > 1 && failures[info.id] == nil {
            failures[info.id] = 0
            queues[0].append((info.id, now))
        }
        replicas = current
    }

    func hasDue(now: Instant) -> Bool { queues.indices.contains { isDue($0, now: now) } }

    /// Removes and returns the next batch; pass each of its volumes to ``finish(_:found:now:)``.
    mutating func takeDue(now: Instant) -> [VolumeID] {
        var due: [VolumeID] = []
        let refreshes = queues[Self.refreshQueue].count
        for number in queues.indices {
            while due.count < Self.batchLimit, isDue(number, now: now) {
                let id = queues[number].removeFirst().id
                if copies(of: id) > 1 { due.append(id) } else { failures[id] = nil }
            }
        }
        if queues[Self.refreshQueue].count < refreshes { nextRefresh = now + Self.refreshPause }
        return due
    }

    /// Queues a volume again after a lookup that returned `found` replicas.
    mutating func finish(_ id: VolumeID, found: Int, now: Instant) {
        let count = found >= copies(of: id) ? 0 : failures[id, default: 0] + 1
        failures[id] = count
        let number = count == 0 ? Self.refreshQueue : min(count, Self.refreshQueue)
        queues[number].append((id, now + Self.delays[number]))
    }

    private func copies(of id: VolumeID) -> Int { replicas[id]?.info.replication.copies ?? 0 }

    private func isDue(_ number: Int, now: Instant) -> Bool {
        if number == Self.refreshQueue, let nextRefresh, now < nextRefresh { return false }
        return queues[number].first.map { $0.dueAt <= now } ?? false
    }
}
