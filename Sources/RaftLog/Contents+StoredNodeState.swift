import Raft
import LMDB

// Reads and writes the node's cluster identity and its bootstrap phase.
extension Contents {
    /// Reads the phase and the identity, and checks that they agree.
    func nodeState(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> StoredNodeState {
        // The record has one byte for the phase, and eight for the index of the node's removal.
        let fields = try required(.phase, count: 9...9, txn, &refuse)
        guard let phase = Phase(rawValue: fields[0]) else {
            throw refuse(damage("meta record phase", "1 to 5", "\(fields[0])"))
        }
        let identity = try identity(txn, &refuse)
        guard (identity == nil) == (phase == .blank) else {
            throw refuse(
                damage(
                    "meta record cluster_id", phase == .blank ? "none" : "one",
                    identity == nil ? "none" : "one"))
        }
        return StoredNodeState(
            phase: phase, identity: identity,
            removedAt: phase == .removed ? fields.number(at: 1) : nil)
    }

    /// Reads the cluster's id and recovery number, or returns `nil` if the node belongs to no
    /// cluster.
    func identity(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> ClusterIdentity? {
        guard let cluster = try fields(.clusterID, count: 16...16, txn, &refuse) else { return nil }
        let recoveryNumber = try fields(.recoveryNumber, count: 8...8, txn, &refuse)
        return ClusterIdentity(
            cluster: ClusterID(high: cluster.number(at: 0), low: cluster.number(at: 8)),
            recoveryNumber: recoveryNumber?.number(at: 0) ?? 0)
    }

    func putNodeState(
        _ nodeState: StoredNodeState, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        try put(.phase, StoredNodeState.fields(nodeState.phase, nodeState.removedAt), txn)
        guard let identity = nodeState.identity else { return }
        var cluster: [UInt8] = []
        cluster.append(number: identity.cluster.high)
        cluster.append(number: identity.cluster.low)
        try put(.clusterID, cluster, txn)
        var recoveryNumber: [UInt8] = []
        recoveryNumber.append(number: identity.recoveryNumber)
        try put(.recoveryNumber, recoveryNumber, txn)
    }

    /// Returns the error for a record that does not hold what is expected.
    func damage(_ record: String, _ expected: String, _ found: String) -> RaftLogError {
        .damaged(path: path, record: record, expected: expected, found: found)
    }
}

extension StoredNodeState {
    fileprivate static func fields(_ phase: Phase, _ removedAt: LogIndex?) -> [UInt8] {
        var fields: [UInt8] = [phase.rawValue]
        fields.append(number: removedAt ?? 0)
        return fields
    }
}

// Phase transitions, none of which can be undone.
extension Contents {
    /// Binds the node to a new cluster by writing the cluster's first log entry; see
    /// ``RaftLog/pledge(_:)``.
    func pledge(
        _ genesis: Genesis, of node: NodeID, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> StoredNodeState {
        let nodeState = try nodeState(txn.reading, &refuse)
        if let identity = nodeState.identity {
            guard let first = try entry(1, txn.reading, &refuse), first.entry == genesis.entry
            else {
                throw refuse(
                    "this node is already bootstrapping cluster \(identity.cluster) and cannot also "
                        + "bootstrap \(genesis.identity.cluster)")
            }
            return nodeState
        }
        guard genesis.membership.isVoter(node) else {
            throw refuse(
                "node \(Hexadecimal.text(node)) is not a voter in the cluster to be bootstrapped")
        }
        var link = try last(txn.reading, &refuse)
        try append(genesis.entry, after: &link, txn, &refuse)
        var hardState = try hardState(txn.reading, &refuse)
        hardState.term = max(hardState.term, genesis.entry.term)
        try putHardState(hardState, txn)
        let pledged = StoredNodeState(phase: .pledged, identity: genesis.identity)
        try putNodeState(pledged, txn)
        return pledged
    }

    /// Records that the node is joining an existing cluster; see ``RaftLog/markJoining(_:)``.
    func join(
        _ identity: ClusterIdentity, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> StoredNodeState {
        let nodeState = try nodeState(txn.reading, &refuse)
        if let own = nodeState.identity {
            guard own.cluster == identity.cluster else {
                throw refuse(
                    "this node belongs to cluster \(own.cluster), not to \(identity.cluster)")
            }
            if let index = nodeState.removedAt {
                throw refuse("this node was removed from its cluster at entry \(index)")
            }
            if own.recoveryNumber == identity.recoveryNumber { return nodeState }
            guard nodeState.phase == .joining, own.recoveryNumber < identity.recoveryNumber,
                try last(txn.reading, &refuse).index == 0
            else {
                throw refuse(
                    "this node is in epoch \(own.recoveryNumber) of its cluster, not \(identity.recoveryNumber)"
                )
            }
        }
        let joining = StoredNodeState(phase: .joining, identity: identity)
        try putNodeState(joining, txn)
        return joining
    }

    /// Records that the log entry at `index` removed the node from its cluster; see
    /// ``RaftLog/markRemoved(at:)``.
    func remove(
        at index: LogIndex, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> StoredNodeState {
        var nodeState = try nodeState(txn.reading, &refuse)
        guard nodeState.phase != .blank else {
            throw refuse("a node that belongs to no cluster cannot be removed from one")
        }
        if nodeState.phase == .removed { return nodeState }
        nodeState.phase = .removed
        nodeState.removedAt = index
        try putNodeState(nodeState, txn)
        return nodeState
    }
}
