import Allocation
import Log
import Metrics
import Model
import Platform
import Raft
import Sockets
import Synchronization

/// The masters as one of them sees them.
struct MastersView: Sendable {
    var standing = Standing()
    /// Where whoever leads and serves is reached from here, as far as known.
    var leader: PeerAddress?
    /// The same one's address as others are told.
    var shownLeader: PeerAddress?
    /// Whether ``leader`` is this master.
    var isOwn = false
    /// Hosts of the other members, and of the masters this one was told of.
    var hosts: Set<String> = []
    /// When a leader last gave up for another one.
    var handoverAt: ContinuousClock.Instant?
    /// When this master started, as long as it has not heard of a leader.
    var startedAt: ContinuousClock.Instant?
    /// Since when no leader is known.
    var leaderlessSince: ContinuousClock.Instant?
}

extension MasterCore {
    /// Whether this master leads: what only the leader answers is answered here.
    var isLeading: Bool { leading.load(ordering: .relaxed) }

    /// The cluster's identity; empty before there is a cluster.
    var topologyID: String { masters.withLock { $0.standing.topologyID } }

    /// The cluster's epoch.
    var topologyEpoch: UInt64 { masters.withLock { $0.standing.epoch } }

    /// Whether this master was elected and has not served yet.
    var isElected: Bool { masters.withLock { $0.standing.isLeading && !$0.isOwn } }

    /// Where whoever leads and serves is reached from here, as far as known; this master too.
    var leader: PeerAddress? { masters.withLock { $0.leader } }

    /// The leader's address as others are told.
    var shownLeader: PeerAddress? { masters.withLock { $0.shownLeader } }

    /// What others are told in place of an address that ``leader(within:otherThan:orSuccessor:)`` gave.
    func shown(_ leader: PeerAddress) -> PeerAddress {
        masters.withLock { $0.leader == leader ? $0.shownLeader ?? leader : leader }
    }

    /// How long a request waits for a leader before it is answered that there is none.
    static let leaderTimeout = Duration.milliseconds(85)
    /// How long requests wait after a leader gave up for another one, or after this master started.
    ///
    /// On a slow disk an election takes longer than ``leaderTimeout``, and a leader needs time to find a
    /// master that has just started.
    static let handoverTimeout = Duration.seconds(1)
    /// The pause before a leader is asked again that has only just been elected.
    static let leaderPause = Duration.milliseconds(5)

    /// What to add to a wait for an election or a few commits; zero on fast disks and networks.
    var extraWait: Duration { consensus.standing.extraWait }

    /// How much longer a request waits for a leader that has done so since `start`; not positive when it
    /// is to be answered that there is none.
    func timeLeftForLeader(since start: ContinuousClock.Instant) -> Duration {
        let usual = start + Self.leaderTimeout
        let (handover, started) = masters.withLock { ($0.handoverAt, $0.startedAt) }
        // Handovers that follow one another are no reason to wait for ever.
        let expected = [handover, started].compactMap { $0 }
            .map { min($0, usual) + Self.handoverTimeout }
        return expected.reduce(usual, max) + extraWait - .now
    }

    /// Whether a leader term has not ended.
    func isCurrent(_ term: LeaderTerm) -> Bool { shared.withLock { $0.leader?.term == term } }

    /// Follows the masters' agreement from now on.
    func start() {
        masters.withLock { $0.startedAt = .now }
        consensus.openTerms(with: .reserveKeys(count: KeyWindows.smallest)) {
            [weak self] term, result in
            guard case .keys(let window) = result else { return }
            self?.shared.withLock { shared in
                shared.keyCeiling = max(shared.keyCeiling, window.upperBound)
                shared.firstKeys = (term, window)
            }
        }
        consensus.onChange { [weak self] in self?.standingChanged() }
        standingChanged()
    }

    /// Looks where this master stands, and acts on it.
    func standingChanged() {
        let (begun, ended, needsKeys) = shared.withLock { shared in
            // Asked for in here, so that of two calls the last one sees the newest.
            let standing = consensus.standing
            var begun: LeaderTerm?
            var ended: LeaderState?
            if let term = shared.leader?.term, !standing.isLeading || standing.term != term.term {
                ended = shared.endTerm()
            }
            if shared.leader == nil, standing.isServing {
                let term = shared.beginTerm(
                    standing.term, consensus.state, configuration, isSuccessor: isSuccessor)
                shared.leader?.task = Task { await self.lead(term) }
                begun = term
            }
            leading.store(shared.leader != nil, ordering: .relaxed)
            look(standing, isOwn: shared.leader != nil)
            return (begun, ended, begun != nil && shared.leader?.keys.startRefill() == true)
        }
        if let ended {
            ended.task?.cancel()
            Task(executorPreference: ListingExecutor.shared) {
                _ = self.shared.withLock { $0.discarded.take() }
                MemoryUse.trimHeap()
            }
            for waiter in ended.growths.values.flatMap(\.waiters) {
                waiter.resume(returning: .failed("this master lost leadership"))
            }
            logger.warning("lost leadership", metadata: ["term": "\(ended.term.term)"])
            heartbeatNews.tell()
            clusterNews.tell()
        }
        if let begun {
            logger.info("became leader", metadata: ["term": "\(begun.term)"])
            if needsKeys { refillKeys(begun) }
        }
        standingNews.tell()
    }

