// Written by tools/dev/generate-messages from sites.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `master_pb.Sites`.
public enum MasterPb_Sites {
    public static let describeSite = UnaryMethod<
        MasterPb_DescribeSiteRequest, MasterPb_DescribeSiteResponse
    >("/master_pb.Sites/DescribeSite")
    public static let changeSite = UnaryMethod<
        MasterPb_ChangeSiteRequest, MasterPb_ChangeSiteResponse
    >("/master_pb.Sites/ChangeSite")
}

/// What keeps a standby from being equal to its primary. Each problem has a kind and a text.
public struct MasterPb_MirrorFindings: WireMessage {
    public var pendingVolumes: [UInt32] = []
    public var pendingCount: UInt64 = 0
    public var deletedVolumes: [UInt32] = []
    public var disputedVolumes: [UInt32] = []
    public var damagedVolumes: [UInt32] = []
    public var disputedFiles: UInt64 = 0
    public var damagedFiles: UInt64 = 0
    public var kinds: [String] = []
    public var texts: [String] = []
    public var deletedCount: UInt64 = 0
    public var deletedCollections: [String] = []
    public var pendingBytes: UInt64 = 0
    public var bytesPerSecond: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&pendingVolumes)
        case 2: try reader.read(&pendingCount)
        case 3: try reader.read(&deletedVolumes)
        case 4: try reader.read(&disputedVolumes)
        case 5: try reader.read(&damagedVolumes)
        case 6: try reader.read(&disputedFiles)
        case 7: try reader.read(&damagedFiles)
        case 8: try reader.read(&kinds)
        case 9: try reader.read(&texts)
        case 10: try reader.read(&deletedCount)
        case 11: try reader.read(&deletedCollections)
        case 12: try reader.read(&pendingBytes)
        case 13: try reader.read(&bytesPerSecond)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, pendingVolumes)
        writer.write(2, pendingCount)
        writer.write(3, deletedVolumes)
        writer.write(4, disputedVolumes)
        writer.write(5, damagedVolumes)
        writer.write(6, disputedFiles)
        writer.write(7, damagedFiles)
        writer.write(8, kinds)
        writer.write(9, texts)
        writer.write(10, deletedCount)
        writer.write(11, deletedCollections)
        writer.write(12, pendingBytes)
        writer.write(13, bytesPerSecond)
    }
}

/// The masters of a site, and a line for each of its settings and rules.
public struct MasterPb_SiteProfile: WireMessage {
    public var masters: [String] = []
    public var rules: [String] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&masters)
        case 2: try reader.read(&rules)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, masters)
        writer.write(2, rules)
    }
}

/// What the masters of a site store about its mirror, besides the role.
public struct MasterPb_SiteNote: WireMessage {
    public var pair: UInt64 = 0
    public var partner: MasterPb_SiteProfile {
        get { _partner ?? .init() }
        set { _partner = newValue }
    }
    public var hasPartner: Bool { _partner != nil }
    public mutating func clearPartner() { _partner = nil }
    private var _partner: MasterPb_SiteProfile?
    public var generation: UInt64 = 0
    public var findings: MasterPb_MirrorFindings {
        get { _findings ?? .init() }
        set { _findings = newValue }
    }
    public var hasFindings: Bool { _findings != nil }
    public mutating func clearFindings() { _findings = nil }
    private var _findings: MasterPb_MirrorFindings?
    public var largestKey: UInt64 {
        get { _largestKey ?? 0 }
        set { _largestKey = newValue }
    }
    public var hasLargestKey: Bool { _largestKey != nil }
    public mutating func clearLargestKey() { _largestKey = nil }
    private var _largestKey: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&pair)
        case 2: try reader.read(&_partner)
        case 3: try reader.read(&generation)
        case 4: try reader.read(&_findings)
        case 5: try reader.read(&_largestKey)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, pair)
        writer.write(2, _partner)
        writer.write(3, generation)
        writer.write(4, _findings)
        writer.write(5, _largestKey)
    }
}

/// One row of the catalog; ttl is count*256 + unit.
public struct MasterPb_CatalogEntry: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var ttl: UInt32 = 0
    public var condition: UInt32 = 0
    public var members: [UInt64] = []
    public var base: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&ttl)
        case 4: try reader.read(&condition)
        case 5: try reader.read(&members)
        case 6: try reader.read(&base)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, ttl)
        writer.write(4, condition)
        writer.write(5, members)
        writer.write(6, base)
    }
}

