import Cluster
import Model

/// Shards of one erasure-coded volume in one directory, as a server lists them.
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

/// The shards that a server holds.
struct HeldShards: Sendable {
    /// The number of data shards into which SeaweedFS splits a volume; together they use one volume
    /// slot.
    private static let dataShards = 10

    private struct Place: Hashable {
        let volume: VolumeID
        let disk: UInt32
    }

    private var places: [Place: ShardInfo] = [:]
    /// The shard bitmap of each volume, over all directories.
    private(set) var volumes: [VolumeID: UInt32] = [:]

    /// All entries, sorted by volume and directory.
    var list: [ShardInfo] {
        places.values.sorted { ($0.id, $0.diskID) < ($1.id, $1.diskID) }
    }

    /// The number of entries: one per volume and directory.
    var entries: Int { places.count }

    var collections: [String] { ExactName.distinct(places.values.map(\.collection)) }

    func collection(of id: VolumeID) -> String? {
        places.first { $0.key.volume == id }?.value.collection
    }

    /// The total number of shards.
    var count: Int { volumes.values.reduce(0) { $0 + $1.nonzeroBitCount } }

    /// Returns how many of the server's volume slots are used by the shards on a disk type.
    func slots(_ diskType: String) -> Int {
        if places.isEmpty { return 0 }
        let shards = places.values.lazy.filter { LayoutKey.canonical($0.diskType) == diskType }
            .reduce(0) { $0 + $1.ecIndexBits.nonzeroBitCount }
        return (shards + HeldShards.dataShards - 1) / HeldShards.dataShards
    }

    /// Applies the shard lists of a heartbeat.
    mutating func take(_ heartbeat: Heartbeat) {
        if heartbeat.shards == nil, heartbeat.addedShards.isEmpty, heartbeat.removedShards.isEmpty {
            return
        }
        if let whole = heartbeat.shards {
            places = [:]
            add(whole)
        }
        for info in heartbeat.removedShards {
            let place = Place(volume: info.id, disk: info.diskID)
            guard var known = places[place] else { continue }
            known.replace(known.ecIndexBits & ~info.ecIndexBits)
            places[place] = known.ecIndexBits == 0 ? nil : known
        }
        add(heartbeat.addedShards)
        volumes = places.reduce(into: [:]) { $0[$1.key.volume, default: 0] |= $1.value.ecIndexBits }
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

extension Heartbeat {
    /// The ids of the volumes for which the heartbeat reports shards.
    var shardVolumes: [VolumeID] { ((shards ?? []) + addedShards).map(\.id) }
}

extension Topology {
    /// A server and the volumes of which it holds shards.
    typealias ShardPlace = (server: ServerLocation, volumes: Set<VolumeID>)

    /// Updates ``shardLocations`` for a server, and queues the changes for subscribed clients.
    mutating func setShards(of key: ServerKey, from old: ShardPlace, to new: ShardPlace) {
        if old.volumes.isEmpty, new.volumes.isEmpty { return }
        let gone = old.volumes.subtracting(new.volumes)
        let come = new.volumes.subtracting(old.volumes)
        for id in gone {
            shardLocations[id]?.remove(key)
            if shardLocations[id]?.isEmpty == true { shardLocations[id] = nil }
        }
        for id in come { shardLocations[id, default: []].insert(key) }
        let isMoved = old.server != new.server
        changes.removed(
            (isMoved ? old.volumes : gone).sorted(), at: old.server, areShards: true)
        changes.added((isMoved ? new.volumes : come).sorted(), at: new.server, areShards: true)
    }

    /// Rejects shards that exceed the server or cluster limit, or have an invalid collection name.
    func checkShards(_ heartbeat: Heartbeat) throws(HeartbeatRefusal) {
        let reported = (heartbeat.shards ?? []) + heartbeat.addedShards
        if reported.isEmpty { return }
        let own = serverKey(heartbeat.server.id).flatMap { servers[$0] }?.shards.entries ?? 0
        let wanted = reported.count + (heartbeat.shards == nil ? own : 0)
        let others = servers.values.reduce(0) { $0 + $1.shards.entries } - own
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

    /// Returns the servers with shards of a volume, sorted by address.
    func shardServers(_ id: VolumeID) -> [ServerNode] {
        (shardLocations[id] ?? []).compactMap { servers[$0] }.sorted { $0.url < $1.url }
    }
}
