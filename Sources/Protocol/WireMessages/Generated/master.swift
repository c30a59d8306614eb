// Written by tools/dev/generate-messages from master.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `master_pb.Seaweed`.
public enum MasterPb_Seaweed {
    public static let sendHeartbeat = BidirectionalMethod<
        MasterPb_Heartbeat, MasterPb_HeartbeatResponse
    >("/master_pb.Seaweed/SendHeartbeat")
    public static let keepConnected = BidirectionalMethod<
        MasterPb_KeepConnectedRequest, MasterPb_KeepConnectedResponse
    >("/master_pb.Seaweed/KeepConnected")
    public static let lookupVolume = UnaryMethod<
        MasterPb_LookupVolumeRequest, MasterPb_LookupVolumeResponse
    >("/master_pb.Seaweed/LookupVolume")
    public static let assign = UnaryMethod<
        MasterPb_AssignRequest, MasterPb_AssignResponse
    >("/master_pb.Seaweed/Assign")
    public static let streamAssign = BidirectionalMethod<
        MasterPb_AssignRequest, MasterPb_AssignResponse
    >("/master_pb.Seaweed/StreamAssign")
    public static let statistics = UnaryMethod<
        MasterPb_StatisticsRequest, MasterPb_StatisticsResponse
    >("/master_pb.Seaweed/Statistics")
    public static let collectionList = UnaryMethod<
        MasterPb_CollectionListRequest, MasterPb_CollectionListResponse
    >("/master_pb.Seaweed/CollectionList")
    public static let collectionDelete = UnaryMethod<
        MasterPb_CollectionDeleteRequest, MasterPb_CollectionDeleteResponse
    >("/master_pb.Seaweed/CollectionDelete")
    public static let volumeList = UnaryMethod<
        MasterPb_VolumeListRequest, MasterPb_VolumeListResponse
    >("/master_pb.Seaweed/VolumeList")
    public static let volumeListStream = ServerStreamingMethod<
        MasterPb_VolumeListRequest, MasterPb_VolumeListStreamResponse
    >("/master_pb.Seaweed/VolumeListStream")
    public static let lookupEcVolume = UnaryMethod<
        MasterPb_LookupEcVolumeRequest, MasterPb_LookupEcVolumeResponse
    >("/master_pb.Seaweed/LookupEcVolume")
    public static let vacuumVolume = UnaryMethod<
        MasterPb_VacuumVolumeRequest, MasterPb_VacuumVolumeResponse
    >("/master_pb.Seaweed/VacuumVolume")
    public static let disableVacuum = UnaryMethod<
        MasterPb_DisableVacuumRequest, MasterPb_DisableVacuumResponse
    >("/master_pb.Seaweed/DisableVacuum")
    public static let enableVacuum = UnaryMethod<
        MasterPb_EnableVacuumRequest, MasterPb_EnableVacuumResponse
    >("/master_pb.Seaweed/EnableVacuum")
    public static let volumeMarkReadonly = UnaryMethod<
        MasterPb_VolumeMarkReadonlyRequest, MasterPb_VolumeMarkReadonlyResponse
    >("/master_pb.Seaweed/VolumeMarkReadonly")
    public static let getMasterConfiguration = UnaryMethod<
        MasterPb_GetMasterConfigurationRequest, MasterPb_GetMasterConfigurationResponse
    >("/master_pb.Seaweed/GetMasterConfiguration")
    public static let listClusterNodes = UnaryMethod<
        MasterPb_ListClusterNodesRequest, MasterPb_ListClusterNodesResponse
    >("/master_pb.Seaweed/ListClusterNodes")
    public static let leaseAdminToken = UnaryMethod<
        MasterPb_LeaseAdminTokenRequest, MasterPb_LeaseAdminTokenResponse
    >("/master_pb.Seaweed/LeaseAdminToken")
    public static let releaseAdminToken = UnaryMethod<
        MasterPb_ReleaseAdminTokenRequest, MasterPb_ReleaseAdminTokenResponse
    >("/master_pb.Seaweed/ReleaseAdminToken")
    public static let getAdminLockStatus = UnaryMethod<
        MasterPb_GetAdminLockStatusRequest, MasterPb_GetAdminLockStatusResponse
    >("/master_pb.Seaweed/GetAdminLockStatus")
    public static let ping = UnaryMethod<
        MasterPb_PingRequest, MasterPb_PingResponse
    >("/master_pb.Seaweed/Ping")
    public static let raftListClusterServers = UnaryMethod<
        MasterPb_RaftListClusterServersRequest, MasterPb_RaftListClusterServersResponse
    >("/master_pb.Seaweed/RaftListClusterServers")
    public static let raftAddServer = UnaryMethod<
        MasterPb_RaftAddServerRequest, MasterPb_RaftAddServerResponse
    >("/master_pb.Seaweed/RaftAddServer")
    public static let raftRemoveServer = UnaryMethod<
        MasterPb_RaftRemoveServerRequest, MasterPb_RaftRemoveServerResponse
    >("/master_pb.Seaweed/RaftRemoveServer")
    public static let raftLeadershipTransfer = UnaryMethod<
        MasterPb_RaftLeadershipTransferRequest, MasterPb_RaftLeadershipTransferResponse
    >("/master_pb.Seaweed/RaftLeadershipTransfer")
    public static let volumeGrow = UnaryMethod<
        MasterPb_VolumeGrowRequest, MasterPb_VolumeGrowResponse
    >("/master_pb.Seaweed/VolumeGrow")
    public static let collectionStatistics = UnaryMethod<
        MasterPb_CollectionStatisticsRequest, MasterPb_CollectionStatisticsResponse
    >("/master_pb.Seaweed/CollectionStatistics")
    public static let requestReplicaChange = UnaryMethod<
        MasterPb_ReplicaChangeRequest, MasterPb_ReplicaChangeResponse
    >("/master_pb.Seaweed/RequestReplicaChange")
    public static let requestReplication = UnaryMethod<
        MasterPb_ReplicationRequest, MasterPb_ReplicationResponse
    >("/master_pb.Seaweed/RequestReplication")
    public static let requestLease = UnaryMethod<
        MasterPb_LeaseRequest, MasterPb_LeaseResponse
    >("/master_pb.Seaweed/RequestLease")
    public static let lookupShards = UnaryMethod<
        MasterPb_LookupShardsRequest, MasterPb_LookupShardsResponse
    >("/master_pb.Seaweed/LookupShards")
}

