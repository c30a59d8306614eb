@testable import Raft

/// Nodes, and the messages between them; nothing happens unless asked for.
struct Net {
    var hosts: [Host] = []
    var now: Milliseconds = 1000
    var settings = RaftSettings()
    var seed: UInt64
    /// On their way, by arrival.
    var flight: [(due: Milliseconds, message: Message)] = []
    /// Directed pairs that nothing passes.
    var cuts: [(from: NodeID, to: NodeID)] = []
    /// Bodies that get lost, by their name; see ``name(of:)``.
    var lost: [String] = []
    var delay: Milliseconds = 1
    var oracle = Oracle()

    static let identity = ClusterIdentity(cluster: ClusterID(high: 0x4000, low: 1))

    init(seed: UInt64 = 1) { self.seed = seed }

    static func members(_ ids: [NodeID]) -> Membership {
        Membership(ids.map { Member(id: $0, role: .voter, address: "node\($0)") })
    }

    /// A disk with a genesis and, after it, empty entries of these terms.
    static func disk(_ ids: [NodeID], terms: [Term] = []) -> LogImage {
        let genesis = Genesis(identity: identity, membership: members(ids))
        var entries = [genesis.entry]
        for (offset, term) in terms.enumerated() {
            entries.append(
                Entry(index: LogIndex(offset) + 2, term: term, type: 1, payload: [UInt8(term)]))
        }
        return LogImage(
            hardState: HardState(term: entries.last?.term ?? 0, vote: 0, commit: 0),
            entries: entries)
    }

    subscript(id: NodeID) -> Host {
        get { hosts[position(id)] }
        set { hosts[position(id)] = newValue }
    }

    func position(_ id: NodeID) -> Int {
        guard let position = hosts.firstIndex(where: { $0.id == id }) else {
            preconditionFailure("no node \(id)")
        }
        return position
    }

    mutating func add(_ id: NodeID, disk: LogImage = LogImage()) {
        hosts.append(Host(id: id, disk: disk))
        hosts.sort { $0.id < $1.id }
    }

    mutating func start(_ id: NodeID) throws {
        seed &+= 0x9E37
        var host = self[id]
        host.queue = []
        host.held = []
        host.lastBatch = 0
        host.durableBatch = 0
        host.machine = host.disk.snapshot.flatMap { Machine($0.state) } ?? Machine()
        host.core = try RaftCore(
            id: id, image: host.disk, settings: settings, seed: seed &* 31 &+ id, now: now)
        self[id] = host
        settle(id)
    }

    mutating func startAll() throws {
        for host in hosts { try start(host.id) }
    }

    /// Loses what is not durable; of the batch under way all or nothing was written.
    mutating func crash(_ id: NodeID, afterWrites: Int = 0) {
        for _ in 0..<afterWrites {
            _ = self[id].writeOne()
            oracle.check(disk: self[id])
        }
        self[id].core = nil
        self[id].queue = []
        self[id].held = []
    }

    // MARK: Steps

    /// Calls a core and does what it wants done.
    mutating func with<Result>(
        _ id: NodeID, _ body: (inout RaftCore, Milliseconds) throws -> Result
    ) rethrows -> Result? {
        let position = position(id)
        guard var core = hosts[position].core else { return nil }
        hosts[position].core = nil
        defer {
            hosts[position].core = core
            settle(id)
        }
        return try body(&core, now)
    }

    mutating func tick(_ id: NodeID) { with(id) { $0.tick(now: $1) } }

    mutating func receive(_ message: Message) {
        guard hosts.contains(where: { $0.id == message.to }), !isCut(message) else { return }
        let position = position(message.to)
        guard hosts[position].core != nil, hosts[position].error == nil else { return }
        do throws(RaftCodingError) {
            try hosts[position].core?.receive(message, now: now)
        } catch {
            hosts[position].error = error
        }
        settle(message.to)
    }

    func isCut(_ message: Message) -> Bool {
        cuts.contains { $0.from == message.from && $0.to == message.to }
            || lost.contains(Net.name(of: message.body))
    }

    mutating func transmit(_ message: Message) {
        oracle.check(sent: message, by: self[message.from])
        self[message.from].sent.append(message)
        flight.append((now + delay, message))
    }