/// With a cursor, the response lists the changed rows. The other fields are the report of a mirror process.
public struct MasterPb_DescribeSiteRequest: WireMessage {
    public var cursor: VolumeServerPb_ChangeCursor {
        get { _cursor ?? .init() }
        set { _cursor = newValue }
    }
    public var hasCursor: Bool { _cursor != nil }
    public mutating func clearCursor() { _cursor = nil }
    private var _cursor: VolumeServerPb_ChangeCursor?
    public var process: UInt64 = 0
    public var pair: UInt64 = 0
    public var term: UInt64 = 0
    public var syncedAt: Int64 {
        get { _syncedAt ?? 0 }
        set { _syncedAt = newValue }
    }
    public var hasSyncedAt: Bool { _syncedAt != nil }
    public mutating func clearSyncedAt() { _syncedAt = nil }
    private var _syncedAt: Int64?
    public var fence: UInt64 = 0
    public var maxVolumeID: UInt32 = 0
    public var maxFileKey: UInt64 = 0
    public var findings: MasterPb_MirrorFindings {
        get { _findings ?? .init() }
        set { _findings = newValue }
    }
    public var hasFindings: Bool { _findings != nil }
    public mutating func clearFindings() { _findings = nil }
    private var _findings: MasterPb_MirrorFindings?
    public var lacksOldFiles = false
    public var partner: MasterPb_SiteProfile {
        get { _partner ?? .init() }
        set { _partner = newValue }
    }
    public var hasPartner: Bool { _partner != nil }
    public mutating func clearPartner() { _partner = nil }
    private var _partner: MasterPb_SiteProfile?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_cursor)
        case 2: try reader.read(&process)
        case 3: try reader.read(&pair)
        case 4: try reader.read(&term)
        case 5: try reader.read(&_syncedAt)
        case 6: try reader.read(&fence)
        case 7: try reader.read(&maxVolumeID)
        case 8: try reader.read(&maxFileKey)
        case 9: try reader.read(&_findings)
        case 10: try reader.read(&lacksOldFiles)
        case 11: try reader.read(&_partner)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _cursor)
        writer.write(2, process)
        writer.write(3, pair)
        writer.write(4, term)
        writer.write(5, _syncedAt)
        writer.write(6, fence)
        writer.write(7, maxVolumeID)
        writer.write(8, maxFileKey)
        writer.write(9, _findings)
        writer.write(10, lacksOldFiles)
        writer.write(11, _partner)
    }
}

/// The findings and both profiles are left out for a mirror process.
public struct MasterPb_DescribeSiteResponse: WireMessage {
    public var site: [UInt64] = []
    public var lag: Int64 {
        get { _lag ?? 0 }
        set { _lag = newValue }
    }
    public var hasLag: Bool { _lag != nil }
    public mutating func clearLag() { _lag = nil }
    private var _lag: Int64?
    public var maxLagSeconds: UInt64 = 0
    public var findings: MasterPb_MirrorFindings {
        get { _findings ?? .init() }
        set { _findings = newValue }
    }
    public var hasFindings: Bool { _findings != nil }
    public mutating func clearFindings() { _findings = nil }
    private var _findings: MasterPb_MirrorFindings?
    public var isPlanned = false
    public var baselineAge: Int64 {
        get { _baselineAge ?? 0 }
        set { _baselineAge = newValue }
    }
    public var hasBaselineAge: Bool { _baselineAge != nil }
    public mutating func clearBaselineAge() { _baselineAge = nil }
    private var _baselineAge: Int64?
    public var promotionAge: Int64 {
        get { _promotionAge ?? 0 }
        set { _promotionAge = newValue }
    }
    public var hasPromotionAge: Bool { _promotionAge != nil }
    public mutating func clearPromotionAge() { _promotionAge = nil }
    private var _promotionAge: Int64?
    public var term: UInt64 = 0
    public var now: Int64 = 0
    public var maxVolumeID: UInt32 = 0
    public var maxFileKey: UInt64 = 0
    public var servers: [String] = []
    public var isWarmingUp = false
    public var unconvertedShards = false
    public var blocker = ""
    public var defaultReplication: UInt32 = 0
    public var process: UInt64 = 0
    public var fence: UInt64 = 0
    public var cursor: VolumeServerPb_ChangeCursor {
        get { _cursor ?? .init() }
        set { _cursor = newValue }
    }
    public var hasCursor: Bool { _cursor != nil }
    public mutating func clearCursor() { _cursor = nil }
    private var _cursor: VolumeServerPb_ChangeCursor?
    public var rows: [MasterPb_CatalogEntry] = []
    public var unixSeconds: UInt64 = 0
    public var profile: MasterPb_SiteProfile {
        get { _profile ?? .init() }
        set { _profile = newValue }
    }
    public var hasProfile: Bool { _profile != nil }
    public mutating func clearProfile() { _profile = nil }
    private var _profile: MasterPb_SiteProfile?
    public var partner: MasterPb_SiteProfile {
        get { _partner ?? .init() }
        set { _partner = newValue }
    }
    public var hasPartner: Bool { _partner != nil }
    public mutating func clearPartner() { _partner = nil }
    private var _partner: MasterPb_SiteProfile?
    public var profileDigest: UInt64 = 0
    public var partnerDigest: UInt64 = 0
    public var unreadableVolumes: [UInt32] = []
    public var keyAtPromotion: UInt64 {
        get { _keyAtPromotion ?? 0 }
        set { _keyAtPromotion = newValue }
    }
    public var hasKeyAtPromotion: Bool { _keyAtPromotion != nil }
    public mutating func clearKeyAtPromotion() { _keyAtPromotion = nil }
    private var _keyAtPromotion: UInt64?
    public var isUnconfirmed = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&site)
        case 2: try reader.read(&_lag)
        case 3: try reader.read(&maxLagSeconds)
        case 4: try reader.read(&_findings)
        case 5: try reader.read(&isPlanned)
        case 6: try reader.read(&_baselineAge)
        case 7: try reader.read(&_promotionAge)
        case 8: try reader.read(&term)
        case 9: try reader.read(&now)
        case 10: try reader.read(&maxVolumeID)
        case 11: try reader.read(&maxFileKey)
        case 12: try reader.read(&servers)
        case 13: try reader.read(&isWarmingUp)
        case 14: try reader.read(&unconvertedShards)
        case 15: try reader.read(&blocker)
        case 16: try reader.read(&defaultReplication)
        case 17: try reader.read(&process)
        case 18: try reader.read(&fence)
        case 19: try reader.read(&_cursor)
        case 20: try reader.read(&rows)
        case 21: try reader.read(&unixSeconds)
        case 22: try reader.read(&_profile)
        case 23: try reader.read(&_partner)
        case 24: try reader.read(&profileDigest)
        case 25: try reader.read(&partnerDigest)
        case 26: try reader.read(&unreadableVolumes)
        case 27: try reader.read(&_keyAtPromotion)
        case 28: try reader.read(&isUnconfirmed)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, site)
        writer.write(2, _lag)
        writer.write(3, maxLagSeconds)
        writer.write(4, _findings)
        writer.write(5, isPlanned)
        writer.write(6, _baselineAge)
        writer.write(7, _promotionAge)
        writer.write(8, term)
        writer.write(9, now)
        writer.write(10, maxVolumeID)
        writer.write(11, maxFileKey)
        writer.write(12, servers)
        writer.write(13, isWarmingUp)
        writer.write(14, unconvertedShards)
        writer.write(15, blocker)
        writer.write(16, defaultReplication)
        writer.write(17, process)
        writer.write(18, fence)
        writer.write(19, _cursor)
        writer.write(20, rows)
        writer.write(21, unixSeconds)
        writer.write(22, _profile)
        writer.write(23, _partner)
        writer.write(24, profileDigest)
        writer.write(25, partnerDigest)
        writer.write(26, unreadableVolumes)
        writer.write(27, _keyAtPromotion)
        writer.write(28, isUnconfirmed)
    }
}

