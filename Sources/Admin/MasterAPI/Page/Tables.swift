import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl
import Sockets

/// A row of the status page's server table: the totals for one disk type on one volume server.
struct DiskRow {
    let url: String
    /// The data center and rack.
    let place: String
    var publicURL = ""
    /// The directory of a disk server.
    var path: String?
    /// The server's state, or `nil` if it is disconnected; the fields below are then empty.
    var state: NodeState?
    var version = ""
    var type = ""
    var space = DiskSpace()
    /// The number of bytes that compaction would free.
    var garbage: UInt64 = 0
    var volumes = 0
    var freeSlots = 0
    var shardBytes: UInt64 = 0

    /// Returns the rows of the disconnected servers, followed by those of the connected ones.
    static func rows(
        _ leader: ClusterView.LeaderHealth, disconnected: [String], _ peers: PeerVersions
    ) -> [DiskRow] {
        var places: [String: String] = [:]
        for row in leader.health.absentServers.flatMap(\.directories) {
            places[row.url] = Self.place(row.dataCenter, row.rack)
        }
        return disconnected.map { DiskRow(url: $0, place: places[$0] ?? "") }
            + leader.view.topology.sortedServers.flatMap {
                rows(of: $0, in: leader.view.topology, peers)
            }
    }

    private static func rows(of server: ServerNode, in topology: Topology, _ peers: PeerVersions)
        -> [DiskRow]
    {
        var garbage: [String: UInt64] = [:]
        // A thin replica's garbage lies in shards, mostly on other servers.
        for held in server.volumes.values where !held.isThin {
            garbage[LayoutKey.canonical(held.info.diskType), default: 0] &+=
                held.info.deletedByteCount
        }
        let types = Set(server.storage.maxVolumes.keys).union(server.storage.diskSpace.keys)
        let version = peers.servers[server.link.connection] ?? "unknown"
        return (types.isEmpty ? [""] : types).sorted().map { type -> DiskRow in
            var row = DiskRow(url: server.url, place: Self.place(server.dataCenter, server.rack))
            row.publicURL = server.publicURL
            row.path = server.ownPath
            row.state = server.state(in: topology)
            row.version = version
            row.type = DiskTypeName.shown(type)
            row.freeSlots = server.free(type)
            row.space = server.storage.diskSpace[type] ?? DiskSpace()
            row.garbage = garbage[type] ?? 0
            row.volumes = server.storage.usage[type]?.volumes ?? 0
            row.shardBytes = server.shardUsage(type).bytes
            return row
        }
    }

    /// Names a location by the parts that the operator has set.
    private static func place(_ dataCenter: String, _ rack: String) -> String {
        [
            dataCenter == ServerNode.defaultDataCenter ? nil : dataCenter,
            rack == ServerNode.defaultRack ? nil : rack,
        ]
        .compactMap(\.self).joined(separator: ", ")
    }

    var label: String { state?.label ?? "down" }

    /// Returns whether the server's address, location, state or version contains `text`.
    func isFound(by text: String) -> Bool {
        text.isEmpty
            || "\(url) \(publicURL) \(path ?? "") \(place) \(label) \(version)".lowercased()
                .contains(
                    text.lowercased())
    }
}

extension ServerNode {
    /// The text that a table search is matched against.
    var names: String { "\(url) \(publicURL) \(dataCenter) \(rack)" }
}

extension Table<DiskRow> {
    static func disks(_ address: TableQuery, master: String) -> Table {
        Table(
            "servers", prefix: "s-", at: address, find: "Address, location, state or version",
            empty: """
                <p>No volume server is connected. Start one with <code>weed volume \
                -dir=&lt;directory&gt; -master=\(master.shellWord)</code></p>
                """,
            columns: [
                Column("Server", "url", by: { $0.url }) { row in
                    let link = StatusPage.link(toServer: row.url)
                    return row.path.map { "\(link)<small>\($0)</small>" } ?? link
                },
                Column("State", "state", by: { $0.label }) {
                    $0.state?.isUp == true ? "\($0.label)" : "<strong>\($0.label)</strong>"
                },
                Column("Version", "version", by: { $0.version }) { "\($0.version)" },
                Column("Location", "place", by: { $0.place }) { "\($0.place)" },
                Column("Disk type", "type", by: { $0.type }) { "\($0.type)" },
                Column("Volumes", "volumes", number: { UInt64($0.volumes) }) { row in
                    guard row.state != nil else { return "" }
                    var slots = "room for \(row.freeSlots) more"
                    if row.shardBytes > 0 {
                        slots += ", \(Quantity.size(row.shardBytes)) of shards"
                    }
                    return "\(HTML.number(row.volumes))<small>\(slots)</small>"
                },
                Column("Used", "full", number: { UInt64($0.space.share * 10_000) }) { row in
                    let total = Double(row.space.total)
                    return total > 0
                        ? .disk(row.space.share, garbage: Double(row.garbage) / total) : ""
                },
                Column("Free", "free", number: { $0.space.free }) {
                    $0.space.total > 0 ? "\(Quantity.size($0.space.free))" : ""
                },
                Column("Reclaimable", "garbage", number: { $0.garbage }) {
                    $0.state == nil ? "" : "\(Quantity.size($0.garbage))"
                },
            ])
    }
}

