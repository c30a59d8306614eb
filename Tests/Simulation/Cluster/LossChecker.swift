import Allocation
import Model
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Holds the product to the ``Ledger``: invariant 7, no acknowledged change loses its last copy, and the part of
/// invariant 5 that a healthy volume serves what was acknowledged.
final class LossChecker {
    private unowned let world: World
    let ledger: Ledger
    /// By volume and disk: the files that came from another cluster.
    private var foreignFiles: [VolumeID: [Ledger.DiskNumber: Operation]] = [:]
    /// When the masters were last restored from a backup.
    private var catalogRestoredAt: Ticks?
    /// By volume: the disks that had not reported it when restored masters first reconfigured it.
    private var absentAfterRestore: [VolumeID: Set<Ledger.DiskNumber>] = [:]
    private var changedSinceRestore: Set<VolumeID> = []

    init(_ world: World) {
        self.world = world
        ledger = Ledger(now: { [unowned world] in world.now }) { [oracle = world.oracle] change in
            oracle.volumes[change.volume].map { oracle.mayHaveExpired(change, in: $0) } ?? true
        }
    }

    // MARK: Events

    func noteForeignFile(_ file: Operation, on machine: Machine) {
        foreignFiles[file.volume, default: [:]][machine.diskNumber] = file
    }

    func noteRestoredCatalog() {
        catalogRestoredAt = world.now
        changedSinceRestore = []
    }

    func noteCommit(of id: VolumeID, by leader: Leader) {
        guard catalogRestoredAt != nil, !changedSinceRestore.contains(id) else { return }
        // An attempt that fails commits only a new epoch, which decides nothing yet.
        var before = leader.catalog[id]
        let after = world.register.catalog[id]
        if let after, let epoch = before?.epoch, epoch <= after.epoch {
            before?.beginEpoch(count: after.epoch - epoch)
            before?.revision = after.revision
        }
        if before != after { changedSinceRestore.insert(id) }
        let reported = leader.connections(with: id).map(\.machine.diskNumber)
        let all = world.machines.flatMap {
            [$0.diskNumber] + [$0.removedDisk?.number].compactMap(\.self)
        }
        absentAfterRestore[id, default: []].formUnion(Set(all).subtracting(reported))
    }

    /// Notes that a disk was wiped or restored.
    func noteNewContent(_ backup: Machine.Backup?, on machine: Machine) {
        for id in foreignFiles.keys { foreignFiles[id]?[machine.diskNumber] = nil }
        ledger.replace(
            machine.diskNumber, with: backup?.records ?? [:], takenAt: backup?.takenAt ?? world.now)
    }

    /// Reads a replica after a fault has changed it.
    func noteFault(of id: VolumeID, on machine: Machine) {
        let records = machine.server?.records(id)
        if let file = foreignFiles[id]?[machine.diskNumber],
            records?[file.key].content != .file(file.number)
        {
            foreignFiles[id]?[machine.diskNumber] = nil
        }
        ledger.observe(records, on: machine.diskNumber, of: id, .outside)
    }

    // MARK: 7: the last copy

    /// Reads the open replicas of a volume after the product has worked on it.
    func checkReplicas(of id: VolumeID) {
        for server in world.servers(with: id) {
            check(server.records(id), of: id, on: server, isMerge: server.merging.contains(id))
        }
    }

    func checkRemoval(of id: VolumeID, on server: Server, isForced: Bool) {
        checkReplicas(of: id)
        guard isForced else { return check(nil, of: id, on: server, isMerge: false) }
        foreignFiles[id]?[server.machine.diskNumber] = nil
        ledger.observe(nil, on: server.machine.diskNumber, of: id, .outside)
    }

