import Allocation
import Cluster
import Model
import ReplicaControl
import Wire

/// What connected servers have reported, beside the leader's copy of the catalog.
///
/// Soft state: an election forgets it, and heartbeats restore it.
struct Topology {
    /// Bytes from which on a volume takes no new files.
    let volumeSizeLimit: UInt64
    /// Volumes above this id do not count yet; see ``MasterState/maxVolumeID``.
    private(set) var acceptedVolumeID: VolumeID
    /// What Raft has committed; while the catalog is off, only this leader has it.
    var catalog = Catalog()
    /// The drains, and the replica sets that an earlier release committed.
    var marks = VolumeHolders()

    private(set) var servers: [ServerKey: ServerNode] = [:]
    /// The servers that are not about to stop, by key.
    private(set) var connectedServers: [ServerFacts] = []
    /// The servers that report each volume, by address.
    private(set) var replicaServers: [VolumeID: [ServerKey]] = [:]
    /// Reported volumes whose id is above ``acceptedVolumeID``.
    private var unacceptedVolumes: Set<VolumeID> = []
    /// Replicas on all servers.
    private(set) var replicaCount = 0
    /// Which server has a data directory.
    private(set) var directoryOwners: [PlaceID: ServerKey] = [:]
    private var serverKeys: [String: ServerKey] = [:]
    private var nextServerKey: ServerKey = 0
    /// Servers with shards of erasure-coded volumes.
    var shardHolders: [VolumeID: Set<ServerKey>] = [:]
    /// Racks ever seen, by data center: an empty rack stays visible.
    private(set) var racks: [String: Set<String>] = [:]

    /// The live volumes that have an open replica; ``refresh(_:)`` derives them.
    var volumes: [VolumeID: VolumeEntry] = [:]
    var layouts = Layouts()
    /// The jobs that keep new files off volumes.
    var restrictions: [VolumeID: Job.Kind] = [:]

    /// Where volumes were when a leader last told.
    var last = LastLocations()
    /// Where volumes came and went since the watchers were told.
    var changes = LocationChanges()
    /// Volumes that have changed since the scheduler was told.
    var dirty: [VolumeID] = []

    /// Racks remembered per data center, and data centers.
    static let rememberedRacks = 10_000

    init(volumeSizeLimit: UInt64, acceptedVolumeID: VolumeID) {
        self.volumeSizeLimit = volumeSizeLimit
        self.acceptedVolumeID = acceptedVolumeID
    }

    /// Forgets every server and volume, except where volumes were.
    ///
    /// Keys of servers are not used again: whoever still holds one finds nothing.
    mutating func reset(to state: MasterState) {
        var empty = Topology(volumeSizeLimit: volumeSizeLimit, acceptedVolumeID: state.maxVolumeID)
        empty.nextServerKey = nextServerKey
        last.begin(now: .now)
        for change in allLocations { last.take(change) }
        empty.last = last
        (empty.catalog, empty.marks) = (state.catalog, state.holders)
        self = empty
    }

    /// Volumes up to this id count from now on.
    mutating func accept(_ id: VolumeID) {
        guard id > acceptedVolumeID else { return }
        let waiting = unacceptedVolumes.filter { $0 <= id }
        unacceptedVolumes.subtract(waiting)
        acceptedVolumeID = id
        update(waiting.sorted())
    }

    // MARK: Heartbeats

    /// Takes a server's heartbeat; nothing changes when it is refused.
    mutating func take(_ beat: Heartbeat, from link: ServerLink) throws(HeartbeatRefusal) {
        try checkBounds(beat)
        for key in try checkIdentity(beat.server, on: link.connection) { disconnect(key) }
        let previous = serverKey(beat.server.id).flatMap { servers[$0]?.link.connection }
        let key = register(beat.server, link)
        guard let index = servers.index(forKey: key) else { return }
        let (location, count) = (
            servers.values[index].location, servers.values[index].volumes.count
        )
        let shards = Set(servers.values[index].shards.volumes.keys)

        let hasMoved = servers.values[index].update(beat)
        let drained = drainMarks(servers.values[index])
        servers.values[index].drained = drained
        rememberRack(servers.values[index])
        if hasMoved { relocate(key, from: location) }

        let changed = servers.values[index].take(
            beat, isFirst: previous != link.connection, isManaged: catalog.isEnabled)
        replicaCount += servers.values[index].volumes.count - count
        setShards(
            of: key, from: (location, shards),
            to: (servers.values[index].location, Set(servers.values[index].shards.volumes.keys)))
        for id in changed.significant { indexReplica(id, on: key) }
        if updateFacts(of: key) || hasMoved {
            update(Set(servers.values[index].volumes.keys).union(changed.significant).sorted())
        } else {
            update(changed.significant.sorted())
            for id in changed.resized { refresh(id) }
        }
    }

    /// Counts a second without a heartbeat for every server; returns those that are silent from now on.
    ///
    /// Counted, not read from a clock, so that a pause of this process makes no server silent.
    mutating func countSilentSecond() -> [String] {
        var urls: [String] = []
        for key in connectedServers.map(\.key) {
            withServer(key) { $0.silentSeconds += 1 }
            guard servers[key]?.silentSeconds == ServerNode.silenceLimit, updateFacts(of: key)
            else { continue }
            urls.append(servers[key]?.url ?? "")
            update(volumes(on: key))
        }
        return urls
    }

