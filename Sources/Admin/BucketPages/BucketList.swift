import Allocation
package import Master
package import Model
package import Pages

/// The status page's section on buckets, which needs only the leader's memory.
package struct BucketList {
    private let view: LeaderView
    private let buckets: [BucketName]
    private let issues: [BucketName: [(BucketName, String)]]
    private let withoutSpare: Set<BucketName>

    package init(
        _ view: LeaderView, _ buckets: [BucketName], issues: [(BucketName, String)],
        withoutSpare: Set<BucketName>
    ) {
        self.view = view
        self.buckets = buckets
        self.issues = Dictionary(grouping: issues, by: \.0)
        self.withoutSpare = withoutSpare
    }

    package func add(to page: inout Page, _ address: TableQuery) {
        typealias Column = Table<BucketName>.Column
        let catalog = view.topology.catalog
        func volume(_ id: VolumeID?) -> HTML {
            guard let row = id.flatMap({ catalog[$0] }) else { return "none" }
            return
                #"<a href="/ui/volume?id=\#(row.id)">\#(row.id)</a><small>replication \#(row.replication)</small>"#
        }
        let table = Table(
            "buckets", prefix: "b-", at: address, find: "Name begins with",
            columns: [
                Column("Bucket", "name", by: \.description) { NamesPage($0).link("\($0)") },
                Column("Names volume") { volume(catalog.buckets[$0].names.max()) },
                Column("Data volumes") { "\(catalog.buckets[$0].data.count)" },
                Column("With one server off") {
                    withoutSpare.contains($0) ? "writes can stop" : ""
                },
                Column("Issues") {
                    "<strong>\((issues[$0] ?? []).map(\.1).sorted().listed())</strong>"
                },
            ])
        let shown = buckets.filter { $0.description.hasPrefix(table.search) }
        page.sections.append(
            Page.Section(
                id: "buckets", title: "Buckets",
                body: table.html(shown, of: buckets.count)))
    }
}