/// kind is join, setMaxLag, yield, follow, promote, detach, createVolume, deleteVolume or forgetVolume.
/// number is its limit in seconds, generation or volume id, and flag says seeded, planned or resolved.
public struct MasterPb_ChangeSiteRequest: WireMessage {
    public var kind = ""
    public var number: UInt64 = 0
    public var flag = false
    public var site: [UInt64] = []
    public var volume: MasterPb_CatalogEntry {
        get { _volume ?? .init() }
        set { _volume = newValue }
    }
    public var hasVolume: Bool { _volume != nil }
    public mutating func clearVolume() { _volume = nil }
    private var _volume: MasterPb_CatalogEntry?
    public var expected: [UInt64] = []
    public var maxVolumeID: UInt32 = 0
    public var maxFileKey: UInt64 = 0
    public var partner: MasterPb_SiteProfile {
        get { _partner ?? .init() }
        set { _partner = newValue }
    }
    public var hasPartner: Bool { _partner != nil }
    public mutating func clearPartner() { _partner = nil }
    private var _partner: MasterPb_SiteProfile?
    public var largestKey: UInt64 {
        get { _largestKey ?? 0 }
        set { _largestKey = newValue }
    }
    public var hasLargestKey: Bool { _largestKey != nil }
    public mutating func clearLargestKey() { _largestKey = nil }
    private var _largestKey: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&kind)
        case 2: try reader.read(&number)
        case 3: try reader.read(&flag)
        case 4: try reader.read(&site)
        case 5: try reader.read(&_volume)
        case 6: try reader.read(&expected)
        case 7: try reader.read(&maxVolumeID)
        case 8: try reader.read(&maxFileKey)
        case 9: try reader.read(&_partner)
        case 10: try reader.read(&_largestKey)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, kind)
        writer.write(2, number)
        writer.write(3, flag)
        writer.write(4, site)
        writer.write(5, _volume)
        writer.write(6, expected)
        writer.write(7, maxVolumeID)
        writer.write(8, maxFileKey)
        writer.write(9, _partner)
        writer.write(10, _largestKey)
    }
}

/// error_kind is set if the change failed, with the values of ReadReplicaResponse.
public struct MasterPb_ChangeSiteResponse: WireMessage {
    public var errorKind: UInt32 {
        get { _errorKind ?? 0 }
        set { _errorKind = newValue }
    }
    public var hasErrorKind: Bool { _errorKind != nil }
    public mutating func clearErrorKind() { _errorKind = nil }
    private var _errorKind: UInt32?
    public var error = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_errorKind)
        case 2: try reader.read(&error)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _errorKind)
        writer.write(2, error)
    }
}