    /// The port is known now, and with it the address of this master.
    func addressChanged() {
        shared.withLock { look(consensus.standing, isOwn: $0.leader != nil) }
    }

    private func look(_ standing: Standing, isOwn: Bool) {
        if let advertised = PeerAddress(standing.advertise) {
            address.withLock {
                $0.host = advertised.host
                $0.port = advertised.port
            }
        }
        let own = ownAddress
        let others = standing.membership.members.filter { $0.id != standing.node }
            .map(\.address)
        let wanted = Set(
            (others + configuration.peers.addresses).compactMap { PeerAddress($0)?.host })
        let isNew = masters.withLock { view in
            if standing.isHandover, standing.term != view.standing.term { view.handoverAt = .now }
            let previous = view.shownLeader
            view.standing = standing
            view.isOwn = isOwn
            if isOwn {
                view.leader = own
                view.shownLeader = own
            } else if let leader = standing.leader, leader.id != standing.node {
                view.shownLeader = configuration.master(leader.address)
                view.leader =
                    standing.leaderRoute.flatMap(configuration.master) ?? view.shownLeader
            } else {
                view.leader = nil
                view.shownLeader = nil
            }
            if let leader = view.shownLeader, leader != previous {
                counters.leaderChanges.add(leader.http)
            }
            if view.leader != nil {
                (view.startedAt, view.leaderlessSince) = (nil, nil)
            } else if view.leaderlessSince == nil {
                view.leaderlessSince = .now
            }
            defer { view.hosts = wanted }
            return view.hosts != wanted
        }
        if isNew { hostTable.prepare(wanted) }
        let expected = configuration.master(own.http)?.grpcPort ?? own.grpcPort
        if !others.isEmpty, own.grpcPort != expected,
            !hasWarnedOfPort.exchange(true, ordering: .relaxed)
        {
            logger.error(
                "other masters expect this master's gRPC on a different port: list it as "
                    + "\(own.long) in -peers on all masters, or start it without -port.grpc",
                metadata: ["expected": "\(expected)", "actual": "\(own.grpcPort)"])
        }
    }

    /// Where this master is.
    var ownAddress: PeerAddress {
        address.withLock { PeerAddress(host: $0.host, port: $0.port, grpcPort: $0.grpcPort) }
    }

    /// Every member, this master too, by address.
    ///
    /// A master that belongs to no cluster yet names itself.
    var masterAddresses: [PeerAddress] { masterAddresses(of: masters.withLock { $0.standing }) }

    /// The same as of one standing.
    func masterAddresses(of standing: Standing) -> [PeerAddress] {
        let own = ownAddress
        let members = standing.membership.members.compactMap { member in
            member.id == standing.node ? own : configuration.master(member.address)
        }
        return (members.isEmpty ? [own] : members).sorted {
            ($0.host, $0.port) < ($1.host, $1.port)
        }
    }

    /// Every member, as volume servers remember them; none before there is a cluster.
    var memberNames: [String] {
        masters.withLock { $0.standing.membership.members.isEmpty }
            ? [] : masterAddresses.map(\.long)
    }

    /// Who this master is, 16 digits.
    var nodeName: String { Hexadecimal.text(masters.withLock { $0.standing.node }) }

    /// Whoever is about to lead, in a handover.
    private var successor: PeerAddress? {
        masters.withLock { $0.standing.successor.flatMap { configuration.master($0.address) } }
    }

    /// Waits until a leader is known, at most so long; with `orSuccessor`, whoever is about to lead will do.
    func leader(
        within limit: Duration, otherThan old: PeerAddress? = nil, orSuccessor: Bool = false
    ) async -> PeerAddress? {
        func known() -> PeerAddress? { leader ?? (orSuccessor ? successor : nil) }
        let deadline = ContinuousClock.now + limit
        while true {
            let found = known()
            if let found, found != old { return found }
            let left = deadline - .now
            guard left > .zero, !Task.isCancelled else { return found }
            await standingNews.wait(within: left) { known() != found }
        }
    }

    /// Waits until a leader term has ended, or the task is cancelled.
    func waitForEnd(of term: LeaderTerm) async {
        while isCurrent(term), !Task.isCancelled {
            await standingNews.wait(within: nil) { !isCurrent(term) }
        }
    }

    /// Throws unless this master leads.
    func requireLeadership() throws(ProposalError) {
        guard isLeading else { throw .notLeader(cause: whyNotLeader) }
    }

    /// Who leads instead of this master, or why nobody.
    var whyNotLeader: String {
        masters.withLock { view in
            if let leader = view.shownLeader, !view.isOwn { return "the leader is \(leader.http)" }
            return view.standing.whyNoLeader
        }
    }
}
