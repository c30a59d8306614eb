/// A master's id, chosen randomly when its directory is created.
///
/// It is independent of the address and never reused. 0 means no node.
public typealias NodeID = UInt64

/// A position in the log, starting at 1; 0 precedes the first entry.
public typealias LogIndex = UInt64

/// An election term, which has at most one leader.
public typealias Term = UInt64

/// One entry of the log.
public struct Entry: Sendable, Hashable {
    /// The entry's position in the log.
    public var index: LogIndex
    /// The term in which the entry was created, which never decreases along the log.
    public var term: Term
    /// The raw ``EntryType`` of the payload.
    ///
    /// A reader that does not know a type must stop, not skip.
    public var type: UInt8
    /// The entry's data, interpreted according to ``type``.
    public var payload: [UInt8]

    /// Creates an entry.
    public init(index: LogIndex, term: Term, type: UInt8, payload: [UInt8]) {
        self.index = index
        self.term = term
        self.type = type
        self.payload = payload
    }
}

/// The types of log entries.
public enum EntryType: UInt8, Sendable, CaseIterable {
    /// A command of the state machine.
    case command = 1
    /// The empty entry with which a leader begins its term.
    case noop = 2
    /// A configuration change, holding the new ``Membership``.
    case membership = 3
    /// The cluster's first entry, holding its ``Genesis``.
    case genesis = 4
}

/// A node's persistent state apart from the log: term, vote and commit index.
public struct HardState: Sendable, Hashable {
    /// The newest term the node has seen.
    public var term: Term
    /// The node voted for in that term, 0 for none.
    public var vote: NodeID
    /// The highest index known to be committed.
    public var commit: LogIndex

    /// Creates a hard state.
    public init(term: Term = 0, vote: NodeID = 0, commit: LogIndex = 0) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// The state machine, membership and cluster identity as of a log index.
public struct Snapshot: Sendable, Hashable {
    /// The exclusive upper bound of page numbers.
    public static let pageNumberLimit: UInt64 = 1 << 48
    /// The maximum size of one page, in bytes.
    public static let pageByteLimit = 8 << 20
    /// The maximum total size of the pages, in bytes.
    public static let pagesByteLimit = 1 << 30

    /// The index of the last included entry.
    public var index: LogIndex
    /// The term of the last included entry.
    public var term: Term
    /// The cluster's id, and the counter that increases each time the masters are recovered.
    public var identity: ClusterIdentity
    /// The members as of ``index``.
    public var membership: Membership
    /// The encoded state machine, opaque to Raft.
    public var state: [UInt8]
    /// The bulk of a large state, by page number; pages are stored and sent one by one.
    public var pages: [UInt64: [UInt8]]

    /// Creates a snapshot.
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

    /// The total size of the pages, in bytes.
    public var pageBytes: Int { pages.values.reduce(0) { $0 + $1.count } }
}

/// The durable state that a node loads at startup.
public struct LogImage: Sendable, Hashable {
    /// The term, vote and commit index.
    public var hardState: HardState
    /// The latest snapshot, if any.
    public var snapshot: Snapshot?
    /// All stored entries after the snapshot, and possibly some that it covers.
    public var entries: [Entry]

    /// Creates an image.
    public init(
        hardState: HardState = HardState(), snapshot: Snapshot? = nil, entries: [Entry] = []
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
    }
}

/// Changes to persist in one transaction, in the order of the fields.
public struct PersistBatch: Sendable, Hashable {
    /// The sequence number, starting at 1, by which the batch is acknowledged.
    public var number: UInt64
    /// A snapshot that replaces the log.
    ///
    /// If an entry matches the snapshot's index and term, the entries after it are kept.
    public var snapshot: Snapshot?
    /// The index from which to delete entries, always above the commit index.
    public var truncateFrom: LogIndex?
    /// The entries to append, contiguous with the log.
    public var entries: [Entry]
    /// The new hard state, if any.
    public var hardState: HardState?

    /// Creates a batch.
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

    /// Whether the batch has no changes.
    public var isEmpty: Bool {
        snapshot == nil && truncateFrom == nil && entries.isEmpty && hardState == nil
    }
}
