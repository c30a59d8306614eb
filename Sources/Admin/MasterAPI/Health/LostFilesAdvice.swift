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
        let all = advice.named(volumes, .filesLost)
        var steps: [String] = []
        if !away.isEmpty {
            steps.append("First bring back the replicas on \(away.listed(5)), which may be intact")
        }
        steps.append("To list the files\(all.remark): " + advice.command("volume verify \(all)"))
        steps += [
            advice.view.mirror.flatMap { MirrorAdvice($0, master: advice.master).repair(all.ids) },
            restoreDamaged(volumes.filter { !$0.has(.incomplete) }),
            restoreLostParts(volumes.filter { $0.has(.incomplete) }),
        ].compactMap(\.self)
        let buckets = volumes.compactMap {
            advice.view.topology.catalog.buckets.owner(of: $0.set.row.collection)
        }
        if let bucket = buckets.first {
            steps.append(
                "Without a backup, give up the damaged objects of bucket \(bucket): "
                    + advice.command("bucket check -repair \(bucket)"))
        }
        if buckets.count < volumes.count {
            steps.append("Without a backup, upload them again or delete them.")
        }
        return HealthIssue(
            .unreadable,
            advice.title(.filesLost, "has", "have", "files that cannot be read from any replica"),
            reasons: Advice.reasons(reasons), remedy: steps.joined(separator: ". "))
    }

    private func restoreDamaged(_ volumes: [VolumeHealth]) -> String? {
        guard !volumes.isEmpty else { return nil }
        let ids = advice.named(volumes, .filesLost)
        let count = volumes.reduce(0) { sum, volume in
            sum
                + Int(
                    clamping: volume.issues.filter { $0.kind == .damaged }.map(\.count).min() ?? 0)
        }
        return "To replace up to \(Quantity.count(count, "damaged file")) with the backup's version"
            + "\(ids.remark), which may be older: "
            + advice.command("restore -dir=<backup> -damaged \(ids)")
    }

    /// Returns the steps for volumes that are read-only until their loss is accepted.
    private func restoreLostParts(_ volumes: [VolumeHealth]) -> String? {
        guard !volumes.isEmpty else { return nil }
        let ids = advice.named(volumes, .filesLost)
        return "If no replica has the lost part of a data file, accept that deleted and old files "
            + "of \(ids.count) may return, so that writes go on\(ids.remark): "
            + advice.command("volume mark -writable \(ids)")
            + ". Then put back the damaged and missing files, which also brings back those that "
            + "were deleted and vacuumed since the backup: "
            + advice.command("restore -dir=<backup> -damaged -lost \(ids)")
    }
}
