import Raft
import LMDB

/// The state carried from one batch to the next within a transaction.
private struct Tail {
    var nodeState: StoredNodeState
    var hardState: HardState
    var link: Schema.Link
    /// Whether an installed snapshot names this node as a Raft member.
    var isNamed = false
}

// Writes the batches of changes that `RaftCore` produces.
extension Contents {
    /// Applies batches in order; see ``RaftLog/persist(_:)``.
    func persist(
        _ batches: [PersistBatch], of node: NodeID, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> StoredNodeState {
        let before = try hardState(txn.reading, &refuse)
        var tail = Tail(
            nodeState: try nodeState(txn.reading, &refuse), hardState: before,
            link: try last(txn.reading, &refuse))
        for batch in batches { try apply(batch, to: &tail, of: node, txn, &refuse) }
        // Write the hard state even if it is unchanged, because `RaftCore` tests the disk by
        // rewriting the hard state and timing the write.
        if tail.hardState != before || batches.contains(where: { $0.hardState != nil }) {
            try putHardState(tail.hardState, txn)
        }
        let isMember = try isMember(node, tail, since: before.commit, txn.reading, &refuse)
        if isMember, tail.nodeState.phase == .pledged || tail.nodeState.phase == .joining {
            tail.nodeState.phase = .member
            try putNodeState(tail.nodeState, txn)
        }
        return tail.nodeState
    }

    /// Writes one batch: its snapshot, its truncation, its entries and its hard state, in this
    /// order.
    private func apply(
        _ batch: PersistBatch, to tail: inout Tail, of node: NodeID,
        _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        let hasLog = batch.snapshot != nil || !batch.entries.isEmpty
        guard tail.nodeState.phase != .blank || !hasLog else {
            throw refuse("this node has not joined a cluster yet")
        }
        if let snapshot = batch.snapshot {
            try install(snapshot, tail, txn, &refuse)
            tail.link = try last(txn.reading, &refuse)
            tail.isNamed = tail.isNamed || snapshot.membership[node] != nil
        }
        if let from = batch.truncateFrom {
            try truncate(from: from, commit: tail.hardState.commit, txn, &refuse)
            tail.link = try last(txn.reading, &refuse)
        }
        for entry in batch.entries {
            if let rejectionReason = Self.rejectionReason(to: entry, in: tail.nodeState) {
                throw refuse(
                    "entry \(entry.index) is not from this node's cluster: \(rejectionReason)")
            }
            try append(entry, after: &tail.link, txn, &refuse)
        }
        if let hardState = batch.hardState {
            try check(hardState, after: tail.hardState, last: tail.link.index, &refuse)
            tail.hardState = hardState
        }
        guard tail.link.term <= tail.hardState.term else {
            throw refuse(
                "entry \(tail.link.index) has term \(tail.link.term), above this node's term "
                    + "\(tail.hardState.term)")
        }
    }

    /// Returns whether the committed entries show that this founding or joining node is now a
    /// member.
    private func isMember(
        _ node: NodeID, _ tail: Tail, since commit: LogIndex,
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> Bool {
        if tail.isNamed { return true }
        switch tail.nodeState.phase {
        case .pledged: return tail.hardState.commit > 1
        case .joining: break
        case .blank, .member, .removed: return false
        }
        let first = max(commit + 1, try start(txn, &refuse).index)
        guard tail.hardState.commit >= first else { return false }
        for index in first...tail.hardState.commit {
            guard let entry = try entry(index, txn, &refuse)?.entry else { return false }
            if Self.members(entry)?[node] != nil { return true }
        }
        return false
    }

    /// The members an entry sets; `nil` if it sets none.
    static func members(_ entry: Entry) -> Membership? {
        switch EntryType(rawValue: entry.type) {
        case .membership: try? Membership(decoding: entry.payload)
        case .genesis: (try? Genesis(decoding: entry.payload))?.membership
        case .command, .noop, nil: nil
        }
    }

    /// Writes the entry that follows `link`, and advances `link` to it.
    func append(
        _ entry: Entry, after link: inout Schema.Link, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        guard entry.index == link.index + 1 else {
            throw refuse("entry \(entry.index) does not follow entry \(link.index)")
        }
        guard entry.term >= link.term else {
            throw refuse(
                "entry \(entry.index) has term \(entry.term), below term \(link.term) before it")
        }
        let (value, crc) = Schema.encode(entry, after: link.crc)
        unsafe try txn.put(value.span.bytes, for: entry.index, in: tables.log)
        link = Schema.Link(index: entry.index, term: entry.term, crc: crc)
    }

    /// Removes the entries from `index` on, unless one of them is committed or part of the
    /// snapshot.
    private func truncate(
        from index: LogIndex, commit: LogIndex, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        let snapshot = try snapshotIndex(txn.reading)
        let start = try start(txn.reading, &refuse).index
        guard index > commit, index > snapshot, index >= start else {
            throw refuse(
                "entry \(index) cannot be removed: committed up to \(commit), the snapshot is of "
                    + "entry \(snapshot), compacted below \(start)")
        }
        let last = try last(txn.reading, &refuse).index
        guard index <= last else { return }
        for index in (index...last).reversed() { try txn.delete(index, in: tables.log) }
    }

    /// Throws unless `new` may follow `old`: the term and the commit index never fall, and a term
    /// has one vote.
    private func check(
        _ new: HardState, after old: HardState, last: LogIndex, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        guard new.term >= old.term else {
            throw refuse("term \(new.term) is below term \(old.term)")
        }
        guard new.term > old.term || old.vote == 0 || new.vote == old.vote else {
            throw refuse(
                "term \(new.term) has a vote for node \(Hexadecimal.text(old.vote)), "
                    + "a second one for \(Hexadecimal.text(new.vote)) is not allowed")
        }
        guard new.commit >= old.commit, new.commit <= last else {
            throw refuse(
                "commit \(new.commit) is not between \(old.commit) and the last entry \(last)")
        }
    }
}

// Snapshots.
extension Contents {
    /// Stores a snapshot from the leader, and clears the log unless it contains the snapshot's last
    /// entry.
    private func install(
        _ snapshot: Snapshot, _ tail: Tail, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        try checkIdentity(of: snapshot, tail.nodeState, &refuse)
        let stored = try snapshotIndex(txn.reading)
        guard snapshot.index >= max(tail.hardState.commit, stored, 1) else {
            throw refuse(
                "the snapshot at entry \(snapshot.index) is stale: committed up to "
                    + "\(tail.hardState.commit), the stored snapshot is at entry \(stored)")
        }
        if try term(at: snapshot.index, txn.reading, &refuse) != snapshot.term {
            try txn.removeAll(in: tables.log)
            try putStart(
                Schema.Start(
                    index: snapshot.index + 1, previousTerm: snapshot.term, previousCRC: 0), txn)
        }
        try putSnapshot(snapshot, txn, &refuse)
    }

    /// Stores a snapshot taken from this node's own log; see
    /// ``RaftLog/saveSnapshot(_:compactTo:)``.
    func save(
        _ snapshot: Snapshot, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        try checkIdentity(of: snapshot, try nodeState(txn.reading, &refuse), &refuse)
        let stored = try snapshotIndex(txn.reading)
        let last = try last(txn.reading, &refuse).index
        guard snapshot.index >= max(stored, 1), snapshot.index <= last else {
            throw refuse(
                "a snapshot of entry \(snapshot.index) is not between \(stored) and the last entry "
                    + "\(last)")
        }
        let term = try term(at: snapshot.index, txn.reading, &refuse)
        guard term == snapshot.term else {
            throw refuse(
                "a snapshot of entry \(snapshot.index) has term \(snapshot.term), the entry has "
                    + "term \(term.map(String.init) ?? "none")")
        }
        try putSnapshot(snapshot, txn, &refuse)
    }

    private func checkIdentity(
        of snapshot: Snapshot, _ nodeState: StoredNodeState, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        if let rejectionReason = Self.rejectionReason(to: snapshot.identity, in: nodeState) {
            throw refuse("the snapshot is not from this node's cluster: \(rejectionReason)")
        }
    }

    /// Returns the term of a stored entry or of the last compacted one, otherwise `nil`.
    func term(
        at index: LogIndex, _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> Term? {
        let start = try start(txn, &refuse)
        if index &+ 1 == start.index { return start.previousTerm }
        return try entry(index, txn, &refuse)?.entry.term
    }

    /// The maximum number of entries that log compaction removes in one transaction.
    static let compactionBatch: UInt64 = 8192

    /// Removes up to ``compactionBatch`` of the oldest entries, but none after `index` or the
    /// snapshot.
    ///
    /// Returns the first remaining index, and whether all removable entries are gone.
    func removeFirst(
        upTo index: LogIndex, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> (first: LogIndex, isDone: Bool) {
        let start = try start(txn.reading, &refuse)
        let limit = min(index, try snapshotIndex(txn.reading))
        guard limit >= start.index else { return (start.index, true) }
        let end = min(limit, start.index + Self.compactionBatch - 1)
        guard let (entry, crc) = try entry(end, txn.reading, &refuse) else {
            throw refuse(damage("log", "entry \(end)", "none"))
        }
        for index in start.index...end { try txn.delete(index, in: tables.log) }
        let next = Schema.Start(index: end + 1, previousTerm: entry.term, previousCRC: crc)
        try putStart(next, txn)
        return (next.index, end == limit)
    }
}
