import Allocation
import Model
import ReplicaControl

/// Checks one volume and picks its most urgent job.
///
/// Decisions rest on the catalog and heartbeats, so a new leader resumes any unfinished work.
struct Checker<Map: ClusterMap> {
    /// How long servers get to reach a new leader before a member counts as missing.
    static var reconnectTime: Duration { .seconds(1) }

    let planner: Planner<Map>
    let set: ReplicaSet
    var state: VolumeSchedulingState
    /// Whether the running job should be stopped, because a rebuild or a repair is waiting for it.
    var interruptsJob = false
    /// Whether the next job cannot be planned until those of other volumes have ended.
    private(set) var isWaitingForOtherJobs = false

    var map: Map { planner.map }
    /// The time since this master became the leader.
    var now: Duration { planner.conditions.now }
    /// The volume's running job, not counting the control jobs that may run alongside it
    /// (``Job/Kind/isControl``).
    var running: Job? { planner.scheduler.running[set.id] }
    /// What the check has found; it is valid after ``nextJob()``.
    var findings: VolumeFindings.Entry {
        VolumeFindings.Entry(
            awaitsShardRepair: !self.set.row.encodings.isEmpty && erasure.awaitsRepair(state),
            hasUnreadableBase: hasUnreadableBase,
            isEncodePostponed: running == nil
                && LifeCycle(planner: planner, set: self.set).isEncodePostponed,
            vacuumHold: vacuumHold, finalThrough: finalThrough)
    }

    private var vacuumHold: RewriteHold? {
        let needed = NeededTombstones(self.set, planner)
        guard needed.hasLateReplica || needed.isStandbyBehind,
            self.set.members.contains(where: { $0.info.deletedByteCount > 0 })
        else { return nil }
        return UndoWindow(self.set, planner).hold
    }

    /// The Unix second through which a lack of room has made recent deletes final, if it has.
    private var finalThrough: UInt64? {
        let second = self.set.members.reduce(0) {
            max($0, $1.status?.history.deletes.finalThrough ?? 0)
        }
        return planner.scheduler.settings.isWithinDelay(second, planner.conditions) ? second : nil
    }

    /// Whether no member can read the files that are in shards or objects.
    private var hasUnreadableBase: Bool {
        guard set.isLive, !set.row.encodings.isEmpty, !set.members.isEmpty else { return false }
        return set.shardSets.contains { !$0.isReadable }
            || set.members.allSatisfy { ($0.status?.objectFault ?? .unchecked) != .unchecked }
    }
    private var unwritable: UnwritableReplicas<Map> {
        UnwritableReplicas(planner: planner, set: self.set)
    }
    var lostDisks: LostDisks { LostDisks(self.set, map, planner.conditions) }
    private var erasure: ErasureChecker<Map> { ErasureChecker(planner: planner, set: self.set) }

