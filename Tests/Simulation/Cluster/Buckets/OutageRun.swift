import Allocation
import BucketMessages
import Buckets
import Model

@testable import Cluster

/// Three machines with a gateway each, of which one after another fails wholly or in part, and no operator.
///
/// Requests to the other two must succeed, and no gateway may give a stale answer.
final class OutageRun: @unchecked Sendable {
    // Only the world's thread uses it.
    enum Outage: CaseIterable { case stop, kill, freeze, powerLoss, cut }

    private static let outageTime = 25 * second
    /// For how long after a fault a change can still reach a coordinator that never answers.
    private static let detectionTime = 2 * second
    /// How long a ``PartialFault`` lasts, and for how long after its start requests may fail.
    private static let faultTime = 35 * second
    private static let recoveryTime = 15 * second
    /// The most volume ids that failed creations may use up in one such fault.
    private static let wastedIDLimit = 4
    private static let names = (1...8).map { Array("object \($0)".utf8) }

    private let world: World
    private let site: BucketSite
    private let survey: SimulatedSurvey
    private let growth: SimulatedGrowth
    /// The only partial fault of the run, if a test has chosen one.
    private let chosenFault: PartialFault?
    /// The time in which the cluster is finding its way around the current partial fault.
    private var recovery: Range<Ticks> = 0..<0
    private var gateways: [SimulatedGateway] = []
    private var buckets = [BucketRun.buckets[0]]
    /// The machine that is out, and when it went.
    private var victim: (number: Int, since: Ticks)?
    /// The names that a client is changing; concurrent changes of one name may end unknown.
    private var busy: Set<[UInt8]> = []
    private var running = 0

    init(seed: UInt64, plant: BucketPlant? = nil, only fault: PartialFault? = nil) {
        world = World(seed: seed, hasErasure: false)
        site = BucketSite(world, replication: 0, plant: plant)
        survey = SimulatedSurvey(world)
        growth = SimulatedGrowth(site)
        site.growth = growth
        chosenFault = fault
    }

    func run() -> World {
        try? world.inDirectory { () throws(Violation) in
            try setUp()
            let outage = world.pick(from: Outage.allCases) ?? .kill
            let faults = PartialFault.allCases.shuffled(using: &world.generator)
            let steps: [PartialFault?] =
                chosenFault.map { [$0] }
                ?? [faults[0], faults[1], nil].shuffled(using: &world.generator)
            for fault in steps {
                try sendRequests(for: world.pick(1...3000) * millisecond)
                let machine = world.machines[world.pick(0...2)]
                if let fault {
                    try endure(fault, on: machine)
                } else {
                    try endure(outage, on: machine)
                }
            }
            try world.run { running == 0 }
            try world.run(for: 30 * second)
            for bucket in buckets { try check(bucket) }
            try world.run(for: millisecond)
        }
        return world
    }

    private func setUp() throws(Violation) {
        site.replication = ReplicaPlacement(stored: world.seed.isMultiple(of: 2) ? 1 : 2)
        world.isFaulty = false
        world.masterCount = 3
        world.settings.repairDelay = .seconds(900)
        world.addMachines([3], directories: 1)
        world.propose(.enableCatalog(authority: 1))
        world.elect(after: 0)
        survey.run()
        gateways = SimulatedGateway.nodes.map {
            SimulatedGateway(site, node: $0, sweepWait: .seconds(180))
        }
        try world.run(for: 4 * second)
        try create(buckets[0], at: gateways[0])
    }

    private func create(_ bucket: BucketName, at gateway: SimulatedGateway) throws(Violation) {
        try require("the creation of \(bucket)") {
            try await BucketLife(GatewayClient(gateway, bucket).bucket).create()
        }
    }

    private func require(_ what: String, _ work: @escaping @Sendable () async throws -> Void)
        throws(Violation)
    {
        guard case .failure(let error) = try world.outcome(of: world.start(work)) else { return }
        world.fail(110, "\(what) fails: \(error)")
    }

    // MARK: Outages

    private func endure(_ outage: Outage, on machine: Machine) throws(Violation) {
        let end = world.now + Self.outageTime
        let wasLeader = world.chance(40)
        world.tell("outage: \(outage) of \(machine.number), leader: \(wasLeader)")
        victim = (machine.number, world.now)
        begin(outage, on: machine, wasLeader: wasLeader, until: end)
        try sendRequests(for: 5 * second)
        try finishFault(of: machine, at: end)
        world.coverage.count("outages")
    }

