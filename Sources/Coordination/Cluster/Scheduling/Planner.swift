import Allocation
import Model
import ReplicaControl

/// Builds the steps of a job and chooses its source; ``Targets`` chooses where replicas go.
///
/// This is a class because every check of a volume hands it on, and its fields are costly to copy.
final class Planner<Map: ClusterMap> {
    let map: Map
    let conditions: Conditions
    let scheduler: Scheduler
    let terms: RoomTerms

    init(map: Map, conditions: Conditions, scheduler: Scheduler, terms: RoomTerms = RoomTerms()) {
        self.map = map
        self.conditions = conditions
        self.scheduler = scheduler
        self.terms = terms
    }

    var targets: Targets<Map> { Targets(planner: self) }

    func preconditions(of set: ReplicaSet) -> Preconditions<Map> {
        Preconditions(planner: self, set: set)
    }

    /// Plans the job for a request against the current cluster state.
    func plan(_ request: JobRequest, for id: VolumeID) throws(Obstacle) -> Job {
        try waitingForRoom { planner throws(Obstacle) in
            try RequestPlanner(planner: planner).plan(request, for: id)
        }
    }

    // MARK: Adding replicas

    /// Plans to add one member to a volume that is not whole, without the repair delay.
    func replacement(in set: ReplicaSet) throws(Obstacle) -> Job {
        if ReplicaEvidence(set).mayMembersBeStale {
            throw Obstacle(
                conditions.isWarmingUp ? .busy : .refused,
                "these masters have not seen all replicas of volume \(set.id), so those on "
                    + "\(set.urls) may be stale: start the other servers",
                lastResort: ", or give up their changes (weed volume accept \(set.id))")
        }
        if set.responsive.count >= set.wanted {
            // Enough members are responding, so give up the missing ones instead of replacing them.
            var row = set.row
            row.abandonMissing(of: set)
            return Job(.repair, set, [.record(.put(row))])
        }
        if let job = rejoin(set) ?? readmission(set) { return job }
        return try repair(set)
    }

    /// Plans a job that brings a *leftover* replica up to date and makes it a member.
    ///
    /// A leftover is a former member or an unfinished copy. If the volume is moving to another rack
    /// (`relocation`), the leftover must fit the new placement. Returns `nil` if none is suitable.
    func rejoin(_ set: ReplicaSet, toward relocation: Relocation? = nil) -> Job? {
        guard set.canFence, set.hasSource else { return nil }
        guard let candidate = leftover(of: set, toward: relocation) else { return nil }
        let key = candidate.server.key
        let change = MemberChange(add: key, drop: replaced(in: set))
        var job = Job(.rejoin, set, [.catchUp(key), .reconfigure(change)], load: .differences)
        job.target = candidate.server
        job.servers = [key]
        return job
    }

    /// Returns a leftover replica whose location would improve the placement.
    private func leftover(of set: ReplicaSet, toward relocation: Relocation?) -> ObservedReplica? {
        let replication = set.row.replication
        let staying = healthyMembers(set).map(\.server.location)
        // An unwritable replica still lets a lone member take deletes.
        let isNeeded = staying.count < set.quorum
        let unwritable = UnwritableReplicas(planner: self, set: set)
        return set.leftovers.first { replica in
            let place = replica.server.location
            let isWanted =
                relocation?.wants(place, beside: staying)
                ?? (replication.fit(staying + [place]) > replication.fit(staying))
            return isWanted && replica.isWeed && !replica.server.isSilent
                && !set.isUnlinked(replica) && !set.row.isStranded(replica)
                && (isNeeded || unwritable.mayRejoin(replica))
        }
    }

    /// Plans a job that makes an unlisted replica a member, if the members have all its changes.
    func readmission(_ set: ReplicaSet) -> Job? {
        guard set.hasSource || set.row.mode == .compatibility,
            let candidate = readmissible(in: set)
        else { return nil }
        let key = candidate.server.key
        let change = MemberChange(add: key, drop: replaced(in: set))
        let steps: [Step] =
            (set.canFence(with: candidate) ? [.catchUp(key)] : []) + [.reconfigure(change)]
        var job = Job(.join, set, steps, load: .scan)
        job.target = candidate.server
        return job
    }

