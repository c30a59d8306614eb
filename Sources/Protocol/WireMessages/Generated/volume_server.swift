// Written by tools/dev/generate-messages from volume_server.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `volume_server_pb.VolumeServer`.
public enum VolumeServerPb_VolumeServer {
    public static let batchDelete = UnaryMethod<
        VolumeServerPb_BatchDeleteRequest, VolumeServerPb_BatchDeleteResponse
    >("/volume_server_pb.VolumeServer/BatchDelete")
    public static let vacuumVolumeCheck = UnaryMethod<
        VolumeServerPb_VacuumVolumeCheckRequest, VolumeServerPb_VacuumVolumeCheckResponse
    >("/volume_server_pb.VolumeServer/VacuumVolumeCheck")
    public static let vacuumVolumeCompact = ServerStreamingMethod<
        VolumeServerPb_VacuumVolumeCompactRequest, VolumeServerPb_VacuumVolumeCompactResponse
    >("/volume_server_pb.VolumeServer/VacuumVolumeCompact")
    public static let vacuumVolumeCommit = UnaryMethod<
        VolumeServerPb_VacuumVolumeCommitRequest, VolumeServerPb_VacuumVolumeCommitResponse
    >("/volume_server_pb.VolumeServer/VacuumVolumeCommit")
    public static let vacuumVolumeCleanup = UnaryMethod<
        VolumeServerPb_VacuumVolumeCleanupRequest, VolumeServerPb_VacuumVolumeCleanupResponse
    >("/volume_server_pb.VolumeServer/VacuumVolumeCleanup")
    public static let deleteCollection = UnaryMethod<
        VolumeServerPb_DeleteCollectionRequest, VolumeServerPb_DeleteCollectionResponse
    >("/volume_server_pb.VolumeServer/DeleteCollection")
    public static let allocateVolume = UnaryMethod<
        VolumeServerPb_AllocateVolumeRequest, VolumeServerPb_AllocateVolumeResponse
    >("/volume_server_pb.VolumeServer/AllocateVolume")
    public static let volumeMount = UnaryMethod<
        VolumeServerPb_VolumeMountRequest, VolumeServerPb_VolumeMountResponse
    >("/volume_server_pb.VolumeServer/VolumeMount")
    public static let volumeUnmount = UnaryMethod<
        VolumeServerPb_VolumeUnmountRequest, VolumeServerPb_VolumeUnmountResponse
    >("/volume_server_pb.VolumeServer/VolumeUnmount")
    public static let volumeDelete = UnaryMethod<
        VolumeServerPb_VolumeDeleteRequest, VolumeServerPb_VolumeDeleteResponse
    >("/volume_server_pb.VolumeServer/VolumeDelete")
    public static let volumeMarkReadonly = UnaryMethod<
        VolumeServerPb_VolumeMarkReadonlyRequest, VolumeServerPb_VolumeMarkReadonlyResponse
    >("/volume_server_pb.VolumeServer/VolumeMarkReadonly")
    public static let volumeMarkWritable = UnaryMethod<
        VolumeServerPb_VolumeMarkWritableRequest, VolumeServerPb_VolumeMarkWritableResponse
    >("/volume_server_pb.VolumeServer/VolumeMarkWritable")
    public static let volumeConfigure = UnaryMethod<
        VolumeServerPb_VolumeConfigureRequest, VolumeServerPb_VolumeConfigureResponse
    >("/volume_server_pb.VolumeServer/VolumeConfigure")
    public static let volumeStatus = UnaryMethod<
        VolumeServerPb_VolumeStatusRequest, VolumeServerPb_VolumeStatusResponse
    >("/volume_server_pb.VolumeServer/VolumeStatus")
    public static let getState = UnaryMethod<
        VolumeServerPb_GetStateRequest, VolumeServerPb_GetStateResponse
    >("/volume_server_pb.VolumeServer/GetState")
    public static let setState = UnaryMethod<
        VolumeServerPb_SetStateRequest, VolumeServerPb_SetStateResponse
    >("/volume_server_pb.VolumeServer/SetState")
    public static let volumeSyncStatus = UnaryMethod<
        VolumeServerPb_VolumeSyncStatusRequest, VolumeServerPb_VolumeSyncStatusResponse
    >("/volume_server_pb.VolumeServer/VolumeSyncStatus")
    public static let volumeIncrementalCopy = ServerStreamingMethod<
        VolumeServerPb_VolumeIncrementalCopyRequest, VolumeServerPb_VolumeIncrementalCopyResponse
    >("/volume_server_pb.VolumeServer/VolumeIncrementalCopy")
    public static let volumeCopy = ServerStreamingMethod<
        VolumeServerPb_VolumeCopyRequest, VolumeServerPb_VolumeCopyResponse
    >("/volume_server_pb.VolumeServer/VolumeCopy")
    public static let readVolumeFileStatus = UnaryMethod<
        VolumeServerPb_ReadVolumeFileStatusRequest, VolumeServerPb_ReadVolumeFileStatusResponse
    >("/volume_server_pb.VolumeServer/ReadVolumeFileStatus")
    public static let copyFile = ServerStreamingMethod<
        VolumeServerPb_CopyFileRequest, VolumeServerPb_CopyFileResponse
    >("/volume_server_pb.VolumeServer/CopyFile")
    public static let receiveFile = ClientStreamingMethod<
        VolumeServerPb_ReceiveFileRequest, VolumeServerPb_ReceiveFileResponse
    >("/volume_server_pb.VolumeServer/ReceiveFile")
    public static let readNeedleBlob = UnaryMethod<
        VolumeServerPb_ReadNeedleBlobRequest, VolumeServerPb_ReadNeedleBlobResponse
    >("/volume_server_pb.VolumeServer/ReadNeedleBlob")
    public static let readNeedleMeta = UnaryMethod<
        VolumeServerPb_ReadNeedleMetaRequest, VolumeServerPb_ReadNeedleMetaResponse
    >("/volume_server_pb.VolumeServer/ReadNeedleMeta")
    public static let writeNeedleBlob = UnaryMethod<
        VolumeServerPb_WriteNeedleBlobRequest, VolumeServerPb_WriteNeedleBlobResponse
    >("/volume_server_pb.VolumeServer/WriteNeedleBlob")
    public static let readAllNeedles = ServerStreamingMethod<
        VolumeServerPb_ReadAllNeedlesRequest, VolumeServerPb_ReadAllNeedlesResponse
    >("/volume_server_pb.VolumeServer/ReadAllNeedles")
    public static let volumeTailSender = ServerStreamingMethod<
        VolumeServerPb_VolumeTailSenderRequest, VolumeServerPb_VolumeTailSenderResponse
    >("/volume_server_pb.VolumeServer/VolumeTailSender")
    public static let volumeTailReceiver = UnaryMethod<
        VolumeServerPb_VolumeTailReceiverRequest, VolumeServerPb_VolumeTailReceiverResponse
    >("/volume_server_pb.VolumeServer/VolumeTailReceiver")
    public static let volumeServerStatus = UnaryMethod<
        VolumeServerPb_VolumeServerStatusRequest, VolumeServerPb_VolumeServerStatusResponse
    >("/volume_server_pb.VolumeServer/VolumeServerStatus")
    public static let volumeServerLeave = UnaryMethod<
        VolumeServerPb_VolumeServerLeaveRequest, VolumeServerPb_VolumeServerLeaveResponse
    >("/volume_server_pb.VolumeServer/VolumeServerLeave")
    public static let scrubVolume = UnaryMethod<
        VolumeServerPb_ScrubVolumeRequest, VolumeServerPb_ScrubVolumeResponse
    >("/volume_server_pb.VolumeServer/ScrubVolume")
    public static let volumeNeedleStatus = UnaryMethod<
        VolumeServerPb_VolumeNeedleStatusRequest, VolumeServerPb_VolumeNeedleStatusResponse
    >("/volume_server_pb.VolumeServer/VolumeNeedleStatus")
    public static let ping = UnaryMethod<
        VolumeServerPb_PingRequest, VolumeServerPb_PingResponse
    >("/volume_server_pb.VolumeServer/Ping")
    public static let volumeEcShardRead = ServerStreamingMethod<
        VolumeServerPb_VolumeEcShardReadRequest, VolumeServerPb_VolumeEcShardReadResponse
    >("/volume_server_pb.VolumeServer/VolumeEcShardRead")
    public static let volumeEcBlobDelete = UnaryMethod<
        VolumeServerPb_VolumeEcBlobDeleteRequest, VolumeServerPb_VolumeEcBlobDeleteResponse
    >("/volume_server_pb.VolumeServer/VolumeEcBlobDelete")
    public static let readSealedIndex = UnaryMethod<
        VolumeServerPb_ReadSealedIndexRequest, VolumeServerPb_ReadSealedIndexResponse
    >("/volume_server_pb.VolumeServer/ReadSealedIndex")
    public static let direct = ServerStreamingMethod<
        VolumeServerPb_DirectRequest, VolumeServerPb_DirectResponse
    >("/volume_server_pb.VolumeServer/Direct")
}

