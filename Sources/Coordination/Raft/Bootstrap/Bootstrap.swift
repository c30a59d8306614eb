import Model

/// The state machine by which a master finds its peers and creates, joins or resumes a cluster.
///
/// It performs no I/O. Its owner, the driver in `RaftNode`, reports events and carries out the
/// result of ``takeActions()``. ``Phase`` describes the node's progress.
///
/// Three rules prevent one set of masters from forming two clusters:
///
/// - Every address in `-peers` must respond, belong to no cluster, and have met the same nodes.
/// - A node pledges to (durably accepts) at most one ``Genesis``, the cluster's first log entry.
/// - The cluster can do nothing until a majority of its members have pledged.
public struct Bootstrap: Sendable {
    let me: NodeID
    /// The boot id, a random number that identifies this process.
    let boot: UInt64
    /// The cluster id to use if this node creates a cluster.
    let fresh: ClusterID
    var settings: BootstrapSettings

    /// The node's progress towards membership.
    public internal(set) var phase: Phase
    /// The cluster that this node has durably chosen.
    public internal(set) var identity: ClusterIdentity?
    /// The first log entry of the cluster that this node pledged to; it is sent to peers only once
    /// it is durable.
    var genesis: Genesis?
    var membership: Membership
    var status: RaftStatus?
    var hasAllocated: Bool

    var contacts: [Contact] = []
    var inboundPeers: [InboundPeer] = []
    /// The addresses found to lead to this process, in addition to those in the settings.
    var ownNames: [String] = []
    /// When ``recheckOwnNames(_:)`` is due.
    var recheckAt: Milliseconds = 0
    var names: [ListedName]
    /// The addresses of members found behind a load balancer; see ``takeDueSamples(now:)``.
    var discovered: [String] = []
    var sampleAt: Milliseconds = 0
    /// The nodes met through `-peers`, and when that set last changed.
    var lastMet: (nodes: [NodeID], since: Milliseconds) = ([], 0)
    var hints: [AddressHint]
    var joiningVia: [String]
    /// The address that this node dials at startup to detect a duplicate of itself; `nil` when no
    /// probe is running.
    ///
    /// It is this node's own address in the Raft log. A duplicate is another process that runs on a
    /// copy of this node's directory.
    var probe: String?
    var probeUntil: Milliseconds

    /// The state change that the driver is writing to disk, if any.
    var persisting: Persisted?
    var joiningAs: ClusterIdentity?
    var isCoreStarted = false
    var joining = RetryState()
    var announcing = RetryState()
    /// The last host that this node refused for not being a known master, and when to stop
    /// reporting it.
    var unknownPeer: (host: String, until: Milliseconds)?
    /// How long to keep reporting a rejected host.
    static let unknownPeerRetention: Milliseconds = 10_000
    /// Another master that responded at this node's advertised address.
    var addressConflict: (node: NodeID, until: Milliseconds)?
    var lines = RepeatedLogLines()
    var lastVoters: [NodeID] = []
    var votersSince: Milliseconds = 0
    var actions: [Action] = []
    /// The reason why this node stopped serving.
    var stopReason: String?

    /// Creates the state machine from the node's stored state.
    ///
    /// `boot` is a random id for this process. `fresh` is the random cluster id to use if this node
    /// creates a cluster.
    public init(
        _ stored: StoredBootstrapState, settings: BootstrapSettings, boot: UInt64, fresh: ClusterID,
        now: Milliseconds
    ) {
        me = stored.node
        self.boot = boot
        self.fresh = fresh
        self.settings = settings
        phase = stored.phase
        identity = stored.identity
        genesis = stored.genesis
        membership = stored.membership
        if membership.members.isEmpty, let genesis { membership = genesis.membership }
        hasAllocated = stored.hasAllocated
        names = settings.names.map { ListedName(entry: $0) }
        hints = Array(stored.hints.prefix(PeerList.limit))
        joiningVia = Array(stored.joiningVia.prefix(PeerList.limit))
        probeUntil = now + settings.probeWait
        if let own = membership[me]?.address, !own.isEmpty, !isOwn(own) { probe = own }
        for address in settings.peers.addresses.prefix(PeerList.limit) {
            let isSelf = address != probe && (isOwn(address) || address == advertise)
            contacts.append(Contact(address: address, isListed: true, isSelf: isSelf))
        }
        begin(stored, now: now)
        settle(now)
    }