public struct MasterPb_LookupShardsRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var encodingID: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&encodingID)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, encodingID)
    }
}

/// Every copy on a connected server; the intact ones come first.
public struct MasterPb_LookupShardsResponse: WireMessage {
    public var locations: [VolumeServerPb_ShardLocation] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&locations)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, locations)
    }
}

/// A tool has copied a volume to the calling server, or wants it deleted there. Returns when the change is done.
/// url is the caller's host:port. kind: 1 join, 2 remove. only_empty: refuse to remove a replica that has files.
public struct MasterPb_ReplicaChangeRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var url = ""
    public var directoryID = ""
    public var kind: UInt32 = 0
    public var onlyEmpty = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&url)
        case 3: try reader.read(&directoryID)
        case 4: try reader.read(&kind)
        case 5: try reader.read(&onlyEmpty)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, url)
        writer.write(3, directoryID)
        writer.write(4, kind)
        writer.write(5, onlyEmpty)
    }
}

/// A tool's request for another replication setting, passed on by the volume server at url.
public struct MasterPb_ReplicationRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var url = ""
    public var replication = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&url)
        case 3: try reader.read(&replication)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, url)
        writer.write(3, replication)
    }
}

/// The committed setting of the volume's replicas, which for an encoded volume may be above the requested one.
public struct MasterPb_ReplicationResponse: WireMessage {
    public var replication = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&replication)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, replication)
    }
}

public struct MasterPb_ReplicaChangeResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

/// A replica's request that the leader confirm its membership.
public struct MasterPb_LeaseRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var directory: UInt64 = 0
    public var catalogAuthority: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&directory)
        case 3: try reader.read(&catalogAuthority)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, directory)
        writer.write(3, catalogAuthority)
    }
}

