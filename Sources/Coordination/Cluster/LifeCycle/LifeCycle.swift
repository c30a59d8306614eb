import Allocation
import Model
import Platform
import ReplicaControl

/// Decides which step a volume is due for at its age: a move to another disk type, an encode or a
/// tiering.
///
/// The decision needs only the rule, the catalog's row, heartbeats and the time, so no progress is
/// stored. The scheduler's patrol visits every volume often enough that one which is not due, or
/// cannot take its step, needs no timer.
struct LifeCycle<Map: ClusterMap> {
    enum DueStep: Equatable {
        case move(to: String)
        /// The encoding that the rule asks for.
        case encode
        /// The encoding that ``SchedulerSettings/encodeAfter`` asks for.
        case encodeFullVolume
        case tier
    }

    /// How many seconds a file may be dated ahead of the leader's clock before its date is ignored.
    private static var toleratedLead: UInt64 { 3600 }

    let planner: Planner<Map>
    let set: ReplicaSet
    private let rule: CollectionRule?

    /// Uses the rule that applies to the volume, unless a dry run gives another.
    init(planner: Planner<Map>, set: ReplicaSet, rule: CollectionRule? = nil) {
        self.planner = planner
        self.set = set
        self.rule = rule ?? planner.map.catalog.rules.rule(for: set.row.collection)
    }

    /// Whether some members have reached the rule's disk type, and others have not.
    var isHalfMoved: Bool {
        // An encoded volume never moves, so it would wait for its other members forever.
        guard let type = rule?.moveTo, !self.set.isEncoded else { return false }
        let moved = self.set.members.count { $0.diskType == type }
        return moved > 0 && moved < self.set.members.count
    }

    /// The disk type to which a volume without files goes if it has to leave its disk, if the rule
    /// names one.
    var refugeWhileEmpty: String? {
        self.set.hasFiles ? nil : rule?.moveTo
    }

    /// For how many seconds the volume may stay empty before it is deleted, or `nil` if it is kept.
    ///
    /// A volume with a TTL normally expires with its last file. A volume without one is deleted
    /// only if its rule has moved it and a vacuum has emptied it, because its disk type gets no
    /// uploads.
    var emptyLifetime: UInt64? {
        let set = self.set
        guard set.row.ttl.isNone else { return set.row.ttl.seconds }
        guard let rule, rule.moveTo == set.row.diskType, rule.moveTo != (rule.diskType ?? ""),
            set.row.encodings.listed.isEmpty,
            set.members.allSatisfy({ $0.info.compactRevision > 0 })
        else { return nil }
        return rule.moveAfterSeconds
    }

    /// Whether the rule has a tier step that the volume has not taken, and no other encoding is
    /// under way.
    private var awaitsTier: Bool {
        rule?.tierAfterSeconds != nil && !self.set.isTiered
            && self.set.row.encodings.listed.count == (self.set.isEncoded ? 1 : 0)
    }

    /// Whether a mirror or a restore is still writing the volume.
    ///
    /// A step would leave the later files outside the shards or objects, or disturb their verification.
    private var isArriving: Bool {
        planner.scheduler.isArriving(self.set.id, planner.conditions)
    }

    /// Whether the step belongs to a mirror's or a restore's copy, which counts on its room.
    private var completesCopy: Bool { planner.scheduler.arrivals[self.set.id] != nil }

    /// Returns the planner for a step, which leaves the disks their headroom if the step can wait.
    private func stepPlanner(for step: DueStep) -> Planner<Map> {
        guard !completesCopy else { return planner }
        return planner.keeping(
            step.kind == .migrate ? .everywhere : .whereLeft, usingMargin: isHalfMoved)
    }

    /// An operator's decode ends what the volume has inherited from the source of its copy.
    private var inheritedStep: InheritedStep? {
        guard let base = planner.scheduler.arrivals.sourceBases[self.set.id], self.set.hasFiles,
            self.set.row.encodings.decodedAt == nil
        else { return nil }
        return InheritedStep(from: base, under: rule, planner.scheduler.settings)
    }

