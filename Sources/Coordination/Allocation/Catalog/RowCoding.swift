import Model
import ReplicaControl

/// Encodes catalog rows in the layout described in `docs/internals/format.md`.
struct RowWriter {
    private(set) var bytes: [UInt8] = []

    mutating func put(byte: UInt8) { bytes.append(byte) }

    /// Appends an unsigned LEB128 varint.
    mutating func put(_ number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    mutating func put(_ text: String) {
        put(UInt64(text.utf8.count))
        bytes.append(contentsOf: text.utf8)
    }

    /// Appends a directory id as eight big-endian bytes.
    mutating func put(_ place: DirectoryID) {
        var shift: UInt64 = 64
        while shift > 0 {
            shift -= 8
            bytes.append(UInt8(truncatingIfNeeded: place.bits >> shift))
        }
    }

    /// Appends a volume's row; one byte of flags says whether encodings follow it.
    mutating func put(_ row: VolumeRow) {
        put(UInt64(row.id))
        put(row.revision)
        put(byte: row.stage.rawValue)
        put(byte: row.mode.rawValue)
        let hasEncodings = !row.encodings.isEmpty
        put(byte: (row.isResizing ? 1 : 0) | (row.hasDiverged ? 2 : 0) | (hasEncodings ? 4 : 0))
        put(byte: row.replication.stored)
        put(byte: row.ttl.count)
        put(byte: row.ttl.unit.rawValue)
        put(row.epoch)
        put(row.memberEpoch)
        put(row.collection)
        put(row.diskType)
        let replicas = row.replicas + (row.resumption.map(ResumptionCoding.entries) ?? [])
        put(UInt64(replicas.count))
        for replica in replicas {
            put(replica.directory)
            put(byte: replica.role.rawValue)
        }
        if hasEncodings { put(row.encodings) }
    }

    private mutating func put(_ encodings: VolumeEncodings) {
        var flags: UInt8 = encodings.plainReplication == nil ? 0 : 1
        if encodings.wasConverted { flags |= 2 }
        if encodings.decodedAt != nil { flags |= 4 }
        put(byte: flags)
        put(byte: encodings.domain.rawValue)
        if let replication = encodings.plainReplication { put(byte: replication.stored) }
        if let time = encodings.decodedAt { put(time) }
        // A resumable upload is stored as pending and retired at once, which release 0.5 just retires.
        var entries = encodings.listed
        if let upload = encodings.resumable { entries.append(.init(upload, isReady: false)) }
        put(UInt64(entries.count))
        for entry in entries {
            let description = entry.encoding.bytes
            put(byte: entry.isReady ? 1 : 0)
            put(UInt64(description.count))
            bytes += description
        }
        put(UInt64(encodings.retired.count))
        for id in encodings.retired { put(id) }
    }

    mutating func put(_ row: DirectoryRow) {
        put(row.id)
        put(row.lastSeen)
        if row.name.isEmpty || !row.publicURL.isEmpty || row.grpcPort > 0 {
            // An empty string in place of the name signals that these optional fields follow.
            put("")
            put(row.publicURL)
            put(UInt64(row.grpcPort))
        }
        // Release 0.2 rejects additional fields, but accepts any text as the server's id.
        var server = row.unconvertedVolumes.reduce(into: row.serverID) { $0 += "\0\($1)" }
        if let time = row.replacedAt { server += "\0r\(time)" }
        for text in [row.name, server, row.url, row.path, row.dataCenter, row.rack] {
            put(text)
        }
    }

    /// Appends the name, a bit for each field that is set, and those fields.
    mutating func put(_ rule: CollectionRule) {
        put(rule.name.text)
        let bits = CollectionRule.Field.allCases.prefix(8).reversed().reduce(UInt8(0)) {
            $0 << 1 | (rule[$1] == nil ? 0 : 1)
        }
        var more: UInt8 = rule.tierAfterSeconds == nil ? 0 : 1
        if rule.writableVolumes != nil { more |= 2 }
        put(byte: bits | (more == 0 ? 0 : 128))
        if let replication = rule.replication { put(byte: replication.stored) }
        if let ttl = rule.ttl { bytes += [ttl.count, ttl.unit.rawValue] }
        if let type = rule.diskType { put(type) }
        if let bytes = rule.quotaBytes { put(bytes) }
        if let seconds = rule.moveAfterSeconds { put(seconds) }
        if let type = rule.moveTo { put(type) }
        if rule.encodeAfter != nil { put(rule.encodeAfterSeconds ?? 0) }
        if more != 0 {
            // All eight bits are taken, so the last one is shared. A zero, which no ratio begins
            // with, announces a second byte of bits, in which 128 stands for the ratio.
            bytes += [0, more | (bits & 128)]
        }
        if let seconds = rule.tierAfterSeconds { put(seconds) }
        if let count = rule.writableVolumes { put(UInt64(count)) }
        if let ratio = rule.shards { bytes += [UInt8(ratio.data), UInt8(ratio.parity)] }
    }

    mutating func put(_ record: SiteRecord) {
        put(UInt64(record.words.count))
        for word in record.words { put(word) }
    }

    mutating func put(_ change: CatalogChange) {
        switch change {
        case .put(let row):
            put(byte: 1)
            put(row)
        case .drop(let id, let revision):
            put(byte: 2)
            put(UInt64(id))
            put(revision)
        case .putDirectory(let row):
            put(byte: 3)
            put(row)
        case .dropDirectory(let id):
            put(byte: 4)
            put(id)
        case .replaceRule(let old, let new):
            put(byte: 5)
            put(old)
            put(new)
        case .replaceSite(let old, let new):
            put(byte: 6)
            put(old)
            put(new)
        }
    }
}

/// Decodes the output of ``RowWriter``; malformed input throws and never traps.
struct RowReader {
    private let bytes: [UInt8]
    private(set) var position: Int

