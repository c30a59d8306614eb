import Allocation
import Locks
import Model
import Platform
import ReplicaControl

/// Decides which recent deletes become final early, because uploads lack room.
///
/// The volumes that could make room form a *pool*: those of a disk that is nearly full, or the like
/// volumes of a cluster without a free slot. A pool gives up its oldest deletes until it has enough.
final class UndoShortages: Sendable {
    private enum Pool: Hashable {
        case disk([DirectoryID], used: Double, usable: Double)
        case slots(collection: String, ReplicaPlacement, TimeToLive, diskType: String)
    }

    /// A volume whose vacuum would make room in a pool.
    private struct Candidate {
        let id: VolumeID
        /// The member with the most garbage.
        let member: ObservedReplica
        /// The bytes of the pool that one byte of the volume takes.
        let weight: Double
        /// The bytes above the volume's size limit, whose removal makes no room.
        var surplus = 0.0
        /// The share of garbage without which there is no vacuum.
        let threshold: Double
        let window: UndoWindow
        /// The most bytes of deleted files that a vacuum could keep.
        let keepable: Double
        /// Whether the last vacuum has not failed, so that the pool can count on the next.
        let isReliable: Bool

        var log: DeleteLog { member.status?.history.deletes ?? DeleteLog() }
        var usualCutoff: UInt64 { window.cutoff ?? .max >> 1 }

        /// The bytes that only a lack of room lets a vacuum free.
        var stake: Double {
            let young = log.after(usualCutoff).bytes
            return weight * Double(window.hold == nil ? young : member.info.deletedByteCount)
        }

        /// Returns the bytes that the pool gains if the deletes through a Unix second are final.
        func gain(through second: UInt64) -> Double {
            let kept = log.after(max(second, usualCutoff)).bytes
            let dropped = Double(member.info.deletedByteCount) - Double(kept)
            return dropped > threshold * Double(member.info.size)
                ? max(0, weight * dropped - surplus) : 0
        }

        /// Returns the second of the last delete that goes, which is later if the rest cannot be kept.
        func cutoff(atLeast second: UInt64) -> UInt64 {
            let seconds = log.after(usualCutoff).groups.map(\.second).sorted()
            let first = seconds.last { $0 <= second } ?? usualCutoff
            let fitting = ([first] + seconds.filter { $0 > first }).first {
                Double(log.after($0).bytes) <= keepable
            }
            return fitting ?? seconds.last ?? first
        }
    }

    /// A pool of slots needs this share of a volume to be free.
    private static let slotRoom = 0.25

    /// The cutoffs of the volumes that make room, for the pools that were examined in one second.
    ///
    /// An examination passes over all volumes of a pool, and the check of each of them asks for it.
    private let known = Mutex<(second: UInt64, cutoffs: [Pool: [VolumeID: UInt64]])>((0, [:]))

    private func cutoffs(of pool: Pool, at second: UInt64, examine: () -> [VolumeID: UInt64])
        -> [VolumeID: UInt64]
    {
        if let found = known.withLock({ $0.second == second ? $0.cutoffs[pool] : nil }) {
            return found
        }
        let cutoffs = examine()
        known.withLock { known in
            if known.second != second { known = (second, [:]) }
            known.cutoffs[pool] = cutoffs
        }
        return cutoffs
    }

    /// Returns the Unix second through which a volume's deletes are final, if it has to make room.
    func cutoff(for set: ReplicaSet, _ planner: Planner<some ClusterMap>) -> UInt64? {
        // The deleted files of a tiered volume are in the object store.
        guard !set.isTiered, let info = set.members.first?.info else { return nil }
        let map = planner.map
        let now = planner.conditions.trustedTime.seconds
        var seconds: [UInt64?] = []
        let places =
            set.members.map { ($0.directory, $0.server, $0.diskType) }
            + set.shards.map { ($0.directory, $0.server, set.row.diskType) }
        for (directory, server, type) in places {
            for disk in DiskFill.all(on: server, diskType: type, map)
            where disk.shortfall > 0 && disk.directories.contains(directory) {
                let pool = Pool.disk(disk.directories, used: disk.used, usable: disk.usable)
                seconds.append(
                    cutoffs(of: pool, at: now) { Self.cutoffs(on: disk, of: server, planner) }[
                        set.id])
            }
        }
        // A vacuum frees no slot, but it lets a full volume take files again.
        if map.lacksSlots(forVolumesLike: info), Intake(set, in: map).isFull {
            let pool = Self.slots(of: set.row)
            seconds.append(cutoffs(of: pool, at: now) { Self.cutoffs(like: set, planner) }[set.id])
        }
        return seconds.compactMap(\.self).max()
    }

