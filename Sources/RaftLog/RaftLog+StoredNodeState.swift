public import Raft
import LMDB

// Records the node's `Phase`, its progress from an empty directory to Raft membership.
extension RaftLog {
    /// Pledges the node permanently to a new cluster by writing `genesis` as the first log entry.
    ///
    /// The call is idempotent. It throws if the node has pledged to another genesis, is joining a
    /// cluster, or is not a voter in `genesis`.
    public func pledge(_ genesis: Genesis) throws(RaftLogError) {
        let contents = contents
        let nodeID = nodeID
        try change { (txn, refuse) throws(LMDBError) in
            try contents.pledge(genesis, of: nodeID, txn, &refuse)
        }
    }

    /// The genesis in entry 1, or `nil` if that entry is absent or compacted.
    public var genesis: Genesis? {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                guard let first = try contents.entry(1, txn, &refuse)?.entry,
                    first.type == EntryType.genesis.rawValue
                else { return nil }
                return try refuse.passing { () throws(RaftLogError) in
                    do throws(RaftCodingError) {
                        return try Genesis(decoding: first.payload)
                    } catch {
                        throw contents.damage("log entry 1", "a genesis", error.description)
                    }
                }
            }
        }
    }

    /// Records that the node is joining an existing cluster.
    ///
    /// The call does nothing if the node already has this identity. It throws if the node was
    /// removed or has another cluster id or recovery number, except that a joining node with an
    /// empty log may move to a higher recovery number.
    public func markJoining(_ identity: ClusterIdentity) throws(RaftLogError) {
        let contents = contents
        try change { (txn, refuse) throws(LMDBError) in
            try contents.join(identity, txn, &refuse)
        }
    }

    /// Records that entry `index` removed this node from its cluster, so it never campaigns again.
    ///
    /// Repeated calls keep the first index.
    public func markRemoved(at index: LogIndex) throws(RaftLogError) {
        let contents = contents
        try change { (txn, refuse) throws(LMDBError) in
            try contents.remove(at: index, txn, &refuse)
        }
    }

    /// Commits a phase transition, then updates the `IDENTITY` file if the cluster id has changed.
    private func change(
        _ body: (borrowing WriteTransaction, inout Contents.ErrorCarrier) throws(LMDBError) ->
            StoredNodeState
    ) throws(RaftLogError) {
        let before = clusterID
        let after = try contents.transact(body)
        adopt(after)
        if after.identity?.cluster != before { try storeIdentity() }
    }
}
