import Allocation
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import Needles
@testable import Replication

/// Invariants 1 to 5, and what each fault or command excuses.
extension World {
    func touch(_ id: VolumeID) { if !touched.contains(id) { touched.append(id) } }

    func touchAll() { for id in oracle.ids { review(id) } }

    func checkTouched() {
        guard !touched.isEmpty else { return }
        for id in touched.sorted() {
            review(id)
            if hasErasure {
                shards.checkBases(of: id)
                shards.checkDamage(of: id)
            }
            checkMembers(of: id, invariant: 1)
            losses.checkReplicas(of: id)
        }
        touched = []
    }

    /// No replica ever returns what was not written under that key.
    func checked(_ content: Content, key: Int, of id: VolumeID) -> Content {
        guard case .file(let number) = content else { return content }
        let operation = oracle.operations.indices.contains(number) ? oracle.operations[number] : nil
        guard operation?.volume != id || operation?.key != key else { return content }
        fail(4, "key \(key) of volume \(id) has bytes that were never written there")
        return .damaged
    }

    // MARK: What excuses

    /// The disk of a machine has gone back in time, wholly or in part.
    func noteRollback(of machine: Machine, only: VolumeID? = nil) {
        for id in oracle.ids where (only ?? id) == id {
            guard let history = oracle.volumes[id],
                machine.has(id) || history.row?[machine.directory] != nil
            else { continue }
            history.rolledBack.insert(machine.directory)
            history.rollbacks[machine.directory] = now
            history.beforeRebuild[machine.number] = nil
        }
        touchAll()
    }

    /// A copy is as good as its source was, and promises nothing until it is reconciled.
    func noteCopy(of id: VolumeID, on machine: Machine, isHeld: Bool) {
        let role = oracle.volumes[id]?.row?[machine.directory]
        // A copy by hand may arrive where the leader has planned one of its own.
        if role != .joining || !isHeld { noteRollback(of: machine, only: id) }
    }

    /// A row with one entry for each machine, which has at most one replica: that of its strongest role.
    func folded(_ row: VolumeRow) -> VolumeRow {
        guard machines.contains(where: { $0.directories.count > 1 }) else { return row }
        var folded: [CatalogReplica] = []
        for replica in row.replicas.sorted(by: { $0.role.rawValue < $1.role.rawValue }) {
            let directory = machine(with: replica.directory)?.directory ?? replica.directory
            guard !folded.contains(where: { $0.directory == directory }) else { continue }
            folded.append(CatalogReplica(directory, replica.role))
        }
        return row.with(folded)
    }

    func noteCommit(of id: VolumeID) {
        guard let history = oracle.volumes[id] else { return }
        let earlier = history.row
        let before = history.row?.members ?? []
        history.row = register.catalog[id].map(folded)
        for member in before where history.row?[member] != .member {
            history.departures[member] = now
        }
        if let row = history.row, row.memberEpoch != earlier?.memberEpoch {
            // The commit of a reconfiguration has the epoch that its first commit began.
            let isReconfigured = row.epoch == earlier?.epoch
            history.hasLostMember =
                !isReconfigured && (history.hasLostMember || row.members.count < before.count)
        }
        // The operator has accepted a stale replica, and with it the loss of what that lacks.
        if leader?.scheduler.running[id]?.kind == .accept {
            history.rolledBack.formUnion(
                (history.row?.members ?? []).filter { !before.contains($0) })
        }
        // Recovered masters begin an adoption with the members of an outdated row.
        let isAdopted = history.isUnprotected || history.row?.stage == .adopting
        for member in history.row?.members ?? [] where !before.contains(member) {
            guard isAdopted || history.rolledBack.contains(member) else { continue }
            machine(with: member).map { noteLackingKeys(of: id, on: $0) }
        }
        review(id)
        shards.noteCommit(of: id, after: earlier)
        checkMembers(of: id, invariant: history.row?.members == before ? 1 : 2)
    }

    /// The members that have neither been rolled back nor lost their files.
    func soundMembers(of id: VolumeID) -> [Machine] {
        guard let history = oracle.volumes[id] else { return [] }
        return (history.row?.members ?? []).filter { !history.rolledBack.contains($0) }
            .compactMap(machine(with:)).filter { $0.has(id) }
    }

