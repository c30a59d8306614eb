internal import Allocation
internal import Model

/// Where the shards of an encoding are, and where further ones should go.
///
/// The *rule* is that no server has more shards than the encoding can lose. It also applies to
/// racks and data centers, up to the volume's failure domain.
struct ShardPlacement {
    /// A server that can receive shards.
    struct Candidate {
        let server: ConnectedServer
        /// The number of shards that fit.
        var room: Int
        let fill: Double
        /// Whether the server is in a data center where the volume is not wanted.
        let isRemote: Bool
    }

    let ratio: ShardRatio
    let domain: VolumeEncodings.FailureDomain
    /// The server of each shard.
    private(set) var holders: [ConnectedServer] = []
    /// The intact copy of each existing shard that counts; any other copy is surplus.
    private(set) var kept: [ObservedShard] = []

    init(_ ratio: ShardRatio, _ domain: VolumeEncodings.FailureDomain) {
        self.ratio = ratio
        self.domain = domain
    }

    /// Describes existing shards.
    ///
    /// Of several copies, the best placed one that is not leaving counts.
    init(
        _ shards: ShardSet, _ domain: VolumeEncodings.FailureDomain,
        isLeaving: (ObservedShard) -> Bool = { _ in false }
    ) {
        self.init(shards.encoding.ratio, domain)
        var groups = [[ObservedShard]](repeating: [], count: ratio.total)
        for copy in shards.intact { groups[copy.number].append(copy) }
        for copies in groups.sorted(by: { $0.count < $1.count }) {
            func rank(_ copy: ObservedShard) -> (Int, Int, Int) {
                (isLeaving(copy) ? 1 : 0, overflow(on: copy.server), count(.server, copy.server))
            }
            guard let best = copies.min(by: { rank($0) < rank($1) }) else { continue }
            kept.append(best)
            holders.append(best.server)
        }
    }

    /// Returns the number of shards that are lost with a server, its rack or its data center.
    private func count(_ level: VolumeEncodings.FailureDomain, _ server: ConnectedServer) -> Int {
        switch level {
        case .server: holders.count { $0.key == server.key }
        case .rack: holders.count { $0.location == server.location }
        case .dataCenter: holders.count { $0.location.dataCenter == server.location.dataCenter }
        }
    }

    private var levels: ArraySlice<VolumeEncodings.FailureDomain> {
        VolumeEncodings.FailureDomain.allCases.prefix(Int(domain.rawValue) + 1)
    }

    /// Returns at how many levels one more shard on a server would break the rule.
    func overflow(on server: ConnectedServer) -> Int {
        levels.count { count($0, server) >= ratio.parity }
    }

    var keepsRule: Bool {
        levels.allSatisfy { level in holders.allSatisfy { count(level, $0) <= ratio.parity } }
    }

    /// The number of servers that can be lost, whichever they are.
    var tolerance: Int {
        var (rest, lost) = (self, 0)
        while let fullest = rest.holders.max(by: { count(.server, $0) < count(.server, $1) }) {
            rest.holders.removeAll { $0.key == fullest.key }
            guard rest.holders.count >= ratio.data else { break }
            lost += 1
        }
        return lost
    }

    func removing(from server: ConnectedServer) -> ShardPlacement {
        var rest = self
        if let index = holders.firstIndex(where: { $0.key == server.key }) {
            rest.holders.remove(at: index)
        }
        return rest
    }

    mutating func add(_ server: ConnectedServer) { holders.append(server) }

    /// Returns the best candidate for one more shard, even if it breaks the rule.
    func best(of candidates: [Candidate]) -> ConnectedServer? {
        candidates.filter { $0.room > 0 }.map { candidate in
            let server = candidate.server
            let inRack = count(.rack, server)
            let rank = (
                overflow(on: server), candidate.isRemote ? 1 : 0, inRack < ratio.parity ? 0 : 1,
                count(.server, server), inRack, candidate.fill
            )
            return (server: server, rank: rank)
        }.min { $0.rank < $1.rank }?.server
    }

    /// Adds the best candidate for each shard, until none has room.
    mutating func place(_ numbers: [Int], on candidates: [Candidate]) -> [ShardTarget] {
        var (candidates, targets) = (candidates, [ShardTarget]())
        for number in numbers {
            guard let server = best(of: candidates),
                let index = candidates.firstIndex(where: { $0.server === server })
            else { break }
            candidates[index].room -= 1
            add(server)
            targets.append(ShardTarget(number, on: server))
        }
        return targets
    }
}

extension VolumeEncodings.FailureDomain {
    /// Creates the largest domain whose loss a replication setting survives.
    init(_ replication: ReplicaPlacement) {
        self =
            replication.otherDataCenters > 0
            ? .dataCenter : replication.otherRacks > 0 ? .rack : .server
    }

    var noun: String {
        switch self {
        case .server: "server"
        case .rack: "rack"
        case .dataCenter: "data center"
        }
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
