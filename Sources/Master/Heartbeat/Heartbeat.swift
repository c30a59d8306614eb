import Allocation
import Cluster
import Model
import ReplicaControl

/// Numbers the heartbeat streams.
typealias ConnectionID = UInt64

/// How a volume server is connected.
struct ServerLink: Sendable {
    /// Grows with every stream; of two for one server the later counts.
    let connection: ConnectionID
    let peer: any VolumeServerPeer
    /// The numeric address its heartbeats come from.
    var host = ""
}

/// Who a volume server is and where it stands.
struct ServerIdentity: Sendable, Hashable {
    /// Stable over restarts and moves.
    var id: String
    /// `host:port` as peers reach it.
    var url: String
    /// `host:port` as clients reach it; empty for `url`.
    var publicURL = ""
    var grpcPort = 0
    /// Empty for the default.
    var dataCenter = ""
    /// Empty for the default.
    var rack = ""
    /// One lasting id per data directory that it can use; empty when it does not tell.
    var directories: Set<String> = []
    /// The same in the order of ``VolumeInfo/diskID``, with empty ones for directories that it cannot use.
    var disks: [String] = []
}

/// One message of a volume server.
struct Heartbeat: Sendable {
    var server: ServerIdentity
    /// How many volumes it may hold, by disk type; empty says nothing, and so does a 0 of the original's
    /// servers.
    var maxVolumes: [String: Int] = [:]
    /// How many volumes each directory may hold, by ``VolumeInfo/diskID``; empty says nothing.
    var directorySlots: [UInt32: DirectorySlots] = [:]
    /// Bytes of its disks, by disk type; empty says nothing.
    var diskSpace: [String: DiskSpace] = [:]
    /// The largest needle key it holds.
    var largestKey: NeedleKey = 0
    /// Every volume it has; `nil` when the message says nothing of the whole.
    var volumes: [VolumeInfo]?
    /// Volumes that appeared or changed; sizes are not known.
    var added: [VolumeInfo] = []
    /// Volumes that appeared or changed, with their sizes.
    var changed: [VolumeInfo] = []
    /// Volumes that went.
    var removed: [VolumeID] = []
    /// Every shard of erasure-coded volumes; `nil` when the message says nothing of the whole.
    var shards: [ShardInfo]?
    /// Shards that came.
    var addedShards: [ShardInfo] = []
    /// Shards that went.
    var removedShards: [ShardInfo] = []
    /// Whether the server carries out directives.
    var takesDirectives = false
    /// The statuses of the volumes in ``volumes`` and ``changed``.
    var statuses: [VolumeID: ReplicaStatus] = [:]
    /// Those of them that are read-only only because they were marked.
    var markedReadOnly: Set<VolumeID> = []
    /// Why it does not list volumes: all reasons beside ``volumes``, otherwise the new ones.
    var absences: [VolumeID: Absence] = [:]
    /// The server is about to stop, so its empty list is no loss.
    var isStopping = false
    /// Volumes whose changes wait for the end of a move; `nil` says nothing.
    var held: Set<VolumeID>?
    /// Ids of the directories that it puts no new volumes into; `nil` says nothing.
    var closed: Set<String>?
    /// The paths of its directories, in the order of ``ServerIdentity/disks``; empty says nothing.
    var paths: [String] = []
    /// It takes no new volumes; `nil` says nothing.
    var isInMaintenance: Bool?
    /// Why directories take no new volumes; `nil` says nothing.
    var problems: [String: String]?
    /// Why it cannot send changes to other servers, by their address; `nil` says nothing.
    var peerFailures: [String: String]?
    /// The `TokenKeys.marks` of its write tokens; `nil` says nothing.
    var keyMarks: [UInt32]?
    /// Whether the server's last reload of its security settings failed.
    var hasFailedReload: Bool?
    /// The cluster it remembers; empty when it does not tell.
    var topologyID = ""
    /// That cluster has no master any more, as far as the server can know.
    var isOrphaned = false
    /// The digest of all its replicas and absences once this is applied; `nil` if it sends none.
    var digest: UInt64?
    var part = Part.whole
    /// The index of ``volumes``, if ``parts(of:after:)`` has already built it outside the lock.
    var listIndex: VolumeListIndex?
}

extension Heartbeat {
    /// Every volume that the message names as present.
    var lists: [[VolumeInfo]] { [volumes ?? [], added, changed] }

