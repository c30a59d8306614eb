import Shards
import Allocation
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// Follows the shards on all disks, and checks invariants 9, 11 and 12.
final class ShardChecker {
    private unowned let world: World
    private var censuses: [VolumeID: ShardCensus] = [:]
    /// When a fault or a forced command last took an intact copy of each shard.
    private var faults: [ShardID: Ticks] = [:]
    /// When a fault last left each encoding with too few intact shards.
    private(set) var lost: [EncodingID: Ticks] = [:]
    /// The files that the shards could not supply at some time.
    private var unreadable: Set<BasePlace> = []
    /// When the job began that retired each encoding.
    private var retirements: [EncodingID: Ticks] = [:]
    private var pruned: Set<EncodingID> = []

    init(_ world: World) { self.world = world }

    subscript(id: VolumeID) -> ShardCensus { censuses[id] ?? ShardCensus() }

    func content(at place: BasePlace, of id: VolumeID) -> Content {
        let content = censuses[id, default: ShardCensus()].content(
            at: place, of: id, bucket: world.tier?.bucket)
        if content == .damaged {
            unreadable.insert(place)
            if let time = lost[place.encoding.id], let history = world.oracle.volumes[id] {
                history.keys[place.key].damagedAt = max(
                    history.keys[place.key].damagedAt ?? 0, time)
            }
        }
        return world.checked(content, key: place.key, of: id)
    }

    /// The bases of the members' replicas.
    func basesInUse(of id: VolumeID) -> [Encoding] {
        (world.oracle.volumes[id]?.row?.members ?? []).compactMap {
            world.machine(with: $0)?.base(of: id)
        }
    }

    // MARK: Changes on disks

    /// Takes a new census, and returns the intact files that the last one had more of.
    private func recount(_ id: VolumeID, changed: Inode? = nil) -> [ShardCensus.File] {
        let before = self[id]
        let after = ShardCensus(of: id, on: world.machines, earlier: before, changed: changed)
        censuses[id] = after
        for server in world.servers(with: id) where server.readings[id]?.places.isEmpty == false {
            server.readings[id] = nil
        }
        return before.files.filter { file in
            let isSame = { (other: ShardCensus.File) in
                other.id == file.id && other.intact == file.intact
            }
            return file.intact != nil
                && after.files.count(where: isSame) < before.files.count(where: isSame)
        }
    }

    private func noteLoss(of file: ShardCensus.File) {
        guard let encoding = file.intact else { return }
        faults[file.id] = world.now
        if self[file.id.volume].intact(encoding).count < encoding.dataShards {
            lost[encoding.id] = world.now
        }
    }

    /// Excuses the files that the remaining shards of an encoding can no longer supply.
    private func excuseKeys(in encoding: Encoding, of id: VolumeID, by excuse: Excuse) {
        for record in world.losses.ledger.records(of: id).flatMap(\.records) {
            guard let place = record.place, place.encoding == encoding, record.content != .damaged,
                content(at: place, of: id) == .damaged
            else { continue }
            world.apply(excuse, toKey: place.key, of: id)
        }
    }

    /// Notes that a fault may have added, removed or `changed` shards.
    func noteFault(changed: Inode? = nil) {
        for id in censuses.keys.sorted() {
            for file in recount(id, changed: changed) { noteLoss(of: file) }
            world.losses.rereadBases(of: id, verifiedAt: nil)
        }
    }

    func noteLoss(of folder: TierFolder) {
        lost[folder.encoding] = world.now
        noteFault()
    }

    /// Invariant 21: objects are deleted only if they are retired, and hold the last copy of nothing.
    func checkPruning(of folder: TierFolder) {
        guard let retirement = retirements[folder.encoding] else {
            return world.fail(21, "\(folder.prefix) is deleted, but was never retired")
        }
        pruned.insert(folder.encoding)
        _ = recount(folder.volume)
        // `checkBases` has made sure that only a disk from the past can still use it.
        if let used = basesInUse(of: folder.volume).first(where: { $0.id == folder.encoding }) {
            excuseKeys(in: used, of: folder.volume, by: .shardsDeletedMeanwhile)
        }
        lost[folder.encoding] = world.now
        // The operator's delete also covers a member that is away, and so still has its replica.
        let isDeleted = world.register.catalog[folder.volume]?.stage == .deleted
        world.losses.rereadBases(of: folder.volume, verifiedAt: isDeleted ? nil : retirement)
    }

    // MARK: 9: a base in use is ready, and keeps its shards

