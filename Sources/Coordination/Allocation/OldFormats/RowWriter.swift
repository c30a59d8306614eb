import Model
import ReplicaControl

/// Encodes catalog rows in the ``PositionalFormat``, which `docs/internals/format.md` describes.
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
        let times = [record.syncedAt, record.baselineAt, record.promotedAt]
        let words = times + [record.isPlanned ? 1 : 0, record.maxLagSeconds] + record.state.words
        put(UInt64(words.count))
        for word in words { put(word) }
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
        case .replaceChoice:
            preconditionFailure("a default replication is proposed only in a format that has one")
        }
    }
}
