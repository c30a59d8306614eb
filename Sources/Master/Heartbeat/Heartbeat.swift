import Allocation
import Cluster
import Model
import ReplicaControl

/// The sequence number of a heartbeat stream.
package typealias ConnectionID = UInt64

/// The leader's connection to a volume server.
package struct ServerLink: Sendable {
    /// Increases with every stream; a server's newer stream replaces its older one.
    package let connection: ConnectionID
    package let peer: any VolumeServerPeer
    /// The source IP address of the heartbeats.
    var host = ""
    /// Whether the heartbeats come with a certificate of the cluster.
    var hasCertificate = false
    /// Returns whether the server answers on this stream, and closes the stream if it does not.
    var isAlive: @Sendable () async -> Bool = { true }
}

/// The id, addresses, location and directories of a volume server.
struct ServerIdentity: Sendable, Hashable {
    /// An id that is stable across restarts and address changes.
    var id: String
    /// `host:port` as peers reach it.
    var url: String
    /// The `host:port` at which clients reach the server; empty if it is the same as `url`.
    var publicURL = ""
    var grpcPort = 0
    /// The server's data center; empty for the default data center.
    var dataCenter = ""
    /// The server's rack; empty for the default rack.
    var rack = ""
    /// The name of the server's machine; empty if its address names it.
    var hostID = ""
    /// See ``ServerReport/networkID``; `nil` if the server's release reports none.
    var networkID: String?
    var ownDisk: OwnDisk?
    var hasObjectStore = false
    /// The persistent ids of the usable data directories; empty if not reported.
    var directories: Set<String> = []
    /// The directory ids, indexed by ``VolumeInfo/diskID``; an unusable directory has an empty id.
    var disks: [String] = []
}

extension PeerAddress {
    /// Returns this address for calls that only the server with these directory ids may serve.
    ///
    /// A directory id is used because a server keeps it when two servers swap their addresses.
    func expecting(directories: [String]) -> PeerAddress {
        directories.first { !$0.isEmpty }.map(expecting) ?? advertised
    }
}

/// A volume server's decoded report to the leader, either full or a delta.
///
/// A `nil` field was not reported, and leaves the known value unchanged. The same holds for an
/// empty ``maxVolumes``, ``directorySlots``, ``diskSpace`` or ``paths``.
struct Heartbeat: Sendable {
    var server: ServerIdentity
    /// The maximum number of volumes, by disk type; SeaweedFS sends 0 for "unknown".
    var maxVolumes: [String: Int] = [:]
    /// The maximum number of volumes per directory, by ``VolumeInfo/diskID``.
    var directorySlots: [UInt32: DirectorySlots] = [:]
    /// The total and free space, by disk type.
    var diskSpace: [String: DiskSpace] = [:]
    /// The room of the directories in ``directorySlots``, if the server reports it.
    var rooms: [UInt32: DirectoryRoom] = [:]
    /// The largest needle key on the server.
    var largestKey: NeedleKey = 0
    /// The full list of volumes; `nil` in a delta.
    var volumes: [VolumeInfo]?
    /// Whether the server sent its previous list again, except for ``changed``.
    var repeatsList = false
    /// Volumes that appeared or changed, reported in a short form that has no sizes.
    var added: [VolumeInfo] = []
    /// Volumes that appeared or changed, reported in full, including their sizes.
    var changed: [VolumeInfo] = []
    var removed: [VolumeID] = []
    /// The server's shards; all of them if ``volumes`` is set, otherwise the changes.
    var shards: [ShardUpdate] = []
    /// The full list of shards in SeaweedFS's format; `nil` in a delta.
    var ecShards: [ShardInfo]?
    var addedEcShards: [ShardInfo] = []
    var removedEcShards: [ShardInfo] = []
    var level = ProtocolLevel.basic
    /// Whether the server runs a release of weed that this leader no longer works with.
    var isTooOld = false
    /// The statuses of the volumes in ``volumes`` and ``changed``.
    var statuses: [VolumeID: ReplicaStatus] = [:]
    /// The volumes that are read-only solely because an operator or a tool marked them so.
    var markedReadOnly: Set<VolumeID> = []
    /// For each volume that the server knows but does not serve, the reason.
    ///
    /// A delta has only the new entries.
    var absences: [VolumeID: Absence] = [:]
    /// Whether the server is shutting down, in which case an empty volume list does not mean that
    /// its volumes are lost.
    var isStopping = false
    var condition: ServerCondition?
    /// The directory paths, in the order of ``ServerIdentity/disks``.
    var paths: [String] = []
    /// The requests since the stream's previous heartbeat.
    var requests: RequestCounts?
    /// The id of the cluster that the server belongs to; empty if not reported.
    var topologyID = ""
    /// Whether the server believes that its cluster has no masters left.
    var isOrphaned = false
    /// The newest role in a mirror that the server knows.
    var site = SiteState()
    /// The server's checksum of all its replicas and ``absences``.
    ///
    /// The leader uses it to verify its own state after applying a delta.
    var digest: UInt64?
    var part = Part.whole
    /// The index of ``volumes``, if ``parts(of:after:)`` has already built it outside the lock.
    var listIndex: VolumeListIndex?
}

