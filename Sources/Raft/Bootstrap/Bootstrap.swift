import Model

/// How masters find each other: a new cluster, joining one, coming back, moving.
///
/// Decides and never acts: the driver reports what it hears and does what ``takeActions()`` says.
/// Two clusters never come of one: a new one needs an answer of *every* address in `-peers`, all
/// blank and all having met the same nodes; a directory pledges itself to one ``Genesis`` for ever;
/// and a majority of its members must have pledged before it can do anything.
public struct Bootstrap: Sendable {
    /// This node.
    let me: NodeID
    /// This process.
    let boot: UInt64
    /// The identity of a cluster this node would make.
    let fresh: ClusterID
    var settings: BootstrapSettings

    /// How far this node has come, durably.
    public internal(set) var phase: Phase
    /// The cluster it chose, durably.
    public internal(set) var identity: ClusterIdentity?
    /// What it pledged to; set before it is durable, told to others after.
    var genesis: Genesis?
    var membership: Membership
    var status: RaftStatus?
    var hasAllocated: Bool

    var contacts: [Contact] = []
    var visitors: [Visitor] = []
    /// Addresses found to be this process, besides those of the settings.
    var ownNames: [String] = []
    var names: [ListedName]
    /// Addresses of members that answered behind an entry of `-peers`.
    var discovered: [String] = []
    var sampleAt: Milliseconds = 0
    /// Who has been met at `-peers`, and since when.
    var lastMet: (nodes: [NodeID], since: Milliseconds) = ([], 0)
    var hints: [AddressHint]
    var joiningVia: [String]
    /// This node's recorded address, until it is clear that no copy of it answers there.
    var probe: String?
    var probeUntil: Milliseconds

    /// Being made durable.
    var persisting: Persisted?
    var joiningAs: ClusterIdentity?
    var isCoreStarted = false
    var joining = Asking()
    var announcing = Asking()
    /// The machine of the last master that was refused because nobody had named it.
    var stranger: (host: String, until: Milliseconds)?
    /// For how long that is told.
    static let strangerMemory: Milliseconds = 10_000
    /// Another master that responded at the address this one advertises.
    var twin: (node: NodeID, until: Milliseconds)?
    var lines = StandingLines()
    var saidVoters: [NodeID] = []
    var votersSince: Milliseconds = 0
    var actions: [Action] = []
    /// Why this node stopped or fell silent.
    var ending: String?