    /// Decides whether the volume is within the protocol's limits.
    func review(_ id: VolumeID) {
        guard let history = oracle.volumes[id] else { return }
        var suspension: Excuse? = .adoption
        if let row = history.row, row.stage == .established, row.mode != .compatibility,
            !oracle.isCatalogRestored
        {
            let suspects = row.members.filter(history.rolledBack.contains).compactMap(
                machine(with:))
            let isTolerated = !soundMembers(of: id).isEmpty && suspects.count { $0.has(id) } <= 1
            suspension = isTolerated ? nil : .noCurrentMember
            for machine in suspects {
                guard let status = machine.server?.status(id) else { continue }
                // A snapshot also undoes the fence of a lone member, and the leader may still commit.
                let mayBeFenced = row.epoch > row.memberEpoch && !row.directories(.joining).isEmpty
                let isReconciled =
                    (row.mode == .single && !mayBeFenced)
                    || (status.epoch == row.memberEpoch
                        && [.fenced, .active].contains(status.phase))
                if isReconciled { history.rolledBack.remove(machine.directory) }
            }
        }
        if suspension != nil || history.isUnprotected { history.suspendedAt = now }
        if suspension == nil, let cause = history.suspension { resume(id, history, after: cause) }
        history.suspension = suspension
        if suspension == .noCurrentMember { buckets?.losses.note(.noCurrentMember, for: id) }
    }

    /// Notes the keys whose acknowledged change a replica lacks for a reason outside the product.
    ///
    /// The replica has just opened after a fault, was built from shards alone, or was adopted or accepted.
    func noteLackingKeys(of id: VolumeID, on machine: Machine) {
        guard let history = oracle.volumes[id] else { return }
        for key in history.keys.indices {
            guard let content = content(key, of: id, on: machine),
                content == .damaged || !oracle.allows(content, key: key, in: history)
            else { continue }
            history.keys[key].wasLacking = true
        }
    }

    /// What a machine has under a key, even while its server is down.
    private func content(_ key: Int, of id: VolumeID, on machine: Machine) -> Content? {
        machine.server?.contents(id)?[key]
            ?? losses.ledger.record(key, on: machine.diskNumber, of: id)?.content
    }

    /// Excuses the keys that a replica lacked while the volume was outside the protocol's limits.
    private func resume(_ id: VolumeID, _ history: History, after cause: Excuse) {
        for machine in soundMembers(of: id) {
            for key in history.keys.indices where history.keys[key].wasLacking {
                guard let content = content(key, of: id, on: machine) else { continue }
                if content == .damaged { history.keys[key].unread = cause }
                guard !oracle.allows(content, key: key, in: history) else { continue }
                apply(cause, toKey: key, of: id)
                history.release(key, at: now)
            }
        }
    }

    /// Notes that a change which no epoch orders has reached a disk, however late.
    func noteUnordered(_ change: Operation) {
        change.unorderedAt = now
        admitUnordered(change)
    }

    /// Acknowledges a change without an epoch; a late one may have replaced it while it was under way.
    func acknowledgeUnordered(_ change: Operation) {
        losses.ledger.acknowledge(change)
        for other in oracle.operations
        where other.volume == change.volume && other.key == change.key
            && (other.unorderedAt ?? -1) >= change.began && other.ended < change.began
        {
            admitUnordered(other)
        }
    }

    private func admitUnordered(_ change: Operation) {
        guard let history = oracle.volumes[change.volume] else { return }
        let isLate = change.ended < history.keys[change.key].floor
        if isLate { history.release(change.key, at: now) }
        if losses.ledger.admit(change) || isLate {
            apply(.changeWithoutEpoch, toKey: change.key, of: change.volume)
        }
    }

    /// Returns whether a member may have this, if need be because a merge could not know better.
    private func accepts(_ content: Content, key: Int, of id: VolumeID) -> Bool {
        guard let history = oracle.volumes[id], !oracle.allows(content, key: key, in: history)
        else { return true }
        let excuse = merges.excuse(for: content, key: key, of: id, over: history.keys[key].floor) {
            oracle.allows($0, key: key, in: history)
        }
        guard let excuse = excuse ?? history.keys[key].unread else { return false }
        apply(excuse, toKey: key, of: id)
        history.release(key, at: now)
        return true
    }

