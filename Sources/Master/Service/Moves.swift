import Allocation
import Log
import Model
import Platform
import Synchronization
import Wire

/// Why a volume is moved.
enum MoveReason: String, Sendable {
    case asked
    case drain
    case balance
}

/// What the one who carries out a move, and those who watch it, share.
final class MoveControl: Sendable {
    /// Bytes that have come.
    let copied = Atomic<UInt64>(0)
    /// Somebody does not want it any more.
    let isStopped = Atomic(false)
    /// The masters were asked to let the new copy count.
    let isDecided = Atomic(false)
}

/// A move, as an operator sees it.
struct VolumeMove: Sendable {
    enum State: String, Sendable {
        case waiting
        case copying
        case switching
        case done
        case failed
        case stopped

        var isOver: Bool { self == .done || self == .failed || self == .stopped }
    }

    let id: Int
    let volume: VolumeID
    let reason: MoveReason
    var collection = ""
    var diskType = ""
    /// Where it is, and where it is to go; `nil` while that is open.
    var source, target: ServerKey?
    /// The same as `host:port`.
    var sourceURL = "", targetURL = ""
    var state = State.waiting
    var bytes: UInt64 = 0
    let control = MoveControl()
    /// Unix seconds, for display.
    let asked = WallClock.seconds
    var begun, ended: UInt64?
    /// The same moments on the monotonic clock, for durations.
    var begunAt, endedAt: ContinuousClock.Instant?
    /// Why it failed, or waits.
    var error = ""

    /// The servers that have part in it.
    var servers: [ServerKey] { [source, target].compactMap(\.self) }
}

/// What is done about volumes that are to be on other servers.
struct Moves {
    /// Moves that wait and were asked for; with more, none is taken.
    static let waitingLimit = 10_000
    /// Moves remembered that are over.
    static let endedLimit = 1000
    /// The last ones, which servers may not have reported yet, and for how long.
    private static let justEnded = 50
    private static let reportTime = Duration.seconds(10)

    /// Asked for and not begun, oldest first.
    var waiting: [VolumeMove] = []
    var running: [VolumeID: VolumeMove] = [:]
    /// Oldest first.
    var ended: [VolumeMove] = []
    /// Volumes whose move failed are left alone for a while.
    var failures: [VolumeID: (failure: VolumeFailure, text: String)] = [:]
    /// Volumes of a move that was broken off, whose changes are just being let go on.
    var settling: Set<VolumeID> = []
    /// Servers that know nothing of moves.
    var unable: Set<ServerKey> = []
    var drains: [PlaceID: Drain] = [:]
    var balance = Balance()
    var lastID = 0
    /// Counts what may make other moves possible.
    var news = 0

    /// All there are, those that go on first, then the newest.
    var all: [VolumeMove] {
        running.values.sorted { $0.id < $1.id } + waiting + ended.reversed()
    }

    /// How many have part in it that a server has part in.
    func load(_ server: ServerKey) -> Int {
        running.values.count { $0.servers.contains(server) }
    }

    /// Whether a move of a volume has ended a moment ago: its servers may not have reported since.
    func hasJustEnded(_ id: VolumeID) -> Bool {
        let earliest = ContinuousClock.now - Moves.reportTime
        return ended.suffix(Moves.justEnded).contains {
            $0.volume == id && $0.endedAt ?? earliest > earliest
        }
    }

    mutating func end(_ move: VolumeMove, _ state: VolumeMove.State, _ error: String = "") {
        var move = move
        (move.state, move.error, move.ended) = (state, error, WallClock.seconds)
        move.endedAt = .now
        if ended.count >= Moves.endedLimit { ended.removeFirst() }
        ended.append(move)
    }

    mutating func newID() -> Int {
        lastID += 1
        return lastID
    }
}

/// A move to carry out.
struct MoveJob: Sendable {
    /// A server that has part in it.
    struct Side: Sendable {
        let key: ServerKey
        let location: ServerLocation
        let peer: any VolumeServerPeer

        init(_ server: ServerNode) {
            key = server.key
            location = server.location
            peer = server.peer
        }
    }

