import ReplicaControl
import Allocation
import Model

/// Where the shards of an encoding are, and where further ones should go.
///
/// The *rule* is that no server has more shards than the encoding can lose. It also applies to
/// racks and data centers, up to the volume's failure domain.
struct ShardPlacement {
    /// A server that can receive shards.
    struct Candidate {
        let server: ConnectedServer
        /// The number of shards that fit, including the `held` ones.
        var room: Int
        /// The number of shards that are there already, and need no move.
        var held = 0
        let fill: Double
        /// Whether the server is in a data center where the volume is not wanted.
        let isRemote: Bool
    }

    let ratio: ShardRatio
    let domain: FailureDomain
    /// The server of each shard.
    private(set) var holders: [ConnectedServer] = []
    /// The intact copy of each existing shard that counts; any other copy is surplus.
    private(set) var kept: [ObservedShard] = []

    init(_ ratio: ShardRatio, _ domain: FailureDomain) {
        self.ratio = ratio
        self.domain = domain
    }

    /// Describes existing shards.
    ///
    /// Of several copies, the best placed one that is not leaving counts.
    init(
        _ shards: ShardSet, _ domain: FailureDomain,
        isLeaving: (ObservedShard) -> Bool = { _ in false }
    ) {
        self.init(shards.ratio, domain)
        var groups = [[ObservedShard]](repeating: [], count: ratio.total)
        for copy in shards.intact { groups[copy.number].append(copy) }
        for copies in groups.sorted(by: { $0.count < $1.count }) {
            func rank(_ copy: ObservedShard) -> (Int, Int, Int) {
                (isLeaving(copy) ? 1 : 0, overflow(on: copy.server), count(\.server, copy.server))
            }
            guard let best = copies.min(by: { rank($0) < rank($1) }) else { continue }
            kept.append(best)
            holders.append(best.server)
        }
    }

    private typealias Level = (FailureGroups) -> UInt64

    /// Returns the number of shards that are lost with a server, or with one of its groups.
    private func count(_ level: Level, _ server: ConnectedServer) -> Int {
        let group = level(server.groups)
        return holders.count { level($0.groups) == group }
    }

    /// Returns at how many levels one more shard on a server would break the rule.
    private func overflow(on server: ConnectedServer) -> Int {
        func isFull(_ level: Level) -> Int { count(level, server) >= ratio.parity ? 1 : 0 }
        return isFull(\.server) + (domain >= .rack ? isFull(\.rack) : 0)
            + (domain >= .dataCenter ? isFull(\.dataCenter) : 0)
    }

    /// The number of shards that break the rule, counted once for each level.
    var excess: Int {
        var placed = ShardPlacement(ratio, domain)
        return holders.reduce(0) { sum, holder in
            defer { placed.add(holder) }
            return sum + placed.overflow(on: holder)
        }
    }

    var keepsRule: Bool { excess == 0 }

    var protection: Protection { Protection(of: holders, needed: ratio.data) }

    /// A sort key; the leader moves shards only to raise it, and balancing never lowers it.
    var strength: (Int, Int, Int, Int) {
        let protection = protection
        return (-excess, min(protection.hosts, 1), protection.servers, protection.hosts)
    }

    func removing(from server: ConnectedServer) -> ShardPlacement {
        var rest = self
        if let index = holders.firstIndex(where: { $0.key == server.key }) {
            rest.holders.remove(at: index)
        }
        return rest
    }

    mutating func add(_ server: ConnectedServer) { holders.append(server) }

    /// Places shards as strongly as possible until no candidate has room, even against the rule.
    mutating func place(_ numbers: [Int], on candidates: [Candidate]) -> [ShardTarget] {
        // Limiting the shards of a host or a rack can crowd the servers elsewhere, for no gain if
        // the limit cannot be kept in the end. So each set of limits is tried.
        let limits: [[Level]] = [[\.host, \.rack], [\.host], []]
        let results = limits.map { adding(numbers.count, on: candidates, limiting: $0) }
        let best = results.dropFirst().reduce(results[0]) { $1.strength > $0.strength ? $1 : $0 }
        defer { self = best }
        return zip(numbers, best.holders.dropFirst(holders.count)).map { ShardTarget($0, on: $1) }
    }

    private func adding(_ shards: Int, on candidates: [Candidate], limiting levels: [Level])
        -> ShardPlacement
    {
        var result = self
        var candidates = candidates.filter { $0.room > 0 }
        for _ in 0..<shards {
            let ranks = candidates.map { result.rank(of: $0, limiting: levels) }
            guard let index = ranks.indices.min(by: { ranks[$0] < ranks[$1] }) else { break }
            result.add(candidates[index].server)
            candidates[index].room -= 1
            if candidates[index].room == 0 { candidates.remove(at: index) }
        }
        return result
    }

    /// A sort key for the server of one more shard; lower is better.
    private struct Rank {
        let limits: (rule: Int, isRemote: Int, others: Int)
        let crowding: (server: Int, host: Int, needsMove: Int, rack: Int, fill: Double)

        static func < (one: Rank, other: Rank) -> Bool {
            one.limits == other.limits ? one.crowding < other.crowding : one.limits < other.limits
        }
    }

    private func rank(of candidate: Candidate, limiting levels: [Level]) -> Rank {
        let server = candidate.server
        let own = count(\.server, candidate.server)
        let needsMove = own < candidate.held ? 0 : 1
        return Rank(
            limits: (
                overflow(on: server), candidate.isRemote ? 1 : 0,
                levels.count { count($0, server) >= ratio.parity }
            ),
            // The volume would not survive the loss of such a server anyway, so only its space counts.
            crowding: own >= ratio.parity
                ? (ratio.parity, 0, needsMove, 0, candidate.fill)
                : (own, count(\.host, server), needsMove, count(\.rack, server), candidate.fill))
    }
}

extension ReplicaPlacement {
    /// Returns the settings with `copies` replicas that include this one, narrowest first.
    ///
    /// Only settings that the servers can satisfy count, and if possible only those for which no
    /// member has to move.
    func raised(to copies: Int, members: [Location], others: [Location]) -> [ReplicaPlacement] {
        let possible = (stored...UInt8.max).map(ReplicaPlacement.init(stored:)).filter {
            $0.copies == copies && $0.otherRacks >= otherRacks && $0.sameRack >= sameRack
                && $0.fit(members + others) == copies
        }
        let near = possible.filter {
            $0.fit(members) == members.count && $0.canComplete(members, from: others)
        }
        return near.isEmpty ? possible : near
    }
}
