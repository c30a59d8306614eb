// Written by tools/dev/generate-messages from volume_copy.proto: change that, not this.
// swift-format-ignore-file

/// is_joining is sent by a leader with a catalog: the copy may lag, and stays inactive until the leader reconciles it.
public struct VolumeServerPb_VolumeCopyRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var replication = ""
    public var ttl = ""
    public var sourceDataNode = ""
    public var diskType = ""
    public var ioBytePerSecond: Int64 = 0
    public var isJoining = false
    public var sourceIdentity = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&replication)
        case 4: try reader.read(&ttl)
        case 5: try reader.read(&sourceDataNode)
        case 6: try reader.read(&diskType)
        case 7: try reader.read(&ioBytePerSecond)
        case 1002: try reader.read(&isJoining)
        case 1003: try reader.read(&sourceIdentity)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, replication)
        writer.write(4, ttl)
        writer.write(5, sourceDataNode)
        writer.write(6, diskType)
        writer.write(7, ioBytePerSecond)
        writer.write(1002, isJoining)
        writer.write(1003, sourceIdentity)
    }
}

public struct VolumeServerPb_VolumeCopyResponse: WireMessage {
    public var lastAppendAtNs: UInt64 = 0
    public var processedBytes: Int64 = 0
    public var checkedBytes: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&lastAppendAtNs)
        case 2: try reader.read(&processedBytes)
        case 1002: try reader.read(&checkedBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, lastAppendAtNs)
        writer.write(2, processedBytes)
        writer.write(1002, checkedBytes)
    }
}

/// A compaction_revision of 4294967295 matches any revision. start_offset and holder are weed extensions: the caller
/// already has the data file up to start_offset, and holder is the host:port of the destination server.
public struct VolumeServerPb_CopyFileRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var ext = ""
    public var compactionRevision: UInt32 = 0
    public var stopOffset: UInt64 = 0
    public var collection = ""
    public var isEcVolume = false
    public var ignoreSourceFileNotFound = false
    public var startOffset: UInt64 = 0
    public var holder = ""
    public var acceptsThin = false
    public var acceptsLoss = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&ext)
        case 3: try reader.read(&compactionRevision)
        case 4: try reader.read(&stopOffset)
        case 5: try reader.read(&collection)
        case 6: try reader.read(&isEcVolume)
        case 7: try reader.read(&ignoreSourceFileNotFound)
        case 1001: try reader.read(&startOffset)
        case 1002: try reader.read(&holder)
        case 1003: try reader.read(&acceptsThin)
        case 1004: try reader.read(&acceptsLoss)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, ext)
        writer.write(3, compactionRevision)
        writer.write(4, stopOffset)
        writer.write(5, collection)
        writer.write(6, isEcVolume)
        writer.write(7, ignoreSourceFileNotFound)
        writer.write(1001, startOffset)
        writer.write(1002, holder)
        writer.write(1003, acceptsThin)
        writer.write(1004, acceptsLoss)
    }
}

/// modified_ts_ns is set only in the first piece. start_offset (weed extension) echoes the request in every piece; a
/// server that does not support it returns 0 and sends the whole file.
public struct VolumeServerPb_CopyFileResponse: WireMessage {
    public var fileContent: [UInt8] = []
    public var modifiedTsNs: Int64 = 0
    public var startOffset: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&fileContent)
        case 2: try reader.read(&modifiedTsNs)
        case 1001: try reader.read(&startOffset)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, fileContent)
        writer.write(2, modifiedTsNs)
        writer.write(1001, startOffset)
    }
}

public struct VolumeServerPb_ReadNeedleBlobRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var offset: Int64 = 0
    public var size: Int32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 3: try reader.read(&offset)
        case 4: try reader.read(&size)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(3, offset)
        writer.write(4, size)
    }
}

public struct VolumeServerPb_ReadNeedleBlobResponse: WireMessage {
    public var needleBlob: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&needleBlob)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, needleBlob)
    }
}

public struct VolumeServerPb_ReadNeedleMetaRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var needleID: UInt64 = 0
    public var offset: Int64 = 0
    public var size: Int32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&needleID)
        case 3: try reader.read(&offset)
        case 4: try reader.read(&size)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, needleID)
        writer.write(3, offset)
        writer.write(4, size)
    }
}

public struct VolumeServerPb_ReadNeedleMetaResponse: WireMessage {
    public var cookie: UInt32 = 0
    public var lastModified: UInt64 = 0
    public var crc: UInt32 = 0
    public var ttl = ""
    public var appendAtNs: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&cookie)
        case 2: try reader.read(&lastModified)
        case 3: try reader.read(&crc)
        case 4: try reader.read(&ttl)
        case 5: try reader.read(&appendAtNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, cookie)
        writer.write(2, lastModified)
        writer.write(3, crc)
        writer.write(4, ttl)
        writer.write(5, appendAtNs)
    }
}

