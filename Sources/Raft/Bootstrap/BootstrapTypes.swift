/// What a start is given by flags, and the times of ``Bootstrap``.
public struct BootstrapSettings: Sendable, Hashable {
    /// `-peers`.
    public var peers: PeerList
    /// The address to give to others.
    public var advertise: Advertise
    /// Addresses that are this process for certain: what it is bound to, as `host:port`; with a
    /// wildcard also `localhost:port` and `127.0.0.1:port`.
    ///
    /// More are found by dialing.
    public var ownAddresses: [String]
    /// The entries of ``peers`` that the driver looks up; see ``Bootstrap/takeDueLookups(now:)``.
    public var names: [String] = []
    /// The addresses and the short host name of this machine, in lower case.
    public var machineHosts: [String] = []
    /// Two masters behind one name found a cluster only when no third has appeared for this long.
    public var pairDelay: Milliseconds = 5000
    /// The directory's name, for messages.
    public var directory: String
    /// Waiting lines are said this often.
    public var lineInterval: Milliseconds = 5000
    /// A waiting line is said first when it has been true for this long.
    public var lineDelay: Milliseconds = 1000
    /// A request without an answer is given up after this.
    public var requestTimeout: Milliseconds = 2000
    /// Pause before a request is sent again that was answered with `retry`.
    public var retryPause: Milliseconds = 200
    /// A node that is a member waits this long for an answer at its own recorded address, which
    /// would be a copy of its directory, before its core starts.
    public var probeWait: Milliseconds = 300
    /// Redirects that are followed in a row.
    public var redirectLimit = 5

    /// Settings with the usual times.
    public init(
        peers: PeerList, advertise: Advertise, ownAddresses: [String] = [],
        directory: String = "mdir"
    ) {
        self.peers = peers
        self.advertise = advertise
        self.ownAddresses = ownAddresses
        self.directory = directory
    }
}

/// An address at which a node was once reached, or that somebody gave for it.
public struct AddressHint: Sendable, Hashable {
    /// Whose it is.
    public var node: NodeID
    /// `host:port`.
    public var address: String

    /// A hint.
    public init(node: NodeID, address: String) {
        self.node = node
        self.address = address
    }
}

/// What a directory says at start.
public struct StoredPhase: Sendable, Hashable {
    /// Whose directory it is.
    public var node: NodeID
    /// How far it came.
    public var phase: Phase
    /// The cluster chosen; `nil` while blank.
    public var identity: ClusterIdentity?
    /// What was pledged to, from phase pledged on, if this node was there at genesis.
    public var genesis: Genesis?
    /// The newest members in the log.
    public var membership: Membership
    /// Addresses of a cluster that is being joined.
    public var joiningVia: [String]
    /// The `addr` table.
    public var hints: [AddressHint]
    /// The index that removed this node, in phase removed.
    public var removedAt: LogIndex
    /// There is an identity, but the log is gone.
    public var isLogLost: Bool
    /// Whether the log holds more than this start made: something was allocated.
    public var hasAllocated: Bool

    /// What a directory says.
    public init(
        node: NodeID, phase: Phase = .blank, identity: ClusterIdentity? = nil,
        genesis: Genesis? = nil, membership: Membership = Membership(), joiningVia: [String] = [],
        hints: [AddressHint] = [], removedAt: LogIndex = 0, isLogLost: Bool = false,
        hasAllocated: Bool = false
    ) {
        self.node = node
        self.phase = phase
        self.identity = identity
        self.genesis = genesis
        self.membership = membership
        self.joiningVia = joiningVia
        self.hints = hints
        self.removedAt = removedAt
        self.isLogLost = isLogLost
        self.hasAllocated = hasAllocated
    }
}

/// A line for the log, and while it `isWaiting` for `/cluster/status` and the web page too.
public struct BootstrapLine: Sendable, Hashable {
    /// How bad it is.
    public enum Severity: Sendable, Hashable {
        /// Good to know.
        case notice
        /// Somebody should look.
        case warning
        /// Somebody must do something.
        case error
    }

    /// How bad it is.
    public var severity: Severity
    /// What to say; one line.
    public var text: String
    /// Said again and again until it is no longer true.
    public var isWaiting: Bool

    /// A line.
    public init(_ text: String, _ severity: Severity = .notice, isWaiting: Bool = false) {
        self.text = text
        self.severity = severity
        self.isWaiting = isWaiting
    }
}

extension Bootstrap {
    /// What the driver has to do.
    public enum Action: Sendable, Hashable {
        /// Make durable: phase ``Phase/pledged``, the identity, entry 1 of term 1 (and hard state
        /// term 1); then ``Bootstrap/persisted(_:now:)`` with `.pledge`.
        ///
        /// Never anything else afterwards: a directory pledges once.
        case persistPledge(Genesis)
        /// Make durable: phase ``Phase/joining``, the identity, the addresses it was found at; then
        /// `persisted(.joining)`.
        case persistJoining(ClusterIdentity, via: [String])
        /// Make durable: phase ``Phase/member``; needs no acknowledgement.
        case persistMember
        /// Make durable: phase ``Phase/removed`` with the index; needs no acknowledgement.
        case persistRemoved(LogIndex)
        /// Make durable some time: the whole `addr` table.
        case persistHints([AddressHint])
        /// The log may be read into a ``RaftCore`` and take messages from nodes of this cluster.
        ///
        /// Comes again while the log is empty if the cluster being joined changed its epoch.
        case startCore(ClusterIdentity)
        /// Send it to the master at `address`; answer with
        /// ``Bootstrap/joinAnswered(_:from:now:)``.
        case join(at: String, JoinRequest)
        /// Send it to the master at `address`; answer with
        /// ``Bootstrap/readdressAnswered(_:from:now:)``.
        case readdress(at: String, ReaddressRequest)
        /// This node leads: propose it; a refusal needs no report, it comes again.
        case propose(MembershipChange)
        /// Dial this address now instead of after the pause of a failed attempt.
        case dialNow(String)
        /// Log it.
        case say(BootstrapLine)
        /// End the process with this exit code.
        case stop(code: Int32, message: String)
        /// Stop serving, campaigning and voting, but go on answering ``Hello``.
        case quiet(message: String)
    }

    /// What can be acknowledged as durable.
    public enum Persisted: Sendable, Hashable {
        /// ``Action/persistPledge(_:)``.
        case pledge
        /// ``Action/persistJoining(_:via:)``.
        case joining
    }
}
