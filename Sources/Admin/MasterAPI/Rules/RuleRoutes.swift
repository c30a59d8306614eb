import AdminDocuments
import Allocation
import Cluster
import Log
import Master
import Model
import ReplicaControl
import Synchronization

/// Serves `/col/rules` and `/col/rule`.
struct RuleRoutes {
    /// How often a change is tried if others keep changing the same rule.
    private static let attempts = 8
    private static let options = ["collection", "clear", "force", "dryRun", "pretty"]

    let core: MasterCore

    /// Lists all rules, or the one that the parameter `collection` names or falls under.
    func list(_ parameters: Parameters) throws(Refusal) -> [RuleReport] {
        let view = try core.requireWarmLeader()
        let rules = view.topology.catalog.rules
        guard let name = parameters.all("collection").first else {
            return RuleSurvey(view).reports(of: rules.all)
        }
        let own = rules[name]
        guard own.isEmpty else { return RuleSurvey(view, where: own.matches).reports(of: [own]) }
        guard !own.isPattern, let pattern = rules.rule(for: name) else { return [] }
        return RuleSurvey(view, where: own.matches).reports(of: [pattern])
    }

    /// Changes the fields that the request names, and reports the resulting rule.
    func change(_ parameters: Parameters) async throws(Refusal) -> RuleReport {
        let isForced = try parameters.flag("force")
        let isDryRun = try parameters.flag("dryRun")
        for _ in 0..<RuleRoutes.attempts {
            let view = try core.requireWarmLeader()
            var rules = view.topology.catalog.rules
            let (old, new) = try edit(rules, parameters)
            if !isForced { try requireServers(for: new, changing: old, view.topology) }
            let lost = rules.fieldsLost(toNew: new)
            guard rules.replace(old, with: new) == .applied else {
                throw Refusal(406, "\(RuleTable.limits): remove one first", cause: .refused)
            }
            if old != new, !isDryRun, try await !core.commit(new, replacing: old) { continue }
            let survey = RuleSurvey(view, rules, where: new.matches)
            var report = survey.reports(of: [new])[0]
            report.warning = survey.warning(
                about: new, defaultReplication: view.topology.defaultReplication)
            report.replacedPattern = lost.map { .init(pattern: $0.name.text, lostFields: $0.flags) }
            return report
        }
        throw Refusal(503, "the rule keeps changing: try again", cause: .busy)
    }

    private func edit(_ rules: RuleTable, _ parameters: Parameters) throws(Refusal) -> (
        old: CollectionRule, new: CollectionRule
    ) {
        let fields = CollectionRule.Field.allCases.map(\.rawValue)
        let named = parameters.names.filter { !RuleRoutes.options.contains($0) }
        let isCleared = try parameters.flag("clear")
        guard let name = parameters.all("collection").first else {
            throw Refusal(
                400, "collection is required; it is empty for the default one", cause: .invalid)
        }
        guard isCleared || !named.isEmpty, named.allSatisfy(fields.contains) else {
            let unknown = named.first { !fields.contains($0) }.map { ", not \"\($0.prefix(64))\"" }
            throw Refusal(
                400, "give clear=true or some of \(fields.listed())\(unknown ?? "")",
                cause: .invalid)
        }
        var new = isCleared ? CollectionRule(name: name) : rules[name]
        do throws(RuleError) {
            for field in named.compactMap(CollectionRule.Field.init) {
                try new.set(
                    field, to: field == .shards ? parameters.ratioText : parameters[field.rawValue])
            }
            try new.check()
        } catch {
            throw Refusal(400, error.description, cause: .invalid)
        }
        return (rules[name], new)
    }

    /// Throws if a new replication or disk type asks for servers that are not connected.
    ///
    /// Unchanged fields pass, so that an outage does not keep an operator from raising a quota.
    private func requireServers(
        for rule: CollectionRule, changing old: CollectionRule, _ topology: Topology
    )
        throws(Refusal)
    {
        let replication = rule.replication ?? topology.defaultReplication
        let override = "set the rule anyway with -force (force=true over HTTP)"
        func require(_ diskType: String?, for field: CollectionRule.Field) throws(Refusal) {
            guard rule[field] != old[field],
                let reason = topology.lackOfServers(for: replication, diskType: diskType)
            else { return }
            let value = rule[field] ?? "none"
            throw Refusal(
                406, "\(field.rawValue)=\(value): \(reason); add servers, or \(override)",
                cause: .refused)
        }
        if old.tierAfterSeconds == nil, rule.tierAfterSeconds != nil,
            !topology.connectedServers.contains(where: \.hasObjectStore)
        {
            throw Refusal(
                406,
                "tierAfter: no volume server has [tier] in its security.toml; add that, or \(override)",
                cause: .refused)
        }
        let usual = rule.diskType ?? topology.usualDiskType
        if rule.diskType != nil || rule.replication != nil { try require(usual, for: .disk) }
        if rule.replication != nil { try require(usual, for: .replication) }
        if rule.moveTo != nil { try require(rule.moveTo, for: .moveTo) }
    }
}
