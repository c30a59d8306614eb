import Allocation
import Log
import Model
import Platform
import Synchronization
import Wire

/// A server or directory that volumes leave for good, as the leader that knows it has seen it.
struct Drain: Sendable {
    /// Where it was seen last: a server's id and the numbers of its directories change with `-dir`.
    var place: DrainPlace
    /// What it had then.
    var rest = DrainRest()
    /// `host:port` of the server, and the path of the directory.
    var node: String
    var directory: String
    /// When this leader first saw it, unix seconds.
    let since = WallClock.seconds
    /// What there was then, or came since.
    var volumes = 0
    var bytes: UInt64 = 0
    /// What was moved away, and in how much time.
    var movedBytes: UInt64 = 0
    var firstMove: ContinuousClock.Instant?
    /// Why volumes cannot be moved now.
    var stuck: [VolumeID: String] = [:]
    /// The volume that was looked at last.
    var cursor: VolumeID = 0
    /// When it is looked again, after none could be moved.
    var nextLook: ContinuousClock.Instant?

    /// Time between two such looks.
    static let pause = Duration.seconds(2)
    /// Why nothing goes on at all.
    var error = ""
}

/// How far a drain is, as an operator is told.
struct DrainReport: Sendable {
    enum State: String, Sendable {
        case running
        case stuck
        case done
        case away
        case stopped
    }

    var drain: Drain
    var state: State
    var rest: DrainRest
    /// Bytes a second.
    var rate: UInt64 = 0
    /// How long it goes on at that rate.
    var secondsLeft: UInt64?
}

extension MasterShared {
    /// The next volume to move off a drained place; those that cannot be moved are noted.
    mutating func nextDrained(_ now: ContinuousClock.Instant) -> MoveJob? {
        for server in topology.servers.values
        where !server.drained.isEmpty && !server.isLeaving
            && moves.load(server.key) < MasterCore.movesPerServer
        {
            for place in server.drained {
                if let next = moves.drains[place.mark]?.nextLook, next > now { continue }
                let rest = topology.rest(of: place)
                note(place, server, rest)
                moves.drains[place.mark]?.error = ""
                if let job = nextVolume(of: place, server, rest, now) { return job }
                moves.drains[place.mark]?.nextLook = now + Drain.pause
            }
        }
        return nil
    }

    /// Keeps what a drain is called, and how much there was.
    private mutating func note(_ place: DrainPlace, _ server: ServerNode, _ rest: DrainRest) {
        var drain =
            moves.drains[place.mark] ?? Drain(place: place, node: server.url, directory: "")
        (drain.place, drain.rest) = (place, rest)
        drain.node = server.url
        drain.directory = place.directory.map(server.path) ?? ""
        drain.volumes = max(drain.volumes, rest.volumes.count)
        drain.bytes = max(drain.bytes, rest.bytes + drain.movedBytes)
        let left = Set(rest.volumes.map(\.id))
        drain.stuck = drain.stuck.filter { left.contains($0.key) }
        moves.drains[place.mark] = drain
    }

    /// Looks at some volumes, next time at the following ones.
    private mutating func nextVolume(
        of place: DrainPlace, _ server: ServerNode, _ rest: DrainRest,
        _ now: ContinuousClock.Instant
    ) -> MoveJob? {
        let cursor = moves.drains[place.mark]?.cursor ?? 0
        let waiting = rest.volumes.filter { moves.running[$0.id] == nil }
        let ordered = waiting.filter { $0.id > cursor } + waiting.filter { $0.id <= cursor }
        for (id, _) in ordered.prefix(MasterCore.movesLookedAt) {
            moves.drains[place.mark]?.cursor = id
            if let (failure, text) = moves.failures[id], failure.retryAt > now {
                moves.drains[place.mark]?.stuck[id] = text
                continue
            }
            switch plan(id, from: server.key, now) {
            case .success(let target):
                moves.drains[place.mark]?.stuck[id] = nil
                return begin(
                    VolumeMove(id: moves.newID(), volume: id, reason: .drain), server.key, target)
            case .failure(let why):
                moves.drains[place.mark]?.stuck[id] = why.isBusy ? nil : why.text
            }
        }
        return nil
    }

