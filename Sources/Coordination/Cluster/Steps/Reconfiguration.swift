import Allocation
import Model
import ReplicaControl

/// Moves a volume to a new epoch, optionally changing its members.
///
/// The steps are: fence the replicas (stop their writes), choose the authoritative content,
/// reconcile the other replicas to that content, commit the members, and activate them. The content
/// comes from a witness (a member that was not reopened since its activation). If there is no
/// witness, the members are merged.
///
/// An interruption is safe at any point: ``Checker`` finds the fenced replicas inactive, and starts
/// another reconfiguration.
struct Reconfiguration: Sendable {
    /// The fence timeout for a member that the volume can continue without.
    static let fenceTimeout = Duration.seconds(2)
    /// How many times as long as the others such a member may take, if that is beyond the timeout.
    private static let slownessFactor = 4
    /// The largest difference in file count to reconcile while writes are paused.
    ///
    /// A member that is further behind catches up later, if the others can accept writes alone.
    private static let pausedDifferences: UInt64 = 1000

    /// A replica that has acknowledged the fence of the new epoch.
    struct Fenced: Sendable {
        var replica: ObservedReplica
        var digest: ReplicaDigest?
        var currentFor = Duration.zero
        /// How long the replica took to answer the fence.
        var delay = Duration.zero

        var directory: DirectoryID { replica.directory }
        var isIncomplete: Bool { replica.status?.isIncomplete == true }

        /// Returns whether this replica already has the content of `source`.
        func matches(_ source: Fenced) -> Bool {
            guard directory != source.directory else { return true }
            return digest != nil && digest == source.digest
                && (!isIncomplete || source.isIncomplete)
        }
    }

    /// A new epoch, and the replicas that have stopped their writes for it.
    struct Fence {
        let epoch: Epoch
        let members: [Fenced]
        /// The members, and the replicas that are to be added or merged.
        let replicas: [Fenced]
    }

    let job: JobRun
    let change: MemberChange
    /// The replicas as observed before the new epoch.
    ///
    /// A replica that its server has reopened since then rejects this job's directives.
    let set: ReplicaSet
    let added: ObservedReplica?

    var id: VolumeID { self.set.id }
    var replication: ReplicaPlacement { change.replication ?? self.set.row.replication }
    private var choice: ContentChoice { ContentChoice(job: job, set: self.set, change: change) }
    /// The number of members that the new epoch needs to accept writes.
    var quorum: Int {
        let isAlone = change.goesAlone || (self.set.row.mode == .single && added == nil)
        return isAlone ? 1 : replication.writeQuorum
    }

    init(_ job: JobRun, _ change: MemberChange) throws(StepError) {
        self.job = job
        self.change = change
        let set = try job.currentReplicas()
        guard set.isLive else { throw StepError(.stale, "volume \(set.id) was deleted") }
        self.set = set
        if let key = change.add { added = try set.require(on: key) } else { added = nil }
    }

    func run() async throws(StepError) {
        if set.row.mode == .compatibility {
            job.updateState { [set] in $0.lostEpochs.observe(set) }
        }
        switch procedure {
        case .editWithoutFence: try await enterCompatibility(applying: change)
        case .adopt: try await adopt()
        case .merge: try await merge()
        case .mergeLateReplica: try await mergeLateReplica()
        case .renew: try await renew()
        }
    }

    // MARK: Procedures

    /// The ways in which a volume gets its next epoch.
    private enum Procedure {
        /// The volume stays in compatibility mode, or enters it for a server that cannot be fenced.
        case editWithoutFence
        /// The volume leaves compatibility mode if its members are equal, or have ``LostEpochs``.
        case adopt
        /// An operator has asked to combine replicas that differ.
        case merge
        /// The members take over the changes that only a late replica has.
        case mergeLateReplica
        /// The volume goes on with its current content, and with the members that `change` asks for.
        case renew
    }

