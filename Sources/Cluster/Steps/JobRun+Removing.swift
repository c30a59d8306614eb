internal import Allocation
internal import Model
internal import ReplicaControl

/// The steps that judge replicas, and the one that deletes them.
extension JobRun {
    /// Has each damaged member fetch its files from any other replica.
    func heal() async throws(StepError) {
        let set = try look()
        for member in set.responsive where set.needsHealing(member) {
            let reply = try await heal(member, in: set, readsAll: false)
            guard reply.files > 0 else { continue }
            // Only damage that stays is worth a longer pause.
            remember { $0.backOffs[.heal] = nil }
            environment.log(
                .info, "volume \(id): repaired \(reply.files) damaged files on \(member.server.url)"
            )
        }
    }

    private func heal(
        _ member: ObservedReplica, in set: ReplicaSet, readsAll: Bool
    ) async throws(StepError) -> DirectiveReply {
        guard set.mayHeal(member) else {
            throw StepError(.stale, "the replica on \(member.server.url) is not reconciled yet")
        }
        let peers = set.replicas.compactMap(\.observed)
            .filter { $0.directory != member.directory }.compactMap { $0.peer() }
        return try await direct(member, .heal(from: peers, readsAll: readsAll))
    }

    func compare(_ directory: PlaceID) async throws(StepError) {
        let set = try look()
        guard let replica = set.replica(in: directory), !set.members.isEmpty else { return }
        let count = try await uniqueFiles(of: replica, beside: set.members, set)
        remember { $0.uniqueFiles[directory] = count }
        let url = replica.server.url
        environment.log(
            .warning,
            "volume \(id) has an unlisted replica on \(url), which lookups leave out; "
                + (count == 0
                    ? "the members have all its files, so delete it: weed volume delete -node=\(url.shellWord) \(id)"
                    : "\(count) of its files are on no member: see weed volume merge -node=\(url.shellWord) \(id)")
        )
    }

    private func uniqueFiles(
        of replica: ObservedReplica, beside others: [ObservedReplica], _ set: ReplicaSet
    ) async throws(StepError) -> UInt64 {
        guard (others + [replica]).allSatisfy({ $0.status != nil }) else {
            let addresses = others.map(\.server.address)
            return try await call(
                .countUniqueFiles(id, collection: set.row.collection, others: addresses),
                on: replica.server
            ).files
        }
        try await prepare(others + [replica])
        return try await direct(replica, .compare(with: others.compactMap { $0.peer() })).files
    }

    /// Reads every record of the members that stay, and makes sure that the others have nothing more.
    mutating func verify(without directories: [PlaceID]) async throws(StepError) {
        let set = try look()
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
        let results = await staying.filter { $0.status != nil }.inParallel {
            [self] member throws(StepError) in
            let reply = try await heal(member, in: set, readsAll: true)
            // What stays damaged although every replica was asked is not intact on those that go either.
            let isUnasked =
                leaving.count < directories.count || leaving.contains { $0.status == nil }
            guard reply.unresolved == 0, reply.status.damagedFiles == 0 || !isUnasked else {
                throw StepError(
                    .refused,
                    "the replica on \(member.server.url) has \(reply.status.damagedFiles) damaged files"
                )
            }
        }
        for result in results { try result.get() }
        for replica in leaving where !set.isKnownSubset(replica) {
            let count = try await uniqueFiles(of: replica, beside: staying, set)
            // Changes since the last comparison may have made another command the right one.
            remember { $0.uniqueFiles[replica.directory] = count }
            guard count > 0 else { continue }
            throw StepError(
                .refused,
                "\(count) files of volume \(id) are only on \(replica.server.url): see weed volume "
                    + "merge -node=\(replica.server.url.shellWord) \(id)")
        }
        guard leaving.count == directories.count || set.row.mode != .compatibility else {
            throw StepError(
                .refused, "the replica of volume \(id) is not open, so it cannot be compared")
        }
        proof = (directories, staying.map { ($0.directory, $0.status?.openID) })
    }

    /// Deletes one replica.
    func remove(_ directory: PlaceID, _ rule: RemovalRule) async throws(StepError) {
        if case .discard(let key) = job.request {
            return try await delete(on: try server(key), onlyEmpty: false)
        }
        let set = try look()
        guard let victim = set.replicas.first(where: { $0.directory == directory }) else { return }
        guard let server = victim.server else {
            throw StepError(.unreachable, "the server of the replica to delete has disconnected")
        }
        if rule == .ifEmpty {
            try await delete(on: server, onlyEmpty: true)
        } else if set.row.stage == .deleted || set.row.revision == 0 && rule == .force {
            try await delete(on: server, onlyEmpty: false)
        } else {
            if rule == .proof { try checkProof(for: directory, set) }
            try await deleteFenced(victim, on: server, of: set, rule)
        }
        try await awaitReport(within: .seconds(5)) { $0.replica(in: directory) == nil }
        guard let row = try environment.withState({ _, map, _ in map.catalog[id] }) else { return }
        if row.stage != .deleted, row.members.allSatisfy({ $0 == directory }) {
            // No tombstone: a tool may bring the volume back, as after erasure coding.
            return try await record(.drop(id, revision: row.revision))
        }
        try await update { row in
            if row[directory] == .member { row.endEpoch() }
            row[directory] = .retired
        }
    }

