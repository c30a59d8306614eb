import Locks
import Model
import Platform

@testable import DiskSupport
@testable import Needles

/// A fault that leaves a machine running, with a disk or some of its connections out of order.
enum PartialFault: CaseIterable {
    case deadDisk, hungDisk, fullDisk, readOnlyDisk
    case incomingBlocked, outgoingBlocked, onePortBlocked, brokenLink

    /// The time after which a server notices that its disk hangs, and refuses further writes.
    private static let stallTime = 10 * second

    /// Whether the fault may leave the leader unable to work with the other machines.
    var isOfNetwork: Bool { ![.deadDisk, .hungDisk, .fullDisk, .readOnlyDisk].contains(self) }

    /// Returns the nodes of a machine's volume server, gateway and master.
    static func nodes(on number: Int) -> [Int] {
        [number, SimulatedGateway.nodes.lowerBound + number, Network.firstMaster + number]
    }

    /// Lets the fault last from now until `end`.
    func begin(on machine: Machine, until end: Ticks) {
        let world = machine.world
        guard !isOfNetwork else { return block(machine.number, in: world, until: end) }
        guard let server = machine.server else { return }
        switch self {
        case .deadDisk: server.outage.begin(.allCalls)
        case .fullDisk: Self.refuseWrites(on: server, "the disk is full")
        case .hungDisk:
            server.hungUntil = end
            server.after(Self.stallTime) {
                server.hungUntil = 0
                Self.makeReadOnly(server, "the disk does not respond")
            }
        default: Self.makeReadOnly(server, "the file system is read-only")
        }
        world.timeline.after(end - world.now - 1) { Self.repairDisk(of: server) }
    }

    private static func refuseWrites(on server: Server, _ reason: String) {
        _ = server.space.close(reason)
        server.machine.disk.state.withLock { $0.isFull = true }
        server.statusChanged()
    }

    private static func makeReadOnly(_ server: Server, _ reason: String) {
        server.hasReadOnlyDisk = true
        refuseWrites(on: server, reason)
        for volume in server.openVolumes {
            volume.state.withLock { $0.restrictions[.fault] = .init(reason: reason) }
        }
    }

    private static func repairDisk(of server: Server) {
        server.outage.end()
        server.machine.disk.state.withLock { $0.isFull = false }
        _ = server.space.update(at: "", total: 1 << 40, free: 1 << 40, floor: .bytes(0))
        for volume in server.openVolumes where server.hasReadOnlyDisk {
            volume.state.withLock { $0.restrictions[.fault] = nil }
        }
        server.hasReadOnlyDisk = false
        server.statusChanged()
    }

    private func block(_ number: Int, in world: World, until end: Ticks) {
        let own = Self.nodes(on: number)
        let others = (0..<3).filter { $0 != number }
        let outside = others.flatMap(Self.nodes)
        switch self {
        case .incomingBlocked: world.network.dropCalls(from: outside, to: own, until: end)
        case .outgoingBlocked: world.network.dropCalls(from: own, to: outside, until: end)
        case .onePortBlocked:
            let node = world.chance(70) ? number : Network.firstMaster + number
            let port: Network.Port = world.chance(60) ? .http : .rpc
            world.tell("the port for \(port) of node \(node) is blocked")
            world.network.dropCalls(from: outside, to: [node], ports: [port], until: end)
        default:
            world.network.separate(own, from: Self.nodes(on: others[world.pick(0...1)]), until: end)
        }
    }
}
