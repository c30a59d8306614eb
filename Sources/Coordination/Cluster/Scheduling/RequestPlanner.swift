import Allocation
import Model
import ReplicaControl

extension JobRequest {
    fileprivate var removesShards: Bool { self == .delete || self == .discardShards }

    fileprivate var appliesToDeletedVolume: Bool {
        switch self {
        case .discardShards, .discardUpload, .delete, .deleteInCollection, .remove, .accept: true
        case .create, .move, .changeDiskType, .repair, .setReplication, .join, .discard, .merge,
            .forget, .vacuum, .audit, .encode, .decode, .verifyShards, .tier, .degrade:
            false
        }
    }

    var kind: Job.Kind {
        switch self {
        case .create: .create
        case .move, .changeDiskType: .move
        case .repair: .repair
        case .setReplication, .degrade: .replication
        case .join: .join
        case .remove, .discard, .discardShards, .discardUpload: .remove
        case .delete, .deleteInCollection: .delete
        case .merge: .merge
        case .accept: .accept
        case .forget: .forget
        case .vacuum: .vacuum
        case .audit: .audit
        case .encode: .encode
        case .tier: .tier
        case .decode: .decode
        case .verifyShards: .verify
        }
    }
}

/// Turns a ``JobRequest`` into a job, or refuses it.
///
/// The steps that the leader also takes by itself, such as a move, come from ``Planner``.
struct RequestPlanner<Map: ClusterMap> {
    let planner: Planner<Map>

    private var map: Map { planner.map }

    /// Plans the requests that need no row, and passes on the others.
    func plan(_ request: JobRequest, for id: VolumeID) throws(Obstacle) -> Job {
        if case .create(let info, let servers, let preallocate, let timeout, let isNamed) = request
        {
            return try create(
                info, servers, .create(servers, preallocate: preallocate, timeout: timeout),
                isNamed: isNamed)
        }
        if case .discard(let server) = request { return try discard(id, on: server) }
        guard let set = ReplicaSet(includingShards: id, in: map) else {
            throw Obstacle(.notFound, "volume \(id) is not on any connected server")
        }
        guard id <= map.acceptedVolumeID || (set.hasOnlyShards && request.removesShards) else {
            return try planOutsideCatalog(request, for: set)
        }
        guard !set.isProvisional else { throw Obstacle(.busy, "volume \(id) is being adopted") }
        if let job = try ExtractionPlanner(planner: planner, set: set).plan(request) { return job }
        guard set.isLive || request.appliesToDeletedVolume else {
            throw Obstacle(.notFound, "volume \(id) was deleted")
        }
        return try plan(request, for: set)
    }

    /// Plans a request for a volume whose id is too high for the catalog; it can only be deleted.
    private func planOutsideCatalog(_ request: JobRequest, for set: ReplicaSet) throws(Obstacle)
        -> Job
    {
        if case .remove(let server, let rule, let isTool) = request, isTool || rule != .proof {
            let directory = try replica(on: server, of: set).directory
            return Job(.remove, set, [.remove(directory, rule == .proof ? .force : rule)])
        }
        if request == .delete {
            return Job(.delete, set, set.replicas.map { .remove($0.directory, .force) })
        }
        throw Obstacle(.refused, "its id is too far above the cluster's largest volume id")
    }