    private static func slots(of row: VolumeRow) -> Pool {
        .slots(collection: row.collection, row.replication, row.ttl, diskType: row.diskType)
    }

    private static func cutoffs(
        on disk: DiskFill, of server: ConnectedServer, _ planner: Planner<some ClusterMap>
    ) -> [VolumeID: UInt64] {
        let map = planner.map
        let ids = Set(map.volumes(on: server.key) + map.shardVolumes(on: server.key)).sorted()
        let candidates = ids.compactMap { id -> Candidate? in
            guard let set = ReplicaSet(id, in: map) else { return nil }
            let replicas = set.members.filter { disk.directories.contains($0.directory) }
            let shards = set.shards.filter { disk.directories.contains($0.directory) }
            let bytes =
                replicas.reduce(0) { $0 + Double($1.localSize) }
                + shards.reduce(0) { $0 + Double($1.status.size) }
            let copy = replicas.map { Double($0.rewrittenSize) }.max()
            return candidate(set, bytes: bytes, room: copy.map { disk.free - $0 }, planner)
        }
        return cutoffs(of: candidates, needing: disk.shortfall, sparing: disk.negligibleBytes)
    }

    private static func cutoffs(like volume: ReplicaSet, _ planner: Planner<some ClusterMap>)
        -> [VolumeID: UInt64]
    {
        let map = planner.map
        var needed = slotRoom * Double(Intake(volume, in: map).sizeLimit)
        var candidates: [Candidate?] = []
        for id in map.volumeIDs where map.catalog[id].map(slots) == slots(of: volume.row) {
            guard let set = ReplicaSet(id, in: map), set.isWhole, !set.isEncoded,
                !set.members.contains(where: \.info.isReadOnly)
            else { continue }
            let intake = Intake(set, in: map)
            if intake.isFull {
                var full = candidate(set, bytes: Double(intake.size), room: nil, planner)
                full?.surplus = max(0, Double(intake.size) - Double(intake.sizeLimit))
                candidates.append(full)
            } else {
                needed -= Double(intake.sizeLimit) - Double(intake.size)
            }
        }
        guard needed > 0 else { return [:] }
        return cutoffs(of: candidates.compactMap(\.self), needing: needed, sparing: 0)
    }

    /// Returns `nil` for a volume without `bytes` in the pool, or that cannot be vacuumed.
    private static func candidate(
        _ set: ReplicaSet, bytes: Double, room: Double?, _ planner: Planner<some ClusterMap>
    ) -> Candidate? {
        let member = set.members.max { $0.info.deletedByteCount < $1.info.deletedByteCount }
        guard bytes > 0, !set.isTiered, let member, member.info.deletedByteCount > 0,
            set.isWhole || set.lacksOnlyUnwritableReplicas
        else { return nil }
        let size = Double(max(1, member.info.size))
        let policy = VacuumPolicy(
            planner: planner, usual: planner.scheduler.settings.garbageThreshold)
        // New shards wait for the end of a mass delete.
        let inShards = set.isEncoded ? (UndoWindow.massShare * size).rounded(.down) - 1 : .infinity
        return Candidate(
            id: set.id, member: member, weight: bytes / size,
            threshold: policy.thresholdOfOldGarbage(in: set),
            window: UndoWindow(withRoom: set, planner),
            keepable: min(room ?? .infinity, inShards),
            isReliable: planner.scheduler.states[set.id]?.errors[.vacuum] == nil)
    }

    /// Returns the cutoffs with which the oldest deletes free the `needed` bytes, or else all they can.
    ///
    /// The volumes with the least at stake keep their deletes, as long as those sum to `spared` bytes.
    private static func cutoffs(of all: [Candidate], needing needed: Double, sparing spared: Double)
        -> [VolumeID: UInt64]
    {
        var needed = needed
        var spared = spared
        var candidates: [Candidate] = []
        for (stake, candidate) in all.map({ ($0.stake, $0) }).sorted(by: { $0.0 < $1.0 }) {
            spared -= stake
            if spared < 0 {
                candidates.append(candidate)
            } else if candidate.window.hold == nil, candidate.isReliable {
                needed -= candidate.gain(through: 0)
            }
        }
        let young = candidates.flatMap { $0.log.after($0.usualCutoff).groups.map(\.second) }
        let seconds = Set([0] + young).sorted()
        let enough = seconds.partitionPoint { second in
            candidates.reduce(0) { $0 + ($1.isReliable ? $1.gain(through: second) : 0) } >= needed
        }
        let second = seconds[min(enough, seconds.count - 1)]
        let giving = candidates.filter { $0.gain(through: second) > 0 }
        return Dictionary(uniqueKeysWithValues: giving.map { ($0.id, $0.cutoff(atLeast: second)) })
    }
}
