import Allocation
import Cluster
package import Model
import ReplicaControl

/// Queries for the locations of volumes, and for servers and their capacity.
extension Topology {
    /// Each ``Layout`` (a group of volumes with equal settings) that has volumes, in display order.
    package var shownLayouts: [Layout] { layouts.shown }

    /// Whether the cluster assigns ids, which only the primary of a mirror does.
    package var servesClients: Bool { catalog.site.state.role.servesClients }

    /// Returns the reported state of a volume's replicas, ordered by server address.
    package func infos(_ entry: VolumeEntry) -> [VolumeInfo] {
        replicaServers[entry.id]?.compactMap { key in
            servers.index(forKey: key).flatMap { servers.values[$0].volumes[entry.id]?.info }
        } ?? []
    }

    /// Returns the error for a volume that no server serves; `nil` if the volume does not exist.
    ///
    /// Responding "not found" for an existing volume would make clients treat its files as deleted.
    package func unavailability(of id: VolumeID, collection: String = "") -> String? {
        let exists: Bool
        if let set = ReplicaSet(id, in: self) {
            exists =
                (set.isLive || set.row.stage == .converting)
                && (collection.isEmpty || set.row.collection.isExactly(collection))
        } else {
            exists = isAwaitingAdoption(id) || !shards(of: id).isEmpty
        }
        // Volume servers and SeaweedFS filers recognize "temporarily unavailable".
        return exists || isAbsentUnconvertedVolume(id)
            ? "volume id \(id) is \(LegacyError.temporaryOutage): no connected server serves it"
            : nil
    }

    /// Returns whether a volume exists but has not been adopted into the catalog yet.
    ///
    /// That is the case if a connected server has the volume's files, but has not opened them.
    private func isAwaitingAdoption(_ id: VolumeID) -> Bool {
        let closed: [Absence?] = [.opening, .unmounted, .failed]
        return servers.values.indices.contains {
            closed.contains(servers.values[$0].absence(of: id))
        }
    }

    /// Returns the locations of a volume; an empty `collection` matches any.
    func places(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        guard let entry = volumes[id] else {
            // Any server with one of SeaweedFS's shards serves all files of the volume.
            return servingHolders(of: id)
                .filter { collection.isEmpty || $0.collection.isExactly(collection) }
                .compactMap { location(of: $0.server.key) }
        }
        let isWanted =
            collection.isEmpty || layouts[entry.layout].key.collection.isExactly(collection)
        return isWanted ? places(entry) : []
    }

    /// Returns a server whose member is in a failed directory, and may still yield some files.
    func lastResorts(of id: VolumeID, collection: String) -> [ServerLocation] {
        guard collection.isEmpty || catalog[id]?.collection.isExactly(collection) == true else {
            return []
        }
        for member in memberDirectories(of: id) ?? [] {
            guard let server = server(at: member.url), !server.isLeaving,
                server.condition.problems.contains(where: {
                    $0.kind == .failed && $0.directory == member.path
                })
            else { continue }
            return [server.location]
        }
        return []
    }

    /// Returns the locations that a lookup of the volume lists.
    func places(_ entry: VolumeEntry) -> [ServerLocation] {
        // Passing the method itself would copy the topology into a closure.
        entry.lookup.compactMap { location(of: $0) }
    }

    func location(of key: ServerKey) -> ServerLocation? {
        servers.index(forKey: key).map { servers.values[$0].location }
    }

    /// Returns the upload addresses of the given servers, omitting disconnected and stopping ones.
    func targets(_ keys: ServerList) -> [AssignTarget] {
        keys.compactMap { target(of: $0) }
    }

    /// Returns the upload address of a server, unless it is disconnected or stopping.
    func target(of key: ServerKey) -> AssignTarget? {
        guard let index = servers.index(forKey: key), !servers.values[index].isLeaving else {
            return nil
        }
        return servers.values[index].target
    }

    package func server(at url: String) -> ServerNode? {
        if let key = serverKey(url), let server = servers[key], server.url == url { return server }
        return servers.keys(at: url).first.flatMap { servers[$0] }
    }

    /// Finds a server by its address, public address or id.
    package func server(named name: String) -> ServerNode? {
        let wanted = PlacementConstraint(node: name)
        return name.isEmpty
            ? nil : server(at: name) ?? servers.values.first { matches($0, wanted) }
    }

    /// A snapshot of all volume and shard locations, grouped by server.
    var allLocations: [LocationChange] {
        servers.values.flatMap { server in
            let shards = server.unconvertedShards.volumes.keys.filter { !wasConverted($0) }.sorted()
            let listed = server.volumes.keys.filter {
                self.volumes[$0]?.lookup.contains(server.key) == true
            }
            let volumes = LocationChange(server: server.location, added: listed.sorted())
            if shards.isEmpty { return [volumes] }
            return [
                volumes, LocationChange(server: server.location, added: shards, areShards: true),
            ]
        }
    }