public struct VolumeServerPb_WriteNeedleBlobRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var needleID: UInt64 = 0
    public var size: Int32 = 0
    public var needleBlob: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&needleID)
        case 3: try reader.read(&size)
        case 4: try reader.read(&needleBlob)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, needleID)
        writer.write(3, size)
        writer.write(4, needleBlob)
    }
}

public struct VolumeServerPb_WriteNeedleBlobResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeTailSenderRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var sinceNs: UInt64 = 0
    public var idleTimeoutSeconds: UInt32 = 0
    public var excludedTopologyID = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&sinceNs)
        case 3: try reader.read(&idleTimeoutSeconds)
        case 1003: try reader.read(&excludedTopologyID)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, sinceNs)
        writer.write(3, idleTimeoutSeconds)
        writer.write(1003, excludedTopologyID)
    }
}

public struct VolumeServerPb_VolumeTailSenderResponse: WireMessage {
    public var needleHeader: [UInt8] = []
    public var needleBody: [UInt8] = []
    public var isLastChunk = false
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&needleHeader)
        case 2: try reader.read(&needleBody)
        case 3: try reader.read(&isLastChunk)
        case 4: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, needleHeader)
        writer.write(2, needleBody)
        writer.write(3, isLastChunk)
        writer.write(4, version)
    }
}

public struct VolumeServerPb_VolumeTailReceiverRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var sinceNs: UInt64 = 0
    public var idleTimeoutSeconds: UInt32 = 0
    public var sourceVolumeServer = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&sinceNs)
        case 3: try reader.read(&idleTimeoutSeconds)
        case 4: try reader.read(&sourceVolumeServer)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, sinceNs)
        writer.write(3, idleTimeoutSeconds)
        writer.write(4, sourceVolumeServer)
    }
}

public struct VolumeServerPb_VolumeTailReceiverResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_ReadVolumeFileStatusRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var acceptsThin = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 1001: try reader.read(&acceptsThin)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(1001, acceptsThin)
    }
}

/// gap_bytes and is_read_only_for_gaps are weed extensions. A gap is a damaged region of unknown content that an index
/// rebuild skipped. A server that sends gap_bytes, even 0, has every other damaged file in its index.
public struct VolumeServerPb_ReadVolumeFileStatusResponse: WireMessage {
    public var volumeID: UInt32 = 0
    public var idxFileTimestampSeconds: UInt64 = 0
    public var idxFileSize: UInt64 = 0
    public var datFileTimestampSeconds: UInt64 = 0
    public var datFileSize: UInt64 = 0
    public var fileCount: UInt64 = 0
    public var compactionRevision: UInt32 = 0
    public var collection = ""
    public var diskType = ""
    public var volumeInfo: VolumeServerPb_VolumeInfo {
        get { _volumeInfo ?? .init() }
        set { _volumeInfo = newValue }
    }
    public var hasVolumeInfo: Bool { _volumeInfo != nil }
    public mutating func clearVolumeInfo() { _volumeInfo = nil }
    private var _volumeInfo: VolumeServerPb_VolumeInfo?
    public var version: UInt32 = 0
    public var gapBytes: UInt64 {
        get { _gapBytes ?? 0 }
        set { _gapBytes = newValue }
    }
    public var hasGapBytes: Bool { _gapBytes != nil }
    public mutating func clearGapBytes() { _gapBytes = nil }
    private var _gapBytes: UInt64?
    public var isReadOnlyForGaps = false
    public var gapEnd: UInt64 = 0
    public var plainSize: UInt64 {
        get { _plainSize ?? 0 }
        set { _plainSize = newValue }
    }
    public var hasPlainSize: Bool { _plainSize != nil }
    public mutating func clearPlainSize() { _plainSize = nil }
    private var _plainSize: UInt64?
    public var datFileID: UInt64 = 0
    public var isThin = false
    public var objectsID: UInt64 = 0
    public var objectsSize: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&idxFileTimestampSeconds)
        case 3: try reader.read(&idxFileSize)
        case 4: try reader.read(&datFileTimestampSeconds)
        case 5: try reader.read(&datFileSize)
        case 6: try reader.read(&fileCount)
        case 7: try reader.read(&compactionRevision)
        case 8: try reader.read(&collection)
        case 9: try reader.read(&diskType)
        case 10: try reader.read(&_volumeInfo)
        case 11: try reader.read(&version)
        case 1001: try reader.read(&_gapBytes)
        case 1002: try reader.read(&isReadOnlyForGaps)
        case 1003: try reader.read(&gapEnd)
        case 1004: try reader.read(&_plainSize)
        case 1005: try reader.read(&datFileID)
        case 1006: try reader.read(&isThin)
        case 1007: try reader.read(&objectsID)
        case 1008: try reader.read(&objectsSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, idxFileTimestampSeconds)
        writer.write(3, idxFileSize)
        writer.write(4, datFileTimestampSeconds)
        writer.write(5, datFileSize)
        writer.write(6, fileCount)
        writer.write(7, compactionRevision)
        writer.write(8, collection)
        writer.write(9, diskType)
        writer.write(10, _volumeInfo)
        writer.write(11, version)
        writer.write(1001, _gapBytes)
        writer.write(1002, isReadOnlyForGaps)
        writer.write(1003, gapEnd)
        writer.write(1004, _plainSize)
        writer.write(1005, datFileID)
        writer.write(1006, isThin)
        writer.write(1007, objectsID)
        writer.write(1008, objectsSize)
    }
}

