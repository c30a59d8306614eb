import Cluster
import HTTPClient
import Model
import Pages
import Sockets
import ReplicaControl

/// A row of the status page's server table: the totals for one disk type on one volume server.
struct DiskRow {
    let server: ServerNode
    let type: String
    let space: DiskSpace
    /// The number of bytes that compaction would free.
    let garbage: UInt64
    let volumes: Int

    /// Returns the rows of all servers, sorted by data center, rack and address.
    static func rows(_ topology: Topology) -> [DiskRow] {
        topology.sortedServers.flatMap { server -> [DiskRow] in
            var (counts, garbage) = ([String: Int](), [String: UInt64]())
            for held in server.volumes.values {
                let type = LayoutKey.canonical(held.info.diskType)
                counts[type, default: 0] += 1
                garbage[type, default: 0] &+= held.info.deletedByteCount
            }
            let types = Set(server.maxVolumes.keys).union(server.diskSpace.keys)
            return (types.isEmpty ? [""] : types).sorted().map {
                DiskRow(
                    server: server, type: $0, space: server.diskSpace[$0] ?? DiskSpace(),
                    garbage: garbage[$0] ?? 0, volumes: counts[$0] ?? 0)
            }
        }
    }

    /// Returns whether the server's address, data center, rack or state contains `text`.
    func isFound(by text: String) -> Bool {
        text.isEmpty || "\(server.names) \(state)".lowercased().contains(text.lowercased())
    }

    var limit: Int { server.maxVolumes[type] ?? 0 }

    /// A short status label: "available", or the condition that keeps new volumes off the server.
    var state: String {
        if server.isSilent { return "not responding" }
        if server.isInMaintenance { return "in maintenance" }
        if server.isDrained { return "draining" }
        if !server.problems.isEmpty { return "needs attention" }
        if limit <= volumes { return "no free volume slots" }
        return "available"
    }
}

extension ServerNode {
    /// The text that a table search is matched against.
    var names: String { "\(url) \(publicURL) \(dataCenter) \(rack)" }
}

extension Table<DiskRow> {
    static func disks(_ address: TableQuery, master: String) -> Table {
        Table(
            "servers", prefix: "s-", at: address, find: "Address, data center, rack or state",
            empty: """
                <p>No volume server is connected. Start one with <code>weed volume \
                -dir=&lt;directory&gt; -master=\(master.shellWord)</code></p>
                """,
            columns: [
                Column("Server", "url", by: { $0.server.url }) { row in
                    // Link to the internal address, because the public one may serve only reads.
                    let url = PublicURL(server: row.server.url)?.url(path: "/ui/index.html")
                    return url.map { #"<a href="\#($0)">\#(row.server.url)</a>"# }
                        ?? "\(row.server.url)"
                },
                Column("Location", "place", by: { "\($0.server.dataCenter) \($0.server.rack)" }) {
                    "\($0.server.dataCenter), \($0.server.rack)"
                },
                Column("Disk type", "type", by: { $0.type }) { "\(LayoutKey.shown($0.type))" },
                Column("Volumes", "volumes", number: { UInt64($0.volumes) }) {
                    "\(HTML.number($0.volumes)) of \(HTML.number($0.limit))"
                },
                Column("Used", "full", number: { UInt64($0.space.share * 10_000) }) { row in
                    let total = Double(row.space.total)
                    return total > 0
                        ? .disk(row.space.share, garbage: Double(row.garbage) / total) : ""
                },
                Column("Free", "free", number: { $0.space.free }) {
                    $0.space.total > 0 ? "\(Quantity.size($0.space.free))" : ""
                },
                Column("Garbage", "garbage", number: { $0.garbage }) {
                    "\(Quantity.size($0.garbage))"
                },
                Column("State", "state", by: { $0.state }) { "\($0.state)" },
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
                Column("Volume", "id", number: { UInt64($0.id) }, rising: true) { "\($0.id)" },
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
                Column("Garbage", "garbage", number: \.garbage) {
                    "\(Quantity.size($0.garbage))"
                },
                Column("Replicas") { row in
                    let keys = topology.volumes[row.id]?.lookup ?? ServerList()
                    let urls = keys.compactMap { topology.servers[$0]?.url }
                    return "\(urls.joined(separator: ", "))"
                },
                Column("State", "state", by: { topology.volumes[$0.id]?.state ?? "" }) {
                    topology.volumes[$0.id]?.shownState ?? ""
                },
            ])
    }
}

extension Table<Layout> {
    static func collections(_ address: TableQuery) -> Table {
        Table(
            "collections", prefix: "c-", at: address,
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
                    "\(LayoutKey.shown($0.key.diskType))"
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

extension Table<MemberRow> {
    static func masters(_ address: TableQuery) -> Table {
        Table(
            "masters", prefix: "m-", at: address,
            columns: [
                Column("Master") { row in
                    let url = PublicURL(server: row.address)?.url(path: "/ui/index.html") ?? ""
                    return #"<a href="\#(url)">\#(row.address)</a>"#
                },
                Column("Role") { "\($0.isLeader ? "leader" : $0.role)" },
                Column("State") { row in
                    if row.isSilent { return "not responding" }
                    guard let behind = row.behind else { return "" }
                    return behind == 0 ? "up to date" : "\(HTML.number(behind)) entries behind"
                },
                Column("Id") { "\($0.id)" },
            ])
    }
}
