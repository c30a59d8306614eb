import BucketMessages
package import Master
import Model
package import Pages
import Platform

/// The status page's section on S3 gateways.
package struct GatewayList {
    private let rows: [Gateways.Row]

    package init(_ rows: [Gateways.Row]) { self.rows = rows }

    package func add(to page: inout Page, _ address: TableQuery) {
        typealias Column = Table<Gateways.Row>.Column
        let table = Table(
            "gateways", prefix: "g-", at: address, empty: "<p>No S3 gateway has been seen.</p>",
            columns: [
                Column("Gateway", "url", by: \.address) { "\($0.address)" },
                Column("State", "state", by: \.state.label) {
                    $0.state.isGone ? "<strong>\($0.state.label)</strong>" : "\($0.state.label)"
                },
                Column("Version", "version", by: { $0.version ?? "" }) {
                    "\($0.version ?? "unknown")"
                },
                Column("Certificate") { row in
                    guard let time = row.report?.certificateExpires else { return "" }
                    return "\(Quantity.expiry(at: time, now: Int64(clamping: WallClock.seconds)))"
                },
            ])
        page.facts.append(("Gateways up", "\(rows.count { !$0.state.isGone }) of \(rows.count)"))
        page.sections.append(
            Page.Section(
                id: "gateways", title: "S3 gateways", body: table.html(rows, of: rows.count)
            ).folded(if: !rows.contains(where: \.state.isGone), unlessUsed: "g-", in: address))
    }
}