    let reign: LeaderTerm
    let volume: VolumeID
    let diskType: String
    let source, target: Side
    /// The servers that have it and keep it.
    let others: [Side]
    /// What the new copy may be known by.
    let marks: [PlaceID]
    /// The masters agreed on its holders before.
    let wasKnown: Bool
    let control: MoveControl
    /// The replica whose data is copied, once it is chosen; see ``PeerSource/origin(of:preferred:others:)``.
    var origin: PeerAddress?

    /// The text of a log line.
    var text: String { "volume \(volume) from \(source.location.url) to \(target.location.url)" }
}

extension MasterCore {
    /// Moves at the same time in the cluster.
    static let moveParallelism = 8
    /// Moves that a server has part in at the same time: one may copy while another ends.
    static let movesPerServer = 2
    /// Waiting moves, and volumes of a drained place, that are looked at in one go.
    static let movesLookedAt = 50
    /// How long a volume is left alone after its move failed; doubles with every further failure.
    static let moveBackOff = Duration.seconds(10)
}

extension MasterShared {
    /// The next move to carry out: what was asked for first, then what leaves drained places, then what balances.
    mutating func nextMove(now: ContinuousClock.Instant) -> MoveJob? {
        guard reign != nil, warmUp.secondsLeft(now: now) == nil else { return nil }
        // whoever has locked the cluster may be moving volumes
        if let client = adminLocks.clients(now: AdminLocks.now).first {
            let why = "\(client) holds the admin lock"
            for index in moves.waiting.indices { moves.waiting[index].error = why }
            for mark in moves.drains.keys { moves.drains[mark]?.error = why }
            return nil
        }
        guard moves.running.count < MasterCore.moveParallelism else { return nil }
        let known = topology.volumes
        moves.failures = moves.failures.filter { known[$0.key] != nil }
        return nextAsked(now) ?? nextDrained(now) ?? nextBalancing(now)
    }

    private mutating func nextAsked(_ now: ContinuousClock.Instant) -> MoveJob? {
        var index = 0
        while index < min(moves.waiting.count, MasterCore.movesLookedAt) {
            let move = moves.waiting[index]
            guard let source = move.source else { return nil }
            switch plan(move.volume, from: source, to: move.target, now) {
            case .success(let target):
                moves.waiting.remove(at: index)
                return begin(move, source, target)
            case .failure(let why) where why.isBusy:
                moves.waiting[index].error = why.text
                index += 1
            case .failure(let why):
                moves.waiting.remove(at: index)
                moves.end(move, .failed, why.text)
            }
        }
        return nil
    }

    /// Why a volume is not moved now.
    struct Hindrance: Error {
        let text: String
        /// It only has to wait for its turn.
        var isBusy = false
    }

    /// Chooses where a volume goes.
    func plan(
        _ id: VolumeID, from source: ServerKey, to wanted: ServerKey? = nil,
        _ now: ContinuousClock.Instant
    ) -> Result<ServerKey, Hindrance> {
        if let obstacle = topology.moveObstacle(id, from: source) {
            return .failure(Hindrance(text: obstacle))
        }
        guard moves.running[id] == nil, repairs.running[id] == nil, !moves.settling.contains(id)
        else {
            return .failure(Hindrance(text: "it is being copied or moved", isBusy: true))
        }
        guard !vacuums.contains(id) else {
            return .failure(Hindrance(text: "it is being vacuumed", isBusy: true))
        }
        let holders = topology.volumes[id]?.holders ?? []
        if let unable = holders.first(where: moves.unable.contains) {
            return .failure(Hindrance(text: whyUnable(unable)))
        }
        let fitting = topology.moveTargets(id, from: source, now: now)
            .filter { (wanted == nil || $0.key == wanted) && !moves.unable.contains($0.key) }
        guard !fitting.isEmpty else {
            return .failure(Hindrance(text: whyNowhere(id, from: source, to: wanted)))
        }
        let idle = fitting.filter { isIdle($0.key) }
        guard isIdle(source), !idle.isEmpty else {
            return .failure(
                Hindrance(text: "its servers are busy with other volumes", isBusy: true))
        }
        let type = topology.diskType(of: id, on: source)
        let fills = idle.map { (server: $0.key, fill: fill($0.key, type)) }
        // of two that are alike any
        guard let best = fills.min(by: { ($0.fill, $0.server) < ($1.fill, $1.server) }) else {
            return .failure(Hindrance(text: "no eligible server"))
        }
        return .success(best.server)
    }

