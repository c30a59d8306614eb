/// The log in memory: the entries after the last compaction, and what precedes them.
struct EntryLog: Sendable {
    /// Index and term of the entry before the first one here; zeros at the log's beginning.
    private(set) var baseIndex: LogIndex
    private(set) var baseTerm: Term
    /// `entries[i].index == baseIndex + 1 + i`.
    private var entries: [Entry] = []
    /// Running totals of the entries' costs: at the base, then after each entry.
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

    /// The entries from one index through another, as far as they are here.
    func slice(_ from: LogIndex, through last: LogIndex) -> ArraySlice<Entry> {
        let from = max(from, baseIndex + 1)
        let last = min(last, lastIndex)
        guard from <= last else { return [] }
        return entries[Int(from - baseIndex) - 1..<Int(last - baseIndex)]
    }

    /// What the entries after one index and through another cost, as far as they are here.
    func cost(after start: LogIndex, through last: LogIndex) -> Int {
        total(through: max(start, last)) - total(through: start)
    }

    /// The first index at which the entries after `start` cost at least so much, else the last one.
    func firstIndex(costing bytes: Int, after start: LogIndex) -> LogIndex {
        var (low, high) = (min(start, lastIndex), lastIndex)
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

    /// Adds an entry; its index must be the next.
    mutating func append(_ entry: Entry) {
        precondition(entry.index == lastIndex + 1, "an entry that leaves a gap in the log")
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

    /// Forgets the entries up to an index, which becomes the base.
    mutating func compact(to index: LogIndex) {
        guard index > baseIndex, let term = term(at: index) else { return }
        entries.removeFirst(Int(index - baseIndex))
        totals.removeFirst(Int(index - baseIndex))
        baseIndex = index
        baseTerm = term
    }

    /// The last index up to `hint` whose term is not above `term`.
    ///
    /// Terms never fall, so both sides of a divergence skip whole terms with it. Before the base
    /// nothing is known: then `hint` itself.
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

    /// Whether a log that ends like that holds all that this one does (paper, 5.4.1).
    func isCovered(byLastIndex index: LogIndex, lastTerm term: Term) -> Bool {
        term > lastTerm || term == lastTerm && index >= lastIndex
    }
}

extension Entry {
    /// What it counts for in limits: its bytes and about what surrounds them.
    var cost: Int { payload.count + 32 }

    /// Its type; one that is unknown stops the node.
    func knownType() throws(RaftCodingError) -> EntryType {
        guard let known = EntryType(rawValue: type) else {
            throw .invalid(what: "entry \(index)", field: "type", value: "\(type)")
        }
        return known
    }
}
