import Model
import ReplicaControl

/// Decodes the output of ``RowWriter``; malformed input throws and never traps.
struct RowReader {
    private var input: ByteReader<MasterFaults>

    /// Decodes the changes of a command.
    static func changes(in bytes: [UInt8]) throws(MasterCodingError) -> [CatalogChange] {
        var reader = RowReader(input: ByteReader(bytes, faults: MasterFaults()))
        var changes: [CatalogChange] = []
        while !reader.input.isAtEnd { changes.append(try reader.change()) }
        return changes
    }

    /// Decodes a page of a snapshot, whose number tells what it holds.
    static func page(_ number: UInt64, _ bytes: [UInt8]) throws(MasterCodingError) -> PageContents {
        var reader = RowReader(input: ByteReader(bytes, faults: MasterFaults()))
        var page = PageContents()
        while !reader.input.isAtEnd {
            switch number {
            case ..<Catalog.firstDirectoryPage: page.volumes.append(try reader.volume())
            case Catalog.rulePage: page.rules.append(try reader.rule())
            case Catalog.sitePage: page.site = try reader.site()
            default: page.directories.append(try reader.directory())
            }
        }
        return page
    }

    private mutating func byte() throws(MasterCodingError) -> UInt8 { try input.integer() }

    /// Reads a byte in which no bits but those of `known` may be set.
    private mutating func flags(_ known: UInt8) throws(MasterCodingError) -> UInt8 {
        let flags = try byte()
        guard flags & ~known == 0 else { throw .invalid(field: "flag") }
        return flags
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
        throw .invalid(field: "number")
    }

    private mutating func block() throws(MasterCodingError) -> ArraySlice<UInt8> {
        try input.take(Int(clamping: try number()))
    }

    private mutating func text() throws(MasterCodingError) -> String {
        String(decoding: try block(), as: UTF8.self)
    }

    private mutating func mark() throws(MasterCodingError) -> DirectoryID {
        DirectoryID(bits: try input.integer())
    }

    private mutating func volumeID() throws(MasterCodingError) -> VolumeID {
        try valid("volume id", VolumeID(exactly: try number()))
    }

    private mutating func volume() throws(MasterCodingError) -> VolumeRow {
        let id = try volumeID()
        let revision = try number()
        let stage = try byte()
        let mode = try byte()
        let flags = try flags(7)
        let replication = ReplicaPlacement(stored: try byte())
        let ttl = TimeToLive(stored: try byte(), try byte())
        let epoch = try number()
        let memberEpoch = try number()
        let collection = try text()
        let diskType = try text()
        var replicas: [CatalogReplica] = []
        for _ in 0..<(try number()) {
            replicas.append(try CatalogReplica(mark(), valid("role", .init(rawValue: byte()))))
        }
        let resumption = ResumptionCoding.take(from: &replicas)
        var row = VolumeRow(
            id: id, collection: collection, replication: replication, ttl: ttl, diskType: diskType,
            stage: try valid("stage", VolumeRow.Stage(rawValue: stage)),
            mode: try valid("mode", VolumeMode(rawValue: mode)), epoch: epoch,
            memberEpoch: memberEpoch,
            isResizing: flags & 1 != 0, hasDiverged: flags & 2 != 0, replicas: replicas)
        row.revision = revision
        row.resumption = resumption
        if flags & 4 != 0 { row.encodings = try encodings() }
        return row
    }

    private mutating func encodings() throws(MasterCodingError) -> VolumeEncodings {
        var encodings = VolumeEncodings()
        let flags = try flags(7)
        encodings.domain = try valid("failure domain", FailureDomain(rawValue: try byte()))
        encodings.wasConverted = flags & 2 != 0
        if flags & 1 != 0 { encodings.plainReplication = ReplicaPlacement(stored: try byte()) }
        if flags & 4 != 0 { encodings.decodedAt = try number() }
        for _ in 0..<(try number()) {
            let isReady = try self.flags(1) == 1
            let encoding = try valid("encoding", Encoding(bytes: Array(try block())))
            encodings.listed.append(VolumeEncodings.Entry(encoding, isReady: isReady))
        }
        for _ in 0..<(try number()) { encodings.retired.append(try number()) }
        if let last = encodings.listed.last, !last.isReady,
            encodings.retired.contains(last.encoding.id)
        {
            encodings.resumable = encodings.listed.removeLast().encoding
        }
        return encodings
    }

    private mutating func directory() throws(MasterCodingError) -> DirectoryRow {
        let id = try mark()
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
        row.grpcPort = try valid("port", UInt16(exactly: grpcPort))
        row.id = id
        row.lastSeen = lastSeen
        row.path = try text()
        row.dataCenter = try text()
        row.rack = try text()
        return row
    }

    private mutating func rule() throws(MasterCodingError) -> CollectionRule {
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
        guard fields & 128 != 0 else { return rule }
        var dataShards = try byte()
        // A zero in the place of the ratio announces a second byte of bits.
        if dataShards == 0 {
            let more = try flags(128 | 3)
            if more & 1 != 0 { rule.tierAfterSeconds = try number() }
            if more & 2 != 0 { rule.writableVolumes = Int(clamping: try number() as UInt64) }
            guard more & 128 != 0 else { return rule }
            dataShards = try byte()
        }
        let ratio = ShardRatio(data: Int(dataShards), parity: Int(try byte()))
        rule.shards = try valid("ratio of shards", ratio) as ShardRatio
        return rule
    }

    private mutating func site() throws(MasterCodingError) -> SiteRecord {
        var words: [UInt64] = []
        for _ in 0..<(try number()) { words.append(try number()) }
        guard words.count >= 5, words[3] < 2 else { throw .invalid(field: "site") }
        var site = SiteRecord()
        site.syncedAt = words[0]
        site.baselineAt = words[1]
        site.promotedAt = words[2]
        site.isPlanned = words[3] == 1
        site.maxLagSeconds = words[4]
        site.state = try valid("site", SiteState(words: Array(words[5...])))
        return site
    }

    private mutating func change() throws(MasterCodingError) -> CatalogChange {
        switch try byte() {
        case 1: return .put(try volume())
        case 2: return .drop(try volumeID(), revision: try number())
        case 3: return .putDirectory(try directory())
        case 4: return .dropDirectory(try mark())
        case 5: return .replaceRule(try rule(), with: try rule())
        case 6: return .replaceSite(try site(), with: try site())
        default: throw .invalid(field: "change")
        }
    }
}