    private func readmissible(in set: ReplicaSet) -> ObservedReplica? {
        let replication = set.row.replication
        let staying = healthyMembers(set).map(\.server.location)
        return set.unlisted.first { replica in
            guard !mayHaveUniqueFiles(replica, set), !replica.server.isSilent,
                !set.isUnlinked(replica), !set.row.isStranded(replica),
                replica.info.collection.isExactly(set.row.collection),
                replica.info.ttl == set.row.ttl
            else { return false }
            guard set.canFence(with: replica) else {
                return set.members.contains { LegacyEvidence.areAlike($0.info, replica.info) }
            }
            return !map.isDrained(replica)
                && replication.fit(staying + [replica.server.location]) > replication.fit(staying)
        }
    }

    /// Returns `true` unless the catalog or a comparison proves the replica has no unique changes.
    func mayHaveUniqueFiles(_ replica: ObservedReplica, _ set: ReplicaSet) -> Bool {
        !ReplicaEvidence(set).provesStale(replica)
            && scheduler.states[set.id]?.uniqueFiles(in: replica.directory, of: set) != 0
    }

    /// Plans the next job toward one more member, which is usually a copy to a new server.
    ///
    /// An encoded volume may first need a setting that the remaining servers can satisfy. A volume
    /// that moves to another rack may have a leftover there, which only needs to rejoin.
    func repair(_ set: ReplicaSet) throws(Obstacle) -> Job {
        try waitingForRoom { planner throws(Obstacle) in
            try planner.onAnyDiskType(
                of: set, usually: set.row.diskType, planner.repairOnOneDiskType)
        }
    }

    /// Plans for the disk type to which the volume can move now, or else for any that it may be on.
    ///
    /// Neither a move that cannot happen nor one that is half done may block a repair or a drain.
    private func onAnyDiskType(
        of set: ReplicaSet, usually usual: String, _ plan: (ReplicaSet) throws(Obstacle) -> Job
    ) throws(Obstacle) -> Job {
        let lifeCycle = LifeCycle(planner: self, set: set)
        var others = Set(set.members.map(\.diskType) + [lifeCycle.refugeWhileEmpty ?? usual])
        if case .move(let due) = lifeCycle.dueStep, due != usual {
            if lifeCycle.isHalfMoved || lifeCycle.canTake(.migrate),
                let job = try? plan(set.targeting(due))
            {
                return job
            }
            others.insert(due)
        }
        do {
            return try plan(set.targeting(usual))
        } catch {
            for type in others.subtracting([usual]).sorted() {
                if let job = try? plan(set.targeting(type)) { return job }
            }
            throw error
        }
    }

    private func repairOnOneDiskType(_ set: ReplicaSet) throws(Obstacle) -> Job {
        let staying = healthyMembers(set)
        // Among equally good sources, one with an idle disk lets the copy start now.
        let idle = staying.filter {
            scheduler.slots.hasRoom(.transfer, on: $0.server, in: [$0.directory])
        }
        guard let source = (idle + staying).min(by: { $0.sourceRank < $1.sourceRank }) else {
            throw Obstacle(.refused, "no usable replica of volume \(set.id) is connected")
        }
        // An encoded volume whose setting lacks servers gets another one, if that costs no member.
        let thin = ThinReplicaPlanner(planner: self, set: set)
        if staying.count == set.members.count && staying.count > 1,
            let setting = thin.substitute(
                atLeast: max(ThinSetting.usualCopies.lowerBound, staying.count))
        {
            return Job(.repair, set, [.reconfigure(MemberChange(replication: setting))])
        }
        let lost = set.missing.compactMap { map.catalog.directories[$0.directory]?.dataCenter }
        let relocation = relocation(of: set, members: staying)
        if let relocation, var job = rejoin(set, toward: relocation) {
            job.kind = .repair
            return job
        }
        let target: ConnectedServer
        do {
            target = try targets.choose(
                for: set, staying: staying, near: lost.first ?? source.server.location.dataCenter,
                mustComplete: false, allowsSeaweedFS: true, toward: relocation)
        } catch {
            guard error.kind == .refused, let job = try unblockRepair(of: set, toward: relocation)
            else { throw error }
            return job
        }
        let key = target.key
        let isFenced = set.canFence(with: target)
        let (row, preparation) = preparationForCopy(of: set, isFenced: isFenced)
        var steps =
            preparation + [.copy(to: key, diskType: set.diskType)]
            + (isFenced ? [.catchUp(key)] : [])
        let drop = replaced(in: set).filter { row[$0] == .member }
        steps.append(.reconfigure(MemberChange(add: key, drop: drop)))
        var job = Job(.repair, set, steps, load: .transfer)
        job.source = source.server
        job.target = target
        job.servers = [source.server.key, key]
        job.claims = [RoomClaim(set.copySize(), on: key, for: set)]
        if let relocation {
            job.remark =
                "too few servers are eligible beside its replicas, so the volume moves to rack "
                + "\(relocation.main.rack) of data center \(relocation.main.dataCenter)"
        }
        return job
    }

