// Written by tools/dev/generate-messages from restore.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `volume_server_pb.Restore`.
public enum VolumeServerPb_Restore {
    public static let restoreFile = ClientStreamingMethod<
        VolumeServerPb_RestoreFileRequest, VolumeServerPb_RestoreFileResponse
    >("/volume_server_pb.Restore/RestoreFile")
}

/// One piece of a record, in the on-disk format of the given version. The first piece carries the other fields and at
/// least the record's header. The file is written to all members, like an upload. An existing file is replaced only if
/// overwrites is set.
public struct VolumeServerPb_RestoreFileRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var version: UInt32 = 0
    public var overwrites = false
    public var record: [UInt8] = []
    public var onlyDamaged = false
    public var addsMissing = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&version)
        case 3: try reader.read(&overwrites)
        case 4: try reader.read(&record)
        case 5: try reader.read(&onlyDamaged)
        case 6: try reader.read(&addsMissing)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, version)
        writer.write(3, overwrites)
        writer.write(4, record)
        writer.write(5, onlyDamaged)
        writer.write(6, addsMissing)
    }
}

/// exists: the file already existed and was left unchanged.
public struct VolumeServerPb_RestoreFileResponse: WireMessage {
    public var exists = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&exists)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, exists)
    }
}
