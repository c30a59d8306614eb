import Access
import Log
import Metrics
package import Model
import Raft
import Sockets
import Locks

/// A snapshot of what this master knows about all masters.
package struct MastersView: Sendable {
    package internal(set) var raftStatus = ConsensusStatus()
    /// The address at which this master reaches the leader; `nil` if no leader is known.
    package internal(set) var leader: PeerAddress?
    /// The leader's advertised address, which clients and volume servers are given.
    package internal(set) var shownLeader: PeerAddress?
    /// Whether ``leader`` is this master.
    package internal(set) var isOwn = false
    /// The member that says that it leads, while this master's Raft node has stopped.
    fileprivate var polledLeader: Member?
    /// The hosts of the other Raft members and of the masters in `-peers`.
    var hosts: Set<String> = []
    /// When the last leadership transfer began.
    var handoverAt: ContinuousClock.Instant?
    /// When this master started; `nil` once it has seen a leader.
    var startedAt: ContinuousClock.Instant?
    /// When the current period without a known leader began.
    package internal(set) var leaderlessSince: ContinuousClock.Instant?
}

/// Tracks the masters of the cluster (the Raft members), their leader, and this master's address.
///
/// The group has its own locks, so requests can find the leader without locking ``SharedState``.
package final class MasterGroup: Sendable {
    /// How long a request waits for a leader before it fails.
    static let leaderTimeout = Duration.milliseconds(85)
    /// How long requests wait after a leadership transfer began, or after this master started.
    ///
    /// On a slow disk an election takes longer than ``leaderTimeout``, and a leader needs time to find a
    /// master that has just started.
    static let handoverTimeout = Duration.seconds(1)
    /// The delay before a request to a newly elected leader is retried.
    static let leaderPause = Duration.milliseconds(5)

    /// Notified when ``view`` has changed, and when a leader has started its scheduler.
    let raftStatusChanged = Broadcast()

    private let configuration: MasterConfiguration
    private let consensus: any Consensus
    /// Resolves the host names of the other masters.
    private let hostTable: HostTable
    private let leaderChanges: EventCounter
    private let logger: Logger
    private let state = Mutex(MastersView())
    /// The advertised address of this master; the ports are final once they are bound.
    private let address: Mutex<(host: String, port: Int, grpcPort: Int)>
    /// Whether the error about an unexpected gRPC port has been logged.
    private let hasWarnedOfPort = Atomic(false)

    init(
        configuration: MasterConfiguration, consensus: any Consensus, hostTable: HostTable,
        leaderChanges: EventCounter, logger: Logger
    ) {
        self.configuration = configuration
        self.consensus = consensus
        self.hostTable = hostTable
        self.leaderChanges = leaderChanges
        self.logger = logger
        address = Mutex((configuration.advertisedHost, configuration.port, configuration.grpcPort))
    }

    // MARK: Updates

    /// Starts the period in which requests wait longer for a first leader.
    func markStarted() { state.withLock { $0.startedAt = .now } }

    func setPorts(http: Int, grpc: Int) {
        address.withLock {
            $0.port = http
            $0.grpcPort = grpc
        }
    }

    /// Sets the leader for a master whose Raft node has stopped, and returns whether it is another one.
    ///
    /// It takes effect with the next ``update(_:isOwn:)``.
    func setPolledLeader(_ leader: Member?) -> Bool {
        state.withLock { exchange(&$0.polledLeader, with: leader) != leader }
    }

    /// Applies a new Raft status; `isOwn` is whether this master serves as the leader.
    ///
    /// The caller holds the lock of ``SharedState``, which keeps updates in order.
    func update(_ raftStatus: ConsensusStatus, isOwn: Bool) {
        if let advertised = PeerAddress(raftStatus.advertise) {
            address.withLock {
                $0.host = advertised.host
                $0.port = advertised.port
            }
        }
        let own = ownAddress
        let others = raftStatus.membership.members.filter { $0.id != raftStatus.node }
            .map(\.address)
        // The leader has to connect to a master that rejoins. A remembered host may since have left
        // the cluster, so it counts only until the log names the members.
        let hasJoined = raftStatus.membership[raftStatus.node] != nil
        let remembered = hasJoined ? [] : configuration.remembered?.addresses ?? []
        let wanted = Set(
            (others + remembered + configuration.peers.addresses).compactMap {
                PeerAddress($0)?.host
            })
        if isOwn { logChanges(from: view.raftStatus.membership, to: raftStatus.membership) }
        let isNew = state.withLock { view in
            if raftStatus.isHandover, raftStatus.term != view.raftStatus.term {
                view.handoverAt = .now
            }
            let previous = view.shownLeader
            view.raftStatus = raftStatus
            view.isOwn = isOwn
            if isOwn {
                view.leader = own
                view.shownLeader = own
            } else if let leader = raftStatus.leader ?? view.polledLeader,
                leader.id != raftStatus.node
            {
                view.shownLeader = configuration.master(leader.address)
                let route = raftStatus.leaderRoute.flatMap(configuration.master) ?? view.shownLeader
                view.leader = route?.expecting(Hexadecimal.text(leader.id))
            } else {
                view.leader = nil
                view.shownLeader = nil
            }
            if let leader = view.shownLeader, leader != previous {
                leaderChanges.add(leader.http)
            }
            if view.leader != nil {
                view.startedAt = nil
                view.leaderlessSince = nil
            } else if view.leaderlessSince == nil {
                view.leaderlessSince = .now
            }
            defer { view.hosts = wanted }
            return view.hosts != wanted
        }
        if isNew { hostTable.prepare(wanted) }
        configuration.access.hostNames.insert(wanted.union([own.host]))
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

    private func logChanges(from old: Membership, to new: Membership) {
        guard !old.members.isEmpty else { return }
        for member in new.members where old[member.id]?.role != member.role {
            logger.info(
                "master joined as a \(member.role)", metadata: ["address": "\(member.address)"])
        }
        for member in old.members where new[member.id] == nil {
            logger.info("master was removed", metadata: ["address": "\(member.address)"])
        }
    }

    // MARK: Queries

    var view: MastersView { state.withLock { $0 } }

    /// The cluster's identity; empty before there is a cluster.
    var topologyID: String { state.withLock { $0.raftStatus.topologyID } }

    /// A number that increases each time an operator recovers the cluster after losing its quorum.
    var topologyEpoch: UInt64 { state.withLock { $0.raftStatus.recoveryNumber } }

    /// Whether this master has won the election but is not serving as the leader yet.
    var isElected: Bool { state.withLock { $0.raftStatus.isLeading && !$0.isOwn } }

    var leader: PeerAddress? { state.withLock { $0.leader } }

    var shownLeader: PeerAddress? { state.withLock { $0.shownLeader } }

    /// Maps the address at which this master reaches the leader to the leader's advertised address.
    ///
    /// Any other address is returned unchanged.
    func shown(_ leader: PeerAddress) -> PeerAddress {
        state.withLock { $0.leader == leader ? $0.shownLeader ?? leader : leader }
    }

    /// The leader's address, unless this master is the leader.
    var otherLeader: PeerAddress? {
        state.withLock { $0.isOwn ? nil : $0.leader }
    }

    /// A message that names the leader, or explains why there is none.
    var whyNotLeader: String {
        state.withLock { view in
            if let leader = view.shownLeader, !view.isOwn { return "the leader is \(leader.http)" }
            return view.raftStatus.whyNoLeader
        }
    }

    /// The advertised `host:port` of this master.
    var advertised: String {
        address.withLock { "\(Self.bracketed($0.host)):\($0.port)" }
    }

    /// Puts an IPv6 address in brackets, so that a port can follow.
    static func bracketed(_ host: String) -> String {
        host.contains(":") && !host.hasPrefix("[") ? "[\(host)]" : host
    }

    /// Returns whether a request was forwarded by another master, which has already authorized it.
    ///
    /// Both the node id in the request (`mark`) and its source `address` must belong to another
    /// master.
    func isMember(_ mark: String, at address: String) -> Bool {
        guard let id = Hexadecimal.parse(mark) else { return false }
        let isOther = state.withLock { view in
            view.raftStatus.membership[id] != nil && id != view.raftStatus.node
        }
        return isOther && isMemberHost(address)
    }

    /// Returns whether an IP address belongs to a Raft member or to a master in `-peers`.
    ///
    /// If the address is unknown, the masters' host names are resolved again, as DNS may have
    /// changed.
    func isMemberHost(_ address: String) -> Bool {
        hostTable.isKnown(address, in: state.withLock { $0.hosts })
    }

    var ownAddress: PeerAddress {
        address.withLock { PeerAddress(host: $0.host, port: $0.port, grpcPort: $0.grpcPort) }
    }

    /// The sorted addresses of all masters, or only this master's address until it has joined a
    /// cluster.
    var masterAddresses: [PeerAddress] { masterAddresses(of: state.withLock { $0.raftStatus }) }

    /// Returns ``masterAddresses`` for a given Raft status.
    package func masterAddresses(of raftStatus: ConsensusStatus) -> [PeerAddress] {
        let own = ownAddress
        let members = raftStatus.membership.members.compactMap { member in
            member.id == raftStatus.node ? own : configuration.master(member.address)
        }
        return (members.isEmpty ? [own] : members).sorted {
            ($0.host, $0.port) < ($1.host, $1.port)
        }
    }

    /// The masters' addresses in the form that volume servers store; empty before there is a
    /// cluster.
    var memberNames: [String] {
        state.withLock { $0.raftStatus.membership.members.isEmpty }
            ? [] : masterAddresses.map(\.long)
    }

    /// This master's Raft node id, as 16 hexadecimal digits.
    var nodeName: String { Hexadecimal.text(state.withLock { $0.raftStatus.node }) }

    /// The address and the node id by which peers check that they have reached this master.
    var identity: LocalIdentity {
        LocalIdentity(address: { self.ownAddress.http }, ids: { [self.nodeName] })
    }

    /// The target of a leadership transfer in progress.
    private var successor: PeerAddress? {
        state.withLock { $0.raftStatus.successor.flatMap { configuration.master($0.address) } }
    }

    /// Waits up to `limit` for a leader other than `old`, and returns the leader known by then.
    ///
    /// With `orSuccessor`, the target of a leadership transfer counts as the leader.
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
            await raftStatusChanged.wait(within: left) { known() != found }
        }
    }

    /// Returns how much longer a request that has waited since `start` may wait for a leader.
    func timeLeftForLeader(since start: ContinuousClock.Instant) -> Duration {
        let usual = start + Self.leaderTimeout
        let (handover, started) = state.withLock { ($0.handoverAt, $0.startedAt) }
        // The `min` keeps a series of transfers from extending the wait indefinitely.
        let expected = [handover, started].compactMap { $0 }
            .map { min($0, usual) + Self.handoverTimeout }
        return expected.reduce(usual, max) + consensus.raftStatus.extraWait - .now
    }
}
