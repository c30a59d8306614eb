import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles

/// An operator who keeps changing the rule of all volumes, and the checks of invariants 15 to 18.
final class RuleOperator: @unchecked Sendable {
    // Only the world's thread uses it.
    /// A disk type that no server has.
    private static let missingType = "tape"

    private unowned let world: World
    /// The last rule that was committed and not empty.
    private var lastRule: CollectionRule?
    /// The jobs that were checked, by term and id.
    private var checked: Set<[Int]> = []
    /// The number of files that each volume had when it settled.
    private var finished: [VolumeID: UInt64] = [:]

    init(_ world: World) { self.world = world }

    private var rule: CollectionRule? { world.register.catalog.rules.rule(for: "") }

    /// Adds servers on which every replication fits with either disk type, and starts the changes.
    func begin() {
        let ssd = ["ssd"]
        let hdd = [""]
        let both = ["ssd", ""]
        let rackA = [
            [both, both, both], [both, both, ssd, hdd], [ssd, ssd, both, hdd, hdd],
            [ssd, ssd, ssd, hdd, hdd, hdd],
        ]
        let rackB = [[both], [ssd, hdd], [hdd, both, ssd]]
        world.addMachines(withDisks: [rackA, rackB].map { world.pick(from: $0) ?? [] })
        world.timeline.after(world.pick(1...4) * second) { self.changeRepeatedly() }
    }

    private func changeRepeatedly() {
        guard world.isFaulty else { return }
        change()
        world.timeline.after(world.pick(500...7000) * millisecond) { self.changeRepeatedly() }
    }

    private func change() {
        var rule = CollectionRule(name: world.chance(70) ? "" : "*")
        if world.chance(75) {
            rule.replication = world.chance(60) ? .single : nil
            if world.chance(85) {
                rule.moveAfterSeconds = UInt64(world.pick(1...2))
                rule.moveTo = world.pick(from: ["", "", "", "ssd", "ssd", RuleOperator.missingType])
            }
            if world.hasErasure, world.chance(60) {
                rule.encodeAfter =
                    world.chance(15) ? .never : .seconds((rule.moveAfterSeconds ?? 0) + 1)
                rule.shards = world.erasure.anyRatio
            }
            if world.tier != nil, world.chance(70) { rule.tierAfterSeconds = 4 }
        }
        set(rule)
    }

    /// Has the leader store a rule, as its route does.
    func set(_ rule: CollectionRule) {
        let old = world.register.catalog.rules[rule.name.text]
        guard let leader = world.leader, old != rule else { return }
        world.tell("the operator sets the rule \(rule.name.text.shellWord) \(rule.flags)")
        world.timeline.spawn { _ = try? await leader.commit(.replaceRule(old, with: rule)) }
    }

    // MARK: Invariants

    /// Invariant 15: a step keeps the volume's TTL and replication.
    func check(_ change: CatalogChange, by leader: Leader) {
        switch change {
        case .replaceRule(_, let new):
            lastRule = new.isEmpty ? lastRule : new
            if leader.scheduler.running.values.contains(where: \.followsRule) {
                world.coverage.count("rule changes during a step")
            }
        case .put(let row):
            guard leader.scheduler.running[row.id]?.followsRule == true,
                let old = world.register.catalog[row.id], old.revision == row.revision,
                row.ttl != old.ttl || row.plainCopies < old.plainCopies
            else { return }
            world.fail(15, "a step turns \(old.text(world)) into \(row.text(world))")
        default: break
        }
    }

    /// Invariant 18: a step begins only if the stored rule asks for it, and the volume is old enough.
    func checkJobs(of leader: Leader) {
        for job in leader.scheduler.running.values.sorted(by: { $0.id < $1.id })
        where job.followsRule && checked.insert([leader.term, job.id]).inserted
            && leader === world.leader
        {
            let place =
                [.encode, .tier].contains(job.kind)
                ? "\(job.kind)" : job.source === job.target ? "move within a server" : "move"
            world.coverage.count("steps: \(place)")
            if world.isFaulty {
                if world.chance(25) {
                    world.timeline.after(world.pick(0...20_000)) { self.change() }
                }
                world.disturbJob(of: job.volume, on: nil)
            }
            // The expiry of small files can make a volume worth encoding.
            if let files = finished[job.volume],
                job.kind != .encode || fileCount(of: job.volume) >= files
            {
                world.fail(17, "volume \(job.volume) gets another \(job.kind)")
            }
            let members = ReplicaSet(job.volume, in: leader.map)?.members ?? []
            let age =
                (World.origin + world.now) / second
                - Int(members.map(\.info.modifiedAtSecond).max() ?? 0)
            let isBegun = job.kind == .migrate && members.contains { $0.diskType == rule?.moveTo }
            let due =
                job.kind == .tier
                ? rule?.tierAfterSeconds
                : job.kind == .encode ? rule?.encodeAfterSeconds : rule?.moveAfterSeconds
            guard let due, isBegun || age >= due,
                [.encode, .tier].contains(job.kind) || job.diskType == rule?.moveTo
            else {
                return world.fail(
                    18,
                    "a \(job.kind) of volume \(job.volume), aged \(age) s, begins under \(rule?.flags ?? "no rule")"
                )
            }
        }
    }