extension Table<VolumeTableRow> {
    static func volumes(_ address: TableQuery, _ topology: Topology, master: String) -> Table {
        let limit = Double(max(topology.volumeSizeLimit, 1))
        return Table(
            "volumes", prefix: "", at: address, find: "Volume id, collection, server or state",
            empty: """
                <p>Volumes are created on the first upload: <code>curl -F file=@&lt;file&gt; \
                \(TLSEndpoint.masterHTTP.scheme)://\(master)/submit</code></p>
                """,
            columns: [
                Column("Volume", "id", number: { UInt64($0.id) }, rising: true) {
                    VolumePage.link($0.id)
                },
                Column("Collection", "collection", by: topology.collection) {
                    "\(topology.collection(of: $0))"
                },
                Column("Files", "files", number: \.files) { "\(HTML.number($0.files))" },
                Column("Size", "size", number: \.size) { row in
                    let garbage = Double(row.garbage) / limit
                    return """
                        \(Quantity.size(row.size))\(.bar(Double(row.size) / limit, garbage: garbage))
                        """
                },
                Column("Reclaimable", "garbage", number: \.garbage) {
                    "\(Quantity.size($0.garbage))"
                },
                Column("Copies up") { row in
                    let keys = topology.volumes[row.id]?.lookup ?? ServerList()
                    let urls = keys.compactMap { topology.servers[$0] }.filter(\.isUp).map(
                        \.url)
                    return
                        "\(urls.count) of \(row.copies)<small>\(urls.joined(separator: ", "))</small>"
                },
                Column("State", "state", by: { topology.volumes[$0.id]?.state ?? "" }) {
                    topology.volumes[$0.id]?.shownState ?? ""
                },
            ])
    }
}

extension Table<Layout> {
    static func layouts(_ address: TableQuery) -> Table {
        Table(
            "layouts", prefix: "c-", at: address,
            columns: [
                Column("Collection", "name", by: { $0.key.collection }) {
                    $0.key.collection.isEmpty ? "<em>default</em>" : "\($0.key.collection)"
                },
                Column("Replication", "copies", by: { "\($0.key.replication)" }) {
                    "\($0.key.replication)"
                },
                Column("TTL", "ttl", number: { $0.key.ttl.seconds }) {
                    $0.key.ttl.isNone ? "none" : "\($0.key.ttl)"
                },
                Column("Disk type", "type", by: { $0.key.diskType }) {
                    "\(DiskTypeName.shown($0.key.diskType))"
                },
                Column("Volumes", "volumes", number: { UInt64($0.volumeCount) }) {
                    "\(HTML.number($0.volumeCount))"
                },
                Column("Writable", "writable", number: { UInt64($0.slots.count) }) {
                    "\(HTML.number($0.slots.count))"
                },
            ])
    }
}

extension Table<MasterRow> {
    static func masters(_ address: TableQuery) -> Table {
        Table(
            "masters", prefix: "m-", at: address,
            columns: [
                Column("Master") { StatusPage.link(toServer: $0.member.address) },
                Column("State") { row in
                    guard row.state == .up else { return "<strong>\(row.state.label)</strong>" }
                    guard let behind = row.member.behind, behind > 0 else { return "up" }
                    return "up, \(Quantity.count(behind, "entry", "entries")) behind"
                },
                Column("Version") { $0.version.isEmpty ? "unknown" : "\($0.version)" },
                Column("Role") { "\($0.role)" },
                Column("Id") { "\($0.member.id)" },
            ])
    }
}
