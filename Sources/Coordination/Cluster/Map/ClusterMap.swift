package import Allocation
package import Model
package import ReplicaControl

/// Identifies a volume server for the duration of its connection to the leader.
package typealias ServerKey = Int

/// What the leader knows of the cluster: the catalog, and what connected servers have reported.
///
/// A server that has announced its stop counts as disconnected.
package protocol ClusterMap {
    var catalog: Catalog { get }
    /// The members of repaired volumes, as they were recorded before the catalog existed.
    var legacyMembership: LegacyMembership { get }
    /// The ``DrainKey`` keys of all active drains.
    var drains: [DirectoryID] { get }
    /// The highest id with which a reported volume may be adopted (added to the catalog).
    var acceptedVolumeID: VolumeID { get }
    var volumeSizeLimit: UInt64 { get }
    var replicationFlags: ReplicationFlags { get }
    /// Returns whether a volume that ``VolumeRow/keepsOneCopy`` has since been assigned a file
    /// which relies on the default replication.
    func hasTakenDefaultUploads(_ id: VolumeID) -> Bool

    /// The connected servers, sorted by key.
    var connectedServers: [ConnectedServer] { get }
    func server(_ key: ServerKey) -> ConnectedServer?
    /// Returns the connected server that has the directory in service.
    func server(holding directory: DirectoryID) -> ConnectedServer?
    func capacity(of server: ServerKey, diskType: String) -> Capacity
    /// Returns the space of a server's directories of one type; planners use ``Room`` instead.
    func disks(of server: ServerKey, diskType: String) -> [DiskRoom]
    /// Returns the size beyond which volumes would be too large for a server's disks, if known.
    func preferredVolumeSize(on server: ServerKey, diskType: String) -> UInt64?
    /// Returns whether a server seems to run without `-max`, and so adds slots as it needs them.
    func mayAddSlots(on server: ServerKey, diskType: String) -> Bool
    /// Returns whether uploads have lately needed another volume like this, and found no slot.
    func lacksSlots(forVolumesLike info: VolumeInfo) -> Bool
    /// Whether uploads have lately needed another volume of any kind, and got none.
    var lacksRoomForUploads: Bool { get }

    /// Returns the open replicas of a volume, sorted by address.
    func replicas(of id: VolumeID) -> [ObservedReplica]
    /// The volumes that are open on a server, ascending.
    func volumes(on server: ServerKey) -> [VolumeID]
    /// Returns the reason that a server reported for not serving a volume, if any.
    func absence(of id: VolumeID, on server: ServerKey) -> Absence?
    /// Returns whether the volume is already known to have no health issue, so that the health
    /// report can skip it; see ``VolumeHealth/hasNoIssue(_:in:)``.
    func isKnownHealthy(_ id: VolumeID) -> Bool
    /// The volumes that the catalog or a connected server has, in ascending order.
    var volumeIDs: [VolumeID] { get }

    /// Returns the copies of a volume's shards, of all encodings, in a deterministic order.
    func shards(of id: VolumeID) -> [ObservedShard]
    /// The volumes of which a server has shards, ascending.
    func shardVolumes(on server: ServerKey) -> [VolumeID]
    /// Returns the servers that have a volume's shards in SeaweedFS's format, frozen or not.
    func unconvertedHolders(of id: VolumeID) -> [UnconvertedHolder]
    /// Returns the rows that the catalog should have for a server's directories.
    func directoryRows(of server: ConnectedServer) -> [DirectoryRow]
}

