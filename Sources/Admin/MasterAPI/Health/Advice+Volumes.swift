import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// The health issues of volumes.
extension Advice {
    var volumes: [HealthIssue] {
        let shards = ShardAdvice(advice: self)
        let protection = ProtectionAdvice(advice: self)
        let buckets = BucketAdvice(advice: self).issues
        let unreadable = [
            lost, onlyStale, shards.lost, shards.unconverted(.shardsLost), shards.absentUnconverted,
            LostFilesAdvice(advice: self).issue, TierAdvice(advice: self).lost,
            TierAdvice(advice: self).unreachable, TierAdvice(advice: self).warnings,
            BucketAdvice(advice: self).duplicated,
        ]
        let atRisk = [
            underReplicated, shards.missing, shards.damaged, shards.unconverted(.shardsMissing),
            diverged, unsynchronized,
        ]
        let others = [
            BucketAdvice(advice: self).weakNames, misplaced, shards.misplaced,
            shards.underProtected, overReplicated, unwritable,
            uniqueFiles, uncompared,
            orphans, shards.unlisted, shards.converting, shards.encoding, stale, marked,
            scrubOverdue, compatibility, shards.unconverted(nil), displacedRecords, savedRecords,
            shards.postponedWork, heldVacuums, shortenedUndo, protection.givenUpHosts,
            protection.readsOnly,
        ]
        return unreadable.compactMap(\.self) + buckets.filter { $0.effect == .unreadable }
            + (atRisk + others).compactMap(\.self) + buckets.filter { $0.effect != .unreadable }
    }

    func title(_ kind: VolumeIssue.Kind, _ one: String, _ several: String, _ rest: String)
        -> String
    {
        "\(Advice.count(health.count(kind), "volume", one, several)) \(rest)"
    }

    /// Describes where the volumes' missing replicas are, and lists the servers to restart.
    private func absences(_ volumes: [VolumeHealth]) -> (lines: [String], stopped: [String]) {
        let running = Set(view.topology.connectedServers.map(\.url))
        var places = [String: [VolumeID]]()
        var stopped = Set<String>()
        var others: [(id: VolumeID, reason: String)] = []
        for volume in volumes {
            let leftovers = volume.set.isActive ? volume.set.leftovers : []
            others += leftovers.filter(\.isUnwritable).map {
                (volume.set.id, "changes go on without \($0.server.url), which cannot write")
            }
            for member in volume.set.awaited {
                let id = volume.set.id
                let url = view.url(of: member)
                let row = view.topology.catalog.directories[member.directory]
                let path = row?.path ?? ""
                if member.server != nil {
                    others.append((id, "on \(url) \(member.absenceText ?? "")"))
                } else if running.contains(url) {
                    // A disk that was replaced and filled again must not look like the missing one.
                    let isFormer =
                        row?.replacedAt != nil && !volume.set.row.members.contains(member.directory)
                    if isFormer || volume.set.members.contains(where: { $0.server.url == url }) {
                        continue
                    }
                    places["\(url) is running without the disk of \(path) that holds", default: []]
                        .append(id)
                } else {
                    let name = url.isEmpty ? "an unknown server" : url
                    places["\(name) is disconnected and holds", default: []].append(id)
                    if !url.isEmpty { stopped.insert(url) }
                }
            }
        }
        let lines = places.sorted { $0.key < $1.key }.map { "\($0) volume \($1.listed(8))" }
        return (lines + Advice.reasons(others), stopped.sorted())
    }

