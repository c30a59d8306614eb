import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Describes the health issues of erasure-coded volumes, with the commands that resolve them.
struct ShardAdvice {
    let advice: Advice

    var lost: HealthIssue? {
        issue(.shardsLost, "too few shards, so some files cannot be read", shortage) {
            restart + "Bring back the disks or files of the missing shards."
                + option(.shardsLost, "If they are lost for good, go on without them")
        }
    }

    var missing: HealthIssue? {
        issue(.shardsMissing, "missing shards", shortage) {
            let timing =
                if let holder = advice.view.conditions.lockHolder {
                    "Rebuilding is paused while \(holder) holds the admin lock."
                } else if advice.view.scheduler.areMissingShardsLost {
                    "Shards are rebuilt automatically now, because their disk was replaced."
                } else if let delay = advice.view.scheduler.settings.repairDelay {
                    "Shards are rebuilt automatically after they have been missing for "
                        + "\(Quantity.time(delay.components.seconds))."
                } else {
                    "Automatic repair is disabled (-repairAfterSeconds=0)."
                }
            let repair = advice.repair(.shardsMissing).map {
                " " + $0.offer("If they are lost for good, rebuild now")
            }
            let lastResort = option(.shardsMissing, Self.beyondRepair)
            return restart + timing + (repair ?? "")
                + (repair == nil || lastResort.isEmpty ? "" : ".") + lastResort
        }
    }

    private static let beyondRepair =
        "If the rebuild keeps failing, keep what can be read"

    var damaged: HealthIssue? {
        issue(.shardDamaged, "damaged shards") { set in
            set.shardSets.flatMap(\.damaged)
                .map { "shard \($0.status.id.number) in \($0.path) of \($0.server.url)" }.listed(8)
        } remedy: {
            "Reads use the other shards, from which these are rebuilt automatically. Check the disks."
                + option(.shardDamaged, Self.beyondRepair)
        }
    }

    var misplaced: HealthIssue? {
        issue(.shardsMisplaced, "too many shards in one server, rack or data center") { set in
            set.shardSets.map { "\($0.ratio), with \(Self.holders($0.copies))" }.listed()
        } remedy: {
            "They are moved automatically once enough servers have room."
                + option(.shardsMisplaced, "To go on with the servers that are there")
        }
    }

    var underProtected: HealthIssue? {
        issue(.underProtected, "thin replicas that survive fewer losses than the shards") { set in
            "it survives the loss of \(set.protection), and its shards that of "
                + set.shardSets.map(\.protection.description).listed()
        } remedy: {
            "The leader adds thin replicas automatically, on servers that have free space above their "
                + "-minFreeSpace: " + advice.command("jobs")
        }
    }

    var unlisted: HealthIssue? {
        issue(.unlistedShards, "shards that the catalog does not list") {
            Self.holders($0.unlistedShards)
        } remedy: {
            "They are never deleted automatically, because they may be all that is left of some files. "
                + "Start any missing volume server first."
                + option(.unlistedShards) { command in
                    switch command {
                    case .discardShards: "To free their space"
                    case .decode(force: false): "To finish their conversion"
                    default: "To restore a volume from them"
                    }
                }
        }
    }

    var converting: HealthIssue? {
        issue(.converting, "an unfinished conversion from SeaweedFS's shards") { _ in
            "deletes are refused"
        } remedy: {
            restart + "The conversion continues automatically while all shards are connected."
                + option(.converting) {
                    $0 == .delete
                        ? "If all shards are lost for good, give up"
                        : "To go on with what is left"
                }
        }
    }

    var encoding: HealthIssue? {
        issue(.encoding, "an unfinished encoding") {
            "its index and latest changes are on " + $0.members.map(\.server.url).listed(8)
        } remedy: {
            "The leader adds the remaining replicas automatically: " + advice.command("jobs")
        }
    }

    /// Notes the work that waits for the repair of shards; a rule's encodes are listed with the rule.
    var postponedWork: HealthIssue? {
        let scheduler = advice.view.scheduler
        var reasons = Advice.reasons(
            scheduler.findings.postponedEncodes.map { ($0, "the encode waits") })
        if scheduler.balance.isRunning { reasons.append("balancing waits") }
        guard advice.only == nil, !scheduler.findings.shardRepairs.isEmpty, !reasons.isEmpty else {
            return nil
        }
        return HealthIssue(
            .note, "Some work waits for a repair", reasons: reasons,
            remedy:
                "It goes on when the shards of volume \(scheduler.findings.shardRepairs.sorted().listed(8)) "
                + "are repaired, because they may need the same room.")
    }

    /// Reports the unconverted volumes that have no connected holder.
    var absentUnconverted: HealthIssue? {
        let volumes = advice.health.absentUnconvertedVolumes.sorted { $0.key < $1.key }
        guard let url = volumes.first?.value.first?.url else { return nil }
        let reasons = volumes.prefix(Health.exampleLimit).map { id, rows in
            (id, "its shards were on \(Set(rows.map(\.url)).sorted().listed(8))")
        }
        let ids = NamedVolumes(ids: reasons.map { $0.0 }, total: volumes.count)
        return HealthIssue(
            .unreadable,
            Advice.count(volumes.count, "volume", "has", "have")
                + " shards in SeaweedFS's format, but none is connected",
            reasons: Advice.reasons(reasons),
            remedy:
                "Bring back these servers or their disks. \(advice.inspection(of: ids)). If the "
                + "shards are lost for good or no longer needed, give them up, which erases nothing, "
                + "but makes every file of \(Quantity.count(volumes.count, "volume")) return 404. "
                + "Run this for each server: "
                + advice.command("cluster forget \(url.shellWord)"))
    }