    /// It only shows that the server is alive, and how much room it has.
    var isIdle: Bool {
        digest != nil && volumes == nil && added.isEmpty && changed.isEmpty && removed.isEmpty
            && absences.isEmpty && closed?.isEmpty != false
    }
}

/// Why a volume server's message is not taken.
enum HeartbeatRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    case nameless
    case tooLong(field: String, server: String, bytes: Int)
    case unprintable(field: String, server: String)
    case tooMany(what: String, server: String, found: Int, limit: Int)
    /// `adoption` makes a master for the server's cluster.
    case foreignTopology(server: String, theirs: String, ours: String, adoption: String)
    case duplicateServer(id: String, url: String, other: String)
    case duplicateDirectories(ids: [String], url: String, other: String)
    case replaced(server: String)
    case notLeader

    var description: String {
        switch self {
        case .nameless: "a heartbeat must include the volume server's id and address"
        case .tooLong(let field, let server, let bytes):
            "\(server): its \(field) has \(bytes) bytes, the limit is \(Topology.nameBytes)"
        case .unprintable(let field, let server):
            "\(server): its \(field) has a control character"
        case .tooMany(let what, let server, let found, let limit):
            "\(server) reports \(found) \(what), the limit is \(limit)"
        case .foreignTopology(let server, let theirs, let ours, let adoption):
            "\(server) belongs to cluster \(theirs), but this master to another cluster, \(ours). "
                + "If this master's directory was lost, copy cluster.json here from a -dir of "
                + "that server, stop this master, then run: \(adoption). Otherwise check -mserver "
                + "on that server"
        case .duplicateServer(let id, let url, let other):
            "volume server id \(id) of \(url) is already in use by \(other): give one of them a "
                + "different -id"
        case .duplicateDirectories(let ids, let url, let other):
            "\(url) and \(other) serve the same directories (\(ids.joined(separator: ", "))): "
                + "stop one of them; a copied directory needs its own id"
        case .replaced(let server):
            "\(server) opened a newer heartbeat stream, which replaces this one"
        case .notLeader: "raft.Server: Not current leader"
        }
    }
}

extension Topology {
    /// Bytes of an id, address, data center, rack, collection or disk type.
    static let nameBytes = 255
    /// Volume servers connected.
    static let serverLimit = 10_000
    /// Volumes of one server.
    static let serverVolumeLimit = 1 << 17
    /// Volumes of the whole cluster, copies counted.
    static let volumeLimit = Catalog.replicaLimit
    /// Data directories, and disk types, of one server.
    static let directoryLimit = 256

    /// Refuses what is absurd before anything is done with it.
    static func checkBounds(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        let server = heartbeat.server
        guard !server.id.isEmpty, !server.url.isEmpty else { throw .nameless }
        let names =
            [
                ("id", server.id), ("address", server.url), ("public address", server.publicURL),
                ("data center", server.dataCenter), ("rack", server.rack),
            ] + server.disks.prefix(Topology.directoryLimit).map { ("directory id", $0) }
        for (field, text) in names where text.utf8.count > Topology.nameBytes {
            throw .tooLong(
                field: field, server: String(server.url.prefix(64)), bytes: text.utf8.count)
        }
        for (field, text) in names where text.utf8.contains(where: { $0 < 0x20 || $0 == 0x7f }) {
            throw .unprintable(field: field, server: Topology.printable(server.url))
        }
        let changes = heartbeat.added.count + heartbeat.changed.count + heartbeat.removed.count
        let most = [
            ("volumes", heartbeat.volumes?.count ?? 0, Topology.serverVolumeLimit),
            ("changed volumes", changes, Topology.serverVolumeLimit),
            ("absent volumes", heartbeat.absences.count, Topology.serverVolumeLimit),
            ("token keys", heartbeat.keyMarks?.count ?? 0, Topology.serverLimit),
            ("failing peers", heartbeat.peerFailures?.count ?? 0, Topology.serverLimit),
            ("directories", server.disks.count, Topology.directoryLimit),
            ("directory sizes", heartbeat.directorySlots.count, Topology.directoryLimit),
            ("disk types", heartbeat.maxVolumes.count, Topology.directoryLimit),
            ("disk sizes", heartbeat.diskSpace.count, Topology.directoryLimit),
        ]
        for (what, found, limit) in most where found > limit {
            throw .tooMany(what: what, server: server.url, found: found, limit: limit)
        }
        for list in heartbeat.lists {
            for volume in list {
                let bytes = max(volume.collection.utf8.count, volume.diskType.utf8.count)
                guard bytes <= Topology.nameBytes else {
                    throw .tooLong(
                        field: "collection or disk type of volume \(volume.id)",
                        server: server.url, bytes: bytes)
                }
                guard VolumeName.isValid(collection: volume.collection) else {
                    throw .unprintable(
                        field: "collection of volume \(volume.id)", server: server.url)
                }
            }
        }
    }

