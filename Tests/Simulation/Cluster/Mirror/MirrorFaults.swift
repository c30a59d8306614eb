import Allocation
import Mirror
import Model
import ReplicaControl

@testable import Cluster

/// A random run of a mirror under faults, with switchovers, a forced promotion or a restored primary.
struct MirrorFaults {
    private enum Fault: CaseIterable {
        case cut, stall, noise, killedProcess, secondProcess
        case crash, powerCut, freeze, slowDisk, partition, election
        case vacuum, move, newVolume, deletedVolume, switchover
    }

    private let mirror: MirrorWorld
    private var world: World { mirror.world }
    /// When the last fault ends.
    private let calmAt = Box<Ticks>(0)
    private let command = Box<Task<Void, Never>?>(nil)

    private let hasBuckets: Bool

    init(_ mirror: MirrorWorld, hasBuckets: Bool = false) {
        self.mirror = mirror
        self.hasBuckets = hasBuckets
    }

    func run() throws {
        for site in mirror.sites {
            site.replication = UInt8(world.pick(0...2))
            let offset = world.chance(40) ? world.pick(-7200...7200) * second : 0
            for machine in site.world.machines { machine.clockOffset = offset }
        }
        for _ in 0..<(hasBuckets ? 1 : 2) { strike(.newVolume, mirror.a) }
        if hasBuckets { try MirrorGateways.start(in: mirror) }
        try disturb(for: 2, [])
        try mirror.follow()
        let chosen = Fault.allCases.filter { $0 != .switchover && world.chance(60) }
        let lasting = chosen.filter { $0 != .deletedVolume }
        switch world.seed % 4 {
        case 0:
            try disturb(for: 30, chosen)
            if world.chance(50) { try loseDisks() }
        case 1:
            try disturb(
                for: 30, chosen + Array(repeating: .switchover, count: 1 + chosen.count / 2))
        case 2: try split(lasting)
        default: try hasBuckets ? split(lasting) : rollBack(lasting)
        }
        try calm()
        if mirror.primary == nil,
            let fenced = mirror.sites.first(where: { $0.state.role == .fenced })
        {
            try MirrorOperator(mirror).followStatus(of: fenced)
        }
        try converge()
        guard let standby = mirror.primary.map(mirror.partner) else { return }
        try mirror.perform { try await mirror.switchover(to: standby) }
        try disturb(for: 1, [])
        try calm()
        try mirror.awaitSync()
        try mirror.gateways?.finish(on: standby)
    }

    private func split(_ faults: [Fault]) throws {
        try disturb(for: world.pick(5...20), faults)
        if hasBuckets, world.chance(70) {
            mirror.gateways?.holdBackCopies(to: mirror.b, for: 5 * second)
            try disturb(for: 2, [])
        }
        mirror.a.cutUntil = world.now + world.pick(0...12) * second
        try disturb(for: world.pick(0...3), [])
        mirror.b.cutUntil = 0
        mirror.b.stallUntil = 0
        mirror.b.noiseUntil = 0
        try mirror.force(mirror.b)
        if world.chance(40) { try restartFormerPrimary() }
        try disturb(for: 8, faults)
        try calm()
        try mirror.wait(for: "the fence") { mirror.a.status?.state.role == .fenced }
        try settle(mirror.a)
    }

    /// Lets the old primary boot while no mirror process tells it of the takeover.
    private func restartFormerPrimary() throws {
        mirror.killProcesses()
        try calm()
        mirror.a.restart()
        try disturb(for: 4, [])
        if mirror.processes.isEmpty { mirror.startProcess() }
    }

    /// Mostly follows the first printed remedy, and otherwise makes one of the other choices.
    private func settle(_ site: SimulatedSite) throws {
        guard world.chance(30) else { return try MirrorOperator(mirror).followStatus(of: site) }
        try mirror.resolve(site, world.chance(50) ? .keep : .discard)
    }

    private func loseDisks() throws {
        try calm()
        try converge()
        guard let primary = mirror.primary else { return }
        try mirror.loseDisks(of: world.chance(70) ? primary : mirror.partner(of: primary)) {
            // A delete of a file that has not come back yet gets 404, so only uploads go on.
            for _ in 0..<10 {
                world.timeline.after(world.pick(1...2000) * millisecond) {
                    sendChange(to: primary, mayDelete: false)
                }
            }
        }
    }

    private func rollBack(_ faults: [Fault]) throws {
        try disturb(for: 3, [])
        try calm()
        let restore = mirror.snapshot(mirror.a)
        // A version that was replaced within the tolerance for clocks may return.
        try mirror.run(for: 7 * second)
        try disturb(for: 8, faults.filter { $0 != .move })
        restore()
        try disturb(for: 10, faults)
    }

    /// Invariant 6: the sites become equal, or status names a dispute that `resolve` ends.
    private func converge() throws {
        guard try !mirror.awaitSync(allowingDispute: true),
            let standby = mirror.primary.map(mirror.partner)
        else { return }
        mirror.count(
            world.seed % 4 == 3 && !hasBuckets ? "disputes after a rollback" : "needless disputes")
        try settle(standby)
        try mirror.awaitSync()
    }

