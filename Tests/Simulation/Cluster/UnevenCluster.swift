import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// A run in which an operator works on a cluster of unequal disks that fills, grows and shrinks.
///
/// The cluster comes to rest between steps, so that the disks can tell what has to succeed
/// (invariant 14) and what has to be survived (invariant 13).
final class UnevenCluster {
    private enum Step: CaseIterable {
        case addServer, retireServer, loseServer, replaceDisk, fillDisks, freeDisks, loseMasters
        case create, encode, vacuum, decode, raiseDomain, balance
    }

    private static let stepCount = 14
    private static let ratios = ["2+1", "2+2", "4+2", "4+2", "3+3", "6+3", "3+4"].compactMap(
        ShardRatio.init)

    private let world: World
    /// What the operator has asked of each volume.
    private var goals: [VolumeID: ProtectionGoal] = [:]

    init(_ world: World) { self.world = world }

    private var running: [Machine] { world.machines.filter { $0.server != nil } }
    /// The volumes without a TTL.
    private var lasting: [VolumeID] {
        world.oracle.ids.filter { world.oracle.volumes[$0]?.ttl == 0 }
    }

    private func isHealthy(_ id: VolumeID) -> Bool { world.health(of: id)?.isHealthy == true }

    func run() {
        world.inDirectory {
            do {
                try setUp()
                let usual = Step.allCases + [.addServer, .addServer, .encode, .vacuum, .fillDisks]
                let steps = (0..<UnevenCluster.stepCount).compactMap { _ in world.pick(from: usual)
                }
                for step in [.create, .encode] + steps {
                    world.tell("the operator's next step is \(step)")
                    try take(step)
                    try rest()
                    checkProtection(isBalanced: step == .balance)
                }
                try finish()
            } catch {
                world.fail(14, "\(error)")
            }
        }
    }

    private func setUp() throws {
        world.isFaulty = false
        world.settings.repairDelay = .seconds(5)
        world.oracle.padding = 14_000
        world.settings.effort = world.pick(from: MaintenanceEffort.allCases) ?? .normal
        let racks = world.pick(1...4)
        let sharesHosts = world.chance(50)
        let centers = world.chance(35) ? world.pick(1...racks) : 1
        for number in 0..<Network.firstMaster {
            let rack = number < racks ? number : world.pick(0...racks - 1)
            let location = Location(dataCenter: "d\(rack % centers)", rack: "r\(rack)")
            let machine = Machine(
                world, number: number, location: location,
                diskTypes: Array(repeating: "", count: world.pick(1...4)))
            machine.hostID = "r\(rack)h\(sharesHosts ? world.pick(0...5 - racks) / 2 : number)"
            machine.sizes = machine.directories.map { _ in UInt64(world.pick(2...8)) << 20 }
            world.machines.append(machine)
        }
        for machine in world.machines.prefix(world.pick(3...6)) { machine.start() }
        world.tell(world.machines.map { "\($0.address.host) \($0.hostID)" }.joined(separator: ", "))
        world.propose(.enableCatalog(authority: 1))
        world.elect(after: 0)
        try world.run(for: 4 * second)
    }

    /// Runs until no job has started for longer than a repair waits, and than a heartbeat takes.
    private func rest() throws {
        let deadline = world.now + 600 * second
        var last = Int?.none
        var since = world.now
        while world.now < since + 9 * second {
            try world.run(for: second)
            let newest = world.leader?.scheduler.jobs.map(\.id).max()
            if newest != last || world.leader?.scheduler.running.isEmpty != true {
                last = newest
                since = world.now
            }
            try world.expect(world.now < deadline, "the leader's jobs to end")
        }
    }

    private func checkProtection(isBalanced: Bool) {
        for id in lasting {
            world.checkHealth(of: id)
            guard let health = world.health(of: id), health.isHealthy, var goal = goals[id] else {
                continue
            }
            if !health.set.isEncoded { goal = UnevenCluster.goal(of: goal.plainReplication) }
            goals[id] = goal
            world.coverage.count("checked protections")
            ProtectionCheck(world: world, id: id, goal: goal).run(
                shown: health.set.protection, isBalanced: isBalanced)
        }
    }

    private static func goal(of setting: ReplicaPlacement) -> ProtectionGoal {
        ProtectionGoal(FailureDomain(setting), plainReplication: setting)
    }

    /// With all servers and free disks, every volume gets in order without an operator.
    private func finish() throws {
        for machine in world.machines { machine.start() }
        try take(.freeDisks)
        let deadline = world.now + 900 * second
        while let problem = world.oracle.ids.lazy.compactMap(problem).first {
            try world.expect(world.now < deadline, "order, but \(problem)")
            try world.run(for: 10 * second)
        }
        try rest()
        checkProtection(isBalanced: false)
        for id in lasting { world.readBases(of: id) }
    }