    /// Returns the volume's most urgent job, or `nil` if it needs none or must wait.
    ///
    /// The first of these that applies wins. Control jobs may run beside another job:
    ///
    /// 1. Remove a names volume whose creation was abandoned.
    /// 2. Record in the catalog what the heartbeats have shown, because all later plans rest on it.
    /// 3. Reconfigure the members, so that the volume takes writes.
    /// 4. Tell inactive replicas why they are inactive.
    ///
    /// The rest wait until the running job has ended. A rebuild or a repair may interrupt that job:
    ///
    /// 5. Convert SeaweedFS's shards, or remove what is left of a deleted volume. Such volumes get
    ///    no other job.
    /// 6. Continue an unfinished change of the volume's encodings.
    /// 7. Restore missing members.
    /// 8. Rebuild missing shards.
    /// 9. Maintain the replicas: compute fingerprints, heal damage, delete leftovers, compare
    ///    unlisted replicas, and delete the volume if it has stayed empty.
    /// 10. Maintain the shards.
    /// 11. Move members off disks that take no writes.
    /// 12. Finish a move to another disk type, unless a member is being drained.
    /// 13. Move members for a drain, for their placement, or to separate hosts.
    /// 14. Protect a bucket's names, or give a volume with one copy the default replication.
    /// 15. Take the next step of the volume's rule.
    mutating func nextJob() -> Job? {
        expireStateEntries()
        // The catalog is older than the replicas, as after a restore of the masters. Correcting it
        // needs the epoch of every replica, listed or not, so wait for the servers to reconnect.
        if planner.conditions.isWarmingUp, ReplicaEvidence(set).isCatalogOutdated {
            state.wake(at: now + .seconds(1))
            return nil
        }
        if set.isAbandonedNames(in: map.catalog) {
            if running == nil { return abandonment() }
            // The heartbeats during the deletion must not bring the row back.
            if set.row.revision == 0 { return nil }
        }
        if let change = bookkeeping() { return job(.record, [.record(change)]) }
        if LostDisks.mayExplainWait(of: set) { state.wake(at: now + .seconds(1)) }
        if needsReconfiguration(), state.mayTry(.reconfigure, now: now) {
            let excluded = unwritable.exclusions(state)
            state.sidelined += excluded.filter { !state.sidelined.contains($0) }
            let change = MemberChange(drop: excluded + unlinkedMembers(beside: excluded))
            return Job(.reconfigure, set, [.reconfigure(change)])
        }
        if case let notices = notices(), !notices.isEmpty,
            let job = job(.notify, [.notify(notices)])
        {
            return job
        }
        let erasure = erasure
        if set.row.stage == .converting { return running == nil ? erasure.conversion(&state) : nil }
        let rebuild = erasure.rebuild(&state)
        if let running {
            let delaysRebuild = rebuild != nil && running.kind == .vacuum
            interruptsJob = (delaysRebuild || delaysRepair(running)) && running.isStoppable
            return nil
        }
        guard set.isLive else { return deletion() ?? erasure.cleanup(&state) }
        // Members come before shards, because a thin replica is copied quickly.
        if let job = erasure.progress(&state) { return job }
        do throws(Obstacle) {
            if var job = try redundancy() {
                let hasLastMember = set.members.count == 1 && !set.row.isResizing
                job.isUrgent = hasLastMember || rebuild?.isUrgent == true
                return job
            }
        } catch {
            add(error)
        }
        if let job = rebuild ?? maintenanceJob() ?? erasure.upkeep(&state) { return job }
        if let job = unwritable.evacuation(&state) { return job }
        // A move to another disk type can misplace members meanwhile, so only a drain comes first.
        let lifeCycle = LifeCycle(planner: planner, set: set)
        if lifeCycle.isHalfMoved, !set.members.contains(where: map.isDrained),
            let job = lifeCycle.nextJob(&state)
        {
            return job
        }
        do throws(Obstacle) {
            return try relocation() ?? NamesPlanner(planner: planner, set: set)?.nextJob(&state)
                ?? DefaultCopiesPlanner(planner: planner, set: set).nextJob(&state)
                ?? lifeCycle.nextJob(&state)
        } catch {
            add(error)
            return nil
        }
    }

    /// Returns whether the repair of a member that was lost during a job would have to wait for the object store.
    private mutating func delaysRepair(_ job: Job) -> Bool {
        let findsObjects = if case .erasure(.findObjects) = job.step { true } else { false }
        guard job.kind == .tier || findsObjects, let since = state.degradedSince,
            let begun = job.begunAt, since > begun
        else { return false }
        let isRequested = planner.scheduler.waiting.contains {
            $0.volume == job.volume && $0.kind == .repair
        }
        return isRequested || isOverdue()
    }

    private mutating func add(_ obstacle: Obstacle) {
        state.add(obstacle, now: now)
        if obstacle.isQueue { isWaitingForOtherJobs = true }
    }