    private var lost: HealthIssue? {
        let volumes = examples(.lost)
        guard !volumes.isEmpty else { return nil }
        let (lines, stopped) = absences(volumes)
        let first =
            stopped.isEmpty
            ? "Bring back the disks or files of these volumes. "
                + inspection(of: named(volumes, .lost)) + "."
            : "Restart \(stopped.listed(5)) with the same directories: "
                + command("volume -dir=<directory>") + "."
        // Forgetting a volume would abandon the files that its shards can still restore.
        let hopeless = volumes.filter { commands(.lost, of: $0) == [.forget] && !$0.set.isTiered }
        let restorable = hopeless.filter { !backups.predate($0.set.id) }
        let unsaved = hopeless.filter { backups.predate($0.set.id) }
        var options: [String] = []
        if let forget = RemedyText(self, .lost, restorable, [.forget]) {
            options.append(
                "If they are lost for good, " + restore(forget.named) + ". "
                    + forget.sentence("Without a backup, give them up"))
        }
        if let forget = RemedyText(self, .lost, unsaved, [.forget]) {
            options.append(
                "No backup that the leader knows of has volume \(forget.named.ids.listed(8)). "
                    + forget.sentence("If you have no other, give up what is lost for good"))
        }
        let incomplete = view.topology.sortedServers.filter {
            !$0.lacksOwnDisk && $0.condition.problems.contains { $0.kind == .unusable }
        }
        if !restorable.isEmpty, !incomplete.isEmpty {
            options.append(
                "Before you restore to \(incomplete.map(\.url).listed(5)), replace the missing disk "
                    + "or take it out of `-dir`, and restart the server")
        }
        if let mirror = view.mirror {
            let all = named(volumes, .lost)
            options.insert(
                "If the disks are lost for good, take the volumes from the other site\(all.remark), "
                    + "which is newer than any backup: "
                    + MirrorAdvice(mirror, master: master).refill(all.ids), at: 0)
        }
        if case let tiered = volumes.filter(\.set.isTiered), let first = tiered.first {
            options.append(
                "If the replicas of a tiered volume are lost for good, "
                    + restore(named(tiered, .lost))
                    + ". Without a backup, \(first.set.rescueFromObjects)")
        }
        if let encoded = volumes.first(where: { commands(.lost, of: $0) != [.forget] }),
            let decode = remedy(.lost, of: encoded)
        {
            options.append(
                decode.sentence(
                    "If the replicas of an erasure-coded volume are lost for good, go back to the "
                        + "state of its shards"))
        }
        return HealthIssue(
            .unreadable, title(.lost, "is", "are", "unavailable"), seconds: seconds(.lost),
            reasons: lines.limited + BucketAdvice.names(among: volumes),
            remedy: "\(first) " + options.joined(separator: ". "))
    }

    private func restore(_ ids: NamedVolumes) -> String {
        "go back to the last backup\(ids.remark), which undoes the later uploads, overwrites and "
            + "deletes of \(ids.count): " + command("restore -dir=<backup> -replaceLost \(ids)")
    }

    private var onlyStale: HealthIssue? {
        let volumes = examples(.onlyStale)
        func urls(_ volume: VolumeHealth) -> [String] {
            volume.set.replicas.compactMap(\.observed?.server.url)
        }
        guard let accept = firstRemedy(.onlyStale) else { return nil }
        let here = volumes.map {
            ($0.set.id, "only stale replicas are connected, on \(urls($0).listed(8))")
        }
        return HealthIssue(
            .unreadable, "Some volumes have only stale replicas, which lack the latest writes",
            seconds: seconds(.onlyStale),
            reasons: Advice.reasons(here) + absences(volumes).lines.limited
                + BucketAdvice.names(among: volumes),
            remedy: "Start the servers that have the current replicas. "
                + accept.offer("If no current replica is left, go on with a stale one"))
    }

    private var underReplicated: HealthIssue? {
        let volumes = examples(.underReplicated)
        guard !volumes.isEmpty else { return nil }
        let (lines, stopped) = absences(volumes)
        let reasons = volumes.map { volume in
            let set = volume.set
            let urls = volume.set.members.map(\.server.url)
            return (
                set.id,
                "\(urls.count) of \(max(set.wanted, set.row.members.count)) replicas connected: on "
                    + urls.joined(separator: ", ") + (volume.obstacle.map { "; \($0)" } ?? "")
            )
        }
        let repair = RepairAdvice(advice: self)
        return HealthIssue(
            .atRisk, title(.underReplicated, "is", "are", "under-replicated"),
            seconds: seconds(.underReplicated),
            reasons: Advice.reasons(reasons) + lines.limited + repair.bytesWithTwoCopies,
            remedy: repair.completion(of: volumes, stopped: stopped))
    }