    private func problem(of id: VolumeID) -> String? {
        guard !lasting.contains(id) else { return world.problem(of: id) }
        return world.shards[id].files.isEmpty ? nil : "volume \(id) expires, and has shards"
    }

    // MARK: Steps

    private func take(_ step: Step) throws {
        guard let machine = world.pick(from: running) else { return }
        let id = world.pick(from: lasting.filter(isHealthy))
        switch step {
        case .addServer:
            for spare in world.machines.filter({ $0.server == nil }).prefix(world.pick(1...3)) {
                spare.start()
            }
        case .retireServer: try retire(machine)
        case .loseServer:
            let isSurvived = lasting.allSatisfy {
                DiskSurvey($0, in: world, without: machine).survivedLosses(of: \.hostID) >= 0
            }
            if isSurvived, running.count > 3 { machine.wipe() }
        case .replaceDisk: try replaceDisk(of: machine)
        case .fillDisks:
            for machine in running {
                for (slot, directory) in machine.directories.enumerated() {
                    let hasReplica = id.map {
                        machine.has($0) && machine.directory(of: $0).id == directory.id
                    }
                    guard world.chance(hasReplica == true ? 85 : 30) else { continue }
                    machine.leave(
                        UInt64(world.pick(from: [0, 2, 15, 20, 45, 120]) ?? 0) << 10, in: slot)
                }
            }
        case .freeDisks:
            for machine in world.machines {
                for slot in machine.directories.indices where machine.usable[slot] < 2 << 20 {
                    machine.leave(3 << 20, in: slot)
                }
            }
        case .loseMasters:
            // Only an operator may delete the shards of an expired volume that the catalog lacks.
            guard world.oracle.ids.allSatisfy({ problem(of: $0) == nil }) else { return }
            world.recoverMasters(from: MasterState())
            try world.run(for: 5 * second)
        case .create: try create()
        case .balance:
            world.leader?.scheduler.requestBalance()
            world.leader?.notifyStateChanged()
        case .encode, .vacuum, .decode, .raiseDomain: if let id { try request(step, for: id) }
        }
    }

    private func create() throws {
        let setting = ReplicaPlacement(stored: world.pick(from: [0, 1, 1, 10, 10, 100]) ?? 0)
        let roomy = running.filter { $0.usable.allSatisfy { $0 > 1 << 20 } }.shuffled(
            using: &world.generator)
        let pairs = roomy.flatMap { one in
            roomy.filter { $0 !== one }.map { Array([one, $0].prefix(setting.copies)) }
        }
        guard goals.count < 3 else { return }
        guard let chosen = pairs.first(where: { setting.fit($0.map(\.location)) == setting.copies })
        else {
            return try goals.isEmpty ? create() : ()
        }
        let ttl: TimeToLive = !goals.isEmpty && world.chance(30) ? TimeToLive(minutes: 1) : .none
        let id = try world.makeVolume(
            setting.stored, ttl: ttl, on: chosen.map(\.number).sorted(), mayMove: true)
        goals[id] = UnevenCluster.goal(of: setting)
        if !ttl.isNone { try request(.encode, for: id) }
    }

    private func request(_ step: Step, for id: VolumeID) throws {
        if step == .vacuum { try overwriteFile(in: id) }
        guard let goal = goals[id] else { return }
        let survey = DiskSurvey(id, in: world)
        // An interrupted job may have raised the domain.
        let domain = max(goal.domain, world.register.catalog[id]?.encodings.domain ?? .server)
        switch step {
        case .encode:
            let fitting = UnevenCluster.ratios.filter { survey.encodeFits($0, domain) }
            let ratio = world.pick(
                from: world.chance(85) && !fitting.isEmpty ? fitting : UnevenCluster.ratios)
            try perform(
                .encode(ratio, force: false), for: id, fits: fitting.contains { $0 == ratio })
        case .vacuum:
            let fits =
                survey.base?.ratio.map { survey.encodeFits($0, domain) } ?? survey.compactionFits
            try perform(.vacuum(threshold: 0.01, isAutomatic: false), for: id, fits: fits)
        case .decode:
            try perform(
                .decode(force: false), for: id, fits: survey.decodeFits(goal.plainReplication))
        default:
            guard let ratio = survey.base?.ratio else { return }
            let hasCenters = Set(running.map(\.location.dataCenter)).count > 1
            let asked = max(domain, hasCenters && world.chance(50) ? .dataCenter : .rack)
            let groups = Set(survey.roomy.map(DiskSurvey.group(asked))).count
            let fits = groups * ratio.parity >= ratio.total
            guard try perform(.encode(nil, force: false, domain: asked), for: id, fits: fits) else {
                return
            }
            let raised = ProtectionGoal(asked, plainReplication: goal.plainReplication)
            goals[id] = raised
            ProtectionCheck(world: world, id: id, goal: raised).checkGoal(DiskSurvey(id, in: world))
        }
    }

