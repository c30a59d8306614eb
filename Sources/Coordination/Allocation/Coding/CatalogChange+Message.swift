import Model
import ReplicaControl
import WireMessages

extension CatalogChange {
    /// The stored form of the change.
    var message: Stored_Change {
        .with {
            switch self {
            case .put(let row): $0.putVolume = row.message
            case .drop(let id, let revision):
                $0.dropVolume.id = id
                $0.dropVolume.revision = revision
            case .putDirectory(let row): $0.putDirectory = row.message
            case .dropDirectory(let id): $0.dropDirectory = id.bits
            case .replaceRule(let old, let new):
                $0.oldRule = old.message
                $0.newRule = new.message
            case .replaceSite(let old, let new):
                $0.oldSite = old.message
                $0.newSite = new.message
            case .replaceChoice(let old, let new):
                if let old { $0.oldChoice = old.message }
                $0.newChoice = new.message
            }
        }
    }

    init(_ message: Stored_Change) throws(MasterCodingError) {
        if message.hasPutVolume {
            self = .put(try VolumeRow(message.putVolume))
        } else if message.hasDropVolume {
            self = .drop(message.dropVolume.id, revision: message.dropVolume.revision)
        } else if message.hasPutDirectory {
            self = .putDirectory(try DirectoryRow(message.putDirectory))
        } else if message.hasDropDirectory {
            self = .dropDirectory(DirectoryID(bits: message.dropDirectory))
        } else if message.hasNewRule {
            self = try .replaceRule(
                CollectionRule(message.oldRule), with: CollectionRule(message.newRule))
        } else if message.hasNewSite {
            self = try .replaceSite(SiteRecord(message.oldSite), with: SiteRecord(message.newSite))
        } else if message.hasNewChoice {
            let old = message.hasOldChoice ? try ReplicationChoice(message.oldChoice) : nil
            self = .replaceChoice(old, with: try ReplicationChoice(message.newChoice))
        } else {
            throw .invalid(field: "change")
        }
    }
}

extension DirectoryRow {
    /// The stored form of the row.
    var message: Stored_Directory {
        .with {
            $0.mark = id.bits
            $0.id = name
            $0.serverID = serverID
            $0.url = url
            $0.publicURL = publicURL
            $0.grpcPort = UInt32(grpcPort)
            $0.path = path
            $0.dataCenter = dataCenter
            $0.rack = rack
            $0.hostID = hostID
            $0.isOfDiskServer = hasOwnServer
            $0.lastSeen = lastSeen
            if let replacedAt { $0.replacedAt = replacedAt }
            $0.unconvertedVolumes = unconvertedVolumes
            $0.unknownFields = unknownFields
        }
    }

    init(_ message: Stored_Directory) throws(MasterCodingError) {
        self.init(name: message.id, serverID: message.serverID, url: message.url)
        id = DirectoryID(bits: message.mark)
        publicURL = message.publicURL
        grpcPort = try valid("port", UInt16(exactly: message.grpcPort))
        path = message.path
        dataCenter = message.dataCenter
        rack = message.rack
        hostID = message.hostID
        hasOwnServer = message.isOfDiskServer
        lastSeen = message.lastSeen
        if message.hasReplacedAt { replacedAt = message.replacedAt }
        unconvertedVolumes = message.unconvertedVolumes
        unknownFields = message.unknownFields
    }
}

extension CollectionRule {
    /// The stored form of the rule.
    var message: Stored_Rule {
        .with {
            $0.name = name.text
            if let replication { $0.replication = UInt32(replication.stored) }
            if let ttl { $0.ttl = ttl.number }
            if let diskType { $0.diskType = diskType }
            if let quotaBytes { $0.quotaBytes = quotaBytes }
            if let moveAfterSeconds { $0.moveAfterSeconds = moveAfterSeconds }
            if let moveTo { $0.moveTo = moveTo }
            if let encodeAfterSeconds { $0.encodeAfterSeconds = encodeAfterSeconds }
            $0.neverEncodes = encodeAfter == .never
            $0.dataShards = UInt32(shards?.data ?? 0)
            $0.parityShards = UInt32(shards?.parity ?? 0)
            if let tierAfterSeconds { $0.tierAfterSeconds = tierAfterSeconds }
            if let writableVolumes { $0.writableVolumes = UInt64(writableVolumes) }
        }
    }

    init(_ message: Stored_Rule) throws(MasterCodingError) {
        self.init(name: message.name)
        if message.hasReplication {
            replication = try ReplicaPlacement(number: message.replication)
        }
        if message.hasTtl { ttl = TimeToLive(number: message.ttl) }
        if message.hasDiskType { diskType = message.diskType }
        if message.hasQuotaBytes { quotaBytes = message.quotaBytes }
        if message.hasMoveAfterSeconds { moveAfterSeconds = message.moveAfterSeconds }
        if message.hasMoveTo { moveTo = message.moveTo }
        if message.hasEncodeAfterSeconds { encodeAfter = .seconds(message.encodeAfterSeconds) }
        if message.neverEncodes { encodeAfter = .never }
        if message.dataShards > 0 {
            let ratio = ShardRatio(data: Int(message.dataShards), parity: Int(message.parityShards))
            shards = try valid("ratio of shards", ratio) as ShardRatio
        }
        if message.hasTierAfterSeconds { tierAfterSeconds = message.tierAfterSeconds }
        if message.hasWritableVolumes { writableVolumes = Int(clamping: message.writableVolumes) }
    }
}

extension ReplicationChoice {
    /// The stored form of the record.
    var message: Stored_ReplicationChoice {
        .with {
            $0.setting = UInt32(setting.stored)
            $0.coversExisting = coversExisting
        }
    }

    init(_ message: Stored_ReplicationChoice) throws(MasterCodingError) {
        self.init(
            try ReplicaPlacement(number: message.setting), coversExisting: message.coversExisting)
    }
}

extension SiteRecord {
    /// The stored form of the record.
    var message: Stored_Site {
        .with {
            $0.pair = state.pair
            $0.side = state.side
            $0.role = state.role.number
            $0.generation = state.generation
            $0.firstKey = state.firstKey
            $0.syncedAt = syncedAt
            $0.baselineAt = baselineAt
            $0.promotedAt = promotedAt
            $0.isPlanned = isPlanned
            $0.maxLagSeconds = maxLagSeconds
        }
    }

    init(_ message: Stored_Site) throws(MasterCodingError) {
        let words = [
            message.pair, message.side, message.role, message.generation, message.firstKey,
        ]
        if message.pair != 0 { state = try valid("site", SiteState(words: words)) }
        syncedAt = message.syncedAt
        baselineAt = message.baselineAt
        promotedAt = message.promotedAt
        isPlanned = message.isPlanned
        maxLagSeconds = message.maxLagSeconds
    }
}