    private var diverged: HealthIssue? {
        let volumes = examples(.diverged)
        guard let merge = firstRemedy(.diverged) else { return nil }
        return HealthIssue(
            .atRisk, title(.diverged, "has", "have", "replicas that differ"),
            reasons: Advice.reasons(
                volumes.map { ($0.set.id, "on " + $0.set.members.map(\.server.url).listed(8)) }),
            remedy: "All replicas stay readable. " + merge.offer("To merge them"))
    }

    /// Reports member replicas that reject writes or may have missed some.
    private var unsynchronized: HealthIssue? {
        let kinds: [VolumeIssue.Kind] = [
            .hints, .unreplicatedChanges, .failing, .inactive, .unverified,
        ]
        let found = kinds.flatMap(replicas)
        guard !found.isEmpty else { return nil }
        let reasons = found.map { volume, issue, url in
            let what =
                switch issue.kind {
                case .hints: "\(url) has changes that other replicas lack"
                case .unreplicatedChanges: "\(url) took changes by itself"
                case .failing: "the replica on \(url) could not be reconciled"
                case .unverified: "its replicas are being compared"
                default: "the replica on \(url) takes no changes"
                }
            return (
                volume.set.id, what + (volume.state?.errors[.reconfigure].map { ": \($0)" } ?? "")
            )
        }
        var remedy = "They are reconciled automatically when their servers are reachable."
        if let accept = firstRemedy(.inactive) {
            remedy +=
                " Replicas that have restarted wait for a missing one, which may have later changes. "
                + accept.offer("To go on without it")
        }
        let isAtRisk = found.contains { $0.issue.kind.severity == .atRisk }
        return HealthIssue(
            isAtRisk ? .atRisk : .attention, "Some replicas are not known to be in sync",
            reasons: Advice.reasons(reasons), remedy: remedy)
    }

