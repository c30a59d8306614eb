import Platform
import ReplicaControl

/// What is wrong with the network, each until some time.
struct Network {
    /// Servers have the first numbers, masters the rest.
    static let nodes = 12
    static let firstMaster = 9

    enum Port: CaseIterable { case http, rpc }

    /// The connections from one node to a port of another, which a firewall may drop.
    private struct Call: Hashable {
        let from, to: Int
        let port: Port
    }

    var lossUntil: Ticks = 0
    var delayUntil: Ticks = 0
    var repetitionUntil: Ticks = 0
    /// The shard operations that a script delays, and the actions that deliver them.
    var holds: (ShardOperation) -> Bool = { _ in false }
    var held: [Action] = []
    private var blockedUntil = [Ticks](repeating: 0, count: nodes * nodes)
    private var droppedUntil: [Call: Ticks] = [:]

    /// From when on every message arrives in time.
    var calmAt: Ticks { max(lossUntil, delayUntil + 12 * second, blockedUntil.max() ?? 0) }

    mutating func block(from: Int, to: Int, until: Ticks) {
        blockedUntil[from * Network.nodes + to] = until
    }

    /// Loses all messages between two groups of nodes, in both directions.
    mutating func separate(_ group: [Int], from others: [Int], until: Ticks) {
        for one in group {
            for other in others {
                block(from: one, to: other, until: until)
                block(from: other, to: one, until: until)
            }
        }
    }

    /// Drops the connections that `callers` open, while those in the other direction work.
    mutating func dropCalls(
        from callers: [Int], to callees: [Int], ports: [Port] = Port.allCases, until: Ticks
    ) {
        for from in callers {
            for to in callees {
                for port in ports { droppedUntil[Call(from: from, to: to, port: port)] = until }
            }
        }
    }

    func dropsCall(from: Int, to: Int, _ port: Port, at now: Ticks) -> Bool {
        !droppedUntil.isEmpty && (droppedUntil[Call(from: from, to: to, port: port)] ?? 0) > now
    }

    func isOpen(from: Int, to: Int, at now: Ticks) -> Bool {
        from == to || blockedUntil[from * Network.nodes + to] <= now
    }
}

extension World {
    typealias Handler<R> = @Sendable (Server, @escaping Completion<R>) -> Void

    func isOpen(from: Int, to: Int) -> Bool { network.isOpen(from: from, to: to, at: now) }

    /// Returns whether a request from one node reaches a port of another, and its response returns.
    func canCall(from: Int, to: Int, _ port: Network.Port) -> Bool {
        isOpen(from: from, to: to) && isOpen(from: to, to: from)
            && !network.dropsCall(from: from, to: to, port, at: now)
    }

    /// Returns whether a machine would react to a ping from the node `from`, if only by refusing it.
    func answersPing(of from: Int, _ machine: Machine, at port: Network.Port = .http) -> Bool {
        canCall(from: from, to: machine.number, port) && machine.hasPower
            && (machine.server?.frozenUntil ?? 0) <= now
    }

    /// Returns whether a machine answers a master's ping, for which it has to call that master.
    func exchangesPings(_ master: Int, _ machine: Machine) -> Bool {
        answersPing(of: master, machine, at: .rpc)
            && canCall(from: machine.number, to: master, .rpc)
    }

    /// How long a message travels; `nil` if it is lost.
    func latency(from: Int, to: Int) -> Ticks? {
        guard isOpen(from: from, to: to), now >= network.lossUntil || !chance(15) else {
            return nil
        }
        guard now < network.delayUntil, chance(25) else { return pick(100...2000) }
        return pick(1...[20, 300, 3000, 12_000][pick(0...3)]) * millisecond
    }

    func send(_ operation: ShardOperation, _ deliver: @escaping Action) {
        if network.holds(operation) { network.held.append(deliver) } else { deliver() }
    }

    /// Sends a request to whichever process runs on a machine when it arrives.
    ///
    /// The first answer counts. A lost message ends as a broken connection does, after some seconds.
    func request<R: Sendable>(
        from: Int, to machine: Machine, port: Network.Port = .http, mayRepeat: Bool = true,
        _ handler: @escaping Handler<R>,
        _ respond: @escaping Completion<R>
    ) {
        let fail = { @Sendable [self] (delay: Ticks) -> Void in
            timeline.after(delay) { respond(.failure(StepError(.unreachable, "no connection"))) }
        }
        let arrive = { @Sendable [self] (isRepeated: Bool) -> Void in
            guard let server = machine.server else {
                if !isRepeated { fail(machine.hasPower ? millisecond : pick(1...5) * second) }
                return
            }
            server.after(0, orElse: { if !isRepeated { fail(self.pick(1...2000) * millisecond) } })
            {
                handler(server) { [self] result in
                    guard !isRepeated else { return }
                    guard server.isAlive, let delay = latency(from: machine.number, to: from) else {
                        return fail(
                            server.isAlive ? pick(1...10) * second : pick(1...500) * millisecond)
                    }
                    timeline.after(delay) { respond(result) }
                }
            }
        }
        guard !network.dropsCall(from: from, to: machine.number, port, at: now),
            let delay = latency(from: from, to: machine.number)
        else {
            return fail(pick(1...10) * second)
        }
        timeline.after(delay) { arrive(false) }
        guard mayRepeat, now < network.repetitionUntil, chance(40) else { return }
        timeline.after(pick(1...[10, 500, 8000][pick(0...2)]) * millisecond) { arrive(true) }
    }
}
