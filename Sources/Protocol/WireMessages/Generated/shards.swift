// Written by tools/dev/generate-messages from shards.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `volume_server_pb.Shards`.
public enum VolumeServerPb_Shards {
    public static let operateShards = ServerStreamingMethod<
        VolumeServerPb_ShardOperation, VolumeServerPb_ShardProgress
    >("/volume_server_pb.Shards/OperateShards")
    public static let readShards = UnaryMethod<
        VolumeServerPb_ReadShardsRequest, VolumeServerPb_ReadShardsResponse
    >("/volume_server_pb.Shards/ReadShards")
    public static let receiveShard = ClientStreamingMethod<
        VolumeServerPb_ReceiveShardRequest, VolumeServerPb_ShardProgress
    >("/volume_server_pb.Shards/ReceiveShard")
}

public struct VolumeServerPb_ShardID: WireMessage {
    public var volumeID: UInt32 = 0
    public var encodingID: UInt64 = 0
    public var number: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&encodingID)
        case 3: try reader.read(&number)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, encodingID)
        writer.write(3, number)
    }
}

/// data_shards and parity_shards are 0 if the header is damaged.
public struct VolumeServerPb_ShardStatus: WireMessage {
    public var id: VolumeServerPb_ShardID {
        get { _id ?? .init() }
        set { _id = newValue }
    }
    public var hasId: Bool { _id != nil }
    public mutating func clearId() { _id = nil }
    private var _id: VolumeServerPb_ShardID?
    public var collection = ""
    public var diskID: UInt32 = 0
    public var dataShards: UInt32 = 0
    public var parityShards: UInt32 = 0
    public var size: UInt64 = 0
    public var checksum: UInt32 = 0
    public var isDamaged = false
    public var token: UInt64 = 0
    public var scrubOverdue = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_id)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&diskID)
        case 4: try reader.read(&dataShards)
        case 5: try reader.read(&parityShards)
        case 6: try reader.read(&size)
        case 7: try reader.read(&checksum)
        case 8: try reader.read(&isDamaged)
        case 9: try reader.read(&token)
        case 10: try reader.read(&scrubOverdue)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _id)
        writer.write(2, collection)
        writer.write(3, diskID)
        writer.write(4, dataShards)
        writer.write(5, parityShards)
        writer.write(6, size)
        writer.write(7, checksum)
        writer.write(8, isDamaged)
        writer.write(9, token)
        writer.write(10, scrubOverdue)
    }
}

/// address is host:port.grpcPort.
public struct VolumeServerPb_ShardLocation: WireMessage {
    public var number: UInt32 = 0
    public var address = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&number)
        case 2: try reader.read(&address)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, number)
        writer.write(2, address)
    }
}

/// action: 1 write, 2 verify, 3 remove, 4 extract, 5 seal, 6 locate, 7 find objects.
public struct VolumeServerPb_ShardOperation: WireMessage {
    public var action: UInt32 = 0
    public var id: VolumeServerPb_ShardID {
        get { _id ?? .init() }
        set { _id = newValue }
    }
    public var hasId: Bool { _id != nil }
    public mutating func clearId() { _id = nil }
    private var _id: VolumeServerPb_ShardID?
    public var collection = ""
    public var token: UInt64 = 0
    public var diskType = ""
    public var encoding: [UInt8] = []
    public var sources: [VolumeServerPb_ShardLocation] = []
    public var targets: [VolumeServerPb_ShardLocation] = []
    public var openID: UInt64 {
        get { _openID ?? 0 }
        set { _openID = newValue }
    }
    public var hasOpenID: Bool { _openID != nil }
    public mutating func clearOpenID() { _openID = nil }
    private var _openID: UInt64?
    public var acceptsLoss = false
    public var patienceSeconds: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&action)
        case 2: try reader.read(&_id)
        case 3: try reader.read(&collection)
        case 4: try reader.read(&token)
        case 5: try reader.read(&diskType)
        case 6: try reader.read(&encoding)
        case 7: try reader.read(&sources)
        case 8: try reader.read(&targets)
        case 9: try reader.read(&_openID)
        case 10: try reader.read(&acceptsLoss)
        case 11: try reader.read(&patienceSeconds)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, action)
        writer.write(2, _id)
        writer.write(3, collection)
        writer.write(4, token)
        writer.write(5, diskType)
        writer.write(6, encoding)
        writer.write(7, sources)
        writer.write(8, targets)
        writer.write(9, _openID)
        writer.write(10, acceptsLoss)
        writer.write(11, patienceSeconds)
    }
}

