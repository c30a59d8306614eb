// Written by tools/dev/generate-messages from site_replicas.proto: change that, not this.
// swift-format-ignore-file

/// The methods of `volume_server_pb.SiteReplicas`.
public enum VolumeServerPb_SiteReplicas {
    public static let listChanges = UnaryMethod<
        VolumeServerPb_ListChangesRequest, VolumeServerPb_ListChangesResponse
    >("/volume_server_pb.SiteReplicas/ListChanges")
    public static let copyFiles = UnaryMethod<
        VolumeServerPb_CopyFilesRequest, VolumeServerPb_CopyFilesResponse
    >("/volume_server_pb.SiteReplicas/CopyFiles")
    public static let backdate = UnaryMethod<
        VolumeServerPb_BackdateRequest, VolumeServerPb_BackdateResponse
    >("/volume_server_pb.SiteReplicas/Backdate")
}

/// A place in a list of changes. In a response, it comes with the volumes that have left the list.
public struct VolumeServerPb_ChangeCursor: WireMessage {
    public var log: UInt64 = 0
    public var sequence: UInt64 = 0
    public var removed: [UInt32] = []
    public var isCut = false
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&log)
        case 2: try reader.read(&sequence)
        case 3: try reader.read(&removed)
        case 4: try reader.read(&isCut)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, log)
        writer.write(2, sequence)
        writer.write(3, removed)
        writer.write(4, isCut)
    }
}

/// Without a cursor, only the site is returned.
public struct VolumeServerPb_ListChangesRequest: WireMessage {
    public var cursor: VolumeServerPb_ChangeCursor {
        get { _cursor ?? .init() }
        set { _cursor = newValue }
    }
    public var hasCursor: Bool { _cursor != nil }
    public mutating func clearCursor() { _cursor = nil }
    private var _cursor: VolumeServerPb_ChangeCursor?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_cursor)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _cursor)
    }
}

/// The replicas that have changed after the cursor, or all if it names another log.
public struct VolumeServerPb_ListChangesResponse: WireMessage {
    public struct Replica: WireMessage {
        public var volumeID: UInt32 = 0
        public var directory: UInt64 = 0
        public var openID: UInt64 = 0
        public var epoch: UInt64 = 0
        public var phase: UInt32 = 0
        public var isCurrent = false
        public var isBusy = false
        public var expires = false
        public var damagedFiles: UInt32 = 0
        public var sum: UInt64 {
            get { _sum ?? 0 }
            set { _sum = newValue }
        }
        public var hasSum: Bool { _sum != nil }
        public mutating func clearSum() { _sum = nil }
        private var _sum: UInt64?
        public var files: UInt64 = 0
        public var file: UInt64 = 0
        public var offset: UInt64 = 0
        public var lastWrite: UInt64 {
            get { _lastWrite ?? 0 }
            set { _lastWrite = newValue }
        }
        public var hasLastWrite: Bool { _lastWrite != nil }
        public mutating func clearLastWrite() { _lastWrite = nil }
        private var _lastWrite: UInt64?
        public var liveBytes: UInt64 = 0
        public var liveFiles: UInt64 = 0
        public var maxKey: UInt64 {
            get { _maxKey ?? 0 }
            set { _maxKey = newValue }
        }
        public var hasMaxKey: Bool { _maxKey != nil }
        public mutating func clearMaxKey() { _maxKey = nil }
        private var _maxKey: UInt64?
        public var isMarkedReadOnly = false
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&volumeID)
            case 2: try reader.read(&directory)
            case 3: try reader.read(&openID)
            case 4: try reader.read(&epoch)
            case 5: try reader.read(&phase)
            case 6: try reader.read(&isCurrent)
            case 7: try reader.read(&isBusy)
            case 8: try reader.read(&expires)
            case 9: try reader.read(&damagedFiles)
            case 10: try reader.read(&_sum)
            case 11: try reader.read(&files)
            case 12: try reader.read(&file)
            case 13: try reader.read(&offset)
            case 14: try reader.read(&_lastWrite)
            case 15: try reader.read(&liveBytes)
            case 16: try reader.read(&liveFiles)
            case 17: try reader.read(&_maxKey)
            case 18: try reader.read(&isMarkedReadOnly)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, volumeID)
            writer.write(2, directory)
            writer.write(3, openID)
            writer.write(4, epoch)
            writer.write(5, phase)
            writer.write(6, isCurrent)
            writer.write(7, isBusy)
            writer.write(8, expires)
            writer.write(9, damagedFiles)
            writer.write(10, _sum)
            writer.write(11, files)
            writer.write(12, file)
            writer.write(13, offset)
            writer.write(14, _lastWrite)
            writer.write(15, liveBytes)
            writer.write(16, liveFiles)
            writer.write(17, _maxKey)
            writer.write(18, isMarkedReadOnly)
        }
    }

    public var site: [UInt64] = []
    public var cursor: VolumeServerPb_ChangeCursor {
        get { _cursor ?? .init() }
        set { _cursor = newValue }
    }
    public var hasCursor: Bool { _cursor != nil }
    public mutating func clearCursor() { _cursor = nil }
    private var _cursor: VolumeServerPb_ChangeCursor?
    public var replicas: [VolumeServerPb_ListChangesResponse.Replica] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&site)
        case 2: try reader.read(&_cursor)
        case 3: try reader.read(&replicas)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, site)
        writer.write(2, _cursor)
        writer.write(3, replicas)
    }
}