extension Heartbeat {
    /// Every volume that the message names as present.
    var lists: [[VolumeInfo]] { [volumes ?? [], added, changed] }

    /// Whether the heartbeat reports only liveness and capacity.
    var isIdle: Bool {
        let changesVolumes =
            volumes != nil || !added.isEmpty || !changed.isEmpty || !removed.isEmpty
        let isDraining = condition?.closedDirectories.isEmpty == false
        return digest != nil && !changesVolumes && shards.isEmpty && absences.isEmpty && !isDraining
    }

    /// Whether the jobs that wait for a change must look again once this has been applied.
    var wakesJobs: Bool {
        switch part {
        case .whole: !isIdle
        case .last: true
        case .first, .middle: false
        }
    }
}

/// The reason why a heartbeat was rejected.
enum HeartbeatRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    case nameless
    case tooLong(field: String, server: String, bytes: Int)
    case unprintable(field: String, server: String)
    case tooMany(what: String, server: String, found: Int, limit: Int)
    /// The server belongs to another cluster.
    ///
    /// `adoption` is the command line that creates a new master for the server's cluster.
    case foreignTopology(server: String, theirs: String, ours: String, adoption: String)
    case duplicateServer(id: String, url: String, other: String)
    case duplicateDirectories(ids: [String], url: String, other: String)
    case duplicateAddress(url: String, other: String)
    case tooOld(server: String)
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
        case .duplicateAddress(let url, let other):
            "\(url) and \(other) are different volume servers with one address: give each its own "
                + "-ip or -port"
        case .tooOld(let server):
            "\(server) runs a release that is too old for this master: stop that server, install "
                + "the master's release, and start it again"
        case .replaced(let server):
            "\(server) opened a newer heartbeat stream, which replaces this one"
        case .notLeader: "raft.Server: Not current leader"
        }
    }
}

extension Topology {
    /// The maximum length in bytes of an id, address, data center, rack, collection or disk type.
    static let nameBytes = 255
    /// The maximum number of connected volume servers.
    static let serverLimit = 10_000
    /// The maximum number of volumes per server.
    static let serverVolumeLimit = 1 << 17
    /// The maximum number of shards per server.
    static let serverShardLimit = 1 << 17
    /// The maximum number of replicas in the cluster, and also of shards.
    static let volumeLimit = Catalog.replicaLimit
    /// The maximum number of data directories, and of disk types, per server.
    static let directoryLimit = 256

