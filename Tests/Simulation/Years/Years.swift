import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master

/// A bug that the simulation puts into its servers or its leader, and has to catch.
enum Plant: CaseIterable {
    /// Servers do not report a volume's first file, so an election makes the volume younger.
    case firstFileForgotten
    /// Servers count expired files as live ones.
    case expiredFilesCount
    /// An assign gives up when its disk type has no room for a volume.
    case noFallbacks
    /// Servers keep no room to vacuum encoded volumes.
    case reserveForReplicasOnly
    /// Servers do not know when files were deleted, and so keep none.
    case deletesUndated
    /// Servers give all deletes the time of the last, so steady deletes never grow old.
    case oneDateForAllDeletes
    /// Servers do not report the size of each disk, so jobs stop only at `-minFreeSpace`.
    case diskSizeUnknown
    /// The names of a bucket keep the replication with which they were created.
    case namesKeepSetting
    /// Servers count a slot for the names of a bucket.
    case namesTakeSlots

    var invariants: [Violation.Invariant] {
        switch self {
        case .firstFileForgotten: [.closing]
        case .expiredFilesCount: [.quota, .room]
        case .noFallbacks: [.room]
        case .reserveForReplicasOnly: [.recovery]
        case .deletesUndated: [.undo]
        case .oneDateForAllDeletes: [.reclaiming, .tiering]
        case .diskSizeUnknown: [.headroom]
        case .namesKeepSetting: [.protection]
        case .namesTakeSlots: [.exemption]
        }
    }
}

struct Violation: Error, CustomStringConvertible {
    enum Invariant {
        /// No upload is refused for room while the live data is under 70 % of the usable space.
        case room
        /// No upload is refused for a quota while live files use under 85 % of it.
        case quota
        /// A cluster that was filled takes uploads again after deletes.
        case recovery
        /// A volume gets no new file after its window, unless the leader had no other.
        case closing
        /// A volume is tiered soon after its rule's age, however full the disks are.
        case tiering
        /// No automatic job drops a file that was deleted within a day, unless room is lacking and
        /// the gain matters.
        case undo
        /// A volume with enough older garbage is vacuumed, in spite of steady overwrites, deletes and
        /// elections, so that its size stays bounded.
        case reclaiming
        /// No automatic job takes a disk to a level at which status complains, except to restore
        /// protection.
        case headroom
        /// A bucket's names are never encoded, tiered or expired, and use no slot or quota.
        case exemption
        /// Where servers have room, a bucket's names have as many replicas as any of its data, and
        /// three if that is replicated, encoded or tiered.
        case protection
    }

    let invariant: Invariant
    let text: String

    var description: String { "\(invariant): \(text)" }
}

/// One seed: steady uploads and deletes, then uploads until the cluster is full, and then deletes.
final class Years {
    /// The share of the usable space, and of a quota, below which no upload may be refused.
    private static let roomShare = 0.7
    private static let quotaShare = 0.85
    /// The share of recent deletes below which no new base may wait: a sixth, less the error of the log.
    private static let steadyShare = 1.0 / 6 - 1.0 / 64

    let scenario: Scenario
    let cluster: ModelCluster
    private(set) var figures = Figures()
    /// Whether an upload was refused while status reported a lack of slots.
    private(set) var lackedSlots = false
    /// Whether an upload was refused while status asked for a balance.
    private(set) var lackedBalance = false

    private var random: SeededGenerator
    /// The fractions of files that each collection has yet to upload.
    private var owed: [Double]
    /// The Unix second in which the last round of jobs began.
    private var passedAt: UInt64 = 0

    private var buckets: ModelBuckets { ModelBuckets(cluster: cluster) }

    /// The collection that fills the cluster in the end.
    private static let filler = Scenario.Users(
        name: "filler", replication: ReplicaPlacement(stored: 1), end: .never, lifetime: 0,
        fileSize: 1 << 20, filesPerSecond: 0, rule: CollectionRule(name: "filler"))

