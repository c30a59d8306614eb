import Allocation
import MasterSupport
import Model
import Platform
import ReplicaControl
import WireMessages

@testable import Cluster
@testable import Master
@testable import MasterClient

/// The stream of heartbeats from one server to one leader, with the real code at both ends.
///
/// This type stands in for gRPC, and for the tasks that call the composer and the intake.
final class Connection: @unchecked Sendable {
    // Only the world's thread uses it.

    /// A heartbeat in transit.
    private struct Message {
        let heartbeat: MasterPb_Heartbeat
        /// What the server had when it sent this; only the checks read it.
        let report: ServerReport?
    }

    /// What the leader tells a server.
    struct Response: Equatable {
        let authority: UInt64
        let site: SiteState
        let isSiteInDoubt: Bool
        let drainedDirectories: Set<String>
        let serverCount: Int
    }

    private static let clusterID = "simulated"

    let leader: Leader
    unowned let machine: Machine
    /// No later message arrives before this time.
    var lastDelivery: Ticks = 0
    /// The server's key in the topology, once the leader has taken a heartbeat.
    private(set) var key: ServerKey?
    private(set) var lastHeard: Ticks = 0
    private(set) var isClosed = false

    // The server's end.
    private var composer: HeartbeatComposer
    private var wantsFullList = true
    private var earlier: Message?
    /// The stream has its own, so that a seed's other choices do not depend on the number of heartbeats.
    private var generator: SeededGenerator

    // The leader's end.
    private var reader = HeartbeatReader()
    private var responses = ResponseRule()
    private(set) var link: ServerLink?
    /// The messages that have arrived and are not applied yet, or only in part.
    private var inbox: [Message] = []
    private var lastResponse: Response?
    private var dueResponse: ResponseRule.Response?

    init(_ leader: Leader, _ machine: Machine) {
        self.leader = leader
        self.machine = machine
        let world = machine.world
        generator = SeededGenerator(seed: world.seed &* 1000 &+ UInt64(world.nextNumber()))
        composer = HeartbeatComposer(
            id: "", leader: FoundLeader(address: machine.address, topologyID: Self.clusterID))
    }

    private var world: World { machine.world }
    var isUsable: Bool { !isClosed && !leader.hasEnded }
    /// The server as the scheduler sees it; `nil` unless the leader counts it as connected.
    var server: ConnectedServer? { key.flatMap(leader.topology.server) }
    /// The process that sends on this stream; `nil` if it has ended or opened another stream.
    var sender: Server? { machine.server.flatMap { $0.connection === self ? $0 : nil } }

    // MARK: The server's end

    /// Sends what has changed; returns whether there was anything, or a heartbeat `isDue`.
    func send(_ report: ServerReport, isDue: Bool) -> Bool {
        let heartbeat =
            exchange(&wantsFullList, with: false)
            ? composer.full(report, topologyID: Self.clusterID)
            : composer.changes(report, topologyID: Self.clusterID, isDue: isDue)
        guard let heartbeat else { return false }
        let messages = garbled(Message(heartbeat: heartbeat, report: report))
        deliver { [self] in messages.forEach(receive) }
        return true
    }

    /// Withdraws the server's volumes, and then closes the stream.
    func announceStop(_ report: ServerReport) {
        let message = Message(heartbeat: composer.finalHeartbeat(report), report: nil)
        deliver { [self] in receive(message) }
        hangUp()
    }

    func hangUp() { deliver { [self] in close() } }

    /// Loses or repeats a delta now and then, in some runs.
    ///
    /// A real stream does neither. This stands for any bug that makes the two ends disagree.
    private func garbled(_ message: Message) -> [Message] {
        let isLossy = world.plant == .digest || (world.plant == nil && world.seed / 2 % 4 == 3)
        let isDelta = message.heartbeat.volumes.isEmpty && !message.heartbeat.hasNoVolumes_p
        // The digest does not cover SeaweedFS's shards, so nothing would reveal their loss.
        guard isLossy, world.isFaulty, isDelta, message.heartbeat.hasNoEcShards_p else {
            earlier = nil
            return [message]
        }
        defer { earlier = message }
        switch generator.next() % 40 {
        case 0: return []
        case 1: return [message, message]
        case 2: return [message] + [earlier].compactMap(\.self)
        default: return [message]
        }
    }

