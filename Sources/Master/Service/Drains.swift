import Allocation
package import Cluster
package import Model
package import ReplicaControl
import Locks

/// The start time and total work of a drain, against which its progress is measured.
///
/// The totals are the largest numbers of remaining volumes and bytes that this leader has seen.
package struct DrainProgress: Sendable {
    /// The start time in Unix seconds.
    package let since: UInt64
    package let start: Duration
    package internal(set) var volumes = 0
    package internal(set) var bytes: UInt64 = 0

    init(_ conditions: Conditions) {
        since = conditions.wallSeconds
        start = conditions.now
    }
}

/// The status of a drain, as reported to operators.
package struct DrainReport: Sendable {
    package internal(set) var drain: DrainHealth
    package internal(set) var progress: DrainProgress
    package internal(set) var state = DrainState.running
    /// The average transfer rate in bytes per second.
    package internal(set) var rate: UInt64 = 0
    /// Notes from the drain's move jobs, for example that a replica leaves its data center.
    package internal(set) var remarks: [String] = []

    /// The estimated remaining time at the average rate.
    package var secondsLeft: UInt64? {
        state == .running && rate > 0 && !drain.volumes.isEmpty ? drain.bytes / rate : nil
    }

    init(_ health: DrainHealth, _ progress: DrainProgress, _ view: LeaderView) {
        drain = health
        self.progress = progress
        let seconds = (view.conditions.now - progress.start) / .seconds(1)
        rate = UInt64(
            clamping: Int64(min(Double(progress.bytes - health.bytes) / max(seconds, 1), 1e18)))
        let moves = view.scheduler.jobs.filter { $0.kind == .drain && $0.source?.url == health.url }
        remarks = Set(moves.map(\.remark)).filter { !$0.isEmpty }.sorted()
        guard let server = health.server.flatMap({ view.topology.servers[$0.key] }) else {
            state = .away
            drain.problems =
                [
                    view.topology.server(at: health.url)?.isLeaving == false
                        ? "the server is running without that directory"
                        : "the server is not connected"
                ] + health.problems
            return
        }
        let undeleted = server.condition.problems.filter {
            $0.kind == .undeleted && health.covers($0)
        }
        remarks += undeleted.map {
            "the files of deleted replicas stay in \($0.directory), because they cannot be removed "
                + "(volumes \($0.volumes.listed(8)))"
        }
        drain.problems += view.topology.unlistedContent(of: health, on: server)
        if drain.isSafeToRemove {
            state = .done
        } else if !drain.isBusy, drain.stuck.count == drain.volumes.count {
            state = .stuck
        }
    }

    /// Adds the unfinished drain of a disconnected directory that was at the same path.
    fileprivate mutating func include(_ away: DrainHealth) {
        let volumes = away.volumes.map(\.id)
        drain.problems.append(
            "the disk that was at \(away.path) is not connected"
                + (volumes.isEmpty ? "" : ", and has volumes \(volumes.listed(8))"))
        drain.problems += away.problems.filter { !drain.problems.contains($0) }
        if state == .done { state = .away }
    }
}

extension DrainHealth {
    /// The path of the drained directory; empty if the whole server is drained.
    package var path: String { directory?.path ?? "" }

    fileprivate func covers(_ problem: DirectoryProblem) -> Bool {
        directory == nil || problem.directory == path
    }

    /// Returns whether this is the drain of `directory` on the server whose address or id is
    /// `node`.
    ///
    /// An empty `directory` means the whole server.
    package func isNamed(_ node: String, _ directory: String) -> Bool {
        (url == node || serverID == node)
            && path.withoutTrailingSlash == directory.withoutTrailingSlash
    }
}

extension DirectoryRow {
    /// Returns whether both directories are or were at one path of one server.
    ///
    /// The empty mount point of an unmounted disk is a directory of its own, but an operator knows
    /// both by the same name.
    fileprivate func sharesPath(with other: DirectoryRow?) -> Bool {
        guard let other, url == other.url || serverID == other.serverID else { return false }
        return path.withoutTrailingSlash == other.path.withoutTrailingSlash
    }
}

extension String {
    fileprivate var withoutTrailingSlash: Substring {
        count > 1 && hasSuffix("/") ? dropLast() : self[...]
    }
}