    /// Returns whether a server satisfies a placement constraint.
    func matches(_ server: ServerNode, _ constraint: PlacementConstraint) -> Bool {
        (constraint.dataCenter.isEmpty || constraint.dataCenter == server.dataCenter)
            && (constraint.rack.isEmpty || constraint.rack == server.rack)
            && (constraint.node.isEmpty || constraint.node == server.url
                || constraint.node == server.publicURL || constraint.node == server.id)
    }

    func matches(_ key: ServerKey, _ constraint: PlacementConstraint) -> Bool {
        servers.index(forKey: key).map { matches(servers.values[$0], constraint) } ?? false
    }

    /// The cluster's capacity in replicas: the total, and the part that is still free.
    package var slots: (max: Int, free: Int) {
        var total = (max: 0, free: 0)
        for server in servers.values {
            let slots = server.slots
            total.max += slots.max
            total.free += slots.free
        }
        return total
    }

    /// Returns the number of further replicas that fit on disks of one type.
    func free(_ diskType: String) -> Int {
        servers.values.reduce(0) { $0 + $1.free(diskType) }
    }

    /// Returns whether too few servers could take a new volume, although enough may exist.
    func lacksSlots(for plan: GrowthPlan) -> Bool {
        let open = Candidates(self, plan.layout).able(despite: [.failure]).count
        return open == 0 || (open < plan.placement.copies && whyImpossible(plan.placement) == nil)
    }

    /// The servers, sorted by data center, rack and address.
    package var sortedServers: [ServerNode] {
        servers.values.sorted {
            ($0.dataCenter, $0.rack, $0.url) < ($1.dataCenter, $1.rack, $1.url)
        }
    }

    /// The servers of every known rack, sorted as ``sortedServers``.
    package var serversByPlace: [(name: String, racks: [(name: String, servers: [ServerNode])])] {
        let groups = Dictionary(grouping: sortedServers) { [$0.dataCenter, $0.rack] }
        return racks.sorted { $0.key < $1.key }.map { center, names in
            (center, names.sorted().map { ($0, groups[[center, $0]] ?? []) })
        }
    }

    /// The volumes of a collection, ascending.
    func volumes(ofCollection name: String) -> [VolumeID] {
        layouts.filter { $0.key.collection.isExactly(name) }.flatMap(\.volumes).sorted()
    }

    /// Traps if the derived tables disagree with the reported replicas; for tests.
    func checkInvariants() {
        precondition(outdated.isEmpty, "volumes have yet to be refreshed")
        for entry in volumes.values {
            let id = entry.id
            precondition(
                entry.isHealthy
                    == ReplicaSet(id, in: self).map { VolumeHealth.hasNoIssue($0, in: self) },
                "the health of volume \(id) is out of date")
            precondition(
                replicaServers[id] != nil, "volume \(id) has no replica")
            precondition(layouts[entry.layout].contains(id), "volume \(id) left its layout")
            precondition(
                layouts[entry.layout].isWritable(id) == (entry.reason == nil),
                "volume \(id) is writable although \(String(describing: entry.reason))")
            precondition(
                entry.lookup.allSatisfy { servers[$0]?.volumes[id] != nil },
                "volume \(id) names a server that does not have it")
        }
        for layout in layouts {
            precondition(
                layout.crowded == layout.slots.count(where: \.isCrowded), "crowded count is off")
            precondition(layout.slots.count <= layout.volumeCount, "phantom writable volume")
        }
        for (name, state) in collections.all(catalog.rules) {
            precondition(
                state.bytes
                    == volumes(ofCollection: name).reduce(0) { $0 &+ (volumes[$1]?.liveBytes ?? 0) },
                "the bytes of collection \(name) are off")
        }
        precondition(
            replicaCount == servers.values.reduce(0) { $0 + $1.volumes.count },
            "replica count is off")
        for server in servers.values {
            server.checkInvariants()
            for id in server.volumes.keys {
                precondition(replicaServers[id]?.contains(server.key) == true, "lost volume \(id)")
            }
        }
    }
}

extension JSONWriter {
    /// Writes the `locations` array of a lookup response.
    mutating func locations(_ places: [ServerLocation]) {
        array {
            for place in places {
                $0.object {
                    $0.field("url", place.url)
                    $0.field("publicUrl", place.publicURL)
                    $0.field("dataCenter", place.dataCenter)
                    if place.grpcPort > 0 { $0.field("grpcPort", place.grpcPort) }
                }
            }
        }
    }
}
