import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Describes the files that no connected replica can supply, and how to get them back.
struct LostFilesAdvice {
    let advice: Advice

    var issue: HealthIssue? {
        let volumes = advice.examples(.filesLost)
        guard !volumes.isEmpty else { return nil }
        let reasons = volumes.map {
            ($0.set.id, "damaged on " + $0.set.members.map(\.server.url).sorted().listed(8))
        }
        let away = Set(volumes.flatMap(\.set.awaited).map(advice.view.url)).sorted()
        var steps: [String] = []
        if !away.isEmpty {
            steps.append("First bring back the replicas on \(away.listed(5)), which may be intact")
        }
        if let id = volumes.first(where: { $0.has(.incomplete) })?.set.id {
            steps.append(
                "If no replica has the lost part of a data file, accept that deleted and old files "
                    + "may return, so that the volume takes writes: "
                    + advice.command("volume mark -writable \(id)"))
        }
        steps.append(
            "Restore the files from a backup: "
                + advice.command("restore -dir=<backup> -overwrite <file ids>"))
        steps.append(
            advice.view.topology.catalog.site.state.role == .primary
                ? "A new backup of the standby may have them, unless you delete them here."
                : "Without a backup, upload them again or delete them.")
        return HealthIssue(
            .unreadable,
            advice.title(.filesLost, "has", "have", "files that cannot be read from any replica"),
            reasons: Advice.reasons(reasons), remedy: steps.joined(separator: ". "))
    }
}
