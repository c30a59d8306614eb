import Allocation
import RaftSupport

@testable import Raft

// Whole masters: they begin with empty directories, find each other, found a cluster or join it.
extension MastersWorld: MeetingPlace {
    var nodes: [SimulatedMaster] { masters }
    var elapsed: Milliseconds { now / 1000 }
    var lossPercent: UInt64 { isCalm ? 0 : UInt64(weather.dropPermille / 10) }
    var delay: Milliseconds {
        let slow = slowness.map { $0.affects(nil) ? $0.roundTrip / 2 : 0 } ?? 0
        return UInt64(slow + (isCalm ? 0 : weather.latency + weather.jitter)) / 1000 + 1
    }

    func time(of master: SimulatedMaster) -> Milliseconds { master.clock(now) }

    func random(_ range: ClosedRange<UInt64>) -> UInt64 { UInt64.random(in: range, using: &dice) }

    func after(_ delay: Milliseconds, _ run: @escaping () -> Void) {
        // in whole milliseconds, or what is said later on a connection could arrive sooner
        events.add(.later(run), at: max(now, (elapsed + delay) * 1000))
    }

    func isReachable(_ from: SimulatedMaster, _ to: SimulatedMaster) -> Bool {
        !isCut(from.id, to.id) && !isCut(to.id, from.id)
    }

    func drain(_ master: SimulatedMaster) {
        guard failure == nil, let node = masters.firstIndex(where: { $0 === master }) else {
            return
        }
        do { try attend(node) } catch { failure = error }
    }

    /// `all3:1` stands for the first three masters.
    private static let sharedName = "all"

    /// The name has a single record at first.
    func backends(of address: String) -> [String] {
        guard address.hasPrefix(Self.sharedName),
            let count = Int(address.dropFirst(Self.sharedName.count).dropLast(2))
        else { return [] }
        return (0..<(elapsed < 800 ? 1 : count)).map { "m\($0):1" }
    }

    // MARK: Begin

    /// Masters with empty directories: each is told of all, of a name for all, or of the one before it.
    func gather(_ count: Int) {
        coverage.wholeRuns = 1
        let addresses = (0..<count).map { "m\($0):1" }
        let isOneByOne = dice.oneIn(3)
        for place in 0..<count {
            let told = isOneByOne ? Array(addresses[..<place].suffix(1)) : addresses
            addBlank(at: addresses[place], peers: told.isEmpty ? .absent : .list(told))
        }
        guard !isOneByOne, count > 1, masters[0].id % 3 == 0 else { return }
        for master in masters { master.peers = .list(["\(Self.sharedName)\(count):1"]) }
    }

    /// They start within a second.
    func open() {
        for node in masters.indices {
            events.add(.restart(node: node, boot: 0), at: UInt64(dice.below(1_000_000)))
        }
        events.add(.mishap, at: UInt64(2 * weather.faultPause))
    }

    func addBlank(at address: String, peers: PeerList) {
        let master = SimulatedMaster(id: dice.next() | 1, image: LogImage(), dice: &dice)
        master.address = address
        master.peers = peers
        masters.append(master)
    }

    /// A process begins; its core has to wait for bootstrap.
    func wake(_ node: Int) throws {
        let master = masters[node]
        if let index = master.damagedAt {
            switch mutant {
            case .damageBelieved: break
            case .damageCutOff: master.store.cutOff(from: index)
            default:
                coverage.logsRefused += 1
                return replaceDisk(node)
            }
            master.damagedAt = nil
        }
        let stored = master.store.stored
        tell(node, "starts at \(master.address), \(stored.phase), -peers \(master.peers)")
        if stored.phase == .pledged { coverage.pledgesResumed += 1 }
        if stored.phase == .joining { coverage.joinsResumed += 1 }
        let time = master.clock(now)
        master.boot = random(1...UInt64.max)
        master.redials = []
        master.joinCoordinator = JoinCoordinator(node: master.id)
        var start = BootstrapSettings(
            peers: master.peers, advertise: Advertise(address: master.address, source: .flags),
            ownAddresses: [master.address])
        start.names = master.peers.addresses.filter { !backends(of: $0).isEmpty }
        master.bootstrap = Bootstrap(
            stored, settings: start,
            boot: master.boot, fresh: ClusterID(using: &dice), now: time)
        events.add(
            .meet(node: node, boot: master.boots), at: now + UInt64(dice.below(50_000)))
        try attend(node)
    }

    /// Its process is gone, and with it all it was connected with.
    func leave(_ master: SimulatedMaster) {
        master.bootstrap = nil
        master.joinCoordinator = nil
        closeLinks(of: master)
    }

    // MARK: Life

    /// Twenty times a second: tells bootstrap and desk where the core stands, looks after links.
    func meet(_ node: Int, _ boot: Int) throws {
        let master = masters[node]
        guard master.isRunning, master.boots == boot else { return }
        events.add(
            .meet(node: node, boot: boot), at: now + 50_000 * 1000 / master.clockPermille)
        guard !master.isPaused else { return }
        if master.process != nil {
            try inform(node)
        } else {
            master.bootstrap?.tick(now: master.clock(now))
            master.joinCoordinator?.tick(now: master.clock(now))
            try attend(node)
        }
        for link in links
        where (link.from === master || link.to === master)
            && !isReachable(link.from, link.to) && dice.oneIn(8)
        { close(link) }
        dial(master)
        if master.process == nil { talk(master) }
    }

