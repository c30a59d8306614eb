import Allocation
import Model
import ReplicaControl

/// Plans the job that turns an encoded volume into a plain one.
struct DecodingPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var preconditions: Preconditions<Map> { planner.preconditions(of: self.set) }

    /// The setting that the volume gets back.
    private var replication: ReplicaPlacement {
        self.set.row.encodings.plainReplication ?? self.set.row.replication
    }

    /// Plans to turn the members that stay into full replicas, and to drop the other members and
    /// the shards.
    ///
    /// With `force`, the files that the shards cannot supply are given up.
    func decode(force: Bool) throws(Obstacle) -> Job {
        guard set.isEncoded || set.row.encodings.plainReplication != nil else {
            var job = Job(.decode, set, [])
            job.remark = "it is not encoded"
            return job
        }
        if force, !set.bases.allSatisfy(\.isComplete) { return try decodeWithLoss() }
        try preconditions.requireRebasable()
        let rewrites = RewritePlanner(planner: planner, set: set, isTemporary: false)
        let sites = set.members.compactMap { rewrites.sites(for: $0).first }
        guard let enough = [sites.filter(\.isInPlace), sites].first(where: areEnough) else {
            return try moveToOtherServer(beside: sites, rewrites)
        }
        let staying = choose(among: enough.compactMap(\.member))
        for base in staying.compactMap(\.base) where !force {
            try preconditions.requireReadable(Base(base, in: set))
        }
        let keys = staying.map(\.server.key)
        if let site = enough.first(where: { !$0.isInPlace && keys.contains($0.server.key) }) {
            return rewrites.move(to: site, spare: [], .decode, then: .decoding)
        }
        return job(rebasing: staying, force: force, then: completion(keeping: staying))
    }

    /// Plans the rest of a forced decode, which includes the thin members that have returned meanwhile.
    ///
    /// Only the operator's job may give up files. If it ends early, the checker completes the decode
    /// once no member is thin.
    func restOfForcedDecode() throws(Obstacle) -> Job? {
        if set.responsive.contains(where: { $0.base != nil }) { return try decodeWithLoss() }
        // A new epoch excludes the missing members, whose thin replicas are then deleted when they return.
        if !set.missing.isEmpty, set.row.mode == .epochs, set.hasSource,
            set.responsive.count >= set.quorum
        {
            return Job(.decode, set, [.reconfigure(MemberChange()), .plan(.forcedDecoding)])
        }
        do {
            return try decode(force: false)
        } catch {
            guard error.kind == .busy, set.missing.isEmpty else { return nil }
            throw error
        }
    }

    /// Plans to give up the files that the shards cannot supply.
    private func decodeWithLoss() throws(Obstacle) -> Job {
        try preconditions.requireWarmLeader()
        if set.responsive.isEmpty { try preconditions.requireRebasable() }
        // The members that stay heal from those that are dropped, so those must also know which
        // files they lack.
        let rewrites = RewritePlanner(planner: planner, set: set, isTemporary: true)
        for member in set.responsive
        where member.base != nil && rewrites.sites(for: member).first?.isInPlace != true {
            throw rewrites.shortage(
                for: "a full replica, beside the thin one on \(member.server.url),")
        }
        // Members whose base is lost may be unable to reconcile. Once they are full replicas they
        // can, so the rest is planned then.
        let canComplete = (try? preconditions.requireRebasable()) != nil
        let rest =
            canComplete ? completion(keeping: choose(among: set.members)) : [.plan(.forcedDecoding)]
        let readersFirst = set.responsive.sorted { !$0.failsToReadObjects && $1.failsToReadObjects }
        return job(rebasing: readersFirst, force: true, then: rest)
    }

    /// Returns whether full replicas at `sites` satisfy the replication, or every member has a
    /// site.
    private func areEnough(_ sites: [RewriteSite]) -> Bool {
        sites.count == set.members.count
            || replication.fit(sites.map(\.server.location)) == replication.copies
    }

    /// Plans to move a thin replica that has no room to a server that has.
    private func moveToOtherServer(beside sites: [RewriteSite], _ rewrites: RewritePlanner<Map>)
        throws(Obstacle) -> Job
    {
        let held = sites.map(\.server.location)
        let others = rewrites.otherServers
        let all = held + others.map(\.server.location)
        let main = all.filter { replication.fit(all, main: $0) == replication.copies }
            .max { replication.fit(held, main: $0) < replication.fit(held, main: $1) }
        guard let main,
            let site = others.first(where: {
                replication.fit(held + [$0.server.location], main: main)
                    > replication.fit(held, main: main)
            })
        else {
            throw rewrites.shortage(
                for: "\(Quantity.count(replication.copies, "full replica")) (\(replication))")
        }
        let spare = set.members.filter { member in !sites.contains { $0.server === member.server } }
        return rewrites.move(to: site, spare: spare, .decode, then: .decoding)
    }

    /// Returns the members that stay; those that are full already go last.
    private func choose(among members: [ObservedReplica]) -> [ObservedReplica] {
        var staying = members
        while staying.count > replication.copies {
            let least = planner.leastUseful(staying, replication)
            let surplus = ([least] + staying).first { $0.base != nil } ?? least
            staying.removeAll { $0.directory == surplus.directory }
        }
        return staying
    }

    /// Returns the steps that drop the other members and the shards.
    private func completion(keeping staying: [ObservedReplica]) -> [Step] {
        let drop = set.members.map(\.directory).filter { !staying.map(\.directory).contains($0) }
        var change = MemberChange(drop: drop, replication: replication)
        change.transition = .toPlain
        change.retire = set.row.encodings.listed.map(\.encoding.id).filter {
            !set.isUsedByOutsider($0, planner.scheduler.states[set.id])
        }
        let removals: [Step] = drop.map { .remove($0, .proof) } + [.erasure(.removeRetired)]
        return [.verify(without: drop), .reconfigure(change)] + removals
    }

    /// Returns a job that turns the thin ones among `members` into full replicas, and then runs
    /// `rest`.
    private func job(rebasing members: [ObservedReplica], force: Bool, then rest: [Step]) -> Job {
        let thin = members.filter { $0.base != nil }
        let rebases = thin.map { Step.erasure(.rebase($0.directory, .full(acceptsLoss: force))) }
        var job = Job(.decode, set, rebases + rest, load: .compaction)
        job.claims = thin.map {
            RoomClaim($0.rewrittenSize, on: $0.server.key, in: $0.directory, for: set)
        }
        if rest != [.plan(.forcedDecoding)] { job.replication = replication }
        if set.isTiered { job.remark = TierFolder.pruneAdvice }
        if force { job.expectedShards = set.shardSets.flatMap(\.sources) }
        return job
    }
}