/// OperateShards sends one every second. The last message has either is_done or error_kind.
public struct VolumeServerPb_ShardProgress: WireMessage {
    public var processedBytes: UInt64 = 0
    public var errorKind: UInt32 {
        get { _errorKind ?? 0 }
        set { _errorKind = newValue }
    }
    public var hasErrorKind: Bool { _errorKind != nil }
    public mutating func clearErrorKind() { _errorKind = nil }
    private var _errorKind: UInt32?
    public var error = ""
    public var isDone = false
    public var encoding: [UInt8] = []
    public var shards: [VolumeServerPb_ShardStatus] = []
    public var lostFiles: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&processedBytes)
        case 2: try reader.read(&_errorKind)
        case 3: try reader.read(&error)
        case 4: try reader.read(&isDone)
        case 5: try reader.read(&encoding)
        case 6: try reader.read(&shards)
        case 7: try reader.read(&lostFiles)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, processedBytes)
        writer.write(2, _errorKind)
        writer.write(3, error)
        writer.write(4, isDone)
        writer.write(5, encoding)
        writer.write(6, shards)
        writer.write(7, lostFiles)
    }
}

/// At most 32 runs of pages, with at most 64 pages in all.
public struct VolumeServerPb_ReadShardsRequest: WireMessage {
    public struct Run: WireMessage {
        public var number: UInt32 = 0
        public var firstPage: UInt64 = 0
        public var pageCount: UInt32 = 0
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&number)
            case 2: try reader.read(&firstPage)
            case 3: try reader.read(&pageCount)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, number)
            writer.write(2, firstPage)
            writer.write(3, pageCount)
        }
    }

    public var volumeID: UInt32 = 0
    public var encoding: [UInt8] = []
    public var runs: [VolumeServerPb_ReadShardsRequest.Run] = []
    public var isMaintenance = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&encoding)
        case 3: try reader.read(&runs)
        case 4: try reader.read(&isMaintenance)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, encoding)
        writer.write(3, runs)
        writer.write(4, isMaintenance)
    }
}

/// pages has one entry per run: its pages as stored, with their checksums, or nothing if the run is among the failures.
public struct VolumeServerPb_ReadShardsResponse: WireMessage {
    public struct Failure: WireMessage {
        public var index: UInt32 = 0
        public var errorKind: UInt32 = 0
        public var error = ""
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&index)
            case 2: try reader.read(&errorKind)
            case 3: try reader.read(&error)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, index)
            writer.write(2, errorKind)
            writer.write(3, error)
        }
    }

    public var pages: [[UInt8]] = []
    public var failures: [VolumeServerPb_ReadShardsResponse.Failure] = []
    public var pauseMicroseconds: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&pages)
        case 2: try reader.read(&failures)
        case 3: try reader.read(&pauseMicroseconds)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, pages)
        writer.write(2, failures)
        writer.write(3, pauseMicroseconds)
    }
}

/// The first message describes the shard, the following ones have only pages, and the last has only the complete
/// encoding. A stream that ends before that leaves nothing behind.
public struct VolumeServerPb_ReceiveShardRequest: WireMessage {
    public var id: VolumeServerPb_ShardID {
        get { _id ?? .init() }
        set { _id = newValue }
    }
    public var hasId: Bool { _id != nil }
    public mutating func clearId() { _id = nil }
    private var _id: VolumeServerPb_ShardID?
    public var collection = ""
    public var diskType = ""
    public var isFirstWrite = false
    public var encoding: [UInt8] = []
    public var pages: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_id)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&diskType)
        case 4: try reader.read(&isFirstWrite)
        case 5: try reader.read(&encoding)
        case 6: try reader.read(&pages)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _id)
        writer.write(2, collection)
        writer.write(3, diskType)
        writer.write(4, isFirstWrite)
        writer.write(5, encoding)
        writer.write(6, pages)
    }
}