    init(seed: UInt64, plant: Plant? = nil, duration: UInt64? = nil, steps: Int = 200) {
        random = SeededGenerator(seed: seed)
        var drawn = Scenario(&random, duration: duration, steps: steps)
        if seed.isMultiple(of: 7) { drawn.addTier() }
        if seed.isMultiple(of: 3) { drawn.addBuckets() }
        scenario = drawn
        var withFiller = scenario
        withFiller.users.append(Self.filler)
        cluster = ModelCluster(withFiller, seed: seed, plant: plant)
        owed = scenario.users.map { _ in 0 }
    }

    func run() throws(Violation) {
        for step in 0..<scenario.steps {
            try pass(scenario.stepSeconds)
            try checkTiered()
            try checkVacuumed()
            try buckets.check(scenario)
            for users in scenario.users where users.bucket != nil && step == scenario.steps / 10 {
                cluster.setReplication(of: users)
            }
            if Int.random(in: 0..<25, using: &random) == 0 { cluster.elect() }
            for number in scenario.users.indices { try upload(for: number) }
            // The first half of a run is long enough for every lifetime and age to have passed.
            if step >= scenario.steps / 2, step.isMultiple(of: 4) {
                figures.sample(cluster, scenario)
            }
        }
        figures.countSlowVolumes(cluster, scenario)
        cluster.master.topology.checkInvariants()
        try deleteByMistake()
        try fillAndEmpty()
        try crowdDisks()
    }

    /// Deletes half of the newest volume's files, and lets a day with elections and a balance pass.
    private func deleteByMistake() throws(Violation) {
        cluster.sortedVolumes.last { $0.liveFiles > 0 && !$0.holdsNames }?.delete(
            share: 0.5, now: cluster.now, &random)
        buckets.follow(over: 0, &random)
        for seconds in [900, day - 3600, 3600] {
            cluster.elect()
            cluster.withScheduler { scheduler, _, _ in scheduler.requestBalance() }
            try pass(seconds)
        }
        try checkVacuumed()
    }

    /// Lets files end, volumes expire, and the leader do its work.
    private func pass(_ seconds: UInt64) throws(Violation) {
        let now = cluster.now + seconds
        passedAt = now
        for volume in cluster.sortedVolumes {
            volume.age(by: seconds, now: now, &random)
            guard !volume.settings.ttl.isNone, volume.firstWrite != nil,
                now > volume.lastWrite + volume.settings.ttl.seconds
            else { continue }
            for replica in volume.replicas {
                replica.disk.server.expired.insert(volume.id)
                cluster.remove(replica)
            }
        }
        cluster.pass(seconds)
        buckets.follow(over: seconds, &random)
        cluster.sendHeartbeats()
        cluster.settle()
        if let violation = cluster.watch.violation { throw violation }
        if cluster.master.leader?.scheduler.earlyMoves.servers.isEmpty == false {
            cluster.events["steps with early moves", default: 0] += 1
        }
    }

    private func upload(for number: Int) throws(Violation) {
        let users = scenario.users[number]
        let isBurst = Double.random(in: 0..<1, using: &random) < users.burstChance
        owed[number] +=
            users.filesPerSecond * Double(scenario.stepSeconds) * (isBurst ? Scenario.burst : 1)
        let files = UInt64(owed[number])
        owed[number] -= Double(files)
        _ = try upload(files, for: users, otherwise: .room)
    }