public struct MasterPb_LeaseResponse: WireMessage {
    public var isMember = false
    public var term: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&isMember)
        case 2: try reader.read(&term)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, isMember)
        writer.write(2, term)
    }
}

/// Sent once by a client; it keeps its side of the stream open.
public struct MasterPb_KeepConnectedRequest: WireMessage {
    public var clientType = ""
    public var clientAddress = ""
    public var version = ""
    public var filerGroup = ""
    public var dataCenter = ""
    public var rack = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&clientType)
        case 3: try reader.read(&clientAddress)
        case 4: try reader.read(&version)
        case 5: try reader.read(&filerGroup)
        case 6: try reader.read(&dataCenter)
        case 7: try reader.read(&rack)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, clientType)
        writer.write(3, clientAddress)
        writer.write(4, version)
        writer.write(5, filerGroup)
        writer.write(6, dataCenter)
        writer.write(7, rack)
    }
}

/// Volumes added to or removed from a server; within a message, additions take precedence.
public struct MasterPb_VolumeLocation: WireMessage {
    public var url = ""
    public var publicURL = ""
    public var newVids: [UInt32] = []
    public var deletedVids: [UInt32] = []
    public var leader = ""
    public var dataCenter = ""
    public var grpcPort: UInt32 = 0
    public var newEcVids: [UInt32] = []
    public var deletedEcVids: [UInt32] = []
    public var remoteVids: [UInt32] = []
    public var readOnlyVids: [UInt32] = []
    public var readOnlyCanDeleteVids: [UInt32] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&url)
        case 2: try reader.read(&publicURL)
        case 3: try reader.read(&newVids)
        case 4: try reader.read(&deletedVids)
        case 5: try reader.read(&leader)
        case 6: try reader.read(&dataCenter)
        case 7: try reader.read(&grpcPort)
        case 8: try reader.read(&newEcVids)
        case 9: try reader.read(&deletedEcVids)
        case 10: try reader.read(&remoteVids)
        case 11: try reader.read(&readOnlyVids)
        case 12: try reader.read(&readOnlyCanDeleteVids)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, url)
        writer.write(2, publicURL)
        writer.write(3, newVids)
        writer.write(4, deletedVids)
        writer.write(5, leader)
        writer.write(6, dataCenter)
        writer.write(7, grpcPort)
        writer.write(8, newEcVids)
        writer.write(9, deletedEcVids)
        writer.write(10, remoteVids)
        writer.write(11, readOnlyVids)
        writer.write(12, readOnlyCanDeleteVids)
    }
}

/// A filer, gateway, broker or master joined or left.
public struct MasterPb_ClusterNodeUpdate: WireMessage {
    public var nodeType = ""
    public var address = ""
    public var isAdd = false
    public var filerGroup = ""
    public var createdAtNs: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&nodeType)
        case 2: try reader.read(&address)
        case 4: try reader.read(&isAdd)
        case 5: try reader.read(&filerGroup)
        case 6: try reader.read(&createdAtNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, nodeType)
        writer.write(2, address)
        writer.write(4, isAdd)
        writer.write(5, filerGroup)
        writer.write(6, createdAtNs)
    }
}

/// Any combination of the fields may be set; this is not a oneof.
public struct MasterPb_KeepConnectedResponse: WireMessage {
    public var volumeLocation: MasterPb_VolumeLocation {
        get { _volumeLocation ?? .init() }
        set { _volumeLocation = newValue }
    }
    public var hasVolumeLocation: Bool { _volumeLocation != nil }
    public mutating func clearVolumeLocation() { _volumeLocation = nil }
    private var _volumeLocation: MasterPb_VolumeLocation?
    public var clusterNodeUpdate: MasterPb_ClusterNodeUpdate {
        get { _clusterNodeUpdate ?? .init() }
        set { _clusterNodeUpdate = newValue }
    }
    public var hasClusterNodeUpdate: Bool { _clusterNodeUpdate != nil }
    public mutating func clearClusterNodeUpdate() { _clusterNodeUpdate = nil }
    private var _clusterNodeUpdate: MasterPb_ClusterNodeUpdate?
    public var lockRingUpdate: MasterPb_LockRingUpdate {
        get { _lockRingUpdate ?? .init() }
        set { _lockRingUpdate = newValue }
    }
    public var hasLockRingUpdate: Bool { _lockRingUpdate != nil }
    public mutating func clearLockRingUpdate() { _lockRingUpdate = nil }
    private var _lockRingUpdate: MasterPb_LockRingUpdate?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_volumeLocation)
        case 2: try reader.read(&_clusterNodeUpdate)
        case 3: try reader.read(&_lockRingUpdate)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _volumeLocation)
        writer.write(2, _clusterNodeUpdate)
        writer.write(3, _lockRingUpdate)
    }
}

