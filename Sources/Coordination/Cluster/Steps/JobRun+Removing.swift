import Allocation
import Model
import ReplicaControl

/// The steps that heal, compare, verify, delete and compact replicas.
extension JobRun {
    /// Directs each member to replace its damaged files from the other replicas.
    func heal() async throws(StepError) {
        let set = try currentReplicas()
        var stillDamaged = 0
        for member in set.responsive where set.needsHealing(member) {
            let reply = try await heal(member, in: set, readsAll: false)
            if reply.status.damagedFiles > 0 { stillDamaged += 1 }
            guard reply.files > 0 else { continue }
            // Reset the back-off, since healing made progress.
            updateState { $0.backOffs[.heal] = nil }
            environment.log(
                .info, "volume \(id): repaired \(reply.files) damaged files on \(member.server.url)"
            )
        }
        // Healing fails if a record is too damaged to tell which version of the file it held. If
        // another member is intact, start a new epoch, which copies that member's version.
        guard set.isAuditable, (1..<set.members.count).contains(stillDamaged) else { return }
        try await update { row in if row.mode == .epochs { row.endEpoch() } }
    }

    private func heal(
        _ member: ObservedReplica, in set: ReplicaSet, readsAll: Bool
    ) async throws(StepError) -> DirectiveReply {
        guard set.mayHeal(member) else {
            throw StepError(.stale, "the replica on \(member.server.url) is not reconciled yet")
        }
        let isWarmingUp = try environment.withState { _, _, conditions in conditions.isWarmingUp }
        let others = set.replicas.compactMap(\.observed).filter { $0.directory != member.directory }
        let peers = others.filter { !set.hasDoubtfulBase($0) }.compactMap { $0.peer() }
        var reply = try await direct(member, .heal(from: peers, readsAll: readsAll))
        let doubtful = others.filter(set.hasDoubtfulBase).compactMap { $0.peer() }
        guard reply.status.damagedFiles > 0, !doubtful.isEmpty else { return reply }
        // A replica without its shards still has its appendix. What it cannot supply does not count
        // as unresolved, or that replica could never be deleted.
        let second = try await direct(member, .heal(from: doubtful, readsAll: false))
        // A new leader does not know yet whether the shards are missing.
        if isWarmingUp { reply.unresolved += second.unresolved }
        reply.status = second.status
        reply.files += second.files
        return reply
    }

    func compare(_ directory: DirectoryID) async throws(StepError) {
        let set = try currentReplicas()
        guard let replica = set.replica(in: directory), !set.members.isEmpty else { return }
        if var late = LateReplica(replica, in: set, self), try await late.settle() { return }
        let count = try await ReplicaGate(self).compare(
            replica, with: set.members, set, isThorough: false)
        let url = replica.server.url
        environment.log(
            .warning,
            "volume \(id) has an unlisted replica on \(url), which lookups leave out; "
                + (count == 0
                    ? "the members have all its files, so delete it: weed volume delete -node=\(url.shellWord) \(id)"
                    : "\(count) of its files or deletes are on no member: see weed volume merge "
                        + "-node=\(url.shellWord) \(id)")
        )
    }

    /// Verifies the members that will remain after the replicas in `directories` are deleted.
    ///
    /// Members that support directives read all their records. The result is stored in ``proof``,
    /// which the deletion step checks.
    mutating func verify(without directories: [DirectoryID]) async throws(StepError) {
        let set = try currentReplicas()
        let staying = set.members.filter { !directories.contains($0.directory) }
        let leaving = directories.compactMap(set.replica(in:))
        guard !staying.isEmpty, set.hasSource || set.row.mode == .compatibility else {
            throw StepError(.refused, "no other replica of volume \(id) is known to be current")
        }
        if staying.allSatisfy({ $0.status?.isIncomplete == true }),
            leaving.contains(where: { $0.status?.isIncomplete != true })
        {
            throw StepError(
                .refused, "the other replicas of volume \(id) have lost part of their data")
        }
        try await verifyBases(of: staying, replacing: directories, in: set)
        // A replica to be deleted may hold the only intact copy of a damaged file. `ReplicaGate`
        // can check that only if the replica is open and takes directives.
        let gateCanCheck =
            leaving.count == directories.count && leaving.allSatisfy(\.isWeed)
        try await readAllRecords(
            of: staying.filter(\.isWeed), in: set, toleratesDamage: gateCanCheck)
        // Outside the epoch protocol, members may differ. Compare now, so that a replica with
        // unique files fails the job before it loses its membership.
        for replica in leaving where set.row[replica.directory] == .member && !set.canFence {
            try await ReplicaGate(self).requireNothingUnique(on: replica, beside: staying, set)
            comparedSizes[replica.directory] = replica.info.size
        }
        guard leaving.count == directories.count || set.row.mode != .compatibility else {
            throw StepError(
                .refused, "the replica of volume \(id) is not open, so it cannot be compared")
        }
        proof = (directories, staying.map { ($0.directory, $0.status?.openID) })
    }

