// Written by tools/dev/generate-messages from replica_reads.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `volume_server_pb.ReplicaReads`.
public enum VolumeServerPb_ReplicaReads {
    public static let readReplica = UnaryMethod<
        VolumeServerPb_ReadReplicaRequest, VolumeServerPb_ReadReplicaResponse
    >("/volume_server_pb.ReplicaReads/ReadReplica")
}

/// query selects the result:
/// 1 the ranges whose live files do not match sum and files;
/// 2 the files and tombstones of a single range;
/// 3 the newest records of the keys, starting at offset in the first record;
/// 4 the keys with changes in flight, for which the replica must be active in epoch;
/// 5 the table of a thin replica on encoding_id, starting at offset;
/// 6 the stored digests of the first sections of a single range;
/// 7 the digests of the first small parts of the ranges;
/// 8 the files and tombstones of the keys, with their cookies and expiry;
/// 9 the keys that were changed after offset in the data file with the number file.
/// If fence is set, the replica must be fenced in that epoch.
public struct VolumeServerPb_ReadReplicaRequest: WireMessage {
    public struct KeyRange: WireMessage {
        public var first: UInt64 = 0
        public var last: UInt64 = 0
        public var sum: UInt64 = 0
        public var files: UInt64 = 0
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&first)
            case 2: try reader.read(&last)
            case 3: try reader.read(&sum)
            case 4: try reader.read(&files)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, first)
            writer.write(2, last)
            writer.write(3, sum)
            writer.write(4, files)
        }
    }

    public var volumeID: UInt32 = 0
    public var openID: UInt64 = 0
    public var fence: UInt64 {
        get { _fence ?? 0 }
        set { _fence = newValue }
    }
    public var hasFence: Bool { _fence != nil }
    public mutating func clearFence() { _fence = nil }
    private var _fence: UInt64?
    public var query: UInt32 = 0
    public var ranges: [VolumeServerPb_ReadReplicaRequest.KeyRange] = []
    public var keys: [UInt64] = []
    public var offset: UInt64 = 0
    public var epoch: UInt64 = 0
    public var encodingID: UInt64 = 0
    public var file: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&openID)
        case 3: try reader.read(&_fence)
        case 4: try reader.read(&query)
        case 5: try reader.read(&ranges)
        case 6: try reader.read(&keys)
        case 7: try reader.read(&offset)
        case 8: try reader.read(&epoch)
        case 9: try reader.read(&encodingID)
        case 10: try reader.read(&file)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, openID)
        writer.write(3, _fence)
        writer.write(4, query)
        writer.write(5, ranges)
        writer.write(6, keys)
        writer.write(7, offset)
        writer.write(8, epoch)
        writer.write(9, encodingID)
        writer.write(10, file)
    }
}

/// error_kind is set if the read failed: 0 failed, 1 unreachable, 2 stale, 3 not found, 4 refused, 5 cancelled.
public struct VolumeServerPb_ReadReplicaResponse: WireMessage {
    public struct Key: WireMessage {
        public var key: UInt64 = 0
        public var fingerprint: UInt64 = 0
        public var stamp: UInt64 = 0
        public var isDeleted = false
        public var isDamaged = false
        public var followsGaps = false
        public var cookie: UInt32 {
            get { _cookie ?? 0 }
            set { _cookie = newValue }
        }
        public var hasCookie: Bool { _cookie != nil }
        public mutating func clearCookie() { _cookie = nil }
        private var _cookie: UInt32?
        public var lastSecond: UInt64 = 0
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&key)
            case 2: try reader.read(&fingerprint)
            case 3: try reader.read(&stamp)
            case 4: try reader.read(&isDeleted)
            case 5: try reader.read(&isDamaged)
            case 6: try reader.read(&followsGaps)
            case 7: try reader.read(&_cookie)
            case 8: try reader.read(&lastSecond)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, key)
            writer.write(2, fingerprint)
            writer.write(3, stamp)
            writer.write(4, isDeleted)
            writer.write(5, isDamaged)
            writer.write(6, followsGaps)
            writer.write(7, _cookie)
            writer.write(8, lastSecond)
        }
    }

    /// condition: 0 present, 1 unknown, deleted or expired, 2 damaged. length is that of the whole record.
    /// An intact record is the version of a damaged one if it has that length or one of the checksums.
    public struct Piece: WireMessage {
        public var key: UInt64 = 0
        public var condition: UInt32 = 0
        public var version: UInt32 = 0
        public var length: UInt64 = 0
        public var content: [UInt8] = []
        public var stamp: UInt64 = 0
        public var checksums: [UInt32] = []
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&key)
            case 2: try reader.read(&condition)
            case 3: try reader.read(&version)
            case 4: try reader.read(&length)
            case 5: try reader.read(&content)
            case 6: try reader.read(&stamp)
            case 7: try reader.read(&checksums)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, key)
            writer.write(2, condition)
            writer.write(3, version)
            writer.write(4, length)
            writer.write(5, content)
            writer.write(6, stamp)
            writer.write(7, checksums)
        }
    }

    public var errorKind: UInt32 {
        get { _errorKind ?? 0 }
        set { _errorKind = newValue }
    }
    public var hasErrorKind: Bool { _errorKind != nil }
    public mutating func clearErrorKind() { _errorKind = nil }
    private var _errorKind: UInt32?
    public var error = ""
    public var isIncomplete = false
    public var differences: [UInt32] = []
    public var keys: [VolumeServerPb_ReadReplicaResponse.Key] = []
    public var pieces: [VolumeServerPb_ReadReplicaResponse.Piece] = []
    public var ranges: [VolumeServerPb_ReadReplicaRequest.KeyRange] = []
    public var file: UInt64 {
        get { _file ?? 0 }
        set { _file = newValue }
    }
    public var hasFile: Bool { _file != nil }
    public mutating func clearFile() { _file = nil }
    private var _file: UInt64?
    public var offset: UInt64 = 0
    public var clock: UInt64 = 0
    public var currentMicros: Int64 = 0
    public var tombstoneMicros: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_errorKind)
        case 2: try reader.read(&error)
        case 3: try reader.read(&isIncomplete)
        case 4: try reader.read(&differences)
        case 5: try reader.read(&keys)
        case 6: try reader.read(&pieces)
        case 7: try reader.read(&ranges)
        case 8: try reader.read(&_file)
        case 9: try reader.read(&offset)
        case 10: try reader.read(&clock)
        case 11: try reader.read(&currentMicros)
        case 12: try reader.read(&tombstoneMicros)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _errorKind)
        writer.write(2, error)
        writer.write(3, isIncomplete)
        writer.write(4, differences)
        writer.write(5, keys)
        writer.write(6, pieces)
        writer.write(7, ranges)
        writer.write(8, _file)
        writer.write(9, offset)
        writer.write(10, clock)
        writer.write(11, currentMicros)
        writer.write(12, tombstoneMicros)
    }
}
