import Raft
import LMDB

/// Reads and writes the records of the Raft database (see ``Schema``) within LMDB transactions.
struct Contents {
    let environment: Environment
    let tables: RaftLog.Tables
    var path: String { environment.path }

    /// Carries a `RaftLogError` out of a transaction body, which can throw only `LMDBError`.
    struct ErrorCarrier {
        let path: String
        var error: RaftLogError?

        /// Records that a write is invalid, and returns the error that aborts the transaction.
        mutating func callAsFunction(_ reason: String) -> LMDBError {
            self(.refused(path: path, reason: reason))
        }

        mutating func callAsFunction(_ error: RaftLogError) -> LMDBError {
            self.error = error
            return .rejected(path: path, reason: error.description)
        }

        /// Runs `body`, recording and converting any error that it throws.
        mutating func passing<R>(
            _ body: () throws(RaftLogError) -> R
        ) throws(LMDBError) -> R {
            do throws(RaftLogError) { return try body() } catch { throw self(error) }
        }
    }

    /// Runs `body` in one durable write transaction; `body` may be retried.
    func transact<R>(
        _ body: (borrowing WriteTransaction, inout ErrorCarrier) throws(LMDBError) -> R
    ) throws(RaftLogError) -> R {
        var refusals = ErrorCarrier(path: path)
        do throws(LMDBError) {
            return try environment.write { txn throws(LMDBError) in
                refusals.error = nil
                return try body(txn, &refusals)
            }
        } catch {
            throw refusals.error ?? RaftLogError(error)
        }
    }

    /// Runs `body` in a read transaction.
    func inspect<R>(
        _ body: (borrowing ReadTransaction, inout ErrorCarrier) throws(LMDBError) -> R
    ) throws(RaftLogError) -> R {
        var refusals = ErrorCarrier(path: path)
        do throws(LMDBError) {
            return try environment.read { txn throws(LMDBError) in try body(txn, &refusals) }
        } catch {
            throw refusals.error ?? RaftLogError(error)
        }
    }
}