    /// A node that starts with what its directory says.
    ///
    /// `boot` is random, made for this process; `fresh` the identity of a cluster that this node
    /// would make, random too.
    public init(
        _ stored: StoredPhase, settings: BootstrapSettings, boot: UInt64, fresh: ClusterID,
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

    /// Whether this node has stopped, or fallen silent: removed, left behind, copied.
    public var isEnded: Bool { ending != nil }

    /// What to do, in order; empties the list.
    public mutating func takeActions() -> [Action] {
        defer { actions.removeAll() }
        return actions
    }

    /// Time passes; call it every 50 to 100 ms.
    public mutating func tick(now: Milliseconds) { settle(now) }

    /// An accepted connection of a node ended.
    public mutating func left(_ node: NodeID, boot: UInt64, now: Milliseconds) {
        visitors.removeAll { $0.hello.node == node && $0.hello.boot == boot }
        settle(now)
    }

    /// What ``Action/persistPledge(_:)`` or ``Action/persistJoining(_:via:)`` asked for is durable.
    public mutating func persisted(_ what: Persisted, now: Milliseconds) {
        guard persisting == what, ending == nil else { return }
        persisting = nil
        switch what {
        case .pledge:
            guard let genesis else { return }
            phase = .pledged
            identity = genesis.identity
            membership = genesis.membership
            if membership.members.count == 1 { say(Texts.alone(genesis, me)) }
            startCore()
        case .joining:
            phase = .joining
            identity = joiningAs
            isCoreStarted = false
            startCore()
        }
        settle(now)
    }

    /// The core's state; give it whenever that changes.
    ///
    /// `hasAllocated` tells whether the state machine has given out anything yet.
    public mutating func core(_ status: RaftStatus, hasAllocated: Bool, now: Milliseconds) {
        self.status = status
        self.hasAllocated = self.hasAllocated || hasAllocated
        guard ending == nil else { return }
        if status.membershipIndex > 0 { membership = status.membership }
        if status.removedAt != nil {
            heedOwnRemoval(now)
        } else if phase == .pledged, status.commit >= 2 {
            becomeMember()
            if let genesis, genesis.membership.members.count > 1 { say(Texts.formed(genesis)) }
        } else if phase == .joining, status.identity == identity, status.membershipIndex > 0,
            status.commit >= status.membershipIndex, let member = status.membership[me]
        {
            becomeMember()
            say("joined cluster \(name) as \(Texts.id(me)) (\(member.address))")
        }
        settle(now)
    }

    /// What this node says of itself; to a `node` if known, on a connection that was dialed to
    /// the address `dialedAs`, which is empty on an accepted one.
    public func hello(to node: NodeID?, dialedAs: String) -> Hello {
        var hello = Hello(node: me, boot: boot, phase: phase, advertise: advertise)
        hello.identity = identity
        hello.addressVersion = addressVersion
        hello.dialedAs = dialedAs
        hello.peers = settings.peers.addresses
        hello.met =
            phase == .blank || phase == .pledged ? met : phase == .member ? foreignPeers : []
        if phase == .pledged { hello.genesis = genesis }
        guard phase != .blank else { return hello }
        hello.members = membership.members
        guard let status else { return hello }
        hello.term = status.term
        hello.lastIndex = status.lastIndex
        if let leader = status.leader {
            var member = membership[leader]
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

    /// Whether this node knows for certain who is a member: it leads, has committed in its term,
    /// and the newest members are committed.
    private var isAuthority: Bool {
        guard let status, phase == .member else { return false }
        return status.role == .leader && status.hasCommittedInTerm
            && status.commit >= status.membershipIndex && status.membership[me] != nil
    }

    private var removalIndex: LogIndex? { status.map(\.membershipIndex) }
}

extension Bootstrap {
    /// The name of this node's cluster.
    var name: String { identity?.cluster.description ?? "none" }

    /// The address this node gives to others: flags before the record before the guess, and before
    /// a guess one of `-peers` that is this node.
    ///
    /// What means something on this machine alone comes last.
    public var advertise: String {
        let own = settings.advertise
        if own.source.isFirm { return own.address }
        let isOwnHidden = HostPort.isOnlyHere(own.address)
        func counts(_ address: String) -> Bool { isOwnHidden || !HostPort.isOnlyHere(address) }
        if let recorded = membership[me]?.address, !recorded.isEmpty, counts(recorded) {
            return recorded
        }
        let listed = contacts.filter { $0.isListed && !mayBeShared($0.address) }
        if listed.contains(where: { $0.address == own.address }) { return own.address }
        return listed.first { $0.isSelf && counts($0.address) }?.address ?? own.address
    }

    /// This machine has a better address than the one that was guessed.
    public mutating func guessed(_ address: String, now: Milliseconds) {
        guard ending == nil,
            !settings.advertise.source.isFirm || settings.advertise.source == .guessedAnew
        else { return }
        let old = advertise
        settings.advertise = Advertise(address: address, source: .guessedAnew)
        say(settings.advertise.line + "; it was \(old)")
        settle(now)
    }

    /// The version of ``advertise``: one more than the record's if that is another.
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

    mutating func stop(_ message: String, code: Int32 = 78) {
        guard ending == nil else { return }
        ending = message
        actions.append(.stop(code: code, message: message))
    }

    mutating func fallSilent(_ message: String) {
        guard ending == nil else { return }
        ending = message
        actions.append(.quiet(message: message))
    }

    mutating func becomeMember() {
        phase = .member
        actions.append(.persistMember)
    }

    mutating func removed(at index: LogIndex) {
        guard phase != .removed, ending == nil else { return }
        phase = .removed
        actions.append(.persistRemoved(index))
        fallSilent(Texts.removed(index))
    }

    /// Everything that may have become due.
    mutating func settle(_ now: Milliseconds) {
        if ending == nil {
            forgetOldFindings(now)
            recogniseMyself()
            decide(now)
            refreshContacts()
            noticeVoters(now)
        }
        lines.update(ending == nil ? currentLines(now) : endingLines, now)
        actions += lines.due(now, settings).map { .say($0) }
    }

    /// Why nothing goes on, one line each; empty when all is well.
    public var waiting: [String] { lines.texts }

    /// Those of ``waiting`` that are about another master and need an operator.
    public var peerIssues: [PeerIssue] { lines.issues }
}
