import Allocation
import Cluster
import Model
import ReplicaControl

/// What keeps a connected server from taking a new replica now.
///
/// Placement and its fallbacks all ask this type, so that they agree on which servers count.
enum Hindrance {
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

    /// Returns `nil` if the server can take a replica of a new volume of this layout.
    init?(_ server: ServerNode, _ layout: LayoutKey) {
        let type = layout.diskType
        let needsSlot = ReplicaNeeds.takesSlot(in: layout.collection)
        let isUnlinked = layout.replication.copies > 1 && server.brokenLink != nil
        let hasSpace = server.diskRooms(type).contains {
            $0.space.isOpen && (needsSlot || $0.space.usableBytes > 0)
        }
        let isDrained =
            server.isDrained || (!hasSpace && !server.condition.closedDirectories.isEmpty)
        if server.isLeaving || server.isSilent || isUnlinked {
            self = .contact
        } else if server.failedDisk(type) != nil {
            self = .disk
        } else if server.condition.isInMaintenance || isDrained {
            self = .closure
        } else if !hasSpace {
            self = .room
        } else if server.creationFailure?.isRecent == true {
            self = .failure
        } else if server.free(type, needsSlot: needsSlot) == 0 {
            let hasSlots = server.takenSlots(type) < (server.storage.maxVolumes[type] ?? 0)
            self = hasSlots && server.pending[type] != nil ? .reservation : .room
        } else {
            return nil
        }
    }

    /// Returns the reason, as a clause that names the server.
    fileprivate func text(of server: ServerNode, _ diskType: String) -> String {
        let url = server.url
        switch self {
        case .contact where server.isLeaving: return "\(url) is stopping"
        case .contact where server.isSilent: return "\(url) is not responding"
        case .contact: return server.brokenLink ?? url
        case .disk:
            return "the disk of \(server.failedDisk(diskType) ?? "") at \(url) is out of service"
        case .reservation: return "\(url) is creating other volumes"
        case .failure, .closure, .room: return server.whyFull(diskType)
        }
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
        servers = topology.servers.values.filter { $0.storage.maxVolumes[layout.diskType] != nil }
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

    /// Returns the servers that nothing hinders, or only one of the `ignored` hindrances.
    func able(despite ignored: Set<Hindrance> = []) -> [ServerNode] {
        servers.filter { $0.hindrance.map { ignored.contains($0) } ?? true }.map(\.node)
    }

    /// Describes the first server that has this hindrance.
    func reason(_ hindrance: Hindrance) -> String? {
        servers.first { $0.hindrance == hindrance }.map {
            hindrance.text(of: $0.node, layout.diskType)
        }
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