    private mutating func expireStateEntries() {
        state.wakeAt = nil
        state.obstacle = ""
        state.blockedStep = nil
        for (kind, backOff) in state.backOffs where state.hasReached(backOff.forgetAt, now: now) {
            state.backOffs[kind] = nil
            state.errors[kind] = nil
        }
        state.failing.removeAll { [set] id in
            set.members.first { $0.directory == id }.map(set.isActive) ?? true
        }
        // If every member failed to reconcile, the fault may lie with the replica that they copied
        // from, and no member is left to repair from. Clear the list to retry them all.
        if set.responsive.allSatisfy({ state.failing.contains($0.directory) }) {
            state.failing = []
        }
        // A link that stays broken is repaired around, like a server that stays away.
        if set.awaitsLink, !set.isActive {
            state.failing = set.responsive.filter(set.isUnlinked).map(\.directory)
        }
        let isDegraded = set.isLive && (!set.isWhole || !state.failing.isEmpty)
        state.degradedSince = isDegraded ? state.degradedSince ?? now : nil
        state.stalledSince = isStalled ? state.stalledSince ?? now : nil
        let hasUnwritable = set.members.contains(where: \.isUnwritable)
        state.unwritableSince = hasUnwritable ? state.unwritableSince ?? now : nil
        state.sidelined.removeAll { [set] in set.replica(in: $0)?.isUnwritable != true }
        if set.row.mode != .compatibility || set.row.hasDiverged || !set.isLive {
            state.lostEpochs = LostEpochs()
        }
        state.resets = state.resets.filter { [state, set] openID, _ in
            set.replicas.compactMap(\.observed?.status).contains {
                $0.openID == openID && state.isOutdated($0)
            }
        }
        state.comparisons = state.comparisons.filter { [state, set] directory, _ in
            state.uniqueFiles(in: directory, of: set) != nil
        }
    }

    /// Returns a new job, or `nil` while jobs of this kind are backing off.
    private mutating func job(_ kind: Job.Kind, _ steps: [Step], load: Load = .light) -> Job? {
        state.mayTry(kind, now: now) ? Job(kind, set, steps, load: load) : nil
    }

    /// Whether a member has been missing for the repair delay, or cannot return.
    mutating func isOverdue() -> Bool {
        guard let since = state.degradedSince, let delay = planner.scheduler.settings.repairDelay
        else { return false }
        let replacements = DiskReplacements(map.catalog, planner.conditions, repairDelay: delay)
        let lostDisks = lostDisks
        let isReplaced =
            (set.hasSource || lostDisks.explainWait)
            && replacements.explainAbsence(of: set.awaited.map(\.directory))
        let isLost = isReplaced || lostDisks.needRepairNow
        return (isLost || state.hasReached(since + delay, now: now)) && !awaitsLateMember()
    }

    /// Returns whether a missing member may still report to the new leader.
    mutating func awaitsLateMember() -> Bool {
        guard planner.conditions.isWarmingUp, set.hasUnreportedMember else { return false }
        state.wake(at: now + .seconds(1))
        return true
    }

    // MARK: Availability

    private mutating func needsReconfiguration() -> Bool {
        guard set.isLive, !set.responsive.isEmpty else { return false }
        let isActive = set.responsive.allSatisfy { set.isActive($0) && set.hasStoredGoal($0) }
        guard set.row.mode != .compatibility else { return !isActive || isAdoptionDue() }
        guard set.isWeed else { return !isActive }
        if set.awaitsResumption { return true }
        guard !isActive || set.hasRepairableGap, set.hasSource, set.responsive.count >= set.quorum
        else { return false }
        guard !awaitsForcedDecode, !set.awaitsLink else { return false }
        return set.missing.isEmpty || state.hasReached(Checker.reconnectTime, now: now)
    }

    /// Returns the members that a broken link keeps out of the next epoch, if the others can go on.
    private func unlinkedMembers(beside excluded: [DirectoryID]) -> [DirectoryID] {
        let staying = set.linked.filter { $0.isWitness && !excluded.contains($0.directory) }
        guard set.row.mode == .epochs, staying.count >= max(2, set.quorum) else { return [] }
        return set.responsive.filter(set.isUnlinked).map(\.directory)
            .filter { !excluded.contains($0) }
    }

    /// Whether the members are left inactive until a forced decode has rewritten all of them.
    ///
    /// They may be unable to reconcile from their lost base. An attempt during the job would void
    /// its directives, or go on without the member that is still thin.
    private var awaitsForcedDecode: Bool {
        guard case .erasure(.rebase(_, .full(acceptsLoss: true))) = running?.step
        else { return false }
        return hasUnreadableBase && !set.responsive.contains(where: set.isActive)
    }

