import Raft
import LMDB

extension Contents {
    /// Upgrades a version 1 log, written by a single master, in one durable transaction.
    ///
    /// Version 1 had no membership, bootstrap state or snapshots. Its state machine table held one
    /// record, `state`: applied index (8 bytes), CRC (4) and the state. That record becomes a
    /// snapshot with this node as the only Raft member and an empty address.
    ///
    /// A log with a cluster id but no entries gets a first entry (`Genesis`) for that cluster. An
    /// inconsistent log is refused and left unchanged.
    func upgrade() throws(RaftLogError) {
        try transact { (txn, refuse) throws(LMDBError) in
            let node = try nodeID(txn.reading, &refuse)
            let identity = try identity(txn.reading, &refuse)
            let state = try singleMasterState(txn.reading, &refuse)
            let last = try last(txn.reading, &refuse)
            let own = Membership([Member(id: node, role: .voter, address: "")])
            let hardState = try hardState(txn.reading, &refuse)
            try putNodeState(StoredNodeState(), txn)
            if let identity, let state {
                guard state.index > 0, state.index <= last.index, hardState.commit <= last.index,
                    let term = try term(at: state.index, txn.reading, &refuse)
                else {
                    throw refuse(
                        damage(
                            "state", "one of an entry up to \(last.index)",
                            "of entry \(state.index)"))
                }
                try putNodeState(StoredNodeState(phase: .member, identity: identity), txn)
                try putSnapshot(
                    Snapshot(
                        index: state.index, term: term, identity: identity, membership: own,
                        state: state.bytes), txn, &refuse)
            } else if last.index > 0 || state != nil {
                throw refuse(
                    "the log of an earlier release has \(last.index) entries but "
                        + (state == nil ? "no state" : "no cluster")
                        + ": it cannot be upgraded, start with a new directory")
            } else if let identity {
                try forgetCluster(txn)
                _ = try pledge(
                    Genesis(identity: identity, membership: own), of: node, txn, &refuse)
            }
            try removeSingleMasterState(txn)
            try putVersion(Schema.version, txn)
            // Verify before committing, so that a corrupt log is left unchanged.
            _ = try image(txn.reading, &refuse)
        }
    }

    private static var singleMasterStateKey: [UInt8] { Array("state".utf8) }

    private func singleMasterState(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> (index: LogIndex, bytes: [UInt8])? {
        let key = Self.singleMasterStateKey
        guard let value = unsafe try txn.value(for: key.span.bytes, in: tables.state) else {
            return nil
        }
        guard value.count >= 12 else {
            throw refuse(damage("state", "at least 12 bytes", "\(value.count)"))
        }
        let bytes = Array(value[12...])
        let stored: UInt32 = value.number(at: 8)
        let computed: UInt32 = (Array(value[..<8]) + bytes).crc
        guard stored == computed else {
            throw refuse(
                damage(
                    "state", "checksum \(String(stored, radix: 16)) as stored",
                    "\(String(computed, radix: 16)) computed"))
        }
        return (value.number(at: 0), bytes)
    }

    private func removeSingleMasterState(_ txn: borrowing WriteTransaction) throws(LMDBError) {
        let key = Self.singleMasterStateKey
        unsafe try txn.delete(key.span.bytes, in: tables.state)
    }

    /// Deletes the cluster id, because `pledge` writes a first entry only for a node without one.
    private func forgetCluster(_ txn: borrowing WriteTransaction) throws(LMDBError) {
        let key = Array(Schema.Meta.clusterID.rawValue.utf8)
        unsafe try txn.delete(key.span.bytes, in: tables.meta)
    }
}
