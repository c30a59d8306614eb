import Allocation
import Cluster
import Model
import RPC
import ReplicaControl
import Synchronization

/// Where volumes were when a leader last told.
///
/// Lookups are answered from it while nobody leads, and on a new leader where the catalog cannot
/// tell. It has a set of ids for each server, and is as large as what the leader knows of them.
struct LastLocations: Sendable {
    /// How long what an earlier leader told stays when the next ones say nothing of a server.
    static let memory = Duration.seconds(60)

    /// A server, and whether its volumes are meant or its shards of erasure-coded ones.
    private struct Key: Hashable {
        let url: String
        let areShards: Bool
    }

    private struct Server {
        var location: ServerLocation
        var volumes: Set<VolumeID> = []
        /// Since when another leader tells, who has not named it yet.
        var staleSince: ContinuousClock.Instant?
    }

    private var servers: [Key: Server] = [:]

    /// From here on another leader tells.
    mutating func begin(now: ContinuousClock.Instant) {
        servers = servers.filter { _, server in
            server.staleSince.map { now - $0 < LastLocations.memory } ?? true
        }
        for key in servers.keys where servers[key]?.staleSince == nil {
            servers[key]?.staleSince = now
        }
    }

    /// What the leader tells; of a server that it names for the first time that is everything.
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

    /// Takes all that a leader knew of the servers at these addresses.
    mutating func replace(_ urls: [String], with told: LastLocations) {
        for url in urls {
            for areShards in [false, true] {
                let key = Key(url: url, areShards: areShards)
                servers[key] = told.servers[key]
            }
        }
    }

    /// Whether nothing is remembered.
    var isEmpty: Bool { servers.isEmpty }

    /// All that is remembered, for another master.
    var changes: [LocationChange] {
        servers.map { key, server in
            LocationChange(
                server: server.location, added: server.volumes.sorted(), removed: [],
                areShards: key.areShards)
        }
    }

    /// The servers that had volumes.
    var urls: Set<String> { Set(servers.keys.map(\.url)) }

    /// The servers that had a volume, by address.
    func locations(of id: VolumeID) -> [ServerLocation] {
        let places = servers.filter { $0.value.volumes.contains(id) }
        let whole = places.filter { !$0.key.areShards }
        return (whole.isEmpty ? places : whole).values.map(\.location).sorted { $0.url < $1.url }
    }
}

extension MasterShared {
    /// Where a volume is: as its servers report or, before they have, as the catalog says or a leader last told.
    ///
    /// `collection` "" takes any; what is remembered has none.
    func places(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        let places = topology.places(of: id, collection: collection)
        guard places.isEmpty, retryAfter != nil, topology.catalog[id]?.stage != .deleted else {
            return places
        }
        return awaitedMembers(of: id, collection: collection)
            ?? topology.previousLocations.locations(of: id)
    }

    /// The members that may yet be reported to a new leader; `nil` where the catalog cannot tell.
    ///
    /// What a connected server says of a directory, or of an address, counts more than the catalog.
    private func awaitedMembers(of id: VolumeID, collection: String) -> [ServerLocation]? {
        // Before that, the catalog may be one from before a recovery.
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

    /// All places of a volume, for a server that changes a file in each copy: also those whose servers have
    /// not reported yet to a new leader.
    func allPlaces(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        let places = places(of: id, collection: collection)
        guard retryAfter != nil, let entry = topology.volumes[id],
            places.count < topology.layouts[entry.layout].key.replication.copies
        else { return places }
        if let awaited = awaitedMembers(of: id, collection: collection) {
            return places + awaited.filter { !places.contains($0) }
        }
        return places
            + topology.previousLocations.locations(of: id).filter { earlier in
                guard !places.contains(where: { $0.url == earlier.url }) else { return false }
                return topology.server(at: earlier.url).map { $0.absence(of: id) == .opening }
                    ?? leader?.warmUp.isAwaiting(earlier.url) ?? true
            }
    }

    /// Seconds after which a volume that was not found may be there; `nil` when it is not.
    var retryAfter: Int? { leader?.term == nil ? 1 : warmUpSecondsLeft }
}

extension MasterCore {
    /// The pause before a leader that ended the stream is followed again.
    private static let followPause = Duration.seconds(1)

    /// Hears from whoever leads where volumes are, until the task is cancelled.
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
