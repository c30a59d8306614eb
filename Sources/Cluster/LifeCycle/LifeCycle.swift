internal import Allocation
internal import Model
internal import ReplicaControl

/// Decides what a volume is due for by its age: a move to another disk type, and then an encoding.
///
/// The decision rests on the rule, the row, heartbeats and the time, so no progress is stored. The
/// patrol comes by often enough, so a volume that is not due, or cannot take its step, needs no timer.
struct LifeCycle<Map: ClusterMap> {
    enum DueStep: Equatable {
        case move(to: String)
        /// The encoding that the rule asks for.
        case encode
        /// The encoding that ``SchedulerSettings/encodeAfter`` asks for.
        case encodeFullVolume
    }

    let planner: Planner<Map>
    let set: ReplicaSet
    private let rule: CollectionRule?

    /// Uses the rule that applies to the volume, unless a dry run gives another.
    init(planner: Planner<Map>, set: ReplicaSet, rule: CollectionRule? = nil) {
        (self.planner, self.set) = (planner, set)
        self.rule = rule ?? planner.map.catalog.rules.rule(for: set.row.collection)
    }

    /// Whether some members have reached the rule's disk type, and others have not.
    var isHalfMoved: Bool {
        guard let type = rule?.moveTo else { return false }
        let moved = self.set.members.count { $0.diskType == type }
        return moved > 0 && moved < self.set.members.count
    }

    var dueStep: DueStep? {
        let (set, quiet) = (self.set, planner.scheduler.settings.encodeAfter)
        guard rule != nil || quiet != nil, set.row.encodings.listed.isEmpty, !set.isEncoded else {
            return nil
        }
        // Shards stay on their disk type, so no encoding may overtake a move.
        if let type = rule?.moveTo, set.members.contains(where: { $0.diskType != type }) {
            return isHalfMoved || isAsOld(as: rule?.moveAfterSeconds) ? .move(to: type) : nil
        }
        guard rule?.encodeAfter == nil else {
            return isAsOld(as: rule?.encodeAfterSeconds) ? .encode : nil
        }
        let isQuiet = isAsOld(as: quiet.map { UInt64($0.components.seconds) })
        return isQuiet && set.isFull(limit: planner.map.sizeLimit(of: set))
            ? .encodeFullVolume : nil
    }

    /// Returns whether the volume has files, and no upload, overwrite or decode is more recent.
    private func isAsOld(as seconds: UInt64?) -> Bool {
        guard let seconds, set.members.contains(where: { $0.info.files > 0 }) else { return false }
        let conditions = planner.conditions
        let now =
            Int64(clamping: conditions.wallSeconds) - Int64(clamping: conditions.untrustedSeconds)
        let decodedAt = Int64(clamping: set.row.encodings.decodedAt ?? 0)
        return set.members.map(\.info.modifiedAtSecond).reduce(decodedAt, max) <= now
            - Int64(clamping: seconds)
    }

    /// Returns the job for the step that is due, if it can start.
    func nextJob(_ note: inout VolumeSchedulingState) -> Job? {
        guard !planner.conditions.isWarmingUp, let step = dueStep, set.isWhole,
            note.mayTry(step.kind, now: planner.conditions.now)
        else { return nil }
        guard step == .encodeFullVolume else {
            var job = try? plan(step)
            // A move that has begun does not yield, because its reservations end soon after a job.
            job?.followsRule = !isHalfMoved
            return job
        }
        do throws(Obstacle) {
            let job = try planner.plan(.encode(nil, force: false), for: set.id)
            return isWorthwhile(job) ? job : nil
        } catch {
            // No rule lists this obstacle. A failed job shows it to the operator, and backs off.
            guard error.kind == .refused else { return nil }
            return Job(.encode, set, [.plan(.encoding(planner.usualRatio(of: set)))])
        }
    }

    /// Returns whether every member has a place on the disk type.
    func canMove(to type: String) -> Bool { (try? plan(.move(to: type))) != nil }

    /// Returns why a due step does not happen, or `nil` if it is under way or only queued.
    func obstacle(to step: DueStep) -> String? {
        guard planner.scheduler.running[set.id] == nil else { return nil }
        do throws(Obstacle) {
            _ = try plan(step)
        } catch {
            if error.kind != .busy { return error.description }
        }
        let note = planner.scheduler.notes[set.id]
        // A drain or a correction of the placement comes first, even if it is blocked.
        if let earlier = note?.obstacle, !earlier.isEmpty { return earlier }
        let lock = planner.conditions.lockHolder.map { "\($0) holds the admin lock" }
        return note?.errors[step.kind] ?? lock
    }

    private func plan(_ step: DueStep) throws(Obstacle) -> Job {
        if case .move(let type) = step {
            return try planner.waitingForRoom { planner throws(Obstacle) in
                try MigrationPlanner(planner: planner, set: set.targeting(type)).nextMove()
            }
        }
        let job = try planner.plan(
            .encode(rule?.shards ?? planner.scheduler.settings.encodeRatio, force: false),
            for: set.id)
        guard isWorthwhile(job) else {
            throw Obstacle(
                .refused,
                "encoding it would save no space, because its files are too small or the ratio "
                    + "has too much parity")
        }
        return job
    }

    /// A single replica gains protection from its shards, but several gain only space.
    private func isWorthwhile(_ encode: Job) -> Bool {
        set.wanted == 1 || encode.diskBytes?.after ?? 0 < Footprint(set).plain(copies: set.wanted)
    }
}

extension LifeCycle.DueStep {
    fileprivate var kind: Job.Kind { if case .move = self { .migrate } else { .encode } }
}
