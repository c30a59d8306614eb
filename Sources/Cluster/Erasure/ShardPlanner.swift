internal import Allocation
internal import Model
internal import ReplicaControl

/// Chooses the servers for a volume's shards, and plans the jobs that rebuild and move them.
struct ShardPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var map: Map { planner.map }
    private var note: VolumeSchedulingState? { planner.scheduler.notes[self.set.id] }

    /// The failure domain of a new encoding, which the raised replication setting does not affect.
    var domain: VolumeEncodings.FailureDomain {
        let row = self.set.row
        return self.set.isEncoded ? row.encodings.domain : .init(row.replication)
    }

    private func placement(of shards: ShardSet) -> ShardPlacement {
        ShardPlacement(shards, set.row.encodings.domain, isLeaving: map.isDrained)
    }

    // MARK: Servers

    /// Returns how many shards of `size` bytes a server can take, or throws why it takes none.
    private func room(on server: ConnectedServer, _ ratio: ShardRatio, size: UInt64)
        throws(Obstacle) -> Int
    {
        func refusal(_ text: String) -> Obstacle { Obstacle(.refused, "\(server.url) \(text)") }
        guard server.supports(.shards) else { throw Obstacle(.refused, server.lacksErasureCoding) }
        guard !server.isSilent else { throw refusal("is not responding") }
        guard !map.isDrained(server) else { throw refusal("is being drained") }
        let capacity = map.capacity(of: server.key, diskType: set.row.diskType)
        guard capacity.freeVolumes > 0 else { throw refusal("has no free volume slot") }
        var free = capacity.freeBytes ?? .max
        for job in planner.scheduler.running.values where job.volume != set.id {
            guard let ratio = job.ratio else { continue }
            let count = UInt64(job.shards.count { $0.server == server.address })
            free -= min(free, job.bytes / UInt64(ratio.data) &* count)
        }
        guard free > size else { throw refusal("has too little free space") }
        return min(
            min(capacity.freeVolumes, ratio.total) * ratio.data, Int(clamping: free / max(1, size)))
    }

    private func candidates(_ ratio: ShardRatio, size: UInt64) -> [ShardPlacement.Candidate] {
        let centers = set.members.map(\.server.location.dataCenter)
        return map.connectedServers.compactMap { server in
            guard let room = try? room(on: server, ratio, size: size) else { return nil }
            return ShardPlacement.Candidate(
                server: server, room: room, fill: planner.fill(server.key, set.row.diskType),
                isRemote: !centers.contains(server.location.dataCenter))
        }
    }

    /// Returns the candidates without those to which a write has failed last, but at least half.
    private func trusted(_ candidates: [ShardPlacement.Candidate]) -> [ShardPlacement.Candidate] {
        let failed = (note?.failedTargets ?? []).suffix(candidates.count / 2)
        return candidates.filter { !failed.contains($0.server.key) }
    }

    /// Returns an obstacle that also says why servers take no shard.
    private func obstacle(_ text: String, _ ratio: ShardRatio, size: UInt64) -> Obstacle {
        let reasons = map.connectedServers.compactMap { server -> String? in
            do throws(Obstacle) {
                _ = try room(on: server, ratio, size: size)
                return nil
            } catch {
                return error.description
            }
        }
        return Obstacle(
            planner.conditions.isWarmingUp ? .busy : .refused,
            text + (reasons.isEmpty ? "" : " (\(reasons.listed(8, separator: "; ")))"))
    }

    // MARK: New encodings

    typealias Layout = (targets: [ShardTarget], placement: ShardPlacement)

    private func possibleLayout(_ ratio: ShardRatio, bytes: UInt64) -> Layout? {
        var placement = ShardPlacement(ratio, domain)
        let targets = placement.place(
            Array(0..<ratio.total), on: candidates(ratio, size: bytes / UInt64(ratio.data)))
        return targets.count == ratio.total && placement.keepsRule ? (targets, placement) : nil
    }

    /// Returns the most economical of the usual ratios that the servers can hold.
    func fittingRatio(bytes: UInt64) -> ShardRatio? {
        [.standard, ShardRatio(data: 4, parity: 2)].compactMap(\.self).first {
            possibleLayout($0, bytes: bytes) != nil
        }
    }

    /// Places all shards for a base of `bytes`, or throws with the ratio that would fit.
    func layout(_ ratio: ShardRatio, bytes: UInt64) throws(Obstacle) -> Layout {
        if let layout = possibleLayout(ratio, bytes: bytes) { return layout }
        let needed = (ratio.total + ratio.parity - 1) / ratio.parity
        let advice =
            fittingRatio(bytes: bytes).map { "use -shards=\($0), or add \(domain.noun)s" }
            ?? "add \(domain.noun)s" + (needed > 3 ? "; -shards=4+2 needs 3" : "")
        throw obstacle(
            "\(ratio) needs \(needed) \(domain.noun)s with room to survive the loss of one"
                + (domain == .server ? "" : ", as the volume does now") + ": \(advice)",
            ratio, size: bytes / UInt64(ratio.data))
    }

    // MARK: Rebuilding

    /// Plans to write the given shards again, even where they break the placement rule.
    func rebuild(_ numbers: [Int], of shards: ShardSet) throws(Obstacle) -> Job {
        let (ratio, size) = (shards.encoding.ratio, shards.encoding.shardSize)
        try requireReadable(shards)
        var placement = placement(of: shards)
        var targets: [ShardTarget] = []
        for number in numbers {
            // A damaged copy is replaced where it is, which needs no further slot.
            let old = shards.damaged.first {
                $0.number == number && !map.isDrained($0)
                    && note?.failedTargets.contains($0.server.key) != true
            }
            guard let old else { continue }
            placement.add(old.server)
            targets.append(ShardTarget(number, on: old.server))
        }
        let rest = numbers.filter { number in !targets.contains { $0.location.number == number } }
        targets += placement.place(rest, on: trusted(candidates(ratio, size: size)))
        guard let first = targets.first else {
            throw obstacle("no server can take a shard: add one", ratio, size: size)
        }
        // After a failure, one server at a time shows which of them is at fault.
        if note?.errors[.rebuild] != nil { targets.removeAll { $0.server != first.server } }
        var job = job(.rebuild, shards, writing: targets)
        job.isUrgent = shards.tolerance == 0
        return job
    }

    func requireReadable(_ shards: ShardSet) throws(Obstacle) {
        guard !shards.isReadable else { return }
        throw Obstacle(
            planner.conditions.isWarmingUp ? .busy : .refused,
            "only \(shards.readableCount) shards of volume \(set.id) are connected, and it needs "
                + "\(shards.encoding.ratio.data): start the other servers, or give up the files "
                + "that cannot be read (weed volume decode -force \(set.id))")
    }

    private func job(_ kind: Job.Kind, _ shards: ShardSet, writing targets: [ShardTarget]) -> Job {
        let encoding = shards.encoding
        var job = Job(kind, set, [.erasure(.rebuild(encoding.id, targets))], load: .transfer)
        (job.ratio, job.shards) = (encoding.ratio, targets.map(\.location))
        (job.bytes, job.servers) = (encoding.baseSize, Set(targets.map(\.server)).sorted())
        return job
    }

    // MARK: Moving

    /// Plans to delete the further copies of shards that have an intact one.
    func removalOfSurplus(_ shards: ShardSet) -> Job? {
        guard shards.copies.count > shards.encoding.ratio.total - shards.missing.count else {
            return nil
        }
        let steps = placement(of: shards).kept.flatMap { kept in
            shards.copies.filter { $0.number == kept.number && !$0.isSameCopy(as: kept) }.map {
                Step.erasure(
                    .removeCopy($0.status.id, from: $0.server.key, keeping: kept.server.key))
            }
        }
        return steps.isEmpty ? nil : Job(.cleanup, set, steps, load: .scan)
    }

    private func move(
        _ kind: Job.Kind, _ shard: ObservedShard, of shards: ShardSet, to target: ConnectedServer
    ) -> Job {
        var job = job(kind, shards, writing: [ShardTarget(shard.number, on: target)])
        (job.source, job.target) = (shard.server, target)
        // Within one server, the new copy replaces the old one.
        guard target.key != shard.server.key else { return job }
        job.steps.append(
            .erasure(.removeCopy(shard.status.id, from: shard.server.key, keeping: target.key)))
        job.servers.append(shard.server.key)
        return job
    }

    /// Plans to move one of `movable` to where it breaks the rule at `gain` fewer levels.
    private func move(
        _ kind: Job.Kind, oneOf movable: [ObservedShard], of shards: ShardSet, gain: Int
    ) throws(Obstacle) -> Job {
        let (ratio, size) = (shards.encoding.ratio, shards.encoding.shardSize)
        let (all, placement) = (candidates(ratio, size: size), placement(of: shards))
        for shard in movable {
            let rest = placement.removing(from: shard.server)
            let limit = rest.overflow(on: shard.server) - gain
            let better = all.filter { rest.overflow(on: $0.server) <= limit }
            guard let target = rest.best(of: trusted(better)) else { continue }
            return move(kind, shard, of: shards, to: target)
        }
        let noun = placement.domain.noun
        throw obstacle(
            "no \(noun) may have more than \(ratio.parity) of its \(ratio) shards, and no other "
                + "\(noun) can take one: add one", ratio, size: size)
    }

    /// Plans to move a shard off a drained server or directory, if there is one.
    func drain(_ shards: ShardSet) throws(Obstacle) -> Job? {
        guard shards.intact.contains(where: map.isDrained) else { return nil }
        let leaving = placement(of: shards).kept.filter(map.isDrained)
        return leaving.isEmpty ? nil : try move(.drain, oneOf: leaving, of: shards, gain: 0)
    }

    /// Plans to move a shard that breaks the rule, if there is one.
    func correctPlacement(of shards: ShardSet) throws(Obstacle) -> Job? {
        let placement = placement(of: shards)
        guard !placement.keepsRule else { return nil }
        return try move(.placement, oneOf: placement.kept, of: shards, gain: 1)
    }

    /// Plans to move a shard for balance, unless the volume would then survive less.
    func balance(from source: ConnectedServer, to target: ConnectedServer) throws(Obstacle) -> Job {
        guard let shards = set.base, shards.isComplete,
            shards.copies.count == shards.encoding.ratio.total,
            let shard = shards.intact.first(where: { $0.server.key == source.key })
        else { throw Obstacle(.refused, "its shards are not settled") }
        _ = try room(on: target, shards.encoding.ratio, size: shards.encoding.shardSize)
        let before = placement(of: shards)
        var after = before.removing(from: source)
        after.add(target)
        guard after.keepsRule, after.tolerance >= before.tolerance else {
            throw Obstacle(.refused, "\(target.url) has enough of its shards")
        }
        return move(.balance, shard, of: shards, to: target)
    }
}

extension ConnectedServer {
    /// The reason to give if the server is below ``ProtocolLevel/shards``.
    var lacksErasureCoding: String {
        "\(url) runs SeaweedFS or a release without erasure coding"
    }
}