    /// Counts what a move has brought away from a drained place.
    mutating func noteProgress(_ move: VolumeMove, isDone: Bool) {
        guard isDone, let source = move.source, let server = topology.servers[source] else {
            return
        }
        let begun = move.begunAt ?? .now
        for place in server.drained {
            moves.drains[place.mark]?.movedBytes += move.bytes
            let first = moves.drains[place.mark]?.firstMove ?? begun
            moves.drains[place.mark]?.firstMove = min(first, begun)
        }
    }

    /// Every drain, as far as it is known.
    mutating func drainReports(_ now: ContinuousClock.Instant) -> [DrainReport] {
        var present: [PlaceID: ServerKey] = [:]
        for server in topology.servers.values where !server.isLeaving {
            for place in server.drained {
                present[place.mark] = server.key
                note(place, server, topology.rest(of: place))
            }
        }
        let marks = topology.known.marks[VolumeHolders.drained] ?? []
        moves.drains = moves.drains.filter { mark, drain in
            // what was emptied and then taken away needs nobody
            let isEmpty = drain.rest.volumes.isEmpty && drain.rest.problems.isEmpty
            return marks.contains(mark) && (present[mark] != nil || !isEmpty)
        }
        return moves.drains.values.sorted { ($0.node, $0.directory) < ($1.node, $1.directory) }
            .map { report($0, on: present[$0.place.mark], now) }
    }

    private func report(
        _ drain: Drain, on key: ServerKey?, _ now: ContinuousClock.Instant
    ) -> DrainReport {
        let rest = drain.rest
        var report = DrainReport(drain: drain, state: .running, rest: rest)
        guard let key else {
            report.state = .away
            report.drain.error =
                topology.server(at: drain.node)?.isLeaving == false
                ? "the server is running without that directory" : "the server is not connected"
            return report
        }
        if rest.volumes.isEmpty {
            // changes that came meanwhile are still being passed on
            let isOver = moves.load(key) == 0
            report.state = !isOver ? .running : rest.problems.isEmpty ? .done : .stuck
        } else if moves.load(key) == 0,
            !drain.error.isEmpty || drain.stuck.count >= rest.volumes.count
        {
            report.state = .stuck
        }
        if let first = drain.firstMove, case let seconds = (now - first) / .seconds(1), seconds > 0
        {
            report.rate = UInt64(Double(drain.movedBytes) / max(seconds, 1))
        }
        if report.state == .running, report.rate > 0, !rest.volumes.isEmpty {
            report.secondsLeft = rest.bytes / report.rate
        }
        return report
    }

    /// The place that an operator names; a directory by its path.
    func drainPlace(_ node: String, _ directory: String) -> Result<DrainPlace, ParameterError> {
        guard let server = topology.server(named: node) else {
            return .failure(
                ParameterError(
                    description:
                        "volume server \"\(node)\" is not connected: use the address shown in "
                        + "/dir/status"))
        }
        let places = topology.drainPlaces(server)
        if directory.isEmpty { return .success(places[0]) }
        let wanted =
            directory.count > 1 && directory.hasSuffix("/")
            ? String(directory.dropLast()) : directory
        let found = places.first { place in
            place.directory.map { server.path($0) == wanted || server.path($0) == directory }
                ?? false
        }
        if let found { return .success(found) }
        return .failure(
            ParameterError(
                description: "\(server.url) has no directory \"\(directory)\"; it has "
                    + server.paths.joined(separator: ", ")))
    }
}

extension MasterCore {
    /// Begins to drain a place, or goes back to using it; every master knows it when this returns.
    func setDrained(_ place: DrainPlace, _ isDrained: Bool) async throws(PeerError) {
        // one after the other: each change is of the whole list
        while true {
            let (before, reign) = shared.withLock {
                ($0.topology.known.marks[VolumeHolders.drained] ?? [], $0.reign)
            }
            var wanted = Set(before)
            if isDrained { wanted.insert(place.mark) } else { wanted.remove(place.mark) }
            let list = wanted
            if list != Set(before) {
                try await agree(on: .setHolders(VolumeHolders.drained, list.sorted()), reign)
            }
            let isDone = change { shared -> Bool in
                guard shared.reign == reign else { return false }
                // another request may have changed it meanwhile: that one's word is in the log, too
                let now = shared.topology.known.marks[VolumeHolders.drained] ?? []
                guard now == before else { return false }
                shared.topology.setDrained(list)
                shared.moves.news += 1
                return true
            }
            if isDone { break }
            guard let reign, isCurrent(reign) else {
                throw PeerError(.failed, "this master lost leadership: try again")
            }
        }
        moveNews.tell()
    }
}
