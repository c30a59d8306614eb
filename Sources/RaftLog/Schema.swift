import Model
import Raft
import LMDB
import Platform

/// The record formats of the Raft database, where the number after a field is its size in bytes.
///
/// All numbers are big-endian; every value carries a CRC-32C, because LMDB checks nothing.
///
/// | table  | key          | value |
/// |--------|--------------|-------|
/// | `meta` | name         | crc 4, fields; the CRC covers name and fields |
/// | `log`  | index 8      | crc 4, version 1, type 1, term 8, previous crc 4, payload |
/// | `sm`   | `snapshot`   | crc 4, version 1, index 8, term 8, identity, members, state; page keys if version = 2 |
/// | `sm`   | page key 8   | crc 4, bytes; the CRC covers the key too; see ``PageReference`` |
/// | `addr` | node id 8    | crc 4, address hints; the CRC covers the key too |
///
/// An entry's CRC covers its index and the rest of its value. That includes the previous entry's
/// CRC, so the entries form a chain. The `meta` table holds:
///
/// - `version` (4) and `node_id` (8).
/// - `phase`: bootstrap `Phase` 1, index of the entry that removed this node 8.
/// - `cluster_id` (16) and the recovery number `epoch` (8), both absent until the node has a
///   cluster.
/// - `hard_state`: term 8, vote 8, commit 8.
/// - `first_index`: index 8, then term 8 and crc 4 of the preceding entry.
/// - `advertise`: version 8, date 8, source 1, address.
enum Schema {
    /// Version 2 is the same without pages, so it is read as it is.
    static let version: UInt32 = 3
    /// The version without membership and snapshots; see ``Contents/upgrade()``.
    static let singleMasterVersion: UInt32 = 1
    static let entryVersion: UInt8 = 1
    static let snapshotVersion: UInt8 = 1
    static let pagedSnapshotVersion: UInt8 = 2
    static let entryHeaderBytes = 18
    static let tables = ["meta", "log", "sm", "addr"]
    static let snapshotKey = "snapshot"

    /// The keys of the `meta` table.
    enum Meta: String, CaseIterable {
        case version, nodeID = "node_id", clusterID = "cluster_id"
        case recoveryNumber = "epoch", phase
        case hardState = "hard_state", firstIndex = "first_index", advertise
    }

    /// The log's first index, with the term and checksum of the preceding entry.
    struct Start: Equatable {
        var index: UInt64 = 1
        var previousTerm: UInt64 = 0
        var previousCRC: UInt32 = 0
    }

    /// An entry's position in the checksum chain.
    struct Link: Equatable {
        var index, term: UInt64
        var crc: UInt32
    }

    static func encode(_ entry: Entry, after previousCRC: UInt32) -> (value: [UInt8], crc: UInt32) {
        var covered: [UInt8] = []
        covered.reserveCapacity(8 + entryHeaderBytes - 4 + entry.payload.count)
        covered.append(number: entry.index)
        covered.append(entryVersion)
        covered.append(entry.type)
        covered.append(number: entry.term)
        covered.append(number: previousCRC)
        covered += entry.payload
        let crc = covered.crc
        var value: [UInt8] = []
        value.reserveCapacity(entryHeaderBytes + entry.payload.count)
        value.append(number: crc)
        value += covered[8...]
        return (value, crc)
    }

    /// Decodes an entry and verifies its checksum; the caller checks `previousCRC`.
    static func decode(
        _ value: [UInt8], index: UInt64, path: String
    ) throws(RaftLogError) -> (entry: Entry, crc: UInt32, previousCRC: UInt32) {
        let record = "log entry \(index)"
        guard value.count >= entryHeaderBytes else {
            throw .damaged(
                path: path, record: record, expected: "at least \(entryHeaderBytes) bytes",
                found: "\(value.count)")
        }
        let stored: UInt32 = value.number(at: 0)
        var covered: [UInt8] = []
        covered.append(number: index)
        covered += value[4...]
        try check(stored, covered.crc, path, record)
        guard value[4] == entryVersion else {
            throw .unknownVersion(path: path, record: record, version: UInt32(value[4]))
        }
        let entry = Entry(
            index: index, term: value.number(at: 6), type: value[5],
            payload: Array(value[entryHeaderBytes...]))
        return (entry, stored, value.number(at: 14))
    }

