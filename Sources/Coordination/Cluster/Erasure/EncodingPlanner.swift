import Allocation
import Model
import ReplicaControl

/// Plans the requests that encode a volume or concern an encoded one, and their later parts.
struct EncodingPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var map: Map { planner.map }
    private var preconditions: Preconditions<Map> { planner.preconditions(of: self.set) }
    private var row: VolumeRow { self.set.row }
    private var state: VolumeSchedulingState? { planner.scheduler.states[self.set.id] }
    private var shardPlanner: ShardPlanner<Map> { ShardPlanner(planner: planner, set: self.set) }
    private var driver: EncodingDriver<Map> { EncodingDriver(planner: planner, set: self.set) }

    // MARK: Encoding

    /// Plans to encode the volume with the ratio `wanted`, or with its usual ratio if that is
    /// `nil`.
    ///
    /// The shards must survive the loss of a `domain`, if one is given. A volume that already has
    /// the ratio keeps its shards, and the job only spreads them or completes an interrupted
    /// encode.
    func encode(_ wanted: ShardRatio?, domain: FailureDomain?) throws(Obstacle) -> Job {
        guard !set.isTiered else {
            throw Obstacle(.refused, "it is tiered: decode it first (weed volume decode \(set.id))")
        }
        let plain = row.encodings.plainReplication ?? row.replication
        if let domain, domain < FailureDomain(plain) {
            throw Obstacle(
                .refused,
                "its replication \(plain) survives the loss of a \(FailureDomain(plain).noun), and its "
                    + "shards must too: leave out -survive, or first lower the replication"
                    + (set.isEncoded ? ", after weed volume decode \(set.id)" : "")
            )
        }
        guard let base = set.base?.shards, wanted == nil || wanted == base.encoding.ratio else {
            return try encodeAnew(wanted ?? planner.usualRatio(of: set), domain)
        }
        let present = base.ratio
        var steps: [Step] = []
        var warning: String?
        if let domain, domain != row.encodings.domain || !set.protection.survivesLoss(of: domain) {
            try preconditions.requireRebasable()
            try shardPlanner.requireSpreadable(base, over: domain)
            steps = [.reconfigure(MemberChange(domain: domain)), .plan(.protection)]
            let placement = shardPlanner.ideal(for: base, domain)
            let setting = ThinReplicaPlanner(planner: planner, set: set).setting(for: placement)
            warning =
                EncodingForecast(before: set.protection, placement: placement, setting: setting)
                .warning
        } else if row.isResizing || driver.nextJob() != nil {
            // An election has interrupted the encode.
            steps = [.plan(.completion)]
        }
        var job = Job(.encode, set, steps, load: steps.isEmpty ? .light : .compaction)
        job.ratio = present
        job.remark = steps.isEmpty ? "it is already encoded as \(present)" : warning ?? ""
        return job
    }

    /// Returns the members, the best source for a new base first; throws unless one can be written.
    func sources() throws(Obstacle) -> [ObservedReplica] {
        try preconditions.requireWhole()
        for member in set.members { try requireEncodable(member) }
        try preconditions.requireRebasable()
        for base in set.bases { try preconditions.requireReadable(base) }
        guard row.encodings.listed.count < VolumeEncodings.limit / 2 else {
            throw Obstacle(.refused, "its earlier shards are still in use: see weed cluster status")
        }
        // Prefer fewer damaged files, then a full replica, then a server that has not failed
        // lately, then an emptier server.
        func rank(_ member: ObservedReplica) -> (UInt32, Int, Int, Double) {
            (
                member.status?.damagedFiles ?? 0, member.base == nil ? 0 : 1,
                state?.failedTargets.firstIndex(of: member.server.key) ?? -1,
                planner.targets.fill(member.server.key, row.diskType)
            )
        }
        return set.members.sorted { rank($0) < rank($1) }
    }

    /// Plans to write new shards from a full replica, which is first moved to a site with room if
    /// necessary.
    private func encodeAnew(_ ratio: ShardRatio, _ domain: FailureDomain?) throws(Obstacle) -> Job {
        let members = try sources()
        let rewrites = RewritePlanner(planner: planner, set: set, isTemporary: true)
        var (site, layout) = try findRoom(for: ratio, domain, from: members, rewrites)
        // The setting is chosen again after the encode, and then protection comes before headroom.
        let thinReplicas = ThinReplicaPlanner(planner: planner.keeping(.nowhere), set: set)
        let thinClaims = try ThinRoom(planner: planner, set: set).claims(
            for: thinReplicas.setting(for: layout.placement),
            beside: shardPlanner.claims(layout.targets, ratio, bytes: members[0].liveSize))
        if !thinClaims.isEmpty {
            (site, layout) = try EncodingPlanner(
                planner: planner.settingAside(thinClaims), set: set
            )
            .findRoom(for: ratio, domain, from: members, rewrites)
        }
        let setting = thinReplicas.setting(for: layout.placement)
        let diskBytes = (set.diskSize, Footprint(set).encoded(ratio, copies: setting.copies))
        let forecast = EncodingForecast(
            before: set.protection, placement: layout.placement, setting: setting)
        guard site.isInPlace, let source = site.member else {
            var job = rewrites.move(
                to: site, spare: members, .encode, then: .encoding(ratio, domain))
            job.ratio = ratio
            job.diskBytes = diskBytes
            job.remark = forecast.warning ?? ""
            return job
        }
        let others = members.filter { $0.directory != source.directory }
        let steps: [ErasureStep] =
            [
                .rebase(source.directory, .full(acceptsLoss: false)),
                .write(from: source.directory, ratio, layout.placement.domain, layout.targets),
                .confirm,
            ] + ([source] + others).map { .rebase($0.directory, .written) }
        var job = Job(.encode, set, [.prepare, .heal] + steps.map(Step.erasure), load: .compaction)
        job.steps.append(.plan(domain == nil ? .completion : .protection))
        job.bytes = source.liveSize
        job.ratio = ratio
        job.shards = layout.targets.map(\.location)
        job.claims = [site.claim] + shardPlanner.claims(layout.targets, ratio, bytes: job.bytes)
        job.claims += thinClaims
        job.replication = setting
        job.diskBytes = diskBytes
        job.remark = forecast.warning ?? ""
        return job
    }

    /// Plans a new encoding that must not wait, and so uses the disks' headroom as a last resort.
    private func encodeSparingly(_ ratio: ShardRatio, _ domain: FailureDomain?) throws(Obstacle)
        -> Job
    {
        let sparing = EncodingPlanner(planner: planner.keeping(.whereLeft), set: set)
        if let job = try? sparing.encodeAnew(ratio, domain) { return job }
        return try encodeAnew(ratio, domain)
    }

    /// Returns the first site for the full replica that also leaves room for the shards.
    private func findRoom(
        for ratio: ShardRatio, _ domain: FailureDomain?, from members: [ObservedReplica],
        _ rewrites: RewritePlanner<Map>
    ) throws(Obstacle) -> (RewriteSite, ShardPlanner<Map>.Layout) {
        let bytes = members.map(\.liveSize).max() ?? 0
        let bestLayout = try shardPlanner.layout(ratio, domain, bytes: bytes)
        func first(of sites: [RewriteSite]) -> (RewriteSite, ShardPlanner<Map>.Layout)? {
            for site in sites {
                // The compaction of a full member frees at least what it took.
                if site.isInPlace, site.member?.base == nil { return (site, bestLayout) }
                let layout = shardPlanner.possibleLayout(
                    ratio, domain, bytes: bytes, beside: site.claim)
                if let layout { return (site, layout) }
            }
            return nil
        }
        let onMembers = members.flatMap(rewrites.sites)
        // A full member may still be compacted, because its server can give up its reserve file.
        let usingReserve = members.filter { $0.base == nil }.map(rewrites.home)
        // The sites that need no move come first, then other disks, and other servers last.
        let preferred = onMembers.filter(\.isInPlace) + onMembers.filter { !$0.isInPlace }
        guard let found = first(of: preferred + usingReserve) ?? first(of: rewrites.otherServers)
        else { throw rewrites.shortage(for: "new shards and a full replica") }
        return found
    }

    /// Throws unless the member's server, format and data allow encoding.
    private func requireEncodable(_ member: ObservedReplica) throws(Obstacle) {
        guard member.server.isWeed else {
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

    /// Plans to return the space of deleted files: by a new encoding, or a decode if none is left.
    private func rewrite() throws(Obstacle) -> Job? {
        guard let base = set.base, set.hasFiles else {
            return try DecodingPlanner(planner: planner, set: set).decode(force: false)
        }
        guard let ratio = base.encoding.ratio, !set.isTiered else { return nil }
        return try encodeSparingly(ratio, nil)
    }

    // MARK: Repairing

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

    /// Plans to rebuild the shards and to add the members that an encoded volume lacks.
    func repair() throws(Obstacle) -> Job {
        var job: Job
        if let rebuild = try requestedRebuild() {
            job = rebuild
        } else if set.isWhole {
            for base in set.bases { try preconditions.requireReadable(base) }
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

    /// Plans the rebuild of lacking shards for a repair, or returns `nil` if there is none to do
    /// first.
    private func requestedRebuild() throws(Obstacle) -> Job? {
        guard let base = set.shardSets.last(where: { !$0.isComplete && $0.isReadable }) else {
            return nil
        }
        if set.isWhole { return try shardPlanner.rebuild(base.lacking, of: base) }
        // A rebuild that cannot succeed must not keep the volume from getting its members.
        guard state?.isBeyondRepair != true else { return nil }
        return try? shardPlanner.rebuild(base.lacking, of: base)
    }

    /// Plans to delete the unlisted shards.
    func discardShards() throws(Obstacle) -> Job {
        guard !set.unlistedShards.isEmpty else {
            throw Obstacle(.notFound, "volume \(set.id) has no unlisted shards")
        }
        // Only the replicas' reports show that none of them reads from these shards.
        try preconditions.requireWarmLeader()
        if set.isLive {
            try preconditions.requireAllMembers()
            try preconditions.requireActive()
        }
        return Job(.remove, set, [.erasure(.removeUnlisted)])
    }

    /// Plans the next part of a running job, or returns `nil` if the goal is reached.
    func continuation(_ goal: Goal) throws(Obstacle) -> Job? {
        switch goal {
        case .encoding(let ratio, let domain): return try encodeSparingly(ratio, domain)
        case .decoding: return try DecodingPlanner(planner: planner, set: set).decode(force: false)
        case .forcedDecoding:
            return try DecodingPlanner(planner: planner, set: set).restOfForcedDecode()
        case .vacuum: return try rewrite()
        case .diskType(let type):
            try preconditions.requireActive()
            return try MigrationPlanner(planner: planner, set: set.targeting(type)).requestedMove()
        case .repair: return try repair()
        case .completion, .protection:
            // A member that has gone missing meanwhile is entitled to the repair delay.
            guard set.missing.isEmpty else { return nil }
            guard set.isSettled else { throw Obstacle(.busy, "its replicas are being reconciled") }
            var job = driver.nextJob()
            if job == nil, row.isResizing, !set.isWhole { job = try planner.replacement(in: set) }
            if job == nil, goal == .protection, let base = set.base?.shards {
                job = try shardPlanner.spreading(of: base)
                if job == nil, !set.isWellPlaced { job = try planner.correctPlacement(of: set) }
            }
            job?.steps.append(.plan(goal))
            return job
        }
    }
}
