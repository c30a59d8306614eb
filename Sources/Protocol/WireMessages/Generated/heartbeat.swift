// Written by tools/dev/generate-messages from heartbeat.proto: change that, not this.
// swift-format-ignore-file

/// A volume server's report: a full list, a delta, or a list of erasure coded shards. An empty list is ignored unless
/// the matching has_no_ flag is set.
public struct MasterPb_Heartbeat: WireMessage {
    public var ip = ""
    public var port: UInt32 = 0
    public var publicURL = ""
    public var maxVolumeCounts: [String: UInt32] = [:]
    public var maxFileKey: UInt64 = 0
    public var dataCenter = ""
    public var rack = ""
    public var adminPort: UInt32 = 0
    public var volumes: [MasterPb_VolumeInformationMessage] = []
    public var newVolumes: [MasterPb_VolumeShortInformationMessage] = []
    public var deletedVolumes: [MasterPb_VolumeShortInformationMessage] = []
    public var hasNoVolumes_p = false
    public var ecShards: [MasterPb_VolumeEcShardInformationMessage] = []
    public var newEcShards: [MasterPb_VolumeEcShardInformationMessage] = []
    public var deletedEcShards: [MasterPb_VolumeEcShardInformationMessage] = []
    public var hasNoEcShards_p = false
    public var grpcPort: UInt32 = 0
    public var locationUuids: [String] = []
    public var id = ""
    public var state: VolumeServerPb_VolumeServerState {
        get { _state ?? .init() }
        set { _state = newValue }
    }
    public var hasState: Bool { _state != nil }
    public mutating func clearState() { _state = nil }
    private var _state: VolumeServerPb_VolumeServerState?
    public var diskTags: [MasterPb_DiskTag] = []
    public var diskTotalBytes: [String: UInt64] = [:]
    public var diskFreeBytes: [String: UInt64] = [:]
    public var volumeDigest: UInt64 {
        get { _volumeDigest ?? 0 }
        set { _volumeDigest = newValue }
    }
    public var hasVolumeDigest: Bool { _volumeDigest != nil }
    public mutating func clearVolumeDigest() { _volumeDigest = nil }
    private var _volumeDigest: UInt64?
    public var changedVolumes: [MasterPb_VolumeInformationMessage] = []
    public var topologyID = ""
    public var openingVolumes: [UInt32] = []
    public var isOrphaned = false
    public var heldVolumes: [UInt32] = []
    public var directoryPaths: [String] = []
    public var closedDirectories: [String] = []
    public var takesDirectives = false
    public var absences: [UInt32: UInt32] = [:]
    public var isStopping = false
    public var replicaDigest: UInt64 {
        get { _replicaDigest ?? 0 }
        set { _replicaDigest = newValue }
    }
    public var hasReplicaDigest: Bool { _replicaDigest != nil }
    public mutating func clearReplicaDigest() { _replicaDigest = nil }
    private var _replicaDigest: UInt64?
    public var peerFailures: [String: String] = [:]
    public var keyMarks: [UInt32] = []
    public var isReloadFailing = false
    public var shards: [VolumeServerPb_ShardStatus] = []
    public var removedShards: [VolumeServerPb_ShardID] = []
    public var clockLeadSeconds: Int64 = 0
    public var clockJumpSeconds: Int64 = 0
    public var isClockIndependent = false
    public var protocolLevel: UInt32 = 0
    public var hostID = ""
    public var readKeyMarks: [UInt32] = []
    public var networkID: String {
        get { _networkID ?? "" }
        set { _networkID = newValue }
    }
    public var hasNetworkID: Bool { _networkID != nil }
    public mutating func clearNetworkID() { _networkID = nil }
    private var _networkID: String?
    public var witnessedTime: [Int64] = []
    public var clockUncountedSeconds: Int64 = 0
    public var problems: [MasterPb_DirectoryProblem] = []
    public var savedRecords: [String: UInt32] = [:]
    public var requestCount: UInt64 = 0
    public var errorCount: UInt64 = 0
    public var latencyCounts: [UInt64] = []
    public var site: [UInt64] = []
    public var usesObjectStore = false
    public var isCertificateExpiring = false
    public var takesPublicUploads = false
    public var tierWarnings: [String] = []
    public var takesOnlyLocalUploads = false
    public var diskDevice: String {
        get { _diskDevice ?? "" }
        set { _diskDevice = newValue }
    }
    public var hasDiskDevice: Bool { _diskDevice != nil }
    public mutating func clearDiskDevice() { _diskDevice = nil }
    private var _diskDevice: String?
    public var diskHoldsMaster = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&ip)
        case 2: try reader.read(&port)
        case 3: try reader.read(&publicURL)
        case 4: try reader.read(&maxVolumeCounts)
        case 5: try reader.read(&maxFileKey)
        case 6: try reader.read(&dataCenter)
        case 7: try reader.read(&rack)
        case 8: try reader.read(&adminPort)
        case 9: try reader.read(&volumes)
        case 10: try reader.read(&newVolumes)
        case 11: try reader.read(&deletedVolumes)
        case 12: try reader.read(&hasNoVolumes_p)
        case 16: try reader.read(&ecShards)
        case 17: try reader.read(&newEcShards)
        case 18: try reader.read(&deletedEcShards)
        case 19: try reader.read(&hasNoEcShards_p)
        case 20: try reader.read(&grpcPort)
        case 21: try reader.read(&locationUuids)
        case 22: try reader.read(&id)
        case 23: try reader.read(&_state)
        case 24: try reader.read(&diskTags)
        case 25: try reader.read(&diskTotalBytes)
        case 26: try reader.read(&diskFreeBytes)
        case 27: try reader.read(&_volumeDigest)
        case 28: try reader.read(&changedVolumes)
        case 1001: try reader.read(&topologyID)
        case 1003: try reader.read(&openingVolumes)
        case 1004: try reader.read(&isOrphaned)
        case 1005: try reader.read(&heldVolumes)
        case 1006: try reader.read(&directoryPaths)
        case 1007: try reader.read(&closedDirectories)
        case 1008: try reader.read(&takesDirectives)
        case 1009: try reader.read(&absences)
        case 1010: try reader.read(&isStopping)
        case 1011: try reader.read(&_replicaDigest)
        case 1012: try reader.read(&peerFailures)
        case 1013: try reader.read(&keyMarks)
        case 1014: try reader.read(&isReloadFailing)
        case 1016: try reader.read(&shards)
        case 1017: try reader.read(&removedShards)
        case 1018: try reader.read(&clockLeadSeconds)
        case 1019: try reader.read(&clockJumpSeconds)
        case 1020: try reader.read(&isClockIndependent)
        case 1021: try reader.read(&protocolLevel)
        case 1022: try reader.read(&hostID)
        case 1023: try reader.read(&readKeyMarks)
        case 1024: try reader.read(&_networkID)
        case 1025: try reader.read(&witnessedTime)
        case 1026: try reader.read(&clockUncountedSeconds)
        case 1040: try reader.read(&problems)
        case 1050: try reader.read(&savedRecords)
        case 1060: try reader.read(&requestCount)
        case 1061: try reader.read(&errorCount)
        case 1062: try reader.read(&latencyCounts)
        case 1070: try reader.read(&site)
        case 1080: try reader.read(&usesObjectStore)
        case 1081: try reader.read(&isCertificateExpiring)
        case 1082: try reader.read(&takesPublicUploads)
        case 1083: try reader.read(&tierWarnings)
        case 1084: try reader.read(&takesOnlyLocalUploads)
        case 1090: try reader.read(&_diskDevice)
        case 1091: try reader.read(&diskHoldsMaster)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, ip)
        writer.write(2, port)
        writer.write(3, publicURL)
        writer.write(4, maxVolumeCounts)
        writer.write(5, maxFileKey)
        writer.write(6, dataCenter)
        writer.write(7, rack)
        writer.write(8, adminPort)
        writer.write(9, volumes)
        writer.write(10, newVolumes)
        writer.write(11, deletedVolumes)
        writer.write(12, hasNoVolumes_p)
        writer.write(16, ecShards)
        writer.write(17, newEcShards)
        writer.write(18, deletedEcShards)
        writer.write(19, hasNoEcShards_p)
        writer.write(20, grpcPort)
        writer.write(21, locationUuids)
        writer.write(22, id)
        writer.write(23, _state)
        writer.write(24, diskTags)
        writer.write(25, diskTotalBytes)
        writer.write(26, diskFreeBytes)
        writer.write(27, _volumeDigest)
        writer.write(28, changedVolumes)
        writer.write(1001, topologyID)
        writer.write(1003, openingVolumes)
        writer.write(1004, isOrphaned)
        writer.write(1005, heldVolumes)
        writer.write(1006, directoryPaths)
        writer.write(1007, closedDirectories)
        writer.write(1008, takesDirectives)
        writer.write(1009, absences)
        writer.write(1010, isStopping)
        writer.write(1011, _replicaDigest)
        writer.write(1012, peerFailures)
        writer.write(1013, keyMarks)
        writer.write(1014, isReloadFailing)
        writer.write(1016, shards)
        writer.write(1017, removedShards)
        writer.write(1018, clockLeadSeconds)
        writer.write(1019, clockJumpSeconds)
        writer.write(1020, isClockIndependent)
        writer.write(1021, protocolLevel)
        writer.write(1022, hostID)
        writer.write(1023, readKeyMarks)
        writer.write(1024, _networkID)
        writer.write(1025, witnessedTime)
        writer.write(1026, clockUncountedSeconds)
        writer.write(1040, problems)
        writer.write(1050, savedRecords)
        writer.write(1060, requestCount)
        writer.write(1061, errorCount)
        writer.write(1062, latencyCounts)
        writer.write(1070, site)
        writer.write(1080, usesObjectStore)
        writer.write(1081, isCertificateExpiring)
        writer.write(1082, takesPublicUploads)
        writer.write(1083, tierWarnings)
        writer.write(1084, takesOnlyLocalUploads)
        writer.write(1090, _diskDevice)
        writer.write(1091, diskHoldsMaster)
    }
}

