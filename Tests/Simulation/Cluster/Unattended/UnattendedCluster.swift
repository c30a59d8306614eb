import Allocation
import Model
import ReplicaControl

@testable import Cluster

/// A run in which planned jobs are followed by one ``OrdinaryEvent``, and then nobody gives a command.
///
/// It checks that the cluster heals (invariant 24), that a degraded server is no worse than a
/// stopped one (25), and that planned work raises no alarm (26).
final class UnattendedCluster: @unchecked Sendable {
    // Only the world's thread uses it.
    private enum Work: CaseIterable {
        case move, vacuum, encode, decode, lowerReplication, balance, drainServer, drainDisk
    }

    /// This exceeds every ``OrdinaryEvent/pauseLimit``, so that no repair can end a pause in time.
    private static let repairDelay = 70 * second
    /// The time for the jobs that follow the repair delay, or the return of a machine.
    private static let workTime = 45 * second

    private let world: World
    private var hasTraffic = true

    init(_ world: World) { self.world = world }

    private var ids: [VolumeID] { world.oracle.ids }

    func run() {
        world.inDirectory {
            do {
                try setUp()
                try perform(.encode, on: 1)
                for _ in 0..<4 {
                    try perform(
                        world.pick(from: Work.allCases) ?? .move, on: world.pick(from: ids) ?? 1)
                }
                // Power cuts have the most variants, so they get half of the seeds.
                let events = OrdinaryEvent.allCases + Array(repeating: .powerCut, count: 7)
                try survive(events[Int(world.seed) % events.count])
            } catch {
                world.fail(24, "\(error)")
            }
        }
    }

    private func setUp() throws {
        world.isFaulty = false
        world.settings.repairDelay = .microseconds(Self.repairDelay)
        world.settings.garbageThreshold = 0
        world.addMachines(
            world.pick(from: [[3], [3], [4], [5], [3, 2]]) ?? [], directories: world.pick(1...2))
        world.propose(.enableCatalog(authority: 1))
        world.elect(after: 0)
        world.checkRepeatedly()
        try world.run(for: 4 * second)
        _ = try world.makeVolume(1, on: [0, 1])
        _ = try world.makeVolume(1, on: [1, 2])
        _ = try world.makeVolume(2, on: [0, 1, 2])
        if world.machines.last?.location != world.machines[0].location {
            _ = try world.makeVolume(10, on: [0, 3])
        }
        changeRepeatedly()
    }

    private func changeRepeatedly() {
        guard !world.isOver else { return }
        if hasTraffic, let id = world.pick(from: ids) { sendChanges(to: id) }
        let hasJob = world.leader?.scheduler.running.isEmpty == false
        let pause = world.pick(1...(hasJob ? 100 : 3000)) * millisecond
        world.timeline.after(pause) { self.changeRepeatedly() }
    }

    /// Sends a few changes whose clients wait for the outcome, because giving up would be a fault.
    private func sendChanges(to id: VolumeID) {
        for _ in 0..<world.pick(1...2) {
            guard let server = world.pick(from: world.servers(with: id)) else { return }
            server.after(world.pick(0...3000)) { [world] in
                world.change(world.pick(0...History.keyCount - 1), of: id, on: server) { _ in }
            }
        }
    }

    /// Returns the first volume that status complains of, except that `raised` may await a replica.
    private func alarm(raised: VolumeID?) -> VolumeID? {
        ids.first { id in
            guard let health = world.health(of: id) else { return true }
            guard id == raised, health.set.row.isResizing else { return !health.isHealthy }
            return !health.isHealthy && health.issues.contains { $0.kind != .underReplicated }
        }
    }

    // MARK: 26: planned work

    private func perform(_ work: Work, on id: VolumeID) throws {
        guard let machine = world.pick(from: world.lookup(id)) else { return }
        world.tell("the planned work is \(work), volume \(id), \(machine.address.host)")
        // A decode raises the replication again, if the operator has lowered that of the thin replicas.
        let row = world.register.catalog[id]
        let raises =
            work == .decode
            && (row?.encodings.plainReplication?.copies ?? 0) > (row?.replication.copies ?? 0)
        switch work {
        case .move: world.submit(.move(from: world.key(machine.number), to: nil), id)
        case .vacuum: world.submit(.vacuum(threshold: 0, isAutomatic: false), id)
        case .encode:
            let ratio = world.pick(from: ["2+1", "4+2", "2+2"]).flatMap(ShardRatio.init)
            world.submit(.encode(ratio, force: false), id)
        case .decode: world.submit(.decode(force: false), id)
        case .lowerReplication: world.submit(.setReplication(ReplicaPlacement(stored: 1)), 3)
        case .balance: _ = world.command(.balance, id, machine)
        case .drainServer: world.drain([machine])
        case .drainDisk: _ = world.command(.drainDirectory, id, machine)
        }
        for delay in 0..<10 {
            world.timeline.after(delay * 4 * millisecond) { self.sendChanges(to: id) }
        }
        try watchStatus(during: work, raising: raises ? id : nil)
        guard !world.drains.isEmpty else { return }
        world.drain([])
        try watchStatus(during: work)
    }

