import Allocation
import Cluster
import Model
import ReplicaControl
import Synchronization

/// What a drained place had when this leader first saw it, or got since.
struct DrainProgress: Sendable {
    /// Unix seconds, and the same moment on the leader's clock.
    let since: UInt64
    let start: Duration
    var volumes = 0
    var bytes: UInt64 = 0

    init(_ conditions: Conditions) { (since, start) = (conditions.wallSeconds, conditions.now) }
}

/// How far a drain is, as an operator is told.
struct DrainReport: Sendable {
    var drain: DrainHealth
    var progress: DrainProgress
    var state = DrainState.running
    /// Bytes a second.
    var rate: UInt64 = 0
    /// What its moves have to say, such as that they leave their data center.
    var remarks: [String] = []

    /// How long it goes on at that rate.
    var secondsLeft: UInt64? {
        state == .running && rate > 0 && !drain.volumes.isEmpty ? drain.bytes / rate : nil
    }

    init(_ health: DrainHealth, _ progress: DrainProgress, _ view: LeaderView) {
        (drain, self.progress) = (health, progress)
        let seconds = (view.conditions.now - progress.start) / .seconds(1)
        rate = UInt64(
            clamping: Int64(min(Double(progress.bytes - health.bytes) / max(seconds, 1), 1e18)))
        let moves = view.scheduler.jobs.filter { $0.kind == .drain && $0.source?.url == health.url }
        remarks = Set(moves.map(\.remark)).filter { !$0.isEmpty }.sorted()
        guard let server = health.server.flatMap({ view.topology.servers[$0.key] }) else {
            state = .away
            drain.problems = [
                view.topology.server(at: health.url)?.isLeaving == false
                    ? "the server is running without that directory" : "the server is not connected"
            ]
            return
        }
        drain.problems += view.topology.unlistedContent(of: health, on: server)
        if drain.isSafeToRemove {
            state = .done
        } else if !drain.isBusy, drain.stuck.count == drain.volumes.count {
            state = .stuck
        }
    }
}

extension DrainHealth {
    /// That of its directory; empty for a whole server.
    var path: String { directory?.path ?? "" }

    /// Whether it is the one that an operator means.
    func isNamed(_ node: String, _ directory: String) -> Bool {
        (url == node || serverID == node) && path.withoutLastSlash == directory.withoutLastSlash
    }
}

extension String {
    fileprivate var withoutLastSlash: Substring {
        count > 1 && hasSuffix("/") ? dropLast() : self[...]
    }
}

extension Topology {
    /// What a drained place has besides open replicas and members.
    fileprivate func unlistedContent(of drain: DrainHealth, on server: ServerNode) -> [String] {
        var problems: [String] = []
        let counted = Set(drain.volumes.map(\.id))
        let others = (drain.server?.directories ?? []).map(\.id).filter {
            $0 != drain.directory?.id ?? $0
        }
        for (id, absence) in server.absences.sorted(by: { $0.key < $1.key })
        where [.opening, .unmounted, .failed].contains(absence) && !counted.contains(id) {
            let row = catalog[id]
            if row?.stage == .deleted || others.contains(where: { row?[$0] != nil }) { continue }
            problems.append("volume \(id) is here but not open: \(absence)")
        }
        if drain.directory == nil, !server.shards.volumes.isEmpty {
            problems.append(
                "shards of \(server.shards.volumes.count) erasure-coded volumes: move them with "
                    + "the SeaweedFS shell")
        }
        let names = drain.directory.map {
            [$0.path, ProblemPlace.volumes(in: $0.path), ProblemPlace.duplicates(in: $0.path)]
        }
        for (path, problem) in server.problems.sorted(by: { $0.key < $1.key })
        where names?.contains(path) ?? true {
            // Only what hides content counts: a full or read-only disk can still be emptied.
            if DirectoryProblem.hidesContent(problem, at: path) {
                problems.append("\(path): \(problem)")
            }
        }
        return problems
    }