/// weed extension: one problem of a data directory. Sources/Support/Model/DirectoryProblem.swift lists the kinds.
public struct MasterPb_DirectoryProblem: WireMessage {
    public var kind: UInt32 = 0
    public var directory = ""
    public var text = ""
    public var volumeIds: [UInt32] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&kind)
        case 2: try reader.read(&directory)
        case 3: try reader.read(&text)
        case 4: try reader.read(&volumeIds)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, kind)
        writer.write(2, directory)
        writer.write(3, text)
        writer.write(4, volumeIds)
    }
}

/// Sent by the leader after the first heartbeat, and whenever it has an update.
public struct MasterPb_HeartbeatResponse: WireMessage {
    public var volumeSizeLimit: UInt64 = 0
    public var leader = ""
    public var metricsAddress = ""
    public var metricsIntervalSeconds: UInt32 = 0
    public var storageBackends: [MasterPb_StorageBackend] = []
    public var duplicatedUuids: [String] = []
    public var preallocate = false
    public var resendFullVolumeList = false
    public var volumeDigestSupported = false
    public var topologyID = ""
    public var masters: [String] = []
    public var topologyEpoch: UInt64 = 0
    public var closedDirectories: [String] = []
    public var catalogAuthority: UInt64 = 0
    public var acceptsDeltas = false
    public var site: [UInt64] = []
    public var siteInDoubt = false
    public var serverCount: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeSizeLimit)
        case 2: try reader.read(&leader)
        case 3: try reader.read(&metricsAddress)
        case 4: try reader.read(&metricsIntervalSeconds)
        case 5: try reader.read(&storageBackends)
        case 6: try reader.read(&duplicatedUuids)
        case 7: try reader.read(&preallocate)
        case 8: try reader.read(&resendFullVolumeList)
        case 9: try reader.read(&volumeDigestSupported)
        case 1001: try reader.read(&topologyID)
        case 1002: try reader.read(&masters)
        case 1003: try reader.read(&topologyEpoch)
        case 1004: try reader.read(&closedDirectories)
        case 1005: try reader.read(&catalogAuthority)
        case 1006: try reader.read(&acceptsDeltas)
        case 1007: try reader.read(&site)
        case 1020: try reader.read(&siteInDoubt)
        case 1008: try reader.read(&serverCount)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeSizeLimit)
        writer.write(2, leader)
        writer.write(3, metricsAddress)
        writer.write(4, metricsIntervalSeconds)
        writer.write(5, storageBackends)
        writer.write(6, duplicatedUuids)
        writer.write(7, preallocate)
        writer.write(8, resendFullVolumeList)
        writer.write(9, volumeDigestSupported)
        writer.write(1001, topologyID)
        writer.write(1002, masters)
        writer.write(1003, topologyEpoch)
        writer.write(1004, closedDirectories)
        writer.write(1005, catalogAuthority)
        writer.write(1006, acceptsDeltas)
        writer.write(1007, site)
        writer.write(1008, serverCount)
        writer.write(1020, siteInDoubt)
    }
}

