import Allocation
import Cluster
import Master
import Metrics
import Model
import Pages
import ReplicaControl

/// Finds what rules mean for the existing collections: their use of quotas, and the steps that are
/// due.
struct RuleSurvey {
    private let view: LeaderView
    /// The selected collections that have volumes, sorted by name.
    let collections: [(name: String, state: CollectionState)]
    /// For each collection, the indexes of its layouts in the topology; a layout groups volumes
    /// with equal settings.
    private let layouts: [ExactName: [Int]]

    /// Surveys the selected collections under the stored rules, or the `rules` of a dry run.
    init(
        _ view: LeaderView, _ rules: RuleTable? = nil,
        where isSelected: (String) -> Bool = { _ in true }
    ) {
        let topology = view.topology
        self.view = view
        collections = topology.collections.all(rules ?? topology.catalog.rules, where: isSelected)
        let selected = topology.layouts.indices.filter {
            isSelected(topology.layouts[$0].key.collection)
        }
        layouts = Dictionary(grouping: selected) { ExactName(topology.layouts[$0].key.collection) }
    }

    /// Returns the rules, each with the surveyed collections to which it applies.
    func reports(of rules: [CollectionRule]) -> [RuleReport] {
        let covered = Dictionary(grouping: collections, by: \.state.rule?.name)
        let buckets = rules.contains(where: \.isPattern) ? view.topology.catalog.buckets.all : []
        return rules.map { rule in
            var one = RuleReport(rule, collections: covered[rule.name]?.map(report) ?? [])
            one.warning = misnamingWarning(rule, patternsAmong: buckets)
            return one
        }
    }

    /// Returns a warning about a rule that matches the name of a bucket, but not its collection.
    private func misnamingWarning(_ rule: CollectionRule, patternsAmong buckets: [BucketName])
        -> String?
    {
        let table = view.topology.catalog.buckets
        let candidates = rule.isPattern ? buckets : BucketName(rule.name.text).map { [$0] } ?? []
        let missed = candidates.first {
            rule.matches($0.description) && !rule.matches($0.dataCollection)
                && !table[$0].names.isEmpty
        }
        guard !rule.isEmpty, let missed else { return nil }
        return "this rule does not apply to bucket \(missed), whose collection is "
            + missed.dataCollection
    }

    /// Reports one collection.
    ///
    /// If its rule has steps, this examines every volume that may still take one.
    func report(_ name: String, _ state: CollectionState) -> RuleReport.Collection {
        var report = RuleReport.Collection(
            name: name, bytes: state.bytes, overQuota: state.isOverQuota)
        guard let rule = state.rule, rule.hasLifeCycle else { return report }
        let topology = view.topology
        let candidates = (layouts[ExactName(name)] ?? []).flatMap { topology.layouts[$0].volumes }
            .filter {
                topology.encodedVolumes[$0].map { $0.ratio != nil && rule.tierAfterSeconds != nil }
                    ?? true
            }
        report.addDueWork(
            of: candidates.sorted(), under: rule, topology, view.scheduler, view.conditions)
        return report
    }

    /// Returns a warning if volumes are less protected than the author of a rule may expect.
    func warning(about rule: CollectionRule, defaultReplication: ReplicaPlacement) -> String? {
        let all = [
            misnamingWarning(rule, patternsAmong: view.topology.catalog.buckets.all),
            bucketWarning(rule), replicationWarning(rule),
            encodingWarning(rule, defaultReplication),
        ].compactMap(\.self)
        return all.isEmpty ? nil : all.joined(separator: "; ")
    }

    /// Returns a warning about a rule, or a field, that has no effect on a bucket.
    private func bucketWarning(_ rule: CollectionRule) -> String? {
        guard !rule.isEmpty, let bucket = view.topology.catalog.buckets.owner(of: rule.name.text)
        else { return nil }
        let kind = CollectionKind(rule.name.text)
        guard kind.followsRules else {
            return "no rule applies to the names of bucket \(bucket), which follow its data in "
                + bucket.dataCollection
        }
        return rule.ttl == nil || kind.expiresByTTL
            ? nil : "the TTL does not apply to bucket \(bucket): give it an S3 lifecycle rule"
    }

    /// Returns the layouts with unencoded volumes to which a rule applies.
    private func plainLayouts(under rule: CollectionRule) -> [Layout] {
        let topology = view.topology
        return collections.filter { $0.state.rule?.name == rule.name }
            .flatMap { layouts[ExactName($0.name)] ?? [] }.map { topology.layouts[$0] }
            .filter { $0.volumes.contains { topology.encodedVolumes[$0] == nil } }
    }

