import Allocation
import Cluster
import Model
import RPC
import ReplicaControl
import Locks

/// A cache of the volume locations that a leader last announced to its subscribers.
///
/// The cache serves lookups while there is no leader. A new leader also uses it, while waiting for
/// the first heartbeats (``WarmUp``), for volumes that the catalog cannot locate.
struct LastKnownLocations: Sendable {
    /// The minimum time for which an entry from an earlier leader is kept.
    static let memory = Duration.seconds(60)

    /// Identifies a cache entry; a server has one for its volumes and one for its erasure-coded
    /// shards.
    private struct Key: Hashable {
        let url: String
        let areShards: Bool
    }

    private struct Server {
        var location: ServerLocation
        var volumes: Set<VolumeID> = []
        /// When a change of leader made this entry stale; `nil` if the current leader announced it.
        var staleSince: ContinuousClock.Instant?
    }

    private var servers: [Key: Server] = [:]

    /// Handles a change of leader: drops expired entries and marks the rest as stale.
    mutating func begin(now: ContinuousClock.Instant) {
        servers = servers.filter { _, server in
            server.staleSince.map { now - $0 < LastKnownLocations.memory } ?? true
        }
        for key in servers.keys where servers[key]?.staleSince == nil {
            servers[key]?.staleSince = now
        }
    }

    /// Applies an announcement; a new leader's first announcement of a server replaces the stale
    /// entry.
    mutating func take(_ change: LocationChange) {
        let key = Key(url: change.server.url, areShards: change.areShards)
        if servers[key]?.staleSince != nil { servers[key] = nil }
        guard servers[key] != nil || servers.count < 2 * Topology.serverLimit else { return }
        var server = servers.removeValue(forKey: key) ?? Server(location: change.server)
        server.location = change.server
        server.volumes.subtract(change.removed)
        server.volumes.formUnion(change.added)
        if !server.volumes.isEmpty { servers[key] = server }
    }

    /// Replaces the entries of the servers at `urls` with their entries in another cache.
    mutating func replace(_ urls: [String], with told: LastKnownLocations) {
        for url in urls {
            for areShards in [false, true] {
                let key = Key(url: url, areShards: areShards)
                servers[key] = told.servers[key]
            }
        }
    }

    var isEmpty: Bool { servers.isEmpty }

    /// The cache's contents, as announcements for another master.
    var changes: [LocationChange] {
        servers.map { key, server in
            LocationChange(
                server: server.location, added: server.volumes.sorted(), removed: [],
                areShards: key.areShards)
        }
    }

    var urls: Set<String> { Set(servers.keys.map(\.url)) }

    /// Returns the cached locations of a volume, or else of its shards, sorted by address.
    func locations(of id: VolumeID, orShards: Bool = true) -> [ServerLocation] {
        let places = servers.filter { $0.value.volumes.contains(id) }
        let whole = places.filter { !$0.key.areShards }
        return (whole.isEmpty && orShards ? places : whole).values.map(\.location).sorted {
            $0.url < $1.url
        }
    }
}

extension MasterShared {
    /// Returns the locations of a volume; an empty `collection` matches any.
    ///
    /// The locations normally come from heartbeats. If there are none, a leader that is still
    /// warming up falls back to the catalog and then to ``LastKnownLocations``. A follower uses
    /// only that cache, which ignores `collection`.
    func places(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        var places = topology.places(of: id, collection: collection)
        if places.isEmpty, retryAfter == nil {
            places = topology.lastResorts(of: id, collection: collection)
        }
        guard places.isEmpty, retryAfter != nil, topology.catalog[id]?.stage != .deleted else {
            return places
        }
        let hasNoMembers = topology.catalog[id].map { $0.stage == .converting } ?? true
        return awaitedMembers(of: id, collection: collection)
            ?? topology.previousLocations.locations(
                of: id, orShards: hasNoMembers)
    }

    /// Returns the locations of the members that a new leader still expects to appear in
    /// heartbeats.
    ///
    /// A member on a connected server is expected only while that server is opening the volume. Any
    /// other member is expected while the leader waits for its server, unless a different server
    /// has connected from the same address.
    ///
    /// Returns `nil` if the catalog cannot provide the members' addresses.
    private func awaitedMembers(of id: VolumeID, collection: String) -> [ServerLocation]? {
        // Until the scheduler starts, the catalog may be outdated after a `weed raft recover`.
        guard leader?.environment != nil, let members = topology.memberDirectories(of: id) else {
            return nil
        }
        guard collection.isEmpty || topology.catalog[id]?.collection.isExactly(collection) == true
        else { return [] }
        return members.compactMap { member in
            if let key = topology.directoryOwners[member.id] {
                return topology.absence(of: id, on: key) == .opening
                    ? topology.location(of: key) : nil
            }
            guard leader?.warmUp.isAwaiting(member.url) == true,
                topology.servers.keys(at: member.url).isEmpty
            else { return nil }
            return ServerLocation(
                url: member.url, publicURL: member.publicURL, dataCenter: member.dataCenter,
                grpcPort: Int(member.grpcPort))
        }
    }

    /// Returns the locations that a replicated write must reach, including servers that have not
    /// yet reported to a new leader.
    func allPlaces(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        let places = places(of: id, collection: collection)
        // `retryAfter` comes last, because it copies the leader's state and reads the clock.
        guard let layout = topology.volumes[id]?.layout,
            places.count
                < (topology.encodedVolumes[id]?.members
                    ?? topology.layouts[layout].key.replication.copies),
            retryAfter != nil
        else { return places }
        if let awaited = awaitedMembers(of: id, collection: collection) {
            return places + awaited.filter { !places.contains($0) }
        }
        return places
            + topology.previousLocations.locations(of: id, orShards: false).filter { earlier in
                guard !places.contains(where: { $0.url == earlier.url }) else { return false }
                return topology.server(at: earlier.url).map { $0.absence(of: id) == .opening }
                    ?? leader?.warmUp.isAwaiting(earlier.url) ?? true
            }
    }

    /// The seconds after which a failed lookup should be retried; `nil` if "not found" is final.
    var retryAfter: Int? { leader?.term == nil ? 1 : warmUpSecondsLeft }
}

extension MasterCore {
    /// The delay before reconnecting to a leader that closed the stream.
    private static let followPause = Duration.seconds(1)

    /// Keeps the location cache updated from the current leader until the task is cancelled.
    func followLocations(_ source: any LocationSource) async {
        while !Task.isCancelled {
            guard let leader = masters.otherLeader else {
                await masters.raftStatusChanged.wait(within: nil) { masters.otherLeader != nil }
                continue
            }
            await withTaskGroup(of: Void.self) { group in
                group.addTask {
                    try? await source.watch(leader, as: self.ownAddress.long) { change in
                        if let change { NamePrefetch.shared.add(change.server.url, refresh: true) }
                        self.shared.withLock { shared in
                            guard let change else {
                                return shared.topology.previousLocations.begin(now: .now)
                            }
                            shared.topology.previousLocations.take(change)
                        }
                    }
                }
                group.addTask {
                    while self.masters.otherLeader == leader, !Task.isCancelled {
                        await self.masters.raftStatusChanged.wait(within: nil) {
                            self.masters.otherLeader != leader
                        }
                    }
                }
                await group.next()
                group.cancelAll()
            }
            await masters.raftStatusChanged.wait(within: MasterCore.followPause) {
                masters.otherLeader != leader
            }
        }
    }
}