    private var procedure: Procedure {
        guard self.set.isWeed, added?.isWeed ?? true else {
            return .editWithoutFence
        }
        if change.merges { return change.isLateMerge ? .mergeLateReplica : .merge }
        guard self.set.row.mode == .compatibility else { return .renew }
        return change.isEmpty && self.set.canLeaveCompatibility ? .adopt : .editWithoutFence
    }

    private func adopt() async throws(StepError) {
        let fence = try await fenceReplicas()
        guard let reconciled = try await reconcileForAdoption(fence) else { return }
        try await install(reconciled, after: fence)
    }

    private func renew() async throws(StepError) {
        let fence = try await fenceReplicas()
        let verdict = await compareWitnesses(fence.members, in: fence.epoch)
        if verdict == .unreplicated || verdict == .diverged {
            try await enterCompatibility(
                applying: MemberChange(), hasDiverged: verdict == .diverged)
            if change.isEmpty { return }
            throw StepError(
                .refused, "the replicas of volume \(id) may differ: see weed cluster status")
        }
        let content = try await choice.choose(fence)
        if case .unknown(let reason) = verdict {
            warnOfOverwrite(of: fence.members, by: content.source, reason)
        }
        let reconciled = try await reconcile(fence, to: content, isInDoubt: verdict != .explained)
        try await install(
            reconciled, after: fence,
            digest: content.source.isIncomplete ? nil : content.source.digest,
            currentFor: choice.currentTime(of: content))
    }

    private func mergeLateReplica() async throws(StepError) {
        let late = change.mergeSource.flatMap(set.replica(on:))
        guard set.row.mode == .epochs, set.isActive, late.map({ set.isLate($0.directory) }) == true
        else { throw StepError(.stale, "the members of volume \(id) have changed") }
        let fence = try await fenceReplicas()
        try await install(reconcile(fence, to: choice.mergeLateReplica(fence)), after: fence)
    }

    private func merge() async throws(StepError) {
        let fence = try await fenceReplicas()
        let content = try await choice.merge(fence)
        let reconciled = try await reconcile(fence, to: content)
        let absorbed = await absorb(fence.replicas, into: content.source, in: fence.epoch)
        try await install(reconciled, excluding: absorbed, after: fence)
        // Unreadable shards on either side leave the merge unfinished. The job must then fail, or
        // status would advise the same merge again.
        guard let outsider = change.mergeSource.flatMap(set.replica(on:)) else { return }
        let isUnfinished = absorbed.isEmpty || content.source.replica.status?.damagedFiles != 0
        if isUnfinished, set.hasDoubtfulBase(outsider) {
            throw StepError(
                .refused,
                "the newer files on \(outsider.server.url) were merged, but some of its others "
                    + "cannot be read without their shards: see weed cluster status")
        }
        if absorbed.isEmpty, set.bases.contains(where: \.isDoubtful) {
            throw StepError(
                .refused,
                "the newer files on \(outsider.server.url) were merged, but it is kept, because the "
                    + "members lack too many shards: see weed cluster status")
        }
    }

    // MARK: Conditions

    /// Returns whether these members include a witness and reach `quorum` after the change.
    private func canFormEpoch(_ members: [ObservedReplica]) -> Bool {
        set.row.mode == .epochs && members.contains(where: \.isWitness)
            && members.count { !change.drop.contains($0.directory) } + (added == nil ? 0 : 1)
                >= quorum
    }

    /// Returns whether the volume's other job is moving a replica between its server's directories.
    private func isBeingMoved(_ replica: ObservedReplica) -> Bool {
        let running = try? job.environment.withState { scheduler, _, _ in scheduler.running[id] }
        guard case .moveToDirectory(let old, _) = running?.step else { return false }
        return running?.servers.contains(replica.server.key) == true
            && [replica.directory, replica.formerDirectory].contains(old)
    }

    func requireSameMembers(_ row: VolumeRow) throws(StepError) {
        guard row.stage != .deleted, Set(row.members) == Set(set.row.members),
            row.mode == set.row.mode
        else { throw StepError(.stale, "the members of volume \(id) have changed") }
    }

