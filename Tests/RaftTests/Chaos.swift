@testable import Raft

/// Everything that can go wrong, drawn from one seed.
struct Chaos {
    var net: Net
    var random: SplitMix64
    /// Ids that have been members; they never come back after they were removed.
    private var used: [NodeID]

    init(seed: UInt64) throws {
        random = SplitMix64(seed: seed)
        net = Net(seed: seed)
        net.settings.keptEntries = 6
        net.settings.compactionInterval = 4
        net.settings.appendEntries = 3
        net.settings.appendsInFlight = 3
        let size = random.next() % 5 + 1
        used = Array(1...size)
        for id in 1...7 as ClosedRange<NodeID> {
            net.add(id, disk: used.contains(id) ? Net.disk(used) : LogImage())
            net[id].isDiskHeld = true
        }
        try net.startAll()
    }

    private mutating func chance(_ percent: UInt64) -> Bool { random.next() % 100 < percent }

    private mutating func anyHost() -> NodeID { net.hosts[Int(random.next() % 7)].id }

    /// One thing happens.
    mutating func step() throws {
        switch random.next() % 1000 {
        case 0..<430: deliver()
        case 430..<650: passTime()
        case 650..<860: writeSomewhere()
        case 860..<920: propose()
        case 920..<930: crash()
        case 930..<950: try restart()
        case 950..<958: cut()
        case 958..<966: net.cuts = []
        case 966..<978: change()
        case 978..<983: transfer()
        case 983..<992: propose()
        case 992..<995: pause()
        case 995..<998: hint()
        default: net.with(anyHost()) { core, _ in core.unreachable(core.id % 7 + 1) }
        }
    }

    private mutating func deliver() {
        guard !net.flight.isEmpty else { return }
        while net.flight.count > 200 {
            net.flight.remove(at: Int(random.next() % UInt64(net.flight.count)))
        }
        // Mostly the oldest ones, or everything would come too late.
        let reach = chance(80) ? min(net.flight.count, 8) : net.flight.count
        let position = Int(random.next() % UInt64(reach))
        let message = net.flight[position].message
        if !chance(5) { net.flight.remove(at: position) }
        if !chance(5) { net.receive(message) }
    }

    private mutating func passTime() {
        net.now += random.next() % 8
        for host in net.hosts where random.next() % 4 == 0 { net.tick(host.id) }
    }

    private mutating func writeSomewhere() {
        let waiting = net.hosts.filter { $0.core != nil && !$0.queue.isEmpty }
        guard !waiting.isEmpty else { return }
        net.write(waiting[Int(random.next() % UInt64(waiting.count))].id)
    }

    private mutating func propose() {
        let payload = [UInt8(truncatingIfNeeded: random.next())]
        let id = chance(80) ? net.leader ?? anyHost() : anyHost()
        _ = net.with(id) { core, now in try? core.propose(payload, now: now) }
    }

    private mutating func crash() {
        let id = anyHost()
        guard net[id].core != nil else { return }
        let writes = Int(random.next() % UInt64(net[id].queue.count + 1))
        net.crash(id, afterWrites: writes)
        net.oracle.count("crashes")
    }

    private mutating func restart() throws {
        let id = anyHost()
        guard net[id].core == nil else { return }
        try net.start(id)
    }

    private mutating func cut() {
        let id = anyHost()
        switch random.next() % 3 {
        case 0: net.isolate(id)
        case 1: net.cuts.append((id, anyHost()))
        default:
            for other in net.hosts where other.id % 2 == id % 2 {
                for far in net.hosts where far.id % 2 != id % 2 {
                    net.cuts.append((other.id, far.id))
                    net.cuts.append((far.id, other.id))
                }
            }
        }
    }

    private mutating func change() {
        guard let leader = net.leader, let status = net.status(leader) else { return }
        let members = status.membership.members
        let target = members[Int(random.next() % UInt64(members.count))].id
        let change: MembershipChange
        switch random.next() % 5 {
        case let kind where kind < 2:
            guard let new = net.hosts.first(where: { !used.contains($0.id) })?.id else { return }
            change =
                kind == 0
                ? .addLearner(id: new, address: "new")
                : .replace(target, with: new, address: "there")
        case 2: change = .remove(target)
        case 3: change = .readdress(id: target, address: "there", version: random.next() % 9)
        default:
            guard let learner = members.first(where: { $0.role == .learner }) else { return }
            change = .promote(learner.id)
        }
        let isDone = net.with(leader) { core, now in
            (try? core.change(change, now: now)) != nil
        }
        guard isDone == true else { return }
        switch change {
        case .addLearner(let id, _), .replace(_, with: let id, _): used.append(id)
        case .promote, .remove, .readdress: break
        }
        net.oracle.count("changes")
    }

    private mutating func transfer() {
        guard let leader = net.leader else { return }
        let isDone = net.with(leader) { core, now in
            (try? core.transfer(to: nil, now: now)) != nil
        }
        if isDone == true { net.oracle.count("transfers") }
    }

    private mutating func pause() {
        let id = anyHost()
        net.now += random.next() % 400
        net.with(id) { core, now in core.pause(now: now) }
    }

    /// A closed socket is only ever seen of a node that is down.
    private mutating func hint() {
        let down = net.hosts.filter { $0.core == nil }.map(\.id)
        guard let gone = down.first else { return }
        for host in net.hosts { net.with(host.id) { $0.leaderGone(gone, now: $1) } }
    }

    /// All faults end: a leader must come to be and everything be the same everywhere.
    mutating func calm() throws {
        net.cuts = []
        for host in net.hosts {
            while !net[host.id].queue.isEmpty, net[host.id].core != nil { net.write(host.id) }
            net[host.id].isDiskHeld = false
            if net[host.id].core == nil { try net.start(host.id) }
        }
        var place: LogIndex?
        for _ in 0..<20 where place.map({ $0 > net.oracle.commit }) ?? true {
            net.run(300)
            guard let leader = net.leader else { continue }
            let proposed = net.with(leader) { core, now in
                (try? core.propose([1], now: now))?.index
            }
            place = proposed ?? nil
            net.run(300)
        }
        net.run(2000)
        guard let place, let status = net.leader.flatMap({ net.status($0) }),
            status.commit >= place
        else {
            net.oracle.violated("nothing is committed after all faults ended: \(summary)")
            return
        }
        for member in status.membership.members {
            if net[member.id].machine.index < place {
                net.oracle.violated("node \(member.id) lags after all faults ended: \(summary)")
            }
        }
        for host in net.hosts {
            if let error = host.error { net.oracle.violated("node \(host.id) halts: \(error)") }
        }
    }

    /// Where everybody stands.
    var summary: String {
        net.hosts.map { host in
            guard let status = host.core?.status else { return "\(host.id): down" }
            return "\(host.id): \(status.role) term \(status.term) commit \(status.commit)/"
                + "\(status.lastIndex) leader \(status.leader ?? 0) members "
                + "\(status.membership.members.map(\.id)) @\(status.membershipIndex) "
                + "removed \(status.removedAt ?? 0) error \(host.error.map { "\($0)" } ?? "-")"
        }.joined(separator: "; ")
    }
}