    private var misplaced: HealthIssue? {
        let reasons = examples(.misplaced).map { volume in
            let places = volume.set.members.map(\.server).map {
                "\($0.url) (\($0.location.dataCenter), \($0.location.rack))"
            }
            return (
                volume.set.id,
                "replication \(volume.set.row.replication), on \(places.listed(8))"
                    + (volume.obstacle.map { "; \($0)" } ?? "")
            )
        }
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .attention, title(.misplaced, "has", "have", "misplaced replicas"),
            reasons: Advice.reasons(reasons),
            remedy:
                "They are moved automatically once a server in a wanted rack or data center has room."
                + (firstRemedy(.misplaced).map {
                    " " + $0.offer("To go on with the servers that are there")
                } ?? "")
        )
    }

    private var overReplicated: HealthIssue? {
        let volumes = examples(.overReplicated)
        guard let lowering = firstRemedy(.overReplicated) else { return nil }
        let reasons = volumes.map(\.set).map { set in
            (
                set.id,
                "\(set.members.count) replicas instead of \(set.wanted): on "
                    + set.members.map(\.server.url).listed(8)
            )
        }
        return HealthIssue(
            .attention, title(.overReplicated, "is", "are", "over-replicated"),
            reasons: Advice.reasons(reasons),
            remedy: "New files go to other volumes. " + lowering.offer("To remove the surplus"))
    }

    private var unwritable: HealthIssue? {
        // Skip causes that are already reported for the server, such as a full disk.
        let told = Set(view.topology.servers.values.flatMap(\.condition.problems).map(\.text))
        var reasons: [(id: VolumeID, reason: String)] = []
        var kinds: [CollectionKind] = []
        for (volume, issue, url) in replicas(.readOnly) + replicas(.settingsDiffer) {
            guard let info = issue.directory.flatMap(volume.set.replica(in:))?.info else {
                continue
            }
            if issue.kind == .settingsDiffer {
                reasons.append((info.id, "replicas differ: \(LayoutKey(info)) on \(url)"))
            } else if let why = info.readOnlyReason, !told.contains(why) {
                reasons.append((info.id, "read-only on \(url): \(why)"))
                kinds.append(volume.set.kind)
            }
        }
        reasons += examples(.notAdopted).map {
            ($0.set.id, "its id is too far above the cluster's largest volume id")
        }
        for server in view.topology.sortedServers {
            reasons += server.duplicateVolumes.filter { only == nil || only == $0.key }.map {
                id, places in
                (id, "\(UnwritableReason.twiceOnServer(server: server.url, directories: places))")
            }
        }
        guard !reasons.isEmpty else { return nil }
        var count = Set(reasons.map(\.id)).count
        if count >= Health.exampleLimit { count = max(count, health.count(.readOnly)) }
        return HealthIssue(
            .attention, Advice.count(count, "volume", "is", "are") + " not writable",
            reasons: Advice.reasons(reasons),
            remedy: "Reads continue\(isWritable ? ", and new files go to other volumes" : "")."
                + HealthIssue.effectOnBuckets(ofReadOnly: kinds)
                + (health.count(.settingsDiffer) == 0
                    ? ""
                    : " If the collections of a volume's replicas differ, stop the servers and give its "
                        + "files the same name on all of them.")
        )
    }

    private var uniqueFiles: HealthIssue? {
        let found = replicas(.uniqueFiles)
        // Each replica needs a decision of its own, so the commands name one.
        guard let first = found.first,
            let server = first.issue.directory.flatMap(first.volume.set.replica(in:))?.server.key,
            let merge = RemedyText(
                self, .uniqueFiles, [first.volume], commands(.uniqueFiles, of: first.volume)),
            let discard = RemedyText(
                self, .uniqueFiles, [first.volume], [.remove(server, .force, isTool: false)])
        else { return nil }
        let options =
            merge.commands == discard.commands
            ? "They cannot be merged while the shards that hold them are missing. "
                + inspection(of: discard.named)
            : merge.offer("To keep them")
        var remedy =
            "Its files may be lost writes or deletes, or may have been deleted or overwritten since. "
            + options + ". " + discard.sentence("To discard them")
        if first.issue.directory.map(first.volume.set.isLate) == true,
            merge.commands != discard.commands
        {
            remedy =
                "It was away when the others restarted. Unless their disks were restored from snapshots, "
                + "its files were deleted or overwritten since, or never acknowledged. "
                + discard.offer("To discard them") + ". "
                + merge.sentence("If disks were restored, keep them")
        }
        return HealthIssue(
            .attention,
            title(.uniqueFiles, "has", "have", "an unlisted replica with files of its own"),
            reasons: found.map {
                "volume \($0.volume.set.id): \(Quantity.count(Int(clamping: $0.issue.count), "file")) only on \($0.url)"
            }.limited,
            remedy: "Lookups leave it out. " + remedy)
    }

    private var uncompared: HealthIssue? {
        let reasons = replicas(.uncompared).map { volume, _, url in
            (volume.set.id, "on \(url)" + (volume.obstacle.map { ": \($0)" } ?? ""))
        }
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .attention, title(.uncompared, "has", "have", "a replica of unknown content"),
            reasons: Advice.reasons(reasons),
            remedy: "Lookups leave it out, and the master compares it with the others: "
                + command("jobs"))
    }

    private var orphans: HealthIssue? {
        let found = replicas(.orphan)
        guard let first = found.first,
            let replica = first.issue.directory.flatMap(first.volume.set.replica(in:))
        else { return nil }
        let id = named([first.volume], .orphan)
        let files = Quantity.count(Int(clamping: replica.info.files), "file")
        return HealthIssue(
            .attention, title(.orphan, "was", "were", "deleted, but a replica has appeared"),
            reasons: Advice.reasons(found.map { ($0.volume.set.id, "on \($0.url)") }),
            remedy: "It is not served. " + inspection(of: id)
                + ". To bring the volume back with \(files)\(id.remark): "
                + command(.accept(replica.server.key), for: id)
                + ". To delete the replica with \(files): "
                + command(.remove(replica.server.key, .proof, isTool: false), for: id))
    }

    private var stale: HealthIssue? {
        // Skip volumes with a job: the leader is already deleting their stale replicas.
        let found = replicas(.stale).filter { volume, issue, _ in
            // An excluded replica that cannot take changes is going to rejoin, unless it is replaced.
            let replica = issue.directory.flatMap(volume.set.replica(in:))
            let isHindered = replica.map { $0.isUnwritable || $0.server.isOutOfContact } == true
            return volume.job == nil && (volume.set.isWhole || !isHindered)
        }
        guard let delete = found.first.flatMap({ remedy(.stale, of: $0.volume) }) else {
            return nil
        }
        return HealthIssue(
            .note, title(.stale, "has", "have", "a stale replica that nothing needs"),
            reasons: Advice.reasons(found.map { ($0.volume.set.id, "on \($0.url)") }),
            remedy: "Lookups leave it out. " + delete.offer("To free its space"))
    }

    private var heldVacuums: HealthIssue? {
        let held = view.scheduler.findings.heldVacuums.filter { only == nil || only == $0.key }
        guard !held.isEmpty else { return nil }
        return HealthIssue(
            .note, Advice.count(held.count, "volume", "waits", "wait") + " with automatic vacuums",
            reasons: Advice.reasons(held.map { ($0.key, $0.value.reason) }),
            remedy:
                "The wait ends by itself, at the latest after a week, or when space is short. A vacuum "
                + "that you request still runs, but you may then have to decide about the deleted files."
        )
    }

    private var shortenedUndo: HealthIssue? {
        let found = view.scheduler.findings.shortenedUndo.filter {
            (only == nil || only == $0.key)
                && view.scheduler.settings.isWithinDelay($0.value, view.conditions)
        }
        guard let latest = found.values.max() else { return nil }
        func reach(_ second: UInt64) -> String {
            Quantity.time(max(0, Int64(clamping: view.conditions.wallSeconds) - Int64(second) - 1))
        }
        return HealthIssue(
            .note,
            "Undo reaches back only \(reach(latest)) in " + Quantity.count(found.count, "volume"),
            reasons: Advice.reasons(
                found.map {
                    ($0.key, "only the deletes of the last \(reach($0.value)) can be undone")
                }),
            remedy:
                "Uploads needed the room of the oldest deleted data. To keep it for the whole of "
                + "-vacuumDelaySeconds, add a disk, or raise -max if slots are lacking.")
    }

    private var marked: HealthIssue? {
        let found = replicas(.marked)
        guard !found.isEmpty else { return nil }
        // The same command accepts the loss of a part of a volume, which its own issue explains.
        let ids = named(examples(.marked).filter { !$0.has(.incomplete) }, .marked)
        let clearing =
            " To clear the mark\(ids.remark): " + command("volume mark -writable \(ids)")
        return HealthIssue(
            .note, title(.marked, "is", "are", "marked read-only"),
            reasons: Advice.reasons(found.map { ($0.volume.set.id, "read-only on \($0.url)") }),
            remedy: "Reads continue, and new files go to other volumes."
                + (ids.ids.isEmpty ? "" : clearing))
    }

    private var compatibility: HealthIssue? {
        guard health.count(.compatibility) > 0 else { return nil }
        let reasons = CompatibilityCause.allCases.compactMap { cause in
            health.compatibility[cause].map {
                "\(Quantity.count($0, "volume")): \(cause.explanation)"
            }
        }
        return HealthIssue(
            .note, title(.compatibility, "is", "are", "in compatibility mode"), reasons: reasons,
            remedy:
                "They replicate as SeaweedFS does, and leave this mode automatically once its cause is gone."
        )
    }
}

extension CompatibilityCause {
    fileprivate var explanation: String {
        switch self {
        case .legacyServer: "a replica is on SeaweedFS"
        case .diverged: "the replicas differ"
        case .missingMember: "a replica is missing"
        case .fingerprints: "the replicas are being read once, to compute their fingerprints"
        case .hints: "hints wait for replay"
        case .comparison: "the replicas are being compared"
        }
    }
}
