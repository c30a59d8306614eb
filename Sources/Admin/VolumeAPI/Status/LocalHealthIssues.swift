import Access
import Model
import Needles
import Pages
import Platform
import ReplicaControl
import Replication
import Synchronization
import Volume
import WireMessages

/// The health issues that a volume server finds in itself.
struct LocalHealthIssues {
    let service: VolumeService

    /// Returns the health issues to show on the status page.
    func all(_ directories: [DirectoryTableRow], _ volumes: [VolumeInfo]) -> [HealthIssue] {
        let reload =
            service.configuration.access.hasFailedReload
            ? [HealthIssue.failedReload(on: [service.url])] : []
        return missingVolumeIssues + diskIssues(directories) + volumeIssues(volumes, directories)
            + reload
            + [
                damagedFiles, lostData, pendingHintsIssue, waitingReplicas, heartbeatFailure,
                clockIssue, opening, maintenance,
            ]
            .compactMap(\.self)
    }

    /// One health issue for each data directory that no longer contains the volumes it once had.
    private var missingVolumeIssues: [HealthIssue] {
        service.store.missingVolumeProblems.sorted { $0.key < $1.key }.map { path, problem in
            HealthIssue(
                .atRisk, "Volumes of \(path) are missing", reasons: [problem],
                remedy: "New files are stored in this directory meanwhile.")
        }
    }

    private func diskIssues(_ directories: [DirectoryTableRow]) -> [HealthIssue] {
        directories.compactMap { row in
            let path = row.status.path
            if let problem = service.directories.all.first(where: { $0.path == path })?.stall {
                return HealthIssue(
                    .unreadable, "The disk of \(path) does not respond", reasons: [problem],
                    remedy:
                        "Check the disk and the kernel log. The directory recovers without a restart."
                )
            }
            if let problem = row.status.problem, row.status.all == 0 {
                return HealthIssue(
                    .unreadable, "\(path) is unavailable", reasons: [problem],
                    remedy: "Fix or mount the disk, then restart this server.")
            }
            let more =
                "To add capacity, add a directory on another disk to `-dir`, or add a server."
            if let problem = row.status.problem, PosixDisk().isReadOnly(at: path) {
                return HealthIssue(
                    .unwritable, "\(path) is on a read-only file system", reasons: [problem],
                    remedy: "Check the disk, remount it writable and restart this server.")
            }
            if let problem = row.status.problem, row.status.failsWrites {
                return HealthIssue(
                    .unwritable, "Writes to \(path) fail", reasons: [problem],
                    remedy:
                        "Check the disk, its inodes and quotas, and the directory's permissions.")
            }
            if let problem = row.status.problem {
                return HealthIssue(
                    .unwritable, "The disk of \(path) is full: its volumes reject uploads",
                    reasons: [problem], remedy: more)
            }
            guard row.share >= HealthIssue.fullShare else { return nil }
            return HealthIssue(
                .attention, "The disk of \(path) is nearly full",
                reasons: [
                    "\(Quantity.size(row.status.free)) of \(Quantity.size(row.status.all)) free; "
                        + "\(Quantity.size(row.garbage)) is garbage"
                ],
                remedy: "Delete unneeded files and run a vacuum, which makes all deletes final. "
                    + more)
        }
    }

    private func volumeIssues(
        _ volumes: [VolumeInfo], _ directories: [DirectoryTableRow]
    ) -> [HealthIssue] {
        var healthIssues: [HealthIssue] = []
        let failed = service.store.failedVolumes.sorted { $0.key < $1.key }
        if !failed.isEmpty {
            healthIssues.append(
                HealthIssue(
                    .unreadable,
                    failed.count == 1
                        ? "1 volume is unavailable" : "\(failed.count) volumes are unavailable",
                    reasons: failed.map { "volume \($0): \($1)" }.limited,
                    remedy: "Reads use replicas on other servers, if there are any."))
        }
        let outdated = service.store.outdatedDirectories.sorted(by: <).map { "\($0): \($1)" }
        if !outdated.isEmpty { healthIssues.append(.outdatedDirectories(outdated)) }
        let unserved = service.store.unservedVolumes
        if !unserved.isEmpty {
            healthIssues.append(
                HealthIssue(
                    .unreadable,
                    unserved.count == 1
                        ? "1 volume is not served" : "\(unserved.count) volumes are not served",
                    reasons: unserved.map { "volume \($0.id): \($0.reason)" }.limited,
                    remedy: "No data is lost."))
        }
        let full = Set(directories.compactMap(\.status.problem))
        let readOnly = volumes.filter { $0.readOnlyReason.map(full.contains) == false }
        let odd = readOnly.map { "volume \($0.id): \($0.readOnlyReason ?? "")" }
        let kinds = readOnly.map { CollectionKind($0.collection) }
        if !odd.isEmpty {
            healthIssues.append(
                HealthIssue(
                    .attention,
                    odd.count == 1 ? "1 volume is read-only" : "\(odd.count) volumes are read-only",
                    reasons: odd.limited,
                    remedy: "Reads are served. New files go to other volumes."
                        + HealthIssue.effectOnBuckets(ofReadOnly: kinds)
                ))
        }
        return healthIssues
    }

    /// The `-master` flag for suggested commands; empty if no master is known.
    private var masterFlag: String {
        service.masterAddresses.first.map { PeerAddress($0)?.description ?? $0 }
            .map { " -master=\($0.shellWord)" } ?? ""
    }