    /// Whether a replica takes changes by itself although the masters have gone on without it, which no
    /// protocol can prevent: it was abandoned, copied by hand, or restored from a time when it was alone.
    func isOnItsOwn(_ server: Server, _ id: VolumeID) -> Bool {
        guard let history = oracle.volumes[id] else { return true }
        let directory = server.machine.directory
        // A change that it admitted while it was alone may end after it has learned better.
        let wasAlone = server.status(id).map { $0.phase == .single || $0.hasUnreplicatedChanges }
        return history.row?[directory] == nil
            || (history.rolledBack.contains(directory) && wasAlone == true)
    }

    // MARK: 1 and 2: every member has every acknowledged change

    func checkMembers(of id: VolumeID, invariant: Int) {
        guard let history = oracle.volumes[id], !history.isUnprotected else { return }
        for directory in history.row?.members ?? [] {
            guard let server = machine(with: directory)?.server, let contents = server.contents(id),
                !history.rolledBack.contains(directory) || server.status(id)?.phase == .active
            else { continue }
            for (key, content) in contents.enumerated()
            where !accepts(content, key: key, of: id) {
                fail(
                    history.keys[key].damagedAt == nil ? invariant : 4,
                    "member \(server.name) of volume \(id) has \(content) under key \(key), "
                        + "instead of one of \(history.keys[key].current.map(\.number))")
            }
        }
    }

    /// A replica that answers a read has every change that was acknowledged before the read arrived.
    ///
    /// `floor` is the key's at that time. Where reads need no proof, only a confirmed member is judged.
    func checkRead(
        _ content: Content, key: Int, of id: VolumeID, on server: Server, isConfirmed: Bool,
        floor: Ticks?
    ) {
        guard let history = oracle.volumes[id], history.isPromised(key) else { return }
        let directory = server.machine.directory
        if !isConfirmed || history.row?[directory] != .member || isOnItsOwn(server, id) {
            // A lease is no proof against an adoption, or an operator who accepts another replica.
            let hasLeftByProtocol = (history.departures[directory] ?? .max) > history.suspendedAt
            guard needsProof(id, on: server), !isConfirmed || hasLeftByProtocol,
                floor == history.keys[key].floor, content != .damaged,
                isConfirmed || content != .absent
            else { return }
            coverage.count("checked reads at replicas that may be stale")
        }
        coverage.count("checked reads")
        guard !accepts(content, key: key, of: id) else { return }
        fail(
            history.keys[key].damagedAt == nil ? 1 : 4,
            "\(server.name) answers a read of key \(key) of volume \(id) with \(content)")
    }

    /// Returns whether the guarantees promise current reads at a replica even while it is cut off.
    private func needsProof(_ id: VolumeID, on server: Server) -> Bool {
        guard masterCount >= 3, let volume = server.volumes[id], let file = volume.replicaFile
        else { return false }
        return volume.replication.copies > 1 && file.hasUsedEpochs && !file.peers.isEmpty
            && ![.single, .compatibility].contains(server.host.phase(of: volume))
    }

    // MARK: 3: deletions

    func checkDeletion(of id: VolumeID, on server: Server, _ permit: Permit?) {
        guard let history = oracle.volumes[id], let row = history.row else { return }
        let name = server.name
        let directory = server.machine.directory
        guard let permit else { return fail(3, "\(name) deletes volume \(id) unasked") }
        coverage.count(permit.isForced ? "forced deletions" : "verified deletions")
        // Recovered masters cannot call back what their predecessors have sent.
        // A volume whose creation has failed never took a file.
        guard !permit.isForced, row.stage != .deleted, row.stage != .creating,
            permit.authority == register.catalog.authority, !oracle.isCatalogRestored
        else { return }
        // A restored disk can have the replica in the directory from which the member has moved.
        let role = register.catalog[id]?[server.machine.directory(of: id).id]
        guard role != .member, let verifiedAt = permit.verifiedAt else {
            return fail(3, "\(name) deletes volume \(id), which is a member or was not verified")
        }
        let staying = row.members.filter { $0 != directory }.map {
            machine(with: $0)?.server?.contents(id)
        }
        guard history.lastRollback < verifiedAt, !staying.contains(nil),
            let contents = server.contents(id)
        else { return }
        for (key, content) in contents.enumerated() {
            guard case .file(let number) = oracle.visible(content, in: history),
                (history.keys[key].damagedAt ?? 0) < verifiedAt
            else { continue }
            let others = staying.compactMap { $0?[key] }
            // Only a later change explains why an unlisted replica's file is on no member.
            let isUnique =
                row[directory] == nil && !others.contains(content)
                && !history.keys[key].current.contains { $0.ended >= verifiedAt }
                && history.isProtected(key, since: verifiedAt)
            let isLastIntact =
                others.allSatisfy { $0 == .damaged }
                && !history.keys[key].current.contains { $0.hasEffect && $0.number != number }
                && history.isPromised(key) && oracle.allows(content, key: key, in: history)
            guard isUnique || isLastIntact else { continue }
            if row[directory] == .joining, history.lastRollback > oracle.operations[number].ended {
                apply(.unfinishedCopy, toKey: key, of: id)
                continue
            }
            if !isUnique, let base = server.readings[id]?.places[key]?.encoding,
                history.keys[key].forfeitedBases.contains(base.id),
                (tier?.bucket.denials[base.id] ?? -1) >= verifiedAt
            {
                apply(.deniedObject, toKey: key, of: id)
                continue
            }
            fail(3, "\(name) deletes volume \(id) with the last copy of file \(number), key \(key)")
        }
    }

