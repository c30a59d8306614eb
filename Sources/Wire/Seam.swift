public import Model
package import ReplicaControl

/// What a volume server reports of itself: at start, when something changed, and every pulse.
public struct ServerReport: Sendable, Hashable {
    /// Keys from here on are none that a master gave out: clients may choose keys.
    public static let masterKeyLimit: NeedleKey = 1 << 63

    /// The server's identity, stable over restarts and moves.
    public var id: String
    /// `host:port` as peers reach it.
    public var url: String
    /// `host:port` as clients reach it.
    public var publicURL: String
    /// Port of its gRPC service.
    public var grpcPort: Int
    /// Where it stands; empty for the default.
    public var dataCenter: String
    /// Where it stands; empty for the default.
    public var rack: String
    /// How many volumes each data directory may hold, in the order of ``VolumeInfo/diskID``.
    public var directorySlots: [DirectorySlots]
    /// Every volume it has.
    public var volumes: [VolumeInfo]
    /// Why directories take no new volumes, or which of theirs are not served, by directory.
    public var directoryProblems: [String: String]
    /// Bytes of its disks, by disk type; empty when not known.
    public var diskSpace: [String: DiskSpace] = [:]
    /// One lasting id per data directory, in the same order, empty for one that cannot be used; none when only
    /// ``id`` is known.
    public var directoryIDs: [String] = []
    /// The paths of the directories, in the same order.
    public var directoryPaths: [String] = []
    /// Volumes that lie in the directories and are not served yet.
    public var openingVolumes: [VolumeID] = []
    /// Volumes whose changes wait for the end of a move.
    public var heldVolumes: [VolumeID] = []
    /// Ids of the directories that get no new volumes, as a ``ReportReply`` asked.
    public var closedDirectories: Set<String> = []
    /// Whether an operator works on it: it takes no new volumes.
    public var isInMaintenance = false
    /// How often an operator has changed that.
    public var stateVersion: UInt32 = 0
    /// Whether it carries out directives, and so reports ``statuses`` and ``absences``.
    package var takesDirectives = false
    /// The status of each of ``volumes``.
    package var statuses: [VolumeID: ReplicaStatus] = [:]
    /// Why volumes that it has or had are not among ``volumes``.
    package var absences: [VolumeID: Absence] = [:]
    /// The volumes that an operator or a tool marked read-only.
    package var markedReadOnly: Set<VolumeID> = []
    /// Why it cannot send changes to other members of its volumes, by their `host:port`.
    package var peerFailures: [String: String] = [:]
    /// The `TokenKeys.marks` of its write tokens.
    package var keyMarks: [UInt32] = []
    /// Whether the server's last reload of its security settings failed.
    package var hasFailedReload = false

    /// A report.
    public init(
        id: String, url: String, publicURL: String, grpcPort: Int, dataCenter: String = "",
        rack: String = "", directorySlots: [DirectorySlots], volumes: [VolumeInfo],
        directoryProblems: [String: String] = [:]
    ) {
        self.id = id
        self.url = url
        self.publicURL = publicURL
        self.grpcPort = grpcPort
        self.dataCenter = dataCenter
        self.rack = rack
        self.directorySlots = directorySlots
        self.volumes = volumes
        self.directoryProblems = directoryProblems
    }

    /// How many volumes it may hold, by disk type ("" is `hdd`).
    public var maxVolumes: [String: Int] {
        directorySlots.reduce(into: [:]) { $0[$1.diskType, default: 0] += $1.maxVolumes }
    }
}

/// Room for volumes in one data directory.
public struct DirectorySlots: Sendable, Hashable {
    /// Its disk type ("" is `hdd`).
    public var diskType: String
    /// How many volumes it may hold.
    public var maxVolumes: Int

    /// Room in a directory.
    public init(diskType: String, maxVolumes: Int) {
        self.diskType = diskType
        self.maxVolumes = maxVolumes
    }
}

/// Bytes of the disks under some directories.
public struct DiskSpace: Sendable, Hashable {
    /// Bytes in all, and free ones.
    public var total, free: UInt64

    /// An amount of space.
    public init(total: UInt64 = 0, free: UInt64 = 0) {
        self.total = total
        self.free = free
    }
}

/// The leader's answer to a report.
public struct ReportReply: Sendable, Hashable {
    /// Bytes above which a volume is no longer given out for writing.
    public var volumeSizeLimit: UInt64
    /// The cluster's identity; a volume server remembers it and refuses others.
    public var topologyID: String
    /// Addresses of every master known.
    public var masters: [String]
    /// Ids of the server's directories that are being drained.
    public var closedDirectories: Set<String>
    /// Identifies the leader's catalog; 0 if it has none.
    public var catalogAuthority: UInt64 = 0

    /// A reply.
    public init(
        volumeSizeLimit: UInt64, topologyID: String, masters: [String],
        closedDirectories: Set<String> = []
    ) {
        self.closedDirectories = closedDirectories
        self.volumeSizeLimit = volumeSizeLimit
        self.topologyID = topologyID
        self.masters = masters
    }
}