    /// Has members verify and heal all their records, and waits until heartbeats show what is left.
    private func readAllRecords(
        of members: [ObservedReplica], in set: ReplicaSet, toleratesDamage: Bool
    ) async throws(StepError) {
        let results = await members.inParallel { member throws(StepError) -> Bool in
            let reply = try await heal(member, in: set, readsAll: true)
            let count = reply.status.damagedFiles
            if reply.unresolved > 0 || (count > 0 && !toleratesDamage) {
                throw StepError(
                    .refused, "the replica on \(member.server.url) has \(count) damaged files")
            }
            return count > 0
        }
        var damaged: [DirectoryID] = []
        for (member, result) in zip(members, results) where try result.get() {
            damaged.append(member.directory)
        }
        // `ReplicaGate` takes the counts of damaged files from heartbeats.
        try await awaitReport { [damaged] now in
            !damaged.contains { now.replica(in: $0)?.status?.damagedFiles == 0 }
        }
    }

    /// Verifies the bases of thin members, if a replica is to go that does not depend on them.
    private func verifyBases(
        of staying: [ObservedReplica], replacing directories: [DirectoryID], in set: ReplicaSet
    ) async throws(StepError) {
        guard !staying.contains(where: set.row.isStranded) else {
            throw StepError(.stale, "a member of volume \(id) reads from shards that are not kept")
        }
        guard staying.allSatisfy({ $0.base != nil }) else { return }
        for base in set.bases.map(\.encoding)
        where staying.contains(where: { $0.base?.id == base.id }) {
            // A replica that is not open appears as `nil`, and may not depend on this base either. One on the
            // same objects may be the last whose server can read them, or have a local copy of a file in a lost one.
            let independent = directories.map(set.replica(in:)).filter {
                $0?.base?.id != base.id || base.kind == .objects
            }
            guard !independent.isEmpty else { continue }
            // A replica on an abandoned base may block a repair, so it does not wait for a rebuild.
            // But it has the last copy of some files if the members cannot read theirs.
            let areAbandoned = independent.allSatisfy { $0.map(set.hasAbandonedBase) == true }
            try await BaseRun(self).requireIntact(
                base, needsParity: !areAbandoned, leaving: directories)
        }
    }

    func remove(_ directory: DirectoryID, _ rule: RemovalRule) async throws(StepError) {
        if case .discard(let key) = job.request {
            return try await delete(on: try server(key), .replica)
        }
        let set = try currentReplicas()
        guard let victim = set.replicas.first(where: { $0.directory == directory }) else { return }
        guard let server = victim.server else {
            throw StepError(.unreachable, "the server of the replica to delete has disconnected")
        }
        let isInCatalog = set.row.revision > 0
        if rule == .ifEmpty {
            try await delete(on: server, .emptyReplica)
        } else if set.row.stage == .deleted || (!isInCatalog && rule == .force) {
            try await delete(on: server, job.kind == .delete ? .allCopies : .replica)
        } else if rule == .force {
            try await deleteByForce(victim, on: server)
        } else {
            try await deleteWithProof(victim, on: server)
        }
        try await awaitReport(within: .seconds(5)) { $0.replica(in: directory) == nil }
        guard let row = try environment.withState({ _, map, _ in map.catalog[id] }) else { return }
        if row.stage != .deleted, row.stage != .converting,
            row.members.allSatisfy({ $0 == directory })
        {
            // The last member is gone. Drop the catalog row instead of marking it deleted, since a
            // tool may bring the volume back, as after erasure coding.
            return try await record(.drop(id, revision: row.revision))
        }
        try await update { row in
            if row[directory] == .member { row.endEpoch() }
            row.retire(directory)
        }
    }

    /// Throws if a member was reopened since it was verified, as its disk may have been swapped.
    private func checkProof(for directory: DirectoryID, _ set: ReplicaSet) throws(StepError) {
        guard let proof, proof.removable.contains(directory), set.row[directory] != .member,
            proof.members.allSatisfy({ member, openID in
                set.members.contains { $0.directory == member && $0.status?.openID == openID }
            })
        else {
            throw StepError(.stale, "the replicas of volume \(id) changed after they were verified")
        }
    }