    /// Returns the row that a repair needs before it copies, and the steps that bring it about.
    private func preparationForCopy(of set: ReplicaSet, isFenced: Bool) -> (VolumeRow, [Step]) {
        var row = set.row
        // Missing members are given up if the others are not known to be current, or if there is no
        // fence. The copy is then safe only because an under-replicated volume rejects writes.
        if !isFenced || !set.hasSource, !set.missing.isEmpty { row.abandonMissing(of: set) }
        // An open adoption would admit the unfinished copy as a member.
        row.completeAdoption()
        // A server that cannot be fenced takes writes only in compatibility mode.
        if !isFenced { row.enterCompatibility() }
        var steps: [Step] = row == set.row ? [] : [.record(.put(row))]
        if row.mode != set.row.mode {
            steps.append(.reconfigure(MemberChange(replication: row.replication)))
        }
        return (row, steps)
    }

    /// Plans to let a non-member rejoin a volume for which no other server is eligible.
    private func unblockRepair(of set: ReplicaSet, toward relocation: Relocation?) throws(Obstacle)
        -> Job?
    {
        var row = set.row
        let state = scheduler.states[set.id]
        if state?.errors[.compare] == nil,
            ReplicaEvidence(set).unproven.contains(where: {
                state?.uniqueFiles(in: $0.directory, of: set) == nil
            })
        {
            throw Obstacle(.busy, "a replica that is no member is being compared")
        }
        if let job = UnwritableReplicas(planner: self, set: set).clearance() { return job }
        if var job = UnopenableReplicas(planner: self, set: set).removal() {
            job.kind = .repair
            return job
        }
        // Non-member replicas may occupy every eligible server, and they cannot rejoin while
        // the volume waits for a missing member. Drop that member to unblock them.
        let waitsForMember = (!set.hasSource && !set.missing.isEmpty) || row.stage == .adopting
        guard set.isWeed, waitsForMember else { return nil }
        let candidate = leftover(of: set, toward: relocation) ?? readmissible(in: set)
        guard candidate != nil else { return nil }
        row.abandonMissing(of: set)
        return Job(.repair, set, [.record(.put(row))])
    }

    /// Returns a plan to move the whole volume to another rack, if one is needed and possible.
    ///
    /// It is needed when the replication setting cannot be met while `members` stay where they are.
    private func relocation(of set: ReplicaSet, members: [ObservedReplica]) -> Relocation? {
        // A relocation ends with moves, which require directives.
        guard set.isWeed else { return nil }
        let pool = map.connectedServers.filter {
            $0.isWeed && targets.canHoldMember($0, of: set)
        }
        return Relocation(
            set.row.replication, members: members.map(\.server.location),
            pool: pool.map(\.location), isDrained: members.allSatisfy(map.isDrained))
    }

    /// Returns the responsive members that are not stranded, and did not fail in the last reconfiguration.
    func healthyMembers(_ set: ReplicaSet) -> [ObservedReplica] {
        let failing = scheduler.states[set.id]?.failing ?? []
        return set.responsive.filter { !failing.contains($0.directory) && !set.row.isStranded($0) }
    }

    /// Returns the missing or failing member that a new member replaces.
    ///
    /// The result is empty if the volume has fewer members than its replication setting requires.
    private func replaced(in set: ReplicaSet) -> [DirectoryID] {
        guard set.row.members.count >= set.wanted else { return [] }
        let healthyMembers = healthyMembers(set).map(\.directory)
        return Array(set.row.members.filter { !healthyMembers.contains($0) }.prefix(1))
    }

    /// Plans to delete a non-member, after the members were verified.
    func cleanup(_ replica: ObservedReplica, of set: ReplicaSet) -> Job {
        let id = replica.directory
        var job = Job(.cleanup, set, [.verify(without: [id]), .remove(id, .proof)], load: .scan)
        job.source = replica.server
        return job
    }

