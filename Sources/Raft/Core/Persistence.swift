/// What storage was given, what it has acknowledged, and what it is still to be given.
struct Persistence: Sendable {
    /// A batch that storage has and has not acknowledged.
    struct Outstanding: Sendable {
        var number: UInt64
        /// Where the log ended with this batch.
        var lastIndex: LogIndex
        var lastTerm: Term
        var hardState: HardState
        /// The first index that it removes; 0 when a snapshot replaces all.
        var removesFrom: LogIndex?
        var snapshot: Snapshot?
        var since: Milliseconds
    }

    private(set) var outstanding: [Outstanding] = []
    /// Everything in the log up to here is on disk and no batch under way removes it.
    private(set) var durableIndex: LogIndex
    private(set) var durableHardState: HardState
    /// The last index that storage was given.
    private var handedIndex: LogIndex
    private var handedHardState: HardState
    private var truncateFrom: LogIndex?
    private var snapshot: Snapshot?
    private var lastNumber: UInt64 = 0
    /// When storage last acknowledged a batch.
    private(set) var lastWriteAt: Milliseconds = 0

    init(lastIndex: LogIndex, hardState: HardState) {
        durableIndex = lastIndex
        handedIndex = lastIndex
        durableHardState = hardState
        handedHardState = hardState
    }

    /// When the oldest batch under way was given to storage.
    var oldestSince: Milliseconds? { outstanding.first?.since }

    /// When storage began its current write; time in its queue does not count.
    var busySince: Milliseconds? { oldestSince.map { max($0, lastWriteAt) } }

    /// The log was cut.
    mutating func truncated(from index: LogIndex) {
        durableIndex = min(durableIndex, index - 1)
        guard index <= handedIndex else { return }
        truncateFrom = min(truncateFrom ?? index, index)
        handedIndex = index - 1
    }

    /// A snapshot replaced the log.
    mutating func replaced(by snapshot: Snapshot) {
        self.snapshot = snapshot
        truncateFrom = nil
        handedIndex = snapshot.index
        durableIndex = 0
    }

    /// The next batch, if there is something that must be on disk.
    ///
    /// A commit index alone is not: it goes along with the next batch. With `isProbe` the hard
    /// state is written in any case.
    mutating func next(
        log: EntryLog, hardState: HardState, isProbe: Bool, now: Milliseconds
    ) -> PersistBatch? {
        var batch = PersistBatch(
            snapshot: snapshot, truncateFrom: truncateFrom,
            entries: Array(log.slice(handedIndex + 1, through: log.lastIndex)))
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
        handedIndex = log.lastIndex
        handedHardState = hardState
        return batch
    }

    /// Storage acknowledges a batch and all before it; returns a snapshot that is durable now.
    ///
    /// A batch vouches for its entries only as far as nothing later removes them: the same index,
    /// even with the same term, may be on its way out and back in (the ABA of acknowledgements).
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
        if limit == batch.lastIndex, limit >= log.baseIndex,
            log.term(at: limit) != batch.lastTerm
        {
            return nil
        }
        durableIndex = max(durableIndex, limit)
        return limit >= (installed?.index ?? 0) ? installed : nil
    }

    /// Time in which nobody could acknowledge does not count.
    mutating func shift(by gap: Milliseconds, now: Milliseconds) {
        lastWriteAt = min(lastWriteAt + gap, now)
        for position in outstanding.indices {
            outstanding[position].since = min(outstanding[position].since + gap, now)
        }
    }
}
