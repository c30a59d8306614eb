// Written by tools/dev/generate-messages from master_state.proto: change that, not this.
// swift-format-ignore-file

/// The part of a snapshot that is not in its pages.
public struct Stored_State: WireMessage {
    public var predecessor = ""
    public var maxVolumeID: UInt32 = 0
    public var keyCeiling: UInt64 = 0
    public var allocations: [Stored_Allocation] = []
    public var catalogAuthority: UInt64 = 0
    public var drains: [UInt64] = []
    public var notes: [Stored_Note] = []
    public var legacyMembers: [Stored_ReplicaSet] = []
    public var legacyCopies: [Stored_ReplicaSet] = []
    public var replicationChoice: Stored_ReplicationChoice {
        get { _replicationChoice ?? .init() }
        set { _replicationChoice = newValue }
    }
    public var hasReplicationChoice: Bool { _replicationChoice != nil }
    public mutating func clearReplicationChoice() { _replicationChoice = nil }
    private var _replicationChoice: Stored_ReplicationChoice?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&predecessor)
        case 2: try reader.read(&maxVolumeID)
        case 3: try reader.read(&keyCeiling)
        case 4: try reader.read(&allocations)
        case 5: try reader.read(&catalogAuthority)
        case 6: try reader.read(&drains)
        case 7: try reader.read(&notes)
        case 8: try reader.read(&legacyMembers)
        case 9: try reader.read(&legacyCopies)
        case 10: try reader.read(&_replicationChoice)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, predecessor)
        writer.write(2, maxVolumeID)
        writer.write(3, keyCeiling)
        writer.write(4, allocations)
        writer.write(5, catalogAuthority)
        writer.write(6, drains)
        writer.write(7, notes)
        writer.write(8, legacyMembers)
        writer.write(9, legacyCopies)
        writer.write(10, _replicationChoice)
    }
}

/// The cluster's default replication, as the number that a superblock has.
public struct Stored_ReplicationChoice: WireMessage {
    public var setting: UInt32 = 0
    public var coversExisting = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&setting)
        case 2: try reader.read(&coversExisting)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, setting)
        writer.write(2, coversExisting)
    }
}

/// A recent allocation of volume ids, with the id of its request.
public struct Stored_Allocation: WireMessage {
    public var requestHigh: UInt64 = 0
    public var requestLow: UInt64 = 0
    public var first: UInt32 = 0
    public var count: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&requestHigh)
        case 2: try reader.read(&requestLow)
        case 3: try reader.read(&first)
        case 4: try reader.read(&count)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, requestHigh)
        writer.write(2, requestLow)
        writer.write(3, first)
        writer.write(4, count)
    }
}

/// Kind 1 is the SiteNote of sites.proto. Kinds 2 and 3, the backups and the gateways, are JSON.
/// Kind 4 is the byte 1, while masters that have replaced lost ones wait for volume servers.
public struct Stored_Note: WireMessage {
    public var kind: UInt32 = 0
    public var content: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&kind)
        case 2: try reader.read(&content)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, kind)
        writer.write(2, content)
    }
}

/// The directories of a volume, as masters without a catalog have recorded them.
public struct Stored_ReplicaSet: WireMessage {
    public var volumeID: UInt32 = 0
    public var marks: [UInt64] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&marks)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, marks)
    }
}

/// A page of a snapshot, which uses only one of these fields.
public struct Stored_Page: WireMessage {
    public var volumes: [Stored_Volume] = []
    public var directories: [Stored_Directory] = []
    public var rules: [Stored_Rule] = []
    public var site: Stored_Site {
        get { _site ?? .init() }
        set { _site = newValue }
    }
    public var hasSite: Bool { _site != nil }
    public mutating func clearSite() { _site = nil }
    private var _site: Stored_Site?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumes)
        case 2: try reader.read(&directories)
        case 3: try reader.read(&rules)
        case 4: try reader.read(&_site)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumes)
        writer.write(2, directories)
        writer.write(3, rules)
        writer.write(4, _site)
    }
}

