import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// The health issues of volume servers, their directories and drains.
extension Advice {
    var servers: [HealthIssue] {
        [
            tooOldServers, identityConflicts, writeKeyMismatches, readKeyMismatches,
            closedToBrowsers,
            peerFailures, duplicates, silentServers, outdatedDisks, failedDisks,
            directories,
            fullDisks, absentServers,
        ].compactMap(\.self)
    }

    /// Returns the issues of servers that affect the replicas of one volume.
    func servers(of volume: VolumeHealth) -> [HealthIssue] {
        let isDamaged = volume.has(.damaged) || volume.has(.incomplete)
        let isReadOnly = volume.has(.readOnly)
        return [
            volume.has(.peerFailure) ? peerFailures : nil, silentServers, isDamaged ? damage : nil,
            isReadOnly ? directories : nil,
        ].compactMap(\.self)
    }

    private var tooOldServers: HealthIssue? {
        guard !view.tooOldServers.isEmpty else { return nil }
        return HealthIssue(
            .attention, "Volume servers of an old release cannot join",
            reasons: view.tooOldServers.limited,
            remedy:
                "Their volumes are unavailable until they are upgraded. Keep their directories, "
                + "which the new release opens.")
    }

    private var identityConflicts: HealthIssue? {
        guard !view.identityConflicts.isEmpty else { return nil }
        return HealthIssue(
            .attention, "Two volume servers claim the same id or directory",
            reasons: view.identityConflicts.limited,
            remedy:
                "The one that connected first is used, even if it is the older copy. Stop the one "
                + "whose files are outdated. If both have taken changes, give one an id of its own by "
                + "deleting `vol_dir.uuid` and `*.replica` in its directories; its replicas are then compared."
        )
    }

