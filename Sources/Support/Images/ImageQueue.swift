/// Decides which task a free worker gets, so that no caller can keep the workers from the others.
///
/// Groups of callers take turns, and so do the callers within a group. Public callers together leave
/// one worker free, unless there is only one.
struct ImageQueue<Job> {
    typealias ID = UInt64
    /// A request that waits for a task.
    typealias Waiter = (caller: ImageCaller, complete: ImageProcessor.Completion)

    private struct Entry {
        let job: Job
        /// The caller whose limits the task counts against.
        let owner: ImageCaller
        var waiters: [Waiter]
    }

    private let workers: Int
    private let limits: ImageLimits
    private var queued: [ID: Entry] = [:]
    private var running: [ID: (entry: Entry, isPublic: Bool)] = [:]
    /// The number of the start at which each group and client last had its turn.
    private var turns: [Int: UInt64] = [:]
    private var starts: UInt64 = 0

    init(workers: Int, limits: ImageLimits) {
        self.workers = workers
        self.limits = limits
    }

    var queuedCount: Int { queued.count }
    var runningCount: Int { running.count }

    /// Queues a task, unless its caller or that caller's group has too many; ids must ascend.
    mutating func add(_ job: Job, as id: ID, for waiter: Waiter) -> Bool {
        let caller = waiter.caller
        guard queued.values.count(where: { $0.owner.client == caller.client }) < limits.queuedTasks,
            queued.values.count(where: { $0.owner.group == caller.group })
                < limits.queuedTasksOfGroup
        else { return false }
        queued[id] = Entry(job: job, owner: caller, waiters: [waiter])
        return true
    }

    /// Lets a further request wait for a task, unless too many of its group do.
    mutating func join(_ id: ID, as waiter: Waiter) -> Bool {
        let count = (queued[id] ?? running[id]?.entry)?.waiters.count {
            $0.caller.group == waiter.caller.group
        }
        guard let count, count < limits.mergedRequests else { return false }
        queued[id]?.waiters.append(waiter)
        running[id]?.entry.waiters.append(waiter)
        return true
    }

    /// Marks the task whose turn it is as running, and returns it, if a worker is free for it.
    mutating func start() -> (id: ID, job: Job)? {
        guard running.count < workers else { return nil }
        let admitsPublic = running.values.count(where: \.isPublic) < max(1, workers - 1)
        var first: (rank: (UInt64, UInt64, ID), caller: ImageCaller)?
        for (id, entry) in queued {
            for (caller, _) in entry.waiters where admitsPublic || !caller.isPublic {
                let rank = (turns[caller.group] ?? 0, turns[caller.client] ?? 0, id)
                if first.map({ rank < $0.rank }) ?? true { first = (rank, caller) }
            }
        }
        guard let ((_, _, id), caller) = first, let entry = queued.removeValue(forKey: id) else {
            return nil
        }
        running[id] = (entry, caller.isPublic)
        // A turn matters only to those who wait, so forgetting the others bounds the table.
        let waiting = Set(
            queued.values.flatMap(\.waiters).flatMap { [$0.caller.group, $0.caller.client] })
        turns = turns.filter { waiting.contains($0.key) }
        starts += 1
        turns[caller.group] = starts
        turns[caller.client] = starts
        return (id, entry.job)
    }

    /// Removes a task that has run, and returns its waiters.
    mutating func finish(_ id: ID) -> [Waiter] {
        running.removeValue(forKey: id)?.entry.waiters ?? []
    }

    /// Removes a task unless it has started.
    mutating func drop(_ id: ID) -> (job: Job, waiters: [Waiter])? {
        queued.removeValue(forKey: id).map { ($0.job, $0.waiters) }
    }

    /// The queued tasks for which nobody waits any more.
    var abandoned: [ID] {
        queued.filter { $0.value.waiters.allSatisfy { $0.caller.hasLeft() } }.map(\.key)
    }
}
