import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// A row of the status page's table of collections.
struct CollectionRow {
    let report: RuleReport.Collection
    let rule: CollectionRule?
    let files: UInt64

    static func rows(_ view: LeaderView, _ volumes: [VolumeTableRow]) -> [CollectionRow] {
        var files: [ExactName: UInt64] = [:]
        for volume in volumes where view.topology.volumes[volume.id] != nil {
            files[ExactName(view.topology.collection(of: volume)), default: 0] &+= volume.files
        }
        let survey = RuleSurvey(view)
        return survey.collections.map { name, state in
            CollectionRow(
                report: survey.report(name, state), rule: state.rule,
                files: files[ExactName(name)] ?? 0)
        }
    }

    /// The share of the quota that is in use.
    fileprivate var share: Double? { rule?.quotaBytes.map { Double(report.bytes) / Double($0) } }

    fileprivate var quota: HTML {
        guard let quota = rule?.quotaBytes, let share else { return "" }
        let state: HTML = report.overQuota ? "<small><strong>reached</strong></small>" : ""
        return "\(Quantity.size(quota))\(.bar(share))\(state)"
    }

    fileprivate var dueWork: HTML {
        guard report.dueVolumes > 0 else { return rule?.hasLifeCycle == true ? "none" : "" }
        let obstacle: HTML = report.obstacle.map { "<small>\($0)</small>" } ?? ""
        return
            "\(Quantity.count(report.dueVolumes, "volume")), \(Quantity.size(report.dueBytes))\(obstacle)"
    }

    fileprivate var ruleText: HTML {
        guard let rule else { return "" }
        let pattern: HTML = rule.isPattern ? "<small>from \(rule.name.text)</small>" : ""
        return "\(rule.flags)\(pattern)"
    }
}

extension Table<CollectionRow> {
    static func collections(_ address: TableQuery) -> Table {
        Table(
            "collections", prefix: "u-", at: address,
            columns: [
                Column("Collection", "name", by: { $0.report.name }) {
                    $0.report.name.isEmpty ? "<em>default</em>" : "\($0.report.name)"
                },
                Column("Files", "files", number: \.files) { "\(HTML.number($0.files))" },
                Column("Size", "size", number: \.report.bytes) {
                    "\(Quantity.size($0.report.bytes))"
                },
                Column(
                    "Quota", "quota", number: { UInt64(min($0.share ?? 0, 1e6) * 10_000) }, \.quota),
                Column("Due", "due", by: { $0.report.obstacle ?? "" }, \.dueWork),
                Column("Rule", "rule", by: { $0.rule?.name.text ?? "" }, \.ruleText),
            ])
    }
}