    init(_ bytes: [UInt8], at position: Int = 0) {
        self.bytes = bytes
        self.position = position
    }

    var isAtEnd: Bool { position == bytes.count }

    private mutating func byte() throws(MasterCodingError) -> UInt8 {
        guard position < bytes.count else {
            throw .truncated(at: position, wanted: 1, length: bytes.count)
        }
        position += 1
        return bytes[position - 1]
    }

    /// Unwraps a decoded value, or throws if it was invalid.
    private func checked<Value>(_ value: Value?) throws(MasterCodingError) -> Value {
        guard let value else { throw .invalidRow(at: position) }
        return value
    }

    /// Reads an unsigned LEB128 varint.
    private mutating func number() throws(MasterCodingError) -> UInt64 {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while shift < 64 {
            let byte = try byte()
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
            shift += 7
        }
        throw .invalidRow(at: position)
    }

    /// Reads an element count, which cannot exceed the number of remaining bytes.
    private mutating func count() throws(MasterCodingError) -> Int {
        let count = Int(clamping: try number())
        guard count <= bytes.count - position else {
            throw .truncated(at: position, wanted: count, length: bytes.count)
        }
        return count
    }

    private mutating func text() throws(MasterCodingError) -> String {
        let count = try count()
        guard count > 0 else { return "" }
        position += count
        return String(decoding: bytes[position - count..<position], as: UTF8.self)
    }

    /// Reads a directory id.
    private mutating func place() throws(MasterCodingError) -> DirectoryID {
        var bits: UInt64 = 0
        let end = position + 8
        while position < end { bits = try bits << 8 | UInt64(byte()) }
        return DirectoryID(bits: bits)
    }

    private mutating func volumeID() throws(MasterCodingError) -> VolumeID {
        let number = try number()
        return try checked(VolumeID(exactly: number))
    }

    mutating func volume() throws(MasterCodingError) -> VolumeRow {
        let id = try volumeID()
        let revision = try number()
        let stage = try byte()
        let mode = try byte()
        let flags = try byte()
        guard flags < 8 else { throw .invalidRow(at: position) }
        let replication = ReplicaPlacement(stored: try byte())
        let ttl = TimeToLive(stored: try byte(), try byte())
        let epoch = try number()
        let memberEpoch = try number()
        let collection = try text()
        let diskType = try text()
        let count = try count()
        var replicas: [CatalogReplica] = []
        replicas.reserveCapacity(count)
        while replicas.count < count {
            let directory = try place()
            let role = try byte()
            replicas.append(
                CatalogReplica(directory, try checked(CatalogReplica.Role(rawValue: role))))
        }
        let resumption = ResumptionCoding.take(from: &replicas)
        var row = VolumeRow(
            id: id, collection: collection, replication: replication, ttl: ttl, diskType: diskType,
            stage: try checked(VolumeRow.Stage(rawValue: stage)),
            mode: try checked(VolumeMode(rawValue: mode)), epoch: epoch, memberEpoch: memberEpoch,
            isResizing: flags & 1 != 0, hasDiverged: flags & 2 != 0, replicas: replicas)
        row.revision = revision
        row.resumption = resumption
        if flags & 4 != 0 { row.encodings = try encodings() }
        return row
    }

    private mutating func encodings() throws(MasterCodingError) -> VolumeEncodings {
        var encodings = VolumeEncodings()
        let flags = try byte()
        let domain = try byte()
        guard flags < 8 else { throw .invalidRow(at: position) }
        encodings.domain = try checked(FailureDomain(rawValue: domain))
        encodings.wasConverted = flags & 2 != 0
        if flags & 1 != 0 { encodings.plainReplication = ReplicaPlacement(stored: try byte()) }
        if flags & 4 != 0 { encodings.decodedAt = try number() }
        for _ in 0..<(try count()) {
            let state = try byte()
            let length = try count()
            guard state < 2 else { throw .invalidRow(at: position) }
            position += length
            let encoding = try checked(Encoding(bytes: Array(bytes[position - length..<position])))
            encodings.listed.append(VolumeEncodings.Entry(encoding, isReady: state == 1))
        }
        for _ in 0..<(try count()) { encodings.retired.append(try number()) }
        if let last = encodings.listed.last, !last.isReady,
            encodings.retired.contains(last.encoding.id)
        {
            encodings.resumable = encodings.listed.removeLast().encoding
        }
        guard !encodings.isEmpty else { throw .invalidRow(at: position) }
        return encodings
    }