    /// Tells bootstrap and desk where the core stands, and others what follows from it.
    func inform(_ node: Int) throws {
        let master = masters[node]
        guard let status = master.process?.core.status else { return }
        let time = master.clock(now)
        master.bootstrap?.core(
            status, hasAllocated: master.process?.state != MasterState(), now: time)
        let address = status.leader.flatMap { master.bootstrap?.addresses(of: $0).first }
        master.joinCoordinator?.status(status, leaderAddress: address, now: time)
        try noteRegressions(status)
        try attend(node)
        talk(master)
    }

    /// Only a master whose disk was put back may lack what it has acknowledged.
    private func noteRegressions(_ status: RaftStatus) throws {
        for member in status.progress where member.hasRegressed {
            guard let node = index(of: member.id), masters[node].isRestored else {
                throw MastersViolation("node \(member.id) denies what it has acknowledged")
            }
            coverage.regressionsSeen += 1
        }
    }

    /// Does what bootstrap and desk of a master ask for, until they ask for nothing.
    func attend(_ node: Int) throws {
        let master = masters[node]
        guard !master.isPaused else { return }
        for _ in 0..<1000 {
            let wanted = master.bootstrap?.takeActions() ?? []
            let decided = master.joinCoordinator?.takeActions() ?? []
            if wanted.isEmpty, decided.isEmpty { return }
            for action in wanted { try perform(action, node) }
            for action in decided { try perform(action, node) }
        }
        throw MastersViolation("bootstrap of node \(master.id) is never done")
    }

    private func perform(_ action: Bootstrap.Action, _ node: Int) throws {
        let master = masters[node]
        switch action {
        case .persistPledge(let genesis): write(.pledge(genesis), node)
        case .persistJoining(let identity, let via): write(.joining(identity, via: via), node)
        case .persistMember: coverage.joins += master.store.nodeState.genesis == nil ? 1 : 0
        case .persistRemoved(let index): write(.removed(at: index), node)
        case .persistHints(let hints): master.store.remember(hints)
        case .startCore(let identity):
            guard let process = master.process else { return try startCore(node) }
            process.core.recoveryNumber = identity.recoveryNumber
        case .join(let address, let request): send(request, to: address, from: master)
        case .readdress(let address, let request): send(request, to: address, from: master)
        case .propose(let change): try propose(change, node)
        case .dialNow(let address): master.redials.removeAll { $0.address == address }
        case .say(let line): tell(node, "says: \(line.text)")
        case .stop(_, let message):
            throw MastersViolation("node \(master.id) ends: \(message)")
        case .quiet(let message):
            guard master.bootstrap?.phase == .removed else {
                throw MastersViolation("node \(master.id) falls silent: \(message)")
            }
            coverage.removedIdle += 1
            endCore(node)
        }
    }

    private func perform(_ action: JoinCoordinator.Action, _ node: Int) throws {
        switch action {
        case .probe(let address): probe(address, for: masters[node])
        case .change(let change):
            tell(node, "changes the members: \(change)")
            try propose(change, node)
        case .respond(let id, let response): self.respond(id, response)
        case .transfer, .respondToAdmin, .say: break
        }
    }

    private func propose(_ change: MembershipChange, _ node: Int) throws {
        let time = masters[node].clock(now)
        do throws(ProposalRefusal) {
            _ = try masters[node].process?.core.change(change, now: time)
        } catch {
            masters[node].joinCoordinator?.changeRefused(change, error, now: time)
        }
        try pump(node)
    }

    // MARK: What is seen

    /// A pledge is on the disk.
    func pledged(_ master: SimulatedMaster, _ genesis: Genesis) throws {
        try history.pledged(master.id, to: genesis.identity)
        coverage.pledges += 1
        guard let maker = genesis.membership.members.first.flatMap({ index(of: $0.id) }) else {
            return
        }
        if !masters[maker].isRunning { coverage.pledgesWithoutTheirMaker += 1 }
        guard masters[maker] === master, !isCalm, dice.oneIn(2) else { return }
        // The masters that it has told go on without it.
        let boot = master.boots
        after(random(1...200)) { [self] in
            guard master.boots == boot, !isCalm else { return }
            do { try crash(maker) } catch { failure = error }
        }
    }

    /// The connection on which messages of one get to the other: both know whom they are connected
    /// with, and the receiver that it is of its own cluster.
    func way(from sender: NodeID, to receiver: NodeID) -> Link<SimulatedMaster>? {
        guard let node = index(of: receiver), let identity = masters[node].bootstrap?.identity
        else { return nil }
        return links.first { link in
            let isDialer = link.from.id == sender
            guard (isDialer ? link.to : link.from).id == receiver,
                isDialer || link.to.id == sender
            else { return false }
            let bySender = isDialer ? link.heard.from : link.heard.to
            let byReceiver = isDialer ? link.heard.to : link.heard.from
            return bySender != nil && byReceiver?.identity == identity
        }
    }

    /// Whether every master belongs to the cluster, or has left it.
    func haveArrived(but spared: [Int]) -> Bool {
        masters.indices.allSatisfy { node in
            guard !spared.contains(node), !masters[node].isDead else { return true }
            guard let bootstrap = masters[node].bootstrap else {
                return [.member, .removed].contains(masters[node].store.nodeState.phase)
            }
            return bootstrap.isEnded || bootstrap.phase == .member
        }
    }
}