/// One data directory.
public struct MasterPb_DiskTag: WireMessage {
    public var diskID: UInt32 = 0
    public var tags: [String] = []
    public var type = ""
    public var maxVolumeCount: Int64 = 0
    public var fileSystem: UInt32 = 0
    public var freeBytes: UInt64 = 0
    public var usableBytes: UInt64 = 0
    public var isOpen = false
    public var isNearlyFull = false
    public var lendsReserve = false
    public var replicaReserve: UInt64 {
        get { _replicaReserve ?? 0 }
        set { _replicaReserve = newValue }
    }
    public var hasReplicaReserve: Bool { _replicaReserve != nil }
    public mutating func clearReplicaReserve() { _replicaReserve = nil }
    private var _replicaReserve: UInt64?
    public var shardReserve: UInt64 = 0
    public var totalBytes: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&diskID)
        case 2: try reader.read(&tags)
        case 3: try reader.read(&type)
        case 4: try reader.read(&maxVolumeCount)
        case 1000: try reader.read(&fileSystem)
        case 1001: try reader.read(&freeBytes)
        case 1002: try reader.read(&usableBytes)
        case 1003: try reader.read(&isOpen)
        case 1004: try reader.read(&isNearlyFull)
        case 1005: try reader.read(&lendsReserve)
        case 1006: try reader.read(&_replicaReserve)
        case 1007: try reader.read(&shardReserve)
        case 1008: try reader.read(&totalBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, diskID)
        writer.write(2, tags)
        writer.write(3, type)
        writer.write(4, maxVolumeCount)
        writer.write(1000, fileSystem)
        writer.write(1001, freeBytes)
        writer.write(1002, usableBytes)
        writer.write(1003, isOpen)
        writer.write(1004, isNearlyFull)
        writer.write(1005, lendsReserve)
        writer.write(1006, _replicaReserve)
        writer.write(1007, shardReserve)
        writer.write(1008, totalBytes)
    }
}