    /// Reads the files in bases again after shards have changed, also for replicas that are away.
    ///
    /// `verifiedAt` is when the product checked that it may make the change, or `nil` for a fault.
    func rereadBases(of id: VolumeID, verifiedAt: Ticks?) {
        for (disk, var records) in ledger.records(of: id) {
            for key in records.indices {
                guard let place = records[key].place else { continue }
                records[key].content = world.shards.content(at: place, of: id)
            }
            let cause: Ledger.Cause = verifiedAt == nil ? .outside : .product(isMerge: false)
            for loss in ledger.observe(records, on: disk, of: id, cause) {
                guard let excuse = excuse(forBase: loss, of: id, on: disk, verifiedAt ?? 0) else {
                    return world.fail(
                        7,
                        "the shards with the last copy of \(loss.promise.change.text) are deleted: "
                            + world.describe(id))
                }
                release(loss.key, of: id, by: excuse)
            }
            if let file = foreignFiles[id]?[disk], verifiedAt == nil,
                records[file.key].content == .damaged
            {
                foreignFiles[id]?[disk] = nil
            }
        }
    }

    private func check(
        _ records: [Ledger.Record]?, of id: VolumeID, on server: Server, isMerge: Bool
    ) {
        let disk = server.machine.diskNumber
        checkForeignFile(in: records, of: id, on: server)
        for loss in ledger.observe(records, on: disk, of: id, .product(isMerge: isMerge)) {
            // A delete is lost only if an older file is left somewhere.
            guard loss.record.content != .absent || hasUnexpiredFile(loss.key, of: id) else {
                continue
            }
            guard let excuse = excuse(for: loss, of: id, on: server.machine) else {
                return world.fail(
                    7,
                    "\(server.name) \(records == nil ? "deletes" : "overwrites") the last copy of "
                        + "\(loss.promise.change.text): \(world.describe(id))")
            }
            release(loss.key, of: id, by: excuse)
        }
    }

    private func hasUnexpiredFile(_ key: Int, of id: VolumeID) -> Bool {
        guard let history = world.oracle.volumes[id] else { return false }
        return ledger.contents(key, of: id).contains {
            if case .file = world.oracle.visible($0, in: history) { true } else { false }
        }
    }

    private func checkForeignFile(in records: [Ledger.Record]?, of id: VolumeID, on server: Server)
    {
        let disk = server.machine.diskNumber
        guard let file = foreignFiles[id]?[disk] else { return }
        // After an adoption or a merge the file is this cluster's, and may be copied or replaced.
        let isElsewhere = world.machines.contains {
            $0 !== server.machine
                && ledger.record(file.key, on: $0.diskNumber, of: id)?.content == .file(file.number)
        }
        guard isElsewhere || records?[file.key].content != .file(file.number) else { return }
        foreignFiles[id]?[disk] = nil
        let isReplaced = world.oracle.operations.contains {
            $0.volume == id && $0.key == file.key && $0.disks.contains(disk)
                && $0.ended >= file.began
        }
        guard !isReplaced, !isElsewhere, !server.machine.hasSaved(file.number, of: id) else {
            return
        }
        world.fail(7, "\(server.name) destroys a file of another cluster: \(world.describe(id))")
    }

    // MARK: Excuses

    private func excuse(for loss: Ledger.Loss, of id: VolumeID, on machine: Machine) -> Excuse? {
        if !loss.wasHolder, loss.promise.lastFault != nil { return .unfinishedCopy }
        if let verified = machine.server?.permits[id]?.verifiedAt, loss.replacement == nil,
            (loss.promise.lastFault ?? -1) >= verified
        {
            return .faultAfterVerification
        }
        // A delete has no record to save.
        var isSaved = true
        if case .file(let number) = loss.record.content {
            isSaved = machine.hasSaved(number, of: id)
        }
        if isSaved, loss.replacement == .damaged,
            world.oracle.volumes[id]?.keys[loss.key].damagedAt != nil
        {
            if ledger.hasSeveralVersions(loss.key, of: id) { return .damageBesideFailedWrite }
            let state = try? machine.server?.volumes[id]?.keyState(NeedleKey(loss.key + 1))
            if state?.fingerprint == KeyState.unknownFingerprint { return .unidentifiedDamage }
        }
        if isSaved, let history = world.oracle.volumes[id],
            let resumption = history.row?.resumption,
            resumption.hadTwoMembers,
            resumption.late.contains(where: { world.machine(with: $0) === machine }),
            history.rollbacks.values.count(where: { $0 >= loss.promise.change.began }) > 1
        {
            return .twoRestoredDisks
        }
        if isSaved, loss.isMerge, let winner = loss.replacement,
            let excuse = world.merges.excuse(
                for: winner, key: loss.key, of: id, over: loss.promise.change.began,
                isRight: { ledger.isCurrent($0, loss.key, of: id) })
        {
            return excuse
        }
        return excuse(for: loss.record, of: id, on: machine.diskNumber)
    }

