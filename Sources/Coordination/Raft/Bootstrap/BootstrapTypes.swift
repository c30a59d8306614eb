/// The flags and timeouts of ``Bootstrap``, the procedure by which a master creates or joins a Raft
/// cluster.
public struct BootstrapSettings: Sendable, Hashable {
    /// The value of `-peers`.
    public var peers: PeerList
    /// The address to advertise to other masters.
    public var advertise: Advertise
    /// The addresses that this process is bound to, as `host:port`.
    ///
    /// A wildcard bind includes `localhost:port` and `127.0.0.1:port`. Other addresses of this
    /// process are discovered by dialing.
    public var ownAddresses: [String]
    /// The entries of ``peers`` that are host names and need a DNS lookup.
    public var names: [String] = []
    /// The addresses and the short host name of this machine, in lower case.
    public var machineHosts: [String] = []
    /// How long to wait before creating a cluster when a DNS name in `-peers` has led to only two
    /// masters.
    ///
    /// The name may soon resolve to more masters.
    public var pairDelay: Milliseconds = 5000
    /// If set, this node joins a cluster but takes no part in creating one, for this reason.
    public var foundingRefusal: String?
    /// If set, the id of the only cluster that this node joins; `foundingRefusal` says why.
    public var onlyCluster: String?
    /// The cluster of the data beside this master, which it looks for if `-peers` leads to none.
    public var remembered: RememberedCluster?
    /// The interval at which another member's address that led to this node is dialed again.
    public var recheckInterval: Milliseconds = 1000
    /// The name of the master's directory (`-mdir`), for messages.
    public var directory: String
    /// The interval at which a status line, such as "no quorum", is logged again.
    public var lineInterval: Milliseconds = 5000
    /// How long a condition must last before its status line is first logged.
    public var lineDelay: Milliseconds = 1000
    /// The timeout of a request to join the cluster or to record a new address.
    public var requestTimeout: Milliseconds = 2000
    /// The delay before a request is resent after a `retry` response.
    public var retryPause: Milliseconds = 200
    /// How long a restarted node probes its own recorded address before it takes part in Raft.
    ///
    /// The probe detects another process that runs on a copy of this node's directory.
    public var probeWait: Milliseconds = 300
    /// The maximum number of consecutive redirects.
    public var redirectLimit = 5

    /// Creates settings with the default timeouts.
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

/// An address at which a node was once reached or reported.
public struct AddressHint: Sendable, Hashable {
    /// The node's id.
    public var node: NodeID
    /// `host:port`.
    public var address: String

    /// Creates a hint.
    public init(node: NodeID, address: String) {
        self.node = node
        self.address = address
    }
}

/// The bootstrap state read from a node's directory at startup.
public struct StoredBootstrapState: Sendable, Hashable {
    /// The node's id.
    public var node: NodeID
    /// The node's bootstrap phase, as last persisted.
    public var phase: Phase
    /// The cluster that the node has chosen, if any.
    public var identity: ClusterIdentity?
    /// The cluster's first log entry, if this node is a founding member.
    public var genesis: Genesis?
    /// The latest membership in the log.
    public var membership: Membership
    /// The addresses of the masters through which this node is joining a cluster.
    public var joiningVia: [String]
    /// The addresses at which other masters were seen.
    public var hints: [AddressHint]
    /// The index of the log entry that removed this node; meaningful only in ``Phase/removed``.
    public var removedAt: LogIndex
    /// Whether the directory has an identity but no log.
    public var isLogLost: Bool
    /// Whether the replicated state has allocated any ids.
    public var hasAllocated: Bool

    /// Creates a stored state.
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

/// A log message, also shown in `/cluster/status` and on the web page if `isWaiting` is set.
public struct BootstrapLine: Sendable, Hashable {
    /// The log level of a message.
    public enum Severity: Sendable, Hashable {
        /// Informational.
        case notice
        /// May need an operator's attention.
        case warning
        /// Requires an operator's action.
        case error
    }

    /// The log level.
    public var severity: Severity
    /// The message, on one line.
    public var text: String
    /// Whether the message is repeated for as long as its condition lasts.
    public var isWaiting: Bool

    /// Creates a message.
    public init(_ text: String, _ severity: Severity = .notice, isWaiting: Bool = false) {
        self.text = text
        self.severity = severity
        self.isWaiting = isWaiting
    }
}

extension Bootstrap {
    /// An action for the owner of the ``Bootstrap`` to carry out.
    public enum Action: Sendable, Hashable {
        /// Persist this node's pledge to found a cluster, which it makes at most once.
        ///
        /// Write ``Phase/pledged``, the identity, entry 1 and term 1, then call
        /// ``Bootstrap/persisted(_:now:)`` with `.pledge`.
        case persistPledge(Genesis)
        /// Persist ``Phase/joining``, the cluster's identity and its addresses, then call
        /// `persisted(.joining)`.
        case persistJoining(ClusterIdentity, via: [String])
        /// Persist ``Phase/member``; no acknowledgement is needed.
        case persistMember
        /// Persist ``Phase/removed`` and the index; no acknowledgement is needed.
        case persistRemoved(LogIndex)
        /// Replace the stored address hints; the write may be deferred.
        case persistHints([AddressHint])
        /// Load the log into a ``RaftCore`` and accept messages from nodes of this cluster.
        ///
        /// A joining node emits this action again if the cluster's identity changes through `weed
        /// raft recover` while the node's log is still empty.
        case startCore(ClusterIdentity)
        /// Send the request, and pass the response to ``Bootstrap/handleJoinResponse(_:from:now:)``.
        case join(at: String, JoinRequest)
        /// Send the request, and pass the response to ``Bootstrap/handleReaddressResponse(_:from:now:)``.
        case readdress(at: String, ReaddressRequest)
        /// Propose the membership change to the local Raft core, because this node is the leader.
        ///
        /// The owner need not report a refused proposal, because ``Bootstrap`` retries the action.
        case propose(MembershipChange)
        /// Dial the address now, skipping the reconnect backoff.
        case dialNow(String)
        /// Log the message.
        case say(BootstrapLine)
        /// End the process with this exit code.
        case stop(code: Int32, message: String)
        /// Stop serving, campaigning and voting, but keep responding to ``Hello``.
        case quiet(message: String)
    }

    /// The writes whose completion is reported to ``Bootstrap/persisted(_:now:)``.
    public enum Persisted: Sendable, Hashable {
        /// ``Action/persistPledge(_:)``.
        case pledge
        /// ``Action/persistJoining(_:via:)``.
        case joining
    }
}