    /// Plans to commit a setting and drop surplus members; the checker then adds or moves replicas.
    func resize(_ set: ReplicaSet, to replication: ReplicaPlacement, domain: FailureDomain? = nil)
        throws(Obstacle) -> Job
    {
        var staying = set.members
        while staying.count > replication.copies {
            let surplus = leastUseful(staying, replication).directory
            staying.removeAll { $0.directory == surplus }
        }
        let drop = set.members.map(\.directory).filter { id in
            !staying.contains { $0.directory == id }
        }
        var steps: [Step] = drop.isEmpty ? [] : [.verify(without: drop)]
        steps.append(
            .reconfigure(MemberChange(drop: drop, replication: replication, domain: domain)))
        steps += drop.map { .remove($0, .proof) }
        if !set.isWeed { steps.append(.configure(replication)) }
        return Job(.replication, set, steps, load: drop.isEmpty ? .light : .scan)
    }

    // MARK: Moves

    func drain(_ member: ObservedReplica, of set: ReplicaSet) throws(Obstacle) -> Job {
        try preconditions(of: set).requireMovable()
        return try onAnyDiskType(of: set, usually: member.diskType) { set throws(Obstacle) in
            try drainOnOneDiskType(member, of: set)
        }
    }

    private func drainOnOneDiskType(_ member: ObservedReplica, of set: ReplicaSet) throws(Obstacle)
        -> Job
    {
        let local = moveWithinServer(.drain, member, of: set)
        // Another server copies from the best member, and so does not depend on a failing disk.
        let isSound =
            member.status?.damagedFiles == 0 && !member.info.isReadOnly
            && scheduler.states[set.id]?.failedTargets.last != member.server.key
        if let local, isSound { return local }
        if !set.shards.contains(where: map.isDrained), let job = try substitution(.drain, in: set) {
            return job
        }
        do {
            return try drainToOtherServer(member, of: set)
        } catch {
            guard let job = local ?? NamesPlanner(planner: self, set: set)?.retreat() else {
                throw error
            }
            return job
        }
    }

    /// Plans to change the setting of thin replicas, if the servers can no longer satisfy it.
    private func substitution(_ kind: Job.Kind, in set: ReplicaSet) throws(Obstacle) -> Job? {
        guard set.isActive,
            let setting = ThinReplicaPlanner(planner: self, set: set).substitute(atLeast: 2)
        else { return nil }
        var job = try resize(set, to: setting)
        job.kind = kind
        return job
    }

    private func drainToOtherServer(_ member: ObservedReplica, of set: ReplicaSet) throws(Obstacle)
        -> Job
    {
        // Ignore all draining members, so that they do not tie the volume to their rack.
        let staying = set.members.filter { $0.directory != member.directory && !map.isDrained($0) }
        let center = member.server.location.dataCenter
        // If the staying members' rack has too few servers, they follow to another one.
        let target = try targets.choose(
            for: set, staying: staying, near: center, mustComplete: set.isWellPlaced,
            toward: staying.isEmpty ? nil : relocation(of: set, members: staying))
        var job = move(.drain, member, of: set, to: target)
        if target.location.dataCenter != center {
            job.remark =
                "data center \(center) has no room, so the replica goes to "
                + target.location.dataCenter
        }
        return job
    }

    /// Plans to move a misplaced member to a location that the replication setting requires.
    func correctPlacement(of set: ReplicaSet) throws(Obstacle) -> Job {
        try preconditions(of: set).requireMovable()
        if let job = try substitution(.placement, in: set) { return job }
        let replication = set.row.replication
        let places = set.members.map(\.server.location)
        let relocation = relocation(of: set, members: set.members)
        let fit = { relocation?.fit($0) ?? replication.fit($0) }
        func others(_ member: ObservedReplica) -> [ObservedReplica] {
            set.members.filter { $0.directory != member.directory }
        }
        func move(_ member: ObservedReplica, mustComplete: Bool) throws(Obstacle) -> Job {
            let set = set.targeting(member.diskType)
            let target = try targets.choose(
                for: set, staying: others(member), near: member.server.location.dataCenter,
                mustComplete: mustComplete, toward: relocation)
            return self.move(.placement, member, of: set, to: target)
        }
        let least = leastUseful(set.members, replication)
        // Try every misplaced member, since only some choices may let the placement be completed.
        let useless = ([least] + others(least)).filter {
            fit(others($0).map(\.server.location)) == fit(places)
        }
        for member in useless {
            if let job = try? move(member, mustComplete: true) { return job }
        }
        return try move(useless.first ?? least, mustComplete: false)
    }