/// The filers that share locks; the version must grow.
public struct MasterPb_LockRingUpdate: WireMessage {
    public var filerGroup = ""
    public var servers: [String] = []
    public var version: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&filerGroup)
        case 2: try reader.read(&servers)
        case 3: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, filerGroup)
        writer.write(2, servers)
        writer.write(3, version)
    }
}

public struct MasterPb_LookupVolumeRequest: WireMessage {
    public var volumeOrFileIds: [String] = []
    public var collection = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeOrFileIds)
        case 2: try reader.read(&collection)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeOrFileIds)
        writer.write(2, collection)
    }
}

/// One entry per id asked for; volume_or_file_id is the plain volume id.
public struct MasterPb_LookupVolumeResponse: WireMessage {
    public struct VolumeIdLocation: WireMessage {
        public var volumeOrFileID = ""
        public var locations: [MasterPb_Location] = []
        public var error = ""
        public var auth = ""
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&volumeOrFileID)
            case 2: try reader.read(&locations)
            case 3: try reader.read(&error)
            case 4: try reader.read(&auth)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, volumeOrFileID)
            writer.write(2, locations)
            writer.write(3, error)
            writer.write(4, auth)
        }
    }

    public var volumeIDLocations: [MasterPb_LookupVolumeResponse.VolumeIdLocation] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeIDLocations)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeIDLocations)
    }
}

/// A server that holds a volume; url never has the gRPC port in it.
public struct MasterPb_Location: WireMessage {
    public var url = ""
    public var publicURL = ""
    public var grpcPort: UInt32 = 0
    public var dataCenter = ""
    public var dataInRemote = false
    public var readOnly = false
    public var readOnlyCanDelete = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&url)
        case 2: try reader.read(&publicURL)
        case 3: try reader.read(&grpcPort)
        case 4: try reader.read(&dataCenter)
        case 5: try reader.read(&dataInRemote)
        case 6: try reader.read(&readOnly)
        case 7: try reader.read(&readOnlyCanDelete)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, url)
        writer.write(2, publicURL)
        writer.write(3, grpcPort)
        writer.write(4, dataCenter)
        writer.write(5, dataInRemote)
        writer.write(6, readOnly)
        writer.write(7, readOnlyCanDelete)
    }
}

/// Requests count file ids; a count of 0 means 1.
public struct MasterPb_AssignRequest: WireMessage {
    public var count: UInt64 = 0
    public var replication = ""
    public var collection = ""
    public var ttl = ""
    public var dataCenter = ""
    public var rack = ""
    public var dataNode = ""
    public var memoryMapMaxSizeMb: UInt32 = 0
    public var writableVolumeCount: UInt32 = 0
    public var diskType = ""
    public var expectedDataSize: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&count)
        case 2: try reader.read(&replication)
        case 3: try reader.read(&collection)
        case 4: try reader.read(&ttl)
        case 5: try reader.read(&dataCenter)
        case 6: try reader.read(&rack)
        case 7: try reader.read(&dataNode)
        case 8: try reader.read(&memoryMapMaxSizeMb)
        case 9: try reader.read(&writableVolumeCount)
        case 10: try reader.read(&diskType)
        case 11: try reader.read(&expectedDataSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, count)
        writer.write(2, replication)
        writer.write(3, collection)
        writer.write(4, ttl)
        writer.write(5, dataCenter)
        writer.write(6, rack)
        writer.write(7, dataNode)
        writer.write(8, memoryMapMaxSizeMb)
        writer.write(9, writableVolumeCount)
        writer.write(10, diskType)
        writer.write(11, expectedDataSize)
    }
}