    /// Writes the oldest work of a disk.
    mutating func write(_ id: NodeID) {
        let position = position(id)
        guard hosts[position].core != nil, let work = hosts[position].writeOne() else { return }
        oracle.check(disk: hosts[position])
        switch work {
        case .batch(let batch):
            hosts[position].core?.persisted(batch.number, now: now)
            let free = hosts[position].held.filter { $0.after <= batch.number }
            hosts[position].held.removeAll { $0.after <= batch.number }
            for (_, message) in free { transmit(message) }
        case .compaction(_, let index):
            hosts[position].core?.compacted(to: index)
        }
        settle(id)
    }

    /// Does what a core wants done until it wants no more.
    mutating func settle(_ id: NodeID) {
        let position = position(id)
        while let ready = hosts[position].core?.ready() {
            oracle.look(at: hosts[position], in: self)
            handle(ready, position)
            if !hosts[position].isDiskHeld, !hosts[position].queue.isEmpty { write(id) }
        }
        oracle.look(at: hosts[position], in: self)
    }

    private mutating func handle(_ ready: Ready, _ position: Int) {
        if let batch = ready.persist {
            oracle.check(batch, after: hosts[position].lastBatch)
            hosts[position].lastBatch = batch.number
            hosts[position].queue.append(.batch(batch))
        }
        for message in ready.send { transmit(message) }
        let after = hosts[position].lastBatch
        for message in ready.sendAfterPersist {
            if after == hosts[position].durableBatch {
                transmit(message)
            } else {
                hosts[position].held.append((after, message))
            }
        }
        if let snapshot = ready.install {
            hosts[position].machine = Machine(snapshot.state) ?? Machine()
            oracle.check(installed: hosts[position])
        }
        for entry in ready.apply {
            hosts[position].machine.apply(entry)
            oracle.check(applied: entry, by: hosts[position])
        }
        if let last = ready.apply.last { hosts[position].core?.applied(last.index) }
        let machine = hosts[position].machine
        let snapshot = hosts[position].core?.makeSnapshot(
            index: machine.index, state: machine.encoded)
        if let snapshot {
            for peer in ready.wantSnapshot { hosts[position].core?.send(snapshot, to: peer) }
            if let index = ready.compact {
                hosts[position].queue.append(.compaction(snapshot, to: index))
            }
        }
    }

    // MARK: Time

    /// Time passes: messages arrive, disks write, every node ticks.
    mutating func run(_ duration: Milliseconds, until isDone: (Net) -> Bool = { _ in false }) {
        let end = now + duration
        while now < end, !isDone(self) {
            now += 1
            deliverDue()
            guard now % settings.tick == 0 else { continue }
            for host in hosts { tick(host.id) }
        }
    }

    mutating func deliverDue() {
        let due = flight.filter { $0.due <= now }
        flight.removeAll { $0.due <= now }
        for (_, message) in due { receive(message) }
    }

    /// Delivers everything until nothing is on its way; no time passes.
    mutating func drain(limit: Int = 100_000) {
        var left = limit
        while !flight.isEmpty, left > 0 {
            receive(flight.removeFirst().message)
            left -= 1
        }
    }

    // MARK: Looks

    func status(_ id: NodeID) -> RaftStatus? { self[id].core?.status }

    /// The leader of the newest term that has one.
    var leader: NodeID? {
        let leaders = hosts.compactMap { $0.core?.status }.filter { $0.role == .leader }
        return leaders.max { $0.term < $1.term }?.id
    }

    /// Terms of a node's log, from the first entry in memory on.
    func terms(_ id: NodeID) -> [Term] {
        guard let log = self[id].core?.log else { return [] }
        return log.slice(log.baseIndex + 1, through: log.lastIndex).map(\.term)
    }

    mutating func isolate(_ id: NodeID) {
        for other in hosts where other.id != id {
            cuts.append((id, other.id))
            cuts.append((other.id, id))
        }
    }

    static func name(of body: Message.Body) -> String {
        switch body {
        case .preVote: "preVote"
        case .preVoteReply: "preVoteReply"
        case .vote: "vote"
        case .voteReply: "voteReply"
        case .append: "append"
        case .appended: "appended"
        case .appendRejected: "appendRejected"
        case .heartbeat: "heartbeat"
        case .heartbeatReply: "heartbeatReply"
        case .snapshot: "snapshot"
        case .timeoutNow: "timeoutNow"
        case .removed: "removed"
        }
    }
}
