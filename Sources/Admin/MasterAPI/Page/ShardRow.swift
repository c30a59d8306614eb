import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// A row of the shard table on a volume's page.
struct ShardRow {
    let encoding: EncodingReport
    let number: Int
    /// One copy of the shard; `nil` if no connected server has any.
    let shard: ObservedShard?

    static func all(of set: ReplicaSet) -> [ShardRow] {
        EncodingReport.all(of: set).flatMap { report in
            report.missing.map { ShardRow(encoding: report, number: $0, shard: nil) }
                + report.shards.map {
                    ShardRow(encoding: report, number: $0.status.id.number, shard: $0)
                }
        }
    }

    fileprivate var state: HTML {
        guard let shard else { return "<strong>missing</strong>" }
        if shard.server.isSilent { return "<strong>not responding</strong>" }
        return encoding.state(of: shard) == .intact ? "up" : "<strong>damaged</strong>"
    }
}

extension Table<ShardRow> {
    static func shards(_ address: TableQuery) -> Table {
        Table(
            "shards", prefix: "s-", at: address,
            columns: [
                Column("Shard") { "\($0.number)" },
                Column("State") { $0.state },
                Column("Server") {
                    $0.shard.map { StatusPage.link(toServer: $0.server.url) } ?? ""
                },
                Column("Directory") { "\($0.shard?.path ?? "")" },
                Column("Size") { row in
                    guard let shard = row.shard else { return "" }
                    return "\(Quantity.size(shard.status.size))"
                },
                Column("Encoding") {
                    "\(Encoding.name(of: $0.encoding.id))<small>\($0.encoding.state.rawValue)</small>"
                },
            ])
    }
}