    /// Whether this node has stopped serving, for example because it was removed or is a duplicate.
    public var isEnded: Bool { stopReason != nil }

    /// Returns and clears the pending actions, which must be carried out in order.
    public mutating func takeActions() -> [Action] {
        defer { actions.removeAll() }
        return actions
    }

    /// Advances the timers; call it every 50 to 100 ms.
    public mutating func tick(now: Milliseconds) { settle(now) }

    /// Records that an inbound connection from a node has closed.
    public mutating func left(_ node: NodeID, boot: UInt64, now: Milliseconds) {
        inboundPeers.removeAll { $0.hello.node == node && $0.hello.boot == boot }
        settle(now)
    }

    /// Records that ``Action/persistPledge(_:)`` or ``Action/persistJoining(_:via:)`` has
    /// completed.
    public mutating func persisted(_ what: Persisted, now: Milliseconds) {
        guard persisting == what, stopReason == nil else { return }
        persisting = nil
        switch what {
        case .pledge:
            guard let genesis else { return }
            phase = .pledged
            identity = genesis.identity
            membership = genesis.membership
            if membership.members.count == 1 { say(BootstrapMessages.alone(genesis, me)) }
            startCore()
        case .joining:
            phase = .joining
            identity = joiningAs
            isCoreStarted = false
            startCore()
        }
        settle(now)
    }

    /// Records the Raft core's status; call it on every change.
    ///
    /// `hasAllocated` is whether the replicated state has allocated any ids.
    public mutating func core(_ status: RaftStatus, hasAllocated: Bool, now: Milliseconds) {
        self.status = status
        self.hasAllocated = self.hasAllocated || hasAllocated
        guard stopReason == nil else { return }
        if status.membershipIndex > 0 { membership = status.membership }
        // The genesis is log entry 1, so a commit index of 2 shows that the new cluster has
        // committed an entry of its own. That makes a pledged node a member.
        if status.removedAt != nil {
            checkRemovalInLog(now)
        } else if phase == .pledged, status.commit >= 2 {
            becomeMember()
            if let genesis, genesis.membership.members.count > 1 {
                say(BootstrapMessages.formed(genesis))
            }
        } else if phase == .joining, status.identity == identity, status.membershipIndex > 0,
            status.commit >= status.membershipIndex, let member = status.membership[me]
        {
            becomeMember()
            say("joined cluster \(name) as \(BootstrapMessages.id(me)) (\(member.address))")
        }
        settle(now)
    }

    /// Returns the ``Hello`` to send to a peer.
    ///
    /// `node` is the peer's id, if known. `dialedAs` is the dialed address, or empty for an inbound
    /// connection.
    public func hello(to node: NodeID?, dialedAs: String) -> Hello {
        var hello = Hello(node: me, boot: boot, phase: phase, advertise: advertise)
        hello.identity = identity
        hello.addressVersion = addressVersion
        hello.dialedAs = dialedAs
        hello.peers = settings.peers.addresses
        // A node that is founding a cluster lists the nodes that it has met, and a member lists the
        // masters of other clusters.
        hello.met =
            phase == .blank || phase == .pledged ? met : phase == .member ? foreignPeers : []
        // Other blank nodes create a cluster only with nodes that report having met them.
        if phase == .blank, settings.foundingRefusal != nil { hello.met = [] }
        if phase == .pledged { hello.genesis = genesis }
        guard phase != .blank else { return hello }
        hello.members = membership.members
        guard let status else { return hello }
        hello.term = status.term
        hello.lastIndex = status.lastIndex
        if let leader = status.leader {
            var member = membership[leader]
            // `told` returns the address to publish for a node, which may be newer than the one in
            // the Raft log.
            if let address = told(leader) { member?.address = address }
            hello.leader = member
        }
        if let node, membership[node] == nil, isAuthority,
            hellos.contains(where: { $0.node == node && $0.phase == .member })
        {
            hello.removedYouAt = removalIndex
        }
        return hello
    }

