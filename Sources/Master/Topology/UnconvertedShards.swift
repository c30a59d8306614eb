package import Allocation
package import Cluster
package import Model
import ReplicaControl

/// SeaweedFS's shards of one volume in one directory, as a server lists them.
struct ShardInfo: Sendable, Hashable {
    var id: VolumeID = 0
    var collection = ""
    /// A bitmap of the shards that are present.
    var ecIndexBits: UInt32 = 0
    var diskType = ""
    var expireAtSecond: UInt64 = 0
    /// The index of the directory on its server.
    var diskID: UInt32 = 0
    /// The size in bytes of each shard, in order of shard number; empty if unknown.
    var shardSizes: [Int64] = []
    var fileCount: UInt64 = 0
    var deleteCount: UInt64 = 0
    /// When the volume was encoded, unix nanoseconds.
    var encodedAt: Int64 = 0
    var ratio: ShardRatio?

    /// The numbers of the shards, ascending.
    var shards: [UInt32] { (0..<32).filter { ecIndexBits & (1 << $0) != 0 } }

    /// The sizes that are known, by shard.
    private var sizes: [UInt32: Int64] {
        Dictionary(zip(shards, shardSizes)) { first, _ in first }
    }

    /// Replaces the shard bitmap and updates ``shardSizes`` to match; `other` supplies the sizes of
    /// added shards.
    fileprivate mutating func replace(_ bits: UInt32, adding other: ShardInfo? = nil) {
        let known = sizes.merging(other?.sizes ?? [:]) { $1 }
        ecIndexBits = bits
        shardSizes = known.isEmpty ? [] : shards.map { known[$0] ?? 0 }
    }
}

/// The shards in SeaweedFS's format that a server holds.
package struct UnconvertedShards: Sendable {
    /// The most volumes that the catalog records per directory, whose row must fit a Raft entry.
    static let recordedLimit = 10_000

    private struct Place: Hashable {
        let volume: VolumeID
        let disk: UInt32
    }

    private var places: [Place: ShardInfo] = [:]
    /// The shard bitmap of each volume, over all directories.
    private(set) var volumes: [VolumeID: UInt32] = [:]
    /// The directories that have shards, ascending.
    private var disks: [UInt32] = []
    /// The volumes in each directory, ascending.
    private(set) var volumesByDisk: [UInt32: [VolumeID]] = [:]

    /// All entries, sorted by volume and directory.
    var list: [ShardInfo] {
        places.values.sorted { ($0.id, $0.diskID) < ($1.id, $1.diskID) }
    }

    /// The number of entries: one per volume and directory.
    var entries: Int { places.count }

    var collections: [String] { ExactName.distinct(places.values.map(\.collection)) }

    /// Returns a volume's entry in the first directory that has one.
    func first(of id: VolumeID) -> ShardInfo? {
        disks.lazy.compactMap { places[Place(volume: id, disk: $0)] }.first
    }

    /// The total number of shards.
    package var count: Int { volumes.values.reduce(0) { $0 + $1.nonzeroBitCount } }

    /// Returns how many of the server's volume slots are used by the shards on a disk type.
    func slots(_ diskType: String) -> Int {
        if places.isEmpty { return 0 }
        let shards = places.values.lazy.filter { LayoutKey.canonical($0.diskType) == diskType }
            .reduce(0) { $0 + $1.ecIndexBits.nonzeroBitCount }
        return (shards + ShardRatio.standard.data - 1) / ShardRatio.standard.data
    }

    /// Applies the shard lists of a heartbeat.
    mutating func take(_ heartbeat: Heartbeat) {
        if heartbeat.ecShards == nil, heartbeat.addedEcShards.isEmpty,
            heartbeat.removedEcShards.isEmpty
        {
            return
        }
        if let whole = heartbeat.ecShards {
            places = [:]
            add(whole)
        }
        for info in heartbeat.removedEcShards {
            let place = Place(volume: info.id, disk: info.diskID)
            guard var known = places[place] else { continue }
            known.replace(known.ecIndexBits & ~info.ecIndexBits)
            places[place] = known.ecIndexBits == 0 ? nil : known
        }
        add(heartbeat.addedEcShards)
        volumes = places.reduce(into: [:]) { $0[$1.key.volume, default: 0] |= $1.value.ecIndexBits }
        volumesByDisk = Dictionary(grouping: places.keys, by: \.disk).mapValues {
            $0.map(\.volume).sorted()
        }
        disks = volumesByDisk.keys.sorted()
    }

    private mutating func add(_ list: [ShardInfo]) {
        for info in list where info.ecIndexBits != 0 {
            let place = Place(volume: info.id, disk: info.diskID)
            guard let known = places[place] else {
                places[place] = info
                continue
            }
            var sum = info
            sum.ecIndexBits = known.ecIndexBits
            sum.shardSizes = known.shardSizes
            sum.replace(known.ecIndexBits | info.ecIndexBits, adding: info)
            places[place] = sum
        }
    }
}

extension Topology {
    /// A server and the bitmap of its shards of each volume.
    typealias ShardPlace = (server: ServerLocation, volumes: [VolumeID: UInt32])