    /// Deletes a replica after verification.
    ///
    /// The replica is fenced first, so that a delayed request cannot delete it after it rejoins.
    private func deleteWithProof(_ victim: ReplicaSet.Replica, on server: ConnectedServer)
        async throws(StepError)
    {
        let directory = victim.directory
        try checkProof(for: directory, try currentReplicas())
        let epoch = try await ReplicaGate(self).pass(directory, toDelete: true)
        let set = try currentReplicas()
        try checkProof(for: directory, set)
        try await update { row throws(StepError) in
            guard row.members == set.row.members else {
                throw StepError(
                    .stale, "the replicas of volume \(id) changed after they were verified")
            }
            row.beginRemoval(of: directory)
        }
        guard let replica = victim.observed, let epoch else {
            // A replica that was opened in the meantime has not been checked by the gate.
            guard set.replica(in: directory)?.isWeed != true else {
                throw StepError(.stale, "the replica on \(server.url) was opened again")
            }
            return try await delete(on: server, .replica)
        }
        try await direct(replica, .remove, epoch: epoch)
    }

    private func deleteByForce(_ victim: ReplicaSet.Replica, on server: ConnectedServer)
        async throws(StepError)
    {
        let directory = victim.directory
        let epoch = try await update { $0.beginForcedRemoval(of: directory) }.epoch
        guard let replica = victim.observed, replica.isWeed else {
            return try await delete(on: server, .replica)
        }
        do throws(StepError) {
            try await direct(replica, .fence(resetsChanges: true), epoch: epoch)
            try await direct(replica, .remove, epoch: epoch)
        } catch {
            // A failing disk may be unable to complete the fence, so delete without one.
            guard error.kind == .failed else { throw error }
            try await delete(on: server, .replica)
        }
    }

    private func delete(on server: ConnectedServer, _ scope: DeletionScope) async throws(StepError)
    {
        do throws(StepError) {
            try await call(.delete(id, scope), on: server)
        } catch {
            guard error.kind == .notFound else { throw error }
        }
    }

    func measureGarbage(of members: [ObservedReplica]) async throws(StepError) -> [Double] {
        var garbage: [Double] = []
        for member in members {
            garbage.append(try await call(.measureGarbage(id), on: member.server).garbage)
        }
        return garbage
    }

    /// Compacts the volume if the garbage ratio of any member exceeds `threshold`.
    ///
    /// Every member with garbage is compacted. They switch to their new files once all are done.
    mutating func compact(_ threshold: Double) async throws(StepError) {
        let members = try currentReplicas().members
        let garbage = try await measureGarbage(of: members)
        guard garbage.contains(where: { $0 > threshold }) else { return }
        updateJob { $0.isCompacting = true }
        let wanting = zip(members, garbage).filter { $1 > 0 }.map(\.0)
        var begun: [ConnectedServer] = []
        do throws(StepError) {
            for (number, member) in wanting.enumerated() {
                begun.append(member.server)
                // The members take turns, so their progress adds up to that of one server.
                try await call(.compact(id, undoCutoff: job.undoCutoff), on: member.server) {
                    [self] in
                    report(
                        $0, of: member.info.size, on: wanting[0].server.key,
                        part: (number, of: wanting.count))
                }
            }
            if try currentReplicas().isActive { try await renewEpochBeforeCompaction() }
            let set = try currentReplicas()
            guard set.isActive, set.members.map(\.directory) == members.map(\.directory) else {
                throw StepError(.stale, "a replica was lost during the compaction")
            }
            for member in wanting {
                try await call(.commitCompaction(id), on: member.server)
                begun.removeFirst()
            }
        } catch {
            for server in begun { _ = try? await call(.discardCompaction(id), on: server) }
            throw error
        }
        environment.log(.info, "volume \(id) vacuumed on \(wanting.count) replicas")
    }
}

extension ReplicaSet {
    /// Whether a member has damaged files, and may replace them now.
    func needsHealing(_ member: ObservedReplica) -> Bool {
        (member.status?.damagedFiles ?? 0) > 0 && mayHeal(member)
    }

    /// Returns whether healing is safe: in epoch mode, a restarted member must be reconciled first.
    ///
    /// A healed record gets a new append time, which would let an old version from a restored disk
    /// win a merge.
    fileprivate func mayHeal(_ member: ObservedReplica) -> Bool {
        row.mode != .epochs || row.members.count == 1 || member.status?.isWitness == true
    }
}