    private var damagedFiles: HealthIssue? {
        let damaged = service.knownDamage.files(in: service.store.volumes).sorted {
            $0.key.volume < $1.key.volume
        }
        guard !damaged.isEmpty else { return nil }
        // Suggest deleting a replica only for replicated volumes.
        let ids = Set(damaged.map(\.key.volume)).sorted()
        let copied = ids.filter { (service.store.volume($0)?.info.replication.copies ?? 1) > 1 }
        let node = service.url.shellWord
        var remedy =
            "Check the disk. To find other damaged files, run `weed volume verify -node=\(node)"
            + "\(masterFlag) \(ids.arguments)`. "
        if !copied.isEmpty, case .catalog = service.replicas.masters {
            remedy +=
                "Files that are intact on another replica are repaired from it automatically. "
                + "Restore the others from a backup, or upload them again."
        } else if let first = copied.first {
            remedy +=
                "Clients read these files from other replicas. Delete a damaged replica once the others "
                + "are found to have every file; a weed master replaces it unless the upgrade is held: "
                + "`weed volume delete -node=\(node)\(masterFlag) \(first)`"
        } else {
            remedy += "These files have no other replica: upload them again, or restore a backup."
        }
        let count = Quantity.count(damaged.count, "file is", "files are")
        let bound = service.store.volumes.contains(where: \.hasUnlistedDamage) ? "At least " : ""
        return HealthIssue(
            copied.isEmpty ? .unreadable : .atRisk, "\(bound)\(count) damaged on this server",
            reasons: damaged.map { "file \($0): \($1)" }.limited, remedy: remedy)
    }

    private var lostData: HealthIssue? {
        let gaps = service.knownDamage.gaps(in: service.store.volumes)
        guard !gaps.isEmpty else { return nil }
        let ids = Set(gaps.map(\.volume.id)).sorted()
        return HealthIssue(
            .atRisk, "Parts of \(Quantity.count(gaps.count, "volume")) are unreadable",
            reasons: gaps.map(\.text).limited,
            remedy: "After a power cut these may be writes that were never acknowledged; otherwise "
                + "check the disk. See first whether another replica has them: "
                + "`weed cluster status\(masterFlag)`. If none has, accept that deleted and old files "
                + "of \(Quantity.count(ids.count, "volume")) may return: `weed volume mark -writable "
                + "-node=\(service.url.shellWord)\(masterFlag) \(ids.arguments)`"
        )
    }

    private var pendingHintsIssue: HealthIssue? {
        let count = service.compatibility.hintLog.hintCount
        guard count > 0 else { return nil }
        return HealthIssue(
            .atRisk, "\(Quantity.count(count, "file")) may differ between replicas",
            remedy:
                "They are repaired automatically when the other replicas are reachable.")
    }

    /// The state of each local replica in the replication protocol.
    var phases: [VolumeID: ReplicaPhase] {
        Dictionary(service.store.volumes.map { ($0.id, service.replicas.phase(of: $0)) }) {
            first, _ in first
        }
    }

    private var waitingReplicas: HealthIssue? {
        let waiting = phases.filter { !$0.value.isServing }.sorted { $0.key < $1.key }
        guard !waiting.isEmpty else { return nil }
        return HealthIssue(
            .unwritable,
            "\(Quantity.count(waiting.count, "replica")) on this server cannot take changes",
            reasons: waiting.map { "volume \($0) is \($1)" }.limited,
            remedy: "This is brief after a restart and during a move. If it lasts, the masters "
                + "say why: `weed cluster status\(masterFlag)`")
    }

    private var heartbeatFailure: HealthIssue? {
        guard let heartbeatFailure = service.heartbeatFailure else { return nil }
        return HealthIssue(
            .unwritable, "Heartbeats are failing: no new files are assigned to this server",
            seconds: max(0, (ContinuousClock.now - heartbeatFailure.since).components.seconds),
            reasons: [heartbeatFailure.why],
            remedy: "Existing files can be read. Start a master, or restart this server with "
                + "`-master=<host:port>`")
    }

    private var clockIssue: HealthIssue? {
        let clock = service.clockWatch.status
        let name = "volume server \(service.url)"
        if clock.lead != 0 {
            let side = clock.lead > 0 ? "ahead of" : "behind"
            return .unequalClocks([
                "\(name) is \(Quantity.time(abs(clock.lead))) \(side) the leader"
            ])
        }
        guard clock.jump > 0 else { return .uncountedTime([(service.url, clock.uncounted)]) }
        return .clockJump(
            [(name, clock.jump)], isSuspect: false, confirmAt: service.url,
            volumes: service.store.volumes.map(\.info))
    }

    private var opening: HealthIssue? {
        let count = service.store.openingVolumes.count
        guard count > 0 else { return nil }
        return HealthIssue(
            .note, "Loading \(Quantity.count(count, "volume"))",
            remedy: "Wait for the indexes to load. Reads use other replicas meanwhile.")
    }

    private var maintenance: HealthIssue? {
        guard service.serverState.value.maintenance else { return nil }
        return HealthIssue(
            .note, "This server is in maintenance mode: it accepts no new volumes",
            remedy:
                "To end it, run `volumeServer.state -nodes \(service.url) -maintenanceOff` in the SeaweedFS shell."
        )
    }
}