/// Deletes only on this server; the caller contacts each replica itself.
public struct VolumeServerPb_BatchDeleteRequest: WireMessage {
    public var fileIds: [String] = []
    public var skipCookieCheck = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&fileIds)
        case 2: try reader.read(&skipCookieCheck)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, fileIds)
        writer.write(2, skipCookieCheck)
    }
}

public struct VolumeServerPb_BatchDeleteResponse: WireMessage {
    public var results: [VolumeServerPb_DeleteResult] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&results)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, results)
    }
}

public struct VolumeServerPb_DeleteResult: WireMessage {
    public var fileID = ""
    public var status: Int32 = 0
    public var error = ""
    public var size: UInt32 = 0
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&fileID)
        case 2: try reader.read(&status)
        case 3: try reader.read(&error)
        case 4: try reader.read(&size)
        case 5: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, fileID)
        writer.write(2, status)
        writer.write(3, error)
        writer.write(4, size)
        writer.write(5, version)
    }
}

public struct VolumeServerPb_VacuumVolumeCheckResponse: WireMessage {
    public var garbageRatio: Double = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&garbageRatio)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, garbageRatio)
    }
}

public struct VolumeServerPb_VacuumVolumeCompactRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var preallocate: Int64 = 0
    public var undoCutoff: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&preallocate)
        case 1001: try reader.read(&undoCutoff)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, preallocate)
        writer.write(1001, undoCutoff)
    }
}

