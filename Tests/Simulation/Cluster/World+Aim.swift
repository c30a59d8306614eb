import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Needles

/// The kinds of ``Step``, by their names.
enum StepKind: String, CaseIterable {
    case record, create, copy, catchUp, reconfigure, notify, prepare, heal, compare, verify, remove
    case compact, pause, audit
    case writeShards, verifyShards, rebase, rebuildShards, removeShards, plan, seal, extract

    var isErasure: Bool { StepKind.allCases.drop { $0 != .writeShards }.contains(self) }
}

/// A kind of step that one run brings about again and again, and the faults that are to meet it.
///
/// Most steps are rare or take milliseconds, so faults at random moments would miss them.
struct Aim {
    private static let roundLength: UInt64 = 19

    let step: StepKind
    /// Those that have not met it yet.
    var faults: [Disturbance]
    var lastHit: Ticks = 0
    /// Volumes with a TTL that clients leave empty.
    var idle: [VolumeID] = []

    /// Each round of seeds has one for each step, and the rest without an aim.
    init?(seed: UInt64, inErasure: Bool) {
        let steps = StepKind.allCases.filter { $0.isErasure == inErasure }
        let (round, index) = seed.quotientAndRemainder(
            dividingBy: Aim.roundLength)
        guard index < steps.count else { return nil }
        let step = steps[Int(index)]
        self.step = step
        // Half of them: some faults void guarantees, which would otherwise never be checked.
        faults = (Disturbance.faults + (inErasure ? Disturbance.shardFaults : [])).enumerated()
            .filter { ($0.offset + Int(round % 2)) % 2 == 0 && $0.element.canMeet(step) }
            .map(\.element)
    }
}

extension Disturbance {
    func canMeet(_ step: StepKind) -> Bool {
        // No file id of a volume is handed out before it is created, and shards are sealed or
        // extracted only if there is no replica, so there is no record to damage or change.
        ![.create, .seal, .extract].contains(step)
            || ![.damage, .damageWithoutIndex, .changeWithoutEpoch, .tableDamage].contains(self)
    }
}

extension World {
    func provokeRepeatedly() {
        guard isFaulty, let aim, !aim.faults.isEmpty else { return }
        if let leader {
            // A few volumes that are spoilt for the step must not end the run's chances.
            let id = pick(from: Array(oracle.ids.suffix(4)))
            if let id, steps(of: id).contains(aim.step.rawValue) {
                strike(id, on: nil)
            } else if !(id.map { provoke(aim.step, $0, leader) } ?? false), chance(30) {
                createVolume(limit: 7)
            }
        }
        timeline.after(pick(50...600) * millisecond) { self.provokeRepeatedly() }
    }

    /// Injects one of the faults that are due, if the step is under way.
    func strike(_ id: VolumeID, on machine: Machine?) {
        guard isFaulty, let aim, now > aim.lastHit + 700 * millisecond,
            steps(of: id).contains(aim.step.rawValue), let fault = pick(from: aim.faults)
        else { return }
        if aim.idle.contains(id), [.damage, .damageWithoutIndex].contains(fault) {
            // The upload that the pause waits for.
            pick(from: servers(with: id)).map { change(0, of: id, on: $0) }
        }
        if disturb(fault, id, on: machine, isAimed: true) { self.aim?.lastHit = now }
    }

    /// Does the next thing that leads to a step; `false` if the volume does not lend itself to that.
    private func provoke(_ step: StepKind, _ id: VolumeID, _ leader: Leader) -> Bool {
        if step == .create { return createVolume(limit: 24) }
        if step == .seal || (step == .extract && chance(50)) {
            erasure.provokeConversion()
            return true
        }
        if step == .pause { return provokeExpiry(leader) }
        guard let set = ReplicaSet(id, in: leader.map), let member = pick(from: set.members) else {
            return step == .extract && steps(of: id).isEmpty && submit(.decode(force: true), id)
        }
        guard leader.scheduler.running[id] == nil,
            !leader.scheduler.waiting.contains(where: { $0.volume == id })
        else { return true }
        // As an election would: back-offs only delay work.
        leader.scheduler.states[id]?.backOffs = [:]
        leader.scheduler.markDirty([id])
        let machine = machine(at: member.server.url)
        switch step {
        case _ where step.isErasure: return erasure.provoke(step, set, machine)
        case .compact: return set.isWhole && command(.vacuum, id, machine)
        case .audit: return set.isAuditable && submit(.audit, id)
        case .heal:
            guard set.members.count > 1, let server = machine.server, server.isAlive else {
                return false
            }
            return damage(id, on: server, isAnywhere: false)
                && (try? server.volumes[id]?.verifyRecords()) != nil
        case .compare:
            leader.scheduler.states[id]?.comparisons = [:]
            return !set.unlisted.isEmpty || command(.handCopy, id, machine)
        case .prepare: return provokeFingerprinting(set, machine)
        default:
            if set.row.hasDiverged { return submit(.merge(including: nil), id) }
            if set.members.count > set.wanted {
                return submit(.setReplication(set.row.replication), id)
            }
            guard set.isWhole else { return submit(.repair, id) }
            return command(step == .record ? .toolCopy : .move, id, machine)
        }
    }

    /// Only a member in compatibility mode whose index was rebuilt is prepared by a job of its own.
    private func provokeFingerprinting(_ set: ReplicaSet, _ machine: Machine) -> Bool {
        guard set.members.count > 1, machine.server?.isAlive == true else { return false }
        guard set.row.mode == .compatibility else {
            return disturb(.changeWithoutEpoch, set.id, on: machine)
        }
        machine.stop()
        machine.loseIndex(of: set.id)
        machine.start(after: millisecond)
        return true
    }

    /// Lets an empty volume with a TTL have been empty for long enough, which saves ten idle minutes.
    private func provokeExpiry(_ leader: Leader) -> Bool {
        let empty = (aim?.idle ?? []).filter { id in
            ReplicaSet(id, in: leader.map).map { set in
                set.isWhole && set.members.allSatisfy { $0.info.fileCount == 0 }
            } ?? false
        }
        if empty.isEmpty, createVolume(limit: 12, ttl: TimeToLive(minutes: 1)),
            let id = oracle.ids.last
        {
            aim?.idle.append(id)
        }
        for id in empty {
            leader.scheduler.states[id]?.emptySince = leader.conditions.now - .seconds(600)
            leader.scheduler.markDirty([id])
        }
        return true
    }
}