    /// The step that the volume is old enough for, whether or not it can run.
    var dueStep: DueStep? {
        guard !isArriving, self.set.kind.followsRules else { return nil }
        let set = self.set
        let quiet = planner.scheduler.settings.encodeAfter
        let inherited = inheritedStep
        // A volume that is old enough for the tier skips the earlier steps, which may lack room.
        if awaitsTier, !isHalfMoved,
            inherited == .tier || isAsOld(as: rule?.tierAfterSeconds)
                || planner.scheduler.earlyMoves.contains(set, for: .tier)
        {
            return .tier
        }
        guard rule != nil || quiet != nil, set.row.encodings.listed.isEmpty, !set.isEncoded else {
            return nil
        }
        // Shards stay on their disk type, so the move must come before the encode.
        if let type = rule?.moveTo, set.members.contains(where: { $0.diskType != type }) {
            let isDue =
                isHalfMoved || inherited == .encode || isAsOld(as: rule?.moveAfterSeconds)
                || planner.scheduler.earlyMoves.contains(set, for: .migrate)
            return isDue ? .move(to: type) : nil
        }
        if inherited == .encode { return rule?.encodeAfter == nil ? .encodeFullVolume : .encode }
        guard rule?.encodeAfter == nil else {
            return isAsOld(as: rule?.encodeAfterSeconds) ? .encode : nil
        }
        // A volume that has had no upload for so long is not going to fill its last tenth.
        let isQuiet = isAsOld(as: quiet.map { UInt64($0.components.seconds) })
        return isQuiet && Intake(set, in: planner.map).isNearlyFull ? .encodeFullVolume : nil
    }

    /// Returns whether the volume has files, and its last upload, overwrite or decode is at least
    /// `seconds` ago.
    private func isAsOld(as seconds: UInt64?) -> Bool {
        guard let seconds, set.hasFiles else { return false }
        let conditions = planner.conditions
        if isMisdated {
            guard let (files, since) = planner.scheduler.states[set.id]?.misdated else {
                return false
            }
            return files >= fileCount && conditions.now - since >= .seconds(seconds)
        }
        let now = Int64(clamping: conditions.trustedTime.seconds)
        let decodedAt = Int64(clamping: set.row.encodings.decodedAt ?? 0)
        let changedAt = set.members.map(\.info.modifiedAtSecond).reduce(decodedAt, max)
        return changedAt <= now - Int64(clamping: seconds)
    }

    /// Whether the last upload is dated in the future, because a server's clock was ahead.
    ///
    /// The leader then measures the age itself, from when it last saw the number of files rise.
    private var isMisdated: Bool {
        let latest = Int64(clamping: planner.conditions.wallSeconds + Self.toleratedLead)
        return self.set.members.contains { $0.info.modifiedAtSecond > latest }
    }

    private var fileCount: UInt64 { self.set.members.map(\.info.fileCount).max() ?? 0 }

    /// Returns the job for the step that is due, if it can start.
    ///
    /// `state` records why a rule's step is blocked, and the age of a misdated volume.
    func nextJob(_ state: inout VolumeSchedulingState) -> Job? {
        let now = planner.conditions.now
        let since = state.misdated.flatMap { $0.files >= fileCount ? $0.since : nil }
        state.misdated =
            isMisdated && (!set.isEncoded || awaitsTier) ? (fileCount, since ?? now) : nil
        guard !planner.conditions.isWarmingUp, let step = dueStep, set.isWhole else { return nil }
        if let reason = reasonToYield(of: step) {
            if step != .encodeFullVolume { state.blockedStep = reason }
            return nil
        }
        guard state.mayTry(step.kind, now: now) else {
            if step != .encodeFullVolume { state.blockedStep = state.errors[step.kind] }
            return nil
        }
        guard step == .encodeFullVolume else {
            do {
                var job = try plan(step)
                // A half-finished move must not yield to other jobs, because its reserved room is
                // released soon after each job.
                job?.followsRule = !isHalfMoved
                return job
            } catch {
                if error.kind != .busy { state.blockedStep = error.cause }
                return nil
            }
        }
        do throws(Obstacle) {
            let job = try stepPlanner(for: step).plan(.encode(nil, force: false), for: set.id)
            return isWorthwhile(job) ? job : nil
        } catch {
            // Status lists obstacles only for rules. A job that fails shows this one to the
            // operator, and backs off.
            guard error.kind == .refused else { return nil }
            // That job would use the headroom, so an encode that lacks nothing else just waits.
            guard (try? planner.plan(.encode(nil, force: false), for: set.id)) == nil else {
                return nil
            }
            return Job(.encode, set, [.plan(.encoding(planner.usualRatio(of: set)))])
        }
    }