    private func plan(_ request: JobRequest, for set: ReplicaSet) throws(Obstacle) -> Job {
        let encodings = EncodingPlanner(planner: planner, set: set)
        switch request {
        case .create, .discard: preconditionFailure("\(request.kind) needs no row")
        case .encode where !set.kind.canBeEncoded, .tier where !set.kind.canBeEncoded:
            throw Obstacle(.refused, "it holds the names of a bucket, which change too often")
        case .discardShards: return try encodings.discardShards()
        case .delete: return delete(set)
        case .deleteInCollection(let name): return try delete(set, ifIn: name)
        case .remove(let server, let rule, let isTool):
            return try remove(from: server, of: set, rule, isTool: isTool)
        case .accept(let server): return try accept(server, in: set)
        case .move(let source, let target): return try move(set, from: source, to: target)
        case .setReplication(let replication):
            // One setting may be asked of many volumes, so names keep what they need, and do not fail.
            let names = NamesPlanner(planner: planner, set: set)
            return try change(set, to: names?.raised(replication) ?? replication)
        case .degrade(let server): return try degrade(set, to: server)
        case .join(let server): return try join(server, set)
        case .merge(let server): return try merge(set, including: server)
        case .changeDiskType(let type):
            try planner.preconditions(of: set).requireWhole()
            let migration = MigrationPlanner(planner: planner, set: set.targeting(type))
            var idle = Job(.move, set, [])
            idle.remark = "it is already on \(DiskTypeName.shown(type))"
            return try migration.requestedMove() ?? idle
        case .vacuum(let threshold, let isAutomatic):
            let policy = VacuumPolicy(planner: planner, usual: threshold)
            return try vacuum(set, isAutomatic ? policy.threshold(for: set) : threshold)
        case .audit: return Job(.audit, set, [.audit], load: .differences)
        case .encode(let ratio, _, let domain): return try encodings.encode(ratio, domain: domain)
        case .decode(let force):
            return try DecodingPlanner(planner: planner, set: set).decode(force: force)
        case .tier: return try TierPlanner(planner: planner, set: set).tier()
        case .discardUpload: return TierPlanner(planner: planner, set: set).discardUpload()
        case .verifyShards:
            return Job(.verify, set, set.isEncoded ? [.erasure(.scrub)] : [], load: .scan)
        case .repair where set.isEncoded: return try encodings.repair()
        case .repair: return set.isWhole ? Job(.repair, set, []) : try planner.replacement(in: set)
        case .forget: return try forget(set)
        }
    }

    private func delete(_ set: ReplicaSet, ifIn collection: String) throws(Obstacle) -> Job {
        let open = set.replicas.compactMap(\.observed)
        guard let other = open.first(where: { !$0.info.collection.isExactly(collection) }) else {
            return delete(set)
        }
        throw Obstacle(
            .refused,
            "volume \(set.id) is in collection \"\(other.info.collection)\" on \(other.server.url); to "
                + "delete it all the same: weed volume delete \(set.id)")
    }

    private func forget(_ set: ReplicaSet) throws(Obstacle) -> Job {
        let id = set.id
        guard set.members.isEmpty else {
            throw Obstacle(.refused, "volume \(id) is not lost: it is on \(set.urls)")
        }
        // A connected stale replica would at once re-enter the catalog as a member.
        if let url = set.replicas.lazy.compactMap(\.observed).first?.server.url {
            throw Obstacle(
                .refused,
                "volume \(id) has a stale replica on \(url): go on with it (weed volume accept "
                    + "-node=\(url.shellWord) \(id)), or delete the volume")
        }
        return Job(.forget, set, [.record(.drop(id, revision: set.row.revision))])
    }

    private func connected(_ key: ServerKey) throws(Obstacle) -> ConnectedServer {
        guard let server = map.server(key) else {
            throw Obstacle(.invalid, "a volume server of the request has disconnected")
        }
        return server
    }

    private func replica(on key: ServerKey, of set: ReplicaSet) throws(Obstacle) -> ObservedReplica
    {
        guard let replica = set.replica(on: key) else {
            throw Obstacle(.notFound, "volume \(set.id) is not on \(try connected(key).url)")
        }
        return replica
    }

    private func create(_ info: VolumeInfo, _ keys: [ServerKey], _ step: Step, isNamed: Bool)
        throws(Obstacle)
        -> Job
    {
        let old = ReplicaSet(info.id, in: map)
        if let old,
            old.row.stage != .deleted || old.replicas.contains(where: { $0.observed != nil })
        {
            throw Obstacle(.refused, "volume \(info.id) exists already")
        }
        if let bucket = CollectionKind(info.collection).bucketOfNames,
            !map.catalog.buckets[bucket].names.isEmpty
                || planner.scheduler.running.values.contains(where: {
                    $0.kind == .create && $0.collection == info.collection
                })
        {
            throw Obstacle(.refused, "bucket \(bucket) has a names volume already")
        }
        let directories = try keys.map { key throws(Obstacle) in
            try connected(key).directories.map(\.id)
        }
        var row = VolumeRow(creating: info, in: directories, after: old?.row)
        row.keepsOneCopy = isNamed && info.replication.copies == 1
        var job = Job(.create, volume: info.id)
        job.collection = row.collection
        job.diskType = row.diskType
        job.steps = [.record(.put(row)), step]
        // The last disk needs no epoch, but only an activation stores how many copies are wanted.
        let isOnLastDisk = keys.allSatisfy { (try? connected($0))?.isDiskServer == true }
        if keys.count > 1 || (isOnLastDisk && row.goal != nil) {
            job.steps.append(.reconfigure(MemberChange()))
        }
        return job
    }