    /// Whether the catalog knows what a directory held that a running server no longer has.
    func remembersLostDirectory(_ path: String, at url: String) -> Bool {
        catalog.directories.values.contains {
            $0.url == url && $0.path == path && server(holding: $0.id) == nil
        }
    }
}

extension MasterCore {
    /// Every drain, but for places that were emptied and then taken away.
    func drainReports(_ view: LeaderView) -> [DrainReport] {
        let drains = DrainHealth.all(view.topology, view.scheduler, view.conditions)
            .filter { $0.server != nil || !$0.volumes.isEmpty }
        let sizes = drains.map { ($0.marks[0], $0.volumes.count, $0.bytes) }
        let progress = shared.withLock { shared in
            sizes.map { mark, volumes, bytes in
                var progress = shared.leader?.drainProgress[mark] ?? DrainProgress(view.conditions)
                progress.volumes = max(progress.volumes, volumes)
                progress.bytes = max(progress.bytes, bytes)
                shared.leader?.drainProgress[mark] = progress
                return progress
            }
        }
        return zip(drains, progress).map { DrainReport($0, $1, view) }
    }

    /// Begins to drain a server, or one of its directories.
    func startDrain(_ node: String, _ path: String) async throws(Refusal) -> DrainReport {
        let view = try requireLeader()
        // One that is away can only go on.
        if let known = drainReports(view).first(where: { $0.drain.isNamed(node, path) }) {
            return known
        }
        let server = try view.server(named: node)
        var marks = DrainMark.server(id: server.id, directories: server.directories.map(\.name))
        var directories = server.directories
        if !path.isEmpty {
            directories.removeAll { $0.path.withoutLastSlash != path.withoutLastSlash }
            guard let directory = directories.first else {
                throw Refusal(
                    400,
                    "\(server.url) has no directory \"\(path)\"; it has "
                        + server.directories.map(\.path).joined(separator: ", "))
            }
            marks = [DrainMark.directory(directory.name)]
        }
        // Counted first, since small volumes leave at once.
        var progress = DrainProgress(view.conditions)
        for id in view.topology.volumes(on: server.key) {
            guard let set = ReplicaSet(id, in: view.topology),
                let member = set.members.first(where: { member in
                    directories.contains { $0.id == member.directory }
                })
            else { continue }
            (progress.volumes, progress.bytes) = (
                progress.volumes + 1, progress.bytes &+ member.info.size
            )
        }
        shared.withLock { [progress, marks] in $0.leader?.drainProgress[marks[0]] = progress }
        try await mark(marks, isDrained: true)
        let reports = drainReports(try requireLeader())
        guard let report = reports.first(where: { $0.drain.isNamed(server.url, path) }) else {
            throw Refusal(503, "\(server.url) has disconnected: try again")
        }
        return report
    }

    /// Lets a drained place take volumes again, also one that is away.
    func stopDrain(_ node: String, _ path: String) async throws(Refusal) -> DrainReport {
        let view = try requireLeader()
        let url = view.topology.server(named: node)?.url ?? node
        guard let place = DrainHealth.places(view.topology).first(where: { $0.isNamed(url, path) })
        else {
            _ = try view.server(named: node)
            throw Refusal(406, "\(node) \(path) is not being drained")
        }
        var report =
            drainReports(view).first { $0.drain.marks == place.marks }
            ?? DrainReport(place, DrainProgress(view.conditions), view)
        try await mark(place.marks, isDrained: false)
        shared.withLock { $0.leader?.drainProgress[place.marks[0]] = nil }
        report.state = .stopped
        return report
    }

    private func mark(_ marks: [DirectoryID], isDrained: Bool) async throws(Refusal) {
        do throws(PeerError) {
            try await setDrained(marks, isDrained)
        } catch {
            throw Refusal(503, "\(error)")
        }
    }
}
