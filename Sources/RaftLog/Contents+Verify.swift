import Raft
import LMDB

extension Contents {
    /// Returns the schema version, or `nil` if the database is empty.
    func storedVersion() throws(RaftLogError) -> UInt32? {
        try inspect { (txn, refuse) throws(LMDBError) in
            var records = 0
            for table in [tables.meta, tables.log, tables.state] {
                records += try txn.statistics(of: table).entries
            }
            if records == 0 { return nil }
            let version = try version(txn, &refuse)
            guard version <= Schema.version, version >= Schema.singleMasterVersion else {
                throw refuse(.unknownVersion(path: path, record: "the log", version: version))
            }
            return version
        }
    }

    /// Returns the id and the bootstrap state of the node that owns the log.
    func owner() throws(RaftLogError) -> (node: NodeID, nodeState: StoredNodeState) {
        try inspect { (txn, refuse) throws(LMDBError) in
            (try nodeID(txn, &refuse), try nodeState(txn, &refuse))
        }
    }

    /// Reads the whole Raft log, and verifies its checksums, its ordering, and its consistency with
    /// the hard state and the snapshot.
    func image() throws(RaftLogError) -> LogImage {
        try inspect { (txn, refuse) throws(LMDBError) in try image(txn, &refuse) }
    }

    /// Like ``image()``, within the caller's transaction.
    func image(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> LogImage {
        try checkNames(txn, &refuse)
        let nodeState = try nodeState(txn, &refuse)
        let start = try start(txn, &refuse)
        guard start.index > 0 else { throw refuse(damage("first_index", "above 0", "0")) }
        var link = Schema.Link(
            index: start.index - 1, term: start.previousTerm, crc: start.previousCRC)
        let entries = try chain(from: &link, txn, &refuse)
        var image = LogImage(
            hardState: try hardState(txn, &refuse), snapshot: try snapshot(txn, &refuse),
            entries: entries)
        try check(image, start, link, nodeState, &refuse)
        image.hardState.commit = max(image.hardState.commit, image.snapshot?.index ?? 0)
        return image
    }

    /// Throws if there is an unknown table, or the meta or state table has an unknown key.
    ///
    /// Without this check, a table or value whose name is corrupt would just appear to be absent.
    private func checkNames(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        // Opening creates missing tables, so a table with a corrupt name is one too many.
        let count = try txn.statistics(of: environment.main).entries
        guard count == Schema.tables.count else {
            throw refuse(damage("the list of tables", "\(Schema.tables.count) tables", "\(count)"))
        }
        let names = [
            (tables.meta, "meta", Schema.Meta.allCases.map(\.rawValue), 0),
            (tables.state, "sm", [Schema.snapshotKey], try pageKeys(txn).count),
        ]
        for (table, title, known, pages) in names {
            var found = pages
            for name in known {
                let key = Array(name.utf8)
                if unsafe try txn.withValue(for: key.span.bytes, in: table, { $0 != nil }) {
                    found += 1
                }
            }
            let records = try txn.statistics(of: table).entries
            guard found == records else {
                throw refuse(
                    damage("table \(title)", "\(records) records with known names", "\(found)"))
            }
        }
    }

    /// Reads the log's entries, and checks that each follows the one before it in index, checksum
    /// and term.
    ///
    /// `link` describes the entry before the first at the start, and the last entry at the end.
    private func chain(
        from link: inout Schema.Link, _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [Entry] {
        var entries: [Entry] = []
        try txn.withCursor(in: tables.log) { cursor throws(LMDBError) in
            var position = try cursor.first()
            while let record = position {
                let index = try record.key
                guard index == link.index + 1 else {
                    throw refuse(damage("log", "entry \(link.index + 1)", "entry \(index)"))
                }
                let value = record.value
                let (entry, crc, previous) = try refuse.passing { () throws(RaftLogError) in
                    try Schema.decode(value, index: index, path: path)
                }
                guard previous == link.crc else {
                    throw refuse(
                        damage(
                            "log entry \(index)",
                            "to follow an entry with checksum \(String(previous, radix: 16))",
                            String(link.crc, radix: 16)))
                }
                guard entry.term >= link.term else {
                    throw refuse(
                        damage("log entry \(index)", "term \(link.term) or above", "\(entry.term)"))
                }
                guard EntryType(rawValue: entry.type) != nil else {
                    throw refuse(.unknownEntry(path: path, index: index, type: entry.type))
                }
                link = Schema.Link(index: index, term: entry.term, crc: crc)
                entries.append(entry)
                position = try cursor.next()
            }
        }
        return entries
    }

    /// Checks that the hard state, the bootstrap phase, the snapshot and the log entries are
    /// consistent with each other.
    private func check(
        _ image: LogImage, _ start: Schema.Start, _ last: Schema.Link, _ nodeState: StoredNodeState,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        let hardState = image.hardState
        guard hardState.commit <= last.index else {
            throw refuse(
                damage("hard_state", "commit up to \(last.index)", "\(hardState.commit)"))
        }
        guard hardState.term >= last.term else {
            throw refuse(damage("hard_state", "term \(last.term) or above", "\(hardState.term)"))
        }
        if nodeState.phase == .blank, last.index > 0 || image.snapshot != nil {
            throw refuse(damage("meta record phase", "another, there is a log", "blank"))
        }
        if let snapshot = image.snapshot {
            try check(snapshot, image, start, last, nodeState, &refuse)
        } else if start.index != 1 {
            throw refuse(damage("snapshot", "one, the log begins at \(start.index)", "none"))
        }
        for entry in image.entries {
            if let error = Self.rejectionReason(to: entry, in: nodeState) {
                throw refuse(damage("log entry \(entry.index)", "one of this cluster", error))
            }
        }
    }

    /// Checks that the snapshot ends at an entry of the log, with that entry's term, and belongs to
    /// this cluster.
    private func check(
        _ snapshot: Snapshot, _ image: LogImage, _ start: Schema.Start, _ last: Schema.Link,
        _ nodeState: StoredNodeState, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        guard snapshot.index <= last.index, snapshot.index >= start.index - 1 else {
            throw refuse(
                damage(
                    "snapshot", "one of entry \(start.index - 1) to \(last.index)",
                    "of entry \(snapshot.index)"))
        }
        let term =
            snapshot.index < start.index
            ? start.previousTerm : image.entries[Int(snapshot.index - start.index)].term
        guard term == snapshot.term else {
            throw refuse(damage("snapshot", "term \(term)", "\(snapshot.term)"))
        }
        if let error = Self.rejectionReason(to: snapshot.identity, in: nodeState) {
            throw refuse(damage("snapshot", "one of this cluster", error))
        }
    }

    /// Returns why an entry is invalid for this node's cluster, or `nil` if it is valid.
    static func rejectionReason(to entry: Entry, in nodeState: StoredNodeState) -> String? {
        do throws(RaftCodingError) {
            switch EntryType(rawValue: entry.type) {
            case .membership: _ = try Membership(decoding: entry.payload)
            case .genesis:
                let genesis = try Genesis(decoding: entry.payload)
                return rejectionReason(to: genesis.identity, in: nodeState)
            case .command, .noop: break
            case nil: return "an entry of type \(entry.type)"
            }
        } catch {
            return error.description
        }
        return nil
    }

    /// Returns why a snapshot or entry with `identity` does not belong in this node's log, or `nil`
    /// if it does.
    ///
    /// It must have the node's cluster id, and no higher recovery number than the node.
    static func rejectionReason(to identity: ClusterIdentity, in nodeState: StoredNodeState)
        -> String?
    {
        guard let own = nodeState.identity else {
            return "cluster \(identity.cluster), none chosen"
        }
        guard identity.cluster == own.cluster else { return "cluster \(identity.cluster)" }
        guard identity.recoveryNumber <= own.recoveryNumber else {
            return "epoch \(identity.recoveryNumber), this node is of epoch \(own.recoveryNumber)"
        }
        return nil
    }
}
