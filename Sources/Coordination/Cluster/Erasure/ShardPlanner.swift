import Allocation
import Model
import ReplicaControl

/// Chooses the servers for a volume's shards, and plans the jobs that rebuild and move them.
struct ShardPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var map: Map { planner.map }
    private var state: VolumeSchedulingState? { planner.scheduler.states[self.set.id] }

    /// The failure domain of a new encoding, which the raised replication setting does not affect.
    var domain: FailureDomain {
        let row = self.set.row
        return self.set.isEncoded ? row.encodings.domain : .init(row.replication)
    }

    private func placement(of shards: ShardSet) -> ShardPlacement {
        ShardPlacement(shards, set.row.encodings.domain, isLeaving: map.isDrained)
    }

    // MARK: Servers

    /// Returns an upper bound on the size of a shard's file, for a base of `bytes`.
    private func fileSize(_ ratio: ShardRatio, bytes: UInt64) -> UInt64 {
        // A file has a header, a checksum for each page, and up to one page of padding per block.
        let share = bytes / UInt64(ratio.data)
        return share &+ share / 400 &+ 4608
    }

    func claims(_ targets: [ShardTarget], _ ratio: ShardRatio, bytes: UInt64) -> [RoomClaim] {
        targets.map { RoomClaim(fileSize(ratio, bytes: bytes), on: $0.server, for: set) }
    }

    /// Returns how many shards of a base of `bytes` a server can take, or throws why it takes none.
    ///
    /// The shards of a new encoding (`isNew`) may use the reserve where they replace older ones.
    private func room(
        on server: ConnectedServer, _ ratio: ShardRatio, bytes: UInt64,
        beside claim: RoomClaim? = nil, isNew: Bool = false
    )
        throws(Obstacle) -> Int
    {
        func refusal(_ text: String) -> Obstacle { Obstacle(.refused, "\(server.url) \(text)") }
        guard server.isWeed else { throw Obstacle(.refused, server.lacksErasureCoding) }
        guard !server.isSilent else { throw refusal("is not responding") }
        guard !map.isDrained(server) else { throw refusal("is being drained") }
        let capacity = map.capacity(of: server.key, diskType: set.row.diskType)
        guard !capacity.isClosed else { throw refusal("is in maintenance") }
        var room = Room(of: server, for: set, planner)
        if let claim, claim.server == server.key { room.take(claim) }
        let size = fileSize(ratio, bytes: bytes)
        let old = isNew ? set.base?.shards?.copies.filter { $0.server.key == server.key } ?? [] : []
        let replacing = room.shardCount(
            ofSize: size, replacing: old, isSameRatio: set.base?.shards?.ratio == ratio)
        // Only a rebuild may take what a vacuum would need.
        let adding = room.shardCount(
            ofSize: size, keepsReserve: set.shardSets.allSatisfy(\.isComplete))
        // One volume slot holds as many shards as a volume has data shards.
        let count = max(replacing, min(min(capacity.freeVolumes, ratio.total) * ratio.data, adding))
        guard count == 0 else { return count }
        if let shortage = room.shortage(of: size, needsSlot: false) {
            throw Obstacle(.refused, shortage)
        }
        throw refusal(
            adding == 0
                ? "has too little free space for a shard of \(Quantity.size(size)), and to vacuum it"
                : "has no free volume slot: raise its -max")
    }

    /// Returns the servers that have room for shards, or are among the `holders` of some.
    private func candidates(
        _ ratio: ShardRatio, bytes: UInt64, beside claim: RoomClaim? = nil,
        holders: [ConnectedServer] = [], isNew: Bool = false
    ) -> [ShardPlacement.Candidate] {
        let centers = (set.members.map(\.server) + holders).map(\.groups.dataCenter)
        return map.connectedServers.compactMap { server in
            let held = holders.count { $0.key == server.key }
            let free =
                (try? room(on: server, ratio, bytes: bytes, beside: claim, isNew: isNew)) ?? 0
            guard held + free > 0 else { return nil }
            return ShardPlacement.Candidate(
                server: server, room: held + free, held: held,
                fill: planner.targets.fill(server.key, set.row.diskType),
                isRemote: !centers.contains(server.groups.dataCenter))
        }
    }

    /// Returns the candidates without those to which a write has failed last, but at least half.
    private func trusted(_ candidates: [ShardPlacement.Candidate]) -> [ShardPlacement.Candidate] {
        let failed = (state?.failedTargets ?? []).suffix(candidates.count / 2)
        return candidates.filter { !failed.contains($0.server.key) }
    }

    /// Returns an obstacle that also says why servers take no shard.
    private func obstacle(_ text: String, _ ratio: ShardRatio, bytes: UInt64, isNew: Bool = false)
        -> Obstacle
    {
        let reasons = map.connectedServers.compactMap { server -> String? in
            do throws(Obstacle) {
                let count = try room(on: server, ratio, bytes: bytes, isNew: isNew)
                let size = Quantity.size(fileSize(ratio, bytes: bytes))
                return count < ratio.parity
                    ? "\(server.url) has room for only \(Quantity.count(count, "shard")) of \(size)"
                    : nil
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

    /// Places all shards for a base of `bytes`, if possible without servers that have failed.
    func possibleLayout(
        _ ratio: ShardRatio, _ asked: FailureDomain? = nil, bytes: UInt64,
        beside claim: RoomClaim? = nil
    ) -> Layout? {
        let all = candidates(ratio, bytes: bytes, beside: claim, isNew: true)
        for pool in state?.failedTargets.isEmpty == false ? [trusted(all), all] : [all] {
            var placement = ShardPlacement(ratio, asked ?? domain)
            let targets = placement.place(Array(0..<ratio.total), on: pool)
            if targets.count == ratio.total, placement.keepsRule { return (targets, placement) }
        }
        return nil
    }

    /// Returns the most economical of the usual ratios that the servers can hold.
    func fittingRatio(_ domain: FailureDomain? = nil, bytes: UInt64) -> ShardRatio? {
        [.standard, ShardRatio(data: 4, parity: 2)].compactMap(\.self).first {
            possibleLayout($0, domain, bytes: bytes) != nil
        }
    }

    /// Places all shards for a base of `bytes`, or throws with the ratio that would fit.
    func layout(_ ratio: ShardRatio, _ asked: FailureDomain?, bytes: UInt64) throws(Obstacle)
        -> Layout
    {
        if let layout = possibleLayout(ratio, asked, bytes: bytes) { return layout }
        throw tooFewPlaces(for: ratio, asked, bytes: bytes)
    }

    private func tooFewPlaces(for ratio: ShardRatio, _ asked: FailureDomain?, bytes: UInt64)
        -> Obstacle
    {
        let domain = asked ?? domain
        let needed = (ratio.total + ratio.parity - 1) / ratio.parity
        let advice =
            fittingRatio(domain, bytes: bytes).map { "use -shards=\($0), or add \(domain.noun)s" }
            ?? "add \(domain.noun)s" + (needed > 3 ? "; -shards=4+2 needs 3" : "")
        return obstacle(
            "\(ratio) needs \(needed) \(domain.noun)s with room to survive the loss of one"
                + (domain == .server || asked != nil ? "" : ", as the volume does now")
                + ": \(advice)",
            ratio, bytes: bytes, isNew: true)
    }

    // MARK: Rebuilding

    /// Plans to write the given shards again, even where they break the placement rule.
    func rebuild(_ numbers: [Int], of shards: ShardSet) throws(Obstacle) -> Job {
        let ratio = shards.ratio
        let bytes = shards.encoding.baseSize
        try requireReadable(shards)
        var placement = placement(of: shards)
        var targets: [ShardTarget] = []
        for number in numbers {
            // A damaged copy is replaced where it is, which needs no further slot.
            let old = shards.damaged.first {
                $0.number == number && !map.isDrained($0)
                    && state?.failedTargets.contains($0.server.key) != true
                    && Room(of: $0.server, for: set, planner).shardCount(
                        ofSize: $0.status.size, keepsReserve: false) > 0
            }
            guard let old else { continue }
            placement.add(old.server)
            targets.append(ShardTarget(number, on: old.server))
        }
        let rest = numbers.filter { number in !targets.contains { $0.location.number == number } }
        targets += placement.place(rest, on: trusted(candidates(ratio, bytes: bytes)))
        guard let first = targets.first else {
            throw obstacle("no server can take a shard: add one", ratio, bytes: bytes)
        }
        // After a failure, one server at a time shows which of them is at fault.
        if state?.errors[.rebuild] != nil { targets.removeAll { $0.server != first.server } }
        var job = job(.rebuild, shards, writing: targets)
        job.isUrgent = shards.protection.servers == 0
        return job
    }

    func requireReadable(_ shards: ShardSet) throws(Obstacle) {
        guard !shards.isReadable else { return }
        throw Obstacle(
            planner.conditions.isWarmingUp ? .busy : .refused,
            "only \(shards.readableCount) shards of volume \(set.id) are connected, and it needs "
                + "\(shards.ratio.data): start the other servers",
            lastResort:
                ", or give up the files that cannot be read (weed volume decode -force \(set.id))")
    }

    private func job(_ kind: Job.Kind, _ shards: ShardSet, writing targets: [ShardTarget]) -> Job {
        let encoding = shards.encoding
        var job = Job(kind, set, [.erasure(.rebuild(encoding.id, targets))], load: .transfer)
        job.ratio = shards.ratio
        job.shards = targets.map(\.location)
        job.bytes = encoding.baseSize
        job.servers = Set(targets.map(\.server)).sorted()
        job.claims = claims(targets, shards.ratio, bytes: encoding.baseSize)
        return job
    }

    // MARK: Moving

    /// Plans to delete the further copies of shards that have an intact one.
    func removalOfSurplus(_ shards: ShardSet) -> Job? {
        guard shards.copies.count > shards.ratio.total - shards.missing.count else {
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

    /// Plans to copy shards, and only then to delete the originals, so that protection never falls.
    private func move(
        _ kind: Job.Kind, _ moves: [(ObservedShard, ShardTarget)], of shards: ShardSet
    ) -> Job {
        var moves = moves
        // After a failure, one server at a time shows which of them is at fault.
        if state?.errors[kind] != nil, kind == .drain {
            moves = moves.filter { $1.server == moves[0].1.server }
        }
        var job = job(kind, shards, writing: moves.map(\.1))
        job.source = moves[0].0.server
        job.target = map.server(moves[0].1.server)
        // Within one server, the new copy replaces the old one.
        for (shard, target) in moves where target.server != shard.server.key {
            job.steps.append(
                .erasure(
                    .removeCopy(shard.status.id, from: shard.server.key, keeping: target.server)))
        }
        job.servers = Set(job.servers + moves.map(\.0.server.key)).sorted()
        return job
    }

    private func crowding(of shards: ShardSet) -> Obstacle {
        let ratio = shards.ratio
        let noun = set.row.encodings.domain.noun
        return obstacle(
            "no \(noun) may have more than \(ratio.parity) of its \(ratio) shards, and no other "
                + "\(noun) can take one: add one", ratio, bytes: shards.encoding.baseSize)
    }

    /// Plans to move shards off drained servers and directories, if there are any.
    func drain(_ shards: ShardSet) throws(Obstacle) -> Job? {
        guard shards.intact.contains(where: map.isDrained) else { return nil }
        let before = placement(of: shards)
        let leaving = before.kept.filter(map.isDrained)
        guard !leaving.isEmpty else { return nil }
        let all = candidates(shards.ratio, bytes: shards.encoding.baseSize)
        for pool in [trusted(all), all] {
            for moved in [leaving] + leaving.map({ [$0] }) {
                var after = moved.reduce(before) { $0.removing(from: $1.server) }
                let targets = after.place(moved.map(\.number), on: pool)
                guard targets.count == moved.count, after.excess <= before.excess else { continue }
                return move(.drain, Array(zip(moved, targets)), of: shards)
            }
        }
        throw crowding(of: shards)
    }

    /// Returns the strongest placement that the servers allow for existing shards.
    func ideal(for shards: ShardSet, _ domain: FailureDomain) -> ShardPlacement {
        let present = placement(of: shards)
        let encoding = shards.encoding
        func place(on pool: [ShardPlacement.Candidate]) -> ShardPlacement {
            var ideal = ShardPlacement(shards.ratio, domain)
            _ = ideal.place(present.kept.map(\.number), on: pool)
            return ideal
        }
        let all = candidates(shards.ratio, bytes: encoding.baseSize, holders: present.holders)
        let best = place(on: all)
        guard let failed = all.firstIndex(where: { $0.server.key == state?.failedTargets.last })
        else { return best }
        // A server to which a write has failed gets further shards only if nothing else helps.
        var others = all
        others[failed].room = others[failed].held
        let cautious = place(on: others)
        return cautious.keepsRule && cautious.strength > present.strength ? cautious : best
    }

    /// Throws unless moves can make the shards survive the loss of `domain`.
    func requireSpreadable(_ shards: ShardSet, over domain: FailureDomain) throws(Obstacle) {
        guard shards.isComplete else {
            throw Obstacle(
                .refused, "it lacks shards: repair it first (weed volume repair \(set.id))")
        }
        guard !ideal(for: shards, domain).keepsRule else { return }
        throw tooFewPlaces(for: shards.ratio, domain, bytes: shards.encoding.baseSize)
    }

    /// Returns the wider failure domain that an operator's replication setting asks of the shards.
    ///
    /// Throws if they cannot follow. A setting that reaches no further than the present one passes
    /// anyway, and so does any while members are lacking, because it may be the only way to go on.
    func domain(following setting: ReplicaPlacement) throws(Obstacle) -> FailureDomain? {
        let asked = FailureDomain(setting)
        guard let base = set.base?.shards, asked > set.row.encodings.domain else { return nil }
        do {
            try planner.preconditions(of: set).requireRebasable()
            try requireSpreadable(base, over: asked)
            return asked
        } catch {
            guard asked > FailureDomain(set.row.replication), set.isWhole else { return nil }
            throw Obstacle(
                error.kind,
                "with replication \(setting), its shards must survive the loss of a \(asked.noun) too, as "
                    + "after weed volume encode -survive=\(asked) \(set.id): \(error)")
        }
    }

    /// Plans the moves that make the shards survive more, if there are any.
    ///
    /// Throws if the shards break the rule, and no move helps.
    func spreading(of shards: ShardSet) throws(Obstacle) -> Job? {
        let present = placement(of: shards)
        guard !present.keepsRule || (isSettled(shards) && mayBeStronger(present)) else {
            return nil
        }
        let ideal = ideal(for: shards, present.domain)
        guard ideal.strength > present.strength else {
            if present.keepsRule { return nil }
            throw crowding(of: shards)
        }
        // A shard stays if its server has a place in the ideal; the others take the places left.
        var vacant = ideal.holders
        var surplus = [ObservedShard]()
        for shard in present.kept {
            if let place = vacant.firstIndex(where: { $0.key == shard.server.key }) {
                vacant.remove(at: place)
            } else {
                surplus.append(shard)
            }
        }
        return move(
            .placement, zip(surplus, vacant).map { ($0, ShardTarget($0.number, on: $1)) },
            of: shards)
    }

    /// Returns whether each shard has one copy, and the failure domain to be kept is known.
    private func isSettled(_ shards: ShardSet) -> Bool {
        shards.isComplete && shards.copies.count == shards.ratio.total
            && set.row.encodings.goal != nil && !planner.conditions.isWarmingUp
    }

    /// Returns whether the mere numbers of servers and hosts allow more, which is quick to tell.
    private func mayBeStronger(_ placement: ShardPlacement) -> Bool {
        let protection = placement.protection
        let ratio = placement.ratio
        let servers = map.connectedServers
        if protection.servers < Protection.limit(of: ratio, over: servers.count) { return true }
        guard protection.hosts < protection.servers else { return false }
        let hosts = Set(servers.map(\.groups.host)).count
        return protection.hosts < Protection.limit(of: ratio, over: hosts)
    }

    /// Plans to move a shard for balance, unless the volume would then survive less.
    func balance(from source: ConnectedServer, to target: ConnectedServer) throws(Obstacle) -> Job {
        guard let shards = set.base?.shards, isSettled(shards),
            let shard = shards.intact.first(where: { $0.server.key == source.key })
        else {
            throw Obstacle(
                planner.scheduler.running[set.id] == nil ? .refused : .busy,
                "its shards are not settled")
        }
        _ = try room(on: target, shards.ratio, bytes: shards.encoding.baseSize)
        let before = placement(of: shards)
        var after = before.removing(from: source)
        after.add(target)
        guard after.keepsRule, after.strength >= before.strength else {
            throw Obstacle(.refused, "\(target.url) has enough of its shards")
        }
        return move(.balance, [(shard, ShardTarget(shard.number, on: target))], of: shards)
    }
}