    /// Reports the unconverted volumes that have this issue, or none.
    func unconverted(_ kind: VolumeIssue.Kind?) -> HealthIssue? {
        let volumes = advice.unconvertedVolumes.filter { $0.issue == kind }
        guard !volumes.isEmpty else { return nil }
        let reasons = volumes.prefix(Health.exampleLimit).map { volume in
            let urls = volume.holders.map(\.server.url).listed(8)
            return (volume.id, "\(volume.present) of \(volume.total) shards, on \(urls)")
        }
        let ids = NamedVolumes(
            ids: volumes.prefix(Health.exampleLimit).map(\.id), total: volumes.count)
        let (state, remedy): (String, String) =
            switch kind {
            case nil:
                (
                    "shards",
                    "To convert them\(ids.remark): " + conversion(of: ids, force: false)
                )
            case .shardsLost:
                (
                    "too few shards",
                    advice.inspection(of: ids)
                        + ". If the others are lost for good, keep what can be read\(ids.remark), which "
                        + "gives up the other files of \(ids.count), and can bring back deleted ones: "
                        + advice.command("volume decode -force \(ids)")
                )
            default:
                (
                    "missing shards",
                    advice.inspection(of: ids)
                        + ". If they are lost for good, convert without them\(ids.remark), which can "
                        + "bring back deleted files of \(ids.count): "
                        + conversion(of: ids, force: true)
                )
            }
        return HealthIssue(
            Self.effect(kind),
            Advice.count(volumes.count, "volume", "has", "have")
                + " \(state) in SeaweedFS's format, which nothing repairs",
            reasons: Advice.reasons(reasons),
            remedy: (kind == nil ? "" : restart)
                + "A conversion needs this release on all their servers, and SeaweedFS cannot read "
                + "the new shards. " + remedy)
    }

    /// Returns the command that converts volumes, to a form that the connected servers can hold.
    private func conversion(of ids: NamedVolumes, force: Bool) -> String {
        let servers = advice.view.topology.connectedServers.count
        let usual = advice.view.scheduler.settings.encodeRatio
        let ratio = EncodingForecast.ratio(survivingOneOf: servers, otherThan: usual)
        let arguments = (ratio.map { "-shards=\($0) " } ?? "") + ids.description
        let encode =
            force
            ? advice.command("volume encode -force \(arguments)")
            : advice.command("volume encode \(arguments)")
        guard servers < 2 else { return encode }
        return advice.command(.decode(force: force), for: ids)
            + ", or with more servers, which shards need, \(encode)"
    }

    private func issue(
        _ kind: VolumeIssue.Kind, _ title: String, _ reason: (ReplicaSet) -> String,
        remedy: () -> String
    ) -> HealthIssue? {
        let reasons = advice.examples(kind).map { volume in
            (volume.set.id, reason(volume.set) + (volume.obstacle.map { "; \($0)" } ?? ""))
        }
        guard !reasons.isEmpty else { return nil }
        // Shards that are damaged in the same place lose files, although enough of them exist.
        let isLost =
            kind.severity >= .atRisk
            && advice.examples(kind).contains {
                advice.commands(kind, of: $0) == [.decode(force: true)]
            }
        return HealthIssue(
            isLost ? .unreadable : Self.effect(kind), advice.title(kind, "has", "have", title),
            seconds: advice.seconds(kind), reasons: Advice.reasons(reasons),
            remedy: remedy() + (isLost ? ". Then \(source)." : ""))
    }

    /// Where the files come from that a forced decode has given up.
    private var source: String {
        advice.view.mirror == nil
            ? "restore those files from a backup, if any"
            : "status says how those files come back from the other site"
    }

    private static func effect(_ kind: VolumeIssue.Kind?) -> HealthIssue.Effect {
        switch kind?.severity {
        case .unreadable: .unreadable
        case .atRisk: .atRisk
        case .attention: .attention
        case .note, nil: .note
        }
    }

    private func option(_ kind: VolumeIssue.Kind, _ purpose: String) -> String {
        option(kind) { _ in purpose }
    }

    /// Returns a sentence with the first remedy that is more than a repair, or an empty string.
    private func option(_ kind: VolumeIssue.Kind, purpose: (JobRequest) -> String) -> String {
        for volume in advice.examples(kind) {
            guard let last = advice.commands(kind, of: volume).last, last != .repair,
                let remedy = advice.remedy(kind, of: volume)
            else { continue }
            return " " + remedy.offer(purpose(last))
        }
        return ""
    }

    /// Names every disconnected server, because the catalog does not say which of them have shards.
    private var restart: String {
        let topology = advice.view.topology
        let urls = Set(topology.catalog.directories.values.map(\.url))
            .subtracting(topology.connectedServers.map(\.url))
        return advice.restart(urls.sorted())
    }

    private func shortage(_ set: ReplicaSet) -> String {
        set.shardSets.map { base in
            let ratio = base.ratio
            return "\(ratio.total - base.missing.count) of \(ratio.total) shards connected, "
                + "\(ratio.data) needed"
        }.listed(separator: "; ")
    }

    private static func holders(_ shards: [ObservedShard]) -> String {
        Dictionary(grouping: shards, by: \.server.url).sorted { $0.key < $1.key }
            .map { "\($1.count) on \($0)" }.listed(8)
    }
}