public struct VolumeServerPb_RemoteFile: WireMessage {
    public var backendType = ""
    public var backendID = ""
    public var key = ""
    public var offset: UInt64 = 0
    public var fileSize: UInt64 = 0
    public var modifiedTime: UInt64 = 0
    public var `extension` = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&backendType)
        case 2: try reader.read(&backendID)
        case 3: try reader.read(&key)
        case 4: try reader.read(&offset)
        case 5: try reader.read(&fileSize)
        case 6: try reader.read(&modifiedTime)
        case 7: try reader.read(&`extension`)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, backendType)
        writer.write(2, backendID)
        writer.write(3, key)
        writer.write(4, offset)
        writer.write(5, fileSize)
        writer.write(6, modifiedTime)
        writer.write(7, `extension`)
    }
}

/// What a .vif file holds.
public struct VolumeServerPb_VolumeInfo: WireMessage {
    public var files: [VolumeServerPb_RemoteFile] = []
    public var version: UInt32 = 0
    public var replication = ""
    public var bytesOffset: UInt32 = 0
    public var datFileSize: Int64 = 0
    public var expireAtSec: UInt64 = 0
    public var readOnly = false
    public var ecShardConfig: VolumeServerPb_EcShardConfig {
        get { _ecShardConfig ?? .init() }
        set { _ecShardConfig = newValue }
    }
    public var hasEcShardConfig: Bool { _ecShardConfig != nil }
    public mutating func clearEcShardConfig() { _ecShardConfig = nil }
    private var _ecShardConfig: VolumeServerPb_EcShardConfig?
    public var readOnlyCanDelete = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&files)
        case 2: try reader.read(&version)
        case 3: try reader.read(&replication)
        case 4: try reader.read(&bytesOffset)
        case 5: try reader.read(&datFileSize)
        case 6: try reader.read(&expireAtSec)
        case 7: try reader.read(&readOnly)
        case 8: try reader.read(&_ecShardConfig)
        case 9: try reader.read(&readOnlyCanDelete)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, files)
        writer.write(2, version)
        writer.write(3, replication)
        writer.write(4, bytesOffset)
        writer.write(5, datFileSize)
        writer.write(6, expireAtSec)
        writer.write(7, readOnly)
        writer.write(8, _ecShardConfig)
        writer.write(9, readOnlyCanDelete)
    }
}

public struct VolumeServerPb_VolumeNeedleStatusRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var needleID: UInt64 = 0
    public var acceptsLoss = false
    public var verifiesTiered = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&needleID)
        case 1001: try reader.read(&acceptsLoss)
        case 1002: try reader.read(&verifiesTiered)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, needleID)
        writer.write(1001, acceptsLoss)
        writer.write(1002, verifiesTiered)
    }
}

public struct VolumeServerPb_VolumeNeedleStatusResponse: WireMessage {
    public var needleID: UInt64 = 0
    public var cookie: UInt32 = 0
    public var size: UInt32 = 0
    public var lastModified: UInt64 = 0
    public var crc: UInt32 = 0
    public var ttl = ""
    public var metadataDigest: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&needleID)
        case 2: try reader.read(&cookie)
        case 3: try reader.read(&size)
        case 4: try reader.read(&lastModified)
        case 5: try reader.read(&crc)
        case 6: try reader.read(&ttl)
        case 1001: try reader.read(&metadataDigest)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, needleID)
        writer.write(2, cookie)
        writer.write(3, size)
        writer.write(4, lastModified)
        writer.write(5, crc)
        writer.write(6, ttl)
        writer.write(1001, metadataDigest)
    }
}

public struct VolumeServerPb_EcShardConfig: WireMessage {
    public var dataShards: UInt32 = 0
    public var parityShards: UInt32 = 0
    public var encodeTsNs: Int64 = 0
    public var blockSize: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&dataShards)
        case 2: try reader.read(&parityShards)
        case 3: try reader.read(&encodeTsNs)
        case 4: try reader.read(&blockSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, dataShards)
        writer.write(2, parityShards)
        writer.write(3, encodeTsNs)
        writer.write(4, blockSize)
    }
}