/// One volume in full. replica_placement is xyz as x*100 + y*10 + z; ttl is count*256 + unit.
public struct MasterPb_VolumeInformationMessage: WireMessage {
    public var id: UInt32 = 0
    public var size: UInt64 = 0
    public var collection = ""
    public var fileCount: UInt64 = 0
    public var deleteCount: UInt64 = 0
    public var deletedByteCount: UInt64 = 0
    public var readOnly = false
    public var replicaPlacement: UInt32 = 0
    public var version: UInt32 = 0
    public var ttl: UInt32 = 0
    public var compactRevision: UInt32 = 0
    public var modifiedAtSecond: Int64 = 0
    public var remoteStorageName = ""
    public var remoteStorageKey = ""
    public var diskType = ""
    public var diskID: UInt32 = 0
    public var readOnlyCanDelete = false
    public var readOnlyReason = ""
    public var replicaStatus: VolumeServerPb_ReplicaStatus {
        get { _replicaStatus ?? .init() }
        set { _replicaStatus = newValue }
    }
    public var hasReplicaStatus: Bool { _replicaStatus != nil }
    public mutating func clearReplicaStatus() { _replicaStatus = nil }
    private var _replicaStatus: VolumeServerPb_ReplicaStatus?
    public var isMarkedReadOnly = false
    public var isUnlisted = false
    public var plainReplicaPlacement: UInt32 {
        get { _plainReplicaPlacement ?? 0 }
        set { _plainReplicaPlacement = newValue }
    }
    public var hasPlainReplicaPlacement: Bool { _plainReplicaPlacement != nil }
    public mutating func clearPlainReplicaPlacement() { _plainReplicaPlacement = nil }
    private var _plainReplicaPlacement: UInt32?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&size)
        case 3: try reader.read(&collection)
        case 4: try reader.read(&fileCount)
        case 5: try reader.read(&deleteCount)
        case 6: try reader.read(&deletedByteCount)
        case 7: try reader.read(&readOnly)
        case 8: try reader.read(&replicaPlacement)
        case 9: try reader.read(&version)
        case 10: try reader.read(&ttl)
        case 11: try reader.read(&compactRevision)
        case 12: try reader.read(&modifiedAtSecond)
        case 13: try reader.read(&remoteStorageName)
        case 14: try reader.read(&remoteStorageKey)
        case 15: try reader.read(&diskType)
        case 16: try reader.read(&diskID)
        case 17: try reader.read(&readOnlyCanDelete)
        case 1001: try reader.read(&readOnlyReason)
        case 1002: try reader.read(&_replicaStatus)
        case 1003: try reader.read(&isMarkedReadOnly)
        case 1004: try reader.read(&isUnlisted)
        case 1005: try reader.read(&_plainReplicaPlacement)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, size)
        writer.write(3, collection)
        writer.write(4, fileCount)
        writer.write(5, deleteCount)
        writer.write(6, deletedByteCount)
        writer.write(7, readOnly)
        writer.write(8, replicaPlacement)
        writer.write(9, version)
        writer.write(10, ttl)
        writer.write(11, compactRevision)
        writer.write(12, modifiedAtSecond)
        writer.write(13, remoteStorageName)
        writer.write(14, remoteStorageKey)
        writer.write(15, diskType)
        writer.write(16, diskID)
        writer.write(17, readOnlyCanDelete)
        writer.write(1001, readOnlyReason)
        writer.write(1002, _replicaStatus)
        writer.write(1003, isMarkedReadOnly)
        writer.write(1004, isUnlisted)
        writer.write(1005, _plainReplicaPlacement)
    }
}

