import Allocation
import Model
import ReplicaControl

/// A server's share of the data on one disk type: its actual and its target usage.
package struct ServerShare: Sendable {
    package let server: ConnectedServer
    package let diskType: String
    /// The total size of the server's volumes once all running moves have finished.
    package var bytes: Double
    /// The used plus the free bytes.
    package let capacity: Double
    /// The target usage: the data center's bytes, divided among servers in proportion to capacity.
    package var wanted: Double = 0

    var excess: Double { bytes - wanted }

    /// Returns the size at which a volume on this server is full.
    fileprivate func volumeSize(in map: some ClusterMap) -> Double {
        Double(map.volumeSizeLimit(on: server.key, diskType: diskType))
    }

    /// Returns the *spread*: the largest relative deviation of any server from its target usage.
    package static func spread(_ shares: [ServerShare]) -> Double {
        shares.map { $0.wanted > 0 ? abs($0.excess) / $0.wanted : 0 }.max() ?? 0
    }

    /// Returns the share of each server that accepts new volumes of `diskType`.
    package static func all(
        _ diskType: String, _ map: some ClusterMap, _ scheduler: Scheduler
    ) -> [ServerShare] {
        var shares = map.connectedServers.compactMap { server -> ServerShare? in
            let capacity = map.capacity(of: server.key, diskType: diskType)
            guard !capacity.isClosed, capacity.maxVolumes > 0 else { return nil }
            let bytes = Double(capacity.usedBytes)
            return ServerShare(
                server: server, diskType: diskType, bytes: bytes,
                capacity: max(1, bytes + capacity.room(map.volumeSizeLimit)))
        }
        // A job with several shards has several sources, and is counted once heartbeats show it.
        let moves = scheduler.running.values.filter {
            $0.kind.isMove && $0.diskType == diskType && $0.shards.count <= 1
        }
        for move in moves.sorted(by: { $0.id < $1.id }) where move.source !== move.target {
            anticipate(move, in: &shares, map)
        }
        var centers: [String: (bytes: Double, capacity: Double)] = [:]
        for share in shares {
            let sum = centers[share.server.location.dataCenter] ?? (0, 0)
            centers[share.server.location.dataCenter] = (
                sum.0 + share.bytes, sum.1 + share.capacity
            )
        }
        for index in shares.indices {
            guard let sum = centers[shares[index].server.location.dataCenter] else { continue }
            shares[index].wanted = sum.bytes * shares[index].capacity / max(1, sum.capacity)
        }
        return shares
    }

    /// Counts a running move as done, as far as heartbeats do not show it yet.
    private static func anticipate(
        _ move: Job, in shares: inout [ServerShare], _ map: some ClusterMap
    ) {
        var holders = map.replicas(of: move.volume).filter { $0.diskType == move.diskType }.map(
            \.server.key)
        if let shard = move.shards.first {
            holders = map.shards(of: move.volume).filter { $0.number == shard.number }.map(
                \.server.key)
        }
        let bytes = Double(move.bytes) / Double(move.ratio?.data ?? 1)
        for index in shares.indices {
            let key = shares[index].server.key
            if key == move.target?.key, !holders.contains(key) {
                shares[index].bytes += bytes
            } else if key == move.source?.key, holders.contains(key) {
                shares[index].bytes -= bytes
            }
        }
    }

    /// Returns how much moving `bytes` to `target` improves the balance; positive if it helps.
    ///
    /// The gain is the reduction in the sum of `excess² / capacity` over all servers. Every move
    /// lowers that sum, so a volume cannot move back unless other volumes have grown.
    func gain(moving bytes: Double, to target: ServerShare) -> Double {
        let slope = 2 * (excess / capacity - target.excess / target.capacity)
        return bytes * (slope - bytes * (1 / capacity + 1 / target.capacity))
    }
}