    private var writeKeyMismatches: HealthIssue? {
        let lines = KeyMismatch.ofWrites(in: view.topology, leaderHash: view.keyHashes.write[0])
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .unwritable, "The keys for write tokens differ", reasons: lines.limited,
            remedy:
                "Writes to these servers fail. Give all masters and volume servers the same `key` under "
                + "`[jwt.signing]` in security.toml, and send them SIGHUP.")
    }

    private var readKeyMismatches: HealthIssue? {
        let lines = KeyMismatch.ofReads(in: view.topology, leaderHash: view.keyHashes.read[0])
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .unreadable, "The keys for read tokens differ", reasons: lines.limited,
            remedy:
                "Reads from these servers fail. Give all masters and volume servers the same `key` under "
                + "`[jwt.signing.read]` in security.toml, and send them SIGHUP.")
    }

    private var closedToBrowsers: HealthIssue? {
        let servers = view.topology.sortedServers
        let closed = servers.filter { !$0.condition.security.takesPublicUploads }
        guard !closed.isEmpty, closed.count < servers.count else { return nil }
        return HealthIssue(
            .attention, "Only some volume servers take uploads from browsers",
            reasons: closed.map { "\($0.url) refuses them" }.limited,
            remedy: "Give all volume servers the same `public_uploads` under `[jwt.signing]` in "
                + "security.toml, and send them SIGHUP.")
    }

    private var peerFailures: HealthIssue? {
        let lines = PeerFailure.all(in: view.topology).map {
            "\($0.server.url) to \($0.peer.url): \($0.reason)"
        }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .unwritable, "Some volume servers cannot send changes to each other",
            reasons: lines.limited,
            remedy:
                "Changes of their common volumes fail, and new files go to other volumes. Give both "
                + "the same keys and certificates in security.toml, and check `-whiteList` and the "
                + "network between their HTTP ports."
        ).judgedElsewhere
    }

    private var duplicates: HealthIssue? {
        let lines = problems { $0.kind == .duplicates }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .attention, "A volume server has a second copy of a volume", reasons: lines.limited,
            remedy:
                "That copy may have files that the served one lacks. To have it compared, move its "
                + "files to a directory of a volume server that has no replica of the volume, which may be a "
                + "temporary one, and restart that server. Other volumes can move there, so drain a temporary "
                + "server before you stop it. To discard the copy, delete its files.")
    }

    /// The servers whose problems ``DiskAdvice`` does not describe.
    private var serversWithDisks: [ServerNode] {
        view.topology.sortedServers.filter { $0.ownDiskFailure == nil }
    }

    private func problems(where isWanted: (DirectoryProblem) -> Bool) -> [String] {
        serversWithDisks.flatMap { server in
            server.condition.problems.filter(isWanted).texts.sorted { $0.key < $1.key }
                .map { "\(server.url), \($0): \($1)" }
        }
    }

    private var silentServers: HealthIssue? {
        let urls = health.silentServers.map(\.url).sorted()
        guard !urls.isEmpty else { return nil }
        let reasons = urls.map { "\($0) \(view.topology.server(at: $0)?.silence ?? "is silent")" }
        return HealthIssue(
            .attention, Advice.count(urls.count, "volume server", "is", "are") + " not responding",
            reasons: reasons.limited,
            remedy: "Check the process, its machine and the network."
                + (isWritable ? " New files go to other servers." : ""))
    }

    /// Reports damaged replicas, using the server's own message if it has sent one.
    var damage: HealthIssue? {
        var lines = problems(where: \.isOfVolumes)
        let told = Set(
            view.topology.servers.values.filter {
                $0.condition.problems.contains(where: \.isOfVolumes)
            }.map(\.url))
        for kind in [VolumeIssue.Kind.damaged, .incomplete] {
            for case let found in replicas(kind) where !told.contains(found.url) {
                let what =
                    kind == .damaged
                    ? "has \(Quantity.count(Int(found.issue.count), "damaged file"))"
                    : "lost part of its data file"
                lines.append("\(found.url): volume \(found.volume.set.id) \(what)")
            }
        }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .atRisk, "Some replicas are damaged", reasons: lines.limited,
            remedy:
                "Files that are intact on another replica are read and repaired from there; others need "
                + "a backup. The volume server's status page has the details. " + verification
                + (unopenable ?? ""))
    }

    private func unopenableVolumes(on server: ServerNode) -> [VolumeID] {
        server.absences.filter { $0.value == .failed && (only == nil || only == $0.key) }.map(\.key)
    }

    private var verification: String {
        let reported = view.topology.sortedServers.flatMap(unopenableVolumes)
        let all = Set((examples(.damaged) + examples(.incomplete)).map(\.set.id) + reported)
        guard !all.isEmpty else { return "To check all volumes: " + command("volume verify -all") }
        let ids = NamedVolumes(
            ids: Array(all.sorted().prefix(Health.exampleLimit)),
            total: max(all.count, health.count(.damaged), health.count(.incomplete)))
        return "To list the damage\(ids.remark): " + command("volume verify \(ids)")
    }

    /// The remedy for a replica that cannot be opened, and so cannot be repaired in place.
    private var unopenable: String? {
        for server in view.topology.sortedServers {
            guard let id = unopenableVolumes(on: server).min() else { continue }
            let removal = remedies.removal(ofUnopenable: id, on: server.key)
            let text = command(removal, for: NamedVolumes(ids: [id], total: 1))
            guard case .remove(_, .proof, _) = removal else {
                return ". If that replica of volume \(id) stays unavailable, and its files are not "
                    + "needed, delete it with all of them: " + text
            }
            if server.condition.damagedVolumes.contains(id),
                view.scheduler.settings.repairDelay != nil
            {
                return
                    ". The leader replaces that replica of volume \(id) after the repair delay. To delete "
                    + "it now, once the others are verified: " + text
            }
            return ". If that replica of volume \(id) stays unavailable, delete it once the others "
                + "are verified, so that it can be copied again: " + text
        }
        return nil
    }

    private var outdatedDisks: HealthIssue? {
        let lines = problems { $0.kind == .outdated }
        return lines.isEmpty ? nil : .outdatedDirectories(lines)
    }

    private var failedDisks: HealthIssue? {
        let lines = problems { $0.kind == .failed }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            effectOfFailedDisk,
            lines.count == 1
                ? "1 data directory has failed" : "\(lines.count) data directories have failed",
            reasons: lines.limited,
            remedy: "Check the disk, its cable and the kernel log. A disk that can be read again "
                + "returns by itself, or with a restart if it was mounted anew. Otherwise its replicas "
                + "and shards are repaired from the others, if there are any. To replace it, "
                + "see \"A disk has failed\" in the manual.")
    }

    private var directories: HealthIssue? {
        var lines: [String] = []
        for server in serversWithDisks {
            let shown = view.topology.currentProblems(of: server).filter {
                !$0.isOfVolumes && ![.duplicates, .failed, .outdated].contains($0.kind)
            }
            lines += shown.texts.sorted(by: <).map { "\(server.url), \($0): \($1)" }
        }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .attention,
            lines.count == 1
                ? "1 data directory needs attention"
                : "\(lines.count) data directories need attention",
            reasons: lines.limited,
            remedy: (isWritable
                ? "Until this is fixed, new files go to other disks."
                : "Puts resume by themselves once this is fixed, or disks are added.")
                + (view.topology.catalog.site.state.role == .standby
                    ? " This site is a standby: if you delete files to make room, do so on the primary."
                    : ""))
    }

    /// Describes the server's disk types that are nearly full, unless a directory has its own issue.
    func fullDiskReasons(of server: ServerNode) -> [String] {
        guard view.topology.currentProblems(of: server).isEmpty else { return [] }
        return server.storage.diskSpace.filter { $0.value.share >= HealthIssue.fullShare }
            .sorted { $0.key < $1.key }.map { type, space in
                "\(server.url) has \(Quantity.size(space.free)) of "
                    + "\(Quantity.size(space.total)) free (\(DiskTypeName.shown(type)))"
            }
    }

    private var fullDisks: HealthIssue? {
        let lines = view.topology.sortedServers.flatMap(fullDiskReasons)
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .attention,
            lines.count == 1 ? "A disk is nearly full" : "\(lines.count) disks are nearly full",
            reasons: lines.limited,
            remedy: "Add a directory on another disk to the server's `-dir`, or add a server: "
                + command("volume -dir=<directory>"))
    }

    /// Reports disconnected servers that hold no member replica.
    ///
    /// Other disconnected servers appear in the issues of the affected volumes.
    private var absentServers: HealthIssue? {
        let gone = health.absentServers.filter { $0.members == 0 }
        guard let first = gone.first, !health.isWarmingUp else { return nil }
        // Any of them may have the missing shards.
        guard health.count(.shardsLost, .shardsMissing) == 0,
            unconvertedVolumes.allSatisfy({ $0.issue == nil })
        else { return nil }
        return HealthIssue(
            .note,
            Advice.count(gone.count, "volume server", "is", "are")
                + " disconnected, with no replica that is needed",
            reasons: gone.map { server in
                server.url
                    + (server.secondsAway.map { ", last seen at least \(Quantity.time($0)) ago" }
                        ?? "")
            }.limited,
            remedy: "To take one off this list: "
                + command("cluster forget \(first.url.shellWord)"))
    }

    func drain(_ report: DrainReport) -> HealthIssue {
        let drain = report.drain
        let place = drain.path.isEmpty ? drain.url : "\(drain.path) of \(drain.url)"
        let all = report.progress.volumes
        let time = report.secondsLeft.map {
            ", about \(Quantity.time(Int64(clamping: $0))) remaining"
        }
        let progress =
            "\(all - drain.volumes.count) of \(Quantity.count(all, "volume")) moved, "
            + "\(Quantity.size(drain.bytes)) left\(time ?? "")"
        let stuck = drain.stuck.sorted { $0.key < $1.key }.map { "volume \($0): \($1)" }
        let reasons =
            (drain.volumes.isEmpty ? [] : [progress])
            + (report.remarks + drain.problems + stuck).limited
        let seconds = (view.conditions.now - report.progress.start).components.seconds
        let name = drain.path.isEmpty ? drain.url : "\(drain.url):\(drain.path)"
        let stop = command("drain -stop \(name.shellWord)")
        switch report.state {
        case .done:
            let next =
                drain.path.isEmpty
                ? "Stop the server and remove it"
                : "Remove the directory from `-dir` and restart its server"
            return HealthIssue(
                .note, "\(place) is empty: safe to remove", seconds: seconds,
                reasons: report.remarks + drain.remarks,
                remedy: "\(next). To cancel the drain: \(stop)")
        case .stuck, .away:
            return HealthIssue(
                .attention, "Drain of \(place) is blocked", seconds: seconds, reasons: reasons,
                remedy:
                    "The drain resumes automatically once the cause is fixed. To cancel it: \(stop)"
            )
        case .running, .stopped:
            return HealthIssue(
                .note, "Draining \(place)", seconds: seconds, reasons: reasons,
                remedy: "Wait for \"safe to remove\". To cancel the drain: \(stop)")
        }
    }
}

extension DiskSpace {
    /// The used fraction of the disk, from 0 to 1.
    var share: Double { total > 0 ? 1 - Double(min(free, total)) / Double(total) : 0 }
}