    private func move(_ set: ReplicaSet, from source: ServerKey?, to wanted: ServerKey?)
        throws(Obstacle) -> Job
    {
        guard !set.members.isEmpty else {
            throw Obstacle(.refused, "volume \(set.id) is not on any connected server")
        }
        guard let key = source ?? (set.members.count == 1 ? set.members[0].server.key : nil) else {
            throw Obstacle(
                .invalid,
                "volume \(set.id) is on \(set.urls): choose a replica with source= (-from in weed "
                    + "volume move)")
        }
        guard let member = set.members.first(where: { $0.server.key == key }) else {
            throw Obstacle(.refused, "\(try connected(key).url) has no current replica of it")
        }
        try planner.preconditions(of: set).requireMovable()
        let set = set.targeting(member.diskType)
        let others = set.members.filter { $0.server.key != key }
        guard let wanted else {
            let target = try planner.targets.choose(
                for: set, staying: others, near: member.server.location.dataCenter,
                mustComplete: false)
            return planner.move(.move, member, of: set, to: target)
        }
        let target = try connected(wanted)
        guard target.isWeed else {
            throw Obstacle(.refused, target.lacksMoves)
        }
        if let why = planner.targets.whyIneligible(target, for: set) {
            throw Obstacle(.refused, why)
        }
        let replication = set.row.replication
        let staying = others.filter { !map.isDrained($0) }.map(\.server.location)
        guard replication.fit(staying + [target.location]) > replication.fit(staying) else {
            throw Obstacle(
                .refused,
                "replication \(replication) does not allow it: \(Targets<Map>.misplaced(target))")
        }
        return planner.move(.move, member, of: set, to: target)
    }

    /// Plans a change of the replication setting that an operator has asked for.
    private func change(_ set: ReplicaSet, to replication: ReplicaPlacement) throws(Obstacle) -> Job
    {
        let shards = ShardPlanner(planner: planner, set: set)
        guard replication != set.row.replication || set.members.count > replication.copies else {
            guard let domain = try shards.domain(following: replication) else {
                // Asking for the one copy that a volume has makes that a choice.
                var row = set.row
                row.keepsOneCopy = replication.copies == 1 && map.catalog.storesChoices
                return Job(.replication, set, row == set.row ? [] : [.record(.put(row))])
            }
            return Job(.replication, set, [.reconfigure(MemberChange(domain: domain))])
        }
        try planner.preconditions(of: set).requireAllMembers()
        if set.isEncoded, !set.isTiered, replication.copies == 1, set.members.count > 1 {
            throw Obstacle(
                .refused,
                "the replicas of an encoded volume hold its index and deletes, so it needs at least "
                    + "two: decode it first (weed volume decode \(set.id))")
        }
        if replication.copies > 1 {
            try ThinReplicaPlanner(planner: planner, set: set).requireLasting(replication)
        }
        return try planner.resize(
            set, to: replication, domain: shards.domain(following: replication))
    }

    /// Plans a single commit, so that no interruption can leave the volume with a lower setting.
    private func degrade(_ set: ReplicaSet, to key: ServerKey) throws(Obstacle) -> Job {
        guard set.responsive.contains(where: { $0.server.key == key }) else {
            throw Obstacle(.refused, "\(try connected(key).url) has no current replica of it")
        }
        guard set.row.mode != .single else { return Job(.replication, set, []) }
        guard set.row.encodings.listed.isEmpty else {
            throw Obstacle(.refused, "an encoded volume needs two replicas")
        }
        if set.lacksMembers { try planner.preconditions(of: set).requireAllMembers() }
        guard set.row.mode == .epochs else {
            throw Obstacle(
                set.canLeaveCompatibility ? .busy : .refused,
                "volume \(set.id) is in compatibility mode: see weed status")
        }
        let change = MemberChange(
            drop: set.members.filter { $0.server.key != key }.map(\.directory),
            replication: set.row.replication, goesAlone: true)
        return Job(.replication, set, [.reconfigure(change)])
    }