    /// Looks at status after every change of the leader's state, until no job has run for a while.
    private func watchStatus(during work: Work, raising raised: VolumeID? = nil) throws {
        var busyAt = world.now
        var version: UInt64?
        try world.run {
            guard let leader = world.leader else { return true }
            if !leader.scheduler.running.isEmpty { busyAt = world.now }
            if version != leader.conditions.stateVersion, let id = alarm(raised: raised) {
                world.fail(26, "\(work) raises an alarm: \(world.describe(id))")
            }
            version = leader.conditions.stateVersion
            return world.now > busyAt + 4 * second
        }
    }

    // MARK: 24 and 25: an event

    private func survive(_ event: OrdinaryEvent) throws {
        let machine = world.machines[world.pick(0...2)]
        let isQuiet = world.chance(40)
        hasTraffic = false
        try world.run(for: second)
        let withSpareMember = ids.filter { world.lookup($0).count { $0 !== machine } > 1 }
        let repairable = ids.filter { hasPlaces(for: $0, without: machine) }
        if !isQuiet {
            for id in ids { sendChanges(to: id) }
            try world.run(for: world.pick(1000...6000))
        }
        world.tell("* \(event), \(machine.address.host)")
        world.coverage.count("event: \(event)")
        event.begin(on: machine)
        // For a second, members still send changes without asking whether the others are there.
        world.timeline.after(isQuiet ? 2 * second : 0) { self.hasTraffic = true }
        let invariant = event.isDegradation ? 25 : 24
        try world.run(for: event.pauseLimit)
        try requireChanges(in: withSpareMember, invariant, "after the pause of \(event)")
        guard event != .diskIsReplaced else { return try requireHealth(of: ids, "a new disk") }
        if event == .firstBlocksAreLost {
            try requireHealth(
                of: ids, "lost first blocks", within: Self.repairDelay + Self.workTime)
            return try requireChanges(in: ids, 24, "after lost first blocks")
        }
        if event == .diskHiccups || event == .masterIsLost {
            try requireChanges(in: ids, 24, "after \(event)")
            return try requireHealth(of: ids, "\(event)")
        }
        if world.chance(70) {
            try interfere(sparing: machine)
            try world.run(for: Self.repairDelay)
            try requireHealth(of: repairable, "the repair delay of \(event)")
            try requireChanges(in: repairable, invariant, "after the repair delay of \(event)")
            for id in repairable {
                world.submit(.vacuum(threshold: 0, isAutomatic: world.plant != .earlyVacuum), id)
            }
            try world.run(for: 10 * second)
        }
        try interfere(sparing: machine)
        world.tell("* \(event) ends")
        event.end(on: machine)
        try world.run(for: 5 * second)
        try requireHealth(of: ids, "the end of \(event)", within: Self.repairDelay + Self.workTime)
        try requireChanges(in: ids, 24, "after the end of \(event)")
    }

    /// Returns whether the other machines can hold all replicas and shards of a volume.
    private func hasPlaces(for id: VolumeID, without machine: Machine) -> Bool {
        guard let row = world.register.catalog[id] else { return false }
        let others = world.machines.filter { $0 !== machine }
        return row.replication.fit(others.map(\.location)) == row.replication.copies
            && world.shards.fit(row, on: others)
    }

    /// May hold an election, and may restart the other servers one by one or together.
    private func interfere(sparing machine: Machine) throws {
        if world.chance(50) { world.elect(after: second) }
        let pause = world.pick(0...1) * 4 * second
        let restarted = world.chance(40) ? world.machines.filter { $0 !== machine } : []
        for other in restarted {
            other.stop()
            other.start(after: millisecond)
            try world.run(for: pause)
        }
        try world.run(for: 5 * second)
    }

    private func requireHealth(
        of ids: [VolumeID], _ moment: String, within limit: Ticks = workTime
    ) throws {
        let deadline = world.now + limit
        while let id = ids.first(where: { world.health(of: $0)?.isHealthy != true }) {
            if world.now > deadline {
                world.fail(24, "an operator is needed after \(moment): \(world.describe(id))")
            }
            try world.run(for: second)
        }
    }

    /// Requires an overwrite and a delete to succeed at a server that a lookup names.
    private func requireChanges(in ids: [VolumeID], _ invariant: Int, _ moment: String) throws {
        for id in ids {
            for isDelete in [false, true] where try !change(id, isDelete: isDelete) {
                world.fail(invariant, "a change fails \(moment): \(world.describe(id))")
            }
        }
        try world.run(for: millisecond)
    }

    /// Returns whether a change succeeds; a server that is no member any more passes it on.
    private func change(_ id: VolumeID, isDelete: Bool) throws -> Bool {
        guard
            let machine = world.pick(
                from: world.lookup(id).filter { $0.server?.volumes[id] != nil })
        else { return false }
        let key = world.pick(0...History.keyCount - 1)
        if try world.attempt(key, in: id, on: machine.number, isDelete: isDelete) { return true }
        return try !world.lookup(id).contains { $0 === machine } && change(id, isDelete: isDelete)
    }
}