    private mutating func isAdoptionDue() -> Bool {
        guard running == nil, set.canLeaveCompatibility else { return false }
        guard set.row.hasDiverged else { return true }
        // Recheck diverged members periodically, since an operator or a tool may have fixed them.
        let due = state.nextComparison ?? now + .seconds(600)
        state.nextComparison = due
        guard state.hasReached(due, now: now) else { return false }
        state.nextComparison = nil
        return true
    }

    /// Returns the ``Standby`` notices still to send, which tell replicas why they are inactive.
    private mutating func notices() -> [DirectoryID: Standby] {
        guard set.isLive || set.row.stage == .deleted else { return [:] }
        var notices: [DirectoryID: Standby] = [:]
        for replica in set.replicas {
            // Skip a replica that is being removed. A notice could advance the replica to the epoch
            // that the removal is about to fence it with, and a replica accepts a fence only for a
            // newer epoch.
            if case .remove(replica.directory, _) = running?.step { continue }
            guard let observed = replica.observed, let status = observed.status,
                !observed.server.isSilent, observed.server.key != running?.target?.key,
                let notice = notice(for: observed, status, isMember: replica.role == .member),
                notice.id != status.standby
            else { continue }
            notices[replica.directory] = notice
        }
        return notices
    }

    private mutating func notice(
        for replica: ObservedReplica, _ status: ReplicaStatus, isMember: Bool
    ) -> Standby? {
        guard set.isLive else { return Standby(isMember: false, witnesses: []) }
        guard isMember else {
            return Standby(isMember: false, witnesses: set.members.map(\.server.url))
        }
        guard set.row.mode == .epochs, !status.phase.isServing || status.phase == .single else {
            return nil
        }
        let witnesses = set.responsive.filter { $0.isWitness && $0.directory != replica.directory }
        var notice = Standby(isMember: true, witnesses: witnesses.map(\.server.url))
        guard !set.hasSource || set.responsive.count < set.quorum || set.awaitsLink else {
            // The replica will soon be activated. Redirect its reads to a witness only if the last
            // reconfiguration failed.
            return state.errors[.reconfigure] == nil ? nil : notice
        }
        // Once the others are given up, the next epoch can only have this member's content.
        let isLast = set.row.members.count == 1 && !status.isWitness && !status.isIncomplete
        notice.servesReads = isLast || lostDisks.letsRead(from: status)
        if !set.missing.contains(where: { $0.absence == .opening }),
            state.hasReached(Checker.reconnectTime, now: now)
        {
            // Keep SeaweedFS's wording, which clients recognize.
            notice.reason =
                "writable replication locations [\(set.linked.count)] is less than volume "
                + "\(set.id) replication copy count [\(max(set.wanted, set.row.members.count))]"
        }
        return notice
    }

    // MARK: Redundancy

    private mutating func redundancy() throws(Obstacle) -> Job? {
        let healthyMembers = set.members.count - state.failing.count
        guard healthyMembers < set.wanted, healthyMembers > 0, set.row.stage == .established else {
            return nil
        }
        for job in [planner.rejoin(set), planner.readmission(set)] {
            if let job, state.mayTry(job.kind, now: now), !awaitsLateMember() { return job }
        }
        let isWanted = set.row.isResizing && set.missing.isEmpty
        guard isOverdue() || isWanted, state.mayTry(.repair, now: now) else { return nil }
        return try planner.repair(set)
    }

    // MARK: Maintenance

    private mutating func deletion() -> Job? {
        guard set.row.stage == .deleted else { return nil }
        let steps = set.replicas.compactMap { replica -> Step? in
            if replica.role == nil || replica.role == .retired {
                // An empty replica comes from a creation that completed after its timeout. A
                // replica with files was put here by an operator, and is kept.
                return replica.observed?.info.fileCount == 0
                    ? .remove(replica.directory, .ifEmpty) : nil
            }
            let isHere = replica.observed != nil || [.failed, .unmounted].contains(replica.absence)
            return isHere ? .remove(replica.directory, .force) : nil
        }
        return steps.isEmpty ? nil : job(.delete, steps)
    }

