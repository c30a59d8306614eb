import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles

/// An operator who tiers volumes and prunes the bucket, and the faults of that bucket.
final class TierOperator: @unchecked Sendable {
    // Only the world's thread uses it.
    private unowned let world: World
    let bucket = SimulatedBucket()
    /// The machine whose settings name another bucket, and until when.
    var misdirected: (machine: Int, until: Ticks)?
    private let otherBucket = SimulatedBucket()

    init(_ world: World) { self.world = world }

    func bucket(of machine: Machine) -> SimulatedBucket {
        misdirected?.machine == machine.number && (misdirected?.until ?? 0) > world.now
            ? otherBucket : bucket
    }

    func actRepeatedly() {
        guard world.isFaulty else { return }
        act()
        world.timeline.after(world.pick(100...900) * millisecond) {
            self.actRepeatedly()
        }
    }

    private func act() {
        guard let id = world.pick(from: world.oracle.ids) else { return }
        switch world.pick(0...19) {
        case 0..<10 where world.rules == nil: world.submit(.tier, id)
        case 10, 11: world.submit(.decode(force: false), id)
        case 12..<15: prune()
        case 15..<18:
            guard let fault = world.pick(from: SimulatedBucket.Fault.allCases) else { return }
            world.tell("* the store has \(fault)")
            bucket.faults[fault] = world.now + min(world.faultDuration, 5 * second)
        case 18 where !world.hasOnlyCrashes && world.chance(25):
            guard let key = world.pick(from: bucket.objects.keys.sorted()) else { return }
            lose(key)
        default: break
        }
    }

    /// Repairs the store, and verifies the volumes that have lost objects.
    ///
    /// No scrub reads objects, so the operator verifies them instead of waiting for the daily check.
    func endFaults() {
        bucket.faults = [:]
        misdirected = nil
        for volume in world.machines.compactMap(\.server).flatMap(\.openVolumes)
        where volume.base.map({ world.shards.lost[$0.id] != nil }) == true {
            TierCheck(of: volume)?.run()
        }
    }

    func lose(_ key: String) {
        guard let folder = TierFolder.parse(key)?.folder else { return }
        world.tell("* \(key) is lost")
        world.coverage.count("lost objects")
        bucket.objects[key] = nil
        world.shards.noteLoss(of: folder)
    }

    /// Does what `weed tier prune` does.
    func prune() {
        guard let leader = world.leader else { return }
        for folder in bucket.folders {
            let use = world.health(of: folder.volume).map { TierUse($0, leader.conditions) }
            let isUnused = use?.used.contains(folder.encoding) != true
            if use?.retired.contains(folder.encoding) == true
                || (world.plant == .unlistedObjects && isUnused)
            {
                delete(folder)
            } else if use?.resumable == folder.encoding {
                // The next prune deletes the objects, once the leader has given them up.
                if world.plant == .resumableObjects {
                    delete(folder)
                } else {
                    world.submit(.discardUpload, folder.volume)
                }
            }
        }
    }

    private func delete(_ folder: TierFolder) {
        world.tell("\(folder.prefix) is pruned")
        world.coverage.count("pruned folders")
        for key in bucket.keys(in: folder) { bucket.objects[key] = nil }
        world.shards.checkPruning(of: folder)
    }

    // MARK: Planted bugs

    func plantDeletion(after row: VolumeRow) {
        guard world.plant == .onlyPruneDeletes else { return }
        for folder in bucket.folders where row.encodings.retired.contains(folder.encoding) {
            delete(folder)
        }
    }
}