    private func calm() throws {
        try mirror.wait(for: "all changes and commands to end") {
            command.value == nil && mirror.ledger.versions.reversed().allSatisfy(\.hasEnded)
                && mirror.gateways?.isIdle != false
        }
        let refusals = mirror.sites.flatMap { [$0.refusesNamesUntil, $0.refusesChunksUntil] }
        let end = refusals.reduce(max(calmAt.value, mirror.a.cutUntil), max)
        try mirror.run(for: max(0, end - world.now) + 2 * second)
    }

    private func disturb(for seconds: Int, _ faults: [Fault]) throws {
        let end = world.now + seconds * second
        while world.now < end {
            try mirror.run(for: world.pick(1...400) * millisecond)
            for site in mirror.sites
            where site.state.role.servesClients || world.chance(site.state.role == .fenced ? 70 : 5)
            { sendChange(to: site) }
            mirror.gateways?.sendRequests()
            if world.chance(12), let fault = world.pick(from: faults) {
                strike(fault, mirror.sites[world.pick(0...1)])
            }
        }
    }

    private func sendChange(to site: SimulatedSite, mayDelete: Bool = true) {
        let catalog = site.world.register.catalog
        guard !hasBuckets || world.chance(20),
            let id = world.pick(from: site.fileVolumes.filter { catalog[$0]?.stage != .creating })
        else { return }
        // Clients know only the ids that were assigned before a split, or by their own site.
        let known = mirror.ledger.files.filter { file in
            guard file.volume == id, let first = mirror.ledger.histories[file]?[0] else {
                return false
            }
            return !first.isLost
                && (!mirror.ledger.hasSplit || first.site == site.name
                    || mirror.ledger.contents(of: file, on: site).contains { $0 != nil })
        }
        if known.count > 2, world.chance(85), let file = world.pick(from: known) {
            mirror.send(file, to: site, isDelete: mayDelete && world.chance(30))
        } else if let file = mirror.assign(in: id, on: site) {
            mirror.send(file, to: site)
        }
    }

    private func strike(_ fault: Fault, _ site: SimulatedSite) {
        let cluster = site.world
        let duration = world.pick(100...(world.chance(25) ? 14_000 : 3000)) * millisecond
        let machine = cluster.machines[world.pick(0...2)]
        let id = world.pick(from: site.liveVolumes) ?? 1
        let end = world.now + duration
        world.tell(
            "fault on site \(site.name): \(fault), \(machine.address.host), volume \(id), until \(end)"
        )
        mirror.count("faults")
        if fault != .newVolume { calmAt.value = max(calmAt.value, end + 7 * second) }
        switch fault {
        case .cut: site.cutUntil = max(site.cutUntil, end)
        case .stall: site.stallUntil = end
        case .noise: site.noiseUntil = end
        case .killedProcess:
            guard !mirror.processes.isEmpty else { return }
            mirror.killProcesses()
            world.timeline.after(duration) { mirror.startProcess() }
        case .secondProcess: if mirror.processes.count == 1 { mirror.startProcess() }
        case .crash, .powerCut:
            if fault == .crash { machine.crash() } else { machine.cutPower() }
            machine.start(after: duration)
        case .freeze: machine.server?.frozenUntil = end
        case .slowDisk: machine.server?.slowUntil = end
        case .partition:
            for node in 0..<Network.nodes where world.chance(60) {
                cluster.network.block(from: node, to: machine.number, until: end)
            }
        case .election:
            cluster.elect(after: duration / 4, lingering: world.pick(0...2000) * millisecond)
        case .vacuum: _ = cluster.command(.vacuum, id, machine)
        case .move: _ = cluster.command(.move, id, machine)
        case .newVolume:
            guard site.state.role.servesClients, site.fileVolumes.count < (hasBuckets ? 3 : 5)
            else { return }
            let replication = UInt8(world.pick(0...2))
            let ttl = world.chance(25) ? TimeToLive(minutes: 1440) : .none
            _ = mirror.spawn { _ = try? await mirror.createVolume(on: site, replication, ttl: ttl) }
        case .deletedVolume:
            if site === mirror.primary, site.fileVolumes.count > 1, site.fileVolumes.contains(id),
                cluster.submit(.delete, id)
            {
                mirror.ledger.deletedVolumes.insert(id)
            }
        case .switchover: switchOver(to: site, killedAfter: world.chance(30) ? duration / 2 : nil)
        }
    }

    private func switchOver(to site: SimulatedSite, killedAfter delay: Ticks?) {
        guard command.value == nil, site !== mirror.primary else { return }
        let task = mirror.spawn {
            let isDone =
                (try? await mirror.switchover(to: site, timeout: world.pick(2...12))) != nil
            mirror.count(isDone ? "switchovers among faults" : "failed switchovers")
            command.value = nil
        }
        command.value = task
        if let delay { world.timeline.after(delay) { task.cancel() } }
    }
}
