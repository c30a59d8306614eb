import Allocation
import Model
import ReplicaControl

/// Fits the setting of a names volume to its ``NamesProtection`` and to the servers that exist.
///
/// Only a drain or an operator lowers the setting, so a server that is down changes nothing.
struct NamesPlanner<Map: ClusterMap> {
    private let planner: Planner<Map>
    private let set: ReplicaSet
    private let bucket: BucketName
    private let need: NamesProtection

    /// Returns `nil` unless the volume holds the names of a bucket.
    init?(planner: Planner<Map>, set: ReplicaSet) {
        guard let bucket = set.kind.bucketOfNames else { return nil }
        self.planner = planner
        self.set = set
        self.bucket = bucket
        need = NamesProtection(
            of: bucket, in: planner.map.catalog,
            defaultReplication: planner.map.defaultReplication)
    }

    /// Returns the next job toward a stronger setting or a disk with room, if servers allow one.
    func nextJob(_ state: inout VolumeSchedulingState) -> Job? {
        let current = set.row.replication
        let conditions = planner.conditions
        let crowded = set.members.filter { $0.server.nearlyFull.contains($0.directory) }
        guard need.shortfall(of: current) != (0, 0, 0) || !crowded.isEmpty, !conditions.isWarmingUp,
            set.row.stage == .established, set.isWhole, set.isActive, set.canFence,
            set.responsive.count == set.wanted, !planner.scheduler.isArriving(set.id, conditions)
        else { return nil }
        let setting = raised(current)
        if let job = crowded.compactMap({ escape(of: $0) }).first ?? migration(toExceed: setting) {
            return state.mayTry(job.kind, now: conditions.now) ? job : nil
        }
        guard setting != current, state.mayTry(.replication, now: conditions.now) else {
            return nil
        }
        return try? planner.resize(set, to: setting)
    }

    /// Returns `setting`, or the stronger one to which the leader would raise it at once.
    func raised(_ setting: ReplicaPlacement) -> ReplicaPlacement {
        best(covering: setting, on: set.diskType) {
            need.shortfall(of: $0) < need.shortfall(of: setting)
        } ?? setting
    }

    /// Plans to give up what the names have beyond their data, if a drain leaves no server for it.
    func retreat() -> Job? {
        let current = set.row.replication
        // More replicas than the leader would choose are the operator's, who must decide.
        guard current.copies <= need.copies, set.isActive,
            let setting = best(covering: .single, on: set.diskType, where: need.isCovered),
            setting != current, setting.copies <= current.copies,
            best(covering: current, on: set.diskType, where: { $0 == current }) == nil
        else { return nil }
        var job = try? planner.resize(set, to: setting)
        job?.kind = .drain
        return job
    }

    /// Plans to move a member off a nearly full disk, if need be to a disk type of the data.
    ///
    /// Chunks avoid a full disk, but every put has to write to the names.
    private func escape(of member: ObservedReplica) -> Job? {
        let roomy = planner.keeping(.everywhere)
        let others = set.members.filter { $0 !== member }
        let rule = planner.map.catalog.rules.rule(for: bucket.dataCollection)
        var types = Set(planner.map.catalog.buckets[bucket].dataForms.keys.map(\.diskType))
        if let type = rule?.moveTo { types.insert(type) }
        let center = member.server.location.dataCenter
        for type in [member.diskType] + types.subtracting([member.diskType]).sorted() {
            let moving = set.targeting(type)
            // A move to another nearly full disk would be repeated forever.
            if let job = roomy.moveWithinServer(.placement, member, of: moving),
                let directory = job.directories?.to, !member.server.nearlyFull.contains(directory)
            {
                return job
            }
            let target = try? roomy.targets.choose(
                for: moving, staying: others, near: center, mustComplete: true,
                within: [center])
            if let target, target.nearlyFull.isEmpty {
                return roomy.move(.placement, member, of: moving, to: target)
            }
        }
        return nil
    }

    /// Plans a move to a disk type of the data, if more servers have that, as in a cluster with one SSD.
    private func migration(toExceed setting: ReplicaPlacement) -> Job? {
        let catalog = planner.map.catalog
        let types = Set(catalog.buckets[bucket].dataForms.keys.map(\.diskType))
        for type in types.subtracting([set.diskType]).sorted() {
            let better = best(covering: set.row.replication, on: type) {
                need.shortfall(of: $0) < need.shortfall(of: setting)
            }
            let migration = MigrationPlanner(
                planner: planner.keeping(.everywhere), set: set.targeting(type))
            guard better != nil, set.members.contains(where: { $0.diskType != type }),
                let job = try? migration.nextMove(), job.target?.nearlyFull.isEmpty == true
            else { continue }
            return job
        }
        return nil
    }

    /// Returns the best allowed setting that the servers can satisfy, with as few moves as possible.
    private func best(
        covering least: ReplicaPlacement, on diskType: String,
        where isAllowed: (ReplicaPlacement) -> Bool
    ) -> ReplicaPlacement? {
        let servers = planner.map.connectedServers
        let settings = need.settings(covering: least).filter {
            $0.copies <= servers.count && isAllowed($0)
        }
        guard !settings.isEmpty else { return nil }
        let staying = planner.healthyMembers(set).filter {
            !planner.map.isDrained($0) && $0.server.diskTypes.contains(diskType)
        }.map(\.server.location)
        // Room that other jobs need for a while must not decide a lasting setting.
        let targets = planner.afterOtherJobs.targets
        let vacancies = servers.filter {
            targets.whyIneligible($0, for: set.targeting(diskType)) == nil
        }
        let places = staying + vacancies.map(\.location)
        let possible = settings.filter { $0.fit(places) == $0.copies }
        guard let first = possible.first else { return nil }
        return possible.prefix { need.shortfall(of: $0) == need.shortfall(of: first) }
            .min { $0.fit(staying) > $1.fit(staying) }
    }
}