    /// Throws if a replica is stranded, other than one that is only merged into the members.
    ///
    /// Its heartbeat then makes ``EncodingBookkeeping`` exclude it, or list its base.
    func requireReadyBases(_ replicas: [ObservedReplica], in row: VolumeRow) throws(StepError) {
        for replica in replicas
        where row.isStranded(replica) && replica.server.key != change.mergeSource {
            throw StepError(
                .stale, "the replica on \(replica.server.url) reads from shards that are not kept")
        }
    }

    /// Throws unless all members that stay are as they were verified, and need no shard that goes.
    ///
    /// Only the replies to the fence show that, because the fence voids every delayed rebase.
    private func requireRetirable(_ members: [Fenced]) throws(StepError) {
        guard !change.retire.isEmpty || change.transition == .toPlain else { return }
        let verified = job.proof?.members ?? []
        let areUnchanged = members.map(\.replica).allSatisfy { member in
            verified.contains { $0 == member.directory && $1 == member.status?.openID }
                && member.base.map {
                    job.verifiedEncodings.contains($0.id) && !change.retire.contains($0.id)
                } ?? true
        }
        let now = try job.currentReplicas()
        let state = try job.environment.withState { scheduler, _, _ in scheduler.states[id] }
        guard areUnchanged, members.count == verified.count,
            !change.retire.contains(where: { now.isUsedByOutsider($0, state) })
        else {
            throw StepError(.stale, "the replicas of volume \(id) changed after they were verified")
        }
    }

    // MARK: 1. Fence

    /// Begins a new epoch, and stops the writes of all replicas that take part in it.
    private func fenceReplicas() async throws(StepError) -> Fence {
        if let added, !ReplicaEvidence(set).provesStale(added) {
            try await ReplicaGate(job).pass(added.directory, toDelete: false)
        }
        var invited = set.responsive
        var outsiders = [added].compactMap(\.self)
        if let key = change.mergeSource { outsiders.append(try set.require(on: key)) }
        if invited.count + outsiders.count > 1 {
            // Comparing replicas needs their fingerprints, which are slow to compute. Leave out the
            // members that have no fingerprints yet, if the other members can form an epoch.
            let ready = invited.filter { $0.status?.hasFingerprints == true }
            if change.isEmpty, canFormEpoch(ready) { invited = ready }
            try await job.prepare(invited + outsiders)
        }
        let epoch = try await beginEpoch(invited)
        let fenced = try await fence(invited, outsiders, in: epoch)
        try requireReadyBases(fenced.map(\.replica), in: set.row)
        let members = fenced.filter { set.row[$0.directory] == .member }
        return Fence(epoch: epoch, members: members, replicas: fenced)
    }

    private func beginEpoch(_ members: [ObservedReplica]) async throws(StepError) -> Epoch {
        let isFanningOut =
            members.count > 1 && members.contains { $0.status?.phase == .compatibility }
        // A replica that the catalog lists as a former member is treated as stale once a member
        // proves that it has that replica's changes. If no member can prove this, make the former
        // members unlisted replicas now. Otherwise storing the new epoch or activating a member
        // would later be mistaken for the proof.
        let hasResumed = set.row.resumption?.digest != nil
        let hasRoles =
            set.row.mode != .compatibility && (hasResumed || !set.row.formerMembers.isEmpty)
        let endsRoles = hasRoles ? try await ReplicaGate(job).hasLostProof(set) : false
        let epoch = try await job.update { row throws(StepError) in
            try requireSameMembers(row)
            let resumption = row.resumption
            if endsRoles {
                row.unlistFormerMembers()
                // If the members have never changed, no other replica can have been encoded.
                if row.memberEpoch > 0 {
                    row.forgetEncodings(unusedBy: set.members)
                    // The members were rolled back, so even an unfinished copy may be newer.
                    for copy in row.directories(.joining) where copy != added?.directory {
                        row.unlist(copy)
                    }
                }
            }
            // No member can vouch before the volume has resumed, and any may be rolled back until then.
            if let resumption, !hasResumed {
                row.keepPending(resumption, storedEpoch: ReplicaEvidence(set).newestStoredEpoch)
            }
            row.beginEpoch(count: isFanningOut ? 2 : 1)
        }.epoch
        // Compatibility-mode writes carry no epoch, so a fenced replica still accepts them from
        // peers. An extra fence first stops every member from sending such writes.
        if isFanningOut {
            _ = await members.inParallel { member throws(StepError) in
                try await job.direct(member, .fence(resetsChanges: false), epoch: epoch - 1)
            }
        }
        return epoch
    }

