import Raft
import Glibc
import LMDB
import Platform

/// The location and checksum of a page, one separately stored piece of a Raft snapshot.
///
/// Every page has two slots, 0 and 1. A new version of a page is *staged*: written to the slot that
/// the stored snapshot does not use. A new snapshot can thus be written in many small transactions,
/// and a final transaction switches to all its pages atomically.
struct PageReference: Equatable {
    /// The key in the state machine table, `sm`: twice the page's number, plus the slot.
    var key: UInt64
    var crc: UInt32

    var number: UInt64 { key >> 1 }
}

extension Contents {
    /// The approximate number of bytes written by one call of ``stagePages(of:from:_:_:)``.
    static let stagingBytes = 4 << 20

    /// Reads and verifies pages.
    func pages(
        _ references: [PageReference], _ txn: borrowing ReadTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [UInt64: [UInt8]] {
        var pages: [UInt64: [UInt8]] = [:]
        for reference in references {
            let record = "snapshot page \(reference.number)"
            guard let value = try txn.value(for: reference.key, in: tables.state) else {
                throw refuse(damage(record, "a value", "none"))
            }
            var covered: [UInt8] = []
            covered.append(number: reference.number)
            pages[reference.number] = try refuse.passing { () throws(RaftLogError) in
                try Schema.body(of: value, record, covered: covered, path)
            }
            guard value.number(at: 0) == reference.crc else {
                throw refuse(damage(record, "the page of this snapshot", "one of another"))
            }
        }
        return pages
    }

    /// Stages about ``stagingBytes`` of a new snapshot's changed pages, starting at page `first`.
    ///
    /// Returns the page number to continue from, or `nil` when all pages are staged.
    func stagePages(
        of snapshot: Snapshot, from first: UInt64, _ txn: borrowing WriteTransaction,
        _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> UInt64? {
        let used = try usedKeys(txn.reading, &refuse)
        var written = 0
        for (number, bytes) in snapshot.sortedPages where number >= first {
            guard written < Self.stagingBytes else { return number }
            if try putPage(bytes, number, used: used[number], txn).isWritten {
                if written == 0 { try putVersion(Schema.version, txn) }
                written += 1 + bytes.count
            }
        }
        return nil
    }

    /// Writes the snapshot's pages that are not staged yet, and deletes all pages that it does not
    /// use.
    func putPages(
        of snapshot: Snapshot, _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [PageReference] {
        let stored = try pageKeys(txn.reading)
        guard !stored.isEmpty || !snapshot.pages.isEmpty else { return [] }
        let used = try usedKeys(txn.reading, &refuse)
        var references: [PageReference] = []
        for (number, bytes) in snapshot.sortedPages {
            references.append(try putPage(bytes, number, used: used[number], txn).reference)
        }
        let kept = Set(references.map(\.key))
        for key in stored where !kept.contains(key) { try txn.delete(key, in: tables.state) }
        try putVersion(Schema.version, txn)
        return references
    }

    /// The keys of all pages, those of an unfinished snapshot included.
    func pageKeys(_ txn: borrowing ReadTransaction) throws(LMDBError) -> [UInt64] {
        var keys: [UInt64] = []
        try txn.withCursor(in: tables.state) { cursor throws(LMDBError) in
            var position = try cursor.first()
            while let record = position {
                if let key = try? record.key, key >> 1 < Snapshot.pageNumberLimit {
                    keys.append(key)
                }
                position = try cursor.next()
            }
        }
        return keys
    }

    /// The keys that the stored snapshot uses, by page number.
    private func usedKeys(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> [UInt64: UInt64] {
        var keys: [UInt64: UInt64] = [:]
        for page in try snapshotRecord(txn, &refuse)?.pages ?? [] { keys[page.number] = page.key }
        return keys
    }

    private func putPage(
        _ bytes: [UInt8], _ number: UInt64, used: UInt64?, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) -> (reference: PageReference, isWritten: Bool) {
        var covered: [UInt8] = []
        covered.append(number: number)
        let crc = unsafe CRC32C.checksum(bytes.span.bytes, continuing: covered.crc)
        var value: [UInt8] = []
        value.append(number: crc)
        value += bytes
        if let used, try holds(value, at: used, txn.reading) {
            return (PageReference(key: used, crc: crc), false)
        }
        let free = used.map { $0 ^ 1 } ?? number << 1
        let isStaged = try holds(value, at: free, txn.reading)
        if !isStaged { unsafe try txn.put(value.span.bytes, for: free, in: tables.state) }
        return (PageReference(key: free, crc: crc), !isStaged)
    }

    private func holds(
        _ value: [UInt8], at key: UInt64, _ txn: borrowing ReadTransaction
    ) throws(LMDBError) -> Bool {
        guard let stored = try txn.value(for: key, in: tables.state) else { return false }
        return unsafe stored.count == value.count && memcmp(stored, value, value.count) == 0
    }
}