    /// Uploads files, and returns whether all were stored; throws if a refusal breaks a promise.
    private func upload(_ count: UInt64, for users: Scenario.Users, otherwise: Violation.Invariant)
        throws(Violation) -> Bool
    {
        var left = count
        var mayBalance = true
        while left > 0 {
            let batch = min(left, max(1, 4 * gibibyte / users.fileSize))
            switch cluster.assign(batch, for: users) {
            case .assigned(let assigned):
                guard let volume = cluster.volumes[assigned.fid.volume] else {
                    preconditionFailure("volume \(assigned.fid.volume) does not exist")
                }
                try checkIsOpen(volume)
                let stored = min(batch, filesUntilHeartbeat(in: volume))
                if let names = buckets.names(of: users) {
                    guard try waitUntilWritable(names, of: users) else { return false }
                    names.add(stored, now: cluster.now)
                }
                volume.add(stored, now: cluster.now)
                left -= stored
                cluster.sendHeartbeats()
            case .overQuota(_, let quota):
                let live = cluster.volumes.values.filter { $0.users.name == users.name }.reduce(0) {
                    $0 + $1.liveBytes
                }
                cluster.events["refusals for a quota", default: 0] += 1
                guard Double(live) < Self.quotaShare * Double(quota) else { return false }
                throw Violation(
                    invariant: .quota, text: "\(users.name) has \(live) of \(quota) bytes")
            default:
                cluster.events["refusals for room", default: 0] += 1
                guard let (type, share) = diskTypeWithRoom(for: users) else { return false }
                if raiseSlotsAsAdvised(on: type) { continue }
                guard exchange(&mayBalance, with: false), balanceAsAdvised(on: type) else {
                    throw Violation(
                        invariant: otherwise,
                        text: "\(users.name) is refused with \(Int(share * 100)) % of the "
                            + "\(DiskTypeName.shown(type)) space alive\n\(cluster.summary)")
                }
            }
        }
        return true
    }

    /// Returns whether a bucket's names take writes, or throws if their disks alone stop its uploads.
    private func waitUntilWritable(_ names: ModelVolume, of users: Scenario.Users) throws(Violation)
        -> Bool
    {
        // The model's leader has had no tick since the uploads of this step began.
        if !names.takesWrites { cluster.settle() }
        guard !names.takesWrites else { return true }
        cluster.events["refusals for the room of names", default: 0] += 1
        guard let (type, share) = diskTypeWithRoom(for: users) else { return false }
        throw Violation(
            invariant: .room,
            text: "the names of \(users.name) are refused with \(Int(share * 100)) % of the "
                + "\(DiskTypeName.shown(type)) space alive\n\(cluster.summary)")
    }

    /// Returns how many files a volume takes before the leader learns that it or a disk is full.
    private func filesUntilHeartbeat(in volume: ModelVolume) -> UInt64 {
        let bytes = volume.replicas.map { replica in
            let space = replica.disk.space
            let hardware = replica.disk.hardware
            let limit = min(
                Scenario.volumeSizeLimit, VacuumReserve.volumeSize(onDiskOf: hardware.size))
            // A byte can count twice, because the reserve grows with the largest volume.
            return min(
                max(limit - min(limit, replica.size), limit / 32),
                max(space.usable / 2, gibibyte / 8))
        }
        return max(1, (bytes.min() ?? 0) / (volume.users.fileSize + 200))
    }

    // MARK: Invariants

    /// Returns the share that was deleted within a day before the last round of jobs.
    private func recentShare(of volume: ModelVolume) -> Double {
        volume.share(deletedAfter: passedAt - day)
    }

    private func checkVacuumed() throws(Violation) {
        for volume in cluster.sortedVolumes
        where volume.garbageShare > 0.3 && volume.replicas[0].expired == 0
            && volume.settings.ttl.isNone
        {
            let recent = recentShare(of: volume)
            guard recent < Self.steadyShare || !volume.replicas[0].isThin,
                volume.garbageShare - recent > 0.3 + 1.0 / 64,
                volume.replicas[0].status.base?.kind != .objects,
                cluster.master.leader?.scheduler.states[volume.id]?.errors[.vacuum] == nil
            else { continue }
            throw Violation(
                invariant: .reclaiming,
                text: "volume \(volume.id) is not vacuumed\n\(cluster.summary)")
        }
    }

    private func checkTiered() throws(Violation) {
        for volume in cluster.sortedVolumes
        where volume.liveFiles > 0 && volume.replicas[0].status.base?.kind != .objects {
            guard let age = volume.users.rule.tierAfterSeconds,
                cluster.now > volume.lastWrite + age + 3 * scenario.stepSeconds,
                recentShare(of: volume) < Self.steadyShare
            else { continue }
            throw Violation(
                invariant: .tiering, text: "volume \(volume.id) is overdue\n\(cluster.summary)")
        }
    }