// The records of the `meta` and `sm` (state machine) tables.
extension Contents {
    /// Returns the payload of a meta record, or `nil` if there is none; `count` is its allowed
    /// length in bytes.
    func fields(
        _ name: Schema.Meta, count: ClosedRange<Int>, _ txn: borrowing ReadTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [UInt8]? {
        let key = Array(name.rawValue.utf8)
        guard let value = unsafe try txn.value(for: key.span.bytes, in: tables.meta) else {
            return nil
        }
        return try refuse.passing { () throws(RaftLogError) in
            try Schema.decode(name, value, count: count, path: path)
        }
    }

    /// Returns the payload of a meta record whose absence is damage.
    func required(
        _ name: Schema.Meta, count: ClosedRange<Int>, _ txn: borrowing ReadTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [UInt8] {
        guard let fields = try fields(name, count: count, txn, &refuse) else {
            throw refuse(
                .damaged(
                    path: path, record: "meta record \(name.rawValue)", expected: "a value",
                    found: "none"))
        }
        return fields
    }

    func put(
        _ name: Schema.Meta, _ fields: [UInt8], _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        let key = Array(name.rawValue.utf8)
        let value = Schema.encode(name, fields)
        unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: tables.meta)
    }

    func version(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> UInt32 {
        try required(.version, count: 4...4, txn, &refuse).number(at: 0)
    }

    func nodeID(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> UInt64 {
        try required(.nodeID, count: 8...8, txn, &refuse).number(at: 0)
    }

    func hardState(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> HardState {
        let fields = try required(.hardState, count: 24...24, txn, &refuse)
        return HardState(
            term: fields.number(at: 0), vote: fields.number(at: 8), commit: fields.number(at: 16))
    }

    func putHardState(
        _ state: HardState, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        var fields: [UInt8] = []
        fields.append(number: state.term)
        fields.append(number: state.vote)
        fields.append(number: state.commit)
        try put(.hardState, fields, txn)
    }

    /// Reads where the log begins, with the term and checksum of the compacted entry before that.
    func start(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> Schema.Start {
        let fields = try required(.firstIndex, count: 20...20, txn, &refuse)
        return Schema.Start(
            index: fields.number(at: 0), previousTerm: fields.number(at: 8),
            previousCRC: fields.number(at: 16))
    }

    func putStart(
        _ start: Schema.Start, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        var fields: [UInt8] = []
        fields.append(number: start.index)
        fields.append(number: start.previousTerm)
        fields.append(number: start.previousCRC)
        try put(.firstIndex, fields, txn)
    }

    /// Reads the snapshot with all its pages.
    func snapshot(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> Snapshot? {
        guard var record = try snapshotRecord(txn, &refuse) else { return nil }
        record.snapshot.pages = try pages(record.pages, txn, &refuse)
        return record.snapshot
    }

    /// Reads the snapshot without its pages, and the references to those.
    func snapshotRecord(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> (snapshot: Snapshot, pages: [PageReference])? {
        let key = Array(Schema.snapshotKey.utf8)
        guard let value = unsafe try txn.value(for: key.span.bytes, in: tables.state) else {
            return nil
        }
        return try refuse.passing { () throws(RaftLogError) in
            try Schema.decodeSnapshot(value, path: path)
        }
    }

    /// Returns the snapshot's index, or 0 if there is no snapshot, without verifying the checksum.
    func snapshotIndex(_ txn: borrowing ReadTransaction) throws(LMDBError) -> LogIndex {
        let key = Array(Schema.snapshotKey.utf8)
        return unsafe try txn.withValue(for: key.span.bytes, in: tables.state) { value in
            guard let value, value.byteCount >= 13 else { return 0 }
            return LogIndex(
                bigEndian: unsafe value.unsafeLoadUnaligned(fromByteOffset: 5, as: LogIndex.self))
        }
    }

    func putSnapshot(
        _ snapshot: Snapshot, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) {
        let key = Array(Schema.snapshotKey.utf8)
        let value = Schema.encode(snapshot, pages: try putPages(of: snapshot, txn, &refuse))
        unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: tables.state)
    }

    /// Initializes an empty database, and returns the new random node id.
    func begin() throws(RaftLogError) -> NodeID {
        let node = NodeID.random(in: 1 ... .max)
        try transact { (txn, _) throws(LMDBError) in
            try putVersion(Schema.version, txn)
            var name: [UInt8] = []
            name.append(number: node)
            try put(.nodeID, name, txn)
            try putNodeState(StoredNodeState(), txn)
            try putStart(Schema.Start(), txn)
            try putHardState(HardState(), txn)
        }
        return node
    }

    func putVersion(_ number: UInt32, _ txn: borrowing WriteTransaction) throws(LMDBError) {
        var version: [UInt8] = []
        version.append(number: number)
        try put(.version, version, txn)
    }
}

// The records of the `log` table.
extension Contents {
    /// Returns the verified entry at `index`, or `nil` if there is none.
    func entry(
        _ index: UInt64, _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> (entry: Entry, crc: UInt32)? {
        guard let value = try txn.value(for: index, in: tables.log) else { return nil }
        return try refuse.passing { () throws(RaftLogError) in
            let decoded = try Schema.decode(value, index: index, path: path)
            return (decoded.entry, decoded.crc)
        }
    }

    /// Returns the index, term and checksum of the last entry, even if it was compacted.
    func last(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> Schema.Link {
        if let index = try txn.lastKey(in: tables.log),
            let (entry, crc) = try entry(index, txn, &refuse)
        {
            return Schema.Link(index: index, term: entry.term, crc: crc)
        }
        let start = try start(txn, &refuse)
        return Schema.Link(
            index: start.index - 1, term: start.previousTerm, crc: start.previousCRC)
    }
}
