package import Allocation
package import Cluster
package import Model
package import ReplicaControl

/// The leader's view of the cluster: the reports of connected servers, and a copy of the catalog.
///
/// The reports are soft state, which an election discards and heartbeats rebuild. The lock of
/// ``SharedState`` protects the topology.
package struct Topology {
    /// The size in bytes at which a volume stops accepting new files.
    package let volumeSizeLimit: UInt64
    /// The largest volume id that Raft has committed; volumes with larger ids are not writable.
    package private(set) var acceptedVolumeID: VolumeID
    /// The catalog as committed through Raft.
    package internal(set) var catalog = Catalog() { didSet { collections.forgetRules() } }
    package internal(set) var legacyMembership = LegacyMembership()
    /// The marks of the servers and directories that are being drained.
    package internal(set) var drains: [DirectoryID] = []
    package internal(set) var replicationFlags = ReplicationFlags()
    /// The ``volumes`` that keep one copy on request.
    var singleCopyVolumes = VolumeTable<SingleCopyUse>()

    package private(set) var servers = ServerTable()
    /// The servers that are not shutting down, sorted by key.
    package private(set) var connectedServers: [ConnectedServer] = []
    /// The servers that report each volume, sorted by address.
    private(set) var replicaServers = VolumeTable<ServerList>()
    /// Reported volumes whose id is above ``acceptedVolumeID``.
    private var unacceptedVolumes: Set<VolumeID> = []
    /// The total number of reported replicas.
    private(set) var replicaCount = 0
    /// The server that holds each data directory.
    private(set) var directoryOwners: [DirectoryID: ServerKey] = [:]
    private var serverKeys: [String: ServerKey] = [:]
    private var nextServerKey: ServerKey = 0
    package private(set) var shardIndex = ShardIndex()
    /// The total number of reported shards, without SeaweedFS's.
    private(set) var shardCount = 0
    /// The servers with shards in SeaweedFS's format, by volume.
    package internal(set) var unconvertedServers: [VolumeID: Set<ServerKey>] = [:]
    /// Every rack seen so far, by data center, so that a rack is still listed after its servers
    /// leave.
    private(set) var racks: [String: Set<String>] = [:]

    /// The volumes that clients can use and that have an open replica.
    ///
    /// ``refresh(_:)`` recomputes a volume's entry from the heartbeats and the catalog.
    package internal(set) var volumes = VolumeTable<VolumeEntry>()
    /// The erasure-coded ones among ``volumes``, with the number of members that each wants.
    package internal(set) var encodedVolumes = VolumeTable<EncodedVolume>()
    package internal(set) var layouts = Layouts()
    package internal(set) var collections = Collections()
    /// The Unix second by which volumes age; see ``advance(to:)``.
    package internal(set) var now: UInt64 = 0
    /// The layouts for which no volume could be created, so that status can look for the cause.
    var failedGrowths = RecentEvents<LayoutKey>()
    /// Whether a layout may go on with one replica fewer; see ``ReducedPlacement``.
    package internal(set) var allowsFewerReplicas = true
    /// The layouts that do so, each with the Unix second at which it last had to.
    var reducedLayouts: [LayoutKey: UInt64] = [:]
    /// Whether ``collections`` has counted the servers that reported in the warm-up.
    var hasCountedCollections = false
    /// The volumes for which a job has blocked assigns, each with the kind of that job.
    var restrictions: [VolumeID: Job.Kind] = [:]

    /// The volume locations that were announced to clients before this leader's term.
    var previousLocations = LastKnownLocations()
    /// The locations announced in this term; they become ``previousLocations`` when it ends.
    var announcedLocations = LastKnownLocations()
    /// The location changes not yet sent to subscribed clients (``Watchers``).
    var changes = LocationChanges()
    /// The changed volumes not yet passed to the scheduler.
    var dirty: [VolumeID] = []
    /// Whether the scheduler has yet to start its pass over all volumes.
    var isAwaitingSweep = false
    /// Whether a new leader is still waiting for the known servers to reconnect (``WarmUp``).
    var isWarmingUp = false {
        didSet { if !isWarmingUp, oldValue { updateSoon(exchange(&withheld, with: []).sorted()) } }
    }
    /// The volumes whose unlisted replicas are withheld from lookups until the warm-up ends.
    var withheld: Set<VolumeID> = []
    /// The row revision at which a server last removed a member by itself, until the row changes.
    var removalRevisions: [VolumeID: UInt64] = [:]
    /// The volumes that await a refresh, because a change affected too many for one batch.
    private(set) var outdated: [VolumeID] = []

    /// The maximum number of volumes refreshed in one batch under the lock.
    static let refreshLimit = 128

    /// The maximum number of data centers in ``racks``, and of racks in each.
    static let rememberedRacks = 10_000

    init(volumeSizeLimit: UInt64, acceptedVolumeID: VolumeID) {
        self.volumeSizeLimit = volumeSizeLimit
        self.acceptedVolumeID = acceptedVolumeID
    }

    /// Discards all servers and volumes, keeping their locations in ``previousLocations``.
    ///
    /// Server keys are never reused, so a stale key cannot resolve to another server.
    mutating func reset(to state: MasterState, at instant: ContinuousClock.Instant) {
        var empty = Topology(volumeSizeLimit: volumeSizeLimit, acceptedVolumeID: state.maxVolumeID)
        empty.nextServerKey = nextServerKey
        empty.now = now
        previousLocations.begin(now: instant)
        for change in changes.take() { announcedLocations.take(change) }
        previousLocations.replace(servers.values.map(\.url), with: announcedLocations)
        empty.previousLocations = previousLocations
        empty.catalog = state.catalog
        empty.legacyMembership = state.legacyMembership
        empty.drains = state.drains
        self = empty
    }

    /// Raises ``acceptedVolumeID`` to `id`, and refreshes the volumes that are now within it.
    mutating func accept(_ id: VolumeID) {
        guard id > acceptedVolumeID else { return }
        let waiting = unacceptedVolumes.filter { $0 <= id }
        unacceptedVolumes.subtract(waiting)
        acceptedVolumeID = id
        update(waiting.sorted())
    }

    // MARK: Heartbeats

    /// Applies a heartbeat; a rejected heartbeat changes nothing.
    ///
    /// The caller must validate a long heartbeat as a whole before applying its parts.
    mutating func take(_ heartbeat: Heartbeat, from link: ServerLink) throws(HeartbeatRefusal) {
        let known = serverKey(heartbeat.server.id).flatMap(servers.index(forKey:))
        let isFirst = known.map { servers.values[$0].link.connection } != link.connection
        // The list that the heartbeat repeats was dropped with its server.
        if isFirst, heartbeat.repeatsList { throw .replaced(server: heartbeat.server.url) }
        switch heartbeat.part {
        case .whole:
            try Topology.checkBounds(heartbeat)
            try checkCounts(heartbeat)
        case .first: break
        case .middle, .last:
            guard let known, !isFirst else { throw .replaced(server: heartbeat.server.url) }
            guard case .middle = heartbeat.part else { break }
            return takeReplicas(heartbeat, at: known, isFirst: false)
        }
        for key in try checkIdentity(heartbeat.server, on: link.connection) { disconnect(key) }
        // Replicas refer to directories by index. If the directories changed, remove the server
        // first, or its known replicas would point to the wrong directories until all parts are
        // applied.
        if case .first = heartbeat.part, let key = serverKey(heartbeat.server.id),
            servers[key]?.disks != heartbeat.server.disks, isFirst
        {
            disconnect(key)
        }
        let key = register(heartbeat.server, link)
        guard let index = servers.index(forKey: key) else { return }
        let location = servers.values[index].location
        let shards = servers.values[index].unconvertedShards.volumes
        let held = servers.values[index].condition.heldVolumes

        let hasMoved = servers.values[index].update(heartbeat)
        let drains = activeDrains(servers.values[index])
        servers.values[index].drains = drains
        rememberRack(servers.values[index])
        if hasMoved {
            servers.noteAddress(of: key, was: location.url)
            relocate(key, from: location)
        }
        let hasNewFacts = updateFacts(of: key)
        takeReplicas(
            heartbeat, at: index, isFirst: isFirst, updatesAll: hasNewFacts || hasMoved,
            updating: held.symmetricDifference(servers.values[index].condition.heldVolumes))
        setUnconvertedShards(
            of: key, from: (location, shards),
            to: (servers.values[index].location, servers.values[index].unconvertedShards.volumes))
        if hasNewFacts { updateLinks() }
    }

    /// Applies the volumes and shards of a heartbeat, and updates the volumes that have changed.
    ///
    /// The volumes in `others` are updated too, and with `updatesAll` all of the server's.
    private mutating func takeReplicas(
        _ heartbeat: Heartbeat, at position: Int, isFirst: Bool, updatesAll: Bool = false,
        updating others: Set<VolumeID> = []
    ) {
        let key = servers.values[position].key
        let count = servers.values[position].volumes.count
        var changed = servers.values[position].take(heartbeat, isFirst: isFirst)
        replicaCount += servers.values[position].volumes.count - count
        changed.significant.formUnion(takeShards(heartbeat, at: position))
        changed.significant.formUnion(others)
        var ids = changed.significant.sorted()
        for id in ids where servers.values[position].volumes.contains(id) {
            indexReplicas(id, adding: key)
        }
        if updatesAll {
            ids += servers.values[position].involvedVolumes.filter {
                !changed.significant.contains($0)
            }
        }
        updateSoon(ids)
        for id in changed.resized { refresh(id) }
    }

    /// Applies the shards of a heartbeat, and returns the volumes whose shards have changed.
    private mutating func takeShards(_ heartbeat: Heartbeat, at position: Int) -> [VolumeID] {
        // The middle parts of a split heartbeat have already applied the full list.
        if case .last = heartbeat.part { return [] }
        let key = servers.values[position].key
        let count = servers.values[position].shards.count
        var changed: [VolumeID] = []
        for update in heartbeat.shardUpdates(after: servers.values[position].shards.volumes)
        where shardIndex.apply(update, on: key, &servers.values[position].shards) {
            changed.append(update.volume)
        }
        shardCount += servers.values[position].shards.count - count
        return changed
    }

    /// Adds one second to each server's time without a heartbeat, and returns the servers that just
    /// reached the limit and so count as silent.
    ///
    /// Seconds are counted instead of read from a clock, so that a pause of this process does not
    /// make servers look silent.
    mutating func countSilentSecond() -> [ServerKey] {
        connectedServers.map(\.key).filter { key in
            guard let index = servers.index(forKey: key) else { return false }
            servers.values[index].creationFailure?.age += 1
            guard !servers.values[index].hasWaitingHeartbeat else { return false }
            servers.values[index].silentSeconds += 1
            return servers.values[index].silentSeconds == ServerNode.silenceLimit
        }
    }

    /// Updates the volumes of a server that has fallen silent or is back, and returns its address.
    ///
    /// Returns `nil` if nothing has changed, as when it has sent a heartbeat in the meantime.
    mutating func noteSilence(of key: ServerKey) -> String? {
        guard updateFacts(of: key) else { return nil }
        updateSoon(servers[key]?.involvedVolumes ?? [])
        updateLinks()
        return servers[key]?.url
    }

    /// Chooses anew which servers the cluster does without, because they cannot exchange changes.
    private mutating func updateLinks() {
        guard connectedServers.contains(where: { $0.isUnlinked || !$0.peerFailures.isEmpty })
        else { return }
        let avoided = PeerFailure.serversToAvoid(in: self)
        for key in connectedServers.filter({ $0.isUnlinked || avoided[$0.key] != nil }).map(\.key) {
            withServer(key) { $0.brokenLink = avoided[key] }
            if updateFacts(of: key) { updateSoon(servers[key]?.involvedVolumes ?? []) }
        }
    }

    /// Removes the server whose heartbeat stream ended.
    ///
    /// Returns its address, or `nil` if the server has already opened a newer stream.
    mutating func disconnect(connection: ConnectionID) -> String? {
        guard let server = servers.key(on: connection).flatMap({ servers[$0] })
        else { return nil }
        disconnect(server.key)
        return server.url
    }

    /// Removes a server and its replicas.
    mutating func disconnect(_ key: ServerKey) {
        guard let server = servers.remove(key) else { return }
        serverKeys[server.id] = nil
        replaceFacts(server.facts, with: nil)
        setUnconvertedShards(
            of: key, from: (server.location, server.unconvertedShards.volumes),
            to: (server.location, [:]))
        replicaCount -= server.volumes.count
        let ids = server.volumes.keys.sorted()
        changes.removed(ids, at: server.location)
        shardCount -= server.shards.count
        updateSoon(ids + server.shards.volumes.filter { !server.volumes.contains($0) }.sorted())
        updateLinks()
    }

    /// Updates one batch of volumes now, and leaves the rest to ``updateOutdated()``.
    mutating func updateSoon(_ ids: [VolumeID]) {
        let first = Array(ids.prefix(Topology.refreshLimit))
        for id in first {
            indexReplicas(id, adding: nil)
            shardIndex.prune(id, keeping: servers)
        }
        update(first)
        outdated += ids.dropFirst(first.count)
    }

    mutating func updateOutdated() {
        let ids = Array(outdated.suffix(Topology.refreshLimit))
        if ids.count == outdated.count { outdated = [] } else { outdated.removeLast(ids.count) }
        updateSoon(ids)
    }

    /// Returns the checksum of the replicas recorded for a server; see ``ServerNode/digest``.
    func digest(of id: String) -> UInt64? {
        serverKey(id).flatMap(servers.index(forKey:)).map { servers.values[$0].digest }
    }

    /// Returns whether a heartbeat that has been applied left the leader with the server's list.
    ///
    /// A mismatch after a full list is ignored, because resending the list would not fix it.
    func isInSync(after heartbeat: Heartbeat) -> Bool {
        guard heartbeat.volumes == nil, let reported = heartbeat.digest else { return true }
        return reported == digest(of: heartbeat.server.id)
    }

    /// Returns a number that changes whenever a repeated volume list would change something.
    ///
    /// It is `nil` if any list may: the server is unknown, or a volume's id awaits acceptance.
    func listRevision(of id: String) -> UInt64? {
        guard unacceptedVolumes.isEmpty else { return nil }
        return serverKey(id).flatMap(servers.index(forKey:)).map { servers.values[$0].editCount }
    }

    /// Mutates a server in place; the caller must refresh the affected volumes.
    mutating func withServer(_ key: ServerKey, _ body: (inout ServerNode) -> Void) {
        guard let index = servers.index(forKey: key) else { return }
        body(&servers.values[index])
    }

    func serverKey(_ id: String) -> ServerKey? { serverKeys[id] }

    package func server(id: String) -> ServerNode? { serverKeys[id].flatMap { servers[$0] } }

    /// Adds a server or updates its link, and returns its key.
    private mutating func register(_ identity: ServerIdentity, _ link: ServerLink) -> ServerKey {
        if let key = serverKeys[identity.id] {
            withServer(key) { server in
                if server.link.connection != link.connection {
                    server.creationFailure = nil
                    server.pings = PingRecord()
                    server.sentAuthority = nil
                }
                server.link = link
            }
            return key
        }
        nextServerKey += 1
        serverKeys[identity.id] = nextServerKey
        servers.add(ServerNode(key: nextServerKey, identity: identity, link: link))
        return nextServerKey
    }

    /// Queues the location changes that move a server's volumes to its new address.
    private mutating func relocate(_ key: ServerKey, from old: ServerLocation) {
        guard let new = servers[key]?.location, new != old else { return }
        let listed = volumes(on: key).filter { volumes[$0]?.lookup.contains(key) == true }
        changes.removed(listed, at: old)
        changes.added(listed, at: new)
    }

    /// Rebuilds the scheduler's view of a server if needed, and returns whether it changed.
    private mutating func updateFacts(of key: ServerKey) -> Bool {
        guard let index = servers.index(forKey: key) else { return false }
        let old = servers.values[index].facts
        servers.values[index].updateFacts()
        let new = servers.values[index].facts
        guard old !== new else { return false }
        replaceFacts(old, with: new)
        return true
    }

    private mutating func replaceFacts(_ old: ConnectedServer?, with new: ConnectedServer?) {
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
            (racks[server.dataCenter]?.count ?? 0) < Topology.rememberedRacks
        else { return }
        racks[server.dataCenter, default: []].insert(server.rack)
    }

    /// Adds `key` to a volume's ``replicaServers``, and drops the servers without a replica.
    private mutating func indexReplicas(_ id: VolumeID, adding key: ServerKey?) {
        let old = replicaServers[id] ?? ServerList()
        func hasReplica(_ key: ServerKey) -> Bool {
            servers.index(forKey: key).map { servers.values[$0].volumes.contains(id) } ?? false
        }
        func url(_ key: ServerKey) -> String {
            servers.index(forKey: key).map { servers.values[$0].url } ?? ""
        }
        let added = key.flatMap { old.contains($0) ? nil : $0 }
        guard added != nil || !old.allSatisfy(hasReplica) else { return }
        var keys = old.filter(hasReplica)
        if let added {
            keys.append(added)
            keys.sort { url($0) < url($1) }
        }
        replicaServers[id] = keys.isEmpty ? nil : ServerList(keys)
        guard id > acceptedVolumeID else { return }
        if keys.isEmpty { unacceptedVolumes.remove(id) } else { unacceptedVolumes.insert(id) }
    }
}

