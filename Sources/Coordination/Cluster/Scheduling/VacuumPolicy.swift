import Allocation
import Model
import Platform
import ReplicaControl

/// Decides at which share of garbage the periodic vacuum compacts a volume.
struct VacuumPolicy<Map: ClusterMap> {
    /// The threshold for a volume that is about to expire, whose vacuum would mostly copy files in
    /// vain.
    private static var lateThreshold: Double { 0.8 }

    let planner: Planner<Map>
    /// The operator's threshold; 1 and above turn the periodic vacuum off.
    let usual: Double

    private var map: Map { planner.map }
    private var conditions: Conditions { planner.conditions }

    /// The threshold on a filling disk, where garbage would soon keep uploads out.
    private var lowest: Double { usual < 1 ? usual / 3 : usual }

    /// Returns the share of garbage, recent deletes included, above which a volume is vacuumed.
    func threshold(for set: ReplicaSet) -> Double {
        let window = UndoWindow(set, planner)
        let hold = set.isEncoded || set.isTiered ? window.holdOfNewBase : window.hold
        return hold != nil ? .infinity : thresholdOfOldGarbage(in: set) + window.keptShare
    }

    /// Returns the share of the volume that a vacuum has to free.
    func thresholdOfOldGarbage(in set: ReplicaSet) -> Double {
        if set.members.contains(where: { DiskFill.isFilling(under: $0, map) }) { return lowest }
        return expiresSoon(set) ? max(usual, Self.lateThreshold) : usual
    }

    /// Returns whether a volume has enough garbage, and the periodic vacuum covers it.
    func isDue(_ id: VolumeID) -> Bool {
        let covered = map.replicas(of: id).filter {
            // Only a thin replica has a base.
            conditions.periodicVacuum == .all || $0.base != nil
        }
        guard let share = covered.map(\.reclaimableShare).max(), share > lowest,
            let set = ReplicaSet(id, in: map)
        else { return false }
        return share > threshold(for: set)
    }

    /// Returns whether the whole volume expires within a fifth of its TTL from now.
    ///
    /// That span is the intake window, the time for which a volume accepts uploads. No rule is
    /// passed to `Intake.window`, so the disk type has no effect and only the TTL counts.
    private func expiresSoon(_ set: ReplicaSet) -> Bool {
        guard let window = Intake.window(ttl: set.row.ttl, diskType: "", under: nil),
            let newest = set.members.map(\.info.modifiedAtSecond).max(),
            let expiry = VolumeExpiry(ttl: set.row.ttl.seconds, lastWrite: newest)
        else { return false }
        return expiry.isExpected(by: conditions.wallSeconds + window)
    }
}

extension Scheduler {
    /// Returns the volumes to vacuum in one catalog page, and the first id of the next page.
    func vacuumCandidates(from first: VolumeID, _ map: some ClusterMap, _ conditions: Conditions)
        -> (ids: [VolumeID], next: VolumeID?)
    {
        guard conditions.periodicVacuum != .off else { return ([], nil) }
        let policy = VacuumPolicy(
            planner: planner(map, conditions), usual: settings.garbageThreshold)
        let rows = map.catalog.rows(from: first, limit: Scheduler.pageLimit)
        let ids = rows.map(\.id).filter { id in
            (states[id]?.backOffs[.vacuum]?.retryAt ?? .zero) <= conditions.now && policy.isDue(id)
        }
        return (ids, rows.count < Scheduler.pageLimit ? nil : rows.last.map { $0.id + 1 })
    }
}
