internal import Allocation
internal import Model
internal import ReplicaControl

/// Plans the jobs that change what a volume's members read from: encode, vacuum, decode and retire.
struct EncodingPlanner<Map: ClusterMap> {
    /// The range of the number of members that an encode asks for.
    private static var memberCounts: ClosedRange<Int> { 3...5 }

    let planner: Planner<Map>
    let set: ReplicaSet

    private var map: Map { planner.map }
    private var row: VolumeRow { self.set.row }
    private var note: VolumeSchedulingState? { planner.scheduler.notes[self.set.id] }
    private var shardPlanner: ShardPlanner<Map> { ShardPlanner(planner: planner, set: self.set) }

    /// Whether all members are serving, and the protocol keeps them equal.
    var isSettled: Bool {
        self.set.canFence && self.set.isActive
            && !self.set.members.contains { $0.server.isSilent || row.isStranded($0) }
    }

    /// Throws unless the members may be rebased, which drops tombstones as any compaction does.
    private func requireRebasable() throws(Obstacle) {
        try planner.requireAllMembers(set)
        if set.members.count < set.quorum { try planner.requireWhole(set) }
        try planner.requireCompactable(set)
        guard isSettled else {
            let older = set.members.first { !$0.server.supports(.directives) }
            throw older.map { Obstacle(.refused, "\($0.server.lacksErasureCoding): upgrade it") }
                ?? Obstacle(.busy, "its replicas are being compared")
        }
    }

    private func requireRoom(forFull member: ObservedReplica) throws(Obstacle) {
        let free = map.capacity(of: member.server.key, diskType: row.diskType).freeBytes
        guard member.base != nil, let free, free <= member.liveSize else { return }
        throw Obstacle(
            .refused,
            "\(member.server.url) has \(Quantity.size(free)) free, and a full replica of volume "
                + "\(set.id) needs \(Quantity.size(member.liveSize))")
    }

    // MARK: Encoding

    func encode(_ wanted: ShardRatio?) throws(Obstacle) -> Job {
        guard let present = set.base?.encoding.ratio, wanted ?? present == present else {
            return try encodeAnew(wanted ?? planner.scheduler.settings.encodeRatio)
        }
        // An election may have interrupted the encode.
        let isDone = !row.isResizing && (raising() ?? rebasing() ?? retirement()) == nil
        var job =
            isDone
            ? Job(.encode, set, []) : Job(.encode, set, [.plan(.completion)], load: .compaction)
        (job.ratio, job.remark) = (present, isDone ? "it is already encoded as \(present)" : "")
        return job
    }

    private func encodeAnew(_ ratio: ShardRatio) throws(Obstacle) -> Job {
        try planner.requireErasureCoding()
        try planner.requireWhole(set)
        for member in set.members { try requireEncodable(member) }
        try requireRebasable()
        for base in set.bases { try shardPlanner.requireReadable(base) }
        guard row.encodings.listed.count < VolumeEncodings.limit / 2 else {
            throw Obstacle(.refused, "its earlier shards are still in use: see weed cluster status")
        }
        func rank(_ member: ObservedReplica) -> (UInt32, Int, Double) {
            (
                member.status?.damagedFiles ?? 0, member.base == nil ? 0 : 1,
                planner.fill(member.server.key, row.diskType)
            )
        }
        let members = set.members.sorted { rank($0) < rank($1) }
        let source = members[0]
        try requireRoom(forFull: source)
        let layout = try shardPlanner.layout(ratio, bytes: source.liveSize)
        let steps: [ErasureStep] =
            [
                .rebase(source.directory, .full(acceptsLoss: false)),
                .write(from: source.directory, ratio, shardPlanner.domain, layout.targets),
                .confirm,
            ] + members.map { .rebase($0.directory, .written) }
        var job = Job(
            .encode, set, [.prepare, .heal] + steps.map(Step.erasure), load: .compaction)
        (job.bytes, job.ratio, job.shards) = (
            source.liveSize, ratio, layout.targets.map(\.location)
        )
        // A vacuum keeps the setting, which an operator may have lowered.
        let isFirst = row.encodings.plainReplication == nil
        let keepsSetting = !isFirst && ratio == set.base?.encoding.ratio
        job.replication = keepsSetting ? row.replication : replication(for: layout.placement)
        if !isFirst, job.replication != row.replication {
            job.steps.append(.reconfigure(MemberChange(replication: job.replication)))
        }
        job.steps.append(.plan(.completion))
        return job
    }

    private func requireEncodable(_ member: ObservedReplica) throws(Obstacle) {
        guard member.server.supports(.shards) else {
            throw Obstacle(.refused, "\(member.server.lacksErasureCoding): upgrade it")
        }
        guard member.info.version >= 3 else {
            throw Obstacle(
                .refused, "it has format version \(member.info.version), and encoding needs 3")
        }
        guard member.status?.isIncomplete != true else {
            throw Obstacle(
                .refused,
                "the replica on \(member.server.url) has lost part of its data: see weed cluster status"
            )
        }
    }