    private func endure(_ fault: PartialFault, on machine: Machine) throws(Violation) {
        let end = world.now + Self.faultTime
        let (handovers, wastedIDs) = (survey.handovers, growth.wastedIDs)
        let leads = world.leader?.node == Network.firstMaster + machine.number
        world.tell("fault: \(fault) of \(machine.number), leader: \(leads)")
        // A gateway that can open no connection serves nobody.
        victim = fault == .outgoingBlocked ? (machine.number, world.now) : nil
        recovery = world.now..<world.now + Self.recoveryTime
        fault.begin(on: machine, until: end)
        try sendRequests(for: Self.recoveryTime)
        try finishFault(of: machine, at: end)
        if survey.handovers - handovers > (fault.isOfNetwork ? 1 : 0) {
            world.fail(110, "\(fault) causes \(survey.handovers - handovers) handovers")
        }
        if growth.wastedIDs - wastedIDs > Self.wastedIDLimit {
            world.fail(111, "\(fault) costs \(growth.wastedIDs - wastedIDs) volume ids")
        }
        world.coverage.count("faults: \(fault)")
    }

    /// Sends requests until the fault's end, and then until the cluster has healed.
    private func finishFault(of machine: Machine, at end: Ticks) throws(Violation) {
        if buckets.count == 1, world.chance(50) {
            try create(BucketRun.buckets[1], at: gateways[(machine.number + 1) % 3])
            buckets.append(BucketRun.buckets[1])
        }
        try sendRequests(for: end - world.now)
        machine.start()
        let deadline = world.now + 20 * second
        repeat { try sendRequests(for: second) } while lack != nil && world.now < deadline
        if let lack { world.fail(111, "after the return of a machine, \(lack)") }
    }

    private func begin(_ outage: Outage, on machine: Machine, wasLeader: Bool, until end: Ticks) {
        switch outage {
        case .stop: machine.stop()
        case .kill: machine.crash()
        case .powerLoss: machine.cutPower()
        case .freeze: machine.server?.frozenUntil = end
        case .cut:
            var inside = [machine.number, gateways[machine.number].node]
            if wasLeader, let leader = world.leader { inside.append(leader.node) }
            let outside = (0..<Network.nodes).filter { !inside.contains($0) }
            world.network.separate(inside, from: outside, until: end)
        }
        guard wasLeader else { return }
        // After a handover, the usual rotation could elect the master that is out.
        let next = world.leader.map {
            Network.firstMaster + ($0.node - Network.firstMaster + 1) % 3
        }
        world.elect(
            after: world.pick(300...1500) * millisecond,
            lingering: outage == .cut ? Self.outageTime : 0, on: next)
        // The servers poll the other masters, and so leave a leader that does not close their streams.
        for other in world.machines where other !== machine { other.server?.connection = nil }
    }

    /// What keeps a volume from being healthy, with the replicas that its bucket asks for.
    private var lack: String? {
        for id in world.oracle.ids where world.register.catalog[id]?.stage != .deleted {
            if let problem = world.problem(of: id) { return "volume \(id): \(problem)" }
            if world.oracle.volumes[id]?.hasHadRow == false { continue }
            let count = world.holders(of: id).count
            if count < site.replication.copies { return "volume \(id) has \(count) replicas" }
        }
        return nil
    }

    // MARK: Requests

    private func sendRequests(for time: Ticks) throws(Violation) {
        let end = world.now + time
        while world.now < end {
            sendRequest()
            try world.run(for: min(world.pick(1...500) * millisecond, end - world.now))
        }
    }

    private func sendRequest() {
        let number = world.pick(0...2)
        let client = GatewayClient(gateways[number], buckets[world.pick(0...buckets.count - 1)])
        let name = Self.names[world.pick(0...Self.names.count - 1)]
        let kind = world.pick(1...10)
        let isChange = kind <= 5 && number != victim?.number && busy.insert(name).inserted
        let earlier = victim
        let began = world.now
        running += 1
        world.timeline.spawn { [self] in
            defer { running -= 1 }
            defer { if isChange { busy.remove(name) } }
            do {
                switch kind {
                case 1...4 where isChange: try await client.put(name)
                case 5 where isChange: try await client.delete(name)
                case 6...7: try await client.list()
                default: try await client.get(name)
                }
                world.coverage.count("requests that had to succeed")
            } catch {
                guard ![earlier?.number, victim?.number].contains(number) else { return }
                guard !(began..<world.now + 1).overlaps(recovery)
                else { return world.coverage.count("requests that a partial fault has failed") }
                let metFault = began < (victim?.since ?? 0) + Self.detectionTime
                if metFault, BucketError.mayHaveChangedName(error) {
                    return world.coverage.count("changes that an outage interrupted")
                }
                world.fail(110, "a request of \(began) at gateway \(number) fails: \(error)")
            }
        }
    }

    /// The space of deleted objects returns through a sweep that nobody forces.
    private func check(_ bucket: BucketName) throws(Violation) {
        let gateways = gateways
        try require("the sweep of \(bucket)") {
            for gateway in gateways {
                await gateway.cache.storeLeftovers(in: GatewayRequest(gateway))
            }
            _ = try await Sweep(GatewayClient(gateways[0], bucket).bucket).finish(isForced: false)
        }
        site.checker.checkHistories(of: bucket)
        site.checker.checkSwept(bucket)
    }
}