extension Topology: ClusterMap {
    package func server(_ key: ServerKey) -> ConnectedServer? {
        servers.index(forKey: key).flatMap { servers.values[$0].facts }
    }

    package func server(holding directory: DirectoryID) -> ConnectedServer? {
        directoryOwners[directory].flatMap { server($0) }
    }

    package func capacity(of server: ServerKey, diskType: String) -> Capacity {
        servers.index(forKey: server).map { servers.values[$0].capacity(diskType) } ?? Capacity()
    }

    package func disks(of server: ServerKey, diskType: String) -> [DiskRoom] {
        servers.index(forKey: server).map { servers.values[$0].diskRooms(diskType) } ?? []
    }

    package func preferredVolumeSize(on server: ServerKey, diskType: String) -> UInt64? {
        servers.index(forKey: server).flatMap {
            servers.values[$0].storage.preferredVolumeSize(diskType)
        }
    }

    package func mayAddSlots(on server: ServerKey, diskType: String) -> Bool {
        servers[server].map { UsableSpace.mayAddSlots($0, diskType) } ?? false
    }

    package func hasTakenDefaultUploads(_ id: VolumeID) -> Bool { singleCopyVolumes[id] == .shared }

    package var lacksRoomForUploads: Bool { !failedGrowths.subjects(now: now).isEmpty }