/// An immutable description of a connected volume server.
///
/// This is a class so that each replica on the server stores only a reference.
package final class ConnectedServer: ProtocolPeer, Sendable {
    package let key: ServerKey
    /// The server's persistent id.
    package let id: String
    package let address: PeerAddress
    /// The `host:port` that lookups return.
    package let url: String
    package let location: Location
    /// The machine that the server runs on: its `-hostId`, or else the host of its address.
    package let host: String
    /// What the server shares with others on its machine, even if they have other addresses.
    let machineNames: [String]
    /// Whether the server runs neither SeaweedFS nor release 0.7, which report no network.
    let isUpgraded: Bool
    let groups: FailureGroups
    /// The usable data directories; empty if all have failed.
    ///
    /// If the server reports no directories, this has a single entry whose name is the server's id.
    package let directories: [DirectoryRow]
    /// The server's disk types, sorted; `hdd` is the empty string.
    package let diskTypes: [String]
    package let level: ProtocolLevel
    package let hasObjectStore: Bool
    /// Whether the server has sent no heartbeat for 15 s, or has failed the leader's pings.
    package let isSilent: Bool
    /// Whether this is the server to do without, of two that cannot exchange changes.
    package let isUnlinked: Bool
    /// The error for each peer that the server cannot replicate to, keyed by `host:port`.
    package let peerFailures: [String: String]
    /// The directories whose disks are nearly full.
    let nearlyFull: [DirectoryID]
    /// The volumes whose replica is too damaged to be opened.
    let damagedVolumes: Set<VolumeID>
    /// Whether the server is that of one disk; see ``Model/OwnDisk``.
    package let isDiskServer: Bool

    package init(
        key: ServerKey, id: String, address: PeerAddress, publicURL: String = "",
        location: Location, host: String = "", networkID: String? = nil,
        directories: [(name: String, path: String)], diskTypes: [String] = [""],
        level: ProtocolLevel, isSilent: Bool = false, isUnlinked: Bool = false,
        peerFailures: [String: String] = [:], nearlyFull: [DirectoryID] = [],
        hasObjectStore: Bool = false, damagedVolumes: Set<VolumeID> = [], isDiskServer: Bool = false
    ) {
        self.key = key
        self.id = id
        self.address = address
        url = address.http
        self.location = location
        self.host = host.isEmpty ? address.host : host
        let addressed = HostPort.isLoopback(address.host) ? "localhost" : address.host
        machineNames = host.isEmpty ? [addressed, networkID ?? ""].filter { !$0.isEmpty } : [host]
        isUpgraded = networkID != nil
        groups = FailureGroups(key, host: self.host, location)
        self.directories = directories.map { name, path in
            var row = DirectoryRow(name: name, serverID: id, url: address.http)
            row.path = path
            row.dataCenter = location.dataCenter
            row.rack = location.rack
            row.publicURL = publicURL
            row.grpcPort = UInt16(clamping: address.grpcPort)
            return row
        }
        self.diskTypes = diskTypes
        self.level = level
        self.hasObjectStore = hasObjectStore
        self.isSilent = isSilent
        self.isUnlinked = isUnlinked
        self.peerFailures = peerFailures
        self.nearlyFull = nearlyFull
        self.damagedVolumes = damagedVolumes
        self.isDiskServer = isDiskServer
    }

    /// Returns whether replication between the two servers fails in either direction.
    package func failsWith(_ other: ConnectedServer) -> Bool {
        peerFailures[other.url] != nil || other.peerFailures[url] != nil
    }
}

/// A server's capacity for one disk type.
package struct Capacity: Sendable, Hashable {
    package var maxVolumes = 0
    /// The number of free volume slots; 0 while the server is in maintenance or drained.
    package var freeVolumes = 0
    /// The total size of the server's volumes.
    package var usedBytes: UInt64 = 0
    /// The free disk space, or `nil` if the server does not report it.
    package var freeBytes: UInt64?
    /// Whether the server is in maintenance or drained, which excludes it from balancing.
    ///
    /// A drain of one directory closes the server until it confirms that it puts nothing there.
    package var isClosed = false
    package var isInMaintenance = false

    package init() {}

    /// A single disk that stands for all those of a server that does not report them.
    package var asOneDisk: DiskRoom {
        let bytes = freeBytes ?? .max
        return DiskRoom(
            nil,
            DirectoryRoom(
                fileSystem: 0, freeBytes: bytes, usableBytes: bytes, isOpen: maxVolumes > 0),
            freeSlots: freeVolumes, usedBytes: usedBytes)
    }
}