    /// Checks the disks after a server has carried out a request that writes or removes shards.
    func checkChange(of id: VolumeID, by server: Server, _ permit: Permit) {
        let before = self[id].files
        let gone = recount(id)
        var verifiedAt: Ticks? = world.now
        // A damaged shard is not among those that are `gone`, but may have had the last good pages.
        for file in before
        where file.intact == nil && !self[id].files.contains(where: { $0.inode === file.inode }) {
            verifiedAt =
                permit.isForced
                ? nil : permit.verifiedAt ?? retirements[file.id.encoding] ?? world.now
        }
        for file in gone {
            guard let encoding = file.intact, !self[id].intact(encoding).contains(file.id.number)
            else { continue }
            let isUsed = basesInUse(of: id).contains(encoding)
            if permit.isForced || (faults[file.id] ?? -1) >= (permit.verifiedAt ?? .max) {
                if !permit.isForced {
                    excuseKeys(in: encoding, of: id, by: .faultAfterVerification)
                }
                noteLoss(of: file)
                verifiedAt = nil
            } else if let retirement = retirements[encoding.id], permit.verifiedAt == nil {
                // `checkBases` has made sure that only a disk from the past can still use it.
                if isUsed { excuseKeys(in: encoding, of: id, by: .shardsDeletedMeanwhile) }
                if isUsed { noteLoss(of: file) } else { faults[file.id] = world.now }
                verifiedAt = retirement
            } else if isUsed {
                world.fail(
                    9, "\(server.name) destroys the last copy of \(file.id): \(world.describe(id))")
            }
        }
        world.losses.rereadBases(of: id, verifiedAt: verifiedAt)
        world.touch(id)
    }

    /// Checks that a power cut would spare a shard that its server has vouched for.
    func checkDurability(of shard: ShardID, on machine: Machine) {
        let durable = machine.disk.state.withLock { $0.durableNames }
        var generator = SeededGenerator(seed: 0)
        var losses = SimulatedDisk.Losses()
        let isDurable = self[shard.volume].files.contains {
            $0.id == shard && durable[$0.path] === $0.inode
                && $0.inode.afterPowerCut(&generator, 0, &losses) == $0.inode.content
        }
        if !isDurable { world.fail(9, "\(machine.address.host) has not synced \(shard)") }
    }

    /// Checks an encoding that a leader begins to rely on.
    func checkVerified(_ encoding: Encoding, of id: VolumeID, by leader: Leader) {
        let intact = self[id].intact(encoding)
        for number in 0..<encoding.shardCount where !intact.contains(number) {
            let shard = ShardID(volume: id, encoding: encoding.id, number: number)
            guard (faults[shard] ?? -1) < (leader.shardVerifications[shard] ?? .max) else {
                continue
            }
            world.fail(9, "the leader relies on \(shard), which is not intact")
        }
    }

    func noteCommit(of id: VolumeID, after before: VolumeRow?) {
        guard let row = world.register.catalog[id] else { return }
        world.takeovers[id]?.noteCommit(row)
        let leader = world.leader
        let job = leader?.scheduler.running[id]
        for encoding in row.encodings.retired
        where before?.encodings.retired.contains(encoding) != true {
            retirements[encoding] =
                job?.begunAt.map { $0.ticks + (leader?.began ?? 0) } ?? world.now
            world.coverage.count("retirements")
        }
        for entry in row.encodings.listed
        where entry.isReady && before?.encodings[entry.encoding.id]?.isReady == false {
            guard let leader, job?.step == .erasure(.confirm) else { continue }
            checkVerified(entry.encoding, of: id, by: leader)
            world.coverage.count(entry.encoding.kind == .objects ? "uploads" : "encodings")
        }
        for entry in row.encodings.listed
        where !entry.isReady && before?.encodings.retired.contains(entry.encoding.id) == true {
            world.coverage.count("resumed uploads")
            // A real prune takes time, so it could delete what the new attempt has verified.
            if pruned.contains(entry.encoding.id), !world.oracle.isCatalogRestored {
                world.fail(21, "a pruned upload is resumed: \(world.describe(id))")
            }
        }
        world.tier?.plantDeletion(after: row)
        checkBases(of: id)
    }

    /// A row may forget a base for a moment, which keeps its shards, but must not condemn it.
    func checkBases(of id: VolumeID) {
        guard let history = world.oracle.volumes[id], let row = history.row,
            !row.encodings.isEmpty, row.stage != .deleted, !world.oracle.isCatalogRestored
        else { return }
        for machine in world.soundMembers(of: id) {
            guard let base = machine.base(of: id)?.id,
                row.encodings.retired.contains(base) || row.encodings[base]?.isReady == false,
                // Only epochs notice a restored disk before it serves.
                row.mode == .epochs || history.lastRollback < (retirements[base] ?? .max)
            else { continue }
            world.fail(
                9, "the base of member \(machine.address.host) is not ready: \(world.describe(id))")
        }
    }