/// A volume's row in the catalog.
public struct Stored_Volume: WireMessage {
    public var id: UInt32 = 0
    public var revision: UInt64 = 0
    public var stage: UInt32 = 0
    public var mode: UInt32 = 0
    public var collection = ""
    public var replication: UInt32 = 0
    public var ttl: UInt32 = 0
    public var diskType = ""
    public var epoch: UInt64 = 0
    public var memberEpoch: UInt64 = 0
    public var isResizing = false
    public var membersDiffer = false
    public var replicas: [Stored_Replica] = []
    public var encodings: Stored_Encodings {
        get { _encodings ?? .init() }
        set { _encodings = newValue }
    }
    public var hasEncodings: Bool { _encodings != nil }
    public mutating func clearEncodings() { _encodings = nil }
    private var _encodings: Stored_Encodings?
    public var resumption: Stored_Resumption {
        get { _resumption ?? .init() }
        set { _resumption = newValue }
    }
    public var hasResumption: Bool { _resumption != nil }
    public mutating func clearResumption() { _resumption = nil }
    private var _resumption: Stored_Resumption?
    public var keepsOneCopy = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&revision)
        case 3: try reader.read(&stage)
        case 4: try reader.read(&mode)
        case 5: try reader.read(&collection)
        case 6: try reader.read(&replication)
        case 7: try reader.read(&ttl)
        case 8: try reader.read(&diskType)
        case 9: try reader.read(&epoch)
        case 10: try reader.read(&memberEpoch)
        case 11: try reader.read(&isResizing)
        case 12: try reader.read(&membersDiffer)
        case 13: try reader.read(&replicas)
        case 14: try reader.read(&_encodings)
        case 15: try reader.read(&_resumption)
        case 16: try reader.read(&keepsOneCopy)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, revision)
        writer.write(3, stage)
        writer.write(4, mode)
        writer.write(5, collection)
        writer.write(6, replication)
        writer.write(7, ttl)
        writer.write(8, diskType)
        writer.write(9, epoch)
        writer.write(10, memberEpoch)
        writer.write(11, isResizing)
        writer.write(12, membersDiffer)
        writer.write(13, replicas)
        writer.write(14, _encodings)
        writer.write(15, _resumption)
        writer.write(16, keepsOneCopy)
    }
}

/// The roles are 0 member, 1 joining, 2 excluded, 3 redundant, 4 retired.
public struct Stored_Replica: WireMessage {
    public var mark: UInt64 = 0
    public var role: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&mark)
        case 2: try reader.read(&role)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, mark)
        writer.write(2, role)
    }
}

/// What a volume's row says about erasure coding and the tier.
public struct Stored_Encodings: WireMessage {
    public var listed: [Stored_Encoding] = []
    public var retired: [UInt64] = []
    public var resumable: [UInt8] {
        get { _resumable ?? [] }
        set { _resumable = newValue }
    }
    public var hasResumable: Bool { _resumable != nil }
    public mutating func clearResumable() { _resumable = nil }
    private var _resumable: [UInt8]?
    public var plainReplication: UInt32 {
        get { _plainReplication ?? 0 }
        set { _plainReplication = newValue }
    }
    public var hasPlainReplication: Bool { _plainReplication != nil }
    public mutating func clearPlainReplication() { _plainReplication = nil }
    private var _plainReplication: UInt32?
    public var failureDomain: UInt32 = 0
    public var wasConverted = false
    public var decodedAt: UInt64 {
        get { _decodedAt ?? 0 }
        set { _decodedAt = newValue }
    }
    public var hasDecodedAt: Bool { _decodedAt != nil }
    public mutating func clearDecodedAt() { _decodedAt = nil }
    private var _decodedAt: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&listed)
        case 2: try reader.read(&retired)
        case 3: try reader.read(&_resumable)
        case 4: try reader.read(&_plainReplication)
        case 5: try reader.read(&failureDomain)
        case 6: try reader.read(&wasConverted)
        case 7: try reader.read(&_decodedAt)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, listed)
        writer.write(2, retired)
        writer.write(3, _resumable)
        writer.write(4, _plainReplication)
        writer.write(5, failureDomain)
        writer.write(6, wasConverted)
        writer.write(7, _decodedAt)
    }
}

/// The header of a shard has the same description.
public struct Stored_Encoding: WireMessage {
    public var descriptor: [UInt8] = []
    public var isReady = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&descriptor)
        case 2: try reader.read(&isReady)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, descriptor)
        writer.write(2, isReady)
    }
}