/// Reports the progress of a compaction.
public struct VolumeServerPb_VacuumVolumeCompactResponse: WireMessage {
    public var processedBytes: Int64 = 0
    public var loadAvg1M: Float = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&processedBytes)
        case 2: try reader.read(&loadAvg1M)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, processedBytes)
        writer.write(2, loadAvg1M)
    }
}

public struct VolumeServerPb_VacuumVolumeCommitResponse: WireMessage {
    public var isReadOnly = false
    public var volumeSize: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&isReadOnly)
        case 2: try reader.read(&volumeSize)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, isReadOnly)
        writer.write(2, volumeSize)
    }
}

public struct VolumeServerPb_DeleteCollectionRequest: WireMessage {
    public var collection = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&collection)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, collection)
    }
}

public struct VolumeServerPb_AllocateVolumeRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var preallocate: Int64 = 0
    public var replication = ""
    public var ttl = ""
    public var memoryMapMaxSizeMb: UInt32 = 0
    public var diskType = ""
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&preallocate)
        case 4: try reader.read(&replication)
        case 5: try reader.read(&ttl)
        case 6: try reader.read(&memoryMapMaxSizeMb)
        case 7: try reader.read(&diskType)
        case 8: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, preallocate)
        writer.write(4, replication)
        writer.write(5, ttl)
        writer.write(6, memoryMapMaxSizeMb)
        writer.write(7, diskType)
        writer.write(8, version)
    }
}

/// keep_remote_data: keep data that was moved to another tier. is_from_leader (weed extension): the server deletes the
/// volume itself, without asking the leader to remove the replica.
public struct VolumeServerPb_VolumeDeleteRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var onlyEmpty = false
    public var keepRemoteData = false
    public var onlyGarbage = false
    public var isFromLeader = false
    public var keepsDuplicate = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&onlyEmpty)
        case 3: try reader.read(&keepRemoteData)
        case 4: try reader.read(&onlyGarbage)
        case 1001: try reader.read(&isFromLeader)
        case 1002: try reader.read(&keepsDuplicate)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, onlyEmpty)
        writer.write(3, keepRemoteData)
        writer.write(4, onlyGarbage)
        writer.write(1001, isFromLeader)
        writer.write(1002, keepsDuplicate)
    }
}