    private func checkIsOpen(_ volume: ModelVolume) throws(Violation) {
        cluster.events["assigns", default: 0] += 1
        let users = volume.users
        let isMoved = volume.replicas.allSatisfy { $0.disk.hardware.type == users.rule.moveTo }
        let ages = [
            users.ttl.isNone ? nil : users.ttl.seconds, isMoved ? nil : users.rule.moveAfterSeconds,
            users.rule.encodeAfterSeconds, users.rule.tierAfterSeconds,
        ]
        guard let first = volume.firstWrite, let age = ages.compactMap(\.self).min(),
            volume.peakSize >= Scenario.volumeSizeLimit / 16,
            // The jobs of a step take some time, in which the model's leader has no tick.
            cluster.now > first + age / 5 + 3600
        else { return }
        if isReopened(volume) {
            cluster.events["assigns to reopened volumes", default: 0] += 1
            guard hasPlaceForSuccessor(of: volume) else { return }
            // The place may be new. The leader needs one tick to use it, and one to close the volume.
            for _ in 0..<2 { cluster.pass(5) }
            guard isReopened(volume) else { return }
        }
        throw Violation(
            invariant: .closing,
            text: "volume \(volume.id) got a file \(cluster.now - first) s after its first")
    }

    private func isReopened(_ volume: ModelVolume) -> Bool {
        cluster.master.topology.layouts.contains { $0.closed.reopened.contains(volume.id) }
    }

    /// Returns whether the disks, whatever the leader believes, have a place for a like volume.
    private func hasPlaceForSuccessor(of volume: ModelVolume) -> Bool {
        let type = volume.replicas[0].disk.hardware.type
        let servers = cluster.servers.count { server in
            server.disks.contains {
                $0.hardware.type == type && $0.freeSlots > 0 && !$0.space.isNearlyFull
            }
        }
        return servers >= volume.users.replication.copies
    }

    /// Returns a disk type that has to take a collection's uploads, and its share of live data.
    private func diskTypeWithRoom(for users: Scenario.Users) -> (String, Double)? {
        let types =
            [users.rule.diskType ?? ""]
            + (users.rule.diskType == nil ? [] : [users.rule.moveTo ?? ""])
        return types.map { ($0, liveShare(of: $0, users.replication)) }.first {
            $0.1 < Self.roomShare
        }
    }

    /// Removes the `-max` of the servers that status names, and returns whether any had one.
    ///
    /// The upload is then repeated, so a lack of slots excuses only a refusal that it has caused.
    private func raiseSlotsAsAdvised(on type: String) -> Bool {
        let disks = cluster.master.topology.serversLackingSlots.filter { $0.diskType == type }
            .flatMap { cluster.server($0.server.key).disks }
            .filter { $0.hardware.type == type && $0.slots != .usual }
        guard !disks.isEmpty else { return false }
        for disk in disks { disk.slots = .usual }
        lackedSlots = true
        cluster.pass(5)
        cluster.settle()
        return true
    }

    /// Balances if status says so, and returns whether it did; the defaults must never need this.
    private func balanceAsAdvised(on type: String) -> Bool {
        let hasFixedSlots = scenario.servers.joined().contains {
            if case .fixed = $0.slots { true } else { false }
        }
        guard !scenario.balances || hasFixedSlots,
            cluster.master.topology.serversLackingPartners.contains(where: { $0.diskType == type })
        else { return false }
        lackedBalance = true
        cluster.withScheduler { scheduler, _, _ in scheduler.requestBalance() }
        cluster.settle()
        return true
    }

    /// Returns the share of a disk type's usable space that live files take, with their replicas.
    private func liveShare(of type: String, _ replication: ReplicaPlacement) -> Double {
        let live = cluster.disks.filter { $0.hardware.type == type }.reduce(0) {
            $0 + cluster.liveBytes(on: $1)
        }
        let rooms = cluster.servers.map { server in
            Spread.Room(
                Location(dataCenter: "", rack: ""),
                server.disks.filter { $0.hardware.type == type }.reduce(0) { $0 + $1.capacity })
        }
        let usable = Double(Spread.bytes(replication, on: rooms)) * Double(replication.copies)
        return live / max(1, usable)
    }