    /// Returns a warning if existing volumes have fewer replicas than the rule asks for, with the
    /// command that changes them.
    private func replicationWarning(_ rule: CollectionRule) -> String? {
        guard let wanted = rule.replication else { return nil }
        let layouts = plainLayouts(under: rule)
        let names = Set(
            layouts.filter { $0.key.replication.copies < wanted.copies }.map(\.key.collection)
        )
        .sorted()
        guard let first = names.first else { return nil }
        let own = layouts.filter { $0.key.collection.isExactly(first) }
        let start =
            "existing volumes of \(names.map(\.shellWord).listed(8)) keep fewer replicas; to change them"
        // If some of the collection's volumes have enough replicas with another setting, a command
        // for the whole collection would change those too. It then names the volumes instead.
        guard
            own.contains(where: {
                $0.key.replication.copies >= wanted.copies && $0.key.replication != wanted
            })
        else { return "\(start): weed volume replication \(wanted) -collection=\(first.shellWord)" }
        let fewer = own.filter { $0.key.replication.copies < wanted.copies }.flatMap(\.volumes)
            .filter { view.topology.encodedVolumes[$0] == nil }.sorted()
        let ids = NamedVolumes(ids: Array(fewer.prefix(Health.exampleLimit)), total: fewer.count)
        return "\(start)\(ids.remark): weed volume replication \(wanted) \(ids)"
    }

    /// Returns a warning about the protection that a rule's encodes will give up, for existing or
    /// future volumes.
    private func encodingWarning(_ rule: CollectionRule, _ defaultReplication: ReplicaPlacement)
        -> String?
    {
        guard rule.encodeAfterSeconds != nil || rule.shards != nil else { return nil }
        let topology = view.topology
        let future = LayoutKey(
            replication: rule.replication ?? defaultReplication, diskType: rule.diskType ?? "")
        let settings = Set(
            (plainLayouts(under: rule).map(\.key) + [future]).map {
                LayoutKey(replication: $0.replication, diskType: rule.moveTo ?? $0.diskType)
            })
        let warnings = settings.compactMap { key in
            EncodingForecast.warning(
                encoding: key.replication, as: rule.shards ?? view.scheduler.settings.encodeRatio,
                on: topology.connectedServers.filter {
                    $0.diskTypes.contains(key.diskType) && !topology.isDrained($0)
                })
        }
        return warnings.isEmpty ? nil : Set(warnings).sorted().joined(separator: "; ")
    }

    private var quotas: [(name: String, state: CollectionState, quota: UInt64)] {
        collections.compactMap { name, state in state.rule?.quotaBytes.map { (name, state, $0) } }
    }

    /// Notes the collections that have reached their quota; that is no fault, because the operator
    /// has set it.
    func issues(_ advice: Advice) -> [HealthIssue] {
        let table = view.topology.catalog.buckets
        let all = quotas.filter(\.state.isOverQuota)
        let full = all.filter { table.owner(of: $0.name) == nil }
        let buckets = all.compactMap { one in table.owner(of: one.name).map { ($0, one) } }
        func use(_ state: CollectionState, _ quota: UInt64) -> String {
            "\(Quantity.size(state.bytes)) of \(Quantity.size(quota))"
        }
        var issues: [HealthIssue] = []
        if let first = buckets.first?.0 {
            issues.append(
                HealthIssue(
                    .note,
                    "\(Advice.count(buckets.count, "bucket", "has", "have")) reached the quota",
                    reasons: buckets.map { "\($0): \(use($1.state, $1.quota))" }.limited,
                    remedy:
                        "Puts are refused there. Delete objects or incomplete multipart uploads, "
                        + "or raise the quota: "
                        + advice.command("bucket set -quota=<size> \(first)")))
        }
        if let first = full.first?.state.rule?.name.text {
            let raise = "weed collection set -quota=<size> -master=\(advice.master.shellWord) "
            issues.append(
                HealthIssue(
                    .note,
                    "\(Advice.count(full.count, "collection", "has", "have")) reached the quota",
                    reasons: full.map { "\($0.name.shellWord): \(use($0.state, $0.quota))" }
                        .limited,
                    remedy: "New files are refused there. Delete files, or raise the quota: "
                        + "`\(raise)\(first.hasPrefix("-") ? "-- " : "")\(first.shellWord)`"))
        }
        return issues.map(\.prominent)
    }

    func write(to text: inout MetricsText) {
        let quotas = quotas
        text.gauge("weed_collection_bytes", "Live bytes of a collection that has a quota.") {
            for one in quotas { $0.add(["collection": one.name], one.state.bytes) }
        }
        text.gauge("weed_collection_quota_bytes", "The quota of a collection.") {
            for one in quotas { $0.add(["collection": one.name], one.quota) }
        }
        text.gauge("weed_blocked_rule_steps", "Volumes that cannot take the step that is due.") {
            $0.add(view.scheduler.blockedSteps.count)
        }
        text.gauge(
            "weed_diverted_collections",
            "Collections whose uploads have recently gone to -moveTo, for lack of room."
        ) { $0.add(view.topology.collections.divertedCollections(now: view.topology.now).count) }
    }
}