    private func join(_ key: ServerKey, _ set: ReplicaSet) throws(Obstacle) -> Job {
        let replica = try replica(on: key, of: set)
        guard set.row[replica.directory] != .member else {
            return Job(.join, set, [.reconfigure(MemberChange())])
        }
        try ToolRules(set: set).checkJoin(of: replica)
        var row = set.row
        row.expectCopy(in: [replica.directory])
        let isFenced = set.canFence(with: replica)
        let change = MemberChange(
            add: key, drop: set.isWhole ? [] : set.missing.prefix(1).map(\.directory))
        let steps: [Step] =
            [.record(.put(row))] + (isFenced ? [.catchUp(key)] : []) + [.reconfigure(change)]
        var job = Job(.join, set, steps)
        job.target = replica.server
        return job
    }

    private func remove(
        from key: ServerKey, of set: ReplicaSet, _ rule: RemovalRule, isTool: Bool
    ) throws(Obstacle) -> Job {
        guard let victim = set.replicas.first(where: { $0.server?.key == key && !$0.hasVanished })
        else {
            throw Obstacle(.notFound, "volume \(set.id) is not on \(try connected(key).url)")
        }
        let id = victim.directory
        // Members on SeaweedFS do not count as remaining.
        // An admin tool deletes them without asking the leader, so they may already be gone.
        let isLast = set.replicas.allSatisfy {
            $0.role != .member || $0.directory == id || $0.server?.isWeed == false
        }
        // Nothing can be proven for a deleted volume, or for the last replica that a tool deletes.
        let rule = rule == .proof && (!set.isLive || (isTool && isLast)) ? .force : rule
        guard rule != .proof || set.members.contains(where: { $0.directory != id }) else {
            throw Obstacle(
                .refused,
                "no other replica of volume \(set.id) is connected: its files would be lost")
        }
        var steps: [Step] = []
        if isTool, victim.role == .member {
            // A tool's copies are full replicas, and the checker's rebase waits for its lock.
            let rebase = EncodingDriver(planner: planner, set: set).rebasing(without: id)
            try ToolRules(set: set).checkRemoval(of: victim, rebases: rebase != nil)
            steps += rebase?.steps ?? []
        }
        if rule == .proof {
            steps.append(.verify(without: [id]))
            if victim.role == .member {
                steps.append(.reconfigure(MemberChange(drop: [id], permitsFewer: true)))
            }
        }
        steps.append(.remove(id, rule))
        var job = Job(.remove, set, steps, load: steps.count > 1 ? .scan : .light)
        job.source = victim.server
        return job
    }

    /// Plans the deletion of an unlisted replica that cannot be opened.
    ///
    /// The removal step needs a directory, but heartbeats do not say which one holds this replica.
    /// The server's first directory stands in for it.
    private func discard(_ id: VolumeID, on key: ServerKey) throws(Obstacle) -> Job {
        let server = try connected(key)
        let isListed = ReplicaSet(id, in: map)?.replicas.contains { $0.server?.key == key } == true
        guard map.absence(of: id, on: key) == .failed, !isListed,
            let directory = server.directories.first
        else {
            throw Obstacle(
                .notFound, "\(server.url) has no unlisted replica of it that cannot be opened")
        }
        var job = Job(.remove, volume: id)
        job.source = server
        job.steps = [.remove(directory.id, .force)]
        return job
    }

    private func delete(_ set: ReplicaSet) -> Job {
        var row = set.row
        let here = set.replicas.filter {
            $0.observed != nil || [.failed, .unmounted].contains($0.absence)
        }
        row.delete(including: here.map(\.directory))
        var job = Job(
            .delete, set, [.record(.put(row))] + here.map { .remove($0.directory, .force) })
        let freezing = ExtractionPlanner(planner: planner, set: set).freezingOfLateHolders
        if !set.shards.isEmpty || !freezing.isEmpty {
            job.steps += freezing + [.erasure(.removeRetired)]
            if set.shards.allSatisfy({ $0.status.collection.isExactly(row.collection) }) {
                job.steps.append(.erasure(.removeUnlisted))
            }
        }
        let away = set.missing.filter { $0.server == nil }
            .compactMap { map.catalog.directories[$0.directory]?.url }
        if !away.isEmpty {
            job.remark =
                "the replicas on \(away.listed(8)) are deleted when those servers return"
        }
        if set.isTiered { job.remark += (away.isEmpty ? "" : "; ") + TierFolder.pruneAdvice }
        return job
    }

