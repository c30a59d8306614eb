import Allocation
import Cluster
import Model
package import Pages

/// Finds default settings for which the servers cannot place a volume, so that status warns before
/// an upload fails.
package struct UnplacedDefaults {
    package static let remedy =
        "Start or add volume servers with a suitable `-disk`, `-rack` and `-dataCenter`. "
        + "Or change the defaults, in the collection's rule, the masters' `-defaultReplication`, "
        + "or with `weed cluster replication`."

    let topology: Topology
    private var replication: ReplicaPlacement { topology.defaultReplication }

    package init(topology: Topology) { self.topology = topology }

    package var issues: [HealthIssue] {
        // A cluster without volume servers has an issue of its own.
        guard !topology.servers.isEmpty else { return [] }
        let usesDefaultReplication = topology.catalog.rules["*"].replication == nil
        if usesDefaultReplication, let reason = topology.whyImpossible(replication) {
            return [
                HealthIssue(
                    .unwritable, "Uploads with the default replication cannot be placed",
                    reasons: [reason], remedy: Self.remedy)
            ]
        }
        // These are only notes, because a rule may have been set before its servers were added, and
        // all clients may name their own disk type.
        var reasons = topology.catalog.rules.all.compactMap { rule -> String? in
            guard rule.replication != nil || rule.diskType != nil else { return nil }
            return reason(rule.replication ?? replication, on: rule.diskType)
                .map { "the rule for \(rule.name.text.shellWord): \($0)" }
        }
        if usesDefaultReplication,
            let reason = reason(replication, on: topology.catalog.rules["*"].diskType)
        {
            reasons.insert("-defaultReplication: \(reason)", at: 0)
        }
        guard !reasons.isEmpty, !isServerAway else { return [] }
        return [
            HealthIssue(
                .note, "Uploads with some default settings would fail", reasons: reasons.limited,
                remedy: Self.remedy)
        ]
    }

    /// Whether a known server is disconnected, which may have what the defaults need.
    private var isServerAway: Bool {
        topology.catalog.directories.values.contains { topology.server(at: $0.url) == nil }
    }

    private func reason(_ replication: ReplicaPlacement, on diskType: String?) -> String? {
        topology.lackOfServers(for: replication, diskType: diskType ?? topology.usualDiskType)
    }
}