/// How a volume's members went on without its late replicas.
public struct Stored_Resumption: WireMessage {
    public var lateMarks: [UInt64] = []
    public var epoch: UInt64 = 0
    public var dataFiles: [UInt64] = []
    public var digest: Stored_Digest {
        get { _digest ?? .init() }
        set { _digest = newValue }
    }
    public var hasDigest: Bool { _digest != nil }
    public mutating func clearDigest() { _digest = nil }
    private var _digest: Stored_Digest?
    public var end: UInt64 {
        get { _end ?? 0 }
        set { _end = newValue }
    }
    public var hasEnd: Bool { _end != nil }
    public mutating func clearEnd() { _end = nil }
    private var _end: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&lateMarks)
        case 2: try reader.read(&epoch)
        case 3: try reader.read(&dataFiles)
        case 4: try reader.read(&_digest)
        case 5: try reader.read(&_end)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, lateMarks)
        writer.write(2, epoch)
        writer.write(3, dataFiles)
        writer.write(4, _digest)
        writer.write(5, _end)
    }
}

/// The sum of the files' fingerprints, and their number.
public struct Stored_Digest: WireMessage {
    public var sum: UInt64 = 0
    public var files: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&sum)
        case 2: try reader.read(&files)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, sum)
        writer.write(2, files)
    }
}

/// A data directory's row in the catalog.
public struct Stored_Directory: WireMessage {
    public var mark: UInt64 = 0
    public var id = ""
    public var serverID = ""
    public var url = ""
    public var publicURL = ""
    public var grpcPort: UInt32 = 0
    public var path = ""
    public var dataCenter = ""
    public var rack = ""
    public var lastSeen: UInt64 = 0
    public var replacedAt: UInt64 {
        get { _replacedAt ?? 0 }
        set { _replacedAt = newValue }
    }
    public var hasReplacedAt: Bool { _replacedAt != nil }
    public mutating func clearReplacedAt() { _replacedAt = nil }
    private var _replacedAt: UInt64?
    public var unconvertedVolumes: [UInt32] = []
    public var hostID = ""
    public var isOfDiskServer = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&mark)
        case 2: try reader.read(&id)
        case 3: try reader.read(&serverID)
        case 4: try reader.read(&url)
        case 5: try reader.read(&publicURL)
        case 6: try reader.read(&grpcPort)
        case 7: try reader.read(&path)
        case 8: try reader.read(&dataCenter)
        case 9: try reader.read(&rack)
        case 10: try reader.read(&lastSeen)
        case 11: try reader.read(&_replacedAt)
        case 12: try reader.read(&unconvertedVolumes)
        case 13: try reader.read(&hostID)
        case 14: try reader.read(&isOfDiskServer)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, mark)
        writer.write(2, id)
        writer.write(3, serverID)
        writer.write(4, url)
        writer.write(5, publicURL)
        writer.write(6, grpcPort)
        writer.write(7, path)
        writer.write(8, dataCenter)
        writer.write(9, rack)
        writer.write(10, lastSeen)
        writer.write(11, _replacedAt)
        writer.write(12, unconvertedVolumes)
        writer.write(13, hostID)
        writer.write(14, isOfDiskServer)
    }
}