/// What a master asks of a volume server.
public protocol VolumeServerPeer: Sendable {
    /// Creates an empty volume; durable, directory entry included, when it returns.
    func allocateVolume(_ request: AllocateVolume) async throws(PeerError)
    /// Deletes a volume and its files.
    func deleteVolume(_ id: VolumeID) async throws(PeerError)
    /// Deletes a volume that holds no files; refused when it does.
    func deleteEmptyVolume(_ id: VolumeID) async throws(PeerError)
    /// Deletes every volume of a collection.
    func deleteCollection(_ name: String) async throws(PeerError)
    /// The share of garbage in a volume, 0 to 1.
    func vacuumCheck(_ id: VolumeID) async throws(PeerError) -> Double
    /// Copies the live needles of a volume aside; the volume keeps serving.
    func vacuumCompact(_ id: VolumeID) async throws(PeerError)
    /// Switches the volume to the copy.
    ///
    /// Returns whether it is read-only afterwards, and its size.
    func vacuumCommit(
        _ id: VolumeID
    ) async throws(PeerError) -> (isReadOnly: Bool, size: UInt64)
    /// Discards the copy.
    func vacuumCleanup(_ id: VolumeID) async throws(PeerError)
    /// Has the changes of a volume wait, or go on, as it moves from one server to another.
    ///
    /// `term` grows with every leader of the masters: of two the later is obeyed.
    func hold(_ id: VolumeID, _ step: HoldStep, term: UInt64) async throws(PeerError)
}

/// How the changes of a volume stop on its servers, and go on.
public enum HoldStep: UInt32, Sendable {
    /// Nothing happens; only servers that can be part of a move answer with success.
    case ask
    /// New changes by clients wait, and those under way are over.
    case wait
    /// Nothing changes any more, also after a restart.
    case seal
    /// Changes go on, and who else has the volume is asked anew.
    case resume
}

/// What a volume server asks of a master.
public protocol MasterPeer: Sendable {
    /// Tells the leader everything about this server.
    ///
    /// Reports come in order; each replaces the one before.
    func report(
        _ report: ServerReport, from peer: any VolumeServerPeer
    ) async throws(PeerError) -> ReportReply
    /// The server has gone: its volumes leave the writable ones at once.
    func disconnected(_ serverID: String) async
    /// `host:port` of the servers that hold a volume; empty when none is known.
    func locations(of volume: VolumeID) async throws(PeerError) -> [String]
    /// The same servers with the addresses that clients reach them by.
    func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace]
    /// The first version for which `body` has something, among those that the cluster's filers, gateways and
    /// volume servers give; `nil` when none is found soon.
    func firstVersion<Found: Sendable>(
        _ body: @Sendable (String) -> Found?
    ) async -> Found?
    /// Asks the leader to add or remove a replica on the calling server, and returns when that is done.
    func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError)
    /// Has `observer` called with the catalog authority of every heartbeat response, in order.
    ///
    /// Returns `false` if the authority only comes with a ``ReportReply``.
    func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) -> Bool
}

extension MasterPeer {
    /// Refuses: only a leader with a catalog changes replicas.
    public func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError) {
        throw PeerError(.refused, "volume \(change.volume): this master has no catalog")
    }

    /// The authority only comes with a ``ReportReply``.
    public func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) -> Bool {
        false
    }

    /// The servers that hold a volume; clients reach them as peers do.
    public func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace] {
        try await locations(of: volume).map { VolumePlace(url: $0, publicURL: $0) }
    }

    /// Nobody knows.
    public func firstVersion<Found: Sendable>(
        _ body: @Sendable (String) -> Found?
    ) async -> Found? { nil }
}

/// A server that holds a volume.
public struct VolumePlace: Sendable, Hashable {
    /// `host:port` as peers reach it.
    public var url: String
    /// The address that clients reach it by.
    public var publicURL: String
    /// Its gRPC port; 0 for the usual one.
    public var grpcPort: Int

    /// A server.
    public init(url: String, publicURL: String, grpcPort: Int = 0) {
        self.grpcPort = grpcPort
        self.url = url
        self.publicURL = publicURL
    }
}

/// A volume to create.
public struct AllocateVolume: Sendable, Hashable {
    /// Its number.
    public var id: VolumeID
    /// Its collection; empty for the default one.
    public var collection: String
    /// Where copies go.
    public var replication: ReplicaPlacement
    /// The time to live of its files.
    public var ttl: TimeToLive
    /// Disk type; empty for `hdd`.
    public var diskType: String
    /// Bytes to reserve on disk; 0 for none.
    public var preallocate: UInt64

    /// A volume to create.
    public init(
        id: VolumeID, collection: String = "", replication: ReplicaPlacement = .single,
        ttl: TimeToLive = .none, diskType: String = "", preallocate: UInt64 = 0
    ) {
        self.id = id
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.diskType = diskType
        self.preallocate = preallocate
    }
}

/// A peer could not be reached or would not do what was asked.
public struct PeerError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What kind of failure it was.
    public enum Kind: Sendable, Equatable {
        /// No such volume or collection there.
        case notFound
        /// It was refused for a reason that will not go away by itself.
        case refused
        /// It failed; another try may succeed.
        case failed
        /// The peer did not answer.
        case unreachable
    }
    /// What kind of failure it was.
    public var kind: Kind
    /// What, where, expected, found.
    public var description: String

    /// A failure.
    public init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
