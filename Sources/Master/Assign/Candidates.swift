import Allocation
import Cluster
import Model
import ReplicaControl

/// What keeps a connected server from taking a new replica now.
///
/// Placement and its fallbacks all ask this type, so that they agree on which servers count.
struct Hindrance {
    /// What has to happen before the server takes a replica again.
    enum Kind {
        /// The server or its network has to recover, which is expected soon.
        case contact
        /// A disk has to recover, or be replaced.
        case disk
        /// A creation has to succeed, although the server reports nothing wrong.
        case failure
        /// An operator has to end a drain or a maintenance.
        case closure
        /// Space or a slot has to become free.
        case room
        /// Other creations have to end, after which the server may offer further slots.
        case reservation
    }

    let kind: Kind
    /// The reason, as a clause that names the server.
    let text: String

    /// Returns `nil` if the server can take a replica of a new volume of this layout.
    init?(_ server: ServerNode, _ layout: LayoutKey) {
        guard let (kind, text) = Self.outage(of: server, layout) ?? Self.limit(of: server, layout)
        else { return nil }
        self.kind = kind
        self.text = text
    }

    private static func outage(of server: ServerNode, _ layout: LayoutKey) -> (Kind, String)? {
        if server.isLeaving { return (.contact, "\(server.url) is stopping") }
        if server.isSilent { return (.contact, "\(server.url) is not responding") }
        if layout.replication.copies > 1, let link = server.brokenLink { return (.contact, link) }
        guard let path = server.failedDisk(layout.diskType) else { return nil }
        return (.disk, "the disk of \(path) at \(server.url) is out of service")
    }

    private static func limit(of server: ServerNode, _ layout: LayoutKey) -> (Kind, String)? {
        let type = layout.diskType
        let needsSlot = ReplicaNeeds.takesSlot(in: layout.collection)
        let disks = server.diskRooms(type).map(\.space)
        let hasSpace = disks.contains { $0.isOpen && (needsSlot || $0.usableBytes > 0) }
        let isDrained = !hasSpace && !server.condition.closedDirectories.isEmpty
        if server.condition.isInMaintenance || server.isDrained || isDrained {
            return (.closure, server.whyFull(type))
        }
        guard hasSpace else { return (.room, server.whyFull(type)) }
        if server.creationFailure?.isRecent == true { return (.failure, server.whyFull(type)) }
        guard server.free(type, needsSlot: needsSlot) == 0 else { return nil }
        let isReserved =
            server.pending[type] != nil && server.takenSlots(type) < (server.maxVolumes[type] ?? 0)
        return isReserved
            ? (.reservation, "\(server.url) is creating other volumes")
            : (.room, server.whyFull(type))
    }
}

/// The servers that have a layout's disk type, and which of them can take a new replica now.
struct Candidates {
    private let topology: Topology
    private let layout: LayoutKey
    /// The connected servers, each with what hinders it, if anything does.
    let servers: [(node: ServerNode, hindrance: Hindrance?)]

    init(_ topology: Topology, _ layout: LayoutKey) {
        self.topology = topology
        self.layout = layout
        servers = topology.servers.values.filter { $0.maxVolumes[layout.diskType] != nil }
            .map { ($0, Hindrance($0, layout)) }
    }

    /// The directories whose servers are disconnected.
    ///
    /// The catalog does not record disk types, so any of them may have the wanted one.
    var absent: [DirectoryRow] {
        topology.catalog.directories.values.filter {
            topology.serverKey($0.serverID) == nil && topology.servers.keys(at: $0.url).isEmpty
        }
    }

    /// Returns the servers that nothing hinders, or only one of the `ignored` kinds.
    func able(despite ignored: Set<Hindrance.Kind> = []) -> [ServerNode] {
        servers.filter { $0.hindrance.map { ignored.contains($0.kind) } ?? true }.map(\.node)
    }

    /// Returns the text of the first hindrance of a kind.
    func reason(_ kind: Hindrance.Kind) -> String? {
        servers.first { $0.hindrance?.kind == kind }?.hindrance?.text
    }

    /// Returns whether a setting could be met if all servers were back and had room.
    func couldMeet(_ setting: ReplicaPlacement) -> Bool {
        var places: [String: Location] = [:]
        for row in absent { places[row.url] = Location(dataCenter: row.dataCenter, rack: row.rack) }
        for (node, _) in servers { places[node.url] = node.place }
        return setting.fit(Array(places.values)) == setting.copies
    }
}

extension ReplicaPlacement {
    /// Returns whether these servers are in the places for all replicas.
    func fits(on servers: [ServerNode]) -> Bool { fit(servers.map(\.place)) == copies }
}
