package import Allocation
package import Model
package import ReplicaControl

/// A volume server, numbered for as long as it stays connected.
package typealias ServerKey = Int

/// What the leader knows of the cluster: the catalog, and what connected servers have reported.
///
/// A server that has announced its stop counts as disconnected.
package protocol ClusterMap {
    var catalog: Catalog { get }
    /// The drains, and the replica sets that an earlier release committed.
    var marks: VolumeHolders { get }
    /// Volumes with higher ids are not adopted yet.
    var acceptedVolumeID: VolumeID { get }
    var volumeSizeLimit: UInt64 { get }

    /// The connected servers, by key.
    var connectedServers: [ServerFacts] { get }
    func server(_ key: ServerKey) -> ServerFacts?
    /// The connected server that can use a directory.
    func server(holding directory: PlaceID) -> ServerFacts?
    func capacity(of server: ServerKey, diskType: String) -> Capacity

    /// The open replicas of a volume, by address.
    func replicas(of id: VolumeID) -> [ObservedReplica]
    /// The volumes that are open on a server, ascending.
    func volumes(on server: ServerKey) -> [VolumeID]
    /// Why a server does not list a volume, if it says.
    func absence(of id: VolumeID, on server: ServerKey) -> Absence?
    /// Whether ``VolumeHealth/hasNoIssue(_:in:)`` is known to hold, so that a report can skip the volume.
    func isKnownHealthy(_ id: VolumeID) -> Bool
    /// The volumes that are open on connected servers and have no row, in any order.
    var uncataloguedVolumes: [VolumeID] { get }
}

/// Who a connected volume server is.
///
/// A class, so that each of its replicas costs one reference. A change makes a new one.
package final class ServerFacts: Sendable {
    package let key: ServerKey
    /// Its lasting id.
    package let id: String
    package let address: PeerAddress
    /// `host:port`, as lookups give it.
    package let url: String
    package let location: Location
    /// Those that it can use; for a server that names none, one that stands for the server.
    package let directories: [DirectoryRow]
    /// The disk types that it has, `""` for `hdd`, ascending.
    package let diskTypes: [String]
    /// It runs a release that reports a ``ReplicaStatus`` for each volume.
    package let takesDirectives: Bool
    /// It has sent no heartbeat for 15 s.
    package let isSilent: Bool
    /// Why it cannot send changes to other servers, by their `host:port`.
    package let peerFailures: [String: String]

    package init(
        key: ServerKey, id: String, address: PeerAddress, publicURL: String = "",
        location: Location,
        directories: [(name: String, path: String)], diskTypes: [String] = [""],
        takesDirectives: Bool, isSilent: Bool = false, peerFailures: [String: String] = [:]
    ) {
        self.key = key
        self.id = id
        self.address = address
        url = address.http
        self.location = location
        self.directories = (directories.isEmpty ? [(id, "")] : directories).map { name, path in
            var row = DirectoryRow(name: name, serverID: id, url: address.http)
            (row.path, row.dataCenter, row.rack) = (path, location.dataCenter, location.rack)
            (row.publicURL, row.grpcPort) = (publicURL, UInt16(clamping: address.grpcPort))
            return row
        }
        self.diskTypes = diskTypes
        self.takesDirectives = takesDirectives
        self.isSilent = isSilent
        self.peerFailures = peerFailures
    }

    /// Whether changes fail between two servers, in either direction.
    package func failsWith(_ other: ServerFacts) -> Bool {
        peerFailures[other.url] != nil || other.peerFailures[url] != nil
    }
}

/// Room on the disks of one type of a server.
package struct Capacity: Sendable, Hashable {
    package var maxVolumes = 0
    /// Volumes that it would take now: none while it is in maintenance or drained.
    package var freeVolumes = 0
    /// Bytes of its volumes.
    package var usedBytes: UInt64 = 0
    /// `nil` if it does not say.
    package var freeBytes: UInt64?
    /// It is in maintenance or drained, and takes no part in balancing.
    package var isClosed = false

    package init() {}
}

/// A replica as its server last reported it.
package struct ObservedReplica: Sendable {
    package var server: ServerFacts
    package var directory: PlaceID
    package var info: VolumeInfo
    /// `nil` if its server takes no directives, or the catalog is off.
    package var status: ReplicaStatus?
    /// It appeared while its server was connected: a tool copied or mounted it.
    package var isNew = false
    /// Its changes wait for the end of a move that an earlier release began.
    package var isHeld = false
    /// It is read-only because an operator or a tool said so, and for no other reason.
    package var isMarkedReadOnly = false

    package init(
        server: ServerFacts, directory: PlaceID, info: VolumeInfo, status: ReplicaStatus?
    ) {
        self.server = server
        self.directory = directory
        self.info = info
        self.status = status
    }

    /// It is known to have every acknowledged change.
    package var isWitness: Bool { status.map { $0.isWitness && !$0.isIncomplete } ?? false }

    /// How another replica reads it; `nil` if it takes no directives.
    func peer(fence: Epoch? = nil) -> ReplicaPeer? {
        status.map { ReplicaPeer(address: server.address, openID: $0.openID, fence: fence) }
    }
}

/// The marks under which drains are stored.
package enum DrainMark {
    /// That of one directory.
    package static func directory(_ name: String) -> PlaceID { PlaceID("directory \(name)") }

    /// Those of a whole server; any one of them means that it is drained.
    ///
    /// Each directory has one, because a server's id changes when its first directory is taken away.
    package static func server(id: String, directories: [String]) -> [PlaceID] {
        [PlaceID("server \(id)")] + directories.map { PlaceID("server of \($0)") }
    }
}

extension ClusterMap {
    package func isKnownHealthy(_ id: VolumeID) -> Bool { false }

    package var uncataloguedVolumes: [VolumeID] {
        let catalog = catalog
        let open = connectedServers.flatMap { volumes(on: $0.key) }
        return Array(Set(open.filter { !catalog.contains($0) }))
    }

    /// The directories of a volume's members, for lookups before their servers have reported to a new leader.
    ///
    /// `nil` if the catalog cannot tell: an adoption has not settled the members, or it lacks their addresses.
    package func memberDirectories(of id: VolumeID) -> [DirectoryRow]? {
        let catalog = catalog
        guard catalog.isEnabled, let row = catalog[id], row.stage != .adopting else { return nil }
        guard row.stage == .established else { return [] }
        let members = row.members.compactMap { catalog.directories[$0] }.filter { $0.grpcPort > 0 }
        return members.count == row.members.count ? members.sorted { $0.url < $1.url } : nil
    }

    /// The marks of all drains.
    package var drains: [PlaceID] { marks.marks[VolumeHolders.drained] ?? [] }

    /// Whether a whole server is being drained.
    package func isDrained(_ server: ServerFacts) -> Bool {
        let drains = drains
        return !drains.isEmpty
            && DrainMark.server(id: server.id, directories: server.directories.map(\.name))
                .contains(where: drains.contains)
    }

    /// Whether a replica is to leave its server or directory.
    package func isDrained(_ replica: ObservedReplica) -> Bool {
        guard !drains.isEmpty else { return false }
        let directory = replica.server.directories.first { $0.id == replica.directory }
        return isDrained(replica.server)
            || directory.map { drains.contains(DrainMark.directory($0.name)) } ?? false
    }
}
