/// Tracks which changes to the Raft log and ``HardState`` are unsubmitted, in flight, or durable.
struct Persistence: Sendable {
    /// A batch that was submitted to storage and is not acknowledged yet.
    struct Outstanding: Sendable {
        var number: UInt64
        /// The log's last index as of this batch.
        var lastIndex: LogIndex
        var lastTerm: Term
        var hardState: HardState
        /// The first log index that the batch removes, or `nil` if it removes nothing.
        ///
        /// The value is 0 if the batch replaces the whole log with a snapshot.
        var removesFrom: LogIndex?
        var snapshot: Snapshot?
        var since: Milliseconds
    }

    private(set) var outstanding: [Outstanding] = []
    /// The highest index that is on disk and that no pending batch removes.
    private(set) var durableIndex: LogIndex
    private(set) var durableHardState: HardState
    /// The last index submitted to storage.
    private var submittedIndex: LogIndex
    private var handedHardState: HardState
    private var truncateFrom: LogIndex?
    private var snapshot: Snapshot?
    private var lastNumber: UInt64 = 0
    /// When storage last acknowledged a batch.
    private(set) var lastWriteAt: Milliseconds = 0

    init(lastIndex: LogIndex, hardState: HardState) {
        durableIndex = lastIndex
        submittedIndex = lastIndex
        durableHardState = hardState
        handedHardState = hardState
    }

    /// When the oldest outstanding batch was submitted.
    var oldestSince: Milliseconds? { outstanding.first?.since }

    /// When storage began its current write; time in its queue does not count.
    var busySince: Milliseconds? { oldestSince.map { max($0, lastWriteAt) } }

    /// Records that the in-memory log was truncated from `index`.
    mutating func truncated(from index: LogIndex) {
        durableIndex = min(durableIndex, index - 1)
        guard index <= submittedIndex else { return }
        truncateFrom = min(truncateFrom ?? index, index)
        submittedIndex = index - 1
    }

    /// Records that a snapshot replaced the in-memory log.
    mutating func replaced(by snapshot: Snapshot) {
        self.snapshot = snapshot
        truncateFrom = nil
        submittedIndex = snapshot.index
        durableIndex = 0
    }

    /// Returns the next batch to write, if any.
    ///
    /// A new commit index alone does not cause a write; it is included in the next batch. `isProbe`
    /// forces a write of the hard state, to measure the disk's latency.
    mutating func next(
        log: EntryLog, hardState: HardState, isProbe: Bool, now: Milliseconds
    ) -> PersistBatch? {
        var batch = PersistBatch(
            snapshot: snapshot, truncateFrom: truncateFrom,
            entries: Array(log.slice(submittedIndex + 1, through: log.lastIndex)))
        let isVoteNew =
            hardState.term != handedHardState.term || hardState.vote != handedHardState.vote
        guard !batch.isEmpty || isVoteNew || isProbe else { return nil }
        if hardState != handedHardState || isProbe { batch.hardState = hardState }
        lastNumber += 1
        batch.number = lastNumber
        outstanding.append(
            Outstanding(
                number: lastNumber, lastIndex: log.lastIndex, lastTerm: log.lastTerm,
                hardState: hardState, removesFrom: snapshot == nil ? truncateFrom : 0,
                snapshot: snapshot, since: now))
        snapshot = nil
        truncateFrom = nil
        submittedIndex = log.lastIndex
        handedHardState = hardState
        return batch
    }

    /// Marks a batch and all earlier ones as durable, and returns any snapshot that became durable.
    ///
    /// Entries that a later batch truncates do not count as durable, even if the same entries have
    /// been appended again: the truncation will first remove them from the disk.
    mutating func acknowledge(_ number: UInt64, log: EntryLog, now: Milliseconds) -> Snapshot? {
        guard let position = outstanding.lastIndex(where: { $0.number <= number }),
            number <= lastNumber
        else { return nil }
        let batch = outstanding[position]
        let installed = outstanding[...position].last { $0.snapshot != nil }?.snapshot
        outstanding.removeFirst(position + 1)
        lastWriteAt = now
        durableHardState = batch.hardState
        var limit = batch.lastIndex
        for later in outstanding {
            if let first = later.removesFrom { limit = min(limit, first == 0 ? 0 : first - 1) }
        }
        if let first = truncateFrom { limit = min(limit, first - 1) }
        if snapshot != nil { limit = 0 }
        // Another term at that index means that the written entries were replaced since.
        if limit == batch.lastIndex, limit >= log.baseIndex,
            log.term(at: limit) != batch.lastTerm
        {
            return nil
        }
        durableIndex = max(durableIndex, limit)
        // A snapshot that a later one will replace is not installed.
        return limit >= (installed?.index ?? 0) ? installed : nil
    }

    /// Moves the timestamps forward, so that a process pause does not count as disk latency.
    mutating func shift(by gap: Milliseconds, now: Milliseconds) {
        lastWriteAt = min(lastWriteAt + gap, now)
        for position in outstanding.indices {
            outstanding[position].since = min(outstanding[position].since + gap, now)
        }
    }
}
