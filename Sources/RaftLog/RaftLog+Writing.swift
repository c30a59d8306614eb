public import Raft
import LMDB

extension RaftLog {
    /// Makes batches durable in one commit, in their order.
    ///
    /// Refused, with nothing written: entries that leave a gap, fall in term or are of another
    /// cluster; truncation of what is committed or in the snapshot; a term or commit that falls; a
    /// second vote in a term; a snapshot older than what is committed; any log before the node has
    /// chosen a cluster. Turns a pledged or joining node into a member when what is committed says
    /// so.
    public func persist(_ batches: [PersistBatch]) throws(RaftLogError) {
        for batch in batches { try checkLimits(batch) }
        let (contents, nodeID) = (contents, nodeID)
        let after = try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.persist(batches, of: nodeID, txn, &refuse)
        }
        adopt(after)
    }

    /// Replaces the snapshot by a later one of this log, then removes entries it covers up to an
    /// index; returns the first index left.
    ///
    /// The snapshot is durable before the first entry goes; each commit removes a bounded number.
    /// Refused: a snapshot beyond the log, older than the stored one, of another term than its
    /// entry, of another cluster.
    @discardableResult
    public func saveSnapshot(
        _ snapshot: Snapshot, compactTo index: LogIndex
    ) throws(RaftLogError) -> LogIndex {
        try save(snapshot)
        while true {
            // Ends: every round but the last removes entries.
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

    /// Writes a bounded number of a snapshot's changed pages ahead of ``save(_:)``.
    ///
    /// Returns the page number to continue from, `nil` at the end. The stored snapshot stays as it is.
    func stagePages(of snapshot: Snapshot, from first: UInt64) throws(RaftLogError) -> UInt64? {
        try checkSize(of: snapshot)
        let contents = contents
        return try contents.transact { (txn, refuse) throws(LMDBError) in
            try contents.stagePages(of: snapshot, from: first, txn, &refuse)
        }
    }

    /// Whether the stored snapshot is a later one.
    func supersedes(_ snapshot: Snapshot) throws(RaftLogError) -> Bool {
        let contents = contents
        return try contents.inspect { (txn, _) throws(LMDBError) in
            try contents.snapshotIndex(txn) > snapshot.index
        }
    }

    /// One bounded round of compaction.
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