    // MARK: 11: an unreachable base is not damage

    func checkDamage(of id: VolumeID) {
        for server in world.servers(with: id) {
            guard let volume = server.volumes[id], volume.damagedFileCount > 0,
                server.contents(id) != nil
            else { continue }
            for key in volume.damagedKeys {
                guard let place = server.readings[id]?.places[Int(clamping: key) - 1],
                    !unreadable.contains(place)
                else { continue }
                world.fail(
                    11, "\(server.name) takes key \(place.key) for damaged: \(world.describe(id))")
            }
        }
    }

    // MARK: 5 and 12: health and order

    /// Checks a volume that status calls healthy; damage that nobody has read cannot be known.
    func checkHealthy(_ set: ReplicaSet, _ leader: Leader) {
        for base in basesInUse(of: set.id) {
            let reachable = self[set.id].files.filter { file in
                file.id.encoding == base.id && (file.intact ?? base) == base
                    && leader.connections.contains { $0.machine === file.machine }
            }
            let isComplete = (0..<base.shardCount).allSatisfy { number in
                reachable.contains { $0.id.number == number }
                    || world.machines.contains { $0.server?.hasUnnoticedLoss == true }
            }
            guard !isComplete || set.row.encodings[base.id]?.isReady != true else { continue }
            world.fail(5, "a volume is healthy without its shards: \(world.describe(set.id))")
        }
    }

    /// What keeps the shards of a volume from being in order.
    func problem(of id: VolumeID) -> String? {
        if world.takeovers[id]?.hasWorkLeft == true { return "it has SeaweedFS's shards" }
        let files = self[id].files
        let row = world.oracle.volumes[id]?.row
        guard let row, row.stage != .deleted, let base = basesInUse(of: id).first else {
            guard files.isEmpty else { return "it has shards that no member uses" }
            let isPlain = row?.encodings.plainReplication == nil || row?.stage == .deleted
            return row?.encodings.listed.first == nil && isPlain ? nil : "its row is not plain"
        }
        guard basesInUse(of: id) == row.members.map({ _ in base }),
            row.encodings.listed == [.init(base, isReady: true)]
        else { return "its members and its row do not agree on one base" }
        if base.kind == .objects,
            world.tier?.bucket.bytes(0..<base.baseSize, of: base, in: id) == nil
        {
            return "it has lost objects"
        }
        // A server uses only one of the copies that an operator has put into its directories.
        let used = files.filter { file in
            file.machine.server?.shards?.directory(of: file.id).map {
                file.path.hasPrefix(file.machine.directories[$0].path)
            } ?? true
        }
        guard used.count == base.shardCount, self[id].intact(base).count == used.count,
            used.allSatisfy({ $0.intact == base })
        else { return "it does not have one intact copy of each shard" }
        let domains = used.map { $0.machine.name(of: row.encodings.domain) }
        guard
            domains.allSatisfy({ name in domains.count { $0 == name } <= (base.ratio?.parity ?? 0) }
            ),
            !used.contains(where: isLeaving)
        else { return "its shards are not where they should be" }
        return nil
    }

    private func isLeaving(_ file: ShardCensus.File) -> Bool {
        world.isDrained(file.machine)
            || file.machine.directories.contains {
                file.path.hasPrefix($0.path) && world.isDrained($0)
            }
    }

    /// Returns whether these machines can hold the shards of a volume.
    func fit(_ row: VolumeRow, on machines: [Machine]) -> Bool {
        let domains = Set(machines.map { $0.name(of: row.encodings.domain) }).count
        return basesInUse(of: row.id).allSatisfy {
            domains * ($0.ratio?.parity ?? 0) >= $0.shardCount
        }
    }

    func describe(_ id: VolumeID) -> String {
        world.erasure.files(of: id).sorted { $0.id < $1.id }.map {
            "\($0.id.encoding.short).\($0.id.number)@\($0.machine.address.host)"
                + ($0.intact == nil && $0.id.encoding != 0 ? " damaged" : "")
        }.joined(separator: ", ")
    }
}

extension Machine {
    fileprivate func name(of domain: FailureDomain) -> String {
        switch domain {
        case .server: address.host
        case .rack: location.rack
        case .dataCenter: location.dataCenter
        }
    }
}

extension EncodingID {
    var short: String { String(Encoding.name(of: self).prefix(4)) }
}