/// A collection's rule. One with nothing but a name stands for none.
public struct Stored_Rule: WireMessage {
    public var name = ""
    public var replication: UInt32 {
        get { _replication ?? 0 }
        set { _replication = newValue }
    }
    public var hasReplication: Bool { _replication != nil }
    public mutating func clearReplication() { _replication = nil }
    private var _replication: UInt32?
    public var ttl: UInt32 {
        get { _ttl ?? 0 }
        set { _ttl = newValue }
    }
    public var hasTtl: Bool { _ttl != nil }
    public mutating func clearTtl() { _ttl = nil }
    private var _ttl: UInt32?
    public var diskType: String {
        get { _diskType ?? "" }
        set { _diskType = newValue }
    }
    public var hasDiskType: Bool { _diskType != nil }
    public mutating func clearDiskType() { _diskType = nil }
    private var _diskType: String?
    public var quotaBytes: UInt64 {
        get { _quotaBytes ?? 0 }
        set { _quotaBytes = newValue }
    }
    public var hasQuotaBytes: Bool { _quotaBytes != nil }
    public mutating func clearQuotaBytes() { _quotaBytes = nil }
    private var _quotaBytes: UInt64?
    public var moveAfterSeconds: UInt64 {
        get { _moveAfterSeconds ?? 0 }
        set { _moveAfterSeconds = newValue }
    }
    public var hasMoveAfterSeconds: Bool { _moveAfterSeconds != nil }
    public mutating func clearMoveAfterSeconds() { _moveAfterSeconds = nil }
    private var _moveAfterSeconds: UInt64?
    public var moveTo: String {
        get { _moveTo ?? "" }
        set { _moveTo = newValue }
    }
    public var hasMoveTo: Bool { _moveTo != nil }
    public mutating func clearMoveTo() { _moveTo = nil }
    private var _moveTo: String?
    public var encodeAfterSeconds: UInt64 {
        get { _encodeAfterSeconds ?? 0 }
        set { _encodeAfterSeconds = newValue }
    }
    public var hasEncodeAfterSeconds: Bool { _encodeAfterSeconds != nil }
    public mutating func clearEncodeAfterSeconds() { _encodeAfterSeconds = nil }
    private var _encodeAfterSeconds: UInt64?
    public var neverEncodes = false
    public var dataShards: UInt32 = 0
    public var parityShards: UInt32 = 0
    public var tierAfterSeconds: UInt64 {
        get { _tierAfterSeconds ?? 0 }
        set { _tierAfterSeconds = newValue }
    }
    public var hasTierAfterSeconds: Bool { _tierAfterSeconds != nil }
    public mutating func clearTierAfterSeconds() { _tierAfterSeconds = nil }
    private var _tierAfterSeconds: UInt64?
    public var writableVolumes: UInt64 {
        get { _writableVolumes ?? 0 }
        set { _writableVolumes = newValue }
    }
    public var hasWritableVolumes: Bool { _writableVolumes != nil }
    public mutating func clearWritableVolumes() { _writableVolumes = nil }
    private var _writableVolumes: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&name)
        case 2: try reader.read(&_replication)
        case 3: try reader.read(&_ttl)
        case 4: try reader.read(&_diskType)
        case 5: try reader.read(&_quotaBytes)
        case 6: try reader.read(&_moveAfterSeconds)
        case 7: try reader.read(&_moveTo)
        case 8: try reader.read(&_encodeAfterSeconds)
        case 9: try reader.read(&neverEncodes)
        case 10: try reader.read(&dataShards)
        case 11: try reader.read(&parityShards)
        case 12: try reader.read(&_tierAfterSeconds)
        case 13: try reader.read(&_writableVolumes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, name)
        writer.write(2, _replication)
        writer.write(3, _ttl)
        writer.write(4, _diskType)
        writer.write(5, _quotaBytes)
        writer.write(6, _moveAfterSeconds)
        writer.write(7, _moveTo)
        writer.write(8, _encodeAfterSeconds)
        writer.write(9, neverEncodes)
        writer.write(10, dataShards)
        writer.write(11, parityShards)
        writer.write(12, _tierAfterSeconds)
        writer.write(13, _writableVolumes)
    }
}

/// The cluster's role in a mirror. Its times are Unix microseconds.
public struct Stored_Site: WireMessage {
    public var pair: UInt64 = 0
    public var side: UInt64 = 0
    public var role: UInt64 = 0
    public var generation: UInt64 = 0
    public var firstKey: UInt64 = 0
    public var syncedAt: UInt64 = 0
    public var baselineAt: UInt64 = 0
    public var promotedAt: UInt64 = 0
    public var isPlanned = false
    public var maxLagSeconds: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&pair)
        case 2: try reader.read(&side)
        case 3: try reader.read(&role)
        case 4: try reader.read(&generation)
        case 5: try reader.read(&firstKey)
        case 6: try reader.read(&syncedAt)
        case 7: try reader.read(&baselineAt)
        case 8: try reader.read(&promotedAt)
        case 9: try reader.read(&isPlanned)
        case 10: try reader.read(&maxLagSeconds)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, pair)
        writer.write(2, side)
        writer.write(3, role)
        writer.write(4, generation)
        writer.write(5, firstKey)
        writer.write(6, syncedAt)
        writer.write(7, baselineAt)
        writer.write(8, promotedAt)
        writer.write(9, isPlanned)
        writer.write(10, maxLagSeconds)
    }
}