    package func lacksSlots(forVolumesLike info: VolumeInfo) -> Bool {
        let layout = LayoutKey(info)
        return failedGrowths.subjects(now: now).contains(layout)
            && servers.values.contains { $0.lacksSlots(layout.diskType) }
    }

    package func replicas(of id: VolumeID) -> [ObservedReplica] {
        guard let keys = replicaServers[id], !isEmptyBesideShards(id) else { return [] }
        var replicas: [ObservedReplica] = []
        replicas.reserveCapacity(keys.count)
        // The subscript of the array would copy the server.
        let all = servers.values
        let nodes = all.span
        for key in keys {
            guard let index = servers.index(forKey: key),
                let replica = nodes[index].replica(of: id)
            else { continue }
            replicas.append(replica)
        }
        return replicas
    }

    package func volumes(on server: ServerKey) -> [VolumeID] {
        servers[server]?.volumes.keys.sorted() ?? []
    }

    package func shards(of id: VolumeID) -> [ObservedShard] {
        guard shardCount > 0 else { return [] }
        return shardIndex[id].compactMap { key, status in
            servers.index(forKey: key).flatMap { servers.values[$0].observed(status) }
        }
    }

    package func shardVolumes(on server: ServerKey) -> [VolumeID] {
        servers[server]?.shards.volumes.sorted() ?? []
    }

    package func absence(of id: VolumeID, on server: ServerKey) -> Absence? {
        guard let index = servers.index(forKey: server) else { return nil }
        if isEmptyBesideShards(id), servers.values[index].volumes.contains(id) { return .removed }
        return servers.values[index].absence(of: id)
    }

    package func isKnownHealthy(_ id: VolumeID) -> Bool {
        outdated.isEmpty && volumes[id]?.isHealthy == true
    }

    package var volumeIDs: [VolumeID] {
        // The lists are sorted, so one pass compares them. Ten million catalog lookups would take a second.
        let reported = [
            replicaServers.keys, shardIndex.volumeIDs, unconvertedServers.keys.sorted(),
        ]
        return reported.reduce(catalog.volumeIDs) { listed, ids in
            var next = 0
            let unlisted = ids.filter { id in
                while next < listed.count, listed[next] < id { next += 1 }
                return next == listed.count || listed[next] != id
            }
            return unlisted.isEmpty ? listed : (listed + unlisted).sorted()
        }
    }
}