    /// A stream has ended.
    ///
    /// Returns the address of the server that is gone with it; `nil` when it had opened another.
    mutating func disconnect(connection: ConnectionID) -> String? {
        guard let server = servers.values.first(where: { $0.link.connection == connection })
        else { return nil }
        disconnect(server.key)
        return server.url
    }

    /// The server has gone, and its replicas with it.
    mutating func disconnect(_ key: ServerKey) {
        guard let server = servers.removeValue(forKey: key) else { return }
        serverKeys[server.id] = nil
        replaceFacts(server.facts, with: nil)
        setShards(
            of: key, from: (server.location, Set(server.shards.volumes.keys)),
            to: (server.location, []))
        replicaCount -= server.volumes.count
        let ids = server.volumes.keys.sorted()
        changes.removed(ids, at: server.location)
        for id in ids { indexReplica(id, on: key) }
        update(ids)
    }

    /// Changes a server in place; the caller refreshes the volumes that this concerns.
    mutating func withServer(_ key: ServerKey, _ body: (inout ServerNode) -> Void) {
        guard let index = servers.index(forKey: key) else { return }
        body(&servers.values[index])
    }

    func serverKey(_ id: String) -> ServerKey? { serverKeys[id] }

    /// The key of a reporting server, which is connected by `link` from now on.
    private mutating func register(_ identity: ServerIdentity, _ link: ServerLink) -> ServerKey {
        if let key = serverKeys[identity.id] {
            withServer(key) { server in
                if server.link.connection != link.connection {
                    (server.avoidedUntil, server.sentAuthority) = (nil, nil)
                }
                server.link = link
            }
            return key
        }
        nextServerKey += 1
        serverKeys[identity.id] = nextServerKey
        servers[nextServerKey] = ServerNode(key: nextServerKey, identity: identity, link: link)
        return nextServerKey
    }

    /// Tells the watchers that clients reach a server's volumes at another address.
    private mutating func relocate(_ key: ServerKey, from old: ServerLocation) {
        guard let new = servers[key]?.location, new != old else { return }
        let listed = volumes(on: key).filter { volumes[$0]?.lookup.contains(key) == true }
        changes.removed(listed, at: old)
        changes.added(listed, at: new)
        for id in listed { volumes[id]?.locations = [] }
    }

    /// Returns whether a server's facts have changed.
    private mutating func updateFacts(of key: ServerKey) -> Bool {
        guard let index = servers.index(forKey: key) else { return false }
        let old = servers.values[index].facts
        servers.values[index].updateFacts()
        let new = servers.values[index].facts
        guard old !== new else { return false }
        replaceFacts(old, with: new)
        return true
    }

    private mutating func replaceFacts(_ old: ServerFacts?, with new: ServerFacts?) {
        if let old {
            connectedServers.removeAll { $0 === old }
            for directory in old.directories where directoryOwners[directory.id] == old.key {
                directoryOwners[directory.id] = nil
            }
        }
        guard let new else { return }
        let position = connectedServers.firstIndex { $0.key > new.key } ?? connectedServers.count
        connectedServers.insert(new, at: position)
        for directory in new.directories { directoryOwners[directory.id] = new.key }
    }

    private mutating func rememberRack(_ server: ServerNode) {
        guard racks[server.dataCenter] != nil || racks.count < Topology.rememberedRacks,
            racks[server.dataCenter]?.count ?? 0 < Topology.rememberedRacks
        else { return }
        racks[server.dataCenter, default: []].insert(server.rack)
    }

    /// Brings ``replicaServers`` in line with what a server has.
    private mutating func indexReplica(_ id: VolumeID, on key: ServerKey) {
        var keys = replicaServers[id] ?? []
        let isThere = servers[key]?.volumes[id] != nil
        guard isThere != keys.contains(key) else { return }
        if isThere {
            keys.append(key)
            keys.sort { (servers[$0]?.url ?? "") < (servers[$1]?.url ?? "") }
        } else {
            keys.removeAll { $0 == key }
        }
        replicaServers[id] = keys.isEmpty ? nil : keys
        guard id > acceptedVolumeID else { return }
        if keys.isEmpty { unacceptedVolumes.remove(id) } else { unacceptedVolumes.insert(id) }
    }
}

extension Topology: ClusterMap {
    func server(_ key: ServerKey) -> ServerFacts? { servers[key]?.facts }

    func server(holding directory: PlaceID) -> ServerFacts? {
        directoryOwners[directory].flatMap { server($0) }
    }

    func capacity(of server: ServerKey, diskType: String) -> Capacity {
        servers[server]?.capacity(diskType) ?? Capacity()
    }

    func replicas(of id: VolumeID) -> [ObservedReplica] {
        replicaServers[id]?.compactMap { servers[$0]?.replica(of: id) } ?? []
    }

    func volumes(on server: ServerKey) -> [VolumeID] {
        servers[server]?.volumes.keys.sorted() ?? []
    }

    func absence(of id: VolumeID, on server: ServerKey) -> Absence? {
        servers[server]?.absence(of: id)
    }
}