/// Each piece replaces the file with the fingerprint at its place in expected.
public struct VolumeServerPb_CopyFilesRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var openID: UInt64 = 0
    public var generation: UInt64 = 0
    public var transfer: UInt64 = 0
    public var offset: UInt64 = 0
    public var pieces: [VolumeServerPb_ReadReplicaResponse.Piece] = []
    public var expected: [UInt64] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&openID)
        case 3: try reader.read(&generation)
        case 4: try reader.read(&transfer)
        case 5: try reader.read(&offset)
        case 6: try reader.read(&pieces)
        case 7: try reader.read(&expected)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, openID)
        writer.write(3, generation)
        writer.write(4, transfer)
        writer.write(5, offset)
        writer.write(6, pieces)
        writer.write(7, expected)
    }
}

/// An outcome without a fingerprint, unless it is partial, means that the file has changed.
public struct VolumeServerPb_CopyFilesResponse: WireMessage {
    public struct Outcome: WireMessage {
        public var fingerprint: UInt64 {
            get { _fingerprint ?? 0 }
            set { _fingerprint = newValue }
        }
        public var hasFingerprint: Bool { _fingerprint != nil }
        public mutating func clearFingerprint() { _fingerprint = nil }
        private var _fingerprint: UInt64?
        public var isPartial = false
        public var unknownFields: [UInt8] = []
        public init() {}
        public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
            switch field {
            case 1: try reader.read(&_fingerprint)
            case 2: try reader.read(&isPartial)
            default: reader.keep()
            }
        }
        public func write(to writer: inout WireWriter) {
            writer.write(1, _fingerprint)
            writer.write(2, isPartial)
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
    public var outcomes: [VolumeServerPb_CopyFilesResponse.Outcome] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_errorKind)
        case 2: try reader.read(&error)
        case 3: try reader.read(&outcomes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _errorKind)
        writer.write(2, error)
        writer.write(3, outcomes)
    }
}

/// Gives a replica the Unix second of its original's last upload, if it still has this sum and these files.
public struct VolumeServerPb_BackdateRequest: WireMessage {
    public var volumeID: UInt32 = 0
    public var openID: UInt64 = 0
    public var sum: UInt64 = 0
    public var files: UInt64 = 0
    public var lastWrite: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&openID)
        case 3: try reader.read(&sum)
        case 4: try reader.read(&files)
        case 5: try reader.read(&lastWrite)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, openID)
        writer.write(3, sum)
        writer.write(4, files)
        writer.write(5, lastWrite)
    }
}

/// The error is that of a replica which could not store its age.
public struct VolumeServerPb_BackdateResponse: WireMessage {
    public var errorKind: UInt32 {
        get { _errorKind ?? 0 }
        set { _errorKind = newValue }
    }
    public var hasErrorKind: Bool { _errorKind != nil }
    public mutating func clearErrorKind() { _errorKind = nil }
    private var _errorKind: UInt32?
    public var error = ""
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&_errorKind)
        case 2: try reader.read(&error)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, _errorKind)
        writer.write(2, error)
    }
}