public struct MasterPb_VolumeGrowRequest: WireMessage {
    public var writableVolumeCount: UInt32 = 0
    public var replication = ""
    public var collection = ""
    public var ttl = ""
    public var dataCenter = ""
    public var rack = ""
    public var dataNode = ""
    public var memoryMapMaxSizeMb: UInt32 = 0
    public var diskType = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&writableVolumeCount)
        case 2: try reader.read(&replication)
        case 3: try reader.read(&collection)
        case 4: try reader.read(&ttl)
        case 5: try reader.read(&dataCenter)
        case 6: try reader.read(&rack)
        case 7: try reader.read(&dataNode)
        case 8: try reader.read(&memoryMapMaxSizeMb)
        case 9: try reader.read(&diskType)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, writableVolumeCount)
        writer.write(2, replication)
        writer.write(3, collection)
        writer.write(4, ttl)
        writer.write(5, dataCenter)
        writer.write(6, rack)
        writer.write(7, dataNode)
        writer.write(8, memoryMapMaxSizeMb)
        writer.write(9, diskType)
    }
}

/// location is one replica, replicas are the others.
public struct MasterPb_AssignResponse: WireMessage {
    public var fid = ""
    public var count: UInt64 = 0
    public var error = ""
    public var auth = ""
    public var replicas: [MasterPb_Location] = []
    public var location: MasterPb_Location {
        get { _location ?? .init() }
        set { _location = newValue }
    }
    public var hasLocation: Bool { _location != nil }
    public mutating func clearLocation() { _location = nil }
    private var _location: MasterPb_Location?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&fid)
        case 4: try reader.read(&count)
        case 5: try reader.read(&error)
        case 6: try reader.read(&auth)
        case 7: try reader.read(&replicas)
        case 8: try reader.read(&_location)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, fid)
        writer.write(4, count)
        writer.write(5, error)
        writer.write(6, auth)
        writer.write(7, replicas)
        writer.write(8, _location)
    }
}

public struct MasterPb_StatisticsRequest: WireMessage {
    public var replication = ""
    public var collection = ""
    public var ttl = ""
    public var diskType = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&replication)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&ttl)
        case 4: try reader.read(&diskType)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, replication)
        writer.write(2, collection)
        writer.write(3, ttl)
        writer.write(4, diskType)
    }
}

public struct MasterPb_StatisticsResponse: WireMessage {
    public var totalSize: UInt64 = 0
    public var usedSize: UInt64 = 0
    public var fileCount: UInt64 = 0
    public var logicalTotalSize: UInt64 = 0
    public var logicalUsedSize: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 4: try reader.read(&totalSize)
        case 5: try reader.read(&usedSize)
        case 6: try reader.read(&fileCount)
        case 7: try reader.read(&logicalTotalSize)
        case 8: try reader.read(&logicalUsedSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(4, totalSize)
        writer.write(5, usedSize)
        writer.write(6, fileCount)
        writer.write(7, logicalTotalSize)
        writer.write(8, logicalUsedSize)
    }
}

public struct MasterPb_Collection: WireMessage {
    public var name = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&name)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, name)
    }
}

public struct MasterPb_CollectionListRequest: WireMessage {
    public var includeNormalVolumes = false
    public var includeEcVolumes = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&includeNormalVolumes)
        case 2: try reader.read(&includeEcVolumes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, includeNormalVolumes)
        writer.write(2, includeEcVolumes)
    }
}

public struct MasterPb_CollectionListResponse: WireMessage {
    public var collections: [MasterPb_Collection] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&collections)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, collections)
    }
}

public struct MasterPb_CollectionStatisticsResponse: WireMessage {
    public var collections: [MasterPb_CollectionStatistics] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&collections)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, collections)
    }
}