    private func fileCount(of id: VolumeID) -> UInt64 {
        world.leader?.map.replicas(of: id).map(\.info.files).max() ?? 0
    }

    /// Returns what `weed collection rules` shows for one volume.
    func report(of id: VolumeID) -> RuleReport.Collection {
        var report = RuleReport.Collection(name: "", bytes: 0, overQuota: false)
        guard let leader = world.leader, let rule else { return report }
        report.addDueWork(of: [id], under: rule, leader.map, leader.scheduler, leader.conditions)
        return report
    }

    /// Invariant 17: by its disks, a volume has reached its last step, or lists a true obstacle.
    func problem(of id: VolumeID) -> String? {
        let holders = world.machines.filter { $0.has(id) }
        guard let rule, let row = world.oracle.volumes[id]?.row, row.stage != .deleted,
            world.shards.basesInUse(of: id).allSatisfy({
                $0.kind == .shards && rule.tierAfterSeconds != nil
            }),
            holders.contains(where: { ($0.server?.volumes[id]?.info.files ?? 0) > 0 })
        else { return nil }
        let isDamaged = world.health(of: id)?.has(.damaged) == true
        let isListed = report(of: id).obstacle != nil
        if rule.tierAfterSeconds != nil {
            return isListed && isDamaged
                ? nil : "it is not tiered: \(report(of: id).obstacle ?? "no obstacle is listed")"
        }
        if let type = rule.moveTo,
            holders.contains(where: { $0.directory(of: id).diskType != type })
        {
            let servers = world.machines.count { $0.diskTypes.contains(type) }
            return isListed && (servers < row.replication.copies || isDamaged)
                ? nil : "it has not moved"
        }
        guard rule.encodeAfterSeconds != nil else { return nil }
        // Shards may take more space than several replicas of small files.
        let ratio = rule.shards ?? world.settings.encodeRatio
        let servers = world.machines.count { $0.diskTypes.contains(row.diskType) }
        let mayBeRefused =
            row.replication.copies > 1 || servers * ratio.parity < ratio.total || isDamaged
        return isListed && mayBeRefused ? nil : "it is not encoded"
    }

    /// Invariant 17: the settled volumes get no more jobs.
    ///
    /// The rules are then removed.
    func finish() throws(Violation) {
        // A job that fails on damage is tried again after its back-off.
        for id in world.oracle.ids where world.health(of: id)?.has(.damaged) != true {
            finished[id] = fileCount(of: id)
        }
        for obstacle in world.oracle.ids.compactMap({ report(of: $0).obstacle }) {
            world.tell("the rules list an obstacle for \(obstacle)")
            world.coverage.count("listed obstacles")
        }
        try world.run(for: 10 * second)
        // The pattern goes first, because it would apply once the collection's own rule is gone.
        for name in ["*", ""] {
            set(CollectionRule(name: name))
            try world.run(for: second)
        }
    }

    // MARK: Planted bugs

    func plantStaleRule(in catalog: inout Catalog) {
        guard world.plant == .staleRule, catalog.rules.isEmpty, let lastRule else { return }
        catalog.apply(.replaceRule(CollectionRule(name: lastRule.name.text), with: lastRule))
    }

    func planted(_ info: VolumeInfo, on machine: Machine) -> VolumeInfo {
        var info = info
        if world.plant == .ruleDiskType, machine.diskTypes.count > 1 { info.diskType = "" }
        return info
    }
}

extension VolumeRow {
    fileprivate var plainCopies: Int { (encodings.plainReplication ?? replication).copies }
}