    // MARK: 4: damage and a lost index

    /// Notes the changes that a failed reconciliation was copying, and may have left records of.
    func noteFailure(of plan: Reconciliation, _ id: VolumeID, on server: Server) {
        let disks = plan.sources.map { machine(at: $0.address.http).diskNumber }
        for change in oracle.operations
        where change.volume == id && !change.disks.isDisjoint(with: disks) {
            let content: Content = change.isDelete ? .absent : .file(change.fileNumber)
            if disks.contains(where: {
                losses.ledger.record(change.key, on: $0, of: id)?.content == content
            }) {
                change.failedOn.insert(server.machine.diskNumber)
            }
        }
    }

    /// A replica whose index was rebuilt over damage serves what it had, or an error, in any mode and without peers.
    func checkRebuild(of id: VolumeID, on server: Server) {
        guard let history = oracle.volumes[id],
            let before = history.beforeRebuild.removeValue(forKey: server.machine.number),
            let volume = server.volumes[id], let contents = server.contents(id)
        else { return }
        let end = volume.state.withLock { $0.end }
        coverage.count("checked rebuilds")
        for (key, content) in contents.enumerated() {
            guard plant == .gap || !volume.mayBeOutdated(NeedleKey(key + 1)), content != .damaged,
                content != before.contents[key],
                // Shards may have come back meanwhile.
                before.contents[key] != .damaged || before.places[key] == nil
            else { continue }
            // A power cut ends a bad sector, whose record is then the one that the index had.
            if before.contents[key] == .damaged, let offset = before.offsets[key],
                server.readings[id]?.offsets[key] == offset
            {
                continue
            }
            // A change whose sync failed lies beyond the published end, where any restart finds it.
            let hasFailedHere = oracle.operations.contains {
                $0.volume == id && $0.key == key && $0.failedOn.contains(server.machine.diskNumber)
                    && content == ($0.isDelete ? .absent : .file($0.fileNumber))
            }
            if hasFailedHere, end > before.end, let after = server.readings[id],
                after.offsets[key].map({ $0 >= before.end }) ?? after.tombstones.contains(key)
            {
                apply(.failedChange, toKey: key, of: id)
                continue
            }
            // A tombstone's entry has the place of its file, so it may lie anywhere after that.
            if end < before.end,
                before.tombstones.contains(key) || (before.offsets[key] ?? 0) >= end
            {
                apply(.damagedTail, toKey: key, of: id)
                continue
            }
            fail(
                4,
                "\(server.name) rebuilt its index of volume \(id), and serves \(content) under key "
                    + "\(key) instead of \(before.contents[key])")
        }
    }

    // MARK: 5: health

    func checkRepeatedly() {
        guard !isOver else { return }
        for id in oracle.ids {
            losses.noteLookup(of: id, lookup(id))
            checkHealth(of: id)
            guard let leader else { continue }
            let check = TopologyCheck(world: self, leader: leader)
            check.checkEntry(of: id)
            check.checkCatalogLookup(of: id)
        }
        timeline.after(pick(200...1500) * millisecond) { self.checkRepeatedly() }
    }

    /// The servers that the leader names to clients, if they still run as it knows them.
    func lookup(_ id: VolumeID) -> [Machine] {
        leader?.lookup(id).compactMap { $0.sender?.machine } ?? []
    }

