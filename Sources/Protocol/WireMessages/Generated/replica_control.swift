// Written by tools/dev/generate-messages from replica_control.proto: change that, not this.
// swift-format-ignore-file

/// configured is a replication xyz as x*100 + y*10 + z.
public struct VolumeServerPb_ReplicaStatus: WireMessage {
    public var openID: UInt64 = 0
    public var epoch: UInt64 = 0
    public var phase: UInt32 = 0
    public var isWitness = false
    public var unreplicatedChanges = false
    public var fingerprints = false
    public var isIncomplete = false
    public var damagedFiles: UInt32 = 0
    public var hints: UInt32 = 0
    public var configured: UInt32 {
        get { _configured ?? 0 }
        set { _configured = newValue }
    }
    public var hasConfigured: Bool { _configured != nil }
    public mutating func clearConfigured() { _configured = nil }
    private var _configured: UInt32?
    public var standby: UInt64 = 0
    public var scrubbedAt: UInt64 = 0
    public var scrubOverdue = false
    public var wasActive = false
    public var storedEpoch: UInt64 = 0
    public var movedFrom: UInt64 = 0
    public var keepsReplicaFile = false
    public var base: [UInt8] = []
    public var localSize: UInt64 = 0
    public var goal: UInt32 = 0
    public var firstWrite: UInt64 = 0
    public var formerSize: UInt64 = 0
    public var hasUsedEpochs_p = false
    public var objectFault: UInt32 = 0
    public var objectError = ""
    public var deletes: [UInt64] = []
    public var peerSummary: UInt64 = 0
    public var finalThrough: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&openID)
        case 2: try reader.read(&epoch)
        case 3: try reader.read(&phase)
        case 4: try reader.read(&isWitness)
        case 5: try reader.read(&unreplicatedChanges)
        case 6: try reader.read(&fingerprints)
        case 7: try reader.read(&isIncomplete)
        case 8: try reader.read(&damagedFiles)
        case 9: try reader.read(&hints)
        case 10: try reader.read(&_configured)
        case 11: try reader.read(&standby)
        case 14: try reader.read(&scrubbedAt)
        case 15: try reader.read(&scrubOverdue)
        case 16: try reader.read(&wasActive)
        case 17: try reader.read(&storedEpoch)
        case 18: try reader.read(&movedFrom)
        case 19: try reader.read(&keepsReplicaFile)
        case 20: try reader.read(&base)
        case 21: try reader.read(&localSize)
        case 22: try reader.read(&goal)
        case 23: try reader.read(&firstWrite)
        case 24: try reader.read(&formerSize)
        case 25: try reader.read(&hasUsedEpochs_p)
        case 26: try reader.read(&objectFault)
        case 27: try reader.read(&objectError)
        case 28: try reader.read(&deletes)
        case 29: try reader.read(&peerSummary)
        case 30: try reader.read(&finalThrough)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, openID)
        writer.write(2, epoch)
        writer.write(3, phase)
        writer.write(4, isWitness)
        writer.write(5, unreplicatedChanges)
        writer.write(6, fingerprints)
        writer.write(7, isIncomplete)
        writer.write(8, damagedFiles)
        writer.write(9, hints)
        writer.write(10, _configured)
        writer.write(11, standby)
        writer.write(14, scrubbedAt)
        writer.write(15, scrubOverdue)
        writer.write(16, wasActive)
        writer.write(17, storedEpoch)
        writer.write(18, movedFrom)
        writer.write(19, keepsReplicaFile)
        writer.write(20, base)
        writer.write(21, localSize)
        writer.write(22, goal)
        writer.write(23, firstWrite)
        writer.write(24, formerSize)
        writer.write(25, hasUsedEpochs_p)
        writer.write(26, objectFault)
        writer.write(27, objectError)
        writer.write(28, deletes)
        writer.write(29, peerSummary)
        writer.write(30, finalThrough)
    }
}

/// At most 1,024 directives, which are carried out concurrently.
public struct VolumeServerPb_DirectRequest: WireMessage {
    public var directives: [VolumeServerPb_Directive] = []
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&directives)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, directives)
    }
}

/// The results that are ready. A message without any shows that the server is still working.
public struct VolumeServerPb_DirectResponse: WireMessage {
    public var results: [VolumeServerPb_DirectiveResult] = []
    public var processedBytes: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&results)
        case 2: try reader.read(&processedBytes)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, results)
        writer.write(2, processedBytes)
    }
}

