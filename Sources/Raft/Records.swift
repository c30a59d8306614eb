/// A master's identity in its cluster: random, made with its directory, never from an address,
/// never used again; 0 is nobody.
public typealias NodeID = UInt64

/// Position in the log, from 1 on; 0 is before the first entry.
public typealias LogIndex = UInt64

/// A leader's time in office; at most one leader per term.
public typealias Term = UInt64

/// One entry of the log.
public struct Entry: Sendable, Hashable {
    /// Position, from 1 on, without gaps.
    public var index: LogIndex
    /// Term of the leader that made it; never falls from one entry to the next.
    public var term: Term
    /// What the payload means; see ``EntryType``.
    ///
    /// A reader that does not know a type must stop, not skip.
    public var type: UInt8
    /// Bytes, meaningful to the type.
    public var payload: [UInt8]

    /// An entry with these fields.
    public init(index: LogIndex, term: Term, type: UInt8, payload: [UInt8]) {
        self.index = index
        self.term = term
        self.type = type
        self.payload = payload
    }
}

/// The types of entries there are.
public enum EntryType: UInt8, Sendable, CaseIterable {
    /// A command of the state machine.
    case command = 1
    /// Nothing; a leader's first entry.
    case noop = 2
    /// ``Membership/encoded``: who belongs to the cluster from this entry on.
    case membership = 3
    /// ``Genesis/encoded``: entry 1 of a cluster, with its identity and first members.
    case genesis = 4
}

/// What a node must not forget: the term it is in, whom it voted for there, what is committed.
public struct HardState: Sendable, Hashable {
    /// The newest term the node has seen.
    public var term: Term
    /// The node voted for in that term, 0 for none.
    public var vote: NodeID
    /// The highest index known to be committed.
    public var commit: LogIndex

    /// A state with these fields.
    public init(term: Term = 0, vote: NodeID = 0, commit: LogIndex = 0) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// The state machine and all else that the entries up to an index led to.
public struct Snapshot: Sendable, Hashable {
    /// Page numbers are below this.
    public static let pageNumberLimit: UInt64 = 1 << 48
    /// Bytes of one page, at most.
    public static let pageByteLimit = 8 << 20
    /// Bytes of all pages, at most.
    public static let pagesByteLimit = 1 << 30

    /// The last entry that is part of it.
    public var index: LogIndex
    /// That entry's term.
    public var term: Term
    /// Which cluster it is of, and its epoch.
    public var identity: ClusterIdentity
    /// The members as of ``index``.
    public var membership: Membership
    /// The state machine's bytes; their form is its own affair.
    public var state: [UInt8]
    /// The bulk of a large state, by page number; pages are stored and sent one by one.
    public var pages: [UInt64: [UInt8]]

    /// A snapshot with these fields.
    public init(
        index: LogIndex, term: Term, identity: ClusterIdentity, membership: Membership,
        state: [UInt8], pages: [UInt64: [UInt8]] = [:]
    ) {
        self.index = index
        self.term = term
        self.identity = identity
        self.membership = membership
        self.state = state
        self.pages = pages
    }

    /// The pages in ascending order.
    public var sortedPages: [(number: UInt64, bytes: [UInt8])] {
        pages.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// Bytes of the pages.
    public var pageBytes: Int { pages.values.reduce(0) { $0 + $1.count } }
}

/// Everything a node had made durable when it started.
public struct LogImage: Sendable, Hashable {
    /// Term, vote, commit.
    public var hardState: HardState
    /// What came before the first entry; `nil` when the log begins with entry 1 or is empty.
    public var snapshot: Snapshot?
    /// Every entry after the snapshot that is stored, and possibly some that it covers too.
    public var entries: [Entry]

    /// An image with these parts.
    public init(
        hardState: HardState = HardState(), snapshot: Snapshot? = nil, entries: [Entry] = []
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
    }
}

/// What is to be made durable together, in this order, in one transaction.
public struct PersistBatch: Sendable, Hashable {
    /// Counts batches from 1 on, so that an acknowledgement names one.
    public var number: UInt64
    /// Replaces the log: its entries go, unless one matches the snapshot's index and term, in which
    /// case those after it stay.
    public var snapshot: Snapshot?
    /// Removes this entry and all after it.
    ///
    /// Never a committed one.
    public var truncateFrom: LogIndex?
    /// Follow the last entry without a gap.
    public var entries: [Entry]
    /// Replaces the hard state.
    public var hardState: HardState?

    /// A batch with these parts.
    public init(
        number: UInt64 = 0, snapshot: Snapshot? = nil, truncateFrom: LogIndex? = nil,
        entries: [Entry] = [], hardState: HardState? = nil
    ) {
        self.number = number
        self.snapshot = snapshot
        self.truncateFrom = truncateFrom
        self.entries = entries
        self.hardState = hardState
    }

    /// Whether there is nothing in it.
    public var isEmpty: Bool {
        snapshot == nil && truncateFrom == nil && entries.isEmpty && hardState == nil
    }
}
