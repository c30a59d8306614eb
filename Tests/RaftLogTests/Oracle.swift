import Raft
import RaftLog

/// What a log must hold, kept in memory by the plainest means: a list and the rules.
struct Oracle {
    let node: NodeID
    var nodeState = StoredNodeState()
    var hardState = HardState()
    var snapshot: Snapshot?
    /// All that was not compacted; ``before`` is what the first one follows.
    var entries: [Entry] = []
    var before: (index: UInt64, term: UInt64) = (0, 0)

    struct Refused: Error {}

    var last: (index: UInt64, term: UInt64) {
        entries.last.map { ($0.index, $0.term) } ?? before
    }

    var image: LogImage {
        var raised = hardState
        raised.commit = max(raised.commit, snapshot?.index ?? 0)
        return LogImage(hardState: raised, snapshot: snapshot, entries: entries)
    }

    func term(at index: UInt64) -> UInt64? {
        index == before.index ? before.term : entries.first { $0.index == index }?.term
    }

    private func require(_ condition: Bool) throws { if !condition { throw Refused() } }

    mutating func persist(_ batches: [PersistBatch]) throws {
        var copy = self
        for batch in batches { try copy.apply(batch) }
        self = copy
    }

    private mutating func apply(_ batch: PersistBatch) throws {
        try require(
            nodeState.phase != .blank || (batch.snapshot == nil && batch.entries.isEmpty))
        if let new = batch.snapshot {
            try require(
                new.identity == nodeState.identity && new.index > 0
                    && new.index >= max(hardState.commit, snapshot?.index ?? 0))
            if term(at: new.index) != new.term {
                entries = []
                before = (new.index, new.term)
            }
            snapshot = new
            if new.membership[node] != nil { join() }
        }
        if let from = batch.truncateFrom {
            try require(
                from > hardState.commit && from > (snapshot?.index ?? 0) && from > before.index)
            entries.removeAll { $0.index >= from }
        }
        for entry in batch.entries {
            try require(entry.index == last.index + 1 && entry.term >= last.term)
            entries.append(entry)
        }
        if let new = batch.hardState {
            try require(new.term >= hardState.term)
            try require(
                new.term > hardState.term || hardState.vote == 0 || new.vote == hardState.vote)
            try require(new.commit >= hardState.commit && new.commit <= last.index)
            hardState = new
        }
        try require(last.term <= hardState.term)
        if nodeState.phase == .pledged, hardState.commit > 1 { join() }
    }

    private mutating func join() {
        if nodeState.phase == .pledged || nodeState.phase == .joining { nodeState.phase = .member }
    }

    mutating func pledge(_ genesis: Genesis) throws {
        if nodeState.identity != nil {
            return try require(entries.first == genesis.entry)
        }
        nodeState = StoredNodeState(phase: .pledged, identity: genesis.identity)
        entries = [genesis.entry]
        hardState.term = max(hardState.term, 1)
    }

    mutating func save(_ new: Snapshot, compactTo index: UInt64) throws {
        try require(
            new.identity == nodeState.identity && new.index > 0
                && new.index >= (snapshot?.index ?? 0) && new.index <= last.index
                && term(at: new.index) == new.term)
        snapshot = new
        let limit = min(index, new.index)
        guard let cut = entries.last(where: { $0.index <= limit }) else { return }
        before = (cut.index, cut.term)
        entries.removeAll { $0.index <= limit }
    }
}