/// persist: the mark survives a restart. can_delete: deletes stay allowed.
public struct VolumeServerPb_VolumeMarkReadonlyRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var persist = false
    public var canDelete = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&persist)
        case 3: try reader.read(&canDelete)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, persist)
        writer.write(3, canDelete)
    }
}

public struct VolumeServerPb_VolumeStatusResponse: WireMessage {
    public var isReadOnly = false
    public var volumeSize: UInt64 = 0
    public var fileCount: UInt64 = 0
    public var fileDeletedCount: UInt64 = 0
    public var verifiedBytes: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&isReadOnly)
        case 2: try reader.read(&volumeSize)
        case 3: try reader.read(&fileCount)
        case 4: try reader.read(&fileDeletedCount)
        case 1001: try reader.read(&verifiedBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, isReadOnly)
        writer.write(2, volumeSize)
        writer.write(3, fileCount)
        writer.write(4, fileDeletedCount)
        writer.write(1001, verifiedBytes)
    }
}

public struct VolumeServerPb_DiskStatus: WireMessage {
    public var dir = ""
    public var all: UInt64 = 0
    public var used: UInt64 = 0
    public var free: UInt64 = 0
    public var percentFree: Float = 0
    public var percentUsed: Float = 0
    public var diskType = ""
    public var error = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&dir)
        case 2: try reader.read(&all)
        case 3: try reader.read(&used)
        case 4: try reader.read(&free)
        case 5: try reader.read(&percentFree)
        case 6: try reader.read(&percentUsed)
        case 7: try reader.read(&diskType)
        case 8: try reader.read(&error)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, dir)
        writer.write(2, all)
        writer.write(3, used)
        writer.write(4, free)
        writer.write(5, percentFree)
        writer.write(6, percentUsed)
        writer.write(7, diskType)
        writer.write(8, error)
    }
}

public struct VolumeServerPb_MemStatus: WireMessage {
    public var goroutines: Int32 = 0
    public var all: UInt64 = 0
    public var used: UInt64 = 0
    public var free: UInt64 = 0
    public var self_p: UInt64 = 0
    public var heap: UInt64 = 0
    public var stack: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&goroutines)
        case 2: try reader.read(&all)
        case 3: try reader.read(&used)
        case 4: try reader.read(&free)
        case 5: try reader.read(&self_p)
        case 6: try reader.read(&heap)
        case 7: try reader.read(&stack)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, goroutines)
        writer.write(2, all)
        writer.write(3, used)
        writer.write(4, free)
        writer.write(5, self_p)
        writer.write(6, heap)
        writer.write(7, stack)
    }
}

public struct VolumeServerPb_VolumeServerStatusResponse: WireMessage {
    public var diskStatuses: [VolumeServerPb_DiskStatus] = []
    public var memoryStatus: VolumeServerPb_MemStatus {
        get { _memoryStatus ?? .init() }
        set { _memoryStatus = newValue }
    }
    public var hasMemoryStatus: Bool { _memoryStatus != nil }
    public mutating func clearMemoryStatus() { _memoryStatus = nil }
    private var _memoryStatus: VolumeServerPb_MemStatus?
    public var version = ""
    public var dataCenter = ""
    public var rack = ""
    public var state: VolumeServerPb_VolumeServerState {
        get { _state ?? .init() }
        set { _state = newValue }
    }
    public var hasState: Bool { _state != nil }
    public mutating func clearState() { _state = nil }
    private var _state: VolumeServerPb_VolumeServerState?
    public var unservedVolumes: [VolumeServerPb_UnservedVolume] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&diskStatuses)
        case 2: try reader.read(&_memoryStatus)
        case 3: try reader.read(&version)
        case 4: try reader.read(&dataCenter)
        case 5: try reader.read(&rack)
        case 6: try reader.read(&_state)
        case 1001: try reader.read(&unservedVolumes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, diskStatuses)
        writer.write(2, _memoryStatus)
        writer.write(3, version)
        writer.write(4, dataCenter)
        writer.write(5, rack)
        writer.write(6, _state)
        writer.write(1001, unservedVolumes)
    }
}