    static func encode(_ name: Meta, _ fields: [UInt8]) -> [UInt8] {
        var value: [UInt8] = []
        value.append(number: (Array(name.rawValue.utf8) + fields).crc)
        return value + fields
    }

    static func decode(
        _ name: Meta, _ value: [UInt8], count: ClosedRange<Int>, path: String
    ) throws(RaftLogError) -> [UInt8] {
        let record = "meta record \(name.rawValue)"
        guard value.count >= 4, count.contains(value.count - 4) else {
            throw .damaged(
                path: path, record: record, expected: "\(4 + count.lowerBound) bytes",
                found: "\(value.count)")
        }
        let fields = Array(value[4...])
        try check(value.number(at: 0), (Array(name.rawValue.utf8) + fields).crc, path, record)
        return fields
    }

    static func encode(_ snapshot: Snapshot, pages: [PageReference]) -> [UInt8] {
        var body = RaftEncoder()
        body.put(pages.isEmpty ? snapshotVersion : pagedSnapshotVersion)
        body.put(snapshot.index)
        body.put(snapshot.term)
        body.put(snapshot.identity)
        body.put(snapshot.membership)
        body.put(snapshot.state)
        if !pages.isEmpty { body.put(UInt32(pages.count)) }
        for page in pages {
            body.put(page.key)
            body.put(page.crc)
        }
        var value: [UInt8] = []
        value.append(number: body.bytes.crc)
        return value + body.bytes
    }

    /// Decodes the snapshot record, which holds references to the pages instead of their bytes.
    static func decodeSnapshot(
        _ value: [UInt8], path: String
    ) throws(RaftLogError) -> (snapshot: Snapshot, pages: [PageReference]) {
        let body = try body(of: value, "snapshot", covered: [], path)
        guard body.first == snapshotVersion || body.first == pagedSnapshotVersion else {
            throw .unknownVersion(
                path: path, record: "snapshot", version: UInt32(body.first ?? 0))
        }
        do throws(RaftCodingError) {
            var input = RaftDecoder(body, of: "the snapshot")
            let hasPages = try input.integer(UInt8.self) == pagedSnapshotVersion
            let snapshot = Snapshot(
                index: try input.integer(), term: try input.integer(),
                identity: try input.identity(), membership: try input.membership(),
                state: try input.block())
            var pages: [PageReference] = []
            for _ in 0..<(hasPages ? try input.integer(UInt32.self) : 0) {
                pages.append(PageReference(key: try input.integer(), crc: try input.integer()))
            }
            try input.end()
            return (snapshot, pages)
        } catch {
            throw .damaged(
                path: path, record: "snapshot", expected: "a snapshot", found: error.description)
        }
    }

    /// Verifies a value's leading checksum and returns the rest.
    ///
    /// The checksum is computed over `covered` followed by the returned bytes.
    static func body(
        of value: [UInt8], _ record: String, covered: [UInt8], _ path: String
    ) throws(RaftLogError) -> [UInt8] {
        guard value.count >= 4 else {
            throw .damaged(
                path: path, record: record, expected: "at least 4 bytes", found: "\(value.count)")
        }
        let body = Array(value[4...])
        try check(
            value.number(at: 0), covered.isEmpty ? body.crc : (covered + body).crc, path, record)
        return body
    }

    private static func check(
        _ stored: UInt32, _ computed: UInt32, _ path: String, _ record: String
    ) throws(RaftLogError) {
        guard stored == computed else {
            throw .damaged(
                path: path, record: record,
                expected: "checksum \(String(stored, radix: 16)) as stored",
                found: "\(String(computed, radix: 16)) computed")
        }
    }
}

extension [UInt8] {
    mutating func append(number: some FixedWidthInteger) {
        unsafe Swift.withUnsafeBytes(of: number.bigEndian) { unsafe append(contentsOf: $0) }
    }

    /// The big-endian number at an offset; the caller checked the length.
    func number<T: FixedWidthInteger>(at offset: Int) -> T {
        T(
            bigEndian: unsafe withUnsafeBytes {
                unsafe $0.loadUnaligned(fromByteOffset: offset, as: T.self)
            })
    }

    var crc: UInt32 { unsafe CRC32C.checksum(span.bytes) }
}