public struct MasterPb_CollectionStatistics: WireMessage {
    public var collection = ""
    public var fileCount: UInt64 = 0
    public var deleteCount: UInt64 = 0
    public var deletedByteCount: UInt64 = 0
    public var size: UInt64 = 0
    public var physicalSize: UInt64 = 0
    public var volumeCount: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&collection)
        case 2: try reader.read(&fileCount)
        case 3: try reader.read(&deleteCount)
        case 4: try reader.read(&deletedByteCount)
        case 5: try reader.read(&size)
        case 6: try reader.read(&physicalSize)
        case 7: try reader.read(&volumeCount)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, collection)
        writer.write(2, fileCount)
        writer.write(3, deleteCount)
        writer.write(4, deletedByteCount)
        writer.write(5, size)
        writer.write(6, physicalSize)
        writer.write(7, volumeCount)
    }
}

public struct MasterPb_CollectionDeleteRequest: WireMessage {
    public var name = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&name)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, name)
    }
}

public struct MasterPb_LookupEcVolumeResponse: WireMessage {
    public struct EcShardIdLocation: WireMessage {
        public var shardID: UInt32 = 0
        public var locations: [MasterPb_Location] = []
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&shardID)
            case 2: try reader.read(&locations)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, shardID)
            writer.write(2, locations)
        }
    }

    public var volumeID: UInt32 = 0
    public var shardIDLocations: [MasterPb_LookupEcVolumeResponse.EcShardIdLocation] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&shardIDLocations)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, shardIDLocations)
    }
}

public struct MasterPb_VacuumVolumeRequest: WireMessage {
    public var garbageThreshold: Float = 0
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&garbageThreshold)
        case 2: try reader.read(&volumeID)
        case 3: try reader.read(&collection)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, garbageThreshold)
        writer.write(2, volumeID)
        writer.write(3, collection)
    }
}

public struct MasterPb_DisableVacuumRequest: WireMessage {
    public var byPlugin = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&byPlugin)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, byPlugin)
    }
}

public struct MasterPb_EnableVacuumRequest: WireMessage {
    public var byPlugin = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&byPlugin)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, byPlugin)
    }
}

public struct MasterPb_VolumeMarkReadonlyRequest: WireMessage {
    public var ip = ""
    public var port: UInt32 = 0
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var replicaPlacement: UInt32 = 0
    public var version: UInt32 = 0
    public var ttl: UInt32 = 0
    public var diskType = ""
    public var isReadonly = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&ip)
        case 2: try reader.read(&port)
        case 4: try reader.read(&volumeID)
        case 5: try reader.read(&collection)
        case 6: try reader.read(&replicaPlacement)
        case 7: try reader.read(&version)
        case 8: try reader.read(&ttl)
        case 9: try reader.read(&diskType)
        case 10: try reader.read(&isReadonly)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, ip)
        writer.write(2, port)
        writer.write(4, volumeID)
        writer.write(5, collection)
        writer.write(6, replicaPlacement)
        writer.write(7, version)
        writer.write(8, ttl)
        writer.write(9, diskType)
        writer.write(10, isReadonly)
    }
}