    private var doEncodesWait: Bool { !planner.scheduler.findings.shardRepairs.isEmpty }

    /// Whether the volume would be encoded for being full, if no shards awaited a repair.
    var isEncodePostponed: Bool {
        doEncodesWait && self.set.isWhole && dueStep == .encodeFullVolume
    }

    /// Returns why a step waits for its deleted files, or for the repairs of other volumes.
    private func reasonToYield(of step: DueStep) -> String? {
        // A move takes the deleted files along, and the source of a copy keeps its own.
        if step.kind != .migrate, !completesCopy, let hold = UndoWindow(set, planner).holdOfNewBase
        {
            return hold.reason
        }
        return step.kind == .encode && doEncodesWait
            ? "the shards of other volumes are repaired first" : nil
    }

    /// Returns whether a tiering, or else the rule's move, could be planned now.
    func canTake(_ kind: Job.Kind) -> Bool {
        let step = kind == .tier ? DueStep.tier : rule?.moveTo.map { .move(to: $0) }
        return !isArriving && step.flatMap { try? plan($0) } != nil
    }

    /// Returns why a due step does not happen, or `nil` if it is under way or only queued.
    func obstacle(to step: DueStep) -> String? {
        guard planner.scheduler.running[set.id] == nil else { return nil }
        do throws(Obstacle) {
            guard try plan(step) != nil else {
                return "encoding it would save no space, because its files are too small or the "
                    + "ratio has too much parity"
            }
        } catch {
            if error.kind != .busy { return error.cause }
        }
        if let reason = reasonToYield(of: step) { return reason }
        let state = planner.scheduler.states[set.id]
        // A drain or a correction of the placement comes first, even if it is blocked.
        if let earlier = state?.obstacle, !earlier.isEmpty { return earlier }
        let lock = planner.conditions.lockHolder.map { "\($0) holds the admin lock" }
        return state?.errors[step.kind] ?? lock
    }

    /// Plans a step, and returns `nil` for an encode that is not worthwhile.
    private func plan(_ step: DueStep) throws(Obstacle) -> Job? {
        let planner = stepPlanner(for: step)
        if step == .tier { return try planner.plan(.tier, for: set.id) }
        if case .move(let type) = step {
            return try planner.waitingForRoom { planner throws(Obstacle) in
                try MigrationPlanner(planner: planner, set: set.targeting(type)).nextMove()
            }
        }
        let job = try planner.plan(
            .encode(rule?.shards ?? planner.scheduler.settings.encodeRatio, force: false),
            for: set.id)
        return isWorthwhile(job) ? job : nil
    }

    /// Returns whether an encode gains anything: protection for a single replica, or space for
    /// several.
    private func isWorthwhile(_ encode: Job) -> Bool {
        set.wanted == 1 || (encode.diskBytes?.after ?? 0) < Footprint(set).plain(copies: set.wanted)
    }
}

extension LifeCycle.DueStep {
    fileprivate var kind: Job.Kind {
        if case .move = self { .migrate } else { self == .tier ? .tier : .encode }
    }
}
