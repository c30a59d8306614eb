// Written by tools/dev/generate-messages from arrivals.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `master_pb.Arrivals`.
public enum MasterPb_Arrivals {
    public static let forecastRoom = UnaryMethod<
        MasterPb_ForecastRoomRequest, MasterPb_ForecastRoomResponse
    >("/master_pb.Arrivals/ForecastRoom")
    public static let admitVolumes = UnaryMethod<
        MasterPb_AdmitVolumesRequest, MasterPb_AdmitVolumesResponse
    >("/master_pb.Arrivals/AdmitVolumes")
}

/// A volume that is to be copied into the cluster.
public struct MasterPb_ArrivingVolume: WireMessage {
    public var volumeID: UInt32 = 0
    public var collection = ""
    public var bytes: UInt64 = 0
    public var liveBytes: UInt64 = 0
    public var files: UInt64 = 0
    public var ageSeconds: UInt64 {
        get { _ageSeconds ?? 0 }
        set { _ageSeconds = newValue }
    }
    public var hasAgeSeconds: Bool { _ageSeconds != nil }
    public mutating func clearAgeSeconds() { _ageSeconds = nil }
    private var _ageSeconds: UInt64?
    public var replication: UInt32 {
        get { _replication ?? 0 }
        set { _replication = newValue }
    }
    public var hasReplication: Bool { _replication != nil }
    public mutating func clearReplication() { _replication = nil }
    private var _replication: UInt32?
    public var diskType: String {
        get { _diskType ?? "" }
        set { _diskType = newValue }
    }
    public var hasDiskType: Bool { _diskType != nil }
    public mutating func clearDiskType() { _diskType = nil }
    private var _diskType: String?
    public var isStalled = false
    public var sourceBase: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&collection)
        case 3: try reader.read(&bytes)
        case 4: try reader.read(&liveBytes)
        case 5: try reader.read(&files)
        case 6: try reader.read(&_ageSeconds)
        case 7: try reader.read(&_replication)
        case 8: try reader.read(&_diskType)
        case 9: try reader.read(&isStalled)
        case 10: try reader.read(&sourceBase)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, collection)
        writer.write(3, bytes)
        writer.write(4, liveBytes)
        writer.write(5, files)
        writer.write(6, _ageSeconds)
        writer.write(7, _replication)
        writer.write(8, _diskType)
        writer.write(9, isStalled)
        writer.write(10, sourceBase)
    }
}

public struct MasterPb_ForecastRoomRequest: WireMessage {
    public var volumes: [MasterPb_ArrivingVolume] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumes)
    }
}

public struct MasterPb_ForecastRoomResponse: WireMessage {
    public var shortage = ""
    public var isCertain = false
    public var withSteps: [UInt32] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&shortage)
        case 2: try reader.read(&isCertain)
        case 3: try reader.read(&withSteps)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, shortage)
        writer.write(2, isCertain)
        writer.write(3, withSteps)
    }
}

public struct MasterPb_AdmitVolumesRequest: WireMessage {
    public var copier: UInt64 = 0
    public var held: [MasterPb_ArrivingVolume] = []
    public var wanted: [MasterPb_ArrivingVolume] = []
    public var remainingBytes: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&copier)
        case 2: try reader.read(&held)
        case 3: try reader.read(&wanted)
        case 4: try reader.read(&remainingBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, copier)
        writer.write(2, held)
        writer.write(3, wanted)
        writer.write(4, remainingBytes)
    }
}

public struct MasterPb_AdmitVolumesResponse: WireMessage {
    public var count: UInt32 = 0
    public var delay = ""
    public var isBlocked = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&count)
        case 2: try reader.read(&delay)
        case 3: try reader.read(&isBlocked)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, count)
        writer.write(2, delay)
        writer.write(3, isBlocked)
    }
}
