public import Raft
import LMDB

extension RaftLog {
    /// Writes batches in order, in one durable transaction.
    ///
    /// If this node is still founding or joining its cluster, and the committed entries show that
    /// it has succeeded, the same transaction records that the node is now a Raft member.
    ///
    /// The call throws, and writes nothing, if a batch would:
    ///
    /// - Append entries that leave a gap, decrease the term or belong to another cluster.
    /// - Truncate entries that are committed or covered by the snapshot.
    /// - Decrease the term or the commit index, or cast a second vote in a term.
    /// - Install a snapshot older than the commit index.
    /// - Store entries or a snapshot before the node has chosen a cluster.
    public func persist(_ batches: [PersistBatch]) throws(RaftLogError) {
        for batch in batches { try checkLimits(batch) }
        let contents = contents
        let nodeID = nodeID
        let after = try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.persist(batches, of: nodeID, txn, &refuse)
        }
        adopt(after)
    }

    /// Stores a snapshot, compacts the log up to `index`, and returns the first remaining index.
    ///
    /// The snapshot is durable before any entry is removed, and entries are removed in bounded
    /// transactions. The call throws if `snapshot` matches no entry's index and term, is older than
    /// the stored snapshot, or belongs to another cluster.
    @discardableResult
    public func saveSnapshot(
        _ snapshot: Snapshot, compactTo index: LogIndex
    ) throws(RaftLogError) -> LogIndex {
        try save(snapshot)
        while true {
            // The loop terminates, because every round but the last removes entries.
            let (first, isDone) = try compactOnce(to: index)
            if isDone { return first }
        }
    }

    func save(_ snapshot: Snapshot) throws(RaftLogError) {
        try checkSize(of: snapshot)
        let contents = contents
        try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.save(snapshot, txn, &refuse)
        }
    }

    /// Writes part of a large snapshot in advance, so that ``save(_:)`` is a short transaction.
    ///
    /// Changed pages (pieces of the state) go to spare slots, leaving the stored snapshot intact;
    /// see ``PageReference``. Returns the page number to continue from, or `nil` when all are
    /// written.
    func stagePages(of snapshot: Snapshot, from first: UInt64) throws(RaftLogError) -> UInt64? {
        try checkSize(of: snapshot)
        let contents = contents
        return try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.stagePages(of: snapshot, from: first, txn, &refuse)
        }
    }

    /// Returns whether the stored snapshot is newer than `snapshot`.
    func supersedes(_ snapshot: Snapshot) throws(RaftLogError) -> Bool {
        let contents = contents
        return try contents.inspect { (txn, _) throws(LMDBError) in
            try contents.snapshotIndex(txn) > snapshot.index
        }
    }

    /// Removes a bounded number of entries up to `index`, and returns the first remaining index.
    func compactOnce(
        to index: LogIndex
    ) throws(RaftLogError) -> (first: LogIndex, isDone: Bool) {
        let contents = contents
        return try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.removeFirst(upTo: index, txn, &refuse)
        }
    }

    private func checkLimits(_ batch: PersistBatch) throws(RaftLogError) {
        let path = environment.path
        guard batch.entries.count <= Self.maxBatchEntries else {
            throw .tooLarge(
                path: path, what: "a batch", size: batch.entries.count, limit: Self.maxBatchEntries)
        }
        for entry in batch.entries where entry.payload.count > Self.maxPayloadBytes {
            throw .tooLarge(
                path: path, what: "an entry", size: entry.payload.count,
                limit: Self.maxPayloadBytes)
        }
        if let snapshot = batch.snapshot { try checkSize(of: snapshot) }
    }

    private func checkSize(of snapshot: Snapshot) throws(RaftLogError) {
        guard snapshot.state.count <= Self.maxStateBytes else {
            throw .tooLarge(
                path: environment.path, what: "a state", size: snapshot.state.count,
                limit: Self.maxStateBytes)
        }
        for (number, page) in snapshot.pages
        where number >= Snapshot.pageNumberLimit || page.count > Snapshot.pageByteLimit {
            throw .refused(
                path: environment.path,
                reason: "snapshot page \(number) of \(page.count) bytes is out of range")
        }
    }
}