/// Moves data until the servers of each data center, and the disks of each server, are equally full.
///
/// Replicas take only a share of the slots for copies, which leaves the rest to repairs.
package struct Balance: Sendable {
    /// Automatic balancing starts when the ``ServerShare/spread(_:)`` exceeds `begin`, and stops
    /// when it falls to `end`.
    private static let begin = 0.2
    private static let end = 0.05
    /// The minimum time before the same volume is moved again.
    private static let restTime = Duration.seconds(600)

    /// The number of candidate moves that a search evaluates before it pauses to let other
    /// scheduler work run.
    private static let searchLimit = 1024
    /// Moves of replicas get the cluster's slots for copies divided by this number.
    private static let slotDivisor = 8

    /// The position at which an interrupted search resumes, as indices into the sorted servers.
    private struct Search {
        var source = 0
        var target = 0
        /// Whether a useful move was skipped because its volume or servers were busy.
        var isBusy = false
        var isInterrupted = false
    }

    /// The disk types that are being balanced.
    private var diskTypes: [String] = []
    private var isWanted = false
    /// Whether an operator has asked this leader to balance.
    fileprivate var wasRequested = false
    private var lastComparison: Duration?
    /// When to look for a move again, after all candidates were busy.
    private var nextTry = Duration.zero
    private var moved: [VolumeID: Duration] = [:]

    private var search = Search()
    /// When to resume an interrupted search.
    private(set) var resumeAt: Duration?

    package var isRunning: Bool { isWanted || !diskTypes.isEmpty }

    mutating func request() {
        isWanted = true
        wasRequested = true
        nextTry = .zero
        moved = [:]
    }

    mutating func noteMoved(_ id: VolumeID, now: Duration) {
        moved = moved.filter { now - $0.value < Balance.restTime }
        moved[id] = now
    }

    /// What the search for a move of one disk type has found.
    private enum Finding {
        case move(Job)
        /// The search has used up its time, and has saved its position.
        case interrupted
        /// A move may become possible or needless after this time.
        case wait(Duration)
        case balanced
    }

    /// Returns the next move, if there is one now, and otherwise sets ``resumeAt``.
    mutating func next(_ planner: Planner<some ClusterMap>) -> Job? {
        let now = planner.conditions.now
        let scheduler = planner.scheduler
        resumeAt = nil
        guard !planner.conditions.isWarmingUp else { return nil }
        compareServers(planner)
        if search.isInterrupted, nextTry > now { resumeAt = nextTry }
        guard !diskTypes.isEmpty, nextTry <= now, planner.conditions.lockHolder == nil,
            scheduler.findings.shardRepairs.isEmpty,
            scheduler.running.values.count(where: { $0.kind == .balance && $0.shards.isEmpty })
                < scheduler.slots.clusterLimit(of: .transfer) / Balance.slotDivisor
        else { return nil }
        for type in diskTypes {
            switch findMove(of: type, planner.keeping(.everywhere)) {
            case .move(let job): return job
            case .interrupted:
                retry(at: now + .milliseconds(5))
                // The saved position belongs to this disk type, so it has to come first.
                diskTypes = [type] + diskTypes.filter { $0 != type }
                return nil
            case .wait(let time): retry(at: now + time)
            case .balanced: diskTypes.removeAll { $0 == type }
            }
        }
        return nil
    }

    private mutating func retry(at time: Duration) {
        nextTry = time
        resumeAt = time
    }

    /// Looks for a move between servers, and once those are even, between the disks of a server.
    private mutating func findMove(of type: String, _ planner: Planner<some ClusterMap>) -> Finding
    {
        let shares = ServerShare.all(type, planner.map, planner.scheduler)
        var position = exchange(&search, with: Search())
        position.isInterrupted = false
        if ServerShare.spread(shares) > Balance.end, let job = bestMove(shares, planner, &position)
        {
            return .move(job)
        }
        if position.isInterrupted {
            search = position
            return .interrupted
        }
        if position.isBusy { return .wait(.milliseconds(500)) }
        let moves = planner.scheduler.running.values.filter { $0.kind == .balance }
        // A server's disks are compared only while no move is changing them.
        if moves.allSatisfy({ $0.directories != nil }),
            let job = moveBetweenDisks(type, planner, except: moves.flatMap(\.servers))
        {
            return .move(job)
        }
        return moves.isEmpty ? .balanced : .wait(.milliseconds(50))
    }

    private func moveBetweenDisks(
        _ type: String, _ planner: Planner<some ClusterMap>, except busy: [ServerKey]
    ) -> Job? {
        let now = planner.conditions.now
        let scheduler = planner.scheduler
        for server in planner.map.connectedServers where !busy.contains(server.key) {
            let disks = DiskBalance(planner, server, diskType: type)
            guard disks.spread > Balance.end else { continue }
            let job = disks.move { set in
                moved[set.id].map { now - $0 >= Balance.restTime } ?? true
                    && scheduler.running[set.id] == nil
                    && (scheduler.states[set.id]?.backOffs[.balance]?.retryAt ?? .zero) <= now
            }
            if let job { return job }
        }
        return nil
    }

    private mutating func compareServers(_ planner: Planner<some ClusterMap>) {
        let map = planner.map
        let now = planner.conditions.now
        var all: [String] { Set(map.connectedServers.flatMap(\.diskTypes)).sorted() }
        if isWanted {
            isWanted = false
            diskTypes = all
        }
        guard var interval = planner.scheduler.settings.balanceInterval else { return }
        // A new disk takes no replicated uploads until moves have made room on another.
        if map.lacksRoomForUploads {
            interval = min(interval, SchedulerSettings.intervalWithoutRoom)
        }
        // Delay the first comparison, because a new leader may not know every server yet.
        let last = lastComparison ?? now
        lastComparison = last + interval <= now ? now : last
        guard last + interval <= now else { return }
        for type in all where !diskTypes.contains(type) {
            let shares = ServerShare.all(type, map, planner.scheduler)
            // An excess of less than one volume is not worth a move, but a small server has smaller volumes.
            let areServersUneven =
                ServerShare.spread(shares) > Balance.begin
                && shares.contains {
                    $0.excess >= $0.volumeSize(in: map)
                }
            if areServersUneven
                || map.connectedServers.contains(where: {
                    DiskBalance(planner, $0, diskType: type).spread > Balance.begin
                })
            {
                diskTypes.append(type)
            }
        }
    }

    /// Returns the move that most improves the balance between a pair of servers, trying the
    /// fullest source and the emptiest target first.
    ///
    /// Returns `nil` if no move is both possible and useful, or if the search pauses at
    /// ``searchLimit``. `search` then holds the position at which to resume.
    private func bestMove(
        _ shares: [ServerShare], _ planner: Planner<some ClusterMap>, _ search: inout Search
    ) -> Job? {
        let map = planner.map
        let now = planner.conditions.now
        let ordered = shares.sorted { $0.excess / $0.capacity > $1.excess / $1.capacity }
        var weighed = 0
        for (sourceIndex, source) in ordered.enumerated().dropFirst(search.source)
        where source.excess > 0 {
            if sourceIndex != search.source {
                search.source = sourceIndex
                search.target = 0
            }
            let targets = ordered.reversed().enumerated().dropFirst(search.target).filter {
                $1.excess < 0 && $1.server.isWeed
                    && $1.server.location.dataCenter == source.server.location.dataCenter
            }
            // Filtering the servers takes time too, so every 64 servers count as one candidate move
            // toward `searchLimit`.
            weighed += ordered.count / 64
            guard weighed < Balance.searchLimit else {
                search.isInterrupted = true
                return nil
            }
            if targets.isEmpty { continue }
            let sizes = Movable.all(on: source, map).filter { item in
                // A volume has many shards to spread, so only its replicas rest between moves.
                item.isShard || moved[item.volume].map { now - $0 >= Balance.restTime } ?? true
            }
            for (targetIndex, target) in targets {
                guard weighed < Balance.searchLimit else {
                    search.target = targetIndex
                    search.isInterrupted = true
                    return nil
                }
                weighed += sizes.count + 1
                let gains = sizes.map {
                    (item: $0, gain: source.gain(moving: Double($0.bytes), to: target))
                }
                for (item, _) in gains.filter({ $0.gain > 0 }).sorted(by: { $0.gain > $1.gain }) {
                    do throws(Obstacle) {
                        return try planner.balance(item, from: source.server, to: target.server)
                    } catch {
                        search.isBusy = search.isBusy || error.kind == .busy
                    }
                }
            }
        }
        return nil
    }
}