    /// Whether the leader has heard everything about a volume, and no change of it is under way.
    private func isQuiet(_ id: VolumeID, _ leader: Leader) -> Bool {
        oracle.volumes[id]?.pending == 0
            && leader.connections.allSatisfy { connection in
                guard let server = connection.sender, server.isAlive, connection.isIdle,
                    let key = connection.key
                else { return false }
                let status = server.status(id).map { planted($0, of: id, at: server) }
                guard leader.status(of: id, on: key) == status else { return false }
                return !hasErasure
                    || leader.shards(of: id, on: key) == Set(server.shardTable.shards(of: id))
            }
    }

    func checkHealth(of id: VolumeID) {
        guard let leader, let history = oracle.volumes[id],
            history.isPublished, let set = ReplicaSet(id, in: leader.map), set.isLive,
            isQuiet(id, leader), isHealthy(set, leader)
        else { return }
        coverage.count("healthy verdicts")
        let connected = leader.connections(with: id).map(\.machine)
        losses.checkHealthy(id, named: lookup(id), connected: connected)
        if let dead = lookup(id).first(where: { $0.server?.outage.isOverdue == true }) {
            fail(5, "volume \(id) is healthy, although \(dead.address.host) cannot read its disk")
        }
        checkKeys(of: id)
        // A job's reconfiguration may be about to undo a failed change, or to add a thin replica.
        guard health(of: id)?.isInTransition == false else { return checkTransition(of: set) }
        shards.checkHealthy(set, leader)
        let members = folded(set.row).members.compactMap { machine(with: $0)?.server?.contents(id) }
        guard members.count >= set.wanted else {
            return fail(5, "volume \(id) is healthy with \(members.count) replicas")
        }
        for key in history.keys.indices {
            // Damage that nobody has read yet cannot be known.
            let intact = members.map { oracle.visible($0[key], in: history) }.filter {
                $0 != .damaged
            }
            guard intact.contains(where: { $0 != intact[0] }) else { continue }
            fail(5, "volume \(id) is healthy, but its members have \(intact) under key \(key)")
        }
    }

    /// A volume that is healthy in the middle of a job has the copies of its plain replication.
    private func checkTransition(of set: ReplicaSet) {
        let count = folded(set.row).members.count {
            machine(with: $0)?.server?.contents(set.id) != nil
        }
        guard count < min(set.wanted, set.row.encodings.plainReplication?.copies ?? .max) else {
            return
        }
        fail(5, "volume \(set.id) is healthy with \(count) replicas during a job")
    }

    /// A volume is not healthy for long while every change fails over a member's token key.
    private func checkKeys(of id: VolumeID) {
        let named = lookup(id)
        guard named.count > 1, let since = oracle.volumes[id]?.refusedSince,
            let machine = named.first(where: { $0.hasWrongKey && $0.wrongKey.since <= since }),
            now > max(since, lastDisturbance, network.calmAt) + 10 * second,
            named.allSatisfy({ ($0.server?.frozenUntil ?? 0) < since })
        else { return }
        fail(5, "volume \(id) is healthy, although \(machine.address.host) refuses every change")
    }

    func isHealthy(_ set: ReplicaSet, _ leader: Leader) -> Bool {
        let health = VolumeHealth(set, leader.map, leader.scheduler, leader.conditions)
        return health.isHealthy && !health.has(.expired)
    }

    func describe(_ id: VolumeID) -> String {
        var lines = [register.catalog[id]?.text(self) ?? "volume \(id) has no row"]
        for machine in machines {
            guard let server = machine.server, machine.has(id) else { continue }
            let contents = (server.contents(id) ?? []).map { "\($0)" }.joined(separator: " ")
            let reason = server.volumes[id]?.info.readOnlyReason ?? ""
            lines.append(
                "\(server.name): \(server.status(id)?.text ?? "not open"); \(contents) \(reason)")
        }
        if hasErasure {
            lines.append("shards: \(shards.describe(id))")
            lines.append("issues: \(health(of: id)?.issues.map { "\($0.kind)" } ?? [])")
        }
        if let job = leader?.scheduler.running[id] {
            lines.append("job: \(job.kind) \(job.step?.name ?? "")")
        }
        if let note = leader?.scheduler.states[id] {
            lines.append("\(note.obstacle) \(note.errors.map { "\($0): \($1)" }.sorted())")
        }
        return lines.joined(separator: "\n    ")
    }
}
