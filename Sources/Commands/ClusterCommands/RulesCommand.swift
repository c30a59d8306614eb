import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed collection rules`: lists rules, with the state of their collections.
struct RulesCommand: Runnable {
    static let command = Command(
        "rules", "List the rules of collections, their use of quotas, and the steps that are due.",
        details: """
            weed collection rules
            weed collection rules pics
            weed collection rules -o json > rules.json
            """, RulesCommand.init)

    private let admin: AdminFlags
    private let name: String?

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        name = flags.optionalArgument("name", "Only the rule of this collection or pattern.")
    }

    func run() throws {
        let reports = try AdminSession.with(admin.masters) {
            [name] cluster async throws(CommandFailure) in
            guard let reports = try await cluster.rules(for: name) else {
                throw try await cluster.lackOfRules()
            }
            return reports
        }
        Terminal.out(admin.format == .json ? RuleReport.json(reports) : RulesCommand.text(reports))
    }

    /// Returns a line for each rule, each followed by indented lines for its collections.
    static func text(_ reports: [RuleReport]) -> String {
        let lines = reports.flatMap { report in
            let rule = report.rule
            let replaced = report.replacedPattern.map {
                "  \($0.pattern.shellWord) no longer applies; to keep its fields, set \($0.lostFields)"
            }
            return [
                "\(rule.name.text.shellWord): \(rule.isEmpty ? "no rule of its own" : rule.flags)",
                replaced, report.warning.map { "  warning: \($0)" },
            ].compactMap(\.self)
                + (report.collections ?? []).flatMap { self.lines(of: $0, rule) }
        }
        return lines.isEmpty ? "no rules" : lines.map(Terminal.line).joined(separator: "\n")
    }

    private static func lines(of collection: RuleReport.Collection, _ rule: CollectionRule)
        -> [String]
    {
        var text = "  \(collection.name.shellWord) holds \(Quantity.size(collection.bytes))"
        if let quota = rule.quotaBytes { text += " of \(Quantity.size(quota))" }
        if collection.overQuota { text += ", so new files are refused" }
        if rule.hasLifeCycle {
            let count = collection.dueVolumes
            text +=
                count == 0
                ? "; no volume is due"
                : "; due: \(Quantity.count(count, "volume")), \(Quantity.size(collection.dueBytes))"
        }
        return [text] + (collection.obstacle.map { ["    \($0)"] } ?? [])
    }
}