    private func merge(_ set: ReplicaSet, including key: ServerKey?) throws(Obstacle) -> Job {
        try planner.preconditions(of: set).requireAllMembers()
        var all = set.members
        if let key { all.append(try replica(on: key, of: set)) }
        if let legacy = all.first(where: { !$0.isWeed }) {
            throw Obstacle(
                .refused,
                "\(legacy.server.url) runs SeaweedFS: upgrade it, or use "
                    + "volume.check.disk in the SeaweedFS shell")
        }
        let isMember = set.members.contains { $0.server.key == key }
        let change = MemberChange(merges: true, mergeSource: isMember ? nil : key)
        return Job(.merge, set, [.reconfigure(change)], load: .scan)
    }

    private func accept(_ key: ServerKey?, in set: ReplicaSet) throws(Obstacle) -> Job {
        var row = set.row
        if set.members.isEmpty {
            let open = set.replicas.compactMap(\.observed)
            guard let key = key ?? (open.count == 1 ? open[0].server.key : nil) else {
                throw open.isEmpty
                    ? Obstacle(.refused, "no replica of volume \(set.id) is connected")
                    : Obstacle(
                        .invalid,
                        "volume \(set.id) has replicas on \(open.map(\.server.url).listed(8)): "
                            + "choose one with -node")
            }
            row.accept(try replica(on: key, of: set))
        } else {
            guard set.lacksMembers,
                key == nil || set.members.contains(where: { $0.server.key == key })
            else {
                throw Obstacle(
                    .refused,
                    "only a stale replica can be accepted, and only if no current replica is "
                        + "connected: volume \(set.id) is on \(set.urls)")
            }
            row.abandonMissing(of: set)
            // The operator gives up the missing members' changes, so no merge may bring them back.
            row.resumption?.dataFiles = []
        }
        row.resizeAtOnce()
        var job = Job(.accept, set, [.record(.put(row))])
        if row.members.count < set.row.replication.writeQuorum {
            job.remark =
                "it had no second replica at the time; weed status shows whether it still needs one"
        }
        return job
    }

    private func vacuum(_ set: ReplicaSet, _ threshold: Double) throws(Obstacle) -> Job {
        // Compaction drops the tombstones that a merge with a missing member would need.
        guard set.isWhole || set.lacksOnlyUnwritableReplicas else {
            throw Obstacle(.refused, "volume \(set.id) is under-replicated")
        }
        guard set.members.allSatisfy({ !$0.info.isReadOnly || $0.info.readOnlyCanDelete }) else {
            throw Obstacle(.refused, "volume \(set.id) is read-only")
        }
        try planner.preconditions(of: set).requireCompactable()
        // An operator may give up the chance to undelete, but not the last version of an object.
        if let hold = UndoWindow(set, planner).hold, hold == .lateNames {
            throw Obstacle(.refused, hold.reason)
        }
        guard !set.isEncoded else {
            return Job(.vacuum, set, [.plan(.vacuum(threshold: threshold))], load: .compaction)
        }
        var job = Job(.vacuum, set, [.compact(threshold: threshold)], load: .compaction)
        guard set.members.contains(where: { $0.reclaimableShare > threshold }) else { return job }
        let rewrites = RewritePlanner(planner: planner, set: set, isTemporary: true)
        for member in set.members {
            // Without a site the server still tries, because it can give up its reserve file.
            let site = rewrites.sites(for: member).first ?? rewrites.home(of: member)
            job.claims.append(site.claim)
            guard !site.isInPlace, let directory = site.claim.directory else { continue }
            job.steps.insert(.moveToDirectory(from: member.directory, to: directory), at: 0)
        }
        return job
    }
}