    /// Returns the widest setting with which the members survive as many losses as the shards.
    private func replication(for placement: ShardPlacement) -> ReplicaPlacement {
        let counts = EncodingPlanner.memberCounts
        let wanted = min(max(placement.tolerance + 1, counts.lowerBound), counts.upperBound)
        let others = map.connectedServers.filter { server in
            placement.holders.contains { $0.key == server.key }
                && !set.members.contains { $0.server.key == server.key }
        }
        for copies in stride(from: wanted, to: set.wanted, by: -1) {
            let settings = row.replication.raised(
                to: copies, members: set.members.map(\.server.location),
                others: others.map(\.location))
            if let widest = settings.last { return widest }
        }
        return row.replication
    }

    /// Plans to return the space of deleted files: by a new encoding, or a decode if none is left.
    private func rewrite() throws(Obstacle) -> Job {
        guard let base = set.base, set.members.contains(where: { $0.info.files > 0 }) else {
            return try decode(force: false)
        }
        return try encodeAnew(base.encoding.ratio)
    }

    // MARK: Decoding

    func decode(force: Bool) throws(Obstacle) -> Job {
        guard set.isEncoded || row.encodings.plainReplication != nil else {
            var job = Job(.decode, set, [])
            job.remark = "it is not encoded"
            return job
        }
        let isLossy = force && !set.bases.allSatisfy(\.isComplete)
        func rebase(_ members: [ObservedReplica]) throws(Obstacle) -> [Step] {
            for member in members { try requireRoom(forFull: member) }
            return members.filter { $0.base != nil }.map {
                .erasure(.rebase($0.directory, .full(acceptsLoss: force)))
            }
        }
        func decoding(_ steps: [Step]) -> Job {
            var job = Job(.decode, set, steps, load: .compaction)
            if force { job.expectedShards = set.bases.flatMap(\.sources) }
            return job
        }
        if isLossy, planner.conditions.isWarmingUp { throw Planner<Map>.warmingUp }
        do throws(Obstacle) {
            try requireRebasable()
        } catch {
            // Members without a base may be unable to reconcile. Once they are full they can, and
            // the checker completes the decode.
            guard isLossy, !set.responsive.isEmpty else { throw error }
            return decoding(try rebase(set.responsive))
        }
        let replication = row.encodings.plainReplication ?? row.replication
        var (staying, drop) = (set.members, [DirectoryID]())
        while staying.count > replication.copies {
            let least = planner.leastUseful(staying, replication)
            let surplus = ([least] + staying).first { $0.base != nil } ?? least
            staying.removeAll { $0.directory == surplus.directory }
            drop.append(surplus.directory)
        }
        for base in staying.compactMap(\.base) where !force {
            try shardPlanner.requireReadable(ShardSet(base, among: set.shards))
        }
        var change = MemberChange(drop: drop, replication: replication)
        change.transition = .toPlain
        change.retire = row.encodings.listed.map(\.encoding.id).filter {
            !set.isUsedByOutsider($0, note)
        }
        // Those that stay heal from those that go, which must then know which files they lack.
        var steps = try rebase(isLossy ? set.members : staying)
        steps += [.verify(without: drop), .reconfigure(change)]
        steps += drop.map { .remove($0, .proof) } + [.erasure(.removeRetired)]
        var job = decoding(steps)
        job.replication = replication
        return job
    }

    // MARK: Finishing and undoing

    /// Plans to raise the replication setting of a volume that has a new ratio, or one member.
    func raising() -> Job? {
        guard isSettled, let base = set.base, base.isComplete else { return nil }
        // The earlier encoding stays listed until after this job, so a new leader sees the change.
        let hasNewRatio = row.encodings.listed.prefix { $0.encoding.id != base.encoding.id }
            .contains { $0.encoding.ratio != base.encoding.ratio }
        guard set.needsRaisedReplication || hasNewRatio else { return nil }
        let placement = ShardPlacement(base, .server)
        var change = MemberChange(replication: replication(for: placement))
        if row.encodings.plainReplication == nil {
            change.transition = .toEncoded
        } else {
            // An operator may have lowered the setting for lack of servers, so it stays until
            // they are back.
            let hasRoom = placement.holders.allSatisfy { holder in
                set.members.contains { $0.server.key == holder.key }
                    || planner.whyIneligible(holder, for: set) == nil
            }
            guard hasRoom, placement.keepsRule, change.replication != row.replication
            else { return nil }
        }
        return Job(.replication, set, [.reconfigure(change)])
    }

