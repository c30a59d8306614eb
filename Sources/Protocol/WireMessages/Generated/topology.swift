// Written by tools/dev/generate-messages from topology.proto: change that, not this.
// swift-format-ignore-file

/// The volumes of one disk type, at any level of the topology.
public struct MasterPb_DiskInfo: WireMessage {
    public var type = ""
    public var volumeCount: Int64 = 0
    public var maxVolumeCount: Int64 = 0
    public var freeVolumeCount: Int64 = 0
    public var activeVolumeCount: Int64 = 0
    public var volumeInfos: [MasterPb_VolumeInformationMessage] = []
    public var ecShardInfos: [MasterPb_VolumeEcShardInformationMessage] = []
    public var remoteVolumeCount: Int64 = 0
    public var diskID: UInt32 = 0
    public var tags: [String] = []
    public var maxVolumeCountByDisk: [UInt32: Int64] = [:]
    public var diskTotalBytes: UInt64 = 0
    public var diskFreeBytes: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&type)
        case 2: try reader.read(&volumeCount)
        case 3: try reader.read(&maxVolumeCount)
        case 4: try reader.read(&freeVolumeCount)
        case 5: try reader.read(&activeVolumeCount)
        case 6: try reader.read(&volumeInfos)
        case 7: try reader.read(&ecShardInfos)
        case 8: try reader.read(&remoteVolumeCount)
        case 9: try reader.read(&diskID)
        case 10: try reader.read(&tags)
        case 11: try reader.read(&maxVolumeCountByDisk)
        case 12: try reader.read(&diskTotalBytes)
        case 13: try reader.read(&diskFreeBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, type)
        writer.write(2, volumeCount)
        writer.write(3, maxVolumeCount)
        writer.write(4, freeVolumeCount)
        writer.write(5, activeVolumeCount)
        writer.write(6, volumeInfos)
        writer.write(7, ecShardInfos)
        writer.write(8, remoteVolumeCount)
        writer.write(9, diskID)
        writer.write(10, tags)
        writer.write(11, maxVolumeCountByDisk)
        writer.write(12, diskTotalBytes)
        writer.write(13, diskFreeBytes)
    }
}

public struct MasterPb_DataNodeInfo: WireMessage {
    public var id = ""
    public var diskInfos: [String: MasterPb_DiskInfo] = [:]
    public var grpcPort: UInt32 = 0
    public var address = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&diskInfos)
        case 3: try reader.read(&grpcPort)
        case 4: try reader.read(&address)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, diskInfos)
        writer.write(3, grpcPort)
        writer.write(4, address)
    }
}

public struct MasterPb_RackInfo: WireMessage {
    public var id = ""
    public var dataNodeInfos: [MasterPb_DataNodeInfo] = []
    public var diskInfos: [String: MasterPb_DiskInfo] = [:]
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&dataNodeInfos)
        case 3: try reader.read(&diskInfos)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, dataNodeInfos)
        writer.write(3, diskInfos)
    }
}

public struct MasterPb_DataCenterInfo: WireMessage {
    public var id = ""
    public var rackInfos: [MasterPb_RackInfo] = []
    public var diskInfos: [String: MasterPb_DiskInfo] = [:]
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&rackInfos)
        case 3: try reader.read(&diskInfos)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, rackInfos)
        writer.write(3, diskInfos)
    }
}

public struct MasterPb_TopologyInfo: WireMessage {
    public var id = ""
    public var dataCenterInfos: [MasterPb_DataCenterInfo] = []
    public var diskInfos: [String: MasterPb_DiskInfo] = [:]
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&dataCenterInfos)
        case 3: try reader.read(&diskInfos)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, dataCenterInfos)
        writer.write(3, diskInfos)
    }
}

public struct MasterPb_VolumeListRequest: WireMessage {
    public var collection = ""
    public var volumeIds: [UInt32] = []
    public var defaultCollectionOnly = false
    public var remoteStorageName = ""
    public var localVolumeOnly = false
    public var topologyOnly = false
    public var marksUnlisted = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&collection)
        case 2: try reader.read(&volumeIds)
        case 3: try reader.read(&defaultCollectionOnly)
        case 4: try reader.read(&remoteStorageName)
        case 5: try reader.read(&localVolumeOnly)
        case 6: try reader.read(&topologyOnly)
        case 1001: try reader.read(&marksUnlisted)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, collection)
        writer.write(2, volumeIds)
        writer.write(3, defaultCollectionOnly)
        writer.write(4, remoteStorageName)
        writer.write(5, localVolumeOnly)
        writer.write(6, topologyOnly)
        writer.write(1001, marksUnlisted)
    }
}

public struct MasterPb_VolumeListResponse: WireMessage {
    public var topologyInfo: MasterPb_TopologyInfo {
        get { _topologyInfo ?? .init() }
        set { _topologyInfo = newValue }
    }
    public var hasTopologyInfo: Bool { _topologyInfo != nil }
    public mutating func clearTopologyInfo() { _topologyInfo = nil }
    private var _topologyInfo: MasterPb_TopologyInfo?
    public var volumeSizeLimitMb: UInt64 = 0
    public var unwritableReasons: [UInt32: String] = [:]
    public var unservedVolumes: [UInt32: String] = [:]
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_topologyInfo)
        case 2: try reader.read(&volumeSizeLimitMb)
        case 1001: try reader.read(&unwritableReasons)
        case 1002: try reader.read(&unservedVolumes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _topologyInfo)
        writer.write(2, volumeSizeLimitMb)
        writer.write(1001, unwritableReasons)
        writer.write(1002, unservedVolumes)
    }
}

public struct MasterPb_VolumeListStreamResponse: WireMessage {
    public var header: MasterPb_VolumeListResponse {
        get { _header ?? .init() }
        set { _header = newValue }
    }
    public var hasHeader: Bool { _header != nil }
    public mutating func clearHeader() { _header = nil }
    private var _header: MasterPb_VolumeListResponse?
    public var dataCenter = ""
    public var rack = ""
    public var dataNode = ""
    public var diskType = ""
    public var volumeInfos: [MasterPb_VolumeInformationMessage] = []
    public var ecShardInfos: [MasterPb_VolumeEcShardInformationMessage] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_header)
        case 2: try reader.read(&dataCenter)
        case 3: try reader.read(&rack)
        case 4: try reader.read(&dataNode)
        case 5: try reader.read(&diskType)
        case 6: try reader.read(&volumeInfos)
        case 7: try reader.read(&ecShardInfos)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _header)
        writer.write(2, dataCenter)
        writer.write(3, rack)
        writer.write(4, dataNode)
        writer.write(5, diskType)
        writer.write(6, volumeInfos)
        writer.write(7, ecShardInfos)
    }
}
