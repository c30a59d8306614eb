import Allocation
import Cluster
import Master
import Model
import Pages

/// Describes what the ``ReplicationPolicy`` leaves to the operator, or has yet to finish.
struct ReplicationAdvice {
    let advice: Advice
    let flags: GivenReplications

    private var topology: Topology { advice.view.topology }
    private var policy: ReplicationPolicy<Topology> { ReplicationPolicy(topology) }

    var issues: [HealthIssue] { [missingChoice, pendingCopies, differingFlags].compactMap(\.self) }

    private var missingChoice: HealthIssue? {
        func issue(_ effect: HealthIssue.Effect, _ reason: String, first: String = "")
            -> HealthIssue
        {
            HealthIssue(
                effect,
                "The cluster has \(policy.machineCount) machines, but keeps one copy: no replication was chosen",
                reasons: [reason],
                remedy: "\(first)To keep three copies, also of the existing data: "
                    + advice.command("cluster replication \(policy.suggestion)")
                    + ". To go on with one copy, choose 000 in the same way.")
        }
        switch policy.verdict(advice.view.conditions) {
        case .settled, .store: return nil
        case .take(let choice):
            return issue(.attention, "the leader is about to take \(choice.setting)")
        case .ask(let reason):
            return issue(.attention, "the leader does not choose by itself, because \(reason)")
        case .postponed:
            return issue(
                .note, "after the upgrade, this is a problem unless the cluster is nearly empty",
                first: "Give the masters `-defaultReplication`, or finish the upgrade first. ")
        }
    }

    private var pendingCopies: HealthIssue? {
        guard let setting = policy.settingOfExisting else { return nil }
        let ids = topology.volumesWithOneCopyByDefault
        guard !ids.isEmpty else { return nil }
        return HealthIssue(
            .attention,
            Advice.count(ids.count, "volume", "has", "have") + " yet to get replication \(setting)",
            reasons: ["volume \(ids.listed(8))"],
            remedy: "The leader copies them as soon as other servers have room. To follow that: "
                + advice.command("jobs"))
    }

    private var differingFlags: HealthIssue? {
        let setting = topology.defaultReplication
        let conflicts = flags.conflicts(with: setting)
        guard !conflicts.isEmpty else { return nil }
        return HealthIssue(
            .note, "The masters disagree on the default replication, which is now \(setting)",
            reasons: conflicts.limited,
            remedy: "The leader's setting applies, so an election can change it. Give all masters "
                + "the same `-defaultReplication`, or none.")
    }
}
