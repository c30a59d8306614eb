import Allocation
import Cluster
package import Master
package import Model
package import Pages
import ReplicaControl

/// The status page's section on buckets: their objects, bytes and quota, and what they survive.
package struct BucketList {
    private struct Row {
        let name: BucketName
        let count: (objects: UInt64, isExact: Bool)?
        let bytes: UInt64
        /// Whether no data volume is out of reach, whose bytes the leader would not know.
        let hasAllBytes: Bool
        let limit: UInt64?
        let isOverQuota: Bool

        /// The share of the quota that is in use.
        var share: Double { limit.map { Double(bytes) / Double($0) } ?? 0 }

        var objects: HTML {
            guard let count else { return "unknown" }
            return "\(count.isExact ? "" : "about ")\(HTML.number(count.objects))"
        }

        var quota: HTML {
            guard let limit else { return "" }
            let state: HTML = isOverQuota ? "<small><strong>reached</strong></small>" : ""
            return "\(Quantity.size(limit))\(.bar(share))\(state)"
        }
    }

    private let rows: [Row]
    private let issues: [BucketName: [(BucketName, String)]]
    private let withoutSpare: Set<BucketName>
    private let survival: BucketSurvival

    /// Creates the list; `sharesDevices` is `nil` unless `weed server -eachDisk` runs a server.
    package init(
        _ view: LeaderView, _ buckets: [BucketName], _ counts: ObjectCounts,
        issues: [(BucketName, String)], withoutSpare: Set<BucketName>, sharesDevices: Bool?
    ) {
        let topology = view.topology
        let states = Dictionary(topology.collections.all(topology.catalog.rules).map { ($0, $1) }) {
            first, _ in first
        }
        rows = buckets.map { name in
            // A bucket has no collection until its first upload, but may have a quota already.
            let collection = name.dataCollection
            return Row(
                name: name, count: counts.count(of: name, in: view),
                bytes: states[collection]?.bytes ?? 0,
                hasAllBytes: topology.catalog.buckets[name].data.allSatisfy {
                    ReplicaSet(includingShards: $0, in: topology).map {
                        !$0.isLive || !$0.responsive.isEmpty
                    } ?? true
                },
                limit: topology.catalog.rules.rule(for: collection)?.quotaBytes,
                isOverQuota: states[collection]?.isOverQuota == true)
        }
        self.issues = Dictionary(grouping: issues, by: \.0)
        self.withoutSpare = withoutSpare
        survival = BucketSurvival(
            topology: topology, hasDiskServers: sharesDevices != nil,
            sharesDevices: sharesDevices == true)
    }

    package func section(_ address: TableQuery) -> Page.Section {
        typealias Column = Table<Row>.Column
        let table = Table(
            "buckets", prefix: "b-", at: address, find: "Name begins with",
            empty: "<p>There is no bucket yet: <code>weed bucket create &lt;name&gt;</code></p>",
            columns: [
                Column("Bucket", "name", by: \.name.description, title),
                Column("Objects", "objects", number: { $0.count?.objects ?? 0 }, \.objects),
                Column("Size", "size", number: \.bytes) {
                    "\($0.hasAllBytes ? "" : "at least ")\(Quantity.size($0.bytes))"
                },
                Column("Quota", "quota", number: { UInt64(min($0.share, 1e6) * 10_000) }, \.quota),
                Column("Survives") { row in
                    let remark: HTML = "<small>Writes can stop while a server is off.</small>"
                    let stops = withoutSpare.contains(row.name) && survival.hasSeveralServers
                    return "\(survival.text(of: row.name))\(stops ? remark : "")"
                },
            ])
        let shown = rows.filter { $0.name.description.hasPrefix(table.search) }
        return Page.Section(
            id: "buckets", title: "Buckets", body: table.html(shown, of: rows.count))
    }

    private func title(_ row: Row) -> HTML {
        let link = NamesPage(row.name).link("\(row.name)")
        guard let found = issues[row.name] else { return link }
        return "\(link)<small><strong>\(found.map(\.1).sorted().listed())</strong></small>"
    }
}