    /// Plans to switch the remaining members to the newest encoding in use.
    func rebasing(without leaving: DirectoryID? = nil) -> Job? {
        guard let base = set.base else { return nil }
        let id = base.encoding.id
        let behind = set.members.filter {
            $0.base?.id != id && $0.server.supports(.shards) && $0.status?.isIncomplete == false
                && $0.directory != leaving
        }
        guard !behind.isEmpty, set.isWhole, base.isComplete,
            ShardPlacement(base, row.encodings.domain).keepsRule, (try? requireRebasable()) != nil
        else { return nil }
        let steps = [.verify(id)] + behind.map { ErasureStep.rebase($0.directory, .existing(id)) }
        return Job(.rebase, set, [.prepare] + steps.map(Step.erasure), load: .compaction)
    }

    /// Plans to retire the encodings that no member uses, and to delete their shards.
    func retirement() -> Job? {
        guard set.isWhole, isSettled, raising() == nil else { return nil }
        if !set.isEncoded, row.encodings.plainReplication != nil {
            var job = try? decode(force: false)
            job?.kind = .retire
            return job
        }
        var change = MemberChange()
        change.retire = row.encodings.listed.map(\.encoding.id).filter { id in
            !set.members.contains { $0.base?.id == id } && !set.isUsedByOutsider(id, note)
        }
        guard !change.retire.isEmpty, set.bases.allSatisfy(\.isComplete) else { return nil }
        let steps: [Step] =
            [.verify(without: [])] + set.bases.map { .erasure(.verify($0.encoding.id)) }
            + [.reconfigure(change), .erasure(.removeRetired)]
        return Job(.retire, set, steps, load: .scan)
    }

    /// Plans to delete a stranded non-member, which cannot rejoin and may block a repair.
    func removalOfStranded() -> Job? {
        let blocking =
            set.isWhole ? [] : set.unlisted.filter { !planner.mayHaveUniqueFiles($0, set) }
        guard set.hasSource, !set.members.contains(where: row.isStranded),
            let replica = (set.leftovers + blocking).first(where: {
                row.isStranded($0) && !$0.server.isSilent
            })
        else { return nil }
        return planner.cleanup(replica, of: set)
    }

    // MARK: Requests

    /// Plans to rebuild the shards and to add the members that an encoded volume lacks.
    func repair() throws(Obstacle) -> Job {
        var job: Job
        if let rebuild = try requestedRebuild() {
            job = rebuild
        } else if set.isWhole {
            for base in set.bases { try shardPlanner.requireReadable(base) }
            return Job(.repair, set, [])
        } else if let removal = removalOfStranded() {
            job = removal
        } else {
            job = try planner.replacement(in: set)
        }
        job.kind = .repair
        job.steps.append(.plan(.repair))
        return job
    }

    private func requestedRebuild() throws(Obstacle) -> Job? {
        guard let base = set.bases.last(where: { !$0.isComplete && $0.isReadable }) else {
            return nil
        }
        if set.isWhole { return try shardPlanner.rebuild(base.lacking, of: base) }
        // A rebuild that cannot succeed must not keep the volume from getting its members.
        guard note?.isBeyondRepair != true else { return nil }
        return try? shardPlanner.rebuild(base.lacking, of: base)
    }

    /// Plans to delete the unlisted shards.
    func discardShards() throws(Obstacle) -> Job {
        guard !set.unlistedShards.isEmpty else {
            throw Obstacle(.notFound, "volume \(set.id) has no unlisted shards")
        }
        // Only the replicas' reports show that none of them reads from these shards.
        try planner.requireErasureCoding()
        guard !planner.conditions.isWarmingUp else { throw Planner<Map>.warmingUp }
        if set.isLive {
            try planner.requireAllMembers(set)
            guard set.isActive else { throw Obstacle(.busy, "its replicas are being reconciled") }
        }
        return Job(.remove, set, [.erasure(.removeUnlisted)])
    }

    /// Plans the next part of a running job, or returns `nil` if the goal is reached.
    func continuation(_ goal: Goal) throws(Obstacle) -> Job? {
        switch goal {
        case .encoding(let ratio): return try encode(ratio)
        case .vacuum: return try rewrite()
        case .repair: return try repair()
        case .completion:
            // A member that has gone missing meanwhile is entitled to the repair delay.
            guard set.missing.isEmpty else { return nil }
            guard isSettled else { throw Obstacle(.busy, "its replicas are being reconciled") }
            var job = raising() ?? rebasing() ?? retirement()
            if job == nil, row.isResizing, !set.isWhole { job = try planner.replacement(in: set) }
            job?.steps.append(.plan(goal))
            return job
        }
    }
}

extension Planner {
    static var warmingUp: Obstacle { Obstacle(.busy, "volume servers are still reconnecting") }

    /// Throws unless the masters can record encodings.
    func requireErasureCoding() throws(Obstacle) {
        if let blocker = map.erasureBlocker { throw Obstacle(.refused, blocker) }
        guard !map.catalog.isEnabled else { return }
        throw Obstacle(
            .refused, "erasure coding needs every master to run this release without -holdUpgrade")
    }
}
