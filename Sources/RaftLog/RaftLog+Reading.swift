public import Raft
import Glibc
import LMDB

extension RaftLog {
    /// Index of the first entry still in the log, 1 until it is compacted.
    public var firstIndex: UInt64 {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                try contents.start(txn, &refuse).index
            }
        }
    }

    /// Index and term of the last entry, (0, 0) in a log that never had one.
    public var last: (index: UInt64, term: UInt64) {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                let link = try contents.last(txn, &refuse)
                return (link.index, link.term)
            }
        }
    }

    /// Term, vote and commit as last written.
    public var hardState: HardState {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                try contents.hardState(txn, &refuse)
            }
        }
    }

    /// Reads and verifies the hard state, the snapshot and all entries.
    ///
    /// The returned commit index is at least the snapshot's index, since a snapshot covers only
    /// committed entries.
    public func load() throws(RaftLogError) -> LogImage { try contents.image() }

    /// The snapshot, verified; `nil` if none was ever saved.
    public var snapshot: Snapshot? {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                try contents.snapshot(txn, &refuse)
            }
        }
    }

    /// Returns the term of the entry at `index`, or `nil` if the log does not have that entry.
    ///
    /// Of the compacted entries, only the last one's term is still known.
    public func term(at index: LogIndex) throws(RaftLogError) -> Term? {
        let contents = contents
        return try contents.inspect { (txn, refuse) throws(LMDBError) in
            try contents.term(at: index, txn, &refuse)
        }
    }

    /// Returns the log's disk usage.
    public func sizes() throws(RaftLogError) -> LogSizes {
        do throws(LMDBError) {
            let whole = try environment.statistics()
            // Call `stat` on the path, because opening and closing the file would drop LMDB's
            // locks.
            var status = stat()
            let isFound = unsafe stat(environment.path, &status) == 0
            return LogSizes(
                fileBytes: isFound ? UInt64(status.st_size) : 0, usedBytes: UInt64(whole.usedBytes),
                mapBytes: UInt64(whole.mapSize),
                entries: UInt64(try environment.statistics(of: tables.log).entries))
        } catch {
            throw RaftLogError(error)
        }
    }

    /// Returns up to `maxCount` verified entries from index `from` on, with up to `maxBytes` of
    /// payload.
    ///
    /// The first entry is returned even if it exceeds `maxBytes`. The result is empty if `from` is
    /// beyond the last entry. Throws `.refused` if `from` was compacted.
    public func entries(
        from: UInt64, maxCount: Int = 128, maxBytes: Int = 1 << 20
    ) throws(RaftLogError) -> [Entry] {
        let contents = contents
        return try contents.inspect { (txn, refuse) throws(LMDBError) in
            let start = try contents.start(txn, &refuse)
            guard from >= start.index else {
                throw refuse("entry \(from) was compacted away, the first is \(start.index)")
            }
            let last = try contents.last(txn, &refuse).index
            var entries: [Entry] = []
            var bytes = 0
            var index = from
            while index <= last, entries.count < maxCount {
                guard let (entry, _) = try contents.entry(index, txn, &refuse) else { break }
                bytes += entry.payload.count
                if bytes > maxBytes, !entries.isEmpty { break }
                entries.append(entry)
                index += 1
            }
            return entries
        }
    }
}