extension Topology {
    /// Describes data that a drain does not move, such as unopened volumes.
    fileprivate func unlistedContent(of drain: DrainHealth, on server: ServerNode) -> [String] {
        var problems: [String] = []
        // A replica that only awaits the removal of its files is no longer needed.
        let undeleted = server.condition.problems.filter { $0.kind == .undeleted }.flatMap(
            \.volumes)
        let counted = Set(drain.volumes.map(\.id) + undeleted)
        let others = (drain.server?.directories ?? []).map(\.id).filter {
            drain.directory != nil && $0 != drain.directory?.id
        }
        for (id, absence) in server.absences.sorted(by: { $0.key < $1.key })
        where [.opening, .unmounted, .failed].contains(absence) && !counted.contains(id) {
            let row = catalog[id]
            if row?.stage == .deleted || others.contains(where: { row?[$0] != nil }) { continue }
            problems.append("volume \(id) is here but not open: \(absence)")
        }
        // The catalog does not list shards, so only the server's whole list shows that none is here.
        if server.isLoading { problems.append("the server is still reporting its volumes") }
        let disk = drain.directory.flatMap { server.disks.firstIndex(of: $0.name) }
        let unconverted = server.unconvertedShards.list.filter {
            disk == nil || disk == Int($0.diskID)
        }
        if case let ids = Set(unconverted.map(\.id)).sorted(), let first = ids.first {
            problems.append(
                "shards of \(Quantity.count(ids.count, "erasure-coded volume")) in SeaweedFS's format "
                    + "(\(ids.listed(8))): "
                    + (drain.server?.isWeed == true
                        ? "convert each, as with weed volume encode \(first)"
                        : "move them with the SeaweedFS shell"))
        }
        // A problem blocks the drain only if the directory may hold volumes that the server cannot
        // report. A full or read-only disk can still be emptied.
        return problems
            + server.condition.problems.filter { $0.hidesContent && drain.covers($0) }
            .map { "\($0.place): \($0.text)" }
    }

    /// Returns the drain keys of a connected directory, and of those that were at its path.
    fileprivate func drainKeys(at directory: DirectoryRow) -> [DirectoryID] {
        let away = catalog.directories.values.filter {
            directory.sharesPath(with: $0) && server(holding: $0.id) == nil
        }
        return ([directory] + away).map { DrainKey.directory($0.name) }
    }

    /// Returns the problems that a server reports, except those of which the catalog knows more.
    ///
    /// The server's message about a replaced disk lists missing volumes, which may have been repaired since.
    package func currentProblems(of node: ServerNode) -> [DirectoryProblem] {
        node.condition.problems.filter { problem in
            problem.kind != .missing
                || !catalog.directories.values.contains {
                    $0.url == node.url && $0.path == problem.directory
                        && server(holding: $0.id) == nil
                }
        }
    }
}

extension MasterCore {
    /// Returns all drains, except those whose server or directory was emptied and then removed.
    package func drainReports(_ view: LeaderView) -> [DrainReport] {
        let drains = DrainHealth.all(view.topology, view.scheduler, view.conditions)
            .filter { $0.server != nil || !$0.isSafeToRemove }
        let sizes = drains.map { ($0.keys[0], $0.volumes.count, $0.bytes) }
        let progress = shared.withLock { shared in
            sizes.map { key, volumes, bytes in
                var progress = shared.leader?.drainProgress[key] ?? DrainProgress(view.conditions)
                progress.volumes = max(progress.volumes, volumes)
                progress.bytes = max(progress.bytes, bytes)
                shared.leader?.drainProgress[key] = progress
                return progress
            }
        }
        var reports: [DrainReport?] = zip(drains, progress).map { DrainReport($0, $1, view) }
        for (index, drain) in drains.enumerated() where holdsMasterState(drain) {
            reports[index]?.drain.remarks.append(
                "it still has the master's state: stop the server, and move "
                    + "\(drain.path.withoutTrailingSlash)/raft to a directory that stays")
        }
        // A path has one report, so that an empty mount point cannot answer for its disk.
        for (index, away) in drains.enumerated() where away.server == nil {
            let connected = drains.firstIndex {
                $0.server != nil && away.directory?.sharesPath(with: $0.directory) == true
            }
            guard let connected else { continue }
            reports[connected]?.include(away)
            reports[index] = nil
        }
        return reports.compactMap(\.self)
    }