    func move(
        _ kind: Job.Kind, _ member: ObservedReplica, of set: ReplicaSet, to target: ConnectedServer
    ) -> Job {
        let key = target.key
        let old = member.directory
        // A replica left on the target by an interrupted move only needs to catch up.
        var steps: [Step] =
            set.replica(on: key) == nil ? [.copy(to: key, diskType: set.diskType)] : []
        if set.isTiered, member.status?.objectFault?.isLoss != true {
            steps.append(.erasure(.findObjects(key)))
        }
        steps += [
            .catchUp(key), .reconfigure(MemberChange(add: key, drop: [old])),
            .verify(without: [old]), .remove(old, .proof),
        ]
        var job = Job(kind, set, steps, load: .transfer)
        job.source = member.server
        job.target = target
        job.servers = [member.server.key, key]
        job.claims = [RoomClaim(set.copySize(), on: key, for: set)]
        if member.diskType != set.diskType { job.formerDiskType = member.diskType }
        return job
    }

    func move(
        _ kind: Job.Kind, _ member: ObservedReplica, of set: ReplicaSet,
        toDirectory directory: DirectoryID
    ) -> Job {
        let server = member.server
        var job = Job(
            kind, set, [.moveToDirectory(from: member.directory, to: directory)], load: .transfer)
        job.source = server
        job.target = server
        job.servers = [server.key]
        job.claims = [RoomClaim(member.movedSize, on: server.key, in: directory, for: set)]
        job.directories = (member.directory, directory)
        if member.diskType != set.diskType { job.formerDiskType = member.diskType }
        return job
    }

    /// Plans to move a member to the roomiest disk of its server, if that has room for it.
    func moveWithinServer(_ kind: Job.Kind, _ member: ObservedReplica, of set: ReplicaSet) -> Job? {
        guard canMoveWithinServer(member, of: set),
            let disk = room(on: member.server, for: set).roomiest(
                needsSlot: set.takesSlot(isThin: member.base != nil)),
            let directory = disk.directory, disk.space.usableBytes > member.movedSize
        else { return nil }
        return move(kind, member, of: set, toDirectory: directory)
    }

    func canMoveWithinServer(_ member: ObservedReplica, of set: ReplicaSet) -> Bool {
        guard member.isWeed, (try? preconditions(of: set).requireMovable()) != nil
        else { return false }
        // The move names its directory, so it need not wait until the server confirms a drain.
        return !map.isDrained(member.server)
            && !map.capacity(of: member.server.key, diskType: set.diskType).isInMaintenance
    }

    /// Returns the member whose removal harms the placement least.
    ///
    /// Ties prefer a member being drained, then the most damaged, then one that shares its host,
    /// then the fullest server.
    func leastUseful(
        _ members: [ObservedReplica], _ replication: ReplicaPlacement
    ) -> ObservedReplica {
        func rank(_ member: ObservedReplica) -> (Int, Int, UInt32, Int, Int, Double) {
            let rest = members.filter { $0.directory != member.directory }.map(\.server.location)
            let damage = member.status.map { $0.isIncomplete ? .max : $0.damagedFiles } ?? 0
            return (
                replication.fit(rest), map.isDrained(member) ? 1 : 0, damage,
                member.failsToReadObjects ? 1 : 0,
                members.count(onHostOf: member.server),
                targets.fill(member.server.key, member.diskType)
            )
        }
        return members.dropFirst().reduce(members[0]) { rank($1) >= rank($0) ? $1 : $0 }
    }

    /// Returns the ratio for an encode that names none.
    func usualRatio(of set: ReplicaSet) -> ShardRatio {
        map.catalog.rules.rule(for: set.row.collection)?.shards ?? scheduler.settings.encodeRatio
    }
}

extension ObservedReplica {
    /// A sort key for choosing the source of a copy; lower is better.
    var sourceRank: (incomplete: Int, noWitness: Int, damagedFiles: UInt32, readOnly: Int) {
        (
            status?.isIncomplete == true ? 1 : 0, isWitness ? 0 : 1, status?.damagedFiles ?? 0,
            info.isReadOnly ? 1 : 0
        )
    }
}

extension ReplicaSet {
    /// The connected members' addresses, for messages.
    var urls: String { members.map(\.server.url).joined(separator: ", ") }
}