public struct MasterPb_GetMasterConfigurationResponse: WireMessage {
    public var metricsAddress = ""
    public var metricsIntervalSeconds: UInt32 = 0
    public var storageBackends: [MasterPb_StorageBackend] = []
    public var defaultReplication = ""
    public var leader = ""
    public var volumeSizeLimitMB: UInt32 = 0
    public var volumePreallocate = false
    public var maintenanceScripts = ""
    public var maintenanceSleepMinutes: UInt32 = 0
    public var topologyID = ""
    public var masters: [String] = []
    public var topologyEpoch: UInt64 = 0
    public var isReloadFailing = false
    public var directoryProblem = ""
    public var wallSeconds: Int64 = 0
    public var trustedSeconds: Int64 = 0
    public var bootID: UInt64 = 0
    public var isCertificateExpiring = false
    public var directory = ""
    public var givenReplication = ""
    public var isSurvey = false
    public var reachedDirectories: [UInt64] = []
    public var unreachedMasters: [UInt64] = []
    public var witnessedTime: [Int64] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&metricsAddress)
        case 2: try reader.read(&metricsIntervalSeconds)
        case 3: try reader.read(&storageBackends)
        case 4: try reader.read(&defaultReplication)
        case 5: try reader.read(&leader)
        case 6: try reader.read(&volumeSizeLimitMB)
        case 7: try reader.read(&volumePreallocate)
        case 8: try reader.read(&maintenanceScripts)
        case 9: try reader.read(&maintenanceSleepMinutes)
        case 1001: try reader.read(&topologyID)
        case 1002: try reader.read(&masters)
        case 1003: try reader.read(&topologyEpoch)
        case 1004: try reader.read(&isReloadFailing)
        case 1005: try reader.read(&directoryProblem)
        case 1007: try reader.read(&wallSeconds)
        case 1008: try reader.read(&trustedSeconds)
        case 1009: try reader.read(&bootID)
        case 1010: try reader.read(&isCertificateExpiring)
        case 1011: try reader.read(&directory)
        case 1012: try reader.read(&givenReplication)
        case 1013: try reader.read(&isSurvey)
        case 1014: try reader.read(&reachedDirectories)
        case 1015: try reader.read(&unreachedMasters)
        case 1016: try reader.read(&witnessedTime)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, metricsAddress)
        writer.write(2, metricsIntervalSeconds)
        writer.write(3, storageBackends)
        writer.write(4, defaultReplication)
        writer.write(5, leader)
        writer.write(6, volumeSizeLimitMB)
        writer.write(7, volumePreallocate)
        writer.write(8, maintenanceScripts)
        writer.write(9, maintenanceSleepMinutes)
        writer.write(1001, topologyID)
        writer.write(1002, masters)
        writer.write(1003, topologyEpoch)
        writer.write(1004, isReloadFailing)
        writer.write(1005, directoryProblem)
        writer.write(1007, wallSeconds)
        writer.write(1008, trustedSeconds)
        writer.write(1009, bootID)
        writer.write(1010, isCertificateExpiring)
        writer.write(1011, directory)
        writer.write(1012, givenReplication)
        writer.write(1013, isSurvey)
        writer.write(1014, reachedDirectories)
        writer.write(1015, unreachedMasters)
        writer.write(1016, witnessedTime)
    }
}

public struct MasterPb_ListClusterNodesRequest: WireMessage {
    public var clientType = ""
    public var filerGroup = ""
    public var limit: Int32 = 0
    public var allGroups = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&clientType)
        case 2: try reader.read(&filerGroup)
        case 4: try reader.read(&limit)
        case 1001: try reader.read(&allGroups)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, clientType)
        writer.write(2, filerGroup)
        writer.write(4, limit)
        writer.write(1001, allGroups)
    }
}

public struct MasterPb_ListClusterNodesResponse: WireMessage {
    public struct ClusterNode: WireMessage {
        public var address = ""
        public var version = ""
        public var createdAtNs: Int64 = 0
        public var dataCenter = ""
        public var rack = ""
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&address)
            case 2: try reader.read(&version)
            case 4: try reader.read(&createdAtNs)
            case 5: try reader.read(&dataCenter)
            case 6: try reader.read(&rack)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, address)
            writer.write(2, version)
            writer.write(4, createdAtNs)
            writer.write(5, dataCenter)
            writer.write(6, rack)
        }
    }

    public var clusterNodes: [MasterPb_ListClusterNodesResponse.ClusterNode] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&clusterNodes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, clusterNodes)
    }
}

/// To renew a lease, pass its previous token and lock time.
public struct MasterPb_LeaseAdminTokenRequest: WireMessage {
    public var previousToken: Int64 = 0
    public var previousLockTime: Int64 = 0
    public var lockName = ""
    public var clientName = ""
    public var message = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&previousToken)
        case 2: try reader.read(&previousLockTime)
        case 3: try reader.read(&lockName)
        case 4: try reader.read(&clientName)
        case 5: try reader.read(&message)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, previousToken)
        writer.write(2, previousLockTime)
        writer.write(3, lockName)
        writer.write(4, clientName)
        writer.write(5, message)
    }
}

public struct MasterPb_LeaseAdminTokenResponse: WireMessage {
    public var token: Int64 = 0
    public var lockTsNs: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&token)
        case 2: try reader.read(&lockTsNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, token)
        writer.write(2, lockTsNs)
    }
}