    private func whyUnable(_ server: ServerKey) -> String {
        "\(topology.servers[server]?.url ?? "a server") does not support moves (it runs SeaweedFS "
            + "or an earlier release): use volume.move in the SeaweedFS shell"
    }

    private func isIdle(_ server: ServerKey) -> Bool {
        moves.load(server) < MasterCore.movesPerServer
            && !repairs.running.values.contains { $0.contains(server) }
    }

    private func whyNowhere(
        _ id: VolumeID, from source: ServerKey, to wanted: ServerKey?
    ) -> String {
        let type = topology.diskType(of: id, on: source)
        let entry = topology.volumes[id]
        let replication = entry.map { "\(topology.layouts[$0.layout].key.replication)" } ?? ""
        if let wanted, moves.unable.contains(wanted) { return whyUnable(wanted) }
        if let wanted, let server = topology.servers[wanted] {
            if entry?.holders.contains(wanted) == true {
                return "\(server.url) already has a replica"
            }
            return "\(server.url) is not an eligible target: replication \(replication), data "
                + "center \(server.dataCenter), rack \(server.rack); \(server.whyFull(type))"
        }
        return "no eligible server: replication \(replication), \(whyFull(type))"
    }

    /// Notes that a move begins.
    mutating func begin(
        _ move: VolumeMove, _ source: ServerKey, _ target: ServerKey
    ) -> MoveJob? {
        let id = move.volume
        guard let reign, let from = topology.servers[source], let to = topology.servers[target],
            let entry = topology.volumes[id], let info = from.volumes[id]?.info
        else { return nil }
        var move = move
        (move.source, move.sourceURL) = (source, from.url)
        (move.target, move.targetURL) = (target, to.url)
        (move.collection, move.bytes) = (info.collection, info.size)
        (move.state, move.begun, move.error) = (.copying, WallClock.seconds, "")
        move.begunAt = .now
        let others = topology.current(entry).holders.filter { $0 != source }
            .compactMap { topology.servers[$0] }
        let wasKnown = topology.known.marks[id] != nil
        let type = LayoutKey.canonical(info.diskType)
        move.diskType = type
        moves.running[id] = move
        topology.withServer(target) { $0.reserve(type) }
        topology.setMoving(id, .copying)
        return MoveJob(
            reign: reign, volume: id, diskType: type, source: MoveJob.Side(from),
            target: MoveJob.Side(to), others: others.map { MoveJob.Side($0) },
            marks: topology.expectCopy(of: id, on: target), wasKnown: wasKnown,
            control: move.control)
    }

    /// Notes how a move ended; `error` is empty when it was done.
    mutating func finish(_ job: MoveJob, _ error: String, now: ContinuousClock.Instant) {
        moves.news += 1
        topology.withServer(job.target.key) { $0.release(job.diskType) }
        guard reign == job.reign, let move = moves.running.removeValue(forKey: job.volume) else {
            return
        }
        topology.setMoving(job.volume, nil)
        for side in [job.source, job.target] + job.others {
            topology.withServer(side.key) { $0.held.remove(job.volume) }
        }
        noteProgress(move, isDone: error.isEmpty)
        if error.isEmpty {
            moves.failures[job.volume] = nil
            return moves.end(move, .done)
        }
        topology.giveUpCopy(of: job.volume, on: job.target.key)
        let isStopped = job.control.isStopped.load(ordering: .relaxed)
        moves.end(move, isStopped ? .stopped : .failed, isStopped ? "" : error)
        guard !isStopped else { return }
        let failure = VolumeFailure(
            after: moves.failures[job.volume]?.failure, first: MasterCore.moveBackOff, now: now)
        moves.failures[job.volume] = (failure, error)
    }
}

extension Topology {
    /// The disk type of a copy, as it is compared.
    func diskType(of id: VolumeID, on key: ServerKey) -> String {
        LayoutKey.canonical(servers[key]?.volumes[id]?.info.diskType ?? "")
    }
}
