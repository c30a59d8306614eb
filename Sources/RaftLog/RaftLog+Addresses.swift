import Model
import Raft
import LMDB

// Stores this node's advertised address, and address hints: places where masters may be reachable.
extension RaftLog {
    /// The maximum number of nodes with address hints.
    public static let maxHintedNodes = 64
    /// The maximum number of hints per node.
    public static let maxHintsPerNode = 4
    /// The maximum length of an address, in bytes.
    public static let maxAddressBytes = 512

    /// The address that this node last advertised, or `nil` before its first start.
    public var advertise: AdvertiseRecord? {
        get throws(RaftLogError) {
            let contents = contents
            return try contents.inspect { (txn, refuse) throws(LMDBError) in
                try contents.advertise(txn, &refuse)
            }
        }
    }

    /// Records the advertised address; a version below the recorded one is refused.
    public func setAdvertise(_ record: AdvertiseRecord) throws(RaftLogError) {
        try checkAddress(record.address)
        let contents = contents
        try contents.transact { (txn, refuse) throws(LMDBError) in
            let old = try contents.advertise(txn.reading, &refuse)?.version ?? 0
            guard record.version >= old else {
                throw refuse("address version \(record.version) is older than version \(old)")
            }
            try contents.putAdvertise(record, txn)
        }
    }

    /// Returns the address hints, grouped by node and newest first.
    ///
    /// Hints are advisory, so unreadable records are skipped.
    public func hints() throws(RaftLogError) -> [RecordedHint] {
        let contents = contents
        return try contents.inspect { (txn, _) throws(LMDBError) in try contents.hints(txn) }
    }

    /// Adds hints, evicting the oldest beyond ``maxHintsPerNode`` and ``maxHintedNodes``.
    public func remember(_ hints: [RecordedHint]) throws(RaftLogError) {
        for hint in hints { try checkAddress(hint.address) }
        let contents = contents
        try contents.transact { (txn, _) throws(LMDBError) in
            try contents.remember(hints, txn)
        }
    }

    private func checkAddress(_ address: String) throws(RaftLogError) {
        guard address.utf8.count <= Self.maxAddressBytes else {
            throw .tooLarge(
                path: environment.path, what: "an address", size: address.utf8.count,
                limit: Self.maxAddressBytes)
        }
    }
}

extension Contents {
    /// Reads the record of the advertised address, or returns `nil` if none is stored.
    func advertise(
        _ txn: borrowing ReadTransaction, _ refuse: inout ErrorCarrier
    ) throws(LMDBError) -> AdvertiseRecord? {
        // A version (8 bytes), a date (8), a source (1) and the address's length (2) precede the
        // address.
        let length = 19...(19 + RaftLog.maxAddressBytes)
        guard let bytes = try fields(.advertise, count: length, txn, &refuse) else { return nil }
        return try refuse.passing { () throws(RaftLogError) in
            do throws(RaftCodingError) {
                var input = RaftDecoder(bytes, of: "the record")
                let version: UInt64 = try input.integer()
                let date: UInt64 = try input.integer()
                let source = try input.addressSource()
                let address = try input.text()
                try input.end()
                return AdvertiseRecord(
                    address: address, version: version, date: date, source: source)
            } catch {
                throw damage("meta record advertise", "an address", error.description)
            }
        }
    }

    func putAdvertise(
        _ record: AdvertiseRecord, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        var out = RaftEncoder()
        out.put(record.version)
        out.put(record.date)
        out.put(record.source.rawValue)
        out.put(record.address)
        try put(.advertise, out.bytes, txn)
    }

    func hints(_ txn: borrowing ReadTransaction) throws(LMDBError) -> [RecordedHint] {
        var found: [RecordedHint] = []
        try txn.forEach(in: tables.addresses) { (node, value) throws(LMDBError) in
            let bytes = unsafe value.withUnsafeBytes { unsafe [UInt8]($0) }
            if let hints = Schema.decodeHints(bytes, of: node) { found += hints }
            return .next
        }
        return found
    }

    /// Rewrites the table of hints with the newest of the given and the stored hints.
    func remember(
        _ hints: [RecordedHint], _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        let known = try self.hints(txn.reading)
        var kept: [RecordedHint] = []
        for hint in (hints + known).sorted(by: { $0.date > $1.date }) {
            let keptOfNode = kept.count { $0.node == hint.node }
            guard keptOfNode < RaftLog.maxHintsPerNode,
                keptOfNode > 0 || Set(kept.map(\.node)).count < RaftLog.maxHintedNodes,
                !kept.contains(where: { $0.node == hint.node && $0.address == hint.address })
            else { continue }
            kept.append(hint)
        }
        try txn.removeAll(in: tables.addresses)
        for node in Set(kept.map(\.node)).sorted() {
            let value = Schema.encode(kept.filter { $0.node == node }, of: node)
            unsafe try txn.put(value.span.bytes, for: node, in: tables.addresses)
        }
    }
}

extension Schema {
    /// Encodes a node's hints behind a checksum, which also covers the node's id.
    static func encode(_ hints: [RecordedHint], of node: NodeID) -> [UInt8] {
        var body = RaftEncoder()
        body.put(UInt8(hints.count))
        for hint in hints {
            body.put(hint.source.rawValue)
            body.put(hint.date)
            body.put(hint.address)
        }
        var key: [UInt8] = []
        key.append(number: node)
        var value: [UInt8] = []
        value.append(number: (key + body.bytes).crc)
        return value + body.bytes
    }

    /// Decodes a node's hints, or returns `nil` if the record is corrupt.
    static func decodeHints(_ value: [UInt8], of node: NodeID) -> [RecordedHint]? {
        var key: [UInt8] = []
        key.append(number: node)
        guard let body = try? body(of: value, "addr", covered: key, "") else { return nil }
        var input = RaftDecoder(body, of: "hints")
        var hints: [RecordedHint] = []
        do throws(RaftCodingError) {
            let count = try input.integer(UInt8.self)
            for _ in 0..<count {
                let source = try input.addressSource()
                let date: UInt64 = try input.integer()
                hints.append(
                    RecordedHint(
                        node: node, address: try input.text(), date: date, source: source))
            }
            try input.end()
        } catch {
            return nil
        }
        return hints
    }
}

extension RaftDecoder {
    fileprivate mutating func addressSource() throws(RaftCodingError) -> AddressSource {
        let raw = try integer(UInt8.self)
        guard let source = AddressSource(rawValue: raw) else {
            throw invalid("a source", "\(raw)")
        }
        return source
    }
}