    private func overwriteFile(in id: VolumeID) throws {
        try world.put(world.pick(0...History.keyCount - 1), in: id, on: world.holders(of: id)[0])
        // A real server would refuse the write before it takes from the minimum free space.
        for machine in running {
            for slot in machine.directories.indices where machine.usable[slot] == 0 {
                machine.leave(0, in: slot)
            }
        }
        // The leader learns of the space that an expired volume frees only with the next heartbeat.
        var usable: [[UInt64]]
        repeat {
            usable = running.map(\.usable)
            try world.run(for: 6 * second)
        } while usable != running.map(\.usable)
    }

    /// Returns whether a job has succeeded, as it must if it `fits` and is not interrupted.
    @discardableResult
    private func perform(_ request: JobRequest, for id: VolumeID, fits: Bool) throws -> Bool {
        if world.chance(15) {
            world.submit(request, id)
            try interrupt()
            return false
        }
        var failure: String?
        do {
            let job = try world.perform(request, for: id)
            if job.state != .done { failure = job.error }
        } catch let obstacle as Obstacle {
            failure = obstacle.description
        }
        world.coverage.count(
            "\(request.kind) \(fits ? "fits" : failure == nil ? "just fits" : "does not fit")")
        try world.expect(
            failure == nil || !fits,
            "\(request) of volume \(id) to fit into \(running.map(\.usable)), but: \(failure ?? "")"
        )
        return failure == nil
    }

    /// Has an election or a power cut strike the running job.
    private func interrupt() throws {
        try world.run(for: world.pick(1...80) * millisecond)
        let busy = world.leader?.scheduler.jobs.first?.source.map { world.machine(at: $0.url) }
        guard world.chance(60), let machine = busy?.server != nil ? busy : world.pick(from: running)
        else {
            return world.elect(after: 100 * millisecond)
        }
        machine.die(within: 50 * millisecond) {
            machine.cutPower()
            machine.start(after: second)
        }
        try world.run(for: 2 * second)
    }

    // MARK: Drains

    /// Returns whether the drain has become safe, as it must if it `fits`.
    private func awaitDrain(fits: Bool) throws -> Bool {
        if world.chance(20) { try interrupt() }
        let deadline = world.now + (fits ? 200 : 12) * second
        var drains: [DrainHealth] = []
        while world.now < deadline, drains.first?.isSafeToRemove != true {
            try world.run(for: 500 * millisecond)
            drains = world.leader.map { DrainHealth.all($0.map, $0.scheduler, $0.conditions) } ?? []
        }
        // A replica that is still opening after the interruption would look like one that the drain has lost.
        try world.wait(for: "the replicas to open") {
            running.allSatisfy { $0.server?.absences.values.contains(.opening) == false }
        }
        let isSafe = drains.first?.isSafeToRemove == true
        world.coverage.count(isSafe ? "finished drains" : "stuck drains")
        try world.expect(
            isSafe || !fits,
            "the drain to end, but: \(drains.map { ($0.url, $0.stuck, $0.problems) })")
        return isSafe
    }

    private func retire(_ machine: Machine) throws {
        guard running.count > 3 else { return }
        let healthy = lasting.filter(isHealthy)
        let fits = world.oracle.ids.allSatisfy { id in
            guard healthy.contains(id), let goal = goals[id] else { return false }
            let domain = max(goal.domain, world.register.catalog[id]?.encodings.domain ?? .server)
            return DiskSurvey(id, in: world, without: machine).drainFits(
                goal.plainReplication, domain)
        }
        world.drain([machine])
        defer { world.drain([]) }
        guard try awaitDrain(fits: fits) else { return }
        machine.wipe()
        checkGoals(of: healthy)
    }

    private func replaceDisk(of machine: Machine) throws {
        guard machine.directories.count > 1 else { return }
        let healthy = lasting.filter(isHealthy)
        world.setDrains([DrainKey.directory(machine.directories[1].name)])
        defer { world.drain([]) }
        guard try awaitDrain(fits: machine.usable[0] > 1 << 20 && healthy == world.oracle.ids)
        else { return }
        machine.wipeSecondDirectory()
        machine.start()
        try world.run(for: 2500 * millisecond)
        checkGoals(of: healthy)
    }

    private func checkGoals(of ids: [VolumeID]) {
        for id in ids {
            guard let goal = goals[id] else { continue }
            ProtectionCheck(world: world, id: id, goal: goal).checkGoal(DiskSurvey(id, in: world))
        }
    }
}