/// action: 1 fence, 2 activate, 3 stand by, 4 reconcile, 5 prepare, 6 heal, 7 compare, 8 remove, 9 audit, 10 rebase,
/// 11 move to directory.
public struct VolumeServerPb_Directive: WireMessage {
    public var volumeID: UInt32 = 0
    public var openID: UInt64 = 0
    public var epoch: UInt64 = 0
    public var action: UInt32 = 0
    public var resetsChanges = false
    public var mode: UInt32 = 0
    public var replication: UInt32 {
        get { _replication ?? 0 }
        set { _replication = newValue }
    }
    public var hasReplication: Bool { _replication != nil }
    public mutating func clearReplication() { _replication = nil }
    private var _replication: UInt32?
    public var goal: UInt32 = 0
    public var currentMicros: Int64 = 0
    public var recordsEveryChange = false
    public var urls: [String] = []
    public var isMember = false
    public var reason = ""
    public var servesReads = false
    public var sources: [VolumeServerPb_DirectiveSource] = []
    public var rule: UInt32 = 0
    public var savesDisplaced = false
    public var keepsOwnFrom: UInt64 {
        get { _keepsOwnFrom ?? 0 }
        set { _keepsOwnFrom = newValue }
    }
    public var hasKeepsOwnFrom: Bool { _keepsOwnFrom != nil }
    public mutating func clearKeepsOwnFrom() { _keepsOwnFrom = nil }
    private var _keepsOwnFrom: UInt64?
    public var readsAll = false
    public var storesEpoch = false
    public var onlyUnhealed = false
    public var base: [UInt8] = []
    public var acceptsLoss = false
    public var directory: UInt64 = 0
    public var undoCutoff: UInt64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&volumeID)
        case 2: try reader.read(&openID)
        case 3: try reader.read(&epoch)
        case 4: try reader.read(&action)
        case 5: try reader.read(&resetsChanges)
        case 6: try reader.read(&mode)
        case 7: try reader.read(&_replication)
        case 20: try reader.read(&goal)
        case 21: try reader.read(&currentMicros)
        case 23: try reader.read(&recordsEveryChange)
        case 8: try reader.read(&urls)
        case 9: try reader.read(&isMember)
        case 10: try reader.read(&reason)
        case 22: try reader.read(&servesReads)
        case 11: try reader.read(&sources)
        case 12: try reader.read(&rule)
        case 13: try reader.read(&savesDisplaced)
        case 24: try reader.read(&_keepsOwnFrom)
        case 14: try reader.read(&readsAll)
        case 15: try reader.read(&storesEpoch)
        case 16: try reader.read(&onlyUnhealed)
        case 17: try reader.read(&base)
        case 18: try reader.read(&acceptsLoss)
        case 19: try reader.read(&directory)
        case 30: try reader.read(&undoCutoff)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, volumeID)
        writer.write(2, openID)
        writer.write(3, epoch)
        writer.write(4, action)
        writer.write(5, resetsChanges)
        writer.write(6, mode)
        writer.write(7, _replication)
        writer.write(8, urls)
        writer.write(9, isMember)
        writer.write(10, reason)
        writer.write(11, sources)
        writer.write(12, rule)
        writer.write(13, savesDisplaced)
        writer.write(14, readsAll)
        writer.write(15, storesEpoch)
        writer.write(16, onlyUnhealed)
        writer.write(17, base)
        writer.write(18, acceptsLoss)
        writer.write(19, directory)
        writer.write(20, goal)
        writer.write(21, currentMicros)
        writer.write(22, servesReads)
        writer.write(23, recordsEveryChange)
        writer.write(24, _keepsOwnFrom)
        writer.write(30, undoCutoff)
    }
}

/// A replica to read from; address is host:port.grpcPort.
public struct VolumeServerPb_DirectiveSource: WireMessage {
    public var address = ""
    public var openID: UInt64 = 0
    public var fence: UInt64 {
        get { _fence ?? 0 }
        set { _fence = newValue }
    }
    public var hasFence: Bool { _fence != nil }
    public mutating func clearFence() { _fence = nil }
    private var _fence: UInt64?
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&address)
        case 2: try reader.read(&openID)
        case 3: try reader.read(&_fence)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, address)
        writer.write(2, openID)
        writer.write(3, _fence)
    }
}

/// index is the directive's position in the request. A result with error_kind is a failure.
public struct VolumeServerPb_DirectiveResult: WireMessage {
    public var index: UInt32 = 0
    public var errorKind: UInt32 {
        get { _errorKind ?? 0 }
        set { _errorKind = newValue }
    }
    public var hasErrorKind: Bool { _errorKind != nil }
    public mutating func clearErrorKind() { _errorKind = nil }
    private var _errorKind: UInt32?
    public var error = ""
    public var status: VolumeServerPb_ReplicaStatus {
        get { _status ?? .init() }
        set { _status = newValue }
    }
    public var hasStatus: Bool { _status != nil }
    public mutating func clearStatus() { _status = nil }
    private var _status: VolumeServerPb_ReplicaStatus?
    public var digestSum: UInt64 {
        get { _digestSum ?? 0 }
        set { _digestSum = newValue }
    }
    public var hasDigestSum: Bool { _digestSum != nil }
    public mutating func clearDigestSum() { _digestSum = nil }
    private var _digestSum: UInt64?
    public var digestFiles: UInt64 = 0
    public var files: UInt64 = 0
    public var displaced: UInt64 = 0
    public var unresolved: UInt64 = 0
    public var currentMicros: Int64 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&index)
        case 2: try reader.read(&_errorKind)
        case 3: try reader.read(&error)
        case 4: try reader.read(&_status)
        case 5: try reader.read(&_digestSum)
        case 6: try reader.read(&digestFiles)
        case 7: try reader.read(&files)
        case 8: try reader.read(&displaced)
        case 9: try reader.read(&unresolved)
        case 10: try reader.read(&currentMicros)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, index)
        writer.write(2, _errorKind)
        writer.write(3, error)
        writer.write(4, _status)
        writer.write(5, _digestSum)
        writer.write(6, digestFiles)
        writer.write(7, files)
        writer.write(8, displaced)
        writer.write(9, unresolved)
        writer.write(10, currentMicros)
    }
}