/// The changes of the catalog in one command.
public struct Stored_Changes: WireMessage {
    public var changes: [Stored_Change] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&changes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, changes)
    }
}

/// One change of the catalog. It has one of the fields 1 to 4, or a new record, with the old one if there is any.
public struct Stored_Change: WireMessage {
    public var putVolume: Stored_Volume {
        get { _putVolume ?? .init() }
        set { _putVolume = newValue }
    }
    public var hasPutVolume: Bool { _putVolume != nil }
    public mutating func clearPutVolume() { _putVolume = nil }
    private var _putVolume: Stored_Volume?
    public var dropVolume: Stored_VolumeRevision {
        get { _dropVolume ?? .init() }
        set { _dropVolume = newValue }
    }
    public var hasDropVolume: Bool { _dropVolume != nil }
    public mutating func clearDropVolume() { _dropVolume = nil }
    private var _dropVolume: Stored_VolumeRevision?
    public var putDirectory: Stored_Directory {
        get { _putDirectory ?? .init() }
        set { _putDirectory = newValue }
    }
    public var hasPutDirectory: Bool { _putDirectory != nil }
    public mutating func clearPutDirectory() { _putDirectory = nil }
    private var _putDirectory: Stored_Directory?
    public var dropDirectory: UInt64 {
        get { _dropDirectory ?? 0 }
        set { _dropDirectory = newValue }
    }
    public var hasDropDirectory: Bool { _dropDirectory != nil }
    public mutating func clearDropDirectory() { _dropDirectory = nil }
    private var _dropDirectory: UInt64?
    public var oldRule: Stored_Rule {
        get { _oldRule ?? .init() }
        set { _oldRule = newValue }
    }
    public var hasOldRule: Bool { _oldRule != nil }
    public mutating func clearOldRule() { _oldRule = nil }
    private var _oldRule: Stored_Rule?
    public var newRule: Stored_Rule {
        get { _newRule ?? .init() }
        set { _newRule = newValue }
    }
    public var hasNewRule: Bool { _newRule != nil }
    public mutating func clearNewRule() { _newRule = nil }
    private var _newRule: Stored_Rule?
    public var oldSite: Stored_Site {
        get { _oldSite ?? .init() }
        set { _oldSite = newValue }
    }
    public var hasOldSite: Bool { _oldSite != nil }
    public mutating func clearOldSite() { _oldSite = nil }
    private var _oldSite: Stored_Site?
    public var newSite: Stored_Site {
        get { _newSite ?? .init() }
        set { _newSite = newValue }
    }
    public var hasNewSite: Bool { _newSite != nil }
    public mutating func clearNewSite() { _newSite = nil }
    private var _newSite: Stored_Site?
    public var oldChoice: Stored_ReplicationChoice {
        get { _oldChoice ?? .init() }
        set { _oldChoice = newValue }
    }
    public var hasOldChoice: Bool { _oldChoice != nil }
    public mutating func clearOldChoice() { _oldChoice = nil }
    private var _oldChoice: Stored_ReplicationChoice?
    public var newChoice: Stored_ReplicationChoice {
        get { _newChoice ?? .init() }
        set { _newChoice = newValue }
    }
    public var hasNewChoice: Bool { _newChoice != nil }
    public mutating func clearNewChoice() { _newChoice = nil }
    private var _newChoice: Stored_ReplicationChoice?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_putVolume)
        case 2: try reader.read(&_dropVolume)
        case 3: try reader.read(&_putDirectory)
        case 4: try reader.read(&_dropDirectory)
        case 5: try reader.read(&_oldRule)
        case 6: try reader.read(&_newRule)
        case 7: try reader.read(&_oldSite)
        case 8: try reader.read(&_newSite)
        case 9: try reader.read(&_oldChoice)
        case 10: try reader.read(&_newChoice)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _putVolume)
        writer.write(2, _dropVolume)
        writer.write(3, _putDirectory)
        writer.write(4, _dropDirectory)
        writer.write(5, _oldRule)
        writer.write(6, _newRule)
        writer.write(7, _oldSite)
        writer.write(8, _newSite)
        writer.write(9, _oldChoice)
        writer.write(10, _newChoice)
    }
}

/// A volume's id, and the revision that its row must have.
public struct Stored_VolumeRevision: WireMessage {
    public var id: UInt32 = 0
    public var revision: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&revision)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, revision)
    }
}