    private func fence(
        _ members: [ObservedReplica], _ outsiders: [ObservedReplica], in epoch: Epoch
    ) async throws(StepError) -> [Fenced] {
        @Sendable func fence(_ replica: ObservedReplica, _ timeout: Duration)
            async throws(StepError) -> Fenced
        {
            let isMember = set.row[replica.directory] == .member
            // A replica flags the writes that it accepted outside an epoch. Clear that flag if
            // those writes are about to be compared, merged or taken as the volume's content.
            let resets = change.merges || (isMember && set.row.mode != .epochs)
            let start = try job.environment.withState { _, _, conditions in conditions.now }
            let reply = try await job.direct(
                replica, .fence(resetsChanges: resets), epoch: epoch, timeout: timeout)
            let end = try job.environment.withState { _, _, conditions in conditions.now }
            if resets { job.updateState { $0.resets[reply.status.openID] = epoch } }
            return Fenced(
                replica: replica.replacing(status: reply.status), digest: reply.digest,
                currentFor: reply.currentFor, delay: end - start)
        }
        let all = members + outsiders
        var results = await all.inParallel { replica throws(StepError) in
            try await fence(replica, Reconfiguration.fenceTimeout)
        }
        // A member that has just switched disks is back with its next heartbeat.
        for case (let member, .failure(let error)) in zip(members, results)
        where [.stale, .notFound].contains(error.kind) && isBeingMoved(member) {
            throw StepError(.stale, error.description)
        }
        func fencedMembers() -> [ObservedReplica] {
            zip(members, results).compactMap { try? $1.get().replica }
        }
        // Slow replicas get a second, longer wait. If the epoch can do without them, they get it only
        // beside others that were slow too, since excluding one of several slow disks gains nothing.
        let mayLeaveOut = change.isEmpty || change.goesAlone || job.job.kind.isControl
        let isEnough = canFormEpoch(fencedMembers()) && mayLeaveOut
        let othersDelay = results.compactMap { try? $0.get().delay }.max() ?? .zero
        let timeout = isEnough ? othersDelay * Reconfiguration.slownessFactor : JobRun.shortTimeout
        let slow = results.indices.filter { index in
            guard case .failure(let error) = results[index] else { return false }
            return error.kind == .unreachable && timeout > Reconfiguration.fenceTimeout
        }
        let again = await slow.inParallel { index throws(StepError) in
            // Changes wait for this job, although a new file could go to another volume.
            try await job.environment.unlessSilent(all[index].server) { () throws(StepError) in
                try await fence(all[index], timeout)
            }
        }
        for (index, result) in zip(slow, again) { results[index] = result }
        // A replica that is to be added or merged is indispensable.
        for result in results.suffix(outsiders.count) { _ = try result.get() }
        let present = fencedMembers()
        if present.count < set.row.members.count,
            !present.contains(where: \.isWitness) || change.merges
        {
            if set.row.mode == .compatibility {
                try await enterCompatibility(applying: MemberChange())
            }
            for result in results { _ = try result.get() }
            throw StepError(.unreachable, "no member of volume \(id) is known to be current")
        }
        return results.compactMap { try? $0.get() }
    }

    // MARK: 2. Choose the content

