import Model
import Platform
public import Raft

/// A master's persisted bootstrap state.
public struct StoredNodeState: Sendable, Hashable {
    /// The node's progress towards Raft membership.
    public var phase: Phase
    /// The identity of the node's cluster, or `nil` until the node has chosen a cluster.
    public var identity: ClusterIdentity?
    /// The index of the entry that removed the node; set only in ``Phase/removed``.
    public var removedAt: LogIndex?

    /// Creates a state, by default that of a blank node.
    public init(
        phase: Phase = .blank, identity: ClusterIdentity? = nil, removedAt: LogIndex? = nil
    ) {
        self.phase = phase
        self.identity = identity
        self.removedAt = removedAt
    }
}

/// Where an address came from.
public enum AddressSource: UInt8, Sendable, Hashable, CustomStringConvertible {
    /// `-ip` and `-port`.
    case flags = 1
    /// Autodetection.
    case guess = 2
    /// `weed raft readdress`.
    case command = 3
    /// A connection to another master.
    case met = 4

    /// The source as shown to operators.
    public var description: String {
        switch self {
        case .flags: "from settings"
        case .guess: "guessed"
        case .command: "from weed raft readdress"
        case .met: "answered there"
        }
    }
}

/// The stored address that this node advertises.
public struct AdvertiseRecord: Sendable, Hashable {
    /// The `host:port` of the node's HTTP server.
    public var address: String
    /// A counter that increases with every change of address.
    public var version: UInt64
    /// When the address was recorded, in Unix seconds.
    public var date: UInt64
    /// The origin of the address.
    public var source: AddressSource

    /// Creates an advertised address from its fields.
    public init(address: String, version: UInt64, date: UInt64, source: AddressSource) {
        self.address = address
        self.version = version
        self.date = date
        self.source = source
    }

    /// Returns the host that a master without `-ip` uses instead of this one, or `nil` to keep it.
    ///
    /// A master that listens on every address replaces one that it had detected, and that the
    /// machine has lost.
    package func replacementHost(listeningOn bind: String) -> String? {
        guard source == .guess, HostPort.isUnspecified(bind) else { return nil }
        return HostPort(address).flatMap { OwnAddresses.replacement(for: $0.host) }
    }
}

/// A stored address at which to try to reach a node; it may be out of date.
public struct RecordedHint: Sendable, Hashable {
    /// The node's id.
    public var node: NodeID
    /// The `host:port` of the node's HTTP server.
    public var address: String
    /// When the address was learned, in Unix seconds.
    public var date: UInt64
    /// The origin of the address.
    public var source: AddressSource

    /// Creates a stored address for `node`.
    public init(node: NodeID, address: String, date: UInt64, source: AddressSource) {
        self.node = node
        self.address = address
        self.date = date
        self.source = source
    }
}

/// The disk usage of a log.
public struct LogSizes: Sendable, Hashable {
    /// The size of the database file.
    public var fileBytes: UInt64
    /// The high-water mark of the bytes in use.
    public var usedBytes: UInt64
    /// The current size of LMDB's memory map.
    public var mapBytes: UInt64
    /// The number of entries in the log.
    public var entries: UInt64

    /// Whether at least half of the map is used, which suggests that compaction is not keeping up.
    public var isAlarming: Bool { usedBytes >= mapBytes / 2 }

    /// Creates a value from the given sizes.
    public init(fileBytes: UInt64, usedBytes: UInt64, mapBytes: UInt64, entries: UInt64) {
        self.fileBytes = fileBytes
        self.usedBytes = usedBytes
        self.mapBytes = mapBytes
        self.entries = entries
    }
}