/// One volume in a delta.
public struct MasterPb_VolumeShortInformationMessage: WireMessage {
    public var id: UInt32 = 0
    public var collection = ""
    public var replicaPlacement: UInt32 = 0
    public var version: UInt32 = 0
    public var ttl: UInt32 = 0
    public var diskType = ""
    public var diskID: UInt32 = 0
    public var readOnly = false
    public var readOnlyCanDelete = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 3: try reader.read(&collection)
        case 8: try reader.read(&replicaPlacement)
        case 9: try reader.read(&version)
        case 10: try reader.read(&ttl)
        case 15: try reader.read(&diskType)
        case 16: try reader.read(&diskID)
        case 17: try reader.read(&readOnly)
        case 18: try reader.read(&readOnlyCanDelete)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(3, collection)
        writer.write(8, replicaPlacement)
        writer.write(9, version)
        writer.write(10, ttl)
        writer.write(15, diskType)
        writer.write(16, diskID)
        writer.write(17, readOnly)
        writer.write(18, readOnlyCanDelete)
    }
}

/// The shards of one erasure coded volume: bit n of ec_index_bits is shard n.
public struct MasterPb_VolumeEcShardInformationMessage: WireMessage {
    public var id: UInt32 = 0
    public var collection = ""
    public var ecIndexBits: UInt32 = 0
    public var diskType = ""
    public var expireAtSec: UInt64 = 0
    public var diskID: UInt32 = 0
    public var shardSizes: [Int64] = []
    public var fileCount: UInt64 = 0
    public var deleteCount: UInt64 = 0
    public var encodeTsNs: Int64 = 0
    public var dataShards: UInt32 = 0
    public var parityShards: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&ecIndexBits)
        case 4: try reader.read(&diskType)
        case 5: try reader.read(&expireAtSec)
        case 6: try reader.read(&diskID)
        case 7: try reader.read(&shardSizes)
        case 8: try reader.read(&fileCount)
        case 9: try reader.read(&deleteCount)
        case 14: try reader.read(&encodeTsNs)
        case 1001: try reader.read(&dataShards)
        case 1002: try reader.read(&parityShards)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, collection)
        writer.write(3, ecIndexBits)
        writer.write(4, diskType)
        writer.write(5, expireAtSec)
        writer.write(6, diskID)
        writer.write(7, shardSizes)
        writer.write(8, fileCount)
        writer.write(9, deleteCount)
        writer.write(14, encodeTsNs)
        writer.write(1001, dataShards)
        writer.write(1002, parityShards)
    }
}

/// A tier for cold volumes.
public struct MasterPb_StorageBackend: WireMessage {
    public var type = ""
    public var id = ""
    public var properties: [String: String] = [:]
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&type)
        case 2: try reader.read(&id)
        case 3: try reader.read(&properties)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, type)
        writer.write(2, id)
        writer.write(3, properties)
    }
}