    /// Returns the next job that removes an abandoned names volume.
    ///
    /// The row goes first, which lets the bucket work. It is dropped instead of marked as deleted, so
    /// that a replica with records is still adopted, and a standby deletes nothing.
    private mutating func abandonment() -> Job? {
        guard set.row.revision == 0 else {
            return job(.record, [.record(.drop(set.id, revision: set.row.revision))])
        }
        let open = set.replicas.compactMap(\.observed)
        return job(.delete, open.map { .remove($0.directory, .ifEmpty) })
    }

    private mutating func maintenanceJob() -> Job? {
        if set.members.contains(where: { $0.status?.hasFingerprints == false }),
            set.isWeed,
            (set.row.mode == .compatibility && set.members.count > 1)
                || map.catalog.site.state.role != .none,
            let job = job(
                .prepare, set.members.count > 1 ? [.prepare, .heal] : [.prepare], load: .scan)
        {
            return job
        }
        if set.members.count + set.leftovers.count > 1,
            set.members.contains(where: set.needsHealing),
            let job = job(.heal, [.heal], load: .differences)
        {
            return job
        }
        if set.isWhole, set.isActive,
            let leftover = set.leftovers.first(where: unwritable.canDelete),
            state.mayTry(.cleanup, now: now)
        {
            return planner.cleanup(leftover, of: set)
        }
        // A replica that is still a member has not waited for the repair delay.
        if set.isWhole, set.isActive, state.mayTry(.remove, now: now),
            let job = UnopenableReplicas(planner: planner, set: set).removal()
        {
            return job
        }
        return comparison() ?? expiry()
    }

    private mutating func comparison() -> Job? {
        guard !set.members.isEmpty,
            let unknown = ReplicaEvidence(set).unproven.first(where: {
                // An adoption has shown such a replica to be outdated, and will bring it up to date.
                let isSidelined = set.row.stage == .adopting && set.row[$0.directory] == .excluded
                return !isSidelined && state.uniqueFiles(in: $0.directory, of: set) == nil
            })
        else { return nil }
        var job = job(.compare, [.compare(unknown.directory)], load: .scan)
        job?.source = unknown.server
        return job
    }

    /// Returns a job that deletes a volume which has stayed empty, and would remain forever.
    private mutating func expiry() -> Job? {
        let haveOthersExpired =
            !set.members.isEmpty && !set.missing.isEmpty
            && set.missing.allSatisfy { $0.absence == .expired }
        guard set.isWhole || haveOthersExpired,
            set.members.allSatisfy(\.isEmpty),
            let seconds = LifeCycle(planner: planner, set: set).emptyLifetime
        else {
            state.emptySince = nil
            return nil
        }
        let since = state.emptySince ?? now
        state.emptySince = since
        let lifetime = Duration.seconds(max(600, Int64(clamping: seconds)))
        guard state.hasReached(since + lifetime, now: now) else { return nil }
        let removals = set.members.map { Step.remove($0.directory, .ifEmpty) }
        return job(.expire, [.pause(.seconds(60))] + removals)
    }

    private mutating func relocation() throws(Obstacle) -> Job? {
        if let member = set.members.first(where: map.isDrained) {
            guard state.mayTry(.drain, now: now) else {
                throw Obstacle(.refused, state.errors[.drain] ?? "the last move failed")
            }
            return try planner.waitingForRoom { [set] planner throws(Obstacle) in
                try planner.drain(member, of: set)
            }
        }
        guard set.isWhole, set.members.count == set.wanted,
            state.mayTry(.placement, now: now)
        else { return nil }
        guard set.isWellPlaced else { return try planner.correctPlacement(of: set) }
        // Full replicas are costly to move, so they change hosts only as a part of balancing.
        guard set.isThin || planner.scheduler.isBalancingWanted, !planner.conditions.isWarmingUp
        else { return nil }
        return HostPlanner(planner: planner, set: set).separation()
    }
}

extension ReplicaSet {
    /// Whether the volume can leave compatibility mode as soon as its members compare equal.
    var canLeaveCompatibility: Bool {
        isWeed && missing.isEmpty && responsive.count == members.count
            && (members.count >= wanted || (row.stage == .established && !members.isEmpty))
            && members.allSatisfy { member in
                members.count == 1
                    || member.status.map { $0.hasFingerprints && $0.hints == 0 } == true
            }
    }
}