public struct MasterPb_ReleaseAdminTokenRequest: WireMessage {
    public var previousToken: Int64 = 0
    public var previousLockTime: Int64 = 0
    public var lockName = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&previousToken)
        case 2: try reader.read(&previousLockTime)
        case 3: try reader.read(&lockName)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, previousToken)
        writer.write(2, previousLockTime)
        writer.write(3, lockName)
    }
}

public struct MasterPb_GetAdminLockStatusRequest: WireMessage {
    public var lockName = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&lockName)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, lockName)
    }
}

public struct MasterPb_GetAdminLockStatusResponse: WireMessage {
    public var isLocked = false
    public var clientName = ""
    public var message = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&isLocked)
        case 2: try reader.read(&clientName)
        case 3: try reader.read(&message)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, isLocked)
        writer.write(2, clientName)
        writer.write(3, message)
    }
}

public struct MasterPb_PingRequest: WireMessage {
    public var target = ""
    public var targetType = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&target)
        case 2: try reader.read(&targetType)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, target)
        writer.write(2, targetType)
    }
}

public struct MasterPb_PingResponse: WireMessage {
    public var startTimeNs: Int64 = 0
    public var remoteTimeNs: Int64 = 0
    public var stopTimeNs: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&startTimeNs)
        case 2: try reader.read(&remoteTimeNs)
        case 3: try reader.read(&stopTimeNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, startTimeNs)
        writer.write(2, remoteTimeNs)
        writer.write(3, stopTimeNs)
    }
}

public struct MasterPb_RaftAddServerRequest: WireMessage {
    public var id = ""
    public var address = ""
    public var voter = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&address)
        case 3: try reader.read(&voter)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, address)
        writer.write(3, voter)
    }
}

public struct MasterPb_RaftRemoveServerRequest: WireMessage {
    public var id = ""
    public var force = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&id)
        case 2: try reader.read(&force)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, id)
        writer.write(2, force)
    }
}

public struct MasterPb_RaftListClusterServersResponse: WireMessage {
    public struct ClusterServers: WireMessage {
        public var id = ""
        public var address = ""
        public var suffrage = ""
        public var isLeader = false
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&id)
            case 2: try reader.read(&address)
            case 3: try reader.read(&suffrage)
            case 4: try reader.read(&isLeader)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, id)
            writer.write(2, address)
            writer.write(3, suffrage)
            writer.write(4, isLeader)
        }
    }

    public var clusterServers: [MasterPb_RaftListClusterServersResponse.ClusterServers] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&clusterServers)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, clusterServers)
    }
}

public struct MasterPb_RaftLeadershipTransferRequest: WireMessage {
    public var targetID = ""
    public var targetAddress = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&targetID)
        case 2: try reader.read(&targetAddress)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, targetID)
        writer.write(2, targetAddress)
    }
}

public struct MasterPb_RaftLeadershipTransferResponse: WireMessage {
    public var previousLeader = ""
    public var newLeader = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&previousLeader)
        case 2: try reader.read(&newLeader)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, previousLeader)
        writer.write(2, newLeader)
    }
}

public struct MasterPb_LookupEcVolumeRequest: WireMessage {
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

public struct MasterPb_CollectionStatisticsRequest: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_CollectionDeleteResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_VacuumVolumeResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_DisableVacuumResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_EnableVacuumResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_VolumeMarkReadonlyResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_GetMasterConfigurationRequest: WireMessage {
    public var isVolumeServer = false
    public var topologyID = ""
    public var wantsSurvey = false
    public var surveyedDirectories: [UInt64] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1001: try reader.read(&isVolumeServer)
        case 1002: try reader.read(&topologyID)
        case 1003: try reader.read(&wantsSurvey)
        case 1004: try reader.read(&surveyedDirectories)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1001, isVolumeServer)
        writer.write(1002, topologyID)
        writer.write(1003, wantsSurvey)
        writer.write(1004, surveyedDirectories)
    }
}

public struct MasterPb_ReleaseAdminTokenResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_RaftAddServerResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_RaftRemoveServerResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_RaftListClusterServersRequest: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct MasterPb_VolumeGrowResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}