    /// Returns why the shards with the last copy of a file could be deleted.
    private func excuse(
        forBase loss: Ledger.Loss, of id: VolumeID, on disk: Ledger.DiskNumber, _ verifiedAt: Ticks
    ) -> Excuse? {
        if !loss.wasHolder, loss.promise.lastFault != nil { return .shardsDeletedMeanwhile }
        if (loss.promise.lastFault ?? -1) >= verifiedAt { return .faultAfterVerification }
        return excuse(for: loss.record, of: id, on: disk)
    }

    /// Returns why the product cannot know that a disk has a change which the others lack.
    private func excuse(
        for record: Ledger.Record, of id: VolumeID, on disk: Ledger.DiskNumber
    ) -> Excuse? {
        if absentAfterRestore[id]?.contains(disk) == true { return .restoredCatalog }
        // Among the members of an epoch, the stored epochs show which one has missed a delete.
        guard record.content == .absent, !record.isTombstone,
            let row = world.oracle.volumes[id]?.row,
            let machine = world.machines.first(where: { $0.diskNumber == disk }),
            row.mode != .epochs || row[machine.directory] != .member
        else { return nil }
        return .compactedDelete
    }

    private func release(_ key: Int, of id: VolumeID, by excuse: Excuse) {
        world.apply(excuse, toKey: key, of: id)
        ledger.release(key, of: id)
    }

    // MARK: 5: what a healthy volume serves

    func noteLookup(of id: VolumeID, _ machines: [Machine]) {
        let witnesses = machines.filter { $0.server?.status(id)?.isWitness == true }
        for machine in machines {
            let forwards = !witnesses.isEmpty && !witnesses.contains { $0 === machine }
            ledger.noteServing(machine.diskNumber, of: id, forwardsReads: forwards)
        }
    }

    /// `named` are the servers in the lookup of a volume that status calls healthy.
    func checkHealthy(_ id: VolumeID, named: [Machine], connected: [Machine]) {
        for key in 0..<History.keyCount {
            guard let promise = ledger.promise(key, of: id),
                let holder = connected.first(where: { promise.holders.contains($0.diskNumber) }),
                let record = ledger.record(key, on: holder.diskNumber, of: id),
                ledger.isCurrent(record.content, key, of: id)
            else { continue }
            world.coverage.count("checked healthy keys")
            for machine in named {
                // Damage that no read has met yet cannot be known.
                guard let content = machine.server?.contents(id)?[key], content != .damaged,
                    !ledger.isCurrent(content, key, of: id),
                    let history = world.oracle.volumes[id],
                    !ledger.isCurrent(world.oracle.visible(content, in: history), key, of: id)
                else { continue }
                guard let excuse = excuse(for: record, of: id, on: holder.diskNumber) else {
                    return world.fail(
                        5,
                        "status is healthy while \(machine.address.host) serves \(content) and "
                            + "\(holder.address.host) has \(promise.change.text): \(world.describe(id))"
                    )
                }
                release(key, of: id, by: excuse)
                break
            }
        }
    }
}

extension Server {
    /// `nil` unless the volume is open.
    func records(_ id: VolumeID) -> [Ledger.Record]? {
        contents(id).map { contents in
            contents.enumerated().map {
                Ledger.Record(
                    content: $1, isTombstone: readings[id]?.tombstones.contains($0) == true,
                    place: readings[id]?.places[$0])
            }
        }
    }
}

extension Machine {
    /// Whether a file lies among the records that reconciliations have saved aside.
    func hasSaved(_ number: Int, of id: VolumeID) -> Bool {
        let body = world.oracle.operations[number].body
        // A record has the length of its data before it, so `7:` is not found in `17:`.
        let wanted = [UInt8(body.utf8.count >> 8), UInt8(body.utf8.count & 0xff)] + body.utf8
        return disk.state.withLock { $0.names }.contains { name, inode in
            name.contains("/\(id).displaced-") && inode.content.firstRange(of: wanted) != nil
        }
    }
}