    mutating func directory() throws(MasterCodingError) -> DirectoryRow {
        let id = try place()
        let lastSeen = try number()
        var name = try text()
        var publicURL = ""
        var grpcPort = UInt64(0)
        // An empty name announces the optional fields, which the real name follows.
        if name.isEmpty {
            publicURL = try text()
            grpcPort = try number()
            name = try text()
        }
        // Later fields are appended to the server's id, each after a zero byte.
        let server = try text().split(
            separator: "\0" as Character, omittingEmptySubsequences: false)
        var row = DirectoryRow(name: name, serverID: String(server[0]), url: try text())
        row.unconvertedVolumes = server.dropFirst().compactMap { VolumeID($0) }
        row.replacedAt = server.dropFirst().last { $0.first == "r" }.flatMap {
            UInt64($0.dropFirst())
        }
        row.publicURL = publicURL
        row.grpcPort = try checked(UInt16(exactly: grpcPort))
        row.id = id
        row.lastSeen = lastSeen
        row.path = try text()
        row.dataCenter = try text()
        row.rack = try text()
        return row
    }

    mutating func rule() throws(MasterCodingError) -> CollectionRule {
        var rule = CollectionRule(name: try text())
        let fields = try byte()
        if fields & 1 != 0 { rule.replication = ReplicaPlacement(stored: try byte()) }
        if fields & 2 != 0 { rule.ttl = TimeToLive(stored: try byte(), try byte()) }
        if fields & 4 != 0 { rule.diskType = try text() }
        if fields & 8 != 0 { rule.quotaBytes = try number() }
        if fields & 16 != 0 { rule.moveAfterSeconds = try number() }
        if fields & 32 != 0 { rule.moveTo = try text() }
        if fields & 64 != 0 {
            let seconds = try number()
            rule.encodeAfter = seconds == 0 ? .never : .seconds(seconds)
        }
        var hasRatio = fields & 128 != 0
        // A zero in the place of the ratio announces a second byte of bits.
        if hasRatio, bytes[position...].first == 0 {
            position += 1
            let more = try byte()
            guard (1...3).contains(more & 127) else { throw .invalidRow(at: position) }
            if more & 1 != 0 { rule.tierAfterSeconds = try number() }
            if more & 2 != 0 { rule.writableVolumes = Int(clamping: try number() as UInt64) }
            hasRatio = more & 128 != 0
        }
        if hasRatio {
            let ratio = ShardRatio(data: Int(try byte()), parity: Int(try byte()))
            rule.shards = try checked(ratio)
        }
        return rule
    }

    mutating func site() throws(MasterCodingError) -> SiteRecord {
        var words: [UInt64] = []
        for _ in 0..<(try count()) { words.append(try number()) }
        return try checked(SiteRecord(words: words))
    }

    mutating func change() throws(MasterCodingError) -> CatalogChange {
        switch try byte() {
        case 1: return .put(try volume())
        case 2: return .drop(try volumeID(), revision: try number())
        case 3: return .putDirectory(try directory())
        case 4: return .dropDirectory(try place())
        case 5: return .replaceRule(try rule(), with: try rule())
        case 6: return .replaceSite(try site(), with: try site())
        default: throw .invalidRow(at: position)
        }
    }
}

extension CatalogChange {
    /// The maximum encoded size of the changes in one ``MasterCommand``.
    ///
    /// A Raft log entry can hold 1 MiB, but smaller entries are applied sooner.
    package static let batchBytes = 128 << 10

    /// The oldest format that can hold the change.
    package var format: StateFormat {
        switch self {
        case .put(let row) where CollectionKind(row.collection).holdsNames: .buckets
        case .put(let row) where row.encodings.listed.contains { $0.encoding.kind == .objects }:
            .tiers
        case .put(let row) where row.stage == .converting || !row.encodings.isEmpty: .erasureCoding
        case .replaceRule(let old, let new):
            max(old.format, new.format)
        case .replaceSite: .sites
        default: .catalog
        }
    }

    /// The number of bytes that this change adds to a command.
    package var encodedSize: Int {
        var out = RowWriter()
        out.put(self)
        return out.bytes.count
    }

    /// Splits changes into batches for ``MasterCommand/changeCatalog(_:)``, preserving their order.
    package static func batches(_ changes: [CatalogChange]) -> [[CatalogChange]] {
        var batches: [[CatalogChange]] = []
        var room = 0
        for change in changes {
            let size = change.encodedSize
            if size > room {
                batches.append([])
                room = batchBytes
            }
            batches[batches.count - 1].append(change)
            room -= size
        }
        return batches
    }
}

extension CollectionRule {
    fileprivate var format: StateFormat {
        if writableVolumes != nil { return .buckets }
        return tierAfterSeconds == nil ? .rules : .tiers
    }
}