    /// Updates ``unconvertedServers`` for a server, and queues the changes for subscribed clients.
    mutating func setUnconvertedShards(of key: ServerKey, from old: ShardPlace, to new: ShardPlace)
    {
        if old.volumes == new.volumes, old.server == new.server { return }
        let before = Set(old.volumes.keys)
        let after = Set(new.volumes.keys)
        let gone = before.subtracting(after)
        let come = after.subtracting(before)
        for id in gone {
            unconvertedServers[id]?.remove(key)
            if unconvertedServers[id]?.isEmpty == true { unconvertedServers[id] = nil }
        }
        for id in come { unconvertedServers[id, default: []].insert(key) }
        let isMoved = old.server != new.server
        changes.removed(
            (isMoved ? before : gone).sorted(), at: old.server, areShards: true)
        let announced = (isMoved ? after : come).filter { !wasConverted($0) }
        changes.added(announced.sorted(), at: new.server, areShards: true)
        updateSoon(before.union(after).filter { old.volumes[$0] != new.volumes[$0] }.sorted())
    }

    /// Rejects shards that exceed the server or cluster limit, or have an invalid collection name.
    func checkUnconvertedShards(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        let reported = (heartbeat.ecShards ?? []) + heartbeat.addedEcShards
        if reported.isEmpty { return }
        let own =
            serverKey(heartbeat.server.id).flatMap { servers[$0] }?.unconvertedShards.entries ?? 0
        let wanted = reported.count + (heartbeat.ecShards == nil ? own : 0)
        let others = servers.values.reduce(0) { $0 + $1.unconvertedShards.entries } - own
        let limits = [
            ("erasure-coded volumes", wanted, Topology.serverVolumeLimit),
            (
                "erasure-coded volumes including the rest of the cluster", others + wanted,
                Topology.volumeLimit
            ),
        ]
        for (what, found, limit) in limits where found > limit {
            throw .tooMany(what: what, server: heartbeat.server.url, found: found, limit: limit)
        }
        for info in reported where !VolumeName.isValid(collection: info.collection) {
            throw .unprintable(
                field: "collection of erasure-coded volume \(info.id)", server: heartbeat.server.url
            )
        }
    }

    package func directoryRows(of server: ConnectedServer) -> [DirectoryRow] {
        var rows = server.directories
        for index in rows.indices where catalog.storesChoices {
            rows[index].hostID = server.host == server.address.host ? "" : server.host
            rows[index].hasOwnServer = server.isDiskServer
        }
        guard !unconvertedServers.isEmpty, let node = servers[server.key] else { return rows }
        for (disk, ids) in node.unconvertedShards.volumesByDisk.sorted(by: { $0.key < $1.key }) {
            let directory = node.directory(disk, server)
            guard let index = rows.firstIndex(where: { $0.id == directory }) else { continue }
            let room = UnconvertedShards.recordedLimit - rows[index].unconvertedVolumes.count
            rows[index].unconvertedVolumes += ids.prefix(room)
        }
        return rows
    }

    package func unconvertedHolders(of id: VolumeID) -> [UnconvertedHolder] {
        guard let keys = unconvertedServers[id] else { return [] }
        return keys.compactMap { key -> UnconvertedHolder? in
            guard let index = servers.index(forKey: key), let server = servers.values[index].facts,
                case let shards = servers.values[index].unconvertedShards,
                let info = shards.first(of: id)
            else { return nil }
            return UnconvertedHolder(
                server: server, numbers: shards.volumes[id] ?? 0, collection: info.collection,
                diskType: LayoutKey.canonical(info.diskType),
                shardSize: UInt64(clamping: info.shardSizes.max() ?? 0), ratio: info.ratio)
        }.sorted { $0.server.url < $1.server.url }
    }

    /// Returns the holders of a volume's SeaweedFS shards, unless a conversion has replaced them.
    ///
    /// Replaced shards know nothing of later deletes, so no lookup may name them.
    package func currentUnconvertedHolders(of id: VolumeID) -> [UnconvertedHolder] {
        unconvertedServers[id] == nil || wasConverted(id) ? [] : unconvertedHolders(of: id)
    }

    func wasConverted(_ id: VolumeID) -> Bool {
        catalog[id].map { $0.stage != .converting && $0.encodings.wasConverted } ?? false
    }

    /// Returns the holders that serve a volume's files; none if it has a replica, even an absent one.
    package func servingHolders(of id: VolumeID) -> [UnconvertedHolder] {
        let holders = currentUnconvertedHolders(of: id)
        guard !holders.isEmpty, let set = ReplicaSet(id, in: self), set.isLive else {
            return holders
        }
        return set.replicas.allSatisfy { $0.absence == .removed } ? holders : []
    }

    /// Returns whether a volume's replicas are only empty data files beside SeaweedFS's shards.
    ///
    /// SeaweedFS can leave such files behind. They count as removed, so that the leader does not
    /// adopt them, or drops their row if they were reported before the shards. A replica that a
    /// vacuum has emptied is different: the shards would bring its deleted files back.
    func isEmptyBesideShards(_ id: VolumeID) -> Bool {
        guard unconvertedServers[id] != nil, let keys = replicaServers[id],
            catalog[id].map({ $0.encodings.isEmpty && $0.stage != .deleted }) ?? true
        else { return false }
        return keys.compactMap { servers[$0]?.volumes[id]?.info }
            .allSatisfy { $0.fileCount == 0 && $0.compactRevision == 0 }
    }
}

extension UnconvertedHolder {
    /// The numbers of the holder's shards, ascending.
    package var shardNumbers: [Int] { (0..<UInt32.bitWidth).filter { numbers & (1 << $0) != 0 } }
}
