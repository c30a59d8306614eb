import Model
import Wire

extension Topology {
    /// A writable volume as its layout keeps it.
    func slot(_ entry: VolumeEntry, _ copies: [VolumeInfo]) -> WritableSlot {
        let size = copies.map(\.size).max() ?? 0
        let files = copies.map(\.fileCount).max() ?? 0
        let type = LayoutKey.canonical(copies.first?.diskType ?? "")
        let limit = entry.holders.reduce(volumeSizeLimit) {
            min($0, servers[$1]?.preferredVolumeSize(type) ?? .max)
        }
        return WritableSlot(
            volume: entry.id,
            remaining: Int64(clamping: limit) - Int64(clamping: min(size, volumeSizeLimit)),
            averageFile: files > 0 ? Int64(clamping: size / files) : 0,
            isCrowded: Double(size) >= Double(limit) * 0.9,
            targets: entry.holders.compactMap { servers[$0]?.target })
    }

    /// The info of each copy, in the order of `holders`.
    func copies(_ entry: VolumeEntry) -> [VolumeInfo] {
        entry.holders.compactMap { servers[$0]?.volumes[entry.id]?.info }
    }

    /// Changes what is known of a server's copy before its next report.
    mutating func withCopy(
        of id: VolumeID, on key: ServerKey, _ body: (inout VolumeInfo) -> Void
    ) {
        guard var held = servers[key]?.volumes[id] else { return }
        body(&held.info)
        withServer(key) { $0.hold(held) }
        refresh(id)
    }

    /// Marks a volume as about to be deleted or no longer so.
    mutating func setRetiring(_ id: VolumeID, _ flag: Bool) {
        volumes[id]?.isRetiring = flag
        refresh(id)
    }

    /// Marks a volume as being vacuumed or no longer so.
    mutating func setVacuuming(_ id: VolumeID, _ flag: Bool) {
        volumes[id]?.isVacuuming = flag
        refresh(id)
    }

    /// The servers that have a volume; `collection` "" takes any.
    func places(of id: VolumeID, collection: String = "") -> [ServerLocation] {
        guard let entry = volumes[id] else {
            // Whoever has a shard can read the volume.
            return shardServers(id)
                .filter {
                    collection.isEmpty
                        || $0.shards.collection(of: id)?.isExactly(collection) == true
                }
                .map(\.location)
        }
        let isWanted =
            collection.isEmpty || layouts[entry.layout].key.collection.isExactly(collection)
        return isWanted ? places(entry) : []
    }

    /// The servers that look-ups of a volume name.
    func places(_ entry: VolumeEntry) -> [ServerLocation] {
        shownHolders(entry).compactMap { servers[$0]?.location }
    }

    /// The server at an address.
    func server(at url: String) -> ServerNode? {
        if let key = serverKey(url), let server = servers[key], server.url == url { return server }
        return servers.values.first { $0.url == url }
    }

    /// The server that an operator names, by its address, that for clients, or its id.
    func server(named name: String) -> ServerNode? {
        let wanted = PlacementConstraint(node: name)
        return name.isEmpty
            ? nil : server(at: name) ?? servers.values.first { matches($0, wanted) }
    }

    /// Every server with all volumes that look-ups find there.
    var allLocations: [LocationChange] {
        let odd = volumes.values.filter(\.hasOdd)
        return servers.values.flatMap { server in
            let shards = server.shards.volumes.keys.sorted()
            let hidden = odd.filter { !shownHolders($0).contains(server.key) }.map(\.id)
            let volumes = LocationChange(
                server: server.location,
                added: server.volumes.keys.filter { !hidden.contains($0) }.sorted())
            if shards.isEmpty { return [volumes] }
            return [
                volumes, LocationChange(server: server.location, added: shards, areShards: true),
            ]
        }
    }

    /// Whether a server is where a request wants it.
    func matches(_ server: ServerNode, _ whereabouts: PlacementConstraint) -> Bool {
        (whereabouts.dataCenter.isEmpty || whereabouts.dataCenter == server.dataCenter)
            && (whereabouts.rack.isEmpty || whereabouts.rack == server.rack)
            && (whereabouts.node.isEmpty || whereabouts.node == server.url
                || whereabouts.node == server.publicURL || whereabouts.node == server.id)
    }

    /// Slots of every server together.
    var slots: (max: Int, free: Int) {
        var total = (max: 0, free: 0)
        for server in servers.values {
            let slots = server.slots
            total.max += slots.max
            total.free += slots.free
        }
        return total
    }

    /// Free slots of one disk type.
    func free(_ diskType: String) -> Int {
        servers.values.reduce(0) { $0 + $1.free(diskType) }
    }

    /// Servers in the order shown.
    var sortedServers: [ServerNode] {
        servers.values.sorted {
            ($0.dataCenter, $0.rack, $0.url) < ($1.dataCenter, $1.rack, $1.url)
        }
    }

    /// The volumes of a collection, ascending.
    func volumes(ofCollection name: String) -> [VolumeEntry] {
        volumes.values.filter { layouts[$0.layout].key.collection.isExactly(name) }.sorted {
            $0.id < $1.id
        }
    }

    /// Checks that the parts agree; for tests.
    func checkInvariants() {
        for (id, entry) in volumes {
            precondition(entry.id == id && !entry.holders.isEmpty, "volume \(id) has no holder")
            precondition(layouts[entry.layout].volumes.contains(id), "volume \(id) left its layout")
            precondition(
                layouts[entry.layout].isWritable(id) == (entry.reason == nil),
                "volume \(id) is writable although \(String(describing: entry.reason))")
            precondition(
                entry.holders.allSatisfy { servers[$0]?.volumes[id] != nil },
                "volume \(id) names a server that does not have it")
        }
        for layout in layouts {
            precondition(
                layout.crowded == layout.slots.count(where: \.isCrowded), "crowded count is off")
            precondition(layout.slots.count <= layout.volumes.count, "phantom writable volume")
        }
        precondition(
            copyCount == servers.values.reduce(0) { $0 + $1.volumes.count }, "copy count is off")
        for server in servers.values {
            server.checkInvariants()
            for id in server.volumes.keys {
                precondition(volumes[id]?.holders.contains(server.key) == true, "lost volume \(id)")
            }
        }
    }
}

extension JSONWriter {
    /// Writes the list of locations in a look-up's answer.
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