    /// Returns whether a drained directory is also a master's, which no drain moves.
    private func holdsMasterState(_ drain: DrainHealth) -> Bool {
        let masters =
            [(advertised, configuration.directory)]
            + followers.reports.map { ($0.address, $0.directory) }
        return drain.directory != nil
            && masters.contains { address, directory in
                PeerAddress(drain.url)?.host == PeerAddress(address)?.host
                    && drain.path.withoutTrailingSlash == directory.withoutTrailingSlash
            }
    }

    /// Begins to drain the directory `path` of a server, or the whole server if `path` is empty.
    package func startDrain(_ node: String, _ path: String) async throws(Refusal) -> DrainReport {
        let view = try requireLeader()
        // Check for an existing drain first, because its server may be disconnected.
        if let known = drainReports(view).first(where: { $0.drain.isNamed(node, path) }) {
            guard known.drain.server != nil, let directory = known.drain.directory else {
                return known
            }
            // Another disk may have been at the path since the drain began.
            try await setDrains(view.topology.drainKeys(at: directory), isDrained: true)
            return try drainReport(of: known.drain.url, path)
        }
        let server = try view.server(named: node)
        var keys = DrainKey.server(id: server.id, directories: server.directories.map(\.name))
        var directories = server.directories
        if !path.isEmpty {
            directories.removeAll { $0.path.withoutTrailingSlash != path.withoutTrailingSlash }
            guard let directory = directories.first else {
                throw Refusal(
                    400,
                    "\(server.url) has no directory \"\(path)\"; it has "
                        + server.directories.map(\.path).joined(separator: ", "))
            }
            keys = view.topology.drainKeys(at: directory)
        }
        // Record the totals before the drain starts, because small volumes move immediately.
        var progress = DrainProgress(view.conditions)
        let drained = Set(directories.map(\.id))
        for id in view.topology.servers[server.key]?.involvedVolumes ?? [] {
            guard let set = ReplicaSet(id, in: view.topology) else { continue }
            let sizes =
                set.members.filter { drained.contains($0.directory) }.map(\.localSize)
                + set.shards.filter { drained.contains($0.directory) }.map(\.status.size)
            if !sizes.isEmpty { progress.volumes += 1 }
            progress.bytes = sizes.reduce(progress.bytes, &+)
        }
        shared.withLock { [progress, keys] in $0.leader?.drainProgress[keys[0]] = progress }
        try await setDrains(keys, isDrained: true)
        return try drainReport(of: server.url, path)
    }

    private func drainReport(of url: String, _ path: String) throws(Refusal) -> DrainReport {
        let reports = drainReports(try requireLeader())
        guard let report = reports.first(where: { $0.drain.isNamed(url, path) }) else {
            throw Refusal(503, "\(url) has disconnected: try again")
        }
        return report
    }

    /// Cancels the drain of a server or directory, even if the server is disconnected.
    package func stopDrain(_ node: String, _ path: String) async throws(Refusal) -> DrainReport {
        let view = try requireLeader()
        let url = view.topology.server(named: node)?.url ?? node
        let places = DrainHealth.places(view.topology)
        guard let place = places.first(where: { $0.isNamed(url, path) }) else {
            _ = try view.server(named: node)
            throw Refusal(406, "\(node) \(path) is not being drained")
        }
        var report =
            drainReports(view).first { $0.drain.keys == place.keys }
            ?? DrainReport(place, DrainProgress(view.conditions), view)
        let others = places.filter { $0.directory?.sharesPath(with: place.directory) == true }
        let keys = place.keys + others.flatMap(\.keys)
        try await setDrains(keys, isDrained: false)
        shared.withLock { for key in keys { $0.leader?.drainProgress[key] = nil } }
        report.state = .stopped
        return report
    }

    private func setDrains(_ keys: [DirectoryID], isDrained: Bool) async throws(Refusal) {
        do throws(PeerError) {
            try await setDrained(keys, isDrained)
            // A server takes no new data until it has confirmed the drain of a directory.
            masters.raftStatusChanged.notifyAll()
        } catch {
            throw Refusal(503, "\(error)")
        }
    }
}