    /// Whether this node knows the cluster's current Raft membership for certain: it is the leader,
    /// has committed an entry in its term, and has no membership change pending.
    private var isAuthority: Bool {
        guard let status, phase == .member else { return false }
        return status.role == .leader && status.hasCommittedInTerm
            && status.commit >= status.membershipIndex && status.membership[me] != nil
    }

    private var removalIndex: LogIndex? { status.map(\.membershipIndex) }
}

extension Bootstrap {
    /// The cluster id, for messages.
    var name: String { identity?.cluster.description ?? "none" }

    /// The address that this node advertises.
    ///
    /// In order of preference: the address set by flags, the address in the Raft log, this node's
    /// entry in `-peers`, and the autodetected address. A loopback or wildcard address comes last,
    /// unless flags set it.
    public var advertise: String {
        let own = settings.advertise
        if own.source.overridesRecord { return own.address }
        // An address that other machines cannot reach counts only if the node's own address is
        // unreachable (hidden) too.
        let isOwnHidden = HostPort.isOnlyHere(own.address)
        func counts(_ address: String) -> Bool { isOwnHidden || !HostPort.isOnlyHere(address) }
        if let recorded = membership[me]?.address, !recorded.isEmpty, counts(recorded) {
            return recorded
        }
        let listed = contacts.filter { $0.isListed && !mayBeShared($0.address) }
        if listed.contains(where: { $0.address == own.address }) { return own.address }
        return listed.first { $0.isSelf && counts($0.address) }?.address ?? own.address
    }

    /// Replaces the autodetected address with a better one.
    public mutating func guessed(_ address: String, now: Milliseconds) {
        guard stopReason == nil,
            !settings.advertise.source.overridesRecord || settings.advertise.source == .guessedAnew
        else { return }
        let old = advertise
        settings.advertise = Advertise(address: address, source: .guessedAnew)
        say(settings.advertise.line + "; it was \(old)")
        settle(now)
    }

    /// The version of ``advertise``: the version in the Raft log, plus one if the log has a
    /// different address.
    public var addressVersion: UInt64 {
        guard let record = membership[me] else { return 0 }
        return record.address == advertise ? record.addressVersion : record.nextAddressVersion
    }

    mutating func say(_ text: String, _ severity: BootstrapLine.Severity = .notice) {
        actions.append(.say(BootstrapLine(text, severity)))
    }

    mutating func startCore() {
        guard !isCoreStarted, let identity else { return }
        isCoreStarted = true
        actions.append(.startCore(identity))
    }

    /// Ends the process; the default exit code, 78, is `EX_CONFIG` (a configuration error).
    mutating func stop(_ message: String, code: Int32 = 78) {
        guard stopReason == nil else { return }
        stopReason = message
        actions.append(.stop(code: code, message: message))
    }

    /// Stops serving, campaigning and voting, but lets the process run and respond to ``Hello``.
    mutating func stopServing(_ message: String) {
        guard stopReason == nil else { return }
        stopReason = message
        actions.append(.quiet(message: message))
    }

    mutating func becomeMember() {
        phase = .member
        actions.append(.persistMember)
    }

    mutating func removed(at index: LogIndex) {
        guard phase != .removed, stopReason == nil else { return }
        phase = .removed
        actions.append(.persistRemoved(index))
        stopServing(BootstrapMessages.removed(index))
    }

    /// Re-evaluates the state after an event and queues the actions that are due.
    mutating func settle(_ now: Milliseconds) {
        if stopReason == nil {
            expireObservations(now)
            recheckOwnNames(now)
            learnOwnAddresses()
            decide(now)
            refreshContacts()
            warnAboutEvenVoters(now)
        }
        lines.update(stopReason == nil ? currentLines(now) : stopLines, now)
        actions += lines.due(now, settings).map { .say($0) }
    }

    /// The current status messages, one line each; empty if the node is healthy.
    public var waiting: [String] { lines.texts }

    /// The messages in ``waiting`` that concern another master and need an operator.
    public var peerIssues: [PeerIssue] { lines.issues }
}