public struct VolumeServerPb_PingRequest: WireMessage {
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

public struct VolumeServerPb_PingResponse: WireMessage {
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

public struct VolumeServerPb_VacuumVolumeCheckRequest: WireMessage {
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

public struct VolumeServerPb_VacuumVolumeCommitRequest: WireMessage {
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

public struct VolumeServerPb_VacuumVolumeCleanupRequest: WireMessage {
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

public struct VolumeServerPb_VolumeMarkWritableRequest: WireMessage {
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

public struct VolumeServerPb_VolumeStatusRequest: WireMessage {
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

public struct VolumeServerPb_VacuumVolumeCleanupResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_DeleteCollectionResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_AllocateVolumeResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeDeleteResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeMarkReadonlyResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeMarkWritableResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeServerStatusRequest: WireMessage {
    public var listsUnserved = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1001: try reader.read(&listsUnserved)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1001, listsUnserved)
    }
}

/// weed extension: a volume of which a server has files, but no open replica.
public struct VolumeServerPb_UnservedVolume: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var reason = ""
    public var isInShards = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&reason)
        case 4: try reader.read(&isInShards)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, reason)
        writer.write(4, isInShards)
    }
}

public struct VolumeServerPb_VolumeMountRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
    }
}

public struct VolumeServerPb_VolumeMountResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeUnmountRequest: WireMessage {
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

public struct VolumeServerPb_VolumeUnmountResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeConfigureRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var replication = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&replication)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, replication)
    }
}

/// Errors are reported in this message, not in the gRPC status.
public struct VolumeServerPb_VolumeConfigureResponse: WireMessage {
    public var error = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&error)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, error)
    }
}

public struct VolumeServerPb_GetStateRequest: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_GetStateResponse: WireMessage {
    public var state: VolumeServerPb_VolumeServerState {
        get { _state ?? .init() }
        set { _state = newValue }
    }
    public var hasState: Bool { _state != nil }
    public mutating func clearState() { _state = nil }
    private var _state: VolumeServerPb_VolumeServerState?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_state)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _state)
    }
}

public struct VolumeServerPb_SetStateRequest: WireMessage {
    public var state: VolumeServerPb_VolumeServerState {
        get { _state ?? .init() }
        set { _state = newValue }
    }
    public var hasState: Bool { _state != nil }
    public mutating func clearState() { _state = nil }
    private var _state: VolumeServerPb_VolumeServerState?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_state)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _state)
    }
}

public struct VolumeServerPb_SetStateResponse: WireMessage {
    public var state: VolumeServerPb_VolumeServerState {
        get { _state ?? .init() }
        set { _state = newValue }
    }
    public var hasState: Bool { _state != nil }
    public mutating func clearState() { _state = nil }
    private var _state: VolumeServerPb_VolumeServerState?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_state)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _state)
    }
}

public struct VolumeServerPb_VolumeServerLeaveRequest: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

public struct VolumeServerPb_VolumeServerLeaveResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

/// mode: 1 index, 2 full, 3 local, 5 reads.
public struct VolumeServerPb_ScrubVolumeRequest: WireMessage {
    public var mode: UInt32 = 0
    public var volumeIds: [UInt32] = []
    public var markBrokenVolumesReadonly = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&mode)
        case 2: try reader.read(&volumeIds)
        case 3: try reader.read(&markBrokenVolumesReadonly)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, mode)
        writer.write(2, volumeIds)
        writer.write(3, markBrokenVolumesReadonly)
    }
}

public struct VolumeServerPb_ScrubVolumeResponse: WireMessage {
    public var totalVolumes: UInt64 = 0
    public var totalFiles: UInt64 = 0
    public var brokenVolumeIds: [UInt32] = []
    public var details: [String] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&totalVolumes)
        case 2: try reader.read(&totalFiles)
        case 3: try reader.read(&brokenVolumeIds)
        case 4: try reader.read(&details)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, totalVolumes)
        writer.write(2, totalFiles)
        writer.write(3, brokenVolumeIds)
        writer.write(4, details)
    }
}
