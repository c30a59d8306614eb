/// The in-memory Raft log, which holds the entries since the last log compaction.
struct EntryLog: Sendable {
    /// The base, which is the last compacted entry; index and term are 0 if nothing was compacted.
    private(set) var baseIndex: LogIndex
    private(set) var baseTerm: Term
    /// `entries[i].index == baseIndex + 1 + i`.
    private var entries: [Entry] = []
    /// The prefix sums of the entries' sizes (`Entry.cost`), with an extra first element for the
    /// base.
    private var totals = [0]

    init(baseIndex: LogIndex = 0, baseTerm: Term = 0) {
        self.baseIndex = baseIndex
        self.baseTerm = baseTerm
    }

    var lastIndex: LogIndex { baseIndex + LogIndex(entries.count) }

    var lastTerm: Term { entries.last?.term ?? baseTerm }

    /// The term at an index; `nil` before the base and after the end.
    func term(at index: LogIndex) -> Term? {
        if index == baseIndex { return baseTerm }
        return self[index]?.term
    }

    subscript(index: LogIndex) -> Entry? {
        guard index > baseIndex, index <= lastIndex else { return nil }
        return entries[Int(index - baseIndex) - 1]
    }

    /// Returns the entries in a closed range, clamped to the log.
    func slice(_ from: LogIndex, through last: LogIndex) -> ArraySlice<Entry> {
        let from = max(from, baseIndex + 1)
        let last = min(last, lastIndex)
        guard from <= last else { return [] }
        return entries[Int(from - baseIndex) - 1..<Int(last - baseIndex)]
    }

    /// Returns the total size in bytes of the entries after `start` through `last`, clamped to the
    /// log.
    func cost(after start: LogIndex, through last: LogIndex) -> Int {
        total(through: max(start, last)) - total(through: start)
    }

    /// Returns the lowest index at which the sizes of the entries after `start` add up to `bytes`
    /// or more.
    ///
    /// Returns the log's last index if all those entries together are smaller.
    func firstIndex(costing bytes: Int, after start: LogIndex) -> LogIndex {
        var low = min(start, lastIndex)
        var high = lastIndex
        while low < high {
            let middle = low + (high - low) / 2
            if cost(after: start, through: middle) < bytes {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    private func total(through index: LogIndex) -> Int {
        totals[Int(min(max(index, baseIndex), lastIndex) - baseIndex)]
    }

    /// Appends an entry, whose index must be `lastIndex + 1`.
    mutating func append(_ entry: Entry) {
        precondition(entry.index == lastIndex + 1, "an entry that leaves a gap in the log")
        assert(entry.term >= lastTerm, "the terms of a log never fall")
        entries.append(entry)
        totals.append(totals[totals.count - 1] + entry.cost)
    }

    /// Removes an entry and all after it.
    mutating func truncate(from index: LogIndex) {
        guard index > baseIndex, index <= lastIndex else { return }
        let count = Int(lastIndex - index) + 1
        entries.removeLast(count)
        totals.removeLast(count)
    }

    /// Discards the entries through `index`, which becomes the base.
    mutating func compact(to index: LogIndex) {
        guard index > baseIndex, let term = term(at: index) else { return }
        entries.removeFirst(Int(index - baseIndex))
        totals.removeFirst(Int(index - baseIndex))
        baseIndex = index
        baseTerm = term
    }

    /// Returns the last index up to `hint` whose term is at most `term`.
    ///
    /// Leader and follower use this to skip whole terms when searching for the point where their
    /// logs diverge. If the search reaches compacted entries, the result is `min(hint, baseIndex)`.
    func lastIndex(upTo hint: LogIndex, withTermUpTo term: Term) -> LogIndex {
        guard hint > baseIndex, baseTerm <= term else { return min(hint, baseIndex) }
        var low = baseIndex
        var high = min(hint, lastIndex)
        while low < high {
            let middle = low + (high - low + 1) / 2
            if entries[Int(middle - baseIndex) - 1].term <= term {
                low = middle
            } else {
                high = middle - 1
            }
        }
        return low
    }

    /// Returns whether another node's log is at least as up-to-date as this one (Raft paper,
    /// 5.4.1).
    ///
    /// `index` and `term` identify the last entry of the other log.
    func isCovered(byLastIndex index: LogIndex, lastTerm term: Term) -> Bool {
        term > lastTerm || (term == lastTerm && index >= lastIndex)
    }
}

extension Entry {
    /// The size counted against limits: the payload plus an estimated overhead.
    var cost: Int { payload.count + 32 }

    /// Returns the entry's type.
    ///
    /// Throws if the type is unknown. That error halts the node.
    func knownType() throws(RaftCodingError) -> EntryType {
        guard let known = EntryType(rawValue: type) else {
            throw .invalid(what: "entry \(index)", field: "type", value: "\(type)")
        }
        return known
    }
}