    /// Makes the members equal, so that they can leave compatibility mode, and returns them.
    ///
    /// If they cannot, this reactivates them in that mode, and returns `nil`.
    private func reconcileForAdoption(_ fence: Fence) async throws(StepError) -> [Fenced]? {
        let members = fence.members
        let epoch = fence.epoch
        guard members.count == set.row.members.count,
            members.count == 1
                || members.allSatisfy({ $0.replica.status?.hints == 0 && $0.digest != nil })
        else {
            try await enterCompatibility(applying: MemberChange())
            return nil
        }
        var differs = false
        // Digests (hashes of whole replicas) also differ for expired and damaged files, so confirm
        // with a comparison that skips those files.
        for other in members.dropFirst() where other.digest != members[0].digest && !differs {
            for (one, two) in [(members[0], other), (other, members[0])] where !differs {
                differs = try await mayHaveUniqueFiles(one.replica, beside: two.replica, in: epoch)
            }
        }
        guard differs else { return try await reconcile(fence, to: choice.choose(fence)) }
        if let merged = try await mergeByLostEpochs(fence) { return merged }
        if !set.row.hasDiverged {
            job.environment.log(
                .warning,
                "the replicas of volume \(id) differ, and all stay readable: see weed volume merge \(id)"
            )
        }
        try await enterCompatibility(applying: MemberChange(), hasDiverged: true)
        return nil
    }

    /// Returns the merged members, or `nil` if they need an operator.
    private func mergeByLostEpochs(_ fence: Fence) async throws(StepError) -> [Fenced]? {
        let lost = try job.environment.withState { [id] scheduler, _, _ in
            scheduler.states[id]?.lostEpochs
        }
        guard let outdated = lost?.outdated(among: fence.members.map(\.replica), wanted: set.wanted)
        else { return nil }
        job.environment.log(
            .info, "volume \(id): merging the replicas that the former masters left different")
        do throws(StepError) {
            let source = try await choice.merge(fence, without: outdated).source
            // Calling it merged makes every member save what it loses.
            return try await reconcile(fence, to: (source, true))
        } catch {
            // Shards or objects may be gone for good, and every retry would keep the members fenced.
            guard error.kind == .failed else { throw error }
            return nil
        }
    }

    private func mayHaveUniqueFiles(
        _ one: ObservedReplica, beside other: ObservedReplica, in epoch: Epoch
    ) async throws(StepError) -> Bool {
        let peers = [other.peer(fence: epoch)].compactMap(\.self)
        do {
            return try await job.direct(one, .compare(with: peers)).files > 0
        } catch {
            // Shards or objects may be gone for good, and every retry would keep the members fenced.
            guard error.kind == .failed, one.base != nil || other.base != nil else { throw error }
            return true
        }
    }

    // MARK: 3. Reconcile

    /// Reconciles the replicas with `content`, and returns those that now match it.
    ///
    /// If the content `isInDoubt`, any other witness may be the one that is right.
    private func reconcile(
        _ fence: Fence, to content: ContentChoice.Content, isInDoubt: Bool = false
    )
        async throws(StepError) -> [Fenced]
    {
        let fenced = fence.replicas
        let epoch = fence.epoch
        let (source, isMerged) = content
        let hasWitness = choice.hasWitness(fenced)
        // Without a witness, even a member that is dropped is reconciled. That saves its versions
        // of the files which the merge has decided against.
        let targets = fenced.filter {
            (!hasWitness || !change.drop.contains($0.directory))
                && $0.replica.server.key != change.mergeSource
        }
        let mayLeaveLaggardsBehind =
            change.isEmpty && !isMerged && set.row.mode == .epochs
            && targets.count { $0.matches(source) } >= quorum
        let results = await targets.inParallel { target throws(StepError) in
            guard !target.matches(source) else { return }
            let files = [target.digest?.files ?? 0, source.digest?.files ?? 0].sorted()
            if mayLeaveLaggardsBehind, files[1] - files[0] > Reconfiguration.pausedDifferences {
                throw StepError(
                    .failed, "the replica on \(target.replica.server.url) is far behind")
            }
            let others = fenced.filter {
                ![source.directory, target.directory].contains($0.directory)
            }
            let mayBeRight = isMerged || (isInDoubt && target.replica.isWitness)
            try await mirror([source] + others, on: target, mayBeRight: mayBeRight, in: epoch)
        }
        // Without a witness every member is needed, so start over if one restarted or is
        // unreachable.
        for case .failure(let error) in results where !hasWitness {
            if error.kind == .unreachable || error.kind == .stale { throw error }
        }
        let reconciled = zip(targets, results).filter { (try? $1.get()) != nil }.map(\.0)
        let staying = reconciled.map(\.directory).filter { !change.drop.contains($0) }
        guard canBecomeMembers(staying) else {
            let failing = set.members.map(\.directory).filter {
                !change.drop.contains($0) && !staying.contains($0)
            }
            job.updateState { $0.failing = failing }
            for result in results { try result.get() }
            throw StepError(
                .unreachable, "only \(staying.count) replicas of volume \(id) have answered")
        }
        return reconciled
    }