    /// Rejects a heartbeat with invalid names or oversized lists.
    static func checkBounds(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        let server = heartbeat.server
        guard !server.id.isEmpty, !server.url.isEmpty else { throw .nameless }
        let names =
            [
                ("id", server.id), ("address", server.url), ("public address", server.publicURL),
                ("data center", server.dataCenter), ("rack", server.rack),
                ("host id", server.hostID), ("device", server.ownDisk?.device ?? ""),
                ("network id", server.networkID ?? ""),
            ] + server.disks.prefix(Topology.directoryLimit).map { ("directory id", $0) }
        for (field, text) in names where text.utf8.count > Topology.nameBytes {
            throw .tooLong(
                field: field, server: String(server.url.prefix(64)), bytes: text.utf8.count)
        }
        for (field, text) in names where text.utf8.contains(where: { $0 < 0x20 || $0 == 0x7f }) {
            throw .unprintable(field: field, server: Topology.printable(server.url))
        }
        let changes = heartbeat.added.count + heartbeat.changed.count + heartbeat.removed.count
        let condition = heartbeat.condition ?? ServerCondition()
        let most: [(String, Int, Int)] = [
            ("volumes", heartbeat.volumes?.count ?? 0, Topology.serverVolumeLimit),
            ("changed volumes", changes, Topology.serverVolumeLimit),
            ("absent volumes", heartbeat.absences.count, Topology.serverVolumeLimit),
            ("token keys", condition.keyHashes.write.count, Topology.serverLimit),
            ("read token keys", condition.keyHashes.read.count, Topology.serverLimit),
            ("saved records", condition.savedRecords.count, ServerCondition.savedRecordLimit),
            ("failing peers", condition.peerFailures.count, Topology.serverLimit),
            ("directories", server.disks.count, Topology.directoryLimit),
            ("directory sizes", heartbeat.directorySlots.count, Topology.directoryLimit),
            ("disk types", heartbeat.maxVolumes.count, Topology.directoryLimit),
            ("disk sizes", heartbeat.diskSpace.count, Topology.directoryLimit),
        ]
        for (what, found, limit) in most where found > limit {
            throw .tooMany(what: what, server: server.url, found: found, limit: limit)
        }
        for update in heartbeat.shards
        where !update.listed.allSatisfy({ VolumeName.isValid(collection: $0.collection) }) {
            throw .unprintable(
                field: "collection of a shard of volume \(update.volume)", server: server.url)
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

    /// Rejects a heartbeat that would exceed the per-server or cluster limit on volumes.
    func checkCounts(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        try checkUnconvertedShards(heartbeat)
        try checkShardCounts(heartbeat)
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
        // A heartbeat that does not raise the total is accepted even above the limit.
        if wanted > max(Topology.volumeLimit, replicaCount) {
            throw .tooMany(
                what: "volumes including the rest of the cluster", server: server.url,
                found: wanted,
                limit: Topology.volumeLimit)
        }
    }

    /// Counts every shard of a delta as new; a server that is rejected reconnects with a full list.
    private func checkShardCounts(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        guard !heartbeat.shards.isEmpty else { return }
        let index = serverKey(heartbeat.server.id).flatMap(servers.index(forKey:))
        let held = index.map { servers.values[$0].shards.count } ?? 0
        let own = heartbeat.shards.reduce(heartbeat.volumes == nil ? held : 0) {
            $0 + $1.listed.count
        }
        let limits = [
            ("shards", own, Topology.serverShardLimit),
            (
                "shards including the rest of the cluster", shardCount - held + own,
                Topology.volumeLimit
            ),
        ]
        for (what, found, limit) in limits where found > limit {
            throw .tooMany(what: what, server: heartbeat.server.url, found: found, limit: limit)
        }
    }

    /// Throws if `server` conflicts with a connected server, and otherwise returns the connected
    /// servers that it replaces.
    ///
    /// A server's newer stream replaces its older one, whose end may not have been detected yet.
    /// There are two kinds of conflict:
    ///
    /// - A connected server has the same server id but different directories.
    /// - A connected server at another address has one of the same directory ids, as happens when a
    ///   directory is copied. The old stream of a server that has moved is ended before this check;
    ///   see ``Rival``.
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
            // Only one process can listen on an address, so equal addresses mean that the same
            // server has returned with a new id.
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

    /// Truncates untrusted text and replaces its control characters.
    private static func printable(_ text: String) -> String {
        String(text.unicodeScalars.prefix(64).map { $0.value < 0x20 ? "?" : Character($0) })
    }

    private static func place(_ url: String, _ directories: Set<String>) -> String {
        guard let first = directories.min() else { return url }
        return "\(url) (directory \(first))"
    }
}