    /// Messages may be late, but keep their order.
    private func deliver(_ action: @escaping Action) {
        let delay = world.latency(from: machine.number, to: leader.node) ?? 200 * millisecond
        lastDelivery = max(lastDelivery, world.now + delay)
        world.timeline.after(lastDelivery - world.now, action)
    }

    // MARK: The leader's end

    /// Whether the leader has applied every message that has arrived.
    var isIdle: Bool { inbox.isEmpty }

    /// Ends the stream, and removes its server from the topology.
    func close() {
        guard isUsable else { return }
        isClosed = true
        inbox = []
        leader.remove(self)
    }

    private func receive(_ message: Message) {
        guard isUsable else { return }
        inbox.append(message)
        if inbox.count == 1 { takeNextMessage() }
    }

    private func takeNextMessage() {
        guard let message = inbox.first else { return }
        guard var heartbeat = reader.read(message.heartbeat) else {
            return world.fail(5, "a heartbeat of \(machine.address.host) does not name its server")
        }
        // The leader moves replicas between the disks of a server only if it knows their room.
        if world.plant == .ownDisks { heartbeat.rooms = [:] }
        if link == nil {
            let link = ServerLink(connection: ConnectionID(world.nextNumber()), peer: NoPeer())
            guard leader.admit(self, as: heartbeat.server, on: link) else { return close() }
            self.link = link
        }
        lastHeard = world.now
        if world.plant == .deltaCondition, heartbeat.volumes == nil { heartbeat.condition = nil }
        // Some runs split even their short lists, as a real leader splits long ones.
        let partLimit = world.seed % 3 == 1 ? 2 : Heartbeat.partLimit
        let known = heartbeat.volumes == nil ? nil : key.flatMap { leader.topology.servers[$0] }
        apply(Array(heartbeat.parts(of: partLimit, after: known))[...], of: heartbeat)
    }

    /// Applies each part in an event of its own, so that jobs see the states in between.
    private func apply(_ parts: ArraySlice<Heartbeat>, of heartbeat: Heartbeat) {
        guard isUsable, let link, let part = parts.first else { return }
        key = leader.take(part, from: link)
        guard parts.count == 1 else {
            world.coverage.count("parts of heartbeats")
            world.timeline.after(0) { [self] in apply(parts.dropFirst(), of: heartbeat) }
            return
        }
        let isInSync = world.plant == .digest || leader.topology.isInSync(after: heartbeat)
        let report = inbox.removeFirst().report
        if !isInSync {
            world.coverage.count("digest mismatches")
        } else if let report, let server = key.flatMap({ leader.topology.servers[$0] }) {
            TopologyCheck(world: world, leader: leader).checkKnowledge(of: server, after: report)
        }
        let drained = leader.topology.drainedDirectories(of: heartbeat.server.id)
        let response = responses.response(to: heartbeat, isInSync: isInSync, drained: drained)
        if let response, dueResponse?.asksForList != true { dueResponse = response }
        respondIfDue()
        takeNextMessage()
    }

    /// Sends a response if a heartbeat needs one or its content has changed, and the network allows.
    func respondIfDue() {
        guard isUsable, let id = reader.server?.id,
            world.isOpen(from: leader.node, to: machine.number)
        else { return }
        let response = Response(
            authority: leader.catalog.authority, site: leader.catalog.site.state,
            isSiteInDoubt: world.site?.isInDoubt(under: leader) ?? false,
            drainedDirectories: leader.topology.drainedDirectories(of: id),
            serverCount: leader.catalog.serverCount)
        guard dueResponse != nil || response != lastResponse else { return }
        let asksForList = dueResponse.take()?.asksForList == true
        lastResponse = response
        sender?.after(world.pick(100...1000)) { [self] in
            guard let sender else { return }
            if asksForList { wantsFullList = true }
            // A later response has the same fields, so the last one may stand for all.
            sender.follow(lastResponse ?? response)
        }
    }
}