    /// Returns whether the new epoch may have just these replicas as its members.
    private func canBecomeMembers(_ staying: [DirectoryID]) -> Bool {
        guard !staying.isEmpty else { return false }
        if let added, !staying.contains(added.directory) { return false }
        let excludesMember = set.row.members.contains {
            !change.drop.contains($0) && !staying.contains($0)
        }
        if excludesMember {
            return set.row.mode == .epochs && !change.merges && staying.count >= quorum
        }
        // A volume may stay below its quorum, but may fall below it only on request.
        return staying.count >= quorum || change.drop.isEmpty || change.permitsFewer
    }

    /// Gives `target` the content of the first source; a member that `mayBeRight` saves what it loses.
    private func mirror(
        _ sources: [Fenced], on target: Fenced, mayBeRight: Bool, in epoch: Epoch
    ) async throws(StepError) {
        let source = sources[0].replica
        let replica = target.replica
        let isMember = set.row[target.directory] == .member
        guard isMember || replica.status?.hasUnreplicatedChanges == false
        else {
            throw StepError(
                .refused, "the replica on \(replica.server.url) differs from the members")
        }
        if isMember, !replica.isWitness {
            let notice = Standby(
                isMember: true, witnesses: source.isWitness ? [source.server.url] : [])
            try await job.direct(replica, .standBy(notice), epoch: epoch)
        }
        let mayBeForeign = replica.mayBeForeign && !isBeingMoved(replica)
        let mirror = Reconciliation(
            .mirror, sources: sources.compactMap { $0.replica.peer(fence: epoch) },
            savesDisplaced: target.isIncomplete
                || (isMember && (mayBeRight || !source.isWitness || mayBeForeign)))
        try await job.reconcile(replica, by: mirror, in: epoch)
    }

    /// Copies the result of a merge back to the non-member that took part in it.
    ///
    /// Where the merge chose another version of a file, the non-member's version is backed up and
    /// replaced. Otherwise the non-member would still be reported as having files that the members
    /// lack.
    private func absorb(_ fenced: [Fenced], into source: Fenced, in epoch: Epoch) async -> [Fenced]
    {
        guard let outsider = fenced.first(where: { $0.replica.server.key == change.mergeSource })
        else { return [] }
        let mirror = Reconciliation(
            .mirror, sources: [source.replica.peer(fence: epoch)].compactMap(\.self),
            savesDisplaced: true)
        guard (try? await job.reconcile(outsider.replica, by: mirror, in: epoch)) != nil
        else { return [] }
        return [outsider]
    }

    // MARK: 4. Commit

    /// Commits the reconciled replicas that stay as the members, and activates them.
    ///
    /// A pending ``Resumption`` gets their `digest`, or ends if there is none.
    private func install(
        _ reconciled: [Fenced], excluding absorbed: [Fenced] = [], after fence: Fence,
        digest: ReplicaDigest? = nil, currentFor: Duration = .zero
    ) async throws(StepError) {
        let members = reconciled.filter { !change.drop.contains($0.directory) }
        let epoch = fence.epoch
        // Without a witness, the members were merged. A member that was not reconciled may then
        // hold the only copy of a file version that the merge rejected. Make that member an
        // unlisted replica, so that it is kept.
        let behind = set.row.members.filter { !reconciled.map(\.directory).contains($0) }
        let unlisted = choice.hasWitness(fence.members) ? [] : behind
        try requireRetirable(members)
        try await storeEpoch(on: members, excludes: !absorbed.isEmpty, in: epoch)
        let row = try await commit(
            members, excluding: absorbed, unlisting: unlisted, digest: digest, in: epoch)
        try await activate(
            members, leaving: fence.members + absorbed, row, in: epoch, currentFor: currentFor)
    }

