import Allocation
import Model
import Raft

@testable import Cluster
@testable import Master

/// The surveys of three masters, one on each machine, from which the real ``LeaderIsolation`` decides.
final class SimulatedSurvey: @unchecked Sendable {
    // Only the world's thread uses it.
    private static let masters = Network.firstMaster..<Network.nodes

    private unowned let world: World
    private var isolation = LeaderIsolation()
    private var term: Int?
    private(set) var handovers = 0

    init(_ world: World) { self.world = world }

    /// Surveys as often as a real leader that misses no machine, each of whose polls waits in vain.
    func run() {
        guard !world.isOver else { return }
        if let leader = world.leader { poll(by: leader) }
        let pause = FollowerPoll.interval * (isolation.candidate == nil ? 2 : 1)
        world.timeline.after(pause.ticks) { self.run() }
    }

    private func poll(by leader: Leader) {
        if exchange(&term, with: leader.term) != leader.term { isolation = LeaderIsolation() }
        let machines = MachineSurvey.machines(in: leader.catalog, now: leader.topology.now)
        let followers = Self.masters.filter { $0 != leader.node }
        let answering = followers.filter { world.canCall(from: leader.node, to: $0, .rpc) }
        let successor = isolation.successor(
            to: survey(machines, from: leader.node),
            followers: answering.map { survey(machines, from: $0) }, isAlone: answering.isEmpty,
            machines: machines)
        guard let successor, world.buckets?.plant != .noHandover else { return }
        handovers += 1
        world.coverage.count("handovers")
        let node = if case .master(let id) = successor { Int(id) } else { followers[0] }
        world.elect(after: 50 * millisecond, on: node)
    }

    private func survey(_ machines: [DirectoryRow], from node: Int) -> MachineSurvey {
        var survey = MachineSurvey(
            master: NodeID(node), host: world.machines[node - Network.firstMaster].address.host)
        for row in machines where world.exchangesPings(node, world.machine(at: row.url)) {
            survey.reached.insert(row.id)
        }
        for other in Self.masters
        where !Network.Port.allCases.allSatisfy({ world.canCall(from: node, to: other, $0) }) {
            survey.unreachedMasters.insert(NodeID(other))
        }
        return survey
    }
}
