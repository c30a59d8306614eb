import Log
import Model
import Platform
import Synchronization
import Wire

/// Whether volumes are being spread evenly.
struct Balance: Sendable {
    /// Disk types on which volumes are being moved until servers are alike.
    var running: Set<String> = []
    /// When it is looked again whether they differ.
    var nextLook: ContinuousClock.Instant?
    /// Somebody wants it now, whatever the difference.
    var isWanted = false
}

/// What a server has, and what it should have, of one disk type.
struct ServerShare: Sendable, Hashable {
    let key: ServerKey
    let url: String
    let diskType: String
    /// Bytes of its volumes, when all moves under way are over.
    var bytes: Double
    /// Bytes that it could have.
    let capacity: Double
    /// Its part of all bytes, by what it could have.
    var wanted: Double = 0

    /// What it has too much.
    var excess: Double { bytes - wanted }
    /// The same as a share of what it should have.
    var deviation: Double { wanted > 0 ? excess / wanted : 0 }
}

/// When and what to move so that every server uses the same share of its disks.
enum BalanceRule {
    /// The difference from which on the master begins by itself, and that with which it ends.
    static let begin = 0.2
    static let end = 0.05
    /// Moves at a time that nothing but the balance needs.
    static let parallelism = 1
    /// Servers with most too much, and with most too little, that are looked at for one move, and volumes of each.
    static let servers = 4
    static let volumes = 20

    /// The largest difference of a server from what it should have, as a share of that.
    static func spread(_ shares: [ServerShare]) -> Double {
        shares.map { abs($0.deviation) }.max() ?? 0
    }

    /// How much better it is when `bytes` go from one server to another; not positive when it is not.
    ///
    /// Every move makes the sum of the squares of what servers have too much or too little smaller, each divided by
    /// what it could have. So no volume goes back where it came from, unless others grew meanwhile.
    static func gain(_ bytes: Double, from source: ServerShare, to target: ServerShare) -> Double {
        let slope = 2 * (source.excess / source.capacity - target.excess / target.capacity)
        return bytes * (slope - bytes * (1 / source.capacity + 1 / target.capacity))
    }
}

extension MasterShared {
    /// What servers have of a disk type, and should have; those that take nothing are left out.
    func shares(_ type: String) -> [ServerShare] {
        var shares: [ServerShare] = []
        for server in topology.servers.values.sorted(by: { $0.key < $1.key })
        where !server.isDrained && !server.isInMaintenance && server.maxVolumes[type] ?? 0 > 0 {
            let bytes = Double(server.usedBytes[type] ?? 0)
            // a server that does not tell of its disk has its slots
            let room =
                server.diskSpace[type].map { Double($0.free) }
                ?? Double(server.free(type)) * Double(topology.volumeSizeLimit)
            shares.append(
                ServerShare(
                    key: server.key, url: server.url, diskType: type, bytes: bytes,
                    capacity: max(1, bytes + room)))
        }
        // as it will be when the moves under way are over
        for move in moves.running.values {
            for index in shares.indices {
                guard let held = topology.servers[shares[index].key]?.volumes[move.volume] else {
                    if shares[index].key == move.target, move.diskType == type {
                        shares[index].bytes += Double(move.bytes)
                    }
                    continue
                }
                if shares[index].key == move.source, move.diskType == type {
                    shares[index].bytes -= Double(held.info.size)
                }
            }
        }
        let whole = shares.reduce(0) { $0 + $1.bytes }
        let capacity = shares.reduce(0) { $0 + $1.capacity }
        for index in shares.indices {
            shares[index].wanted = whole * shares[index].capacity / max(1, capacity)
        }
        return shares
    }

    /// The share of its disk that a server uses; of two the emptier one gets a volume.
    func fill(_ key: ServerKey, _ type: String) -> Double {
        guard let server = topology.servers[key] else { return 1 }
        let own = Double(server.usedBytes[type] ?? 0)
        let coming = moves.running.values.reduce(into: 0.0) {
            if $1.target == key { $0 += Double($1.bytes) }
        }
        let room = server.diskSpace[type].map { Double($0.free) } ?? Double(server.free(type))
        return (own + coming) / max(1, own + room)
    }

    private var diskTypes: Set<String> {
        topology.servers.values.reduce(into: []) { $0.formUnion($1.maxVolumes.keys) }
    }

    /// Begins to balance where servers differ clearly, or where somebody wants it.
    mutating func lookAtBalance(every interval: Duration?, now: ContinuousClock.Instant) {
        if moves.balance.isWanted {
            moves.balance.isWanted = false
            moves.balance.running = diskTypes
        }
        guard let interval else { return }
        // not at once: a leader that has just begun may not know every server
        guard let next = moves.balance.nextLook else {
            return moves.balance.nextLook = now + interval
        }
        guard next <= now else { return }
        moves.balance.nextLook = now + interval
        for type in diskTypes {
            let shares = shares(type)
            let most = shares.map(\.excess).max() ?? 0
            // less than a volume is not worth the way
            if BalanceRule.spread(shares) > BalanceRule.begin,
                most >= Double(topology.volumeSizeLimit)
            {
                moves.balance.running.insert(type)
            }
        }
    }

    /// The next volume to move so that servers become alike.
    mutating func nextBalancing(_ now: ContinuousClock.Instant) -> MoveJob? {
        for type in moves.balance.running.sorted() {
            guard
                moves.running.values.count(where: { $0.reason == .balance })
                    < BalanceRule.parallelism
            else { return nil }
            let shares = shares(type)
            if BalanceRule.spread(shares) > BalanceRule.end {
                let found = bestMove(type, shares, now)
                if case .success(let (id, source, target)) = found {
                    return begin(
                        VolumeMove(id: moves.newID(), volume: id, reason: .balance), source, target)
                }
                if case .failure(let why) = found, why.isBusy { continue }
            }
            moves.balance.running.remove(type)
        }
        return nil
    }

    /// The volume whose move makes servers most alike.
    private func bestMove(
        _ type: String, _ shares: [ServerShare], _ now: ContinuousClock.Instant
    ) -> Result<(VolumeID, ServerKey, ServerKey), Hindrance> {
        let sources = shares.filter { $0.excess > 0 }
            .sorted { $0.excess / $0.capacity > $1.excess / $1.capacity }
        let targets = shares.filter { $0.excess < 0 }
            .sorted { $0.excess / $0.capacity < $1.excess / $1.capacity }
        // what has just come stays, however others grow
        let recent = Set(moves.ended.lazy.filter { $0.state == .done }.map(\.volume))
        var isBusy = false
        for source in sources.prefix(BalanceRule.servers) {
            guard let server = topology.servers[source.key] else { continue }
            for target in targets.prefix(BalanceRule.servers) {
                let candidates = server.volumes.values.compactMap { held -> (VolumeID, Double)? in
                    guard LayoutKey.canonical(held.info.diskType) == type,
                        case let gain = BalanceRule.gain(
                            Double(held.info.size), from: source, to: target),
                        gain > 0, held.info.size > 0, !recent.contains(held.info.id)
                    else { return nil }
                    return (held.info.id, gain)
                }.sorted { ($0.1, $1.0) > ($1.1, $0.0) }
                for (id, _) in candidates.prefix(BalanceRule.volumes) {
                    if let last = moves.failures[id]?.failure, last.retryAt > now { continue }
                    switch plan(id, from: source.key, to: target.key, now) {
                    case .success: return .success((id, source.key, target.key))
                    case .failure(let why): isBusy = isBusy || why.isBusy
                    }
                }
            }
        }
        return .failure(Hindrance(text: "no move would improve the balance", isBusy: isBusy))
    }
}
