public import Model
public import WireMessages

extension VolumeInfo {
    /// The upper bound of modification times, which keeps time arithmetic from overflowing.
    private static let latestSecond: Int64 = 1 << 40

    /// Decodes an entry of a heartbeat's full volume list.
    ///
    /// Out-of-range numbers are clamped or truncated. The collection and disk type are not
    /// validated.
    public init(_ message: MasterPb_VolumeInformationMessage) {
        let reason =
            message.readOnlyReason.isEmpty
            ? "reported read only by its server" : message.readOnlyReason
        self.init(
            id: message.id, collection: message.collection,
            replication: ReplicaPlacement(stored: UInt8(clamping: message.replicaPlacement)),
            ttl: TimeToLive(message: message.ttl), diskType: DiskTypeName.inner(message.diskType),
            diskID: message.diskID, size: message.size, fileCount: message.fileCount,
            deleteCount: message.deleteCount, deletedByteCount: message.deletedByteCount,
            modifiedAtSecond: min(
                max(message.modifiedAtSecond, 0), VolumeInfo.latestSecond),
            version: UInt8(clamping: message.version),
            compactRevision: UInt16(truncatingIfNeeded: message.compactRevision),
            readOnlyReason: message.readOnly ? reason : nil,
            readOnlyCanDelete: message.readOnlyCanDelete)
    }

    /// Decodes an entry for an added or removed volume, which has no sizes or counts.
    public init(_ message: MasterPb_VolumeShortInformationMessage) {
        self.init(
            id: message.id, collection: message.collection,
            replication: ReplicaPlacement(stored: UInt8(clamping: message.replicaPlacement)),
            ttl: TimeToLive(message: message.ttl), diskType: DiskTypeName.inner(message.diskType),
            diskID: message.diskID, version: UInt8(clamping: message.version),
            readOnlyReason: message.readOnly ? "reported read only by its server" : nil,
            readOnlyCanDelete: message.readOnlyCanDelete)
    }

    /// The volume's entry in a full list.
    public var message: MasterPb_VolumeInformationMessage {
        .with {
            $0.id = id
            $0.size = size
            $0.collection = collection
            $0.fileCount = fileCount
            $0.deleteCount = deleteCount
            $0.deletedByteCount = deletedByteCount
            $0.readOnly = isReadOnly
            $0.replicaPlacement = UInt32(replication.stored)
            $0.version = UInt32(version)
            $0.ttl = ttl.message
            $0.compactRevision = UInt32(compactRevision)
            $0.modifiedAtSecond = modifiedAtSecond
            $0.diskType = diskType
            $0.diskID = diskID
            $0.readOnlyCanDelete = isReadOnly && readOnlyCanDelete
            $0.readOnlyReason = readOnlyReason ?? ""
        }
    }

    /// The volume's entry in a heartbeat's list of added or removed volumes.
    public var shortMessage: MasterPb_VolumeShortInformationMessage {
        .with {
            $0.id = id
            $0.collection = collection
            $0.replicaPlacement = UInt32(replication.stored)
            $0.version = UInt32(version)
            $0.ttl = ttl.message
            $0.diskType = diskType
            $0.diskID = diskID
            $0.readOnly = isReadOnly
            $0.readOnlyCanDelete = isReadOnly && readOnlyCanDelete
        }
    }
}

extension TimeToLive {
    /// Decodes `count << 8 | unit`; an invalid value means no TTL.
    public init(message: UInt32) {
        self.init(
            stored: UInt8(exactly: message >> 8) ?? 0, UInt8(truncatingIfNeeded: message))
    }

    /// The wire encoding, `count << 8 | unit`.
    public var message: UInt32 { UInt32(count) << 8 | UInt32(unit.rawValue) }
}
