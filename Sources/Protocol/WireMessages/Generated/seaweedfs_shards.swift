// Written by tools/dev/generate-messages from seaweedfs_shards.proto: change that, not this.
// swift-format-ignore-file

/// encode_ts_ns identifies one encoding of the volume; 0 matches any.
public struct VolumeServerPb_VolumeEcShardReadRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var shardID: UInt32 = 0
    public var offset: Int64 = 0
    public var size: Int64 = 0
    public var fileKey: UInt64 = 0
    public var encodeTsNs: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&shardID)
        case 3: try reader.read(&offset)
        case 4: try reader.read(&size)
        case 5: try reader.read(&fileKey)
        case 7: try reader.read(&encodeTsNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, shardID)
        writer.write(3, offset)
        writer.write(4, size)
        writer.write(5, fileKey)
        writer.write(7, encodeTsNs)
    }
}

/// If the file of file_key is deleted, the only message has is_deleted. The stream ends early at the end of the shard.
public struct VolumeServerPb_VolumeEcShardReadResponse: WireMessage {
    public var data: [UInt8] = []
    public var isDeleted = false
    public var encodeTsNs: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&data)
        case 2: try reader.read(&isDeleted)
        case 3: try reader.read(&encodeTsNs)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, data)
        writer.write(2, isDeleted)
        writer.write(3, encodeTsNs)
    }
}

public struct VolumeServerPb_VolumeEcBlobDeleteRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var fileKey: UInt64 = 0
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&fileKey)
        case 4: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, fileKey)
        writer.write(4, version)
    }
}

public struct VolumeServerPb_VolumeEcBlobDeleteResponse: WireMessage {
    public var unknownFields: [UInt8] = []
    public init() {}
}

/// weed extension: reads a page of the .ecx file of shards that are sealed for the conversion encoding_id.
public struct VolumeServerPb_ReadSealedIndexRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var encodingID: UInt64 = 0
    public var firstRow: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&encodingID)
        case 3: try reader.read(&firstRow)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, encodingID)
        writer.write(3, firstRow)
    }
}

/// row_bytes is 0 if the server has no .ecx file. volume_info is the content of the .vif file.
public struct VolumeServerPb_ReadSealedIndexResponse: WireMessage {
    public var rows: [UInt8] = []
    public var rowBytes: UInt32 = 0
    public var rowCount: UInt64 = 0
    public var shardSize: UInt64 = 0
    public var volumeInfo: [UInt8] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&rows)
        case 2: try reader.read(&rowBytes)
        case 3: try reader.read(&rowCount)
        case 4: try reader.read(&shardSize)
        case 5: try reader.read(&volumeInfo)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, rows)
        writer.write(2, rowBytes)
        writer.write(3, rowCount)
        writer.write(4, shardSize)
        writer.write(5, volumeInfo)
    }
}