/// A replica as its server last reported it.
///
/// This is a class because views of a volume hold each replica in several lists.
package final class ObservedReplica: ProtocolPeer, Sendable {
    package let server: ConnectedServer
    package let directory: DirectoryID
    package let info: VolumeInfo
    /// The replication state; `nil` if the server takes no directives or the catalog is disabled.
    package let status: ReplicaStatus?
    /// Whether the replica appeared after its server connected, as when a tool copies or mounts it.
    package let isNew: Bool
    /// Whether the replica is sealed, and so refuses changes until the leader activates it.
    package let isHeld: Bool
    /// Whether the replica is read-only solely because an operator or a tool marked it.
    package let isMarkedReadOnly: Bool

    package init(
        server: ConnectedServer, directory: DirectoryID, info: VolumeInfo, status: ReplicaStatus?,
        isNew: Bool = false, isHeld: Bool = false, isMarkedReadOnly: Bool = false
    ) {
        self.server = server
        self.directory = directory
        self.info = info
        self.status = status
        self.isNew = isNew
        self.isHeld = isHeld
        self.isMarkedReadOnly = isMarkedReadOnly
    }

    func replacing(status: ReplicaStatus?) -> ObservedReplica {
        ObservedReplica(
            server: server, directory: directory, info: info, status: status, isNew: isNew,
            isHeld: isHeld, isMarkedReadOnly: isMarkedReadOnly)
    }

    /// The type of the replica's disk; `hdd` is the empty string.
    var diskType: String { DiskTypeName.inner(info.diskType) }

    /// Whether the data file has nothing but its superblock.
    var isEmpty: Bool { info.fileCount == 0 && info.size <= 8 }

    /// Its server's level, once the catalog is enabled and the server has reported a status.
    package var level: ProtocolLevel { status == nil ? .basic : server.level }

    /// Whether the replica is known to have every acknowledged change.
    package var isWitness: Bool { status.map { $0.isWitness && !$0.isIncomplete } ?? false }

    /// Returns the handle by which peers read this replica, or `nil` if it takes no directives.
    ///
    /// If `fence` is given, reads succeed only while the replica is fenced in that epoch.
    func peer(fence: Epoch? = nil) -> ReplicaPeer? {
        status.map { ReplicaPeer(address: server.address, openID: $0.openID, fence: fence) }
    }
}

/// The keys under which drains are stored in the masters' replicated state.
package enum DrainKey {
    /// Returns the key for the drain of one directory.
    package static func directory(_ name: String) -> DirectoryID {
        DirectoryID("directory \(name)")
    }

    /// Returns the keys for the drain of a whole server.
    ///
    /// The server counts as drained if any of these keys is stored. There is a key per directory
    /// because a server's id changes when its first directory is removed.
    package static func server(id: String, directories: [String]) -> [DirectoryID] {
        [DirectoryID("server \(id)")] + directories.map { DirectoryID("server of \($0)") }
    }
}

extension ClusterMap {
    /// Returns the size at which a volume on a server is full.
    func volumeSizeLimit(on server: ServerKey, diskType: String) -> UInt64 {
        min(volumeSizeLimit, preferredVolumeSize(on: server, diskType: diskType) ?? .max)
    }

    /// Returns the directories of a volume's members, as recorded in the catalog.
    ///
    /// A new leader uses them for lookups until the servers have reported. The result is `nil` if
    /// the volume is still being adopted or converted, or the catalog lacks a member's address.
    package func memberDirectories(of id: VolumeID) -> [DirectoryRow]? {
        let catalog = catalog
        guard let row = catalog[id], row.stage != .adopting, row.stage != .converting
        else { return nil }
        guard row.stage == .established else { return [] }
        let members = row.members.compactMap { catalog.directories[$0] }.filter { $0.grpcPort > 0 }
        return members.count == row.members.count ? members.sorted { $0.url < $1.url } : nil
    }

    /// Whether a whole server is being drained.
    package func isDrained(_ server: ConnectedServer) -> Bool {
        let drains = drains
        return !drains.isEmpty
            && DrainKey.server(id: server.id, directories: server.directories.map(\.name))
                .contains(where: drains.contains)
    }

    /// Whether the replica's server or directory is being drained.
    package func isDrained(_ replica: ObservedReplica) -> Bool {
        isDrained(replica.directory, of: replica.server)
    }

    /// Whether the shard's server or directory is being drained.
    func isDrained(_ shard: ObservedShard) -> Bool { isDrained(shard.directory, of: shard.server) }

    func isDrained(_ id: DirectoryID, of server: ConnectedServer) -> Bool {
        guard !drains.isEmpty else { return false }
        let directory = server.directories.first { $0.id == id }
        return isDrained(server)
            || directory.map { drains.contains(DrainKey.directory($0.name)) } ?? false
    }
}