    /// Uploads until the cluster is full.
    ///
    /// The leader notices within seconds that a disk lacks room, and then frees the recent deletes.
    private func fill() throws(Violation) {
        var known = [Int]()
        while try upload(4 << 10, for: Self.filler, otherwise: .room) {
            guard diskLevels != known else { continue }
            cluster.settle()
            known = diskLevels
        }
    }

    /// For each disk, how many of the thresholds at which the leader acts it has crossed.
    private var diskLevels: [Int] {
        let map = cluster.master.topology
        return map.connectedServers.flatMap { DiskFill.all(on: $0, diskType: "", map) }.map {
            [$0.isFilling, $0.shortfall > 0, $0.isNearlyFull].count { $0 }
        }
    }

    /// Lets other programs take most of some disks' headroom, while steps and a balance become due.
    private func crowdDisks() throws(Violation) {
        for _ in 0..<4 {
            for disk in cluster.disks {
                disk.temporaryBytes = 0
                guard Bool.random(using: &random) else { continue }
                disk.temporaryBytes =
                    disk.space.headroom / 100 * .random(in: 80...99, using: &random)
            }
            cluster.withScheduler { scheduler, _, _ in scheduler.requestBalance() }
            try pass(8 * scenario.stepSeconds)
        }
    }

    private func fillAndEmpty() throws(Violation) {
        try fill()
        cluster.settle()
        try fill()
        // The operator deletes old files if there are enough of them, which may all be encoded.
        let volumes = cluster.sortedVolumes.filter {
            $0.replicas[0].disk.hardware.type == "" && !$0.holdsNames
        }
        let groups = [
            volumes.filter { $0.replicas[0].isThin },
            volumes.filter { $0.users.name != Self.filler.name }, volumes,
        ]
        let share = Double(Int.random(in: 2...10, using: &random)) / 10
        for group in groups {
            for _ in 0..<8 where liveShare(of: "", Self.filler.replication) > Self.roomShare - 0.05
            {
                for volume in group { volume.delete(share: share, now: cluster.now, &random) }
            }
        }
        buckets.follow(over: 0, &random)
        // A vacuum that finds no room at first has to wait for the next round.
        for _ in 0..<2 { try pass(900) }
        guard try upload(1024, for: Self.filler, otherwise: .recovery) else { return }
        cluster.events["recoveries", default: 0] += 1
    }
}

extension ModelCluster {
    /// Returns the bytes that the live files take on a disk, with their indexes and parity.
    func liveBytes(on disk: ModelDisk) -> Double {
        let replicas: UInt64 = disk.replicas.values.reduce(0) { sum, replica in
            let bytes = replica.isThin ? ModelReplica.rowBytes : replica.volume.users.fileSize
            return sum + replica.volume.liveFiles * (bytes + ModelReplica.indexBytes)
        }
        let shards: UInt64 = disk.shards.values.reduce(0) { sum, shard in
            sum + (volumes[shard.id.volume]?.liveBytes ?? 0) / UInt64(shard.ratio?.data ?? 1)
        }
        return Double(replicas + shards)
    }

    /// The disks and volumes, for the report of a violation.
    var summary: String {
        func size(_ bytes: UInt64) -> String { Quantity.size(bytes) }
        let disks = disks.map { disk in
            "\(disk.name) \(disk.hardware.type) \(disk.slots): \(size(disk.hardware.size)), "
                + "\(size(disk.space.free)) free, \(size(disk.space.usable)) usable, "
                + "\(size(UInt64(liveBytes(on: disk)))) alive, \(disk.freeSlots) free slots"
        }
        let volumes = sortedVolumes.map { volume in
            let note = master.leader?.scheduler.states[volume.id]
            return
                "\(volume.id) \(volume.users.name): \(size(volume.liveBytes)) of \(size(volume.size)) on "
                + volume.replicas.map(\.disk.name).joined(separator: " ")
                + "; \(master.topology.volumes[volume.id]?.state ?? "unknown") \(note?.errors ?? [:])"
        }
        return (disks + volumes).joined(separator: "\n")
    }
}