    /// Refuses volumes beyond what one server, and all of them, may have.
    func checkCounts(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        try checkShards(heartbeat)
        let server = heartbeat.server
        let known = serverKey(server.id).flatMap(servers.index(forKey:)).map {
            servers.values[$0].volumes
        }
        let held = known?.count ?? 0
        let added =
            heartbeat.added.count + heartbeat.changed.count { known?.contains($0.id) != true }
        if held + added > Topology.serverVolumeLimit, heartbeat.volumes == nil {
            let fresh = Set(
                (heartbeat.added + heartbeat.changed).lazy.map(\.id).filter {
                    known?.contains($0) != true
                })
            guard held + fresh.count <= Topology.serverVolumeLimit else {
                throw .tooMany(
                    what: "volumes including those already reported", server: server.url,
                    found: held + fresh.count, limit: Topology.serverVolumeLimit)
            }
        }
        let rest = replicaCount - held
        let wanted = rest + max(heartbeat.volumes?.count ?? held, held + added)
        // a server that has no more than before may go on
        if wanted > max(Topology.volumeLimit, replicaCount) {
            throw .tooMany(
                what: "volumes including the rest of the cluster", server: server.url,
                found: wanted,
                limit: Topology.volumeLimit)
        }
    }

    /// Whether a server may join or go on, and which ones it takes the place of.
    ///
    /// A later stream of the same server replaces the earlier one: the end of the earlier may not
    /// have been seen yet. The same id with other directories, or the same directories at another
    /// address, is somebody else: a copy has the id of its original. A server that moved has to wait
    /// until its earlier stream is over.
    func checkIdentity(
        _ server: ServerIdentity, on connection: ConnectionID
    ) throws(HeartbeatRefusal) -> [ServerKey] {
        var replaced: Set<ServerKey> = []
        if let index = serverKey(server.id).flatMap(servers.index(forKey:)),
            servers.values[index].link.connection != connection,
            case let known = servers.values[index]
        {
            if connection < known.link.connection { throw .replaced(server: known.url) }
            let theirs = known.directories
            let isSame =
                theirs.isEmpty || server.directories.isEmpty
                ? known.url == server.url : !theirs.isDisjoint(with: server.directories)
            guard isSame else {
                throw .duplicateServer(
                    id: server.id,
                    url: Topology.place(server.url, server.directories.subtracting(theirs)),
                    other: Topology.place(known.url, theirs.subtracting(server.directories)))
            }
            guard known.url == server.url else {
                throw .duplicateDirectories(
                    ids: theirs.intersection(server.directories).sorted(), url: server.url,
                    other: known.url)
            }
        }
        var clashes: [ServerKey: [String]] = [:]
        for directory in server.directories {
            guard let owner = directoryOwners[DirectoryID(directory)], owner != serverKey(server.id)
            else { continue }
            clashes[owner, default: []].append(directory)
        }
        for (owner, directories) in clashes {
            guard let known = servers[owner] else { continue }
            // At one address there is one process: it got another id.
            guard known.url == server.url else {
                throw .duplicateDirectories(
                    ids: directories.sorted(), url: server.url, other: known.url)
            }
            replaced.insert(owner)
        }
        if serverKey(server.id) == nil {
            replaced.formUnion(servers.keys(at: server.url))
            guard servers.count - replaced.count < Topology.serverLimit else {
                throw .tooMany(
                    what: "servers including itself", server: server.url, found: servers.count + 1,
                    limit: Topology.serverLimit)
            }
        }
        return replaced.sorted()
    }

    /// The start of a text that may hold anything.
    private static func printable(_ text: String) -> String {
        String(text.unicodeScalars.prefix(64).map { $0.value < 0x20 ? "?" : Character($0) })
    }

    private static func place(_ url: String, _ directories: Set<String>) -> String {
        guard let first = directories.min() else { return url }
        return "\(url) (directory \(first))"
    }
}