public struct VolumeServerPb_VolumeSyncStatusRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
    }
}

public struct VolumeServerPb_VolumeSyncStatusResponse: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var replication = ""
    public var ttl = ""
    public var tailOffset: UInt64 = 0
    public var compactRevision: UInt32 = 0
    public var idxFileSize: UInt64 = 0
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 4: try reader.read(&replication)
        case 5: try reader.read(&ttl)
        case 6: try reader.read(&tailOffset)
        case 7: try reader.read(&compactRevision)
        case 8: try reader.read(&idxFileSize)
        case 9: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(4, replication)
        writer.write(5, ttl)
        writer.write(6, tailOffset)
        writer.write(7, compactRevision)
        writer.write(8, idxFileSize)
        writer.write(9, version)
    }
}

public struct VolumeServerPb_VolumeIncrementalCopyRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var sinceNs: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&sinceNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, sinceNs)
    }
}

public struct VolumeServerPb_VolumeIncrementalCopyResponse: WireMessage {
    public var fileContent: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&fileContent)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, fileContent)
    }
}

public struct VolumeServerPb_ReadAllNeedlesRequest: WireMessage {
    public var volumeIds: [UInt32] = []
    public var withoutData = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeIds)
        case 1001: try reader.read(&withoutData)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeIds)
        writer.write(1001, withoutData)
    }
}

public struct VolumeServerPb_ReadAllNeedlesResponse: WireMessage {
    public var volumeID: UInt32 = 0
    public var needleID: UInt64 = 0
    public var cookie: UInt32 = 0
    public var needleBlob: [UInt8] = []
    public var needleBlobCompressed = false
    public var lastModified: UInt64 = 0
    public var crc: UInt32 = 0
    public var name: [UInt8] = []
    public var mime: [UInt8] = []
    public var dataSize: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&needleID)
        case 3: try reader.read(&cookie)
        case 5: try reader.read(&needleBlob)
        case 6: try reader.read(&needleBlobCompressed)
        case 7: try reader.read(&lastModified)
        case 8: try reader.read(&crc)
        case 9: try reader.read(&name)
        case 10: try reader.read(&mime)
        case 1001: try reader.read(&dataSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, needleID)
        writer.write(3, cookie)
        writer.write(5, needleBlob)
        writer.write(6, needleBlobCompressed)
        writer.write(7, lastModified)
        writer.write(8, crc)
        writer.write(9, name)
        writer.write(10, mime)
        writer.write(1001, dataSize)
    }
}

/// The first message carries info, and each later message a piece of the file.
public struct VolumeServerPb_ReceiveFileRequest: WireMessage {
    public var info: VolumeServerPb_ReceiveFileInfo {
        get { _info ?? .init() }
        set { _info = newValue }
    }
    public var hasInfo: Bool { _info != nil }
    public mutating func clearInfo() { _info = nil }
    private var _info: VolumeServerPb_ReceiveFileInfo?
    public var fileContent: [UInt8] {
        get { _fileContent ?? [] }
        set { _fileContent = newValue }
    }
    public var hasFileContent: Bool { _fileContent != nil }
    public mutating func clearFileContent() { _fileContent = nil }
    private var _fileContent: [UInt8]?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_info)
        case 2: try reader.read(&_fileContent)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _info)
        writer.write(2, _fileContent)
    }
}

public struct VolumeServerPb_ReceiveFileInfo: WireMessage {
    public var volumeID: UInt32 = 0
    public var ext = ""
    public var collection = ""
    public var isEcVolume = false
    public var shardID: UInt32 = 0
    public var fileSize: UInt64 = 0
    public var diskID: UInt32 = 0
    public var diskType = ""
    public var mounts = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&ext)
        case 3: try reader.read(&collection)
        case 4: try reader.read(&isEcVolume)
        case 5: try reader.read(&shardID)
        case 6: try reader.read(&fileSize)
        case 7: try reader.read(&diskID)
        case 12: try reader.read(&diskType)
        case 1001: try reader.read(&mounts)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, ext)
        writer.write(3, collection)
        writer.write(4, isEcVolume)
        writer.write(5, shardID)
        writer.write(6, fileSize)
        writer.write(7, diskID)
        writer.write(12, diskType)
        writer.write(1001, mounts)
    }
}

public struct VolumeServerPb_ReceiveFileResponse: WireMessage {
    public var bytesWritten: UInt64 = 0
    public var error = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&bytesWritten)
        case 2: try reader.read(&error)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, bytesWritten)
        writer.write(2, error)
    }
}