/// A replica or a shard that balancing may move off a server.
private struct Movable {
    let volume: VolumeID
    let bytes: UInt64
    let isShard: Bool
    let diskType: String

    static func all(on share: ServerShare, _ map: some ClusterMap) -> [Movable] {
        let key = share.server.key
        let replicas = map.volumes(on: key).compactMap { id -> Movable? in
            guard let replica = map.replicas(of: id).first(where: { $0.server.key == key }),
                replica.diskType == share.diskType
            else { return nil }
            return Movable(
                volume: id, bytes: replica.localSize, isShard: false, diskType: share.diskType)
        }
        let shards = map.shardVolumes(on: key).compactMap { id -> Movable? in
            guard let row = map.catalog[id], row.diskType == share.diskType,
                let shard = map.shards(of: id).first(where: {
                    $0.server.key == key && $0.encoding == row.encodings.listed.last?.encoding.id
                })
            else { return nil }
            return Movable(
                volume: id, bytes: shard.status.size, isShard: true, diskType: share.diskType)
        }
        return replicas + shards
    }
}

extension Planner {
    fileprivate func balance(
        _ item: Movable, from source: ConnectedServer, to target: ConnectedServer
    ) throws(Obstacle) -> Job {
        let id = item.volume
        guard let set = ReplicaSet(id, in: map),
            (scheduler.states[id]?.backOffs[.balance]?.retryAt ?? .zero) <= conditions.now
        else { throw Obstacle(.refused, "it cannot be moved now") }
        let job =
            item.isShard
            ? try ShardPlanner(planner: self, set: set).balance(from: source, to: target)
            : try balance(set.targeting(item.diskType), from: source, to: target)
        guard scheduler.running[id] == nil, scheduler.controlling[id] == nil,
            scheduler.slots.hasRoom(.transfer, on: source), scheduler.hasSlots(for: job, map)
        else { throw Obstacle(.busy, "it or its servers are busy") }
        return job
    }

    private func balance(
        _ set: ReplicaSet, from source: ConnectedServer, to target: ConnectedServer
    ) throws(Obstacle) -> Job {
        guard let member = set.members.first(where: { $0.server.key == source.key }),
            targets.whyIneligible(target, for: set) == nil
        else { throw Obstacle(.refused, "it cannot go there") }
        let others = set.members.filter { $0.server.key != source.key }
        guard others.count(onHostOf: target) <= others.count(onHostOf: source) else {
            throw Obstacle(.refused, "the host of \(target.url) has a replica")
        }
        guard
            set.row.replication.fit(others.map(\.server.location) + [target.location]) == set.wanted
        else {
            throw Obstacle(.refused, Targets<Map>.misplaced(target))
        }
        try preconditions(of: set).requireMovable()
        return move(.balance, member, of: set, to: target)
    }
}

extension Scheduler {
    var isBalancingWanted: Bool { settings.balanceInterval != nil || balance.wasRequested }

    /// Starts balancing even if the spread is below the automatic threshold.
    package mutating func requestBalance() { balance.request() }
}