    /// A member that was reopened since it was read may have another disk.
    private func checkProof(for directory: PlaceID, _ set: ReplicaSet) throws(StepError) {
        guard let proof, proof.removable.contains(directory), set.row[directory] != .member,
            proof.members.allSatisfy({ member, openID in
                set.members.contains { $0.directory == member && $0.status?.openID == openID }
            })
        else {
            throw StepError(.stale, "the replicas of volume \(id) changed after they were verified")
        }
    }

    /// Behind a fence, so that a late request cannot delete a replica that has joined again.
    private func deleteFenced(
        _ victim: ReplicaSet.Replica, on server: ServerFacts, of set: ReplicaSet,
        _ rule: RemovalRule
    ) async throws(StepError) {
        let directory = victim.directory
        let wasCompared = victim.observed.map { !set.isKnownSubset($0) } ?? false
        let epoch = try await update { row throws(StepError) in
            guard rule == .force || row[directory] != .member && row.members == set.row.members
            else {
                throw StepError(
                    .stale, "the replicas of volume \(id) changed after they were verified")
            }
            if row[directory] == .member { row.endEpoch() } else { row.epoch += 1 }
            // An unlisted replica stays so, in case this fails; the last member takes the row with it.
            if row[directory] != nil, row.members != [directory] { row[directory] = .redundant }
        }.epoch
        guard let replica = victim.observed, replica.status != nil else {
            return try await delete(on: server, onlyEmpty: false)
        }
        do throws(StepError) {
            if rule == .force || wasCompared {
                try await direct(replica, .fence(resetsChanges: true), epoch: epoch)
            } else {
                try await fenceLeftover(replica, in: epoch)
            }
            try await direct(replica, .remove, epoch: epoch)
        } catch {
            // A failing disk may not manage the fence.
            guard rule == .force, error.kind == .failed else { throw error }
            try await delete(on: server, onlyEmpty: false)
        }
    }

    private func delete(on server: ServerFacts, onlyEmpty: Bool) async throws(StepError) {
        do throws(StepError) {
            try await call(.delete(id, onlyEmpty: onlyEmpty), on: server)
        } catch {
            guard error.kind == .notFound else { throw error }
        }
    }

    /// Compacts every member that has garbage, and switches them only when all are ready.
    func compact(_ threshold: Double) async throws(StepError) {
        let members = try look().members
        var garbage: [Double] = []
        for member in members {
            garbage.append(try await call(.measureGarbage(id), on: member.server).garbage)
        }
        guard garbage.contains(where: { $0 > threshold }) else { return }
        show { $0.isCompacting = true }
        let wanting = zip(members, garbage).filter { $1 > 0 }.map(\.0.server)
        var begun: [ServerFacts] = []
        do throws(StepError) {
            for server in wanting {
                begun.append(server)
                try await call(.compact(id), on: server)
            }
            let set = try look()
            guard set.isActive, set.members.map(\.directory) == members.map(\.directory) else {
                throw StepError(.stale, "a replica was lost during the compaction")
            }
            for server in wanting {
                try await call(.commitCompaction(id), on: server)
                begun.removeFirst()
            }
        } catch {
            for server in begun { _ = try? await call(.discardCompaction(id), on: server) }
            throw error
        }
        show { $0.hasCompacted = true }
        environment.log(.info, "volume \(id) vacuumed on \(wanting.count) replicas")
    }
}

extension ReplicaSet {
    /// Whether a member has damaged files, and may replace them now.
    func needsHealing(_ member: ObservedReplica) -> Bool {
        member.status?.damagedFiles ?? 0 > 0 && mayHeal(member)
    }

    /// A healed record gets a new append time, with which an old version on a restored disk would win a merge.
    fileprivate func mayHeal(_ member: ObservedReplica) -> Bool {
        row.mode != .epochs || row.members.count == 1 || member.status?.isWitness == true
    }

    /// Whether the protocol guarantees that the members have every acknowledged change of a replica.
    fileprivate func isKnownSubset(_ replica: ObservedReplica) -> Bool {
        switch row[replica.directory] {
        case nil: false
        // It never took a change from a client.
        case .joining: replica.status != nil
        case .retired: replica.status?.hasUnreplicatedChanges == false && row.mode != .compatibility
        default: replica.status != nil && row.mode != .compatibility
        }
    }
}
