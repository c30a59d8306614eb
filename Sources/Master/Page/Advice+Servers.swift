import Allocation
import Cluster
import Model
import Pages
import ReplicaControl
import Wire

/// What is said of servers, their directories and their drains.
extension Advice {
    var servers: [Trouble] {
        [silentServers, damage, directories, fullDisks, absentServers].compactMap(\.self)
    }

    private var silentServers: Trouble? {
        let urls = health.silentServers.map(\.url).sorted()
        guard !urls.isEmpty else { return nil }
        return Trouble(
            .attention, Advice.count(urls.count, "volume server", "is", "are") + " not responding",
            reasons: urls.map { "\($0) has sent no heartbeat for 15 s" }.limited,
            remedy: "Check the process, its machine and the network. New files go to other servers."
        )
    }

    /// The servers' own words, and the replicas' status where a server has none yet.
    private var damage: Trouble? {
        var lines = view.topology.sortedServers.flatMap { server in
            server.problems.filter { ProblemPlace.isVolumes($0.key) }.sorted { $0.key < $1.key }
                .map { "\(server.url), \($0): \($1)" }
        }
        let told = Set(lines.map { String($0.prefix { $0 != "," }) })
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
        return Trouble(
            .atRisk, "Some replicas are damaged", reasons: lines.limited,
            remedy:
                "Affected files are read from other replicas, if any, and repaired from them. See "
                + "the volume server's status page for the remedy. To check all volumes: "
                + command("volume verify -all") + (unopenable ?? ""))
    }

    /// What to do about a replica that cannot be opened, and so is neither repaired nor replaced in place.
    private var unopenable: String? {
        for server in view.topology.sortedServers {
            let failed = server.absences.filter { $0.value == .failed }.keys.sorted()
            let spare = failed.first { id in
                ReplicaSet(id, in: view.topology).map { set in
                    set.hasSource && set.replicas.contains { $0.server?.key == server.key }
                } ?? false
            }
            guard let spare else { continue }
            return ". If a replica stays unavailable, delete it, so that it can be copied again: "
                + command("volume delete -node=\(server.url.shellWord) \(spare)")
        }
        return nil
    }

    private var directories: Trouble? {
        var lines: [String] = []
        for server in view.topology.sortedServers {
            for (path, problem) in server.problems.sorted(by: { $0.key < $1.key })
            where !ProblemPlace.isVolumes(path) {
                var parts = problem.split(separator: "; ")
                // The catalog knows better which volumes of a replaced disk are still missed.
                if problem.hasSuffix(DirectoryRecord.missingListName),
                    view.topology.remembersLostDirectory(path, at: server.url)
                {
                    parts.removeLast(min(2, parts.count))
                }
                if !parts.isEmpty {
                    lines.append("\(server.url), \(path): \(parts.joined(separator: "; "))")
                }
            }
        }
        guard !lines.isEmpty else { return nil }
        return Trouble(
            .attention,
            lines.count == 1
                ? "1 data directory needs attention"
                : "\(lines.count) data directories need attention",
            reasons: lines.limited,
            remedy: "Until this is fixed, new files go to other servers, if any.")
    }

    private var fullDisks: Trouble? {
        let lines = view.topology.sortedServers.filter(\.problems.isEmpty).flatMap { server in
            server.diskSpace.filter { $0.value.share >= Trouble.fullShare }
                .sorted { $0.key < $1.key }.map { type, space in
                    "\(server.url) has \(Quantity.size(space.free)) of "
                        + "\(Quantity.size(space.total)) free (\(LayoutKey.shown(type)))"
                }
        }
        guard !lines.isEmpty else { return nil }
        return Trouble(
            .attention,
            lines.count == 1 ? "A disk is nearly full" : "\(lines.count) disks are nearly full",
            reasons: lines.limited,
            remedy: "Add a directory on another disk to the server's `-dir`, or add a server: "
                + command("volume -dir=<directory>"))
    }

    /// Those that no volume misses; the others are named with their volumes.
    private var absentServers: Trouble? {
        let gone = health.absentServers.filter { $0.members == 0 && !$0.isRunning }
        guard let first = gone.first, !health.isWarmingUp else { return nil }
        return Trouble(
            .note,
            Advice.count(gone.count, "volume server", "is", "are")
                + " disconnected, with no replica that is needed",
            reasons: gone.map { server in
                server.url
                    + (server.secondsAway.map { ", last seen \(Quantity.time($0)) ago" } ?? "")
            }.limited,
            remedy: "To take one off this list: "
                + command("volume forget -node=\(first.url.shellWord)"))
    }

    func drain(_ report: DrainReport) -> Trouble {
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
        let reasons = [progress] + (report.remarks + drain.problems + stuck).limited
        let seconds = (view.conditions.now - report.progress.start).components.seconds
        let name = drain.path.isEmpty ? drain.url : "\(drain.url):\(drain.path)"
        let stop = command("drain -stop \(name.shellWord)")
        switch report.state {
        case .done:
            let next =
                drain.path.isEmpty
                ? "Stop the server and remove it"
                : "Remove the directory from `-dir` and restart its server"
            return Trouble(
                .note, "\(place) is empty: safe to remove", seconds: seconds,
                reasons: report.remarks,
                remedy: "\(next). To cancel the drain: \(stop)")
        case .stuck, .away:
            return Trouble(
                .attention, "Drain of \(place) is blocked", seconds: seconds, reasons: reasons,
                remedy:
                    "The drain resumes automatically once the cause is fixed. To cancel it: \(stop)"
            )
        case .running, .stopped:
            return Trouble(
                .note, "Draining \(place)", seconds: seconds, reasons: reasons,
                remedy: "Wait for \"safe to remove\". To cancel the drain: \(stop)")
        }
    }
}

extension DiskSpace {
    /// How much of it is used, 0 to 1.
    var share: Double { total > 0 ? 1 - Double(min(free, total)) / Double(total) : 0 }
}