    /// Tells the members to store the epoch on disk, if one is new or outdated, or others have left.
    ///
    /// After a crash, the stored epoch proves that a member has the former members' changes.
    /// `excludes` means that the commit will list a merged non-member as a former member.
    ///
    /// Disk errors are ignored, except on the added replica. That replica must store the epoch now,
    /// so that its first activation needs no disk space.
    private func storeEpoch(on members: [Fenced], excludes: Bool, in epoch: Epoch)
        async throws(StepError)
    {
        let directories = try job.environment.withState { _, map, _ in map.catalog.directories }
        let hasFormerMembers = set.row.replicas.contains { replica in
            replica.role != .retired && directories[replica.directory] != nil
                && !members.contains { $0.directory == replica.directory }
        }
        // Without the proof, the shards of an interrupted encode would be left to an operator.
        let hasUnusedShards =
            !set.row.formerMembers.isEmpty && set.row.encodings.listed.count > set.bases.count
        let needsProof = hasFormerMembers || hasUnusedShards || set.row.resumption != nil
        // A member that has just caught up would still look outdated after a restart.
        let all = members.map(\.replica)
        let hasOutdated = all.contains { ReplicaEvidence(set).isOutdated($0, beside: all) }
        guard excludes || needsProof || hasOutdated || added != nil else { return }
        let results = await members.inParallel { member throws(StepError) in
            try await job.direct(member.replica, .storeEpoch, epoch: epoch)
        }
        for case (let member, .failure(let error)) in zip(members, results)
        where error.kind != .failed || member.directory == added?.directory {
            throw error
        }
    }

    private func commit(
        _ members: [Fenced], excluding absorbed: [Fenced], unlisting unlisted: [DirectoryID],
        digest: ReplicaDigest?, in epoch: Epoch
    ) async throws(StepError) -> VolumeRow {
        let mode: VolumeMode = members.count == 1 && quorum == 1 ? .single : .epochs
        let directories = members.map(\.directory)
        let now = try job.environment.withState { _, _, conditions in conditions.wallSeconds }
        let kept =
            change.transition == .toPlain
            ? ReturnedShards.encodings(
                in: try job.currentReplicas(), members: members.map(\.replica), after: job.job) : []
        let row = try await job.update { row throws(StepError) in
            try requireSameMembers(row)
            guard row.epoch == epoch else {
                throw StepError(.stale, "volume \(id) has a newer epoch")
            }
            switch change.transition {
            case .toEncoded: row.encodings.plainReplication = row.replication
            case .toPlain:
                row.encodings.plainReplication = nil
                row.encodings.domain = .server
                row.encodings.decodedAt = now
            case nil: break
            }
            if let domain = change.domain { row.encodings.domain = domain }
            row.encodings.listed.removeAll { kept.contains($0.encoding.id) }
            row.encodings.retire(change.retire.filter { row.encodings[$0] != nil })
            if change.transition == .toPlain { row.encodings.resumable = nil }
            row.resume(with: digest)
            row.commitMembers(
                directories, unproven: unlisted, absorbed: absorbed.map(\.directory), mode: mode,
                replication: change.replication)
        }
        if !kept.isEmpty {
            let remark =
                "its shards are kept, because some have returned that can supply the files given up"
            job.updateJob { $0.remark = remark }
            job.environment.log(.warning, "volume \(id): \(remark)")
        }
        job.updateState { state in
            state.failing = []
            if change.merges { state.comparisons = [:] }
        }
        let excluded = set.row.members.count {
            !directories.contains($0) && !change.drop.contains($0)
        }
        if excluded > 0 {
            job.environment.log(
                .warning, "volume \(id) goes on without \(excluded) of its replicas")
        }
        return row
    }
}
